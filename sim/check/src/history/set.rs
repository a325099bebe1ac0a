//! The `set` invariant. See [`squall_history::set`].

use squall_history::set::{FUNCTIONS, SetOptions, check};
use squall_history::{Ending, Limits};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// The final `read` of each node contains every acknowledged `add` once, and nothing that was not
/// added.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct SetInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// How long an element may take to appear in reads after all faults are healed. Default: 60s,
    /// unless the history shows the loss sooner.
    pub lag: Option<Time>,
    /// Whether a read may contain an element more often than it was added.
    pub allow_duplicates: bool,
    /// Whether to ignore elements that no operation tried to add.
    pub allow_preexisting: bool,
    /// Whether an element may occur once for each time that a client with `retries` sent it. Such
    /// duplicates are counted in the result, and only further ones fail.
    pub allow_retry_duplicates: bool,
    /// Whether the server may limit the length of a read. An element is then lost only if it is also
    /// missing from an earlier read that is shorter than the final one.
    pub allow_truncated_reads: bool,
}

impl InvariantCheck for SetInvariant {
    const NAME: &str = "set";
    const CHECKS_HISTORY: bool = true;

    fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads { lag: self.lag })
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let options = |ending| SetOptions {
            lag_us: self.lag.map(us),
            allow_duplicates: self.allow_duplicates,
            allow_preexisting: self.allow_preexisting,
            allow_retry_duplicates: self.allow_retry_duplicates,
            allow_truncated_reads: self.allow_truncated_reads,
            ending,
        };
        check_history(run, &self.of, FUNCTIONS, |all| {
            check(all, options(Ending::new(&run.events, all)), Limits::default())
        })
    }
}
