//! Detects tests that cannot connect to a service because they use a wrong address or name.
//!
//! The check requires both a failed attempt and no other contact with the service. Tests of
//! error handling connect to closed ports on purpose, and tests over a Unix socket do not use TCP.

use std::collections::BTreeSet;

use squall_engine::WrongPort;
use squall_record::{ContactKind, Invariant, Pods, RunRecord};
use squall_scenario::ScenarioPlan;
use squall_scenario::plan::PlannedSystem;

use crate::contacts::UnknownNames;
use crate::notes::{describe_unknown_names, describe_wrong_port};

/// Returns an inconclusive check if connections of a workload command to a service were refused at
/// an address that never had a listener, and the command did not reach that service otherwise.
/// The same applies if it looked up an unknown name and contacted no service.
pub(crate) fn check(
    plan: &ScenarioPlan,
    record: &RunRecord,
    wrong_ports: &[WrongPort],
    unknown_names: &UnknownNames,
) -> Option<Invariant> {
    let pods = Pods::new(&record.changes);
    let tests = BTreeSet::from_iter(plan.scenario.workloads().map(|it| pods.service(&it.target)));
    let contacts = |kind| {
        let of_kind = record.contacts.iter().flatten().filter(move |it| it.kind == kind);
        of_kind.map(|it| (pods.service(it.host.as_str()), pods.service(it.peer.as_str())))
    };
    let responses = contacts(ContactKind::Response).filter(|(host, _)| tests.contains(host));
    let responders = BTreeSet::from_iter(responses.map(|(_, peer)| peer));
    let is_unreached = |service: &str| {
        let has_served = contacts(ContactKind::Served).any(|(host, _)| host == service);
        !tests.contains(service) && (responders.is_empty() || !has_served)
    };
    let wrong_port = wrong_ports.iter().find_map(|wrong| {
        let (service, port) = (pods.service(&wrong.host), wrong.port);
        if !tests.contains(service) {
            let is_from_tests = contacts(ContactKind::Failure)
                .any(|(host, peer)| tests.contains(host) && peer == service);
            // A fault may have prevented a host without any listener from starting.
            return (is_from_tests && !wrong.listens.is_empty() && !responders.contains(service))
                .then(|| describe_wrong_port(wrong));
        }
        // The connections of a server in the same container cannot be told from those of the tests.
        if wrong.listens.iter().any(|at| !at.ip().is_loopback()) {
            return None;
        }
        let mut listening = wrong.listening_hosts.iter().map(|host| pods.service(host));
        let misses_published = publisher(plan, port)
            .map_or(plan.outline.ports.contains(&port) && responders.is_empty(), |other| {
                !tests.contains(other) && !responders.contains(other)
            });
        let remedy = match listening.find(|other| is_unreached(other)) {
            Some(other) => format!("{other}:{port}"),
            None if misses_published => "the service's name and own port".to_owned(),
            None => return None,
        };
        wrong.is_on_localhost.then(|| {
            format!(
                "connections to localhost:{port} were refused, because `localhost` is the \
                 container of {service}; use {remedy}"
            )
        })
    });
    let wrong_name = unknown_names.iter().find_map(|(host, names)| {
        let service = pods.service(host.as_str());
        let has = |kind| contacts(kind).any(|(host, _)| host == service);
        let uses_network =
            [ContactKind::Listen, ContactKind::Request, ContactKind::Failure].into_iter().any(has);
        let has_server = contacts(ContactKind::Listen).next().is_some();
        if !tests.contains(service) || uses_network || !has_server {
            return None;
        }
        // Tests over a Unix socket may look up external names, for example to check for updates.
        let names = names.iter().filter(|it| !it.contains('.') || !has(ContactKind::SharedVolume));
        let lookups = describe_unknown_names(service, names)?;
        Some(format!("{lookups}, and contacted no service; use the name of a running service"))
    });
    let detail = wrong_port.or(wrong_name)?;
    let name = "tests-reach-services".to_owned();
    Some(Invariant { name, passed: None, detail, ..Invariant::default() })
}

/// Returns the Compose service that publishes a TCP port.
fn publisher(plan: &ScenarioPlan, port: u16) -> Option<&str> {
    let PlannedSystem::Compose(compose) = &plan.cluster else { return None };
    let found = compose
        .containers
        .iter()
        .find(|container| container.published.iter().any(|it| !it.udp && it.host.port() == port))?;
    Some(&found.service.name)
}
