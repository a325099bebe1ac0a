//! What a run that passes has verified.

use squall_record::{Fault, Verified, WriteRule};

use super::{CheckRow, Run, is_quiet};

/// `has_recovered` is true if `services-recover` was evaluated, and has passed.
pub(super) fn find(run: &Run<'_>, has_recovered: bool) -> Verified {
    let summary = &run.record.summary;
    let mut verified =
        Verified { has_accepted_failure: !summary.accepted.is_empty(), ..Verified::default() };

    // Damaged files exempt the clients and the readiness of all containers.
    let mut faults = run.record.events.iter().filter_map(|it| it.event.fault());
    let has_faults = faults.clone().next().is_some() && !summary.faults_had_no_effect;
    verified.recovery = has_faults.then(|| has_recovered && !faults.any(Fault::can_corrupt_data));

    let period_us = run.record.quiet_period_us.clone().filter(|_| verified.recovery == Some(true));
    verified.has_baseline_errors = period_us.is_some_and(|it| !is_quiet(run.rules, run.record, it));

    let declared = summary.invariants.iter().filter(|it| CheckRow::of(it).is_none());
    for check in declared.filter(|it| it.passed == Some(true)) {
        if check.read_back.is_empty() {
            verified.checks.insert(check.name.clone());
        }
        verified.extend(&Verified { read_back: check.read_back.clone(), ..Verified::default() });
    }

    // Kept items do not show the effect of a particular write.
    let writes = summary.scope.writes.iter();
    let tried = writes.filter(|(_, rules)| rules.keys().any(|it| *it != WriteRule::Durable));
    verified.effects.extend(tried.map(|(write, _)| write.clone()));

    let experiments = summary.experiment_names();
    for phase in summary.phases.iter().filter(|it| !experiments.contains(&it.name)) {
        let names =
            phase.expectations.iter().map(|it| format!("{} in \"{}\"", it.what, phase.name));
        verified.checks.extend(names);
    }
    verified
}
