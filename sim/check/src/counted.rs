//! The parameters shared by the invariants on a count of writes.

use crate::prelude::*;

/// The clients that add to a count and read it.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(inline)]
pub struct Counted {
    /// The client whose requests each add one to a count that starts at 0. Default: `writes`.
    pub writes: SpannedName,
    /// The client that reads the count as its `value`. Default: `reads`.
    pub reads: SpannedName,
}

impl Default for Counted {
    fn default() -> Self {
        Self { writes: "writes".into(), reads: "reads".into() }
    }
}

impl Counted {
    pub(crate) fn bind(&self, needs: &mut InvariantRequirements<'_>) {
        needs.client("writes", &self.writes);
        needs.client_with_number("reads", &self.reads);
    }
}
