//! The counter's stored representation: decimal text.

/// Parses a stored value. Like the original service, ignores non-digits (including signs) and
/// treats empty text as 0. Returns `None` on overflow.
pub(crate) fn parse(text: &[u8]) -> Option<i64> {
    let digits = text.iter().filter(|byte| byte.is_ascii_digit());
    let mut value: i64 = 0;
    for digit in digits {
        value = value.checked_mul(10)?.checked_add((digit - b'0').into())?;
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn non_digit_characters_are_ignored_when_parsing_the_counter() {
        assert_eq!(parse(b""), Some(0));
        assert_eq!(parse(b" 4 2\n"), Some(42));
        assert_eq!(parse(b"-7"), Some(7));
        assert_eq!(parse("\u{663}1".as_bytes()), Some(1)); // Arabic-Indic digits are ignored
        assert_eq!(parse(b"9223372036854775807"), Some(i64::MAX));
        assert_eq!(parse(b"9223372036854775808"), None);
    }

    proptest! {
        #[test]
        fn any_non_negative_value_is_parsed_back_from_its_decimal_text(value in 0..=i64::MAX) {
            prop_assert_eq!(parse(value.to_string().as_bytes()), Some(value));
        }
    }
}
