//! Merge patches (RFC 7386), and the strategic merge patches that are equivalent to them.

use serde_json::{Map, Value};

use super::status::ApiError;

pub(super) fn apply(object: &mut Value, media_type: &str, body: &[u8]) -> Result<(), ApiError> {
    let patch = serde_json::from_slice::<Value>(body).ok().filter(|patch| match media_type {
        "application/merge-patch+json" => true,
        "application/strategic-merge-patch+json" => !needs_strategy(patch),
        _ => false,
    });
    let patch = patch.ok_or_else(|| ApiError::unsupported("use a JSON merge patch"))?;
    merge(object, patch);
    Ok(())
}

fn merge(target: &mut Value, patch: Value) {
    let Value::Object(entries) = patch else {
        *target = patch;
        return;
    };
    let mut fields = if let Value::Object(fields) = target.take() { fields } else { Map::new() };
    for (key, value) in entries {
        if value.is_null() {
            fields.shift_remove(&key);
        } else {
            merge(fields.entry(key).or_insert(Value::Null), value);
        }
    }
    *target = fields.into();
}

fn needs_strategy(patch: &Value) -> bool {
    let mut entries = patch.as_object().into_iter().flatten();
    patch.is_array() || entries.any(|(key, value)| key.starts_with('$') || needs_strategy(value))
}
