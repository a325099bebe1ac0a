//! The number of the format of stored files and JSON output. `squall-stored` reads the earlier formats.

use schemars::JsonSchema;
use serde::Serialize;

/// The format that this release writes. "Change a stored format" in CONTRIBUTING.md says when to increase it.
pub const FORMAT: u32 = 6;

/// Serializes as the fields of `value`, followed by `format`.
#[derive(Serialize, JsonSchema)]
pub struct Versioned<T> {
    #[serde(flatten)]
    value: T,
    /// It is last, because every release recognizes its output files by their first keys.
    format: u32,
}

impl<T> Versioned<T> {
    pub fn new(value: T) -> Self {
        Self { value, format: FORMAT }
    }
}
