//! Scalar values that the API accepts in more than one form.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::{Deserialize, Deserializer, Error, Visitor};

use crate::fields::FieldType;

/// An integer or a string: a port number or name, a count or percentage, or a quantity.
#[derive(Clone, Debug)]
pub(crate) enum IntOrString {
    Whole(i64),
    Text(String),
}

impl FieldType for IntOrString {}

impl Default for IntOrString {
    fn default() -> Self {
        Self::Whole(0)
    }
}

impl fmt::Display for IntOrString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

impl<'de> Deserialize<'de> for IntOrString {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ScalarVisitor)
    }
}

struct ScalarVisitor;

impl Visitor<'_> for ScalarVisitor {
    type Value = IntOrString;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number or a string")
    }

    fn visit_i64<E>(self, number: i64) -> Result<IntOrString, E> {
        Ok(IntOrString::Whole(number))
    }

    fn visit_f64<E>(self, number: f64) -> Result<IntOrString, E> {
        Ok(IntOrString::Text(number.to_string()))
    }

    fn visit_str<E>(self, text: &str) -> Result<IntOrString, E> {
        Ok(IntOrString::Text(text.to_owned()))
    }
}

/// Text decoded from base64.
#[derive(Debug, serde::Deserialize)]
pub(crate) struct Base64Text(#[serde(deserialize_with = "decoded")] pub(crate) String);

fn decoded<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let written = Option::<String>::deserialize(deserializer)?;
    let bytes = STANDARD.decode(written.unwrap_or_default());
    let text = String::from_utf8(bytes.map_err(D::Error::custom)?);
    text.map_err(|_| D::Error::custom("is not UTF-8; only text is supported"))
}
