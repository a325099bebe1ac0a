//! Parses times, sizes and numbers in nginx's syntax (`ngx_parse.c`).

use std::time::Duration;

/// Parses a time such as `500ms`, `10s`, `1m` or `1h 30m`. The default unit is seconds.
pub(crate) fn time(text: &str) -> Option<Duration> {
    // nginx requires units in descending order, each at most once.
    const UNITS: [(&str, u64); 8] = [
        ("y", 365 * 86_400_000),
        ("M", 30 * 86_400_000),
        ("w", 7 * 86_400_000),
        ("d", 86_400_000),
        ("h", 3_600_000),
        ("m", 60_000),
        ("s", 1_000),
        ("ms", 1),
    ];
    let mut rest = text;
    let mut allowed = &UNITS[..];
    let mut total_ms: u64 = 0;
    if rest.is_empty() {
        return None;
    }
    while !rest.is_empty() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let value: u64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];
        let letters = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
        let unit = if letters == 0 { "s" } else { &rest[..letters] };
        let at = allowed.iter().position(|(name, _)| *name == unit)?;
        total_ms = total_ms.checked_add(value.checked_mul(allowed[at].1)?)?;
        allowed = &allowed[at + 1..];
        rest = rest[letters..].trim_start_matches(' ');
    }
    (total_ms <= i64::MAX as u64).then(|| Duration::from_millis(total_ms))
}

/// Parses a time for a setting with one-second resolution, where `ms` is not allowed.
pub(crate) fn seconds(text: &str) -> Option<Duration> {
    time(text).filter(|_| !text.contains("ms"))
}

/// Parses a buffer size such as `1024`, `8k` or `1m` into bytes.
pub(crate) fn size_bytes(text: &str) -> Option<u64> {
    length_bytes(text).filter(|_| !text.ends_with(['g', 'G']))
}

/// Parses a file or body length into bytes. Unlike a size, it may use the `g` suffix.
pub(crate) fn length_bytes(text: &str) -> Option<u64> {
    let (digits, factor) = match text.as_bytes().last()? {
        b'k' | b'K' => (&text[..text.len() - 1], 1 << 10),
        b'm' | b'M' => (&text[..text.len() - 1], 1 << 20),
        b'g' | b'G' => (&text[..text.len() - 1], 1 << 30),
        _ => (text, 1),
    };
    number(digits)?.checked_mul(factor)
}

pub(crate) fn number(text: &str) -> Option<u64> {
    let plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    plain.then(|| text.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_parses_units_and_rejects_invalid_values() {
        assert_eq!(time("10"), Some(Duration::from_secs(10)));
        assert_eq!(time("500ms"), Some(Duration::from_millis(500)));
        assert_eq!(time("1h 30m"), Some(Duration::from_secs(5400)));
        assert_eq!(time("1m30s"), Some(Duration::from_secs(90)));
        for bad in ["", "s", "-1", "1x", "1s1h", "1s 1s", "99999999999999999999", "1.5s"] {
            assert_eq!(time(bad), None, "{bad}");
        }
    }

    #[test]
    fn size_parses_suffixes_and_rejects_invalid_values() {
        assert_eq!(size_bytes("8k"), Some(8192));
        assert_eq!(size_bytes("1M"), Some(1 << 20));
        assert_eq!(size_bytes("0"), Some(0));
        assert_eq!((size_bytes("1g"), length_bytes("1g")), (None, Some(1 << 30)));
        for bad in ["", "k", "-1", "1kb", "99999999999999999999g"] {
            assert_eq!(size_bytes(bad), None, "{bad}");
        }
    }
}
