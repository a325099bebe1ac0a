//! Finds the experiments whose restarts could hide a late effect of an earlier fault.

use std::time::Duration;

use squall_check::verdict::Recovery;
use squall_record::{Name, Pods, ProcessLife, RunRecord, micros};
use squall_scenario::file::{ScenarioPhase, StepAction};

/// Returns how long `phase` must wait, so that each process that it terminates has been observed for the shortest
/// quiet seconds after the faults that it outlived: those of its own service, and of the services that it calls.
/// `so_far` is the record until `now`.
pub(super) fn wait_time(phase: &ScenarioPhase, so_far: &RunRecord, now: Duration) -> Duration {
    let pods = Pods::new(&so_far.changes);
    let mut running = ProcessLife::all(so_far, &pods);
    running.retain(|it| it.exit.is_none());
    let names = Vec::from_iter(phase.steps.iter().flat_map(|step| match &step.action {
        StepAction::Fault(fault, targets) if fault.ends_processes() => {
            let names = Vec::from_iter(targets.names().iter().map(|it| Name::from(it.as_str())));
            let is_known = running.iter().any(|it| pods.is_among(it.container.as_str(), &names));
            // A role, a deployment or the container of a failpoint may be any container.
            if is_known { names } else { running.iter().map(|it| it.container.clone()).collect() }
        }
        _ => Vec::new(),
    }));
    // The trials of a write may kill any container.
    running.retain(|it| {
        phase.length.write().is_some() || pods.is_among(it.container.as_str(), &names)
    });

    let connections = so_far.connections();
    let depends = |caller: &Name, callee: &Name| {
        let [caller, callee] = [caller, callee].map(|it| pods.service(it.as_str()).to_owned());
        caller == callee || so_far.contacts.is_none() || connections.contains(&(caller, callee))
    };
    let faults = so_far.fault_intervals();
    let outlived = faults.iter().filter(|fault| {
        let mut earlier =
            running.iter().filter(|it| it.started_us < fault.restored_us.unwrap_or(fault.from_us));
        earlier.any(|life| {
            let mut hosts = fault.events().flat_map(|it| it.targets.iter().chain(&it.peers));
            hosts.any(|host| depends(life.container, host))
        })
    });
    let end_us = outlived.map(|it| it.restored_us.unwrap_or(it.end_us()).min(micros(now))).max();
    end_us.map_or(Duration::ZERO, |it| {
        (Duration::from_micros(it) + Recovery::QUIET_MIN).saturating_sub(now)
    })
}
