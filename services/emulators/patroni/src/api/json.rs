//! Formats JSON like Python's `json.dumps`, because users grep for `"state": "running"`.

use std::io;

use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};
use serde_json::{Map, Value};

/// Serializes a value on one line, with a space after each comma and colon.
pub fn as_python(value: &Value) -> String {
    let mut bytes = Vec::new();
    let written = value.serialize(&mut Serializer::with_formatter(&mut bytes, Spaced));
    // Serializing a `Value` into memory cannot fail.
    written.map_or_else(|_| String::new(), |()| String::from_utf8_lossy(&bytes).into_owned())
}

/// Removes the fields of an object that are null, false or an empty object.
pub(super) fn omit_empty(mut value: Value) -> Value {
    if let Some(object) = value.as_object_mut() {
        let is_nothing = |value: &Value| {
            matches!(value, Value::Null | Value::Bool(false))
                || value.as_object().is_some_and(Map::is_empty)
        };
        object.retain(|_, value| !is_nothing(value));
    }
    value
}

/// Returns a string as is and any other value as JSON, so `60` and `"60"` both give `60`.
pub(super) fn as_text(value: &Value) -> String {
    let text = value.as_str().map(str::to_owned);
    text.unwrap_or_else(|| value.to_string())
}

struct Spaced;

impl Formatter for Spaced {
    fn begin_array_value<W: io::Write + ?Sized>(
        &mut self,
        out: &mut W,
        first: bool,
    ) -> io::Result<()> {
        out.write_all(if first { b"" } else { b", " })
    }

    fn begin_object_key<W: io::Write + ?Sized>(
        &mut self,
        out: &mut W,
        first: bool,
    ) -> io::Result<()> {
        out.write_all(if first { b"" } else { b", " })
    }

    fn begin_object_value<W: io::Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        out.write_all(b": ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn json_matches_python_dumps_format() {
        let value = json!({"a": [1, 2, {}], "b": {"c": null, "d": "x"}, "e": []});
        let text = r#"{"a": [1, 2, {}], "b": {"c": null, "d": "x"}, "e": []}"#;
        assert_eq!(super::as_python(&value), text);
    }
}
