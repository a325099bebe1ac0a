//! Derives the topology for stub containers from the manifests: the services that select them,
//! their probes, their declared ports, and the other services.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_container::ContainerImplementation::Emulator;
use squall_host::launch::{LOOPBACK, NeighbourService, ServiceTopology};

use crate::plan::{
    EnvValue, KubePlan, KubeService, PodContainer, PodTemplate, ProbeCheck, WorkloadPlan,
};

/// Gives each container that is not a stub the name of its workload, which selects its settings in
/// the scenario.
pub(super) fn attach_names(plan: &mut KubePlan) {
    for workload in &mut plan.workloads {
        let workload = Arc::make_mut(workload);
        for template in workload.revisions.values_mut().chain([&mut workload.template]) {
            let template = Arc::make_mut(template);
            let containers = template.init.iter_mut().chain(&mut template.containers);
            for container in containers.filter(|it| !it.implementation.is_stub()) {
                Arc::make_mut(&mut container.topology).name.clone_from(&workload.name);
            }
        }
    }
}

/// Gives each stub container its topology: its listen ports and the services that it can reach.
pub(super) fn attach_topology(plan: &mut KubePlan) {
    let templates = plan.workloads.iter().map(|workload| &workload.template);
    let mut containers = templates.flat_map(|template| &template.containers);
    if !containers.any(|container| container.implementation.is_stub()) {
        return;
    }
    let system = plan.clone();
    for workload in &mut plan.workloads {
        let workload = Arc::make_mut(workload);
        let before = workload.clone();
        let revisions = workload.revisions.values_mut();
        for template in revisions.chain([&mut workload.template]) {
            let template = Arc::make_mut(template);
            let all = template.clone();
            let mut containers = template.containers.iter_mut();
            for container in containers.by_ref().filter(|it| it.implementation.is_stub()) {
                container.topology = Arc::new(topology(&system, &before, &all, container));
            }
        }
    }
}

fn topology(
    plan: &KubePlan,
    workload: &WorkloadPlan,
    template: &PodTemplate,
    own: &PodContainer,
) -> ServiceTopology {
    let placed = |port: u16| (port, own.origin.clone());
    let others = template.containers.iter().filter(|it| it.name != own.name);
    let theirs: Vec<u16> =
        others.flat_map(|other| other.ports.iter().map(|(_, port)| *port)).collect();
    let services = plan.services.iter();
    let (leading, neighbours): (Vec<_>, Vec<_>) =
        services.partition(|service| service.selects_pod(&workload.namespace, &template.labels));
    let published = leading.into_iter().flat_map(|service| {
        let ports = service.ports.iter().filter(|port| !port.udp);
        ports.filter_map(|port| Some((template.port(&port.target)?, service.origin.clone())))
    });
    let probes = [&own.startup, &own.readiness, &own.liveness];
    let checked = probes.into_iter().flatten().filter_map(|probe| match probe.check {
        ProbeCheck::Http { port, .. }
        | ProbeCheck::Tcp { port }
        | ProbeCheck::Grpc { port, .. } => Some(port),
        ProbeCheck::Exec(_) => None,
    });
    ServiceTopology {
        name: workload.name.clone(),
        base: own.image.clone(),
        client_ports: Vec::new(),
        health_check_ports: checked.map(placed).collect(),
        published: published.filter(|(port, _)| !theirs.contains(port)).collect(),
        exposed: own.ports.iter().map(|(_, port)| placed(*port)).collect(),
        unreached: unreached(plan, workload, template),
        neighbours: neighbours
            .into_iter()
            .filter_map(|service| neighbour(plan, workload, service))
            .collect(),
        sql_files: Vec::new(),
        commands: plan
            .workloads
            .iter()
            .flat_map(|one| one.template.init.iter().chain(&one.template.containers))
            .map(|container| container.command.clone())
            .collect(),
    }
}

/// Returns the names that are unreachable from the pod: short names of services in other
/// namespaces, and loopback names if the pod has no other container.
fn unreached(plan: &KubePlan, from: &WorkloadPlan, template: &PodTemplate) -> Vec<String> {
    let services = plan.services.iter();
    let near = services.filter(|service| service.namespace == from.namespace);
    let near: Vec<&str> = near.map(|service| &*service.name).collect();
    let all = plan.services.iter().map(|service| &*service.name);
    let far = all.filter(|name| !near.contains(name));
    let is_alone = template.containers.len() == 1 && template.init.iter().all(|it| !it.sidecar);
    let own = LOOPBACK.into_iter().filter(|_| is_alone);
    far.chain(own).map(str::to_owned).collect()
}

/// Describes a service and its backend as seen from a workload.
fn neighbour(
    plan: &KubePlan,
    from: &WorkloadPlan,
    service: &KubeService,
) -> Option<NeighbourService> {
    let mut behind = plan.workloads.iter();
    let behind = behind.find(|it| service.selects_pod(&it.namespace, &it.template.labels))?;
    let container = behind.template.containers.first()?;
    let env: BTreeMap<String, String> = container
        .env
        .iter()
        .filter_map(|(name, value)| match value {
            EnvValue::Text(text) | EnvValue::Literal(text) => Some((name.clone(), text.clone())),
            EnvValue::Field(_) => None,
        })
        .collect();
    let (name, namespace) = (&service.name, &service.namespace);
    let workloads = plan.workloads.iter();
    let mut containers = workloads.flat_map(|workload| &workload.template.containers);
    let is_used = containers.any(|container| {
        let mut values = container.env.iter().filter_map(|(_, value)| match value {
            EnvValue::Text(text) | EnvValue::Literal(text) => Some(text),
            EnvValue::Field(_) => None,
        });
        values.any(|text| text.contains(&**name))
    });
    let mut names =
        vec![format!("{name}.{namespace}"), format!("{name}.{namespace}.svc"), service.full_name()];
    if *namespace == from.namespace {
        names.insert(0, name.clone());
    }
    Some(NeighbourService {
        names,
        program: container.implementation.program().to_owned(),
        env,
        is_in_front: matches!(container.implementation, Emulator("nginx" | "haproxy")),
        ports: service.ports.iter().map(|port| port.port).collect(),
        needed: (!is_used).then(|| "no service references it".to_owned()),
    })
}
