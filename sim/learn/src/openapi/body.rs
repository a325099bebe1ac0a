//! Generates request bodies from schemas.
//!
//! A body is a template. Every free-form string contains `${id}`, which marks the item and satisfies
//! unique constraints. `${digitsN}` is a random number with N digits.

use std::collections::BTreeMap;

use openapiv3::{ObjectType, ReferenceOr, Schema, SchemaKind, StringType, Type};
use regex::Regex;
use serde_json::{Map, Value, json};

use super::pattern;
use crate::names::{is_in, is_password, words};
use crate::probe::{FIRST_ID, fill_generated};
use crate::step::UUID;

/// The texts with which generated values start. Any letters and `${id}` follow.
pub const MARKER_PREFIXES: [&str; 6] = ["squall", "SQUALL", "Squall ", "sq", "SQ", "70"];

/// The password of the users that the workload creates.
pub const PASSWORD: &str = "Gen3rated-by-Squall!";

/// Maximum length of a generated string or array.
const LENGTH_MAX: usize = 1024;
const ITEMS_MAX: usize = 4;

/// Which values a body has. Servers often validate more than their schema states.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyStyle {
    /// The required properties, and an optional one if none of them can mark the item.
    Required,
    /// Optional scalar properties too.
    Full,
    /// Like `Full`, with the schema's examples in all properties but one.
    Examples,
}

impl BodyStyle {
    pub(crate) const ALL: [Self; 3] = [Self::Required, Self::Full, Self::Examples];
}

/// Returns a value for `schema`. `known` has the values of properties, by name.
pub(crate) fn generate(
    name: &str,
    schema: &Schema,
    style: BodyStyle,
    known: &BTreeMap<String, Value>,
) -> Value {
    let mut generator = Generator { style, known, has_marker: false, marks_number: false };
    let value = generator.value(name, schema);
    if generator.has_marker || !value.is_object() {
        return value;
    }
    Generator { marks_number: true, ..generator }.value(name, schema)
}

/// Returns the properties of an object, and whether each is required. A nested object is replaced by
/// its properties.
pub(crate) fn properties(schema: &Schema) -> Vec<(&str, bool)> {
    let SchemaKind::Type(Type::Object(object)) = &schema.schema_kind else {
        return Vec::new();
    };
    let all = object.properties.iter().flat_map(|(name, property)| {
        let nested = property.as_item().map(|property| properties(property));
        let leaf = || vec![(name.as_str(), object.required.contains(name))];
        nested.filter(|nested| !nested.is_empty()).unwrap_or_else(leaf)
    });
    all.collect()
}

/// Returns true for `id`, `user_id` and `tagIds`.
pub(crate) fn is_id(name: &str) -> bool {
    words(name).last().is_some_and(|word| is_in("id ids", word))
}

pub(crate) fn is_expiry(name: &str) -> bool {
    words(name).iter().any(|word| word == "ttl" || word.starts_with("expir"))
}

struct Generator<'a> {
    style: BodyStyle,
    known: &'a BTreeMap<String, Value>,
    has_marker: bool,
    /// Whether a number marks the item, because no string can.
    marks_number: bool,
}

impl Generator<'_> {
    fn value(&mut self, name: &str, schema: &Schema) -> Value {
        let data = &schema.schema_data;
        let example = data.example.as_ref().or(data.default.as_ref()).filter(|it| is_literal(it));
        let kind = match (self.known.get(name), &schema.schema_kind) {
            (Some(value), _) => return value.clone(),
            (_, SchemaKind::Type(kind)) => kind,
            (_, SchemaKind::Any(any)) => {
                return any
                    .enumeration
                    .iter()
                    .find(|it| is_literal(it))
                    .cloned()
                    .unwrap_or_default();
            }
            _ => return Value::Null,
        };

        match (kind, example) {
            (Type::Object(object), _) => self.object(object),
            (_, Some(example)) if self.style == BodyStyle::Examples && self.has_marker => {
                example.clone()
            }
            (Type::Array(array), _) => {
                let items = array.items.as_ref().and_then(ReferenceOr::as_item);
                let count = array.min_items.unwrap_or(usize::from(!is_id(name))).min(ITEMS_MAX);
                items.map_or(json!([]), |items| {
                    (0..count).map(|_| self.value(name, items)).collect()
                })
            }
            (Type::Boolean(_), _) => example.cloned().unwrap_or(json!(false)),
            (Type::String(string), _) => {
                let text = text(name, string, example.and_then(Value::as_str));
                self.has_marker |= text.contains("${id}");
                text.into()
            }
            (Type::Integer(integer), _) => {
                let min =
                    integer.minimum.map(|min| min as f64 + f64::from(integer.exclusive_minimum));
                let max =
                    integer.maximum.map(|max| max as f64 - f64::from(integer.exclusive_maximum));
                self.number(name, (min, max), integer.multiple_of.map(|step| step as f64), example)
            }
            (Type::Number(number), _) => {
                let margin = |is_exclusive: bool| match (number.minimum, number.maximum) {
                    _ if !is_exclusive => 0.0,
                    (Some(min), Some(max)) => ((max - min) / 2.0).min(1.0),
                    _ => 1.0,
                };
                let min = number.minimum.map(|min| min + margin(number.exclusive_minimum));
                let max = number.maximum.map(|max| max - margin(number.exclusive_maximum));
                self.number(name, (min, max), number.multiple_of, example)
            }
        }
    }

    fn object(&mut self, object: &ObjectType) -> Value {
        let properties = object.properties.iter();
        let properties = properties.filter_map(|(name, schema)| Some((name, &**schema.as_item()?)));
        let (required, optional): (Vec<_>, Vec<_>) = properties.partition(|(name, _)| {
            object.required.contains(*name) || self.known.contains_key(*name)
        });
        let mut fields = Map::new();
        for (name, schema) in &required {
            fields.insert((*name).clone(), self.value(name, schema));
        }
        for (name, schema) in optional {
            let is_nested =
                matches!(schema.schema_kind, SchemaKind::Type(Type::Object(_) | Type::Array(_)));
            let is_wrapper = object.properties.len() == 1;
            if is_id(name) || is_expiry(name) || (is_nested && !is_wrapper) {
                continue;
            }
            let had_marker = self.has_marker;
            let value = self.value(name, schema);
            if self.style != BodyStyle::Required || is_wrapper || self.has_marker != had_marker {
                fields.insert(name.clone(), value);
            }
        }
        fields.into()
    }

    fn number(
        &mut self,
        name: &str,
        (min, max): (Option<f64>, Option<f64>),
        step: Option<f64>,
        example: Option<&Value>,
    ) -> Value {
        let is_free = min.is_none_or(|min| min <= 1.0) && max.is_none_or(|max| max >= 1e6);
        let is_marker = self.marks_number && !self.has_marker && !is_id(name) && !is_expiry(name);
        if is_free && step.is_none() && (is_marker || name == "id") {
            self.has_marker = true;
            return "${id}".into();
        }
        let preferred =
            if is_expiry(name) { Some(86400.0) } else { example.and_then(Value::as_f64) };
        let mut value = preferred.filter(|value| *value > 0.0).unwrap_or(1.0);
        value = value.min(max.unwrap_or(f64::MAX)).max(min.unwrap_or(f64::MIN));
        if let Some(step) = step.filter(|step| *step > 0.0) {
            value = (value / step).ceil() * step;
        }
        if value.fract() == 0.0 { (value as i64).into() } else { value.into() }
    }
}

/// Returns false if a client would read a part of the value as a placeholder.
fn is_literal(value: &Value) -> bool {
    !value.to_string().contains("${")
}

/// Returns the first candidate that satisfies the length limits and the pattern.
fn text(name: &str, string: &StringType, example: Option<&str>) -> String {
    let min = string.min_length.unwrap_or(0).min(LENGTH_MAX);
    let format = serde_json::to_value(&string.format).unwrap_or_default();
    let mut candidates = Vec::new();
    match formatted(name, format.as_str().unwrap_or("")) {
        Some(text) => candidates.push(text.to_owned()),
        None => {
            for prefix in MARKER_PREFIXES {
                let padding = prefix[1..2].repeat(min.saturating_sub(prefix.len() + 1));
                candidates.push(format!("{prefix}{padding}${{id}}"));
            }
        }
    }
    let samples = [6, min, 1].map(|count| pattern::sample(string.pattern.as_deref()?, count));
    let (varying, constant): (Vec<_>, Vec<_>) =
        samples.into_iter().flatten().partition(|sample| sample.contains("${"));
    candidates.extend(varying.into_iter().chain(example.map(str::to_owned)).chain(constant));
    candidates.push("a".repeat(min.max(1)));
    let regex = string.pattern.as_ref().and_then(|pattern| Regex::new(pattern).ok());
    let is_valid = |template: &&String| {
        [1, FIRST_ID].into_iter().map(|id| fill_generated(template, id)).all(|text| {
            (min..=string.max_length.unwrap_or(usize::MAX)).contains(&text.chars().count())
                && regex.as_ref().is_none_or(|regex| regex.is_match(&text))
        })
    };
    candidates.iter().find(is_valid).unwrap_or(&candidates[0]).clone()
}

/// Returns a value for a format, or for a name that implies one.
fn formatted(name: &str, format: &str) -> Option<&'static str> {
    let words = words(name);
    let has = |list: &str| words.iter().any(|word| is_in(list, word));
    let ends_with = |list: &str| words.last().is_some_and(|word| is_in(list, word));
    let dates = match () {
        () if has("birth birthday birthdate dob born") => ["1990-01-01", "1990-01-01T12:00:00Z"],
        () if has("end to until out") || is_expiry(name) => ["2037-01-02", "2037-01-02T12:00:00Z"],
        () => ["2037-01-01", "2037-01-01T12:00:00Z"],
    };
    Some(match format {
        _ if format == "password" || is_password(name) => PASSWORD,
        "date" => dates[0],
        "date-time" => dates[1],
        "time" => "12:00:00",
        "duration" => "P1D",
        "ipv4" => "192.0.2.1",
        "ipv6" => "2001:db8::1",
        "byte" => "c3F1YWxs",
        "decimal" => "1.00",
        "hostname" => "squall${id}.example.com",
        _ if format.starts_with("uuid") => UUID,
        _ if format.ends_with("email") || ends_with("email mail") => "squall${id}@example.com",
        _ if format.starts_with("ur") || ends_with("url uri link website") => {
            "https://example.com/squall${id}"
        }
        _ if has("phone telephone mobile") => "+1202555${digits4}",
        _ if ends_with("date birthday") => dates[0],
        _ if ends_with("at") => dates[1],
        _ => return None,
    })
}
