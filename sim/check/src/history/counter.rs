//! The `counter` invariant. See [`squall_history::counter`].

use squall_history::Ending;
use squall_history::counter::{CounterOptions, FUNCTIONS, check};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// No `read` exceeds the sum of the `add` operations that may have taken effect, and the final
/// `read` includes every acknowledged `add`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct CounterInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The initial value. Default: 0.
    pub from: i64,
    /// Requires every read to include the increments that were acknowledged at least this long
    /// before it. `0s` forbids stale reads. Default: only the final read must include them.
    pub max_lag: Option<Time>,
    /// Whether a read may exceed the sum of the increments.
    pub allow_duplicates: bool,
}

impl InvariantCheck for CounterInvariant {
    const NAME: &str = "counter";
    const CHECKS_HISTORY: bool = true;

    fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads { lag: self.max_lag })
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let Self { from, allow_duplicates, .. } = *self;
        let max_lag_us = self.max_lag.map(us);
        check_history(run, &self.of, FUNCTIONS, |all| {
            let ending = Ending::new(&run.events, all);
            check(all, CounterOptions { from, max_lag_us, allow_duplicates, ending })
        })
    }
}
