//! The fields of request bodies, for both JSON and protobuf (k8s.io/api, `generated.proto`).

use chrono::{DateTime, SecondsFormat};
use serde_json::{Map, Value};

use FieldType::{Bool, BytesMap, Int32, List, MicroTime, Object, OptionalText, Text, TextMap};

pub(super) const CONFIG_MAP: Schema = &[
    (1, "metadata", Object(OBJECT_META)),
    (2, "data", TextMap),
    (3, "binaryData", BytesMap),
    (4, "immutable", Bool),
];
pub(super) const LEASE: Schema =
    &[(1, "metadata", Object(OBJECT_META)), (2, "spec", Object(LEASE_SPEC))];
pub(super) const EVENT: Schema = &[(1, "metadata", Object(OBJECT_META))];
pub(super) const DELETE_OPTIONS: Schema = &[
    (2, "preconditions", Object(&[(1, "uid", Text), (2, "resourceVersion", Text)])),
    (4, "propagationPolicy", Text),
    (5, "dryRun", List(&Text)),
];

const OBJECT_META: Schema = &[
    (1, "name", Text),
    (2, "generateName", Text),
    (3, "namespace", Text),
    (5, "uid", Text),
    (6, "resourceVersion", Text),
    (11, "labels", TextMap),
    (12, "annotations", TextMap),
    (13, "ownerReferences", List(&Object(OWNER_REFERENCE))),
    (14, "finalizers", List(&Text)),
];
const OWNER_REFERENCE: Schema = &[
    (5, "apiVersion", Text),
    (1, "kind", Text),
    (3, "name", Text),
    (4, "uid", Text),
    (6, "controller", Bool),
    (7, "blockOwnerDeletion", Bool),
];
const LEASE_SPEC: Schema = &[
    (1, "holderIdentity", OptionalText),
    (2, "leaseDurationSeconds", Int32),
    (3, "acquireTime", MicroTime),
    (4, "renewTime", MicroTime),
    (5, "leaseTransitions", Int32),
];

/// The protobuf number, JSON name and type of each field.
pub(super) type Schema = &'static [(u64, &'static str, FieldType)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FieldType {
    /// A string that is omitted if empty.
    Text,
    OptionalText,
    Int32,
    Bool,
    /// An RFC 3339 time with exactly six decimal places.
    MicroTime,
    TextMap,
    /// A map whose values are base64 in JSON.
    BytesMap,
    Object(Schema),
    List(&'static FieldType),
}

/// Returns an object as the server stores it, without unknown and empty fields. Fails if a field
/// has the wrong type.
pub(super) fn normalize(schema: Schema, object: &Value) -> Result<Value, String> {
    if !object.is_object() && !object.is_null() {
        return Err(format!("cannot unmarshal {object} into an object"));
    }
    let mut fields = Map::new();
    for &(_, name, field_type) in schema {
        let value = normalize_value(field_type, &object[name]);
        let value = value.map_err(|error| format!("{name}: {error}"))?;
        if !value.is_null() {
            fields.insert(name.to_owned(), value);
        }
    }
    Ok(fields.into())
}

/// Returns null for a value that is omitted.
fn normalize_value(field_type: FieldType, value: &Value) -> Result<Value, String> {
    let mismatch = || format!("cannot unmarshal {value} into this field");
    Ok(match (field_type, value) {
        (Object(schema), _) => normalize(schema, value)?,
        (_, Value::Null) => Value::Null,
        (Text, Value::String(text)) if text.is_empty() => Value::Null,
        (TextMap | BytesMap, Value::Object(entries)) if entries.is_empty() => Value::Null,
        (List(_), Value::Array(items)) if items.is_empty() => Value::Null,
        (Text | OptionalText, Value::String(_)) | (Bool, Value::Bool(_)) => value.clone(),
        (Int32, _) if value.as_i64().is_some_and(|it| i32::try_from(it).is_ok()) => value.clone(),
        (MicroTime, Value::String(text)) => {
            let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
            let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
            let time = DateTime::parse_from_rfc3339(text).ok();
            let time = time.filter(|_| digits == 6 && text.contains('T')).ok_or_else(|| {
                format!("parsing time {value} as \"2006-01-02T15:04:05.000000Z07:00\"")
            })?;
            time.to_utc().to_rfc3339_opts(SecondsFormat::Micros, true).into()
        }
        (TextMap | BytesMap, Value::Object(entries)) => {
            let entries = entries.iter().map(|(key, value)| {
                Some((key.clone(), if value.is_null() { "" } else { value.as_str()? }))
            });
            entries.collect::<Option<Value>>().ok_or_else(mismatch)?
        }
        (List(item_type), Value::Array(items)) => {
            let items = items.iter().map(|item| normalize_value(*item_type, item));
            items.collect::<Result<Value, String>>()?
        }
        _ => return Err(mismatch()),
    })
}
