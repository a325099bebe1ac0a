//! The `linearizable` invariant. See [`squall_history::linearizable`].

use serde_json::Value;
use squall_history::Limits;
use squall_history::linearizable::{FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// The `read`, `write`, `cas`, `append`, `delete` and `increment` operations on each key are
/// linearizable.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct LinearizableInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The initial value of every key: an integer or a string. Default: null, an absent key.
    pub initial: Option<String>,
}

impl InvariantCheck for LinearizableInvariant {
    const NAME: &str = "linearizable";
    const CHECKS_HISTORY: bool = true;

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let initial = self.initial.as_deref().map_or(Value::Null, Value::from);
        check_history(run, &self.of, FUNCTIONS, |all| check(all, &initial, Limits::default()))
    }
}
