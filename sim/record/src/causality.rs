//! The result of a causality analysis: how often a run still fails if it is reseeded at each time.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::sweep::FailureRateInterval;
use crate::{Branch, Name, Signature};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Causality {
    /// The failure that each branch is compared with.
    pub signature: Signature,
    pub conclusion: Conclusion,
    /// The results of all branches, in time order.
    pub points: Vec<BranchCounts>,
    /// The events of the original run in the window, in time order.
    pub events: Vec<RunEvent>,
    /// The latest branch that does not have the failure.
    pub last_without_failure: Option<Branch>,
    /// The number of runs, including the original one.
    pub runs: u64,
    /// The number of branches that hung, or had a simulator error or unsupported behaviour. `points`
    /// omits them.
    pub runs_without_result: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Conclusion {
    /// The failure rate rises between two times. The counts are from runs that had no part in
    /// selecting those times, and their confidence intervals do not overlap.
    Window { before: BranchCounts, after: BranchCounts },
    /// Every branch from the start of the run has the failure.
    AlwaysFails,
    /// The runs confirm no rise of the failure rate.
    NoWindow,
}

/// The results of branches at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BranchCounts {
    pub at_ms: u32,
    pub runs: u64,
    /// The number of runs that have the signature of the original failure.
    pub failed: u64,
}

/// An event that may have caused a failure, or that shows its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunEvent {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub kind: RunEventKind,
    pub host: Name,
    pub text: String,
}

/// The kinds of events, most relevant first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum RunEventKind {
    Fault,
    Preemption,
    /// Any other entry of [`RunRecord::events`](crate::RunRecord::events).
    Other,
    LostPacket,
    FailedRequest,
    Log,
}

impl BranchCounts {
    /// Returns the confidence interval of the failure rate, or `None` if there are no runs.
    pub fn interval(self) -> Option<FailureRateInterval> {
        FailureRateInterval::from_counts(self.runs - self.failed, self.failed)
    }
}
