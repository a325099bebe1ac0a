//! Computes what the workload of a run exercised.

use std::collections::BTreeSet;

use squall_record::{Access, Name, RunRecord, Scope, State, pod_name};

/// Returns the scope of a run. `access` covers the workload except for its operations.
pub(super) fn from_record(
    record: &RunRecord,
    access: Option<Access>,
    reached_hosts: Option<&BTreeSet<Name>>,
) -> Scope {
    let operations = record.requests.iter().filter_map(|request| request.operation.as_ref());
    let access = access.max(operations.map(|operation| operation.access()).max());
    let mut scope = Scope { access, ..Scope::default() };
    let Some(hosts) = reached_hosts else { return scope };
    let pods = BTreeSet::from_iter(hosts.iter().map(|host| pod_name(host.as_str())));
    let mut services = BTreeSet::new();
    for change in &record.changes {
        let State::Pod(pod) = &change.state else { continue };
        services.insert(pod.workload.to_string());
        if pods.contains(pod.name.as_str()) {
            scope.reached.insert(pod.workload.to_string());
        }
    }
    scope.unreached = &services - &scope.reached;
    scope
}
