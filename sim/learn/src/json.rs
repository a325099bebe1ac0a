//! Searches JSON values, and selects from them as a scenario's JSON paths do.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A path of keys and indexes. The step `*` selects all elements of an array.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct ValuePath(pub(crate) Vec<String>);

impl ValuePath {
    /// Returns the last step that is a key.
    pub(crate) fn key(&self) -> &str {
        self.0.iter().rev().find(|step| *step != "*").map_or("", String::as_str)
    }

    pub(crate) fn is_in_array(&self) -> bool {
        self.0.iter().any(|step| step == "*")
    }

    /// Returns the path that selects the first element of each array instead of all.
    pub(crate) fn with_first_elements(mut self) -> Self {
        self.0.iter_mut().filter(|step| *step == "*").for_each(|step| *step = "0".to_owned());
        self
    }

    /// Returns all values at the path, or `None` if an element lacks the rest of it.
    pub(crate) fn select<'a>(&self, json: &'a Value) -> Option<Vec<&'a Value>> {
        self.0.iter().try_fold(vec![json], |values, step| {
            let mut selected = Vec::new();
            for value in values {
                match value {
                    Value::Null if step == "*" => {}
                    Value::Array(items) if step == "*" => selected.extend(items),
                    Value::Array(items) => selected.push(items.get(step.parse::<usize>().ok()?)?),
                    value => selected.push(value.get(step)?),
                }
            }
            Some(selected)
        })
    }

    /// Returns the first value at the path that is not null.
    pub(crate) fn first<'a>(&self, json: &'a Value) -> Option<&'a Value> {
        self.select(json)?.into_iter().find(|value| !value.is_null())
    }
}

/// Maximum number of values that [`scalars`] visits.
const VISITS_MAX: usize = 200_000;

/// Returns the values that are neither objects nor arrays, the least nested first. Omits those
/// whose keys a JSON path cannot express.
pub(crate) fn scalars(json: &Value) -> Vec<(ValuePath, &Value)> {
    let mut all = vec![(ValuePath::default(), json)];
    let mut index = 0;
    while let Some((path, value)) = all.get(index).filter(|_| all.len() < VISITS_MAX).cloned() {
        index += 1;
        let child = |step: &str| ValuePath([&path.0[..], &[step.to_owned()]].concat());
        let is_plain = |key: &str| {
            !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || "_-@:".contains(c))
        };
        match value {
            Value::Array(items) => all.extend(items.iter().map(|item| (child("*"), item))),
            Value::Object(fields) => {
                let fields = fields.iter().filter(|(key, _)| is_plain(key));
                all.extend(fields.map(|(key, field)| (child(key), field)));
            }
            _ => {}
        }
    }
    all.retain(|(path, value)| !path.0.is_empty() && !value.is_array() && !value.is_object());
    all
}

/// Returns the path of a string or number outside of arrays whose key is in `keys`, which are in
/// order of preference. Case and separators are ignored.
pub(crate) fn find_key(json: &Value, keys: &str) -> Option<ValuePath> {
    let mut all = scalars(json);
    all.retain(|(path, value)| !path.is_in_array() && (value.is_string() || value.is_number()));
    keys.split_whitespace().find_map(|key| {
        let mut paths = all.iter().map(|(path, _)| path);
        paths.find(|path| crate::names::words(path.key()).concat() == key).cloned()
    })
}

/// Returns a value as the `set` checker compares it: `7`, `7.0` and `"7"` are equal.
pub(crate) fn to_text(value: &Value) -> String {
    match (value.as_str(), value.as_f64()) {
        (Some(text), _) => text.to_owned(),
        (_, Some(number)) if value.is_f64() => number.to_string(),
        _ => value.to_string(),
    }
}
