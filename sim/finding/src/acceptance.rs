//! Decides which failures of a run are accepted, as the book's page "Findings" defines it.

use std::collections::BTreeSet;

use squall_check::verdict::is_listed_only_on_failure;
use squall_record::{AcceptedFailure, FailedCheck, RunRecord, Signature, Summary, Verdict};
use squall_scenario::units::text::duration;
use squall_scenario::{Scenario, ScenarioPlan};

use crate::size::Size;
use crate::{FindingFile, faults};

/// What the accepted findings mean for a run.
#[derive(Default)]
pub struct Acceptance {
    pub accepted: Vec<AcceptedFailure>,
    /// See [`Summary::exceeded`].
    pub exceeded: Vec<AcceptedFailure>,
}

/// Returns the failed checks of a run that `findings` accept. Calls `run_control` with the run's plan
/// without the accepted faults.
pub fn accepted_failures<E>(
    findings: &[FindingFile],
    plan: &ScenarioPlan,
    record: &RunRecord,
    run_control: impl Fn(ScenarioPlan) -> Result<Summary, E>,
) -> Result<Acceptance, E> {
    let summary = &record.summary;
    let mut result = Acceptance::default();
    if summary.verdict != Verdict::Failed || findings.is_empty() {
        return Ok(result);
    }

    let injected = faults::of_failure(plan, summary);
    // The signature of a finding is masked.
    let mut masked = summary.clone();
    plan.secrets.mask(&mut masked);
    let signatures = Signature::all(&masked);

    for check in FailedCheck::from_summary(summary) {
        let own = Vec::from_iter(signatures.iter().filter(|it| it.check == check));
        let covers = |finding: &FindingFile, signature: &Signature| {
            finding.saved.accepted.is_some()
                && finding.id.signature.covers(signature)
                && finding.id.faults.is_subset(&injected)
        };
        let covering = findings.iter().filter(|it| own.iter().any(|own| covers(it, own)));
        let size = covering.clone().next().and_then(|_| Size::of(record, &check));
        let (covering, too_small): (Vec<_>, Vec<_>) =
            covering.partition(|finding| size.is_none_or(|it| it.is_within(finding.saved.size)));
        let too_small = too_small.into_iter().filter_map(|it| Some(exceeded(it, &check, size?)));
        if own.is_empty() || !own.iter().all(|own| covering.iter().any(|it| covers(it, own))) {
            result.exceeded.extend(too_small);
            continue;
        }

        let covered = BTreeSet::from_iter(covering.iter().flat_map(|it| it.id.faults.clone()));
        let is_accepted = if covered.is_empty() {
            injected.is_empty()
        } else if plan.scenario.has_library_checks {
            // A control cannot evaluate the checks of a Rust test.
            covered == injected
        } else {
            let mut others = Scenario::clone(&plan.scenario);
            others.select_experiments(&summary.experiment_names());
            faults::remove(&mut others, &covered, plan);
            let has_faults = !faults::of(&others, plan).is_empty();
            let control = run_control(plan.with_reduced_scenario(others))?;
            control.experiments.len() == summary.experiments.len()
                && passes(&check, has_faults, &control)
        };
        if !is_accepted {
            result.exceeded.extend(too_small);
            continue;
        }

        result.accepted.extend(covering.into_iter().map(|finding| AcceptedFailure {
            check: check.clone(),
            file: finding.path.display().to_string(),
            reason: finding.saved.accepted.clone().unwrap_or_default(),
        }));
    }
    Ok(result)
}

/// Describes a failure that is larger than a finding accepts.
fn exceeded(finding: &FindingFile, check: &FailedCheck, size: Size) -> AcceptedFailure {
    let file = finding.path.display().to_string();
    let saved = finding.saved.size.map_or("no size".to_owned(), |it| format!("`size: {it}`"));
    let reach = duration(size.reach);
    let reason = format!(
        "not accepted: {} {reach} from the fault, but the finding has {saved}\nto accept it, set `size` to {reach} or `any` in {file}",
        if size.is_total { "even the first write is lost," } else { "the failure reaches" },
    );
    AcceptedFailure { check: check.clone(), file, reason }
}

/// Returns true if a control shows that `check` fails only because of the removed faults.
fn passes(check: &FailedCheck, has_faults: bool, control: &Summary) -> bool {
    // A record omits some checks that pass, and one such as `recovers` has no answer without faults.
    let has_passed = match control.verdict {
        Verdict::Passed => true,
        Verdict::Inconclusive if !has_faults => true,
        _ if FailedCheck::inconclusive_in(control).contains(check) => !has_faults,
        _ => {
            is_listed_only_on_failure(&check.clone().into())
                || FailedCheck::passed_in(control).contains(check)
        }
    };
    has_passed
        && control.unsupported.is_empty()
        && !FailedCheck::from_summary(control).contains(check)
}
