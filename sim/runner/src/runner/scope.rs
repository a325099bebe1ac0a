//! Computes what the workload of a run exercised.

use std::collections::BTreeSet;

use squall_record::{Access, Name, Pods, RunRecord, Scope};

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
    let pods = Pods::new(&record.changes);
    let reached = hosts.iter().filter_map(|host| pods.get(host.as_str()));
    scope.reached = reached.map(|pod| pod.workload.to_string()).collect();
    let services =
        record.pod_histories().into_keys().map(|pod| pods.service(pod.as_str()).to_owned());
    scope.unreached = &services.collect() - &(&scope.reached | &record.completed_jobs());
    scope
}
