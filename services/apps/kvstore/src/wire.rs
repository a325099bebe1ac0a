//! Decodes request bodies like Go's `json.Decoder`, which the original uses. Field names are
//! case-insensitive, unknown fields are ignored, missing and `null` fields are zero, the last
//! duplicate wins, and data after the first value is ignored. Invalid UTF-8 becomes U+FFFD.
//!
//! Differences from Go: lone surrogates (`"\ud800"`) and `-0` are rejected, the long s and the
//! Kelvin sign are not case-folded in names, and error messages come from serde.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};

use crate::store::VersionedEntry;

/// Decodes the first JSON value of a body. The error message is intended for the client.
pub(crate) fn decode<T: for<'de> Deserialize<'de>>(body: &[u8]) -> Result<Option<T>, String> {
    let text = String::from_utf8_lossy(body);
    let mut deserializer = serde_json::Deserializer::from_str(&text);
    Option::<T>::deserialize(&mut deserializer).map_err(|error| error.to_string())
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PutBody(pub(crate) VersionedEntry);

/// The request body of `/api/transaction`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TransactionBody(pub(crate) Vec<VersionedEntry>);

impl<'de> Deserialize<'de> for TransactionBody {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let puts = Vec::<Option<PutBody>>::deserialize(deserializer)?;
        let entries =
            puts.into_iter().map(|put| put.map_or_else(VersionedEntry::default, |put| put.0));
        Ok(Self(entries.collect()))
    }
}

impl<'de> Deserialize<'de> for PutBody {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(PutVisitor).map(PutBody)
    }
}

struct PutVisitor;

impl<'de> Visitor<'de> for PutVisitor {
    type Value = VersionedEntry;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"{"key":"…","value":"…","version":0}"#)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<VersionedEntry, A::Error> {
        let mut put = VersionedEntry::default();
        while let Some(Name(name)) = map.next_key()? {
            if name.eq_ignore_ascii_case("key") {
                set(&mut put.key, map.next_value()?);
            } else if name.eq_ignore_ascii_case("value") {
                set(&mut put.value, map.next_value()?);
            } else if name.eq_ignore_ascii_case("version") {
                set(&mut put.version, map.next_value()?);
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        Ok(put)
    }
}

/// Assigns `value` to `field`. A JSON `null` leaves the field unchanged.
fn set<T>(field: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *field = value;
    }
}

/// A JSON field name, borrowed from the input if possible.
#[derive(serde::Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

#[cfg(test)]
mod tests {
    use super::*;

    fn put(body: &str) -> Option<(String, String, i64)> {
        let put = decode::<PutBody>(body.as_bytes()).ok()??;
        Some((put.0.key, put.0.value, put.0.version))
    }

    #[test]
    fn put_body_decoding_matches_go() {
        let plain = Some(("a b".to_owned(), "1".to_owned(), 2));
        for body in [
            r#"{"key":"a b","value":"1","version":2}"#,
            r#" {"KEY":"a b","Value":"1","vErSion":2} trailing text"#,
            r#"{"key":"x","key":"a b","value":"1","version":2,"more":{"a":[1]}}"#,
            r#"{"key":"a b","value":"1","value":null,"version":2}"#,
            r#"{"\u006bey":"a b","value":"1","version":2}{}"#,
        ] {
            assert_eq!(put(body), plain, "{body}");
        }
        let zero = Some((String::new(), String::new(), 0));
        assert_eq!(put("{}"), zero);
        assert_eq!(put(r#"{"key":null,"value":null,"version":null}"#), zero);
        for body in [
            "",
            " ",
            "{",
            "[]",
            "1",
            r#""a""#,
            r#"{"key":1}"#,
            r#"{"version":"1"}"#,
            r#"{"version":1.0}"#,
            r#"{"version":1.5}"#,
            r#"{"version":9223372036854775808}"#,
            r#"{"key":"a"#,
            "key=a",
            r#"{"key":{}}"#,
        ] {
            assert!(decode::<PutBody>(body.as_bytes()).is_err(), "{body}");
        }
        assert_eq!(decode::<PutBody>(b"null"), Ok(None));
        let odd = decode::<PutBody>(b"{\"key\":\"a\xff\"}").unwrap().unwrap();
        assert_eq!(odd.0.key, "a\u{fffd}");
    }

    #[test]
    fn transaction_body_accepts_null_entries() {
        let puts = decode::<TransactionBody>(br#"[null,{"key":"a"}]"#).unwrap().unwrap();
        assert_eq!(puts.0.len(), 2);
        assert!(decode::<TransactionBody>(b"{}").is_err());
        assert!(decode::<TransactionBody>("[".repeat(100_000).as_bytes()).is_err());
    }
}
