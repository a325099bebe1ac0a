//! Decides the verdict of a run on any platform, as the book's page "Verdicts" defines it.
//!
//! [`decide`] is a pure function of the scenario's [`Rules`], the run's record and the results of its
//! controls. The record already has the results of the checks that the scenario declares.
//!
//! | module | contents |
//! |---|---|
//! | `table` | every built-in check; the book's reference is generated from it |
//! | `rules` | the settings of a scenario that affect the verdict |
//! | `control` | the controls, and the checks that only they decide |
//! | `run` | the facts of a record that several checks share |
//! | `crashes`, `exits` | `no-crash`, `no-oom-kill` and `no-unexpected-exit` |
//! | `recovery`, `disturbance` | `services-recover`, and when a run may end |
//! | `deployment` | `requests-keep-working`, and whether a deployment is slow |
//! | `baseline`, `frequency` | how much of a disturbance the baseline exempts |
//! | `verified` | what a run that passes has verified |
//! | `truncation` | lost writes that a limit on the length of a read may explain |
//! | `unsupported` | failures that Squall or the local machine may have caused |
//!
//! Out of scope: why a process exited, and which hosts communicated.

mod baseline;
mod control;
mod crashes;
mod deployment;
mod disturbance;
mod exits;
mod frequency;
mod recovery;
mod rules;
mod run;
mod table;
#[cfg(test)]
mod tests;
mod truncation;
mod unsupported;
mod verified;

use squall_record::{
    Invariant, Property, PropertyKind, RunRecord, Summary, UncheckedRequest, Verdict, Verified,
};

pub use control::{Control, ControlResult, Controls};
pub(crate) use exits::since as exits_since;
pub use recovery::{is_quiet, needs_quiet_period, quiet_period_left};
pub use rules::{ClientRules, ExitRule, Recovery, Rules};
use run::Run;
pub use table::{
    CHECKS, Check, CheckEffect, CheckRow, is_listed_only_on_failure, response_check_name,
};

/// The verdict of a run, and what it adds to the run's summary.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Decision {
    pub verdict: Verdict,
    /// The results of the built-in checks that are evaluated on the record.
    pub checks: Vec<Invariant>,
    /// The failed invariants that have no answer instead, as indices into [`Summary::invariants`].
    pub truncated: Vec<usize>,
    /// The declared checks without an answer that are listed as not checked instead, as such indices.
    pub unchecked: Vec<usize>,
    /// The requests that are no longer sent, because an earlier step of their flow has an accepted failure.
    pub unsent: Vec<String>,
    /// Describes a deployment that takes the system down for much longer than a redeploy.
    pub slow: Option<String>,
    /// See [`Summary::exits`].
    pub exits: Vec<String>,
    /// See [`Summary::unsupported`].
    pub unsupported: Vec<String>,
    pub notes: Vec<String>,
    /// Set if the run passes.
    pub verified: Option<Verified>,
}

/// The result of evaluating a built-in check.
enum CheckResult {
    /// It is turned off, or does not apply to the run.
    Skipped,
    Passed,
    /// One result for each distinct violation. Without a name, it gets that of the check.
    Failed(Vec<Invariant>),
    NoAnswer(String),
    /// The result depends on a control that has not run.
    Needs(Control),
}

/// Returns the verdict of a run. Earlier decisions in `record` are ignored.
///
/// # Errors
///
/// Returns a control that is missing from `controls`, if its result can change the verdict.
pub fn decide(rules: &Rules, record: &RunRecord, controls: &Controls) -> Result<Decision, Control> {
    let run = Run::new(rules, record, controls);
    let summary = &record.summary;
    let mut decision = Decision::default();
    let mut needed = None;
    let mut has_recovered = false;
    for row in &CHECKS {
        match row.evaluate.map_or(CheckResult::Skipped, |evaluate| evaluate(&run)) {
            CheckResult::Skipped => {}
            CheckResult::Passed => {
                has_recovered |= row.check == Check::ServicesRecover;
                decision.checks.extend(rules.lists_passes.then(|| passed(row)));
            }
            CheckResult::Failed(all) => {
                let named = all.into_iter().map(|it| {
                    if it.name.is_empty() {
                        Invariant { name: row.name.to_owned(), ..it }
                    } else {
                        it
                    }
                });
                let (accepted, others): (Vec<_>, Vec<_>) =
                    named.partition(|it| summary.is_accepted(it));
                decision.checks.extend(others);
                if row.check == Check::RequestsKeepWorking {
                    decision.unchecked = deployment::unanswerable_checks(&run, &accepted);
                    decision.unsent = deployment::unsent_requests(&run, &accepted);
                }
            }
            CheckResult::NoAnswer(why) => decision.checks.push(row.check.no_answer(why)),
            CheckResult::Needs(control) => needed = needed.or(Some(control)),
        }
    }

    let expectations = summary.phases.iter().flat_map(|phase| &phase.expectations);
    decision.truncated = truncation::find(&run)?;
    decision.slow = deployment::describe_slow(&run);
    let recorded = summary.invariants.iter().enumerate();
    let recorded =
        recorded.filter(|(index, it)| !is_decided_here(it) && !decision.unchecked.contains(index));
    let recorded =
        recorded.map(|(index, it)| it.passed.filter(|_| !decision.truncated.contains(&index)));
    let checks = recorded.chain(decision.checks.iter().map(|it| it.passed));
    let results = Vec::from_iter(expectations.map(|it| it.passed).chain(checks));
    let has_failed = results.contains(&Some(false));
    let is_undecided = results.contains(&None);

    (decision.unsupported, decision.notes) = unsupported::possible_causes(&run, has_failed)?;
    decision.exits = exits::list(&run, &decision.checks);
    decision.verdict = match needed {
        _ if !summary.unsupported.is_empty() || !decision.unsupported.is_empty() => {
            Verdict::Inconclusive
        }
        _ if has_failed => Verdict::Failed,
        Some(control @ (Control::Baseline | Control::Redeploy)) => return Err(control),
        _ if is_undecided => Verdict::Inconclusive,
        Some(control) => return Err(control),
        None => Verdict::Passed,
    };
    if decision.verdict == Verdict::Passed {
        decision.verified = Some(verified::find(&run, has_recovered));
    }
    Ok(decision)
}

/// Returns true if a built-in check of a run in progress has failed, whatever follows.
pub fn has_failed(rules: &Rules, so_far: &RunRecord) -> bool {
    decide(rules, so_far, &Controls::default()).is_ok_and(|it| it.verdict == Verdict::Failed)
}

/// Returns true if only [`Control::Redeploy`] can decide whether a run in progress has failed.
pub fn needs_redeploy(rules: &Rules, so_far: &RunRecord) -> bool {
    let controls = Controls::default();
    matches!(
        deployment::requests_keep_working(&Run::new(rules, so_far, &controls)),
        CheckResult::Needs(_)
    )
}

/// Adds the verdict to a record. Calls `run_control` at most once for each control.
///
/// # Errors
///
/// Returns the error of `run_control`.
pub fn apply<E>(
    rules: &Rules,
    record: &mut RunRecord,
    mut run_control: impl FnMut(Control) -> Result<ControlResult, E>,
) -> Result<(), E> {
    let mut controls = Controls::default();
    let decision = loop {
        match decide(rules, record, &controls) {
            Ok(decision) => break decision,
            Err(Control::Baseline) => controls.baseline = Some(run_control(Control::Baseline)?),
            Err(it @ Control::Negative { .. }) => controls.negative = Some(run_control(it)?),
            Err(it @ Control::Writes { .. }) => controls.writes = Some(run_control(it)?),
            Err(it @ Control::Redeploy) => controls.redeploy = Some(run_control(it)?),
        }
    };
    let Summary { invariants, exits, unsupported, notes, scope, experiments, .. } =
        &mut record.summary;
    scope.verified = decision.verified;
    *exits = decision.exits;
    decision
        .truncated
        .iter()
        .for_each(|index| truncation::mark_inconclusive(&mut invariants[*index]));
    for index in decision.unchecked.into_iter().rev() {
        let check = invariants.remove(index);
        let reason = format!("it has no answer after an accepted failure: {}", check.detail);
        scope.unchecked.push(UncheckedRequest::new(format!("`{}`", check.name), reason));
    }
    let reason = "its flow ends at an accepted failure; remove that request from the examples";
    scope.unchecked.extend(decision.unsent.iter().map(|it| UncheckedRequest::new(it, reason)));
    if decision.verdict != Verdict::Passed {
        scope.unchecked.retain(|it| it.reason != UncheckedRequest::AFTER_FAILURE);
    }
    if let Some(text) = decision.slow {
        match experiments.last_mut() {
            Some(last) => {
                let parts = Vec::from_iter([text].into_iter().chain(last.description.take()));
                (last.recovers_slowly, last.description) = (true, Some(parts.join("; ")));
            }
            None => notes.push(text),
        }
    }
    invariants.retain(|it| !is_decided_here(it));
    invariants.extend(decision.checks);
    unsupported.extend(decision.unsupported);
    notes.extend(decision.notes);
    record.summary.set_verdict(decision.verdict);
    Ok(())
}

/// Returns true for the result of a check that [`decide`] evaluates.
fn is_decided_here(result: &Invariant) -> bool {
    CheckRow::of(result).is_some_and(|row| row.evaluate.is_some())
}

fn passed(row: &CheckRow) -> Invariant {
    let property = Some(Property { kind: PropertyKind::Default, location: None, example: None });
    Invariant { property, ..row.check.result(Some(true), "no violation".to_owned()) }
}
