//! Parses query strings and numbers with units (Patroni's `parse_int`).

use axum::extract::Query;
use http::Uri;

/// Returns the first value of each query parameter. Like Python's `parse_qs`, skips parameters
/// without a value.
pub(super) fn pairs(uri: &Uri) -> Vec<(String, String)> {
    let all = Query::<Vec<(String, String)>>::try_from_uri(uri);
    let mut pairs: Vec<(String, String)> = Vec::new();
    for (name, value) in all.map_or_else(|_| Vec::new(), |Query(all)| all) {
        if !value.is_empty() && pairs.iter().all(|(known, _)| *known != name) {
            pairs.push((name, value));
        }
    }
    pairs
}

/// Parses a size such as `10`, `16kB` or `1 MB` into bytes.
pub(super) fn bytes(text: &str) -> Option<u64> {
    let (number, unit) = number(text)?;
    let factor = match unit {
        "" | "B" => 1,
        "kB" => 1 << 10,
        "MB" => 1 << 20,
        "GB" => 1 << 30,
        "TB" => 1 << 40,
        _ => return None,
    };
    number.checked_mul(factor)
}

/// Parses a duration such as `10`, `10s` or `5min` into seconds.
pub(super) fn seconds(text: &str) -> Option<u64> {
    let (number, unit) = number(text)?;
    let factor = match unit {
        "" | "s" => 1,
        "min" => 60,
        "h" => 3_600,
        "d" => 86_400,
        _ => return None,
    };
    number.checked_mul(factor)
}

fn number(text: &str) -> Option<(u64, &str)> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    Some((text[..end].parse().ok()?, text[end..].trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_keeps_first_value_of_each_parameter() {
        let uri = "/?lag=16MB&tag_room=a%2Bb+c&lag=1&empty=&bare&bad=%zz%4";
        let wanted = [("lag", "16MB"), ("tag_room", "a+b c"), ("bad", "%zz%4")];
        let wanted = wanted.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(pairs(&Uri::from_static(uri)), wanted);
        assert!(pairs(&Uri::from_static("/")).is_empty());
    }

    #[test]
    fn sizes_and_durations_parse_with_units() {
        for (text, is) in [
            ("0", Some(0)),
            ("16MB", Some(16 << 20)),
            (" 1 kB", Some(1_024)),
            ("2TB", Some(2 << 40)),
            ("99999999999TB", None),
            ("-1", None),
            ("MB", None),
            ("1mb", None),
        ] {
            assert_eq!(bytes(text), is, "{text}");
        }
        assert_eq!((seconds("5min"), seconds("0"), seconds("x")), (Some(300), Some(0), None));
    }
}
