//! The result of one run as a line of JSON. Its field names are a public interface.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, ReplacedContainers, RunRecord, Summary};
use squall_runner::RunError;
use squall_testbed::{Selection, Testbed};

use crate::allowance::FailureAllowance;
use crate::distribution::run_metrics;
use crate::property::{SweepProperty, run_properties};
use squall_explore::isolated::{ChildFailure, ChildOutcome};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "almost all runs complete")]
pub enum ChildRunResult {
    Completed(Summary),
    SimulatorError {
        /// The error description without run-specific details, so that it is identical for all
        /// seeds with this error.
        what: String,
        /// The full error message, including the time.
        text: String,
    },
}

impl ChildRunResult {
    /// Simulates one seed in this process.
    pub fn simulate(testbed: &Testbed, seed: u64) -> Self {
        Self::simulate_with(testbed, seed, |_| ())
    }

    /// Like [`Self::simulate`], and passes the record of a completed run to `inspect`.
    pub fn simulate_with(testbed: &Testbed, seed: u64, inspect: impl FnOnce(&RunRecord)) -> Self {
        match testbed.plan(Some(seed)) {
            Ok(run) => run.simulate().inspect(inspect).map(|record| record.summary).into(),
            Err(error) => Self::SimulatorError {
                what: "cannot plan the generated steps".to_owned(),
                text: error.to_string(),
            },
        }
    }
}

impl From<Result<Summary, RunError>> for ChildRunResult {
    fn from(result: Result<Summary, RunError>) -> Self {
        match result {
            Ok(summary) => Self::Completed(summary),
            Err(error) => Self::SimulatorError {
                text: error.to_string(),
                what: match error {
                    RunError::Simulator { host, what, .. } => format!("{host} {what}"),
                    RunError::Trace { .. } => "cannot write the trace".to_owned(),
                },
            },
        }
    }
}

/// The verdict of a run in a sweep, or the reason why it has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweepFinding {
    pub kind: FindingKind,
    /// The invariant, the expectation with its phase, or the kind of simulator error. Identical for
    /// all seeds with the same finding.
    pub name: String,
    pub text: String,
}

impl SweepFinding {
    fn simulator_error(name: String, text: String) -> Self {
        let kind = FindingKind::Simulator;
        Self { kind, name, text }
    }
}

/// The source of a [`SweepFinding`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FindingKind {
    Invariant,
    Property,
    Expectation,
    /// Behaviour that the simulation does not support.
    Unsupported,
    Simulator,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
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
    /// The reasons why the run did not pass. Empty if it passed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SweepFinding>,
    /// The scenario's `allow_failure` setting, if it covers this failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_failure: Option<FailureAllowance>,
    /// The stubs and skipped containers of the run.
    #[serde(flatten)]
    pub containers: ReplacedContainers,
}

impl SweepOutcome {
    /// Builds the outcome from the child process's result and its real duration.
    pub fn new(
        scenario: &str,
        file: &str,
        seed: u64,
        ended: &ChildOutcome<ChildRunResult>,
        wall: Duration,
    ) -> Self {
        let (summary, verdict, findings) = match ended {
            ChildOutcome::Value(ChildRunResult::Completed(summary)) => {
                (Some(summary), sweep_verdict(summary), findings(summary))
            }
            ChildOutcome::Value(ChildRunResult::SimulatorError { what, text }) => {
                let finding = SweepFinding::simulator_error(what.clone(), text.clone());
                (None, SweepVerdict::Error, vec![finding])
            }
            ChildOutcome::Failed(why, output) => {
                let (verdict, name) = without_result(why);
                let text = match output.trim_end() {
                    "" => name.clone(),
                    output => format!("{name}; output: {output}"),
                };
                (None, verdict, vec![SweepFinding::simulator_error(name, text)])
            }
        };
        Self {
            scenario: scenario.to_owned(),
            file: file.to_owned(),
            seed,
            selection: Selection::default(),
            verdict,
            virtual_ms: summary.map(|summary| summary.virtual_ms),
            wall_ms: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX),
            events: summary.map(|summary| summary.events),
            trace_hash: summary.map(|summary| summary.trace_hash.clone()),
            nondeterminism: summary.map(|it| it.nondeterminism.clone()).unwrap_or_default(),
            metrics: summary.map(run_metrics).unwrap_or_default(),
            properties: summary.map(run_properties).unwrap_or_default(),
            findings,
            allow_failure: None,
            containers: ReplacedContainers::default(),
        }
    }
}

/// Returns the label of a file or one of its variants: `web.yaml (kvstore)`.
pub fn label(file: &str, variant: Option<&str>) -> String {
    match variant {
        Some(variant) => format!("{file} ({variant})"),
        None => file.to_owned(),
    }
}

/// Returns true if this result stops an `--until-failure` sweep.
pub(crate) fn is_failure(ended: &ChildOutcome<ChildRunResult>) -> bool {
    match ended {
        ChildOutcome::Value(ChildRunResult::Completed(summary)) => {
            sweep_verdict(summary) == SweepVerdict::Failed
        }
        _ => true,
    }
}

fn sweep_verdict(summary: &Summary) -> SweepVerdict {
    match summary.verdict {
        squall_record::Verdict::Passed if summary.faults_had_no_effect => SweepVerdict::NoEffect,
        squall_record::Verdict::Passed => SweepVerdict::Passed,
        squall_record::Verdict::Failed => SweepVerdict::Failed,
        squall_record::Verdict::Inconclusive => SweepVerdict::Inconclusive,
    }
}

/// Returns the checks that determined the verdict.
fn findings(summary: &Summary) -> Vec<SweepFinding> {
    if !summary.unsupported.is_empty() {
        let (kind, name) = (FindingKind::Unsupported, FailedCheck::UNSUPPORTED.to_owned());
        return vec![SweepFinding { kind, name, text: summary.unsupported.join("\n") }];
    }
    let against = match summary.verdict {
        squall_record::Verdict::Passed => return Vec::new(),
        squall_record::Verdict::Failed => Some(false),
        squall_record::Verdict::Inconclusive => None,
    };
    let expectations = summary.phases.iter().flat_map(|phase| {
        let against = phase.expectations.iter().filter(move |one| one.passed == against);
        against.map(|one| SweepFinding {
            kind: FindingKind::Expectation,
            name: format!("{} in `{}`", one.what, phase.name),
            text: format!("expected {}, was {}", one.expected, one.actual),
        })
    });
    let against = summary.invariants.iter().filter(|one| one.passed == against);
    let invariants = against.map(|one| SweepFinding {
        kind: if one.property.is_some() { FindingKind::Property } else { FindingKind::Invariant },
        name: one.name.clone(),
        text: one.detail.clone(),
    });
    invariants.chain(expectations).collect()
}

/// Returns the verdict and error name for a child that produced no result.
fn without_result(why: &ChildFailure) -> (SweepVerdict, String) {
    match *why {
        ChildFailure::Hung(_) => (SweepVerdict::Hung, why.to_string()),
        ChildFailure::Memory(limit_bytes) => {
            let name = format!("needs more than {} MiB", limit_bytes >> 20);
            (SweepVerdict::Memory, name)
        }
        ChildFailure::Aborted(libc::SIGKILL) => {
            let name = "killed by SIGKILL, not by the sweep: is the machine out of memory?";
            (SweepVerdict::Aborted, name.to_owned())
        }
        ChildFailure::Aborted(signal) => {
            let name = format!("killed by {}", signal_name(signal));
            (SweepVerdict::Aborted, name)
        }
        ChildFailure::Exited(status) => {
            let name = format!("the process exited with status {status} and no result");
            (SweepVerdict::Aborted, name)
        }
    }
}

fn signal_name(signal: i32) -> String {
    match signal {
        libc::SIGABRT => "SIGABRT".to_owned(),
        libc::SIGSEGV => "SIGSEGV".to_owned(),
        libc::SIGBUS => "SIGBUS".to_owned(),
        libc::SIGILL => "SIGILL".to_owned(),
        libc::SIGFPE => "SIGFPE".to_owned(),
        other => format!("signal {other}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_for(ended: &ChildOutcome<ChildRunResult>) -> SweepOutcome {
        SweepOutcome::new("s", "dir/s.yaml", 7, ended, Duration::from_millis(12))
    }

    #[test]
    fn hung_or_crashed_child_process_is_reported_as_a_simulator_error() {
        let output = || "memory allocation of 8 bytes failed\n".to_owned();
        let quiet = String::new;
        let cases = [
            (
                ChildOutcome::Failed(ChildFailure::Hung(Duration::from_secs(120)), quiet()),
                SweepVerdict::Hung,
                "no result within 120s",
            ),
            (
                ChildOutcome::Failed(ChildFailure::Memory(1 << 30), output()),
                SweepVerdict::Memory,
                "needs more than 1024 MiB",
            ),
            (
                ChildOutcome::Failed(ChildFailure::Aborted(libc::SIGABRT), output()),
                SweepVerdict::Aborted,
                "killed by SIGABRT",
            ),
            (
                ChildOutcome::Failed(ChildFailure::Aborted(libc::SIGKILL), quiet()),
                SweepVerdict::Aborted,
                "out of memory?",
            ),
            (
                ChildOutcome::Failed(ChildFailure::Exited(101), quiet()),
                SweepVerdict::Aborted,
                "status 101",
            ),
        ];
        for (ended, verdict, wanted) in cases {
            let outcome = outcome_for(&ended);
            assert_eq!(outcome.verdict, verdict);
            assert!(outcome.verdict.is_simulator_error() && is_failure(&ended));
            let [finding] = &outcome.findings[..] else { panic!("one") };
            assert!(finding.name.contains(wanted), "{finding:?}");
            assert!(finding.text.starts_with(&finding.name), "{finding:?}");
        }
    }

    #[test]
    fn outcome_json_has_exactly_the_documented_keys() {
        let ended = ChildOutcome::Value(ChildRunResult::SimulatorError {
            what: "w".into(),
            text: "t".into(),
        });
        let json = serde_json::to_string(&outcome_for(&ended)).unwrap();
        assert_eq!(
            json,
            r#"{"scenario":"s","file":"dir/s.yaml","seed":7,"verdict":"error","wall_ms":12,"findings":[{"kind":"simulator","name":"w","text":"t"}]}"#
        );
        assert_eq!(serde_json::from_str::<SweepOutcome>(&json).unwrap(), outcome_for(&ended));
    }
}
