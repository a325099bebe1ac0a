//! The parts of a planned system that a scenario can refer to: step targets, selectable pods, and
//! client endpoints.
//!
//! The outline has the same shape for Compose and Kubernetes, so validation need not distinguish
//! them. Out of scope: the data needed to run the system.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_chaos::SelectablePod;
use squall_compose::plan as compose;
use squall_host::{Diagnostic, Origin};
use squall_kubernetes::api_server::credentials::HOST_NAME;
use squall_kubernetes::plan as kubernetes;
use squall_record::{ContainerInfo, Implementation};

use super::{PlannedSystem, VersionChanges};
use crate::members;

#[derive(Clone, Debug, Default)]
pub struct SystemOutline {
    /// Compose services or Kubernetes workloads, in manifest order.
    pub units: Vec<OutlineUnit>,
    /// The units whose containers a deployment of the scenario adds, removes or replaces, apart from hooks.
    pub changed: BTreeSet<String>,
    /// One entry for each of [`ScenarioPlan::versions`](super::ScenarioPlan::versions).
    pub versions: Vec<VersionChanges>,
    /// The pods or containers that only some versions have.
    pub transient_pods: BTreeSet<String>,
    pub nodes: Vec<String>,
    /// The name of the Kubernetes API server, if network faults can target it.
    pub api_server: Option<&'static str>,
    /// The pods that chaos selectors can match.
    pub members: Vec<SelectablePod>,
    /// Container addresses, if they are known before the run.
    pub addresses: Vec<String>,
    /// Ports on `localhost` that are published or forwarded to the system.
    pub ports: Vec<u16>,
    pub names: Vec<String>,
    /// Keys and directives that are accepted but ignored.
    pub without_effect: Vec<(String, Origin)>,
    pub warnings: Vec<Diagnostic>,
    /// Differences from the real system that make a simulated run inconclusive.
    pub unsupported: Vec<Diagnostic>,
    pub containers: Vec<ContainerInfo>,
    /// The longest time that a health check, readiness probe or liveness probe needs to report a failure.
    pub detection_time: Duration,
    /// The longest interval of those checks and probes.
    pub probe_interval: Duration,
    /// The longest grace period of a Kubernetes pod.
    pub grace_max: Duration,
    /// Orchestrator-specific terms for error messages.
    pub terms: ManifestTerms,
}

/// A Compose service or a Kubernetes workload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutlineUnit {
    pub name: String,
    /// The programs that implement the containers of this service or workload.
    pub programs: Vec<String>,
    /// Whether commands executed in this service's or workload's containers use the executables in
    /// the container image.
    pub runs_images: bool,
    /// Whether this service or workload runs to completion: a Job, or a service whose exit other
    /// services wait for.
    pub is_job: bool,
    /// Whether its pods are called `NAME-NUMBER`, as those of a StatefulSet are.
    pub has_numbered_pods: bool,
    /// The names that steps use for the pods or containers of this service or workload.
    pub pods: Vec<String>,
    /// The services or workloads that this one depends on, or that depend on it.
    pub peers: Vec<String>,
    /// The peers that this one depends on.
    pub dependencies: Vec<String>,
}

/// Orchestrator-specific terms and help lines for error messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ManifestTerms {
    pub unit: &'static str,
    pub manifests: &'static str,
    /// Hint for error messages that explains how to expose a port on `localhost`.
    pub publish: &'static str,
    /// Hint for error messages that explains where a pod's labels come from.
    pub labels: &'static str,
}

pub(super) const COMPOSE: ManifestTerms = ManifestTerms {
    unit: "service",
    manifests: "the Compose file",
    publish: "publish one in the Compose file: `ports: [\"8080:80\"]`",
    labels: "each has the labels of its Compose service, and `app: SERVICE`",
};

pub(super) const KUBERNETES: ManifestTerms = ManifestTerms {
    unit: "workload",
    manifests: "the manifests",
    publish: "forward one in the scenario file: `system: {forward: {8080: svc/web:80}}`",
    labels: "each has the labels of its template",
};

impl Default for ManifestTerms {
    fn default() -> Self {
        COMPOSE
    }
}

impl SystemOutline {
    /// Returns the outline of the first version, with what the later ones add.
    pub(super) fn of_versions(versions: &[PlannedSystem]) -> Self {
        fn add<T, K: PartialEq>(all: &mut Vec<T>, mut more: Vec<T>, key: impl Fn(&T) -> &K) {
            more.retain(|new| all.iter().all(|it| key(it) != key(new)));
            all.append(&mut more);
        }

        let Some((first, later)) = versions.split_first() else { return Self::default() };
        let mut all = first.outline();
        let pods = |outline: &Self| {
            BTreeSet::from_iter(outline.units.iter().flat_map(|it| it.pods.clone()))
        };
        let first_pods = pods(&all);
        for version in later {
            let other = version.outline();
            all.transient_pods.extend(first_pods.symmetric_difference(&pods(&other)).cloned());
            let changes = VersionChanges::new(first, version);
            all.changed.extend(changes.units.iter().cloned());
            all.versions.push(changes);
            for unit in &mut all.units {
                let programs = other.unit(&unit.name).map(|it| it.programs.clone());
                add(&mut unit.programs, programs.unwrap_or_default(), |it| it);
            }
            let substitutes = other
                .containers
                .iter()
                .filter_map(|new| unchanged_substitute(&all.containers, new));
            add(&mut all.warnings, substitutes.collect(), |it| &it.message);
            add(&mut all.units, other.units, |it| &it.name);
            add(&mut all.ports, other.ports, |it| it);
            add(&mut all.names, other.names, |it| it);
            add(&mut all.without_effect, other.without_effect, |it| &it.0);
            add(&mut all.warnings, other.warnings, |it| &it.message);
            add(&mut all.unsupported, other.unsupported, |it| &it.message);
            add(&mut all.containers, other.containers, |it| &it.name);
            all.detection_time = all.detection_time.max(other.detection_time);
            all.probe_interval = all.probe_interval.max(other.probe_interval);
            all.grace_max = all.grace_max.max(other.grace_max);
        }
        all
    }

    /// Returns true if a unit runs its image or an installed program.
    pub fn runs_guest(&self, unit: &OutlineUnit) -> bool {
        let mut installed =
            self.containers.iter().filter(|it| it.implementation == Implementation::RealProgram);
        unit.runs_images || installed.any(|it| it.name.split('/').next() == Some(&unit.name))
    }

    pub fn unit(&self, name: &str) -> Option<&OutlineUnit> {
        self.units.iter().find(|unit| unit.name == name)
    }

    pub fn unit_names(&self) -> Vec<&str> {
        self.units.iter().map(|unit| unit.name.as_str()).collect()
    }

    /// Returns true if a step can target `name`: a service, workload, pod or node, or a replica
    /// `NAME-NUMBER` that scaling may create later.
    pub fn is_target(&self, name: &str) -> bool {
        self.unit(name).is_some()
            || self.numbered_unit(name).is_some()
            || self.members.iter().any(|member| member.name == name)
            || self.nodes.iter().any(|node| node == name)
    }

    /// Returns true if a run record uses `name` for a service, workload, pod or node.
    pub(super) fn has_name(&self, name: &str) -> bool {
        let is_alias = self.numbered_unit(name).is_some_and(|unit| !unit.has_numbered_pods);
        // Only Kubernetes has nodes, and its members have the names that steps use.
        let is_container = self.nodes.is_empty() && self.members.iter().any(|it| it.name == name);
        self.unit(name).is_some() || is_container || (self.is_target(name) && !is_alias)
    }

    /// Returns the service or workload `NAME` for `NAME-NUMBER`.
    fn numbered_unit(&self, name: &str) -> Option<&OutlineUnit> {
        let (unit, number) = name.rsplit_once('-')?;
        self.unit(unit).filter(|_| number.parse::<u32>().is_ok())
    }

    pub(super) fn from_compose(plan: &compose::ComposePlan) -> Self {
        let containers = &plan.containers;
        let mut pairs: Vec<(&str, &str)> = Vec::new();
        for service in &plan.services {
            let wanted = service.depends_on.iter().map(|d| d.value.service.as_str());
            pairs.extend(wanted.map(|wanted| (service.name.as_str(), wanted)));
        }
        for container in containers {
            for (name, _) in &container.loaded.info.names_required {
                let mut others = containers.iter();
                if let Some(found) = others.find(|other| other.names.contains(name)) {
                    pairs.push((&container.service.name, &found.service.name));
                }
            }
        }
        let units = plan.services.iter().map(|service| {
            let replicas = containers.iter().filter(|c| c.service.name == service.name);
            let numbers: Vec<u32> = replicas.map(|container| container.number).collect();
            let programs = vec![service.implementation.program().to_owned()];
            let runs_images = service.launch.image.is_some();
            let is_job = service.is_job_among(plan.services.iter().map(|other| other.as_written()));
            OutlineUnit {
                runs_images,
                is_job,
                ..OutlineUnit::new(&service.name, programs, &numbers)
            }
        });
        let published = containers.iter().flat_map(|container| &container.published);
        let names = containers.iter().flat_map(|container| &container.names);
        let checks =
            plan.services.iter().filter_map(|service| Some(&service.healthcheck.as_ref()?.value));
        let probe_interval = checks.clone().map(|it| it.interval).max().unwrap_or_default();
        let detection_times = checks.map(|it| detection_time(it.interval, it.timeout, it.retries));

        Self {
            units: with_peers(units, &pairs),
            changed: BTreeSet::new(),
            versions: Vec::new(),
            transient_pods: BTreeSet::new(),
            nodes: Vec::new(),
            api_server: None,
            members: members::from_compose(plan),
            addresses: containers.iter().map(|c| c.address.to_string()).collect(),
            ports: published.filter(|p| !p.udp).map(|p| p.host.port()).collect(),
            names: names.chain(plan.hosts.keys()).cloned().collect(),
            without_effect: plan.ignored.clone(),
            warnings: plan.warnings.clone(),
            unsupported: plan.unsupported.clone(),
            containers: plan.container_info.clone(),
            detection_time: detection_times.max().unwrap_or_default(),
            probe_interval,
            grace_max: Duration::ZERO,
            terms: COMPOSE,
        }
    }

    /// Collects the names, pods and ports that a scenario can refer to, from a Kubernetes plan, its
    /// nodes and its forwarded ports.
    pub(super) fn from_kubernetes(
        plan: &kubernetes::KubePlan,
        nodes: &[String],
        forwarded: &[u16],
    ) -> Self {
        let services = &plan.services;
        let pairs = dependencies(plan);
        let units = plan.workloads.iter().map(|workload| {
            let template = &workload.template;
            let containers = template.init.iter().chain(&template.containers);
            let programs =
                containers.map(|container| container.implementation.program().to_owned());
            let runs_images = template.containers.iter().any(|one| one.deployed.is_some());
            let first = workload.kind.first_number();
            let numbers: Vec<u32> = (first..first + workload.replicas).collect();
            let unit = OutlineUnit::new(&workload.name, programs.collect(), &numbers);
            let is_job = workload.kind.is_job();
            let has_numbered_pods =
                matches!(workload.kind, kubernetes::WorkloadKind::StatefulSet(_));
            OutlineUnit { runs_images, is_job, has_numbered_pods, ..unit }
        });
        let node_ports = services.iter().flat_map(|service| &service.ports);
        let node_ports = node_ports.filter_map(|port| port.node_port.filter(|_| !port.udp));
        let names = services.iter().map(|service| {
            let name = &service.name;
            let namespace = &service.namespace;
            format!("{name}.{namespace}.svc.cluster.local")
        });
        let containers = plan.workloads.iter().flat_map(|workload| &workload.template.containers);
        let probes = containers.flat_map(|it| it.readiness.iter().chain(&it.liveness));
        let probe_interval = probes.clone().map(|it| it.period).max().unwrap_or_default();
        let detection_times = probes.map(|it| detection_time(it.period, it.timeout, it.failures));

        Self {
            units: with_peers(units, &pairs),
            changed: BTreeSet::new(),
            versions: Vec::new(),
            transient_pods: BTreeSet::new(),
            nodes: nodes.to_vec(),
            api_server: plan.has_api_server.then_some(HOST_NAME),
            members: members::from_kubernetes(plan),
            addresses: Vec::new(),
            ports: forwarded.iter().copied().chain(node_ports).collect(),
            names: names.collect(),
            without_effect: plan.ignored.clone(),
            warnings: plan.warnings.clone(),
            unsupported: plan.unsupported.clone(),
            containers: plan.container_info.clone(),
            detection_time: detection_times.max().unwrap_or_default(),
            probe_interval,
            grace_max: plan.workloads.iter().map(|it| it.template.grace).max().unwrap_or_default(),
            terms: KUBERNETES,
        }
    }
}

/// Returns a warning if a deployment changes the image of a container, but not the substitute that runs instead.
fn unchanged_substitute(earlier: &[ContainerInfo], new: &ContainerInfo) -> Option<Diagnostic> {
    let old = earlier.iter().find(|it| it.name == new.name)?;
    let is_same = new.implementation != Implementation::Image && old.program == new.program;
    let message = format!(
        "the image of `{}` changes, but both versions run as the same substitute",
        new.name
    );
    (is_same && old.image != new.image)
        .then(|| Diagnostic::new(message).help("to test the change, run the images"))
}

impl OutlineUnit {
    /// Describes a service or workload with these replica numbers and no dependencies.
    fn new(name: &str, programs: Vec<String>, numbers: &[u32]) -> Self {
        // Steps refer to a single replica by the name of its unit.
        let pods = match numbers {
            [_] => vec![name.to_owned()],
            numbers => numbers.iter().map(|number| format!("{name}-{number}")).collect(),
        };
        Self { name: name.to_owned(), programs, pods, ..Self::default() }
    }
}

/// Returns the longest time from a failure to the end of the last of `retries` checks, plus one interval.
fn detection_time(interval: Duration, timeout: Duration, retries: u32) -> Duration {
    interval.saturating_add(timeout).saturating_mul(retries).saturating_add(interval)
}

/// Fills in the `peers` of each service or workload from the dependency `pairs`, in both
/// directions.
fn with_peers(
    units: impl Iterator<Item = OutlineUnit>,
    pairs: &[(&str, &str)],
) -> Vec<OutlineUnit> {
    let mut units: Vec<OutlineUnit> = units.collect();
    let names: Vec<String> = units.iter().map(|unit| unit.name.clone()).collect();
    for unit in &mut units {
        let name = unit.name.as_str();
        let is_peer = |other: &&String| {
            let other = other.as_str();
            other != name && (pairs.contains(&(name, other)) || pairs.contains(&(other, name)))
        };
        unit.peers = names.iter().filter(is_peer).cloned().collect();
        let dependencies = unit.peers.iter().filter(|peer| pairs.contains(&(name, peer)));
        unit.dependencies = dependencies.cloned().collect();
    }
    units
}

/// Infers dependencies between workloads. A depends on B if A's environment, files or arguments
/// mention a service that selects B.
fn dependencies(plan: &kubernetes::KubePlan) -> Vec<(&str, &str)> {
    let mut pairs = Vec::new();
    for client in &plan.workloads {
        let containers = &client.template.containers;
        let texts: Vec<&str> = containers
            .iter()
            .flat_map(|container| {
                let env = container.env.iter().filter_map(|(_, value)| value.text());
                let files = container.files.values().filter_map(|value| match value {
                    kubernetes::FileValue::Text(file) => Some(&*file.content),
                    kubernetes::FileValue::Field(_) => None,
                });
                let args = container.args.iter().map(String::as_str);
                env.chain(files).chain(args)
            })
            .collect();
        let is_named = |name: &str| texts.iter().any(|text| text.contains(name));
        for service in plan.services.iter().filter(|one| is_named(&one.name)) {
            let selected = plan.workloads.iter().filter(|workload| {
                service.selects_pod(&workload.namespace, &workload.template.labels)
            });
            pairs.extend(selected.map(|server| (client.name.as_str(), server.name.as_str())));
        }
    }
    pairs
}
