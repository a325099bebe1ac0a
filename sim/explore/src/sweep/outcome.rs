//! What came of one run: a line of JSON, whose fields are a contract with whoever reads it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::Summary;
use squall_stage::RunError;

use super::allowance::FailureAllowance;
use super::distribution::figures;
use crate::isolated::{ChildFailure, ChildOutcome};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlayedRun {
    Judged(Summary),
    Broken {
        /// What it did: the same for every seed that breaks it in this way.
        what: String,
        /// The whole complaint, with the time.
        text: String,
    },
}

impl From<Result<Summary, RunError>> for PlayedRun {
    fn from(result: Result<Summary, RunError>) -> Self {
        match result {
            Ok(summary) => Self::Judged(summary),
            Err(error) => Self::Broken {
                text: error.to_string(),
                what: match error {
                    RunError::Broken { host, what, .. } => format!("{host} {what}"),
                    RunError::Trace { .. } => "the trace cannot be written".to_owned(),
                },
            },
        }
    }
}

/// What a run in a sweep shows, or why it shows nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SweepVerdict {
    /// Every expectation and invariant holds.
    Passed,
    Failed,
    Unknown,
    /// The testbed broke and says how.
    Broken,
    /// No result within the time for one run.
    Hung,
    /// The process was killed by a signal, or ended by itself.
    Aborted,
    /// It asked for more memory than a run may have.
    Memory,
}

impl SweepVerdict {
    /// All of them, as summaries list them.
    pub const ALL: [Self; 7] = [
        Self::Passed,
        Self::Failed,
        Self::Unknown,
        Self::Broken,
        Self::Hung,
        Self::Aborted,
        Self::Memory,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
            Self::Broken => "broken",
            Self::Hung => "hung",
            Self::Aborted => "aborted",
            Self::Memory => "memory",
        }
    }

    /// Whether it is the testbed that failed, and nothing is known about the system.
    pub fn is_of_the_testbed(self) -> bool {
        matches!(self, Self::Broken | Self::Hung | Self::Aborted | Self::Memory)
    }
}

/// What speaks against a run: a judgement that does not hold, or that could not be made, or how the
/// testbed broke.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweepFinding {
    pub kind: FindingKind,
    /// The name of the invariant, the expectation with its phase, or how the testbed broke: the
    /// same for all seeds that show the same.
    pub name: String,
    pub text: String,
}

impl SweepFinding {
    fn of_testbed(name: String, text: String) -> Self {
        let kind = FindingKind::Testbed;
        Self { kind, name, text }
    }
}

/// What a [`SweepFinding`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FindingKind {
    Invariant,
    Expectation,
    Testbed,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweepOutcome {
    pub scenario: String,
    /// Its file, as it was named to the sweep.
    pub file: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    pub seed: u64,
    /// Whether the seed drew the faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub explored: bool,
    pub verdict: SweepVerdict,
    /// How long the run took for those in it, if it came to its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_ms: Option<u64>,
    /// How long it took for us, from the start of its process; the one figure that differs from
    /// sweep to sweep.
    pub wall_ms: u64,
    /// Events that the engine processed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<u64>,
    /// Hash of the trace of all events: that of `squall run` with this seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<String>,
    /// What was measured in it, by name, if it came to its end.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub figures: BTreeMap<String, f64>,
    /// What speaks against it; empty when it passed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SweepFinding>,
    /// What its scenario says of its failure, if it knows of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_fail: Option<FailureAllowance>,
}

impl SweepOutcome {
    /// What came of a run, by how its child ended and how long that took.
    pub fn of(
        scenario: &str,
        file: &str,
        seed: u64,
        ended: &ChildOutcome<PlayedRun>,
        wall: Duration,
    ) -> Self {
        let (summary, verdict, findings) = match ended {
            ChildOutcome::Value(PlayedRun::Judged(summary)) => {
                (Some(summary), judged(summary), findings(summary))
            }
            ChildOutcome::Value(PlayedRun::Broken { what, text }) => {
                let finding = SweepFinding::of_testbed(what.clone(), text.clone());
                (None, SweepVerdict::Broken, vec![finding])
            }
            ChildOutcome::Without(why, said) => {
                let (verdict, name) = without_result(why);
                let text = match said.trim_end() {
                    "" => name.clone(),
                    said => format!("{name}; it said: {said}"),
                };
                (None, verdict, vec![SweepFinding::of_testbed(name, text)])
            }
        };
        Self {
            scenario: scenario.to_owned(),
            file: file.to_owned(),
            variant: None,
            seed,
            explored: false,
            verdict,
            virtual_ms: summary.map(|summary| summary.virtual_ms),
            wall_ms: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX),
            events: summary.map(|summary| summary.events),
            trace_hash: summary.map(|summary| summary.trace_hash.clone()),
            figures: summary.map(figures).unwrap_or_default(),
            findings,
            may_fail: None,
        }
    }
}

/// What summaries call a file, or a variant of it: `web.yaml (kvstore)`.
pub fn label(file: &str, variant: Option<&str>) -> String {
    match variant {
        Some(variant) => format!("{file} ({variant})"),
        None => file.to_owned(),
    }
}

/// Whether a sweep that looks for a failure has found one.
pub(super) fn is_failure(ended: &ChildOutcome<PlayedRun>) -> bool {
    match ended {
        ChildOutcome::Value(PlayedRun::Judged(summary)) => judged(summary) == SweepVerdict::Failed,
        _ => true,
    }
}

fn judged(summary: &Summary) -> SweepVerdict {
    match summary.verdict {
        squall_record::Verdict::Passed => SweepVerdict::Passed,
        squall_record::Verdict::Failed => SweepVerdict::Failed,
        squall_record::Verdict::Unknown => SweepVerdict::Unknown,
    }
}

/// The judgements that made the verdict.
fn findings(summary: &Summary) -> Vec<SweepFinding> {
    let against = match summary.verdict {
        squall_record::Verdict::Passed => return Vec::new(),
        squall_record::Verdict::Failed => Some(false),
        squall_record::Verdict::Unknown => None,
    };
    let expectations = summary.phases.iter().flat_map(|phase| {
        let against = phase.expectations.iter().filter(move |one| one.holds == against);
        against.map(|one| SweepFinding {
            kind: FindingKind::Expectation,
            name: format!("{} in `{}`", one.what, phase.name),
            text: format!("expected {}, was {}", one.expected, one.actual),
        })
    });
    let against = summary.invariants.iter().filter(|one| one.holds == against);
    let invariants = against.map(|one| SweepFinding {
        kind: FindingKind::Invariant,
        name: one.name.clone(),
        text: one.detail.clone(),
    });
    invariants.chain(expectations).collect()
}

/// The verdict on a run without a result, and how the testbed broke.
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
            let name = format!("its process ended with status {status} and no result");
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

    fn of(ended: &ChildOutcome<PlayedRun>) -> SweepOutcome {
        SweepOutcome::of("s", "dir/s.yaml", 7, ended, Duration::from_millis(12))
    }

    #[test]
    fn a_run_without_a_result_says_why() {
        let said = || "memory allocation of 8 bytes failed\n".to_owned();
        let quiet = String::new;
        let cases = [
            (
                ChildOutcome::Without(ChildFailure::Hung(Duration::from_secs(120)), quiet()),
                SweepVerdict::Hung,
                "no result within 120s",
            ),
            (
                ChildOutcome::Without(ChildFailure::Memory(1 << 30), said()),
                SweepVerdict::Memory,
                "needs more than 1024 MiB",
            ),
            (
                ChildOutcome::Without(ChildFailure::Aborted(libc::SIGABRT), said()),
                SweepVerdict::Aborted,
                "killed by SIGABRT",
            ),
            (
                ChildOutcome::Without(ChildFailure::Aborted(libc::SIGKILL), quiet()),
                SweepVerdict::Aborted,
                "out of memory?",
            ),
            (
                ChildOutcome::Without(ChildFailure::Exited(101), quiet()),
                SweepVerdict::Aborted,
                "status 101",
            ),
        ];
        for (ended, verdict, wanted) in cases {
            let outcome = of(&ended);
            assert_eq!(outcome.verdict, verdict);
            assert!(outcome.verdict.is_of_the_testbed() && is_failure(&ended));
            let [finding] = &outcome.findings[..] else { panic!("one") };
            assert!(finding.name.contains(wanted), "{finding:?}");
            assert!(finding.text.starts_with(&finding.name), "{finding:?}");
        }
    }

    #[test]
    fn a_line_has_the_keys_that_are_promised_and_no_others() {
        let ended = ChildOutcome::Value(PlayedRun::Broken { what: "w".into(), text: "t".into() });
        let json = serde_json::to_string(&of(&ended)).unwrap();
        assert_eq!(
            json,
            r#"{"scenario":"s","file":"dir/s.yaml","seed":7,"verdict":"broken","wall_ms":12,"findings":[{"kind":"testbed","name":"w","text":"t"}]}"#
        );
        assert_eq!(serde_json::from_str::<SweepOutcome>(&json).unwrap(), of(&ended));
    }
}
