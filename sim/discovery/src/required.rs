//! Chooses the services that the default scenario must reach in order to pass.

use std::collections::BTreeSet;

use squall_container::images::{self, ImageKind, KnownImage};
use squall_record::{ContainerInfo, Implementation};
use squall_scenario::{PlannedSystem, ScenarioPlan};

use crate::{Discovery, faults};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ServiceKind {
    /// A dashboard or a monitoring server.
    Tool,
    Proxy,
    /// Another well-known server, such as a datastore.
    ThirdParty,
    Application,
}

/// Returns groups of services. The workload must reach one service of each group.
///
/// Each proxy, and each of the project's own services, is a group. Other third-party servers that
/// call each other form one group, because requests need not reach a standby or a coordination
/// service.
pub(crate) fn groups(plan: &ScenarioPlan, discovery: &Discovery) -> Vec<BTreeSet<String>> {
    let units = plan.outline.units.iter().filter(|unit| faults::is_target(plan, unit));
    // A server in a pipeline such as `api | tee log` exits with status 0 if it cannot start.
    let is_job = |name: &String| discovery.completed_jobs.contains(name) && !has_ports(plan, name);
    let is_exempt = |name: &String| is_job(name) || plan.is_idle(name);
    let (mut groups, mut clusters) = (Vec::new(), Vec::<BTreeSet<String>>::new());
    let calls = cluster_calls(plan, discovery);
    for name in units.map(|unit| &unit.name).filter(|name| !is_exempt(name)) {
        let mut group = BTreeSet::from([name.clone()]);
        match containers(plan, name).map(kind).max().unwrap_or(ServiceKind::Application) {
            ServiceKind::Tool => {}
            ServiceKind::Proxy | ServiceKind::Application => groups.push(group),
            ServiceKind::ThirdParty => {
                let (connected, others): (Vec<_>, Vec<_>) =
                    clusters.into_iter().partition(|cluster| {
                        calls.iter().any(|(from, to)| {
                            (from == name && cluster.contains(to))
                                || (to == name && cluster.contains(from))
                        })
                    });
                group.extend(connected.into_iter().flatten());
                clusters = others;
                clusters.push(group);
            }
        }
    }
    groups.extend(clusters);
    groups
}

/// Returns the calls that may join two services in a group. Every request reaches its entry point,
/// so an entry point joins only other instances of the same software.
fn cluster_calls(plan: &ScenarioPlan, discovery: &Discovery) -> Vec<(String, String)> {
    let entries = BTreeSet::from_iter(discovery.requests.iter().flat_map(|it| it.services.first()));
    let software = |service: &str| {
        BTreeSet::from_iter(containers(plan, service).filter_map(known).map(KnownImage::name))
    };
    let calls = discovery.calls.iter().filter(|(from, to)| {
        !(entries.contains(from) || entries.contains(to)) || software(from) == software(to)
    });
    calls.cloned().collect()
}

/// Returns the containers of a service, except init containers.
fn containers<'a>(
    plan: &'a ScenarioPlan,
    service: &str,
) -> impl Iterator<Item = &'a ContainerInfo> + use<'a> {
    let mut names = vec![service.to_owned()];
    if let PlannedSystem::Kubernetes(system, _) = &plan.cluster {
        let workloads = system.workloads.iter().filter(|one| one.name == service);
        let mains = workloads.flat_map(|one| &one.template.containers);
        names.extend(mains.map(|container| format!("{service}/{}", container.name)));
    }
    plan.outline.containers.iter().filter(move |one| names.contains(&one.name))
}

fn kind(container: &ContainerInfo) -> ServiceKind {
    match known(container) {
        Some(image) if image.kind == ImageKind::Tool || image.is_monitoring => ServiceKind::Tool,
        Some(image) if image.is_proxy => ServiceKind::Proxy,
        Some(image) if image.kind != ImageKind::Base => ServiceKind::ThirdParty,
        _ => ServiceKind::Application,
    }
}

/// Returns the container's well-known image, or the one that its emulator implements.
fn known(container: &ContainerInfo) -> Option<&'static KnownImage> {
    let is_emulated = container.implementation == Implementation::Emulator;
    let by_image = container.image.as_deref().and_then(images::known);
    by_image.or_else(|| images::known(&container.program).filter(|_| is_emulated))
}

/// Returns true if a Compose file, and not only the image, declares a port for the service.
fn has_ports(plan: &ScenarioPlan, name: &str) -> bool {
    let PlannedSystem::Compose(system) = &plan.cluster else { return false };
    let services = system.services.iter().filter(|service| service.name == name);
    services
        .map(|service| service.as_written())
        .any(|it| !it.ports.is_empty() || !it.exposed.is_empty())
}
