//! A common representation of expectations and invariants for all reports.

use squall_record::{Phase, Summary};

pub(crate) struct CheckRow<'a> {
    pub(crate) what: &'a str,
    /// The phase of an expectation, or `None` for an invariant.
    pub(crate) phase: Option<&'a str>,
    /// Whether the check passed, or `None` if inconclusive.
    pub(crate) passed: Option<bool>,
    pub(crate) detail: String,
}

pub(crate) fn expectations(phase: &Phase) -> impl Iterator<Item = CheckRow<'_>> {
    phase.expectations.iter().map(|one| CheckRow {
        what: &one.what,
        phase: Some(&phase.name),
        passed: one.passed,
        detail: format!("expected {}, was {}", one.expected, one.actual),
    })
}

/// Returns the results of the invariants.
pub(crate) fn invariants(summary: &Summary) -> impl Iterator<Item = CheckRow<'_>> {
    summary.invariants.iter().map(|one| CheckRow {
        what: &one.name,
        phase: None,
        passed: one.passed,
        detail: one.detail.clone(),
    })
}

/// Returns a phase's ineffective faults as inconclusive checks.
fn ineffective_faults(phase: &Phase) -> impl Iterator<Item = CheckRow<'_>> {
    phase.ineffective_faults.iter().map(|one| CheckRow {
        what: &one.what,
        phase: Some(&phase.name),
        passed: None,
        detail: one.why.clone(),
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

/// Returns the sorted names of the faults that had no effect, and that the run therefore did not
/// test.
pub(crate) fn untested_faults(summary: &Summary) -> Vec<&str> {
    let all = summary.phases.iter().flat_map(|phase| &phase.ineffective_faults);
    let mut names: Vec<&str> = all.map(|one| one.what.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names
}
