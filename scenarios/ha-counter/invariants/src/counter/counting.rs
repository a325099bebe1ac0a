//! The parameters shared by the counter invariants.

use std::fmt;
use std::str::FromStr;

use squall_check::prelude::*;
use squall_yaml::{InvalidValue, scalar};

/// The clients that increment and read a counter, and its initial value.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(inline)]
pub struct Counting {
    /// The client whose requests each add one. Its `value` is the count after the increment.
    /// Default: `increments`.
    pub increments: SpannedName,
    /// The client that reads the count as its `value`. Default: `fetches`, if that client exists.
    pub reads: SpannedName,
    /// Initial value of the counter: an integer, or `first-read`. Default: 0.
    pub from: Start,
}

impl Default for Counting {
    fn default() -> Self {
        Self { increments: "increments".into(), reads: "fetches".into(), from: Start::At(0) }
    }
}

impl Counting {
    pub(crate) fn bind(&self, needs: &mut InvariantRequirements<'_>) {
        needs.client_with_number("increments", &self.increments);
        // The reading client is optional.
        if self.reads.is_explicit() {
            needs.client_with_number("reads", &self.reads);
        }
    }
}

/// The initial value of a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    At(i64),
    /// The value read before the first increment is sent, for a system with existing data.
    FirstRead,
}

const FIRST_READ: &str = "first-read";

scalar!(Start, "an initial count", ["0", "first-read"]);

impl FromStr for Start {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        match text {
            FIRST_READ => Ok(Self::FirstRead),
            text => text.parse().map(Self::At).map_err(|_| InvalidValue::default()),
        }
    }
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::At(from) => from.fmt(f),
            Self::FirstRead => f.write_str(FIRST_READ),
        }
    }
}
