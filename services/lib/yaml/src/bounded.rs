//! Integers with a valid range.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{Deserialize, Deserializer, Error};

/// An integer in `LOW..=HIGH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct BoundedInteger<const LOW: u32, const HIGH: u32>(pub u32);

impl<'de, const LOW: u32, const HIGH: u32> Deserialize<'de> for BoundedInteger<LOW, HIGH> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let number = u32::deserialize(deserializer)?;
        if (LOW..=HIGH).contains(&number) {
            Ok(Self(number))
        } else {
            Err(D::Error::custom(format!(
                "{number} is out of range\nwrite a whole number from {LOW} to {HIGH}"
            )))
        }
    }
}

impl<const LOW: u32, const HIGH: u32> JsonSchema for BoundedInteger<LOW, HIGH> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("from {LOW} to {HIGH}").into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "integer", "minimum": LOW, "maximum": HIGH})
    }
}

impl<const LOW: u32, const HIGH: u32> From<BoundedInteger<LOW, HIGH>> for u32 {
    fn from(number: BoundedInteger<LOW, HIGH>) -> Self {
        number.0
    }
}

impl<const LOW: u32, const HIGH: u32> From<u32> for BoundedInteger<LOW, HIGH> {
    fn from(number: u32) -> Self {
        Self(number)
    }
}
