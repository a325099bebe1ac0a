//! Parses and formats LSNs in PostgreSQL's notation: `16/B374D848`.

/// Parses an LSN into a byte offset. Returns `None` if it is invalid.
pub(super) fn parse(text: &str) -> Option<u64> {
    let (high, low) = text.trim().split_once('/')?;
    let half = |digits| u32::from_str_radix(digits, 16).ok().map(u64::from);
    Some(half(high)? << 32 | half(low)?)
}

pub(super) fn show(at: u64) -> String {
    format!("{:X}/{:X}", at >> 32, at & 0xFFFF_FFFF)
}

#[cfg(test)]
mod tests {
    #[test]
    fn valid_lsn_prints_as_it_was_parsed_and_invalid_lsn_is_rejected() {
        for text in ["0/0", "16/B374D848", "FFFFFFFF/FFFFFFFF"] {
            let at = super::parse(text).expect("a valid LSN");
            assert_eq!(super::show(at), text);
        }
        for text in ["", "0", "0/", "/0", "x/0", "123456789/0", "0/0/0"] {
            assert_eq!(super::parse(text), None, "{text}");
        }
    }
}
