//! Converts the result of a child process to the outcome of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::sweep::{
    FindingKind, SweepFinding, SweepOutcome, SweepProperty, SweepPropertyStatus, SweepVerdict,
};
use squall_record::{
    FailedCheck, ProcessSignal, ReplacedContainers, RunRecord, Selection, Signature, Summary,
    Verdict,
};
use squall_runner::RunError;
use squall_testbed::Testbed;
use squall_testbed::child::{ChildFailure, ChildOutcome};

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

    /// Returns the summary of a completed run, or the error message.
    pub fn summary(ended: ChildOutcome<Self>) -> Result<Summary, String> {
        match ended.value()? {
            Self::Completed(summary) => Ok(summary),
            Self::SimulatorError { text, .. } => Err(text),
        }
    }

    /// Like [`Self::simulate`], and passes the record of a completed run to `inspect`.
    pub fn simulate_with(testbed: &Testbed, seed: u64, inspect: impl FnOnce(&RunRecord)) -> Self {
        let (what, text) = match testbed.plan(Some(seed)).map(|run| run.simulate()) {
            Ok(Ok(record)) => {
                inspect(&record);
                return Self::Completed(record.summary);
            }
            Ok(Err(error)) => match &error {
                RunError::Simulator { host, what, .. } => {
                    (format!("{host} {what}"), error.to_string())
                }
                RunError::Trace { .. } => ("cannot write the trace".to_owned(), error.to_string()),
            },
            Err(error) => ("cannot plan the generated steps".to_owned(), error.to_string()),
        };
        Self::SimulatorError { what, text }
    }
}

/// Builds the outcome from the child process's result and its real duration.
pub fn outcome(
    scenario: &str,
    file: &str,
    seed: u64,
    ended: &ChildOutcome<ChildRunResult>,
    wall: Duration,
) -> SweepOutcome {
    let simulator_error =
        |name, text| SweepFinding { kind: FindingKind::Simulator, name, text, signature: None };
    let (summary, verdict, findings) = match ended {
        ChildOutcome::Value(ChildRunResult::Completed(summary)) => {
            (Some(summary), sweep_verdict(summary), findings(summary))
        }
        ChildOutcome::Value(ChildRunResult::SimulatorError { what, text }) => {
            let finding = simulator_error(what.clone(), text.clone());
            (None, SweepVerdict::Error, vec![finding])
        }
        ChildOutcome::Failed(why, output) => {
            let (verdict, name) = without_result(why);
            let text = match output.trim_end() {
                "" => name.clone(),
                output => format!("{name}; output: {output}"),
            };
            (None, verdict, vec![simulator_error(name, text)])
        }
    };

    SweepOutcome {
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
        accepted: summary.iter().flat_map(|it| &it.accepted).map(|it| it.file.clone()).collect(),
        allow_failure: None,
        containers: ReplacedContainers::default(),
        scope: summary.map(|summary| summary.scope.clone()).unwrap_or_default(),
    }
}

fn sweep_verdict(summary: &Summary) -> SweepVerdict {
    match summary.verdict {
        Verdict::Passed if summary.faults_had_no_effect => SweepVerdict::NoEffect,
        Verdict::Passed => SweepVerdict::Passed,
        Verdict::Failed => SweepVerdict::Failed,
        Verdict::Inconclusive => SweepVerdict::Inconclusive,
    }
}

/// Returns the checks that determined the verdict.
fn findings(summary: &Summary) -> Vec<SweepFinding> {
    if !summary.unsupported.is_empty() {
        let kind = FindingKind::Unsupported;
        let name = FailedCheck::UNSUPPORTED.to_owned();
        let text = summary.unsupported.join("\n");
        return vec![SweepFinding { kind, name, text, signature: None }];
    }
    let deciding_result = match summary.verdict {
        Verdict::Passed => return Vec::new(),
        Verdict::Failed => Some(false),
        Verdict::Inconclusive => None,
    };
    let expectations = summary.phases.iter().flat_map(|phase| {
        let deciding = phase.expectations.iter().filter(move |one| one.passed == deciding_result);
        deciding.map(|one| SweepFinding {
            kind: FindingKind::Expectation,
            name: format!("{} in `{}`", one.what, phase.name),
            text: format!("expected {}, was {}", one.expected, one.actual),
            signature: (one.passed == Some(false)).then(|| {
                FailedCheck { what: one.what.clone(), phase: Some(phase.name.clone()) }.into()
            }),
        })
    });
    let deciding = summary.invariants.iter().filter(|one| one.passed == deciding_result);
    let invariants = deciding.map(|one| SweepFinding {
        kind: if one.property.is_some() { FindingKind::Property } else { FindingKind::Invariant },
        name: one.name.clone(),
        text: one.message(),
        signature: Signature::new(one),
    });
    let mut all = Vec::from_iter(invariants.chain(expectations));
    // A command whose failed tests are listed has no signature.
    all.retain(|one| one.signature.is_some() || summary.verdict != Verdict::Failed);
    for one in &mut all {
        let is_own =
            |check: &FailedCheck| one.signature.as_ref().is_some_and(|it| it.check == *check);
        if let Some(exceeded) = summary.exceeded.iter().find(|it| is_own(&it.check)) {
            one.text = format!("{}; {}", exceeded.reason.replace('\n', "; "), one.text);
        }
    }
    let order = Signature::all(summary);
    all.sort_by_key(|one| order.iter().position(|it| one.signature.as_ref() == Some(it)));
    all
}

/// Returns a run's metrics: invariant counters as `INVARIANT.METRIC`, and `longest_outage_ms.PHASE`
/// for each phase with requests.
fn run_metrics(summary: &Summary) -> BTreeMap<String, f64> {
    let invariants = summary.invariants.iter().flat_map(|invariant| {
        let metrics = invariant.metrics.iter();
        metrics.map(|(name, value)| (format!("{}.{name}", invariant.name), *value as f64))
    });
    let outages = summary.phases.iter().filter_map(|phase| {
        let name = format!("longest_outage_ms.{}", phase.name);
        Some((name, phase.longest_outage_ms?))
    });
    invariants.chain(outages).collect()
}

/// Returns the properties of a run by name.
fn run_properties(summary: &Summary) -> BTreeMap<String, SweepProperty> {
    let checked = summary.invariants.iter().filter_map(|one| {
        let property = one.property.as_ref()?;
        let result = match one.passed.filter(|_| summary.unsupported.is_empty()) {
            Some(true) => SweepPropertyStatus::Passed,
            Some(false) => SweepPropertyStatus::Failed,
            None => SweepPropertyStatus::Inconclusive,
        };
        let location = property.location.clone().filter(|_| one.passed != Some(true));
        Some((one.name.clone(), SweepProperty { kind: property.kind, result, location }))
    });
    let unmet = summary.unmet.iter().map(|one| {
        let result = SweepPropertyStatus::Unmet;
        let location = one.location.clone();
        (one.name.clone(), SweepProperty { kind: one.kind, result, location })
    });
    let mut all: Vec<_> = checked.chain(unmet).collect();
    all.sort_by_key(|(_, property)| property.result);
    let mut by_name = BTreeMap::new();
    // A later entry replaces an earlier one with the same name.
    by_name.extend(all);
    by_name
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
    ProcessSignal::crash_name(signal).map_or_else(|| format!("signal {signal}"), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_for(ended: &ChildOutcome<ChildRunResult>) -> SweepOutcome {
        outcome("s", "dir/s.yaml", 7, ended, Duration::from_millis(12))
    }

    #[test]
    fn hung_or_crashed_child_process_is_reported_as_a_simulator_error() {
        let output = "memory allocation of 8 bytes failed\n";
        let hung = ChildFailure::Hung(Duration::from_secs(120));
        for (failure, output, verdict, wanted) in [
            (hung, "", SweepVerdict::Hung, "no result within 120s"),
            (
                ChildFailure::Memory(1 << 30),
                output,
                SweepVerdict::Memory,
                "needs more than 1024 MiB",
            ),
            (
                ChildFailure::Aborted(libc::SIGABRT),
                output,
                SweepVerdict::Aborted,
                "killed by SIGABRT",
            ),
            (ChildFailure::Aborted(libc::SIGKILL), "", SweepVerdict::Aborted, "out of memory?"),
            (ChildFailure::Exited(101), "", SweepVerdict::Aborted, "status 101"),
        ] {
            let ended = ChildOutcome::Failed(failure, output.to_owned());
            let outcome = outcome_for(&ended);
            assert_eq!(outcome.verdict, verdict);
            assert!(outcome.verdict.is_simulator_error());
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
