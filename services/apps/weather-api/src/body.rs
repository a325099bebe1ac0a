//! Parses and validates request bodies and query strings. As in the original, property names are
//! case-insensitive. Unknown properties, including `id`, are ignored.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::request::{ListPage, Weather};

/// Maximum length of the `name` column, in characters.
const NAME_CHARS_MAX: usize = 255;

/// Parses a city body, `{"name": "…"}`, and returns the name, which may be null.
pub(crate) fn city(body: &[u8]) -> Result<Option<String>, String> {
    let fields = object(body)?;
    let name = text(&fields, "name")?;
    match &name {
        Some(name) if name.chars().count() > NAME_CHARS_MAX => {
            Err(format!("name: must have at most {NAME_CHARS_MAX} characters"))
        }
        _ => Ok(name),
    }
}

/// Parses a forecast and its optional city id: `{"cityId": 1, "dateTime": 1, "temperature": 1,
/// "summary": "…"}`.
pub(crate) fn forecast(body: &[u8]) -> Result<(Option<i64>, Weather), String> {
    let fields = object(body)?;
    let forecast = Weather {
        date_time: required(&fields, "dateTime")?,
        temperature: required(&fields, "temperature")?
            .try_into()
            .map_err(|_| "temperature: expected a 32-bit integer".to_owned())?,
        summary: text(&fields, "summary")?,
    };
    Ok((integer(&fields, "cityId")?, forecast))
}

/// Parses `limit` and `offset` from a query string. `default` and `max` apply to `limit`.
pub(crate) fn page(
    query: &BTreeMap<String, String>,
    default: i64,
    max: i64,
) -> Result<ListPage, String> {
    Ok(ListPage {
        limit: query_integer(query, "limit", default, 1, max)?,
        offset: query_integer(query, "offset", 0, 0, i64::MAX)?,
    })
}

pub(crate) fn query_integer(
    query: &BTreeMap<String, String>,
    name: &str,
    default: i64,
    min: i64,
    max: i64,
) -> Result<i64, String> {
    let given = query.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
    let Some((_, text)) = given else {
        return Ok(default);
    };
    match text.parse() {
        Ok(number) if (min..=max).contains(&number) => Ok(number),
        _ => Err(format!("{name}: expected a number from {min} to {max}")),
    }
}

fn object(body: &[u8]) -> Result<BTreeMap<String, Value>, String> {
    let fields: Map<String, Value> = serde_json::from_slice(body)
        .map_err(|error| format!("the body is not a JSON object: {error}"))?;
    let lower = |(name, value): (String, Value)| (name.to_ascii_lowercase(), value);
    Ok(fields.into_iter().map(lower).collect())
}

fn field<'a>(fields: &'a BTreeMap<String, Value>, name: &str) -> Option<&'a Value> {
    let value = fields.get(&name.to_ascii_lowercase())?;
    (!value.is_null()).then_some(value)
}

fn text(fields: &BTreeMap<String, Value>, name: &str) -> Result<Option<String>, String> {
    match field(fields, name) {
        None => Ok(None),
        Some(Value::String(text)) if text.contains('\0') => {
            Err(format!("{name}: the character U+0000 cannot be stored"))
        }
        Some(Value::String(text)) => Ok(Some(text.clone())),
        Some(_) => Err(format!("{name}: expected a string or null")),
    }
}

fn integer(fields: &BTreeMap<String, Value>, name: &str) -> Result<Option<i64>, String> {
    match field(fields, name) {
        None => Ok(None),
        Some(value) => match value.as_i64() {
            Some(number) => Ok(Some(number)),
            None => Err(format!("{name}: expected a 64-bit integer")),
        },
    }
}

fn required(fields: &BTreeMap<String, Value>, name: &str) -> Result<i64, String> {
    integer(fields, name)?.ok_or_else(|| format!("{name}: the field is missing"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn property_names_are_case_insensitive() {
        assert_eq!(city(br#"{"id":9,"NAME":"Omsk"}"#).unwrap().as_deref(), Some("Omsk"));
        assert_eq!(city(b"{}").unwrap(), None);
        let body = br#"{"CityID":3,"datetime":-1,"Temperature":-40,"summary":null}"#;
        let (city_id, forecast) = forecast(body).unwrap();
        assert_eq!((city_id, forecast.date_time, forecast.temperature), (Some(3), -1, -40));
    }

    #[test]
    fn invalid_bodies_are_rejected_with_reason() {
        let long = format!(r#"{{"name":"{}"}}"#, "ж".repeat(256));
        for (body, why) in [
            (long.as_str(), "255"),
            (r#"{"name":7}"#, "name"),
            (r#"{"name":"\u0000"}"#, "U+0000"),
            ("[]", "JSON object"),
            ("", "JSON object"),
        ] {
            assert!(city(body.as_bytes()).unwrap_err().contains(why), "{body}");
        }
        assert!(city(format!(r#"{{"name":"{}"}}"#, "ж".repeat(255)).as_bytes()).is_ok());
        for (body, why) in [
            (r#"{"temperature":1}"#, "dateTime"),
            (r#"{"dateTime":1}"#, "temperature"),
            (r#"{"dateTime":1,"temperature":3000000000}"#, "32-bit"),
            (r#"{"dateTime":1.5,"temperature":3}"#, "64-bit"),
            (r#"{"dateTime":9223372036854775808,"temperature":3}"#, "64-bit"),
            (r#"{"dateTime":1,"temperature":3,"cityId":"x"}"#, "cityId"),
        ] {
            let error = forecast(body.as_bytes()).unwrap_err();
            assert!(error.contains(why), "{body}: {error}");
        }
    }

    #[test]
    fn limit_and_offset_are_range_checked() {
        let query = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
            let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
            pairs.iter().map(owned).collect()
        };
        let usual = page(&query(&[]), 5, 9).unwrap();
        assert_eq!((usual.limit, usual.offset), (5, 0));
        let asked = page(&query(&[("LIMIT", "9"), ("offset", "3")]), 5, 9).unwrap();
        assert_eq!((asked.limit, asked.offset), (9, 3));
        for bad in ["0", "10", "-1", "x", ""] {
            assert!(page(&query(&[("limit", bad)]), 5, 9).is_err(), "{bad}");
        }
        assert!(page(&query(&[("offset", "-1")]), 5, 9).is_err());
    }

    proptest! {
        #[test]
        fn body_parsing_never_panics(body in proptest::collection::vec(any::<u8>(), 0..80)) {
            let _ = city(&body);
            let _ = forecast(&body);
        }
    }
}
