//! Chooses the services that the default scenario must reach in order to pass.

use std::collections::BTreeSet;

use squall_container::images::{self, ImageKind};
use squall_record::{ContainerInfo, Implementation};
use squall_scenario::ScenarioPlan;

use crate::{Discovery, faults};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ServiceKind {
    /// A dashboard, a monitoring server, or a container for shell commands.
    Tool,
    /// A well-known datastore or proxy.
    ThirdParty,
    Own,
}

/// Returns groups of services. The workload must reach one service of each group.
///
/// Each of the project's own services is a group. Third-party servers that call each other form one
/// group, because requests need not reach a standby or a coordination service.
pub(crate) fn groups(plan: &ScenarioPlan, discovery: &Discovery) -> Vec<BTreeSet<String>> {
    let units = plan.outline.units.iter().filter(|unit| faults::is_target(plan, unit));
    let is_job = |name: &String| discovery.completed_jobs.contains(name);
    let (mut own, mut clusters) = (Vec::new(), Vec::<BTreeSet<String>>::new());
    for name in units.map(|unit| &unit.name).filter(|name| !is_job(name)) {
        let mut group = BTreeSet::from([name.clone()]);
        match service_kind(plan, name) {
            ServiceKind::Tool => {}
            ServiceKind::Own => own.push(group),
            ServiceKind::ThirdParty => {
                let (connected, others): (Vec<_>, Vec<_>) =
                    clusters.into_iter().partition(|cluster| {
                        discovery.calls.iter().any(|(from, to)| {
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
    own.extend(clusters);
    own
}

fn service_kind(plan: &ScenarioPlan, service: &str) -> ServiceKind {
    let kind = |container: &ContainerInfo| {
        let known = container.image.as_deref().and_then(images::known);
        match (known.map(|image| (image.kind, image.is_monitoring)), container.implementation) {
            (Some((ImageKind::Tool, _) | (_, true)), _) => ServiceKind::Tool,
            (Some((ImageKind::Base, _)), _) if plan.is_server(service) => ServiceKind::Own,
            (Some((ImageKind::Base, _)), _) => ServiceKind::Tool,
            (Some(_), _) | (None, Implementation::Emulator) => ServiceKind::ThirdParty,
            (None, _) => ServiceKind::Own,
        }
    };
    let containers = plan.outline.containers.iter();
    let containers = containers.filter(|one| one.name.split('/').next() == Some(service));
    containers.map(kind).max().unwrap_or(ServiceKind::Own)
}
