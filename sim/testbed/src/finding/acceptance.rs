//! Decides which failures of a run are accepted, as the book's page "Findings" defines it.

use std::collections::BTreeSet;

use squall_check::verdict::is_listed_only_on_failure;
use squall_record::{AcceptedFailure, FailedCheck, Signature, Summary, Verdict};
use squall_scenario::{Scenario, ScenarioPlan};

use super::{FindingFile, faults};

/// Returns the failed checks of a run that `findings` accept. Calls `run_control` with the run's plan
/// without the accepted faults.
pub(crate) fn accepted_failures<E>(
    findings: &[FindingFile],
    plan: &ScenarioPlan,
    summary: &Summary,
    run_control: impl Fn(ScenarioPlan) -> Result<Summary, E>,
) -> Result<Vec<AcceptedFailure>, E> {
    if summary.verdict != Verdict::Failed || findings.is_empty() {
        return Ok(Vec::new());
    }

    let injected = faults::of_failure(plan, summary);
    // The signature of a finding is masked.
    let mut masked = summary.clone();
    plan.secrets.mask(&mut masked);
    let signatures = Signature::all(&masked);

    let mut accepted = Vec::new();
    for check in FailedCheck::from_summary(summary) {
        let own = Vec::from_iter(signatures.iter().filter(|it| it.check == check));
        let covers = |finding: &FindingFile, signature: &Signature| {
            finding.saved.accepted.is_some()
                && signature.matches_text(&finding.id.signature)
                && finding.id.faults.is_subset(&injected)
        };
        let covering = findings.iter().filter(|it| own.iter().any(|own| covers(it, own)));
        let covering = Vec::from_iter(covering);
        if own.is_empty() || !own.iter().all(|own| covering.iter().any(|it| covers(it, own))) {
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
            continue;
        }

        accepted.extend(covering.into_iter().map(|finding| AcceptedFailure {
            check: check.clone(),
            file: finding.path.display().to_string(),
            reason: finding.saved.accepted.clone().unwrap_or_default(),
        }));
    }
    Ok(accepted)
}

/// Returns true if a control shows that `check` fails only because of the removed faults.
fn passes(check: &FailedCheck, has_faults: bool, control: &Summary) -> bool {
    // A record omits some checks that pass, and one such as `recovers` has no answer without faults.
    let has_passed = match control.verdict {
        Verdict::Passed => true,
        Verdict::Inconclusive if !has_faults => true,
        _ if FailedCheck::inconclusive_in(control).contains(check) => !has_faults,
        _ => {
            is_listed_only_on_failure(&check.what)
                || FailedCheck::passed_in(control).contains(check)
        }
    };
    has_passed
        && control.unsupported.is_empty()
        && !FailedCheck::from_summary(control).contains(check)
}
