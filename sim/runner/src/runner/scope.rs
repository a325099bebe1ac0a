//! Computes what the workload of a run exercised.

use std::collections::BTreeSet;

use squall_record::{Access, Name, Pods, RunRecord, Scope};

/// Returns the scope of a run. `access` covers the workload except for its operations.
pub(super) fn from_record(
    record: &RunRecord,
    access: Option<Access>,
    active_hosts: Option<&BTreeSet<Name>>,
) -> Scope {
    let operations = record.requests.iter().filter_map(|request| request.operation.as_ref());
    let access = access.max(operations.map(|operation| operation.access()).max());
    let mut scope = Scope { access, ..Scope::default() };
    let Some(hosts) = active_hosts else { return scope };
    let pods = Pods::new(&record.changes);
    // A container that reports operations is the client of their requests.
    let clients = BTreeSet::from_iter(record.requests.iter().map(|request| &request.client));
    let service = |host: &Name| pods.service(host.as_str()).to_owned();
    let mut excluded = record.completed_jobs();
    excluded.extend(hosts.iter().chain(clients).map(service));
    let services = record.pod_histories().into_keys().map(service);
    scope.no_traffic = &services.collect() - &excluded;
    scope
}
