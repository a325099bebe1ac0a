//! The result of an experiment: a phase after which the system must recover before the run continues.

use serde::{Deserialize, Serialize};

use crate::sweep::TrackedFinding;
use crate::{RunRecord, Scope, Signature, Summary, Verdict};

/// An experiment is slow if a request takes this long, in microseconds.
const SLOW_LATENCY_US: u64 = 5_000_000;

/// An experiment is slow if requests fail for this long after its fault, in microseconds.
const SLOW_RECOVERY_US: u64 = 10_000_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    pub requests: usize,
    /// The number of requests that their clients count as errors.
    pub errors: usize,
    /// The time from the end of the fault until the last error was followed by a success.
    pub recovery_us: u64,
    pub latency_max_us: u64,
}

/// The result of a scenario's experiments, which several runs have executed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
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

    pub fn recovers_slowly(&self) -> bool {
        self.recovery_us >= SLOW_RECOVERY_US
    }

    pub fn has_slow_request(&self) -> bool {
        self.latency_max_us >= SLOW_LATENCY_US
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
