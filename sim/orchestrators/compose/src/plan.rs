//! Converts a Compose project into a list of containers in start order.
//!
//! Planning determines programs, arguments, files, addresses, names and start order, and reports
//! every error that can be found statically. It reads Dockerfiles and mounted files, so
//! [`crate::daemon`] does no file I/O.
//!
//! Differences from Docker: a container has a single address, on its first network, which all peers
//! use. Addresses follow the start order, which is nondeterministic in Docker.

mod addresses;
mod build;
mod check;
mod guest;
mod hooks;
mod local_image;
mod mounts;
mod nested_binds;
mod order;
mod program;
mod service;
mod services;
mod sockets;
mod sql_files;
mod topology;
mod unsupported;
mod versions;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Deref;
use std::sync::Arc;

use ipnet::Ipv4Net;
use itertools::Itertools;
use squall_container::notes::{PlanningNotes, distinct, with_default_origin};
use squall_container::{ContainerImplementation, Healthcheck, PlanningContext, WithOrigin, images};
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, Origin, ProcessSpec, Program, ProgramInfo};
use squall_record::ContainerInfo;

use crate::project::{ComposeProject, ComposeService, MountSource, ServiceDependency};
use addresses::AddressPools;

pub use versions::{changed_files, have_same_files, plan_versions};

/// A validated Compose system, ready to start.
#[derive(Clone, Debug)]
pub struct ComposePlan {
    pub project: String,
    /// The Compose file, followed by those that were merged into it.
    pub files: Vec<String>,
    /// The values that the scenario and `--allow-env` set for `${VAR}` in those files.
    pub environment: BTreeMap<String, String>,
    pub services: Vec<Arc<ServicePlan>>,
    /// All containers, in start order.
    pub containers: Vec<ContainerPlan>,
    /// `extra_hosts` of all services.
    pub hosts: BTreeMap<String, IpAddr>,
    /// The name in Docker of each network that a service uses, keyed by its name in the file.
    pub network_names: BTreeMap<String, String>,
    /// Ignored keys and directives of the Compose file and of mounted files.
    pub ignored: Vec<(String, Origin)>,
    pub warnings: Vec<Diagnostic>,
    /// Differences from the real system that make a simulated run inconclusive.
    pub unsupported: Vec<Diagnostic>,
    /// The implementation of each service, in file order.
    pub container_info: Vec<ContainerInfo>,
    pools: AddressPools,
}

/// Settings shared by all containers of a service. Dereferences to the service's Compose
/// definition.
#[derive(Clone, Debug)]
pub struct ServicePlan {
    /// The Compose definition, without published ports if the service uses the host network.
    definition: ComposeService,
    /// The index of the first version in which the service's containers are the same as these.
    pub revision: usize,
    /// The names of the service's networks in the Compose file. The service's IP address is
    /// allocated from the first.
    pub networks: Vec<String>,
    /// DNS names shared by all of the service's containers: its name and aliases. With a
    /// `network_owner`, that service's names.
    pub names: Vec<String>,
    address: Option<WithOrigin<Ipv4Addr>>,
    pub implementation: ContainerImplementation,
    /// The image that the service is deployed with, whether or not the simulation runs it.
    pub wanted_image: images::WantedImage,
    /// Whether the service is a job whose command is skipped.
    is_skipped_job: bool,
    /// The emulator of the service's program, whether or not it is used.
    pub(crate) emulator: Option<&'static str>,
    /// The ports and peers in the configuration of a real program.
    endpoints: ProgramInfo,
    /// Arguments, environment and files, excluding per-container values.
    pub launch: ProcessSpec,
    pub healthcheck: Option<WithOrigin<Healthcheck>>,
    /// The commands of the `post_start` hooks that the simulation can run.
    pub hook_commands: Vec<WithOrigin<Vec<String>>>,
    /// Like `hook_commands`, for `pre_stop`.
    pub stop_commands: Vec<WithOrigin<Vec<String>>>,
    /// The image's labels, which the service's own labels override.
    pub(crate) image_labels: BTreeMap<String, String>,
    /// Named volumes shared with other containers, as (mount point, volume name).
    pub volumes: Vec<(String, String)>,
    /// Directories that persist when the container is recreated.
    pub kept_directories: Vec<String>,
    /// The service's image, or its base image if it is built.
    base: String,
    /// The command line, with scripts inlined.
    command: String,
    /// Whether neither the image nor its own emulator runs.
    lacks_image_commands: bool,
    /// The well-known image that the service uses or is built on.
    pub known_image: Option<&'static images::KnownImage>,
    load: ProgramLoader,
}

impl Deref for ServicePlan {
    type Target = ComposeService;

    fn deref(&self) -> &ComposeService {
        &self.definition
    }
}

impl ServicePlan {
    /// Returns the service's Compose definition.
    pub fn as_written(&self) -> &ComposeService {
        self
    }

    /// Returns the name of a replica's container.
    fn replica_name(&self, project: &str, number: u32) -> String {
        match &self.container_name {
            Some(name) => name.value.clone(),
            None => format!("{project}-{}-{number}", self.name),
        }
    }

    /// Loads the program for a container with this [`ContainerPlan::hostname`].
    fn load_program(&self, hostname: &str) -> Result<(ProcessSpec, Program), Diagnostics> {
        let mut process = self.launch.clone();
        if !self.has_generated_hostname() {
            process.env.entry("HOSTNAME".to_owned()).or_insert_with(|| hostname.to_owned());
        }
        let program = self.load.load(&process).map_err(|Diagnostics(list)| {
            let list = list.into_iter();
            Diagnostics(
                list.map(|one| with_default_origin(one, &self.origin, &self.path())).collect(),
            )
        })?;
        Ok((process, program))
    }

    /// Returns true if the daemon chooses the host name when it creates a container. Emulators and
    /// Rust services are loaded before the run, so they use the container's name instead.
    pub(crate) fn has_generated_hostname(&self) -> bool {
        self.hostname.is_none() && self.implementation.is_real()
    }

    /// Returns the stop signal that the Compose file or the image sets, if any.
    pub(crate) fn configured_stop_signal(&self) -> Option<&str> {
        self.launch.stop_signal.as_deref().or(self.known_image.and_then(|image| image.stop_signal))
    }

    /// Returns the tmpfs mount points that the host's disk provides. For an image there are none,
    /// because its sandbox mounts them.
    pub(crate) fn emulated_tmpfs_mounts(&self) -> impl Iterator<Item = &str> {
        let mounts = self.mounts.iter().filter(|_| self.implementation.local_image().is_none());
        let tmpfs = mounts.filter(|mount| matches!(mount.value.source, MountSource::Memory(_)));
        tmpfs.map(|mount| mount.value.target.as_str())
    }

    /// Returns true if a container of this service can use the host of a container of `other`.
    pub(crate) fn fits_host_of(&self, other: &Self) -> bool {
        let container_name = |it: &Self| it.container_name.clone().map(|name| name.value);
        container_name(self) == container_name(other)
            && self.hostname == other.hostname
            && self.cpu_limit == other.cpu_limit
            && self.networks == other.networks
            && self.namespace() == other.namespace()
            && self.host_network == other.host_network
            && self.volumes == other.volumes
    }

    /// Returns the network that provides the service's address.
    fn network(&self) -> &str {
        self.networks.first().map_or("default", String::as_str)
    }
}

#[derive(Clone, Debug)]
pub struct ContainerPlan {
    /// The container name: `project-service-1`, or `container_name` if set.
    pub name: String,
    /// The replica number, starting at 1.
    pub number: u32,
    pub service: Arc<ServicePlan>,
    /// The name of the simulated host: `hostname`, or the container name.
    pub hostname: String,
    pub address: Ipv4Addr,
    /// All DNS names that resolve to the container while it runs.
    pub names: Vec<String>,
    /// Host ports forwarded to the container.
    pub published: Vec<PublishedPort>,
    /// The specification of the container's process.
    pub launch: ProcessSpec,
    pub loaded: Program,
}

impl ContainerPlan {
    /// Returns true if `target` is the container's name, its service's name, or `service-number`.
    pub fn matches_target(&self, target: &str) -> bool {
        let service = &self.service.name;
        let numbered = format!("{service}-{}", self.number);
        [service, &self.name, &numbered].iter().any(|name| *name == target)
    }
}

/// A host port forwarded to a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedPort {
    /// The listen address on the host; `0.0.0.0` for all interfaces.
    pub host: SocketAddr,
    pub port: u16,
    pub udp: bool,
    pub origin: Origin,
}

/// The first host port that Docker assigns when none is specified (Linux `ip_local_port_range`).
const PORT_EPHEMERAL_FIRST: u16 = 32768;

/// Plans a Compose project. Errors for all services are reported together.
pub fn plan(
    project: &ComposeProject,
    context: &PlanningContext<'_>,
) -> Result<ComposePlan, Diagnostics> {
    plan_after(&[], project, context)
}

/// Plans a project that may replace its `earlier` versions.
fn plan_after(
    earlier: &[ComposePlan],
    project: &ComposeProject,
    context: &PlanningContext<'_>,
) -> Result<ComposePlan, Diagnostics> {
    project.check_paths()?;
    build::check_paths(project)?;
    check::network_owners(project)?;

    let notes = PlanningNotes::with_existing(&project.warnings, &project.ignored);
    let mut services = services::plan_services(project, context, &notes);
    versions::compare(earlier, project, &mut services, &notes);
    note_unshared_volumes(&services, &notes);
    nested_binds::note_unshared(project, &services, &notes);
    // Address and name checks would be misleading if a service failed to plan.
    notes.check()?;

    let services: Vec<Arc<ServicePlan>> = services.into_iter().map(Arc::new).collect();
    let ordered = order::start_order(&services)?;
    let pools = AddressPools::new(project, &ordered, earlier.last().map(|it| &it.pools), &notes);
    let mut plan = ComposePlan {
        project: project.name.clone(),
        files: project.files.clone(),
        environment: BTreeMap::new(),
        hosts: hosts(project, &pools, &notes),
        network_names: network_names(project),
        pools,
        services,
        containers: Vec::new(),
        ignored: Vec::new(),
        warnings: Vec::new(),
        unsupported: Vec::new(),
        container_info: Vec::new(),
    };

    let mut failed = Vec::new();
    for service in ordered {
        for number in 1..=service.replicas.value {
            match plan.container(&service, number, &plan.containers) {
                Ok(container) => plan.containers.push(container),
                Err(Diagnostics(problems)) => {
                    notes.problems.borrow_mut().extend(problems);
                    failed.push(service.clone());
                }
            }
        }
    }

    for container in &plan.containers {
        let info = &container.loaded.info;
        let service = &container.service;
        let files = &container.launch.files;
        let unsupported =
            images::ignored_settings(info, files, &service.origin, context.check_command);
        notes.ignored.borrow_mut().extend(unsupported);
        let warnings = info.warnings.iter().cloned();
        let warnings =
            warnings.map(|one| with_default_origin(one, &service.origin, &service.path()));
        notes.warnings.borrow_mut().extend(warnings);
    }

    check::ports(&plan.containers, &notes);
    check::names(&plan.containers, &notes);
    check::listens(&plan.containers, &notes);
    check::names_required(&plan, &failed, &notes);
    if !context.is_real_platform {
        check::healthchecks(&plan, &failed, context.check_command, &notes);
        unsupported::report(project, &plan.services, &notes);
    }
    notes.check()?;

    plan.ignored = distinct(notes.ignored.take());
    plan.warnings = distinct(notes.warnings.take());
    plan.unsupported = distinct(notes.unsupported.take());
    let resolved = plan.services.iter().filter_map(|service| {
        let mut containers = plan.containers.iter();
        let container = containers.find(|one| one.service.name == service.name)?;
        let image = service.image.as_ref().map(|image| image.value.clone());
        let spec = &container.launch;
        let info = &container.loaded.info;
        let names = (service.name.clone(), image);
        Some(service.implementation.container_info(names, service.is_skipped_job, spec, info))
    });
    plan.container_info = resolved.collect();
    Ok(plan)
}

/// Adds a note for each volume mounted by both a real program and an emulator, which store their
/// files separately.
fn note_unshared_volumes(services: &[ServicePlan], notes: &PlanningNotes) {
    let (real, emulators): (Vec<_>, Vec<_>) =
        services.iter().partition(|service| service.implementation.is_real());
    let emulated_volumes: Vec<&(String, String)> =
        emulators.iter().flat_map(|one| &one.volumes).collect();
    for service in real {
        for (_, name) in &service.volumes {
            if emulated_volumes.iter().any(|(_, other)| other == name) {
                let why = "a volume cannot be shared between a real program and an emulator";
                let what = format!("{service}.volumes: {name} ({why})", service = service.path());
                notes.note_ignored(&service.origin, what);
            }
        }
    }
}

impl ComposePlan {
    /// Plans an additional container for a service that is scaled up. `others` are the existing
    /// containers.
    pub(crate) fn additional_container(
        &self,
        service: &Arc<ServicePlan>,
        number: u32,
        others: &[ContainerPlan],
    ) -> Result<ContainerPlan, Diagnostics> {
        let container = self.container(service, number, others)?;
        let notes = PlanningNotes::default();
        let all = [others, std::slice::from_ref(&container)].concat();
        check::ports(&all, &notes);
        check::names(&all, &notes);
        notes.check()?;
        Ok(container)
    }

    /// Returns the prefix of container names. The prefix may come from the project's directory
    /// name, so it is not a stable identifier.
    pub fn prefix(&self) -> String {
        format!("{}-", self.project)
    }

    /// Returns the address for a service's next container. `held` lists the addresses in use.
    pub(crate) fn address(&self, service: &ServicePlan, held: &[Ipv4Addr]) -> Option<Ipv4Addr> {
        match &service.address {
            _ if service.host_network => Some(self.pools.gateway),
            Some(fixed) => Some(fixed.value),
            None => self.pools.next(service.network(), held),
        }
    }

    /// Returns the subnet of a network that a service uses.
    pub(crate) fn subnet(&self, network: &str) -> Option<Ipv4Net> {
        self.pools.subnet(network)
    }

    /// Returns true if a container mounts the Docker socket.
    pub(crate) fn uses_docker_api(&self) -> bool {
        self.services.iter().any(|service| !service.docker_sockets.is_empty())
    }

    /// Returns the host's address as seen from containers, if any container references it or uses
    /// the host network.
    pub(crate) fn host_address(&self) -> Option<Ipv4Addr> {
        let gateway = self.pools.gateway;
        let is_referenced = self.hosts.values().any(|address| *address == gateway);
        let is_shared = self.services.iter().any(|service| service.host_network);
        (is_referenced || is_shared).then_some(gateway)
    }

    /// Returns the services to restart after `target`, each with the dependency it must wait for.
    pub(crate) fn restart_dependents(&self, target: &str) -> Vec<(String, ServiceDependency)> {
        let dependents = self.services.iter().flat_map(|service| {
            let dependencies = service.depends_on.iter().map(|on| &on.value);
            let mut matching = dependencies.filter(|on| on.restart && on.service == target);
            matching.next().map(|on| (service.name.clone(), on.clone()))
        });
        dependents.collect()
    }

    /// Returns the services, each after its dependencies.
    pub fn start_order(&self) -> Vec<Arc<ServicePlan>> {
        order::start_order(&self.services).unwrap_or_else(|_| self.services.clone())
    }

    /// Plans a container with an address that none of `others` has.
    pub(crate) fn container(
        &self,
        service: &Arc<ServicePlan>,
        number: u32,
        others: &[ContainerPlan],
    ) -> Result<ContainerPlan, Diagnostics> {
        let name = service.replica_name(&self.project, number);
        if let Some(fixed) = service.address.as_ref().filter(|_| number > 1) {
            let message = format!(
                "{name}: a service with a fixed IP address cannot have more than one container"
            );
            return Err(Diagnostic::at(fixed.origin.clone(), message).into());
        }

        let held: Vec<Ipv4Addr> = others.iter().map(|other| other.address).collect();
        let address = match &service.network_owner {
            Some(owner) => {
                let owner = others.iter().find(|other| other.service.name == owner.value);
                Some(owner.map_or(Ipv4Addr::UNSPECIFIED, |owner| owner.address))
            }
            None => self.address(service, &held),
        };
        let address = address.ok_or_else(|| {
            let network = service.network();
            let message =
                format!("{name}: the subnet of the network `{network}` has no free address");
            Diagnostic::at(service.origin.clone(), message)
        })?;

        let hostname = service.hostname.clone().unwrap_or_else(|| name.clone());
        let (launch, loaded) = service.load_program(&hostname)?;
        let mut names = Vec::new();
        if !service.networks.is_empty() && service.network_owner.is_none() {
            names.push(name.clone());
            // Docker's DNS server also resolves `hostname:`.
            let others = service.names.iter().chain(&service.hostname);
            names.extend(others.cloned());
            names = names.into_iter().unique().collect();
        }

        Ok(ContainerPlan {
            name,
            number,
            service: service.clone(),
            hostname,
            address,
            names,
            published: self.published(service, &loaded),
            launch,
            loaded,
        })
    }

    /// Returns the host ports forwarded to a container. On the host network, these are the ports it
    /// listens on.
    fn published(&self, service: &ServicePlan, loaded: &Program) -> Vec<PublishedPort> {
        let any_address = Ipv4Addr::UNSPECIFIED.into();
        let mut published = Vec::new();
        for WithOrigin { value, origin } in &service.ports {
            let host = value.published;
            let host = host.unwrap_or_else(|| self.free_host_port(&published));
            published.push(PublishedPort {
                host: SocketAddr::new(value.host_ip.unwrap_or(any_address), host),
                port: value.target,
                udp: value.udp,
                origin: origin.clone(),
            });
        }
        let listens = loaded.info.listens.iter().chain(&service.endpoints.listens);
        let on_host_network = listens.filter(|_| service.host_network);
        published.extend(on_host_network.map(|(listen, origin)| PublishedPort {
            host: SocketAddr::new(any_address, listen.port()),
            port: listen.port(),
            udp: false,
            origin: origin.clone().unwrap_or_else(|| service.origin.clone()),
        }));
        published
    }

    fn free_host_port(&self, allocated: &[PublishedPort]) -> u16 {
        let others = self.containers.iter().flat_map(|c| &c.published);
        let taken: Vec<u16> = allocated.iter().chain(others).map(|p| p.host.port()).collect();
        let mut ports = PORT_EPHEMERAL_FIRST..=u16::MAX;
        let free = ports.find(|port| !taken.contains(port));
        free.unwrap_or(PORT_EPHEMERAL_FIRST)
    }
}

fn network_names(project: &ComposeProject) -> BTreeMap<String, String> {
    let used = project.services.iter().flat_map(|service| &service.networks);
    let names = used.map(|attachment| {
        let key = &attachment.value.network;
        let name = project.networks.get(key).and_then(|network| network.value.name.clone());
        (key.clone(), name.unwrap_or_else(|| format!("{}_{key}", project.name)))
    });
    names.collect()
}

/// Merges the `extra_hosts` of all services, because the simulation has one name table for all
/// containers.
fn hosts(
    project: &ComposeProject,
    pools: &AddressPools,
    notes: &PlanningNotes,
) -> BTreeMap<String, IpAddr> {
    let mut hosts = BTreeMap::new();
    for WithOrigin { value, origin } in project.services.iter().flat_map(|one| &one.extra_hosts) {
        let (name, address) = value;
        if project.services.iter().any(|service| service.name == *name) {
            let message =
                format!("`extra_hosts` entry `{name}` shadows the service of the same name");
            let help = "in simulation the name resolves to the service; rename one of them";
            notes.warn(origin, message, help);
        }
        let address = address.unwrap_or(pools.gateway.into());
        let (first, first_origin) = *hosts.entry(name.clone()).or_insert((address, origin));
        if first != address {
            let message = format!(
                "conflicting addresses for `{name}` in `extra_hosts`: {address} here and {first} at {first_origin}"
            );
            let help =
                "in simulation, an `extra_hosts` name must have the same address in all services";
            notes.report_error(origin, message, help);
        }
    }
    let hosts = hosts.into_iter();
    hosts.map(|(name, (address, _))| (name, address)).collect()
}
