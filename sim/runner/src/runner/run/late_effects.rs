//! Finds the experiments whose restarts could hide a late effect of an earlier fault.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_check::verdict::Recovery;
use squall_record::{Pods, RunRecord, micros};
use squall_scenario::file::{ScenarioPhase, StepAction};

/// Returns true if `phase` terminates a process that was running during a recent fault of its own service, or of one
/// that it calls. `so_far` is the record until `now`.
pub(super) fn could_hide(phase: &ScenarioPhase, so_far: &RunRecord, now: Duration) -> bool {
    let pods = Pods::new(&so_far.changes);
    let services =
        BTreeSet::from_iter(so_far.pod_histories().into_keys().map(|it| pods.service(it.as_str())));
    let mut terminated = BTreeSet::<&str>::new();
    for step in &phase.steps {
        let StepAction::Fault(fault, targets) = &step.action else { continue };
        if !fault.ends_processes() {
            continue;
        }
        let names = targets.names();
        let named = names.iter().map(|name| services.get(pods.service(name)).copied());
        // A role, a node or the container of a failpoint may be that of any service.
        match named.collect::<Option<Vec<_>>>().filter(|it| !it.is_empty()) {
            Some(named) => terminated.extend(named),
            None => terminated.extend(&services),
        }
    }

    let connections = so_far.connections();
    let may_call = |caller: &str, callee: &str| {
        so_far.contacts.is_none() || connections.contains(&(caller.to_owned(), callee.to_owned()))
    };
    let since_us = micros(now.saturating_sub(Recovery::QUIET_MIN));
    so_far.fault_intervals().iter().filter(|it| it.end_us() > since_us).any(|fault| {
        let hosts = fault.events().flat_map(|it| it.targets.iter().chain(&it.peers));
        let affected = BTreeSet::from_iter(hosts.map(|it| pods.service(it.as_str())));
        terminated.iter().any(|service| {
            if affected.contains(service) {
                !fault.event.event.ends_processes()
            } else {
                affected.iter().any(|callee| may_call(service, callee))
            }
        })
    })
}
