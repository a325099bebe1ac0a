//! Assigns consecutive ids to JSON values.

use rustc_hash::FxHashMap;
use serde_json::Value;

/// Approximate memory that a checker uses for each distinct value.
pub(crate) const VALUE_BYTES: usize = 256;

/// From 2^53 on, different integers round to the same `f64`.
const MAX_EXACT_FLOAT: f64 = (1_u64 << 53) as f64;

/// Maps values to ids, which count from 0 in order of first use.
///
/// `7`, `7.0` and `"7"` have the same id, because many stores return a number as a string.
#[derive(Default)]
pub(crate) struct Interner<'a> {
    ids: FxHashMap<Identity<'a>, usize>,
}

impl<'a> Interner<'a> {
    pub(crate) fn intern(&mut self, value: &'a Value) -> usize {
        let next = self.ids.len();
        *self.ids.entry(Identity::new(value)).or_insert(next)
    }

    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }
}

/// Returns the integer that a number or a string in canonical decimal form represents.
pub(crate) fn integer(value: &Value) -> Option<i128> {
    match value {
        Value::Number(number) => number.as_i128().or_else(|| {
            let is_exact = |float: &f64| float.fract() == 0.0 && float.abs() < MAX_EXACT_FLOAT;
            number.as_f64().filter(is_exact).map(|float| float as i128)
        }),
        Value::String(text) if text == "0" => Some(0),
        Value::String(text) if text.trim_start_matches('-').starts_with(['0', '+']) => None,
        Value::String(text) => text.parse().ok(),
        _ => None,
    }
}

/// Returns a number in `value` that may have been rounded, such as an integer of more than 64 bits.
pub(crate) fn find_inexact(value: &Value) -> Option<&Value> {
    match value {
        Value::Number(number) if number.is_f64() => {
            (number.as_f64()?.abs() >= MAX_EXACT_FLOAT).then_some(value)
        }
        Value::Array(list) => list.iter().find_map(find_inexact),
        Value::Object(map) => map.values().find_map(find_inexact),
        _ => None,
    }
}

/// A value as a map key, under which `7`, `7.0` and `"7"` are equal.
#[derive(PartialEq, Eq, Hash)]
pub(crate) enum Identity<'a> {
    Integer(i128),
    Other(&'a Value),
}

impl<'a> Identity<'a> {
    pub(crate) fn new(value: &'a Value) -> Self {
        integer(value).map_or(Self::Other(value), Self::Integer)
    }
}
