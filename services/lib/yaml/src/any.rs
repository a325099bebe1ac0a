//! Serde support for [`YamlNode`], so that a typed value can embed an arbitrary tree with its line
//! numbers.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, Serializer};

use crate::shapes::Located;
use crate::tree::{YamlKey, YamlNode, YamlValue};

impl<'de> Deserialize<'de> for YamlNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Located { line, value } = Located::deserialize(deserializer)?;
        Ok(Self { line, value })
    }
}

impl<'de> Deserialize<'de> for YamlValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = YamlValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E>(self) -> Result<YamlValue, E> {
        Ok(YamlValue::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<YamlValue, E> {
        Ok(YamlValue::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(value.to_string()))
    }

    fn visit_str<E>(self, value: &str) -> Result<YamlValue, E> {
        Ok(YamlValue::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<YamlValue, A::Error> {
        let mut list = Vec::new();
        while let Some(node) = seq.next_element()? {
            list.push(node);
        }
        Ok(YamlValue::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<YamlValue, A::Error> {
        let mut entries = Vec::new();
        while let Some((Located { line, value: text }, node)) = map.next_entry()? {
            entries.push((YamlKey { line, text }, node));
        }
        Ok(YamlValue::Map(entries))
    }
}

impl Serialize for YamlNode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.value {
            YamlValue::Null => serializer.serialize_unit(),
            YamlValue::Bool(truth) => serializer.serialize_bool(*truth),
            YamlValue::Number(text) => serializer.collect_str(text),
            YamlValue::Text(text) => serializer.serialize_str(text),
            YamlValue::List(items) => serializer.collect_seq(items),
            YamlValue::Map(entries) => {
                serializer.collect_map(entries.iter().map(|(key, node)| (&key.text, node)))
            }
        }
    }
}

/// Converts a YAML tree to JSON.
impl From<&YamlNode> for serde_json::Value {
    fn from(node: &YamlNode) -> Self {
        match &node.value {
            YamlValue::Null => Self::Null,
            YamlValue::Bool(truth) => Self::Bool(*truth),
            YamlValue::Text(text) => text.as_str().into(),
            // Numbers that JSON cannot represent, such as `.inf`, become strings.
            YamlValue::Number(text) => {
                serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into())
            }
            YamlValue::List(items) => items.iter().map(Self::from).collect(),
            YamlValue::Map(entries) => {
                let entries = entries.iter();
                entries.map(|(key, node)| (key.text.clone(), Self::from(node))).collect()
            }
        }
    }
}
