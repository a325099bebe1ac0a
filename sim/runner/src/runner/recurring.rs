//! Removes a CronJob from the recorded targets of a fault if none of its pods was active during the
//! fault. This is known only after the fault has ended.

use squall_record::{Name, RunRecord};

/// Removes each of `workloads` from the targets and peers of a fault if it had no active pod during
/// the fault. A fault keeps at least one target and, if it has peers, one peer, because an empty
/// list means all hosts.
pub(super) fn remove_absent_targets(workloads: &[Name], record: &mut RunRecord) {
    if workloads.is_empty() {
        return;
    }
    let histories = record.pod_histories();
    let has_pod = |workload: &Name, from_us: u64, to_us: u64| {
        histories.values().any(|history| {
            // The last state before the fault, and those during it.
            let first = history.partition_point(|(at_us, _)| *at_us <= from_us).saturating_sub(1);
            let mut states = history[first..].iter().take_while(|(at_us, _)| *at_us <= to_us);
            states.any(|(_, pod)| pod.is_some_and(|pod| pod.workload == *workload && !pod.is_final))
        })
    };
    let mut absent = Vec::new();
    for fault in record.fault_intervals() {
        let Some(id) = fault.event.begins else { continue };
        let names = workloads.iter().filter(|it| !has_pod(it, fault.from_us, fault.end_us()));
        let names = Vec::from_iter(names);
        let targets = Vec::from_iter(fault.events().flat_map(|it| &it.targets));
        for end in [targets, Vec::from_iter(&fault.event.peers)] {
            if end.iter().any(|name| !names.contains(name)) {
                absent.extend(names.iter().filter(|it| end.contains(it)).map(|name| (id, *name)));
            }
        }
    }
    for event in &mut record.events {
        let Some(id) = event.begins else { continue };
        event.targets.retain(|name| !absent.contains(&(id, name)));
        event.peers.retain(|name| !absent.contains(&(id, name)));
    }
}
