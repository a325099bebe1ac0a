//! The `set` invariant. See [`squall_history::set`].

mod redelivery;

use std::collections::BTreeSet;

use squall_history::set::{FUNCTIONS, SetOptions, check};
use squall_history::{DEFAULT_LAG_US, Ending, Finding, History, Limits};
use squall_record::AnomalyKind;
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// The metrics of a set whose reads may be truncated: the number of adds that may have had an effect, the length of
/// the longest read, and that of the longest among the last reads of all keys and nodes.
pub(crate) const WRITES: &str = "writes";
pub(crate) const LONGEST_READ: &str = "longest_read";
pub(crate) const LAST_READ: &str = "last_read";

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
    /// Whether elements are delivered at least once. One may then occur more often than an earlier one
    /// only after a fault.
    pub allow_redelivery: bool,
    /// Whether the server may limit the length of a read. An element is then lost only if the final read is
    /// shorter than another one, in the run or in a control with more writes and no faults.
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
            allow_duplicates: self.allow_duplicates || self.allow_redelivery,
            allow_preexisting: self.allow_preexisting,
            allow_retry_duplicates: self.allow_retry_duplicates,
            ending,
        };

        let mut metrics = Vec::new();
        let mut read_back = BTreeMap::new();
        let mut result = check_history(run, &self.of, FUNCTIONS, |all| {
            if self.allow_truncated_reads {
                metrics = measure(all);
            }

            let mut finding = check(all, options(Ending::new(&run.events, all)), Limits::default());
            // The other anomalies need no control, and so must not depend on its result.
            if let Finding::Invalid(anomalies) = &mut finding
                && self.allow_truncated_reads
                && !anomalies.iter().all(|it| is_absence(it.kind))
            {
                anomalies.retain(|it| !is_absence(it.kind));
            }
            if matches!(finding, Finding::Valid(_)) && self.allow_redelivery {
                let lag_us = self.lag.map_or(DEFAULT_LAG_US, us);
                finding = redelivery::check(all, requests::faults_us(run).next(), lag_us)
                    .unwrap_or(finding);
            }
            // The elements of a redelivered set are also read back where they were written.
            if matches!(finding, Finding::Valid(_)) && !self.allow_redelivery {
                read_back = count_read_back(run, all);
            }
            finding
        })?;
        if result.passed == Some(true) {
            result.read_back = read_back;
        }
        Ok(metrics.into_iter().fold(result, |result, (name, value)| result.metric(name, value)))
    }
}

/// Returns true for the anomalies that a truncated read can cause.
pub(crate) fn is_absence(kind: AnomalyKind) -> bool {
    matches!(kind, AnomalyKind::Lost | AnomalyKind::Divergent)
}

/// Counts, for each kind of request, the acknowledged elements that the last read of a node has returned.
fn count_read_back(run: &RunRecord, history: &History<'_>) -> BTreeMap<String, u64> {
    let with = |f: &'static str| {
        history.entries.iter().filter(move |it| it.f.as_str() == f && it.outcome == Outcome::Ok)
    };
    let mut last = BTreeMap::new();
    last.extend(with("read").map(|it| ((it.key.to_string(), &it.node), &it.output)));
    let mut read = BTreeSet::new();
    for ((key, _), output) in last {
        read.extend(
            output.as_array().into_iter().flatten().map(|it| (key.clone(), it.to_string())),
        );
    }

    let mut counts = BTreeMap::new();
    for add in with("add") {
        let element = if add.input.is_null() { &add.output } else { &add.input };
        if read.remove(&(add.key.to_string(), element.to_string())) {
            let name = run.origin.describe_request(&run.requests[add.id]);
            *counts.entry(name.to_owned()).or_default() += 1;
        }
    }
    counts
}

fn measure(history: &History<'_>) -> Vec<(&'static str, usize)> {
    let with = |f: &'static str| history.entries.iter().filter(move |it| it.f.as_str() == f);
    let writes = with("add").filter(|it| it.outcome != Outcome::Failed).count();

    let reads = with("read").filter(|it| it.outcome == Outcome::Ok);
    let lengths =
        reads.map(|it| ((it.key.to_string(), &it.node), it.output.as_array().map_or(0, Vec::len)));
    let longest = lengths.clone().map(|(_, length)| length).max().unwrap_or(0);
    let mut last = BTreeMap::new();
    last.extend(lengths);

    vec![
        (WRITES, writes),
        (LONGEST_READ, longest),
        (LAST_READ, last.into_values().max().unwrap_or(0)),
    ]
}
