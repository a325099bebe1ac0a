//! Formats JSON from its raw text, because PostgreSQL preserves every digit of a number and floats
//! would not.
//!
//! All input must already be validated as JSON.

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use serde_json::Value;
use serde_json::value::RawValue;

fn array(text: &str) -> Option<Vec<&RawValue>> {
    serde_json::from_str(text).ok()
}

/// Parses an object's fields. For a duplicate key, the last value wins.
fn object(text: &str) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(text).ok()
}

fn string(value: &str) -> Option<String> {
    serde_json::from_str(value).ok()
}

/// Formats JSON as `jsonb_out` does: with a space after each colon and comma, and keys sorted by
/// length, then bytewise.
pub fn write(out: &mut String, value: &str) {
    if let Some(items) = array(value) {
        out.push('[');
        for (i, item) in items.into_iter().enumerate() {
            out.push_str(if i > 0 { ", " } else { "" });
            write(out, item.get());
        }
        out.push(']');
    } else if let Some(fields) = object(value) {
        let mut fields: Vec<(String, &RawValue)> = fields.into_iter().collect();
        fields.sort_by_key(|(key, _)| key.len());
        out.push('{');
        for (i, (key, value)) in fields.into_iter().enumerate() {
            out.push_str(if i > 0 { ", " } else { "" });
            out.push_str(&Value::from(key).to_string());
            out.push_str(": ");
            write(out, value.get());
        }
        out.push('}');
    } else if let Some(text) = string(value) {
        out.push_str(&Value::from(text).to_string());
    } else {
        let value = value.trim();
        let is_scientific =
            value.contains(['e', 'E']) && value.ends_with(|c: char| c.is_ascii_digit());
        let plain = Decimal::from_scientific(value).ok().filter(|_| is_scientific);
        out.push_str(&plain.map_or_else(|| value.to_owned(), |number| number.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks `jsonb` formatting against output from PostgreSQL 15.
    #[test]
    fn jsonb_output_matches_postgresql() {
        let cases = [
            ("{\"b\":1, \"aa\" : 1.50,\"b\":2}", "{\"b\": 2, \"aa\": 1.50}"),
            ("[ ]", "[]"),
            ("{}", "{}"),
            ("[1,[2,{\"a,]\":\"x\\\"\\u00e9,\"}]]", "[1, [2, {\"a,]\": \"x\\\"é,\"}]]"),
            ("12345678901234567890123", "12345678901234567890123"),
            ("1.5e2", "150"),
            ("null", "null"),
        ];
        for (given, expected) in cases {
            let mut written = String::new();
            write(&mut written, given);
            assert_eq!(written, expected);
        }
    }
}
