//! The system topology that fault generation and shrinking need: services, replicas and
//! dependencies.

mod leaders;
mod replicas;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use squall_host::pattern;
use squall_record::{ContainerInfo, Implementation};
use squall_runner::event_counts::EventCounts;
use squall_scenario::file::{GeneratedWorkload, LinkEnd, Located, RoleRule};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

pub use leaders::common_prefix;
pub use replicas::ReplicaSet;

/// The topology of the system under test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SystemLayout {
    pub services: Vec<OutlineUnit>,
    /// Roles, such as the leader, which resolve to a container when a fault starts.
    pub roles: Vec<RoleLayout>,
    /// The clients and the containers that they send requests to.
    pub clients: Vec<ClientLayout>,
    /// Whether containers share hosts, in which case a single container cannot be powered off.
    pub shares_nodes: bool,
    /// Whether the system has a pod that no controller replaces.
    pub has_standalone_pod: bool,
    /// Whether the system has guests, whose threads can be preempted.
    pub has_threads: bool,
    /// The services that generated faults target only if `explore.services` matches them: those
    /// that only host commands and, in a default scenario, those that may exit on their own.
    pub untargeted: BTreeSet<String>,
    /// The containers in which no guest runs. Their files cannot be damaged.
    pub emulated: BTreeSet<String>,
    /// The services in which a workload runs. Killing them would end the workload without a result.
    pub workload_hosts: BTreeSet<String>,
    /// The duration of each phase in a run without generated faults, by name, if it was measured.
    pub baseline: BTreeMap<String, Duration>,
    /// The image repository of each service, or its program if it has no image.
    pub software: BTreeMap<String, String>,
    /// The client and server of each connection between services in a run without generated faults,
    /// if there was such a run.
    pub connections: Option<BTreeSet<(String, String)>>,
    /// The events of that run at which a failpoint could fire, if they were counted.
    pub events: EventCounts,
    /// The times that a failover in that run took: until the election, and until the next write.
    pub failover_times: Vec<Duration>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleLayout {
    pub name: String,
    /// The containers that can hold the role.
    pub among: Vec<String>,
    /// False for a role with `not`.
    pub is_leader: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientLayout {
    pub name: String,
    /// The containers that the client sends requests to. Empty if they are only known at run time.
    pub targets: Vec<String>,
}

impl SystemLayout {
    /// Returns the names of all containers.
    pub fn containers(&self) -> impl Iterator<Item = &String> {
        self.services.iter().flat_map(|service| &service.pods)
    }

    /// Returns the number of clients of a generated workload.
    pub fn concurrency(&self, workload: &GeneratedWorkload) -> usize {
        let nodes = self.services.iter().filter(|service| workload.is_node(&service.name));
        workload.concurrency(nodes.map(|service| service.pods.len()).sum())
    }

    /// Returns a link end with these containers, plus the clients that send requests only to them.
    pub fn with_clients(&self, containers: Vec<String>) -> LinkEnd {
        let is_included = |client: &&ClientLayout| {
            let mut targets = client.targets.iter();
            !client.targets.is_empty() && targets.all(|container| containers.contains(container))
        };
        let clients = self.clients.iter().filter(is_included).map(|client| client.name.clone());
        let names: Vec<String> = clients.collect();
        let names = containers.into_iter().chain(names);
        Some(names.map(Located::from).collect())
    }

    pub fn from_plan(plan: &ScenarioPlan) -> Self {
        // A fault must have a target before and after a deployment.
        let mut services = plan.outline.units.clone();
        let is_transient = |pod: &String| plan.outline.transient_pods.contains(pod);
        let absent = Vec::from_iter(
            services.extract_if(.., |it| !it.pods.is_empty() && it.pods.iter().all(is_transient)),
        );
        for service in &mut services {
            service.pods.retain(|pod| !is_transient(pod));
            service.peers.retain(|peer| absent.iter().all(|it| it.name != *peer));
        }

        let services = &services;
        let roles = plan.scenario.roles.iter().map(|role| {
            let mut among = Vec::new();
            for service in services {
                for container in &service.pods {
                    // Match by container or service name, as the runner does.
                    let mut patterns = role.among.iter().map(|pattern| &pattern.value);
                    if patterns.any(|one| {
                        pattern::text(one, container) || pattern::text(one, &service.name)
                    }) {
                        among.push(container.clone());
                    }
                }
            }
            let is_leader = !matches!(role.rule, RoleRule::Not(_));
            RoleLayout { name: role.name.value.clone(), among, is_leader }
        });
        let clients = plan.scenario.clients.iter().map(|client| ClientLayout {
            name: client.name.value.clone(),
            targets: {
                let ports: BTreeSet<u16> = client.requests().map(|one| one.url.port).collect();
                let all = ports.into_iter().flat_map(|port| containers_on_port(plan, port));
                let mut seen = BTreeSet::new();
                all.filter(|name| seen.insert(name.clone())).collect()
            },
        });
        let mut layout = Self {
            clients: clients.collect(),
            roles: roles.collect(),
            services: services.clone(),
            software: services.iter().map(|it| (it.name.clone(), software(plan, it))).collect(),
            emulated: services
                .iter()
                .filter(|service| !container_info(plan, service).is_some_and(is_real))
                .flat_map(|service| service.pods.iter().cloned())
                .collect(),
            shares_nodes: !plan.outline.nodes.is_empty(),
            has_standalone_pod: matches!(&plan.cluster, PlannedSystem::Kubernetes(system, _) if system.has_standalone_pod()),
            has_threads: plan.outline.containers.iter().any(is_real),
            ..Self::default()
        };
        layout.add_command_hosts(plan);
        layout
    }

    /// Finds the services in which commands run. Commands can connect to any service, so their
    /// hosts become peers of all others.
    fn add_command_hosts(&mut self, plan: &ScenarioPlan) {
        let scenario = &plan.scenario;
        let service = |target: &Located<String>| {
            let mut units = plan.outline.units.iter();
            let unit = units.find(|unit| unit.name == target.value || unit.pods.contains(target));
            unit.map(|unit| unit.name.clone())
        };
        self.workload_hosts =
            scenario.workloads().filter_map(|exec| service(&exec.target)).collect();
        let drivers = scenario.exec_commands().filter(|exec| exec.driver.is_some());
        let targets = drivers.chain(scenario.property_commands()).map(|exec| &exec.target);
        let targets = targets.chain(scenario.commands.iter().map(|command| &command.service));
        let mut hosts: BTreeSet<String> = targets.filter_map(service).collect();
        hosts.extend(self.workload_hosts.iter().cloned());
        hosts.extend(
            scenario.generated_workload.iter().flat_map(|it| it.client_only().map(Into::into)),
        );
        let has_no_load = scenario.is_starter && hosts.is_empty() && scenario.clients.is_empty();
        for unit in &mut self.services {
            let is_new = |host: &&String| **host != unit.name && !unit.peers.contains(host);
            let peers: Vec<String> = hosts.iter().filter(is_new).cloned().collect();
            unit.peers.extend(peers);
            if (hosts.contains(&unit.name) && !plan.is_server(&unit.name))
                || (has_no_load && !unit.is_job && plan.may_be_one_shot(&unit.name))
            {
                self.untargeted.insert(unit.name.clone());
            }
        }
        if self.services.iter().all(|unit| unit.is_job || self.untargeted.contains(&unit.name)) {
            self.untargeted.clear();
        }
    }
}

fn container_info<'a>(plan: &'a ScenarioPlan, service: &OutlineUnit) -> Option<&'a ContainerInfo> {
    plan.outline.containers.iter().find(|it| it.name.split('/').next() == Some(&service.name))
}

fn software(plan: &ScenarioPlan, service: &OutlineUnit) -> String {
    let container = container_info(plan, service);
    let name = container.map_or("", |it| it.image.as_ref().unwrap_or(&it.program).as_str());
    // Replicas may run different versions.
    let file_name = name.rsplit('/').next().unwrap_or(name);
    file_name.split([':', '@']).next().unwrap_or(name).to_owned()
}

fn is_real(resolved: &ContainerInfo) -> bool {
    matches!(resolved.implementation, Implementation::Image | Implementation::RealProgram)
}

/// Returns the containers that publish a host port, under the names that steps use.
fn containers_on_port(plan: &ScenarioPlan, port: u16) -> Vec<String> {
    let PlannedSystem::Compose(system) = &plan.cluster else {
        return Vec::new(); // pods change at run time
    };
    let mut targets = Vec::new();
    for container in &system.containers {
        let mut published = container.published.iter();
        let unit = plan.outline.unit(&container.service.name);
        if published.any(|it| it.host.port() == port) {
            let pods = unit.into_iter().flat_map(|unit| &unit.pods);
            targets.extend(pods.skip(container.number as usize - 1).take(1).cloned());
        }
    }
    targets
}
