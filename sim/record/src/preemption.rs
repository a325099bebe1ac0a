//! The points at which guest threads were preempted.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Name;

/// A point at which a thread was preempted, or would have been without `system.preemptions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Preemption {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub host: Name,
    pub is_applied: bool,
}
