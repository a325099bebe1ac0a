//! The result of one run as a line of JSON. Its field names are a public interface.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FailureAllowance, SweepProperty};
use crate::{ReplacedContainers, Scope, Selection, Signature};

/// The verdict of a run in a sweep, or the reason why it has none.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum SweepVerdict {
    /// All expectations and invariants passed.
    Passed,
    /// The run passed, but none of its faults had an effect, so it did not test fault tolerance.
    #[serde(rename = "no_effect")]
    NoEffect,
    Failed,
    Inconclusive,
    /// The simulator reported an error.
    Error,
    /// The run exceeded its time limit.
    Hung,
    /// The process was killed by a signal or exited without a result.
    Aborted,
    /// The run exceeded its memory limit.
    Memory,
}

impl SweepVerdict {
    /// All verdicts, in the order that summaries list them.
    pub const ALL: [Self; 8] = [
        Self::Passed,
        Self::NoEffect,
        Self::Failed,
        Self::Inconclusive,
        Self::Error,
        Self::Hung,
        Self::Aborted,
        Self::Memory,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::NoEffect => "no effect",
            Self::Failed => "failed",
            Self::Inconclusive => "inconclusive",
            Self::Error => "error",
            Self::Hung => "hung",
            Self::Aborted => "aborted",
            Self::Memory => "memory",
        }
    }

    /// Returns true if all checks of the run passed, whether or not its faults had an effect.
    pub fn has_passed_checks(self) -> bool {
        matches!(self, Self::Passed | Self::NoEffect)
    }

    /// Returns true if the simulator failed, so the run gives no information about the system under
    /// test.
    pub fn is_simulator_error(self) -> bool {
        matches!(self, Self::Error | Self::Hung | Self::Aborted | Self::Memory)
    }
}

/// A reason why a run did not pass: a failed check, an inconclusive check or a simulator error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SweepFinding {
    pub kind: FindingKind,
    /// The invariant, the expectation with its phase, or the kind of simulator error. Identical for
    /// all seeds with the same finding.
    pub name: String,
    pub text: String,
    /// Set for a failed check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signature: Option<Signature>,
}

/// The source of a [`SweepFinding`].
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum FindingKind {
    Invariant,
    Property,
    Expectation,
    /// Behaviour that the simulation does not support.
    Unsupported,
    Simulator,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SweepOutcome {
    pub scenario: String,
    /// The scenario's path, as passed to the sweep.
    pub file: String,
    pub seed: u64,
    #[serde(flatten)]
    pub selection: Selection,
    pub verdict: SweepVerdict,
    /// Duration of the run in virtual time, if it completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_ms: Option<u64>,
    /// Real time since the run's process started. The only field that differs between identical
    /// sweeps.
    pub wall_ms: u64,
    /// Number of events that the engine processed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<u64>,
    /// Hash of the event trace, the same as from `squall run` with this seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<String>,
    /// The sources of nondeterminism that the run used.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nondeterminism: Vec<String>,
    /// The run's metrics by name, if it completed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metrics: BTreeMap<String, f64>,
    /// The run's properties by name, if it completed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, SweepProperty>,
    /// The reasons why the run did not pass, in the order of [`Signature::all`]. Empty if it passed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SweepFinding>,
    /// The files of the accepted findings that occurred in the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<String>,
    /// The scenario's `allow_failure` setting, if it covers this failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_failure: Option<FailureAllowance>,
    /// The stubs and skipped containers of the run.
    #[serde(flatten)]
    pub containers: ReplacedContainers,
    #[serde(default, skip_serializing_if = "Scope::is_empty")]
    pub scope: Scope,
}

impl SweepOutcome {
    /// Returns the [`label`] of the run's scenario.
    pub fn label(&self) -> String {
        label(&self.file, self.selection.variant.as_deref())
    }
}

/// Returns the label of a file or one of its variants: `web.yaml (kvstore)`.
pub fn label(file: &str, variant: Option<&str>) -> String {
    match variant {
        Some(variant) => format!("{file} ({variant})"),
        None => file.to_owned(),
    }
}
