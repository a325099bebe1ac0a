//! The `lock` invariant. See [`squall_history::lock`].

use squall_history::Limits;
use squall_history::lock::{FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// No two processes hold a lock at the same time, between their `acquire` and `release`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct LockInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
}

impl InvariantCheck for LockInvariant {
    const NAME: &str = "lock";
    const CHECKS_HISTORY: bool = true;

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        check_history(run, &self.of, FUNCTIONS, |all| check(all, Limits::default()))
    }
}
