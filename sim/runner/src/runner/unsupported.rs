//! Makes a failed startup inconclusive if an unsupported syscall may have caused it.

use std::collections::BTreeMap;

use squall_record::{Event, RunRecord, State, pod_name};
use squall_scenario::THE_SYSTEM_STARTS;

/// If the system has not started, reports the `calls` of the containers that are not ready as
/// unsupported behaviour.
pub(super) fn attribute_failed_startup(calls: &BTreeMap<String, String>, record: &mut RunRecord) {
    let summary = &mut record.summary;
    let has_failed = summary.invariants.iter().any(|check| check.name == THE_SYSTEM_STARTS);
    if !has_failed || !summary.unsupported.is_empty() {
        return;
    }
    for (host, what) in calls {
        let is_ready = record.changes.iter().rev().find_map(|change| {
            let State::Pod(pod) = &change.state else { return None };
            let name = pod.hostname.as_ref().unwrap_or(&pod.name);
            (name.as_str() == pod_name(host)).then_some(pod.ready)
        });
        let has_completed = record.events.iter().any(|timed| {
            timed.host.as_str() == host.as_str() && timed.event == Event::ContainerExited(0)
        });
        if is_ready != Some(true) && !has_completed {
            summary.unsupported.push(format!("{host}: did not become ready after {what}"));
        }
    }
}
