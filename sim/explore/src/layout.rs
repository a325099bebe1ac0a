//! The system topology that fault generation and shrinking need: services, replicas and
//! dependencies.

use std::collections::BTreeSet;

use squall_host::pattern;
use squall_record::{ContainerInfo, Implementation};
use squall_scenario::file::{LinkEnd, Located};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

/// The topology of the system under test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SystemLayout {
    pub services: Vec<OutlineUnit>,
    /// Roles, such as the leader, which resolve to a container when a fault starts.
    pub roles: Vec<RoleLayout>,
    /// The clients and the containers that they send requests to.
    pub clients: Vec<ClientLayout>,
    /// Whether containers share hosts, in which case a single container cannot be powered off.
    pub shares_machines: bool,
    /// Whether the system has guests, whose threads can be preempted.
    pub has_threads: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleLayout {
    pub name: String,
    /// The containers that can hold the role.
    pub among: Vec<String>,
    /// The dependencies and dependents of the containers that can hold the role.
    pub peers: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientLayout {
    pub name: String,
    /// The containers that the client sends requests to. Empty if they are only known at run time.
    pub targets: Vec<String>,
}

impl SystemLayout {
    /// Returns a link end with these containers, plus the clients that send requests only to them.
    pub fn with_clients(&self, containers: Vec<String>) -> LinkEnd {
        let is_here = |client: &&ClientLayout| {
            let mut asked = client.targets.iter();
            !client.targets.is_empty() && asked.all(|container| containers.contains(container))
        };
        let clients = self.clients.iter().filter(is_here).map(|client| client.name.clone());
        let names: Vec<String> = clients.collect();
        let names = containers.into_iter().chain(names);
        Some(names.map(Located::from).collect())
    }

    pub fn from_plan(plan: &ScenarioPlan) -> Self {
        let services = &plan.outline.units;
        let roles = plan.scenario.roles.iter().map(|role| {
            let (mut among, mut peers) = (Vec::new(), Vec::new());
            for service in services {
                for container in &service.pods {
                    // Match by container or service name, as the runner does.
                    let mut patterns = role.among.iter().map(|pattern| &pattern.value);
                    if patterns.any(|one| {
                        pattern::text(one, container) || pattern::text(one, &service.name)
                    }) {
                        among.push(container.clone());
                        peers.extend_from_slice(&service.peers);
                    }
                }
            }
            let mut seen = BTreeSet::new();
            peers.retain(|peer| seen.insert(peer.clone()));
            RoleLayout { name: role.name.value.clone(), among, peers }
        });
        let clients = plan.scenario.clients.iter().map(|client| ClientLayout {
            name: client.name.value.clone(),
            targets: containers_on_port(plan, client.url.port),
        });
        Self {
            clients: clients.collect(),
            roles: roles.collect(),
            services: services.clone(),
            shares_machines: !plan.outline.nodes.is_empty(),
            has_threads: plan.outline.containers.iter().any(is_real),
        }
    }
}

fn is_real(resolved: &ContainerInfo) -> bool {
    matches!(resolved.implementation, Implementation::Image | Implementation::RealProgram)
}

/// Returns the containers that publish a host port, under the names that steps use.
fn containers_on_port(plan: &ScenarioPlan, port: u16) -> Vec<String> {
    let PlannedSystem::Compose(system) = &plan.cluster else {
        return Vec::new(); // pods change at run time
    };
    let mut asked = Vec::new();
    for container in &system.containers {
        let mut published = container.published.iter();
        let unit = plan.outline.unit(&container.service.name);
        if published.any(|own| own.host.port() == port) {
            let pods = unit.into_iter().flat_map(|unit| &unit.pods);
            asked.extend(pods.skip(container.number as usize - 1).take(1).cloned());
        }
    }
    asked
}
