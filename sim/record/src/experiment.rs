//! The result of an experiment: a phase after which the system must recover before the run continues.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::sweep::TrackedFinding;
use crate::{RunRecord, Scope, Signature, Summary, Verdict};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Experiment {
    pub name: String,
    /// `Passed` if the system recovered and its writes were read back. Otherwise the experiment ends
    /// the run, and has its verdict.
    pub verdict: Verdict,
    /// True if it has passed only because its failure is accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// Why it did not pass, the accepted failure, or why its fault matched nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The start, in microseconds since the start of the run.
    pub from_us: u64,
    /// The services that its faults target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<String>,
    /// One entry for each kind of request about which something is known, ordered by name.
    #[serde(default)]
    pub request_effects: Vec<RequestEffect>,
    /// What the trials of a write have covered. In a migrated record, the effect on requests as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Observed only in the simulation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub call_effects: Vec<CallEffect>,
    /// The exits that no step caused, ordered by service. Those of jobs with status 0 are omitted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exits: Vec<ServiceExits>,
    /// The time from the end of the fault until the last failed request was sent.
    pub recovery_us: u64,
    /// True if requests failed for much longer than the restarted services need to start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovers_slowly: bool,
}

/// The exits of the containers of one service during an experiment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ServiceExits {
    pub service: String,
    pub count: usize,
    /// The status of the last one.
    pub status: i32,
}

/// What the faults of an experiment did to one kind of request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RequestEffect {
    /// The method and the path: `GET /orders`.
    pub name: String,
    #[serde(flatten)]
    pub impact: RequestImpact,
    /// True if these requests were observed to cause no call to the targets.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_independent: bool,
}

/// The variants are ordered by decreasing severity.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case", tag = "impact")]
pub enum RequestImpact {
    /// At least half of those sent during the fault failed, and none succeeded before it ended.
    Fails,
    /// Some failed, at any time of the experiment.
    Errors { count: usize },
    /// None failed, but one took at least a second longer than the fastest. It is partial if another succeeded
    /// during the fault.
    Waits { latency_us: u64, is_partial: bool },
    /// None failed or waited, and one succeeded during the fault.
    Works,
}

/// How a service called a target of the fault while it served a client's request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct CallEffect {
    pub caller: String,
    pub callee: String,
    #[serde(flatten)]
    pub behaviour: CallBehaviour,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case", tag = "behaviour")]
pub enum CallBehaviour {
    /// When the fault ended, the call had been open, and the request unanswered, for this many whole minutes.
    StillWaiting { minutes: u64 },
    /// Several requests each caused this many calls without a response. Each call began when the previous one ended.
    ImmediateRetries { calls: usize },
}

/// The result of a scenario's experiments, which several runs have executed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ExperimentSet {
    pub scenario: String,
    pub seed: u64,
    pub verdict: Verdict,
    /// The experiments that ran, in order.
    pub experiments: Vec<Experiment>,
    pub not_run: Vec<String>,
    /// The findings that occurred, and then the other saved ones.
    pub findings: Vec<TrackedFinding>,
    /// The union of the scopes of the runs.
    pub scope: Scope,
    /// The distinct [`Summary::verdict_notes`] of the runs.
    pub verdict_notes: Vec<String>,
    pub nondeterminism: Vec<String>,
}

impl Experiment {
    /// Returns true if it passed without testing anything, because its fault matched nothing.
    pub fn has_no_effect(&self) -> bool {
        self.verdict == Verdict::Passed && self.reason.is_some() && !self.is_accepted
    }
}

/// What a report shows: the result of the set of experiments if there is one, and otherwise of the run.
impl RunRecord {
    pub fn verdict(&self) -> Verdict {
        self.experiment_set.as_ref().map_or(self.summary.verdict, |set| set.verdict)
    }

    pub fn experiments(&self) -> &[Experiment] {
        self.experiment_set.as_ref().map_or(&self.summary.experiments, |set| &set.experiments)
    }

    pub fn scope(&self) -> &Scope {
        self.experiment_set.as_ref().map_or(&self.summary.scope, |set| &set.scope)
    }

    pub fn verdict_notes(&self) -> Vec<String> {
        self.experiment_set
            .as_ref()
            .map_or(self.summary.verdict_notes(), |set| set.verdict_notes.clone())
    }

    pub fn nondeterminism(&self) -> &[String] {
        self.experiment_set.as_ref().map_or(&self.summary.nondeterminism, |it| &it.nondeterminism)
    }
}

impl Summary {
    /// Returns the names of the experiments that ran.
    pub fn experiment_names(&self) -> Vec<String> {
        self.experiments.iter().map(|it| it.name.clone()).collect()
    }

    /// Sets the verdict of the run, and of the experiment that ended it.
    pub fn set_verdict(&mut self, verdict: Verdict) {
        self.verdict = verdict;
        let reason = self.reason();
        if let Some(last) = self.experiments.last_mut().filter(|it| it.verdict != Verdict::Passed) {
            (last.verdict, last.reason) = (verdict, reason);
        }
    }

    /// Describes the first failure of a failed run, or why a run is inconclusive.
    pub fn reason(&self) -> Option<String> {
        let result = match self.verdict {
            Verdict::Passed => return None,
            Verdict::Failed => Some(false),
            Verdict::Inconclusive if self.unsupported.is_empty() => None,
            Verdict::Inconclusive => return self.unsupported.first().cloned(),
        };
        let first = Signature::all(self).first().and_then(|it| it.invariant(self));
        let check = first.or_else(|| self.invariants.iter().find(|it| it.passed == result));
        check.map(|it| it.statement()).or_else(|| {
            let mut all = self.phases.iter().flat_map(|phase| &phase.expectations);
            let one = all.find(|it| it.passed == result)?;
            Some(format!("{} was {}, expected {}", one.what, one.actual, one.expected))
        })
    }
}
