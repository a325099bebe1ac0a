//! Time formatting for reports.

/// Formats a time since the start of the run as `80.250 s`.
pub(crate) fn clock(us: u64) -> String {
    format!("{}.{:03} s", us / 1_000_000, us / 1000 % 1000)
}

/// Like [`clock`], and aligned in a column of times.
pub(crate) fn column(us: u64) -> String {
    format!("{:>9}", clock(us))
}

/// Formats a duration as `1.3 s`.
pub(crate) fn tenths(us: u64) -> String {
    format!("{:.1} s", us as f64 / 1e6)
}

/// Formats a duration in milliseconds or seconds, depending on its size.
pub(crate) fn span(us: u64) -> String {
    millis(us as f64 / 1e3)
}

pub(crate) fn millis(ms: f64) -> String {
    match ms {
        ms if ms < 1000.0 => format!("{ms:.1} ms"),
        ms => format!("{:.2} s", ms / 1e3),
    }
}
