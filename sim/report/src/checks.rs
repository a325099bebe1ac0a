//! A common representation of expectations and invariants for all reports.

use squall_record::{IneffectiveFault, Invariant, Phase, Summary};

use squall_record::untrusted::printable;

/// The warning for a run that sets [`Summary::faults_had_no_effect`].
pub(crate) const NO_EFFECT: &str =
    "no fault had an effect, so the run does not test fault tolerance";

pub(crate) struct CheckRow<'a> {
    pub(crate) what: &'a str,
    /// The phase of an expectation, or `None` for an invariant.
    pub(crate) phase: Option<&'a str>,
    /// Whether the check passed, or `None` if inconclusive.
    pub(crate) passed: Option<bool>,
    pub(crate) detail: String,
    /// The invariant or property, or `None` for any other check.
    pub(crate) invariant: Option<&'a Invariant>,
}

impl CheckRow<'_> {
    /// Returns the name of the check for people. Programs identify it by `what`.
    pub(crate) fn title(&self) -> &str {
        self.invariant.map_or(self.what, Invariant::title)
    }
}

/// Returns the label of a check's result.
pub(crate) fn result_label(passed: Option<bool>) -> &'static str {
    match passed {
        Some(true) => "PASS",
        Some(false) => "FAIL",
        None => "INCONCLUSIVE",
    }
}

pub(crate) fn expectations(phase: &Phase) -> impl Iterator<Item = CheckRow<'_>> {
    phase.expectations.iter().map(|one| CheckRow {
        what: &one.what,
        phase: Some(&phase.name),
        passed: one.passed,
        detail: format!("expected {}, was {}", one.expected, one.actual),
        invariant: None,
    })
}

/// Returns the results of the invariants and properties.
pub(crate) fn invariants(summary: &Summary) -> impl Iterator<Item = CheckRow<'_>> {
    summary.invariants.iter().map(|one| CheckRow {
        what: &one.name,
        phase: None,
        passed: one.passed,
        detail: printable(&one.detail),
        invariant: Some(one),
    })
}

/// Returns a phase's ineffective faults as inconclusive checks.
fn ineffective_faults(phase: &Phase) -> impl Iterator<Item = CheckRow<'_>> {
    phase.ineffective_faults.iter().map(|one| CheckRow {
        what: &one.what,
        phase: Some(&phase.name),
        passed: None,
        detail: one.why.clone(),
        invariant: None,
    })
}

/// Returns all expectations and invariants of the run.
pub(crate) fn all_checks(summary: &Summary) -> impl Iterator<Item = CheckRow<'_>> {
    summary.phases.iter().flat_map(expectations).chain(invariants(summary))
}

/// Returns all failed and inconclusive checks, including ineffective faults.
pub(crate) fn not_passed(summary: &Summary) -> Vec<CheckRow<'_>> {
    let phases = summary.phases.iter();
    let phases = phases.flat_map(|phase| expectations(phase).chain(ineffective_faults(phase)));
    let all = phases.chain(invariants(summary));
    all.filter(|one| one.passed != Some(true)).collect()
}

/// Lists the faults that the run did not test: `db at 3.000 s, api at 9.000 s`.
pub(crate) fn describe_untested(summary: &Summary) -> String {
    let all = untested_faults(summary).into_iter();
    Vec::from_iter(all.map(|one| format!("{} at {}", one.what, crate::time::clock(one.at_us))))
        .join(", ")
}

/// Returns the faults that the run did not test, in time order.
pub(crate) fn untested_faults(summary: &Summary) -> Vec<&IneffectiveFault> {
    let mut all = Vec::from_iter(summary.phases.iter().flat_map(|phase| &phase.ineffective_faults));
    all.sort_by_key(|one| (one.at_us, &one.what));
    all.dedup();
    all
}
