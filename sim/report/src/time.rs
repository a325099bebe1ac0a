//! Time formatting for reports.

/// Formats a time since the start of the run as `01:20.250`.
pub(crate) fn clock(us: u64) -> String {
    let ms = us / 1000;
    format!("{:02}:{:02}.{:03}", ms / 60_000, ms / 1000 % 60, ms % 1000)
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
