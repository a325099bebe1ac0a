//! The `queue` invariant. See [`squall_history::queue`].

use squall_history::queue::{FUNCTIONS, QueueOptions, check};
use squall_history::{Ending, Limits};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// Every acknowledged `enqueue` is delivered once by a `dequeue` or `drain`, and nothing else is.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct QueueInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// Whether an element may be delivered more than once (at-least-once delivery).
    pub allow_duplicates: bool,
    /// Whether the elements of each key must be delivered first in, first out.
    pub ordered: bool,
}

impl InvariantCheck for QueueInvariant {
    const NAME: &str = "queue";
    const CHECKS_HISTORY: bool = true;

    fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads { lag: None })
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let Self { allow_duplicates, ordered, .. } = *self;
        check_history(run, &self.of, FUNCTIONS, |all| {
            let ending = Ending::new(&run.events, all);
            check(all, QueueOptions { allow_duplicates, ordered, ending }, Limits::default())
        })
    }
}
