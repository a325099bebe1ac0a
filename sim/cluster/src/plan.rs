//! From a Compose project to containers in the order in which they start.
//!
//! The plan decides everything that can be decided before anything runs: programs, arguments,
//! files, addresses, names, order; and it finds every mistake that shows without running. It reads
//! Dockerfiles and mounted files; [`crate::supervise`] touches no file any more.
//!
//! Where this differs from Docker: a container has one address, on the first of its networks, by which
//! the others reach it, too; addresses follow the start order, which Docker leaves to chance.

mod addresses;
mod around;
mod check;
mod deployed;
mod mounts;
mod order;
mod program;
mod sent;
mod service;
mod sockets;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Deref;
use std::sync::Arc;

use itertools::Itertools;
use squall_host::launch::{ProgramLoader, SourceFile};
use squall_host::{Diagnostic, Diagnostics, Launch, Loaded, Origin};
use squall_record::Played;

use crate::cast::{self, HandedOver};
use crate::compose::{ComposeProject, ComposeService, Healthcheck, ServiceDependency, WithOrigin};
use crate::images::{self, ImageSource};
use crate::notes::{PlanningNotes, distinct, placed};
use addresses::AddressPools;

/// What a plan needs to know about the world around Compose.
pub struct PlanningContext<'a> {
    /// Which program plays what: a service's name, an image (with or without tag), or a pattern
    /// that ends in `*`. It wins over the table of well-known images.
    pub programs: &'a BTreeMap<String, ChosenProgram>,
    /// Plays the images of which nothing says who plays them; without it they are an error.
    pub stand_in: Option<&'a str>,
    /// The reader of a program's input, by the program's name.
    pub load: &'a dyn Fn(&str) -> Option<ProgramLoader>,
    /// Whether a command can be run beside a process, as healthchecks are; why not, otherwise.
    pub knows: &'a dyn Fn(&[String]) -> Result<(), String>,
    /// The images that lie on this machine; `None` if nobody is to look for them.
    pub images: Option<&'a ImageSource<'a>>,
}

/// A program as a scenario names it.
#[derive(Clone, Debug, Default)]
pub struct ChosenProgram {
    pub name: String,
    /// See [`Launch::settings`].
    pub settings: Option<SourceFile>,
    pub origin: Option<Origin>,
}

impl From<&str> for ChosenProgram {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}

/// A whole system, checked and ready to start.
#[derive(Clone, Debug)]
pub struct ComposePlan {
    pub project: String,
    pub services: Vec<Arc<ServicePlan>>,
    /// In the order in which they start.
    pub containers: Vec<ContainerPlan>,
    /// `extra_hosts` of all services.
    pub hosts: BTreeMap<String, IpAddr>,
    /// Keys and directives, of the compose file and of what it mounts, that do nothing here.
    pub without_effect: Vec<(String, Origin)>,
    pub warnings: Vec<Diagnostic>,
    /// Who plays each service, in the order of the file.
    pub cast: Vec<Played>,
    pools: AddressPools,
}

/// What all containers of a service share. Beside this it has everything that the file says of the service.
#[derive(Clone, Debug)]
pub struct ServicePlan {
    place: ServicePlace,
    pub program: String,
    /// Arguments, environment and files, but for what differs between containers.
    pub launch: Launch,
    pub healthcheck: Option<WithOrigin<Healthcheck>>,
    /// Named volumes that other containers have, too, by the folder at which they are mounted.
    pub volumes: Vec<(String, String)>,
    /// Folders whose content a new container in the place of the old one finds.
    pub kept_folders: Vec<String>,
    /// Folders that are empty at each start, being in memory.
    pub memory_folders: Vec<String>,
    /// The image that its own is built on, or its own.
    base: String,
    /// Its command line, with the text of the scripts in it.
    command: String,
    /// Its program stands in for an image that nobody here has seen inside.
    stands_in: bool,
    /// The well-known image that its own is, or is built on.
    image: Option<&'static images::KnownImage>,
    load: ProgramLoader,
}

/// Where the containers of a service are, and what leads to them. Beside this it has everything that the file says.
#[derive(Clone, Debug)]
pub struct ServicePlace {
    /// As the file has it, without the ports that its network makes needless.
    file: ComposeService,
    /// Its networks by their keys, the first giving the address.
    pub networks: Vec<String>,
    /// Names that all its containers share: the service's and its aliases.
    pub names: Vec<String>,
    address: Option<WithOrigin<Ipv4Addr>>,
}

impl Deref for ServicePlan {
    type Target = ServicePlace;

    fn deref(&self) -> &ServicePlace {
        &self.place
    }
}

impl Deref for ServicePlace {
    type Target = ComposeService;

    fn deref(&self) -> &ComposeService {
        &self.file
    }
}

impl ServicePlan {
    /// What the file says of it.
    pub fn as_written(&self) -> &ComposeService {
        self
    }

    /// The network that gives the address.
    fn network(&self) -> &str {
        self.networks.first().map_or("default", String::as_str)
    }
}

#[derive(Clone, Debug)]
pub struct ContainerPlan {
    /// `project-service-1`, or `container_name`.
    pub name: String,
    /// From 1.
    pub number: u32,
    pub service: Arc<ServicePlan>,
    /// What `gethostname(2)` says in it.
    pub hostname: String,
    pub address: Ipv4Addr,
    /// Every name that resolves to it while it runs.
    pub names: Vec<String>,
    /// Ports of the host that lead to it.
    pub published: Vec<PublishedPort>,
    /// What its process is started with.
    pub launch: Launch,
    pub loaded: Loaded,
}

impl ContainerPlan {
    /// Whether a step means it by this name: its service's, its own, or `service-number`.
    pub fn is_called(&self, target: &str) -> bool {
        let service = &self.service.name;
        let numbered = format!("{service}-{}", self.number);
        [service, &self.name, &numbered].iter().any(|name| *name == target)
    }
}

/// A port of the host that leads into a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedPort {
    /// On the host; `0.0.0.0` for every address of it.
    pub host: SocketAddr,
    pub port: u16,
    pub udp: bool,
    pub origin: Origin,
}

/// Docker's range for ports that the user leaves open (Linux `ip_local_port_range`).
const PORT_EPHEMERAL_FIRST: u16 = 32768;

/// Makes the plan. All complaints about all services come at once.
pub fn plan(
    project: &ComposeProject,
    around: &PlanningContext<'_>,
) -> Result<ComposePlan, Diagnostics> {
    let planned = cast::with_real_programs(around, |around, handed| once(project, around, handed));
    let (mut plan, warnings) = planned?;
    plan.warnings.splice(0..0, warnings);
    Ok(plan)
}

fn once(
    project: &ComposeProject,
    around: &PlanningContext<'_>,
    handed: &HandedOver,
) -> Result<ComposePlan, Diagnostics> {
    let notes = PlanningNotes::after(&project.warnings, &project.without_effect);
    let mut planner = service::ServicePlanner { project, around, notes: &notes, bases: Vec::new() };
    let services = project.services.iter();
    let mut services: Vec<ServicePlan> = services.filter_map(|one| planner.plan(one)).collect();
    around::tell(&mut services, around);
    if sockets::lead_to_ports(&mut services, &notes) {
        around::tell(&mut services, around);
    }
    sent::tell(&mut services);
    tell_volumes_apart(&services, &notes);
    check::programs(project, &planner.bases, around.programs, &services, &notes);
    // Addresses and names mean nothing while services are missing.
    notes.check()?;
    let services: Vec<Arc<ServicePlan>> = services.into_iter().map(Arc::new).collect();
    let ordered = order::start_order(&services)?;
    let pools = AddressPools::new(project, &ordered, &notes);
    let mut plan = ComposePlan {
        project: project.name.clone(),
        hosts: hosts(project, &pools, &notes),
        pools,
        services,
        containers: Vec::new(),
        without_effect: Vec::new(),
        warnings: Vec::new(),
        cast: Vec::new(),
    };
    let mut failed = Vec::new();
    for service in ordered {
        for number in 1..=service.replicas.value {
            match plan.container(&service, number, &plan.containers) {
                Ok(container) => plan.containers.push(container),
                Err(refused) => {
                    let (name, program) = (&service.name, &service.program);
                    let wanted = service::wanted(project, &service.place);
                    let problems = handed.note(name, program, &wanted, refused, around);
                    notes.problems.borrow_mut().extend(problems);
                    failed.push(service.clone());
                }
            }
        }
    }
    for container in &plan.containers {
        let (facts, service) = (&container.loaded.facts, &container.service);
        let wanted = service::wanted(project, &service.place);
        let launch = &container.launch;
        handed.see(&[&service.name], &service.program, launch, &wanted, &service.origin, around);
        let files = &container.launch.files;
        let not_played = images::not_played(facts, files, &service.origin, around.knows);
        notes.without_effect.borrow_mut().extend(not_played);
        let warnings = facts.warnings.iter().cloned();
        let warnings = warnings.map(|one| placed(one, &service.origin, &service.path()));
        notes.warnings.borrow_mut().extend(warnings);
    }
    check::ports(&plan.containers, &notes);
    check::names(&plan.containers, &notes);
    check::listens(&plan.containers, &notes);
    check::databases(&plan.services, &notes);
    check::names_required(&plan, &failed, &notes);
    check::healthchecks(&plan, &failed, around.knows, &notes);
    notes.check()?;
    plan.without_effect = distinct(notes.without_effect.take());
    plan.warnings = distinct(notes.warnings.take());
    let played = plan.services.iter().filter_map(|service| {
        let mut containers = plan.containers.iter();
        let container = containers.find(|one| one.service.name == service.name)?;
        let image = service.place.file.image.as_ref().map(|image| image.value.clone());
        let facts = &container.loaded.facts;
        let of = (service.name.clone(), image);
        Some(cast::played(of, &service.program, &container.launch, facts))
    });
    plan.cast = played.collect();
    Ok(plan)
}

/// Tells of volumes that a real program and a double have: each kind has its files elsewhere.
fn tell_volumes_apart(services: &[ServicePlan], notes: &PlanningNotes) {
    let (real, doubles): (Vec<_>, Vec<_>) =
        services.iter().partition(|service| service.program == images::REAL);
    let theirs: Vec<&(String, String)> = doubles.iter().flat_map(|one| &one.volumes).collect();
    for service in real {
        for (_, name) in &service.volumes {
            if theirs.iter().any(|(_, other)| other == name) {
                let why = "real programs and doubles do not share it with each other";
                let what = format!("{}.volumes: {name} ({why})", service.path());
                notes.remark(&service.origin, what);
            }
        }
    }
}

impl ComposePlan {
    /// A further container of a service, for scaling, beside those that are there.
    pub(crate) fn further(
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

    /// What the names of its containers begin with. It says nothing about the system: it may be the folder's name.
    pub fn prefix(&self) -> String {
        format!("{}-", self.project)
    }

    /// The address of a service's next container, while others hold theirs.
    pub(crate) fn address(&self, service: &ServicePlan, held: &[Ipv4Addr]) -> Option<Ipv4Addr> {
        match &service.address {
            _ if service.host_network => Some(self.pools.gateway),
            Some(fixed) => Some(fixed.value),
            None => self.pools.next(service.network(), held),
        }
    }

    /// The host as containers see it, if one of them asks for it or is on it.
    pub(crate) fn host_address(&self) -> Option<Ipv4Addr> {
        let gateway = self.pools.gateway;
        let is_asked = self.hosts.values().any(|address| *address == gateway);
        let is_shared = self.services.iter().any(|service| service.host_network);
        (is_asked || is_shared).then_some(gateway)
    }

    /// The services that are restarted after this one, and what they wait for then.
    pub(crate) fn followers(&self, target: &str) -> Vec<(String, ServiceDependency)> {
        let followers = self.services.iter().flat_map(|service| {
            let dependencies = service.depends_on.iter().map(|on| &on.value);
            let mut meant = dependencies.filter(|on| on.restart && on.service == target);
            meant.next().map(|on| (service.name.clone(), on.clone()))
        });
        followers.collect()
    }

    fn container(
        &self,
        service: &Arc<ServicePlan>,
        number: u32,
        others: &[ContainerPlan],
    ) -> Result<ContainerPlan, Diagnostics> {
        let name = match &service.container_name {
            Some(name) => name.value.clone(),
            None => format!("{}-{}-{number}", self.project, service.name),
        };
        if let Some(fixed) = service.address.as_ref().filter(|_| number > 1) {
            let message = format!("{name}: a second container cannot have the same address");
            return Err(Diagnostic::at(fixed.origin.clone(), message).into());
        }
        let held: Vec<Ipv4Addr> = others.iter().map(|other| other.address).collect();
        let address = self.address(service, &held).ok_or_else(|| {
            let network = service.network();
            let message =
                format!("{name}: the subnet of the network `{network}` has no free address");
            Diagnostic::at(service.origin.clone(), message)
        })?;
        // Docker takes the container's id, which says nothing to a reader.
        let hostname = service.hostname.clone().unwrap_or_else(|| name.clone());
        let mut launch = service.launch.clone();
        let env = launch.env.entry("HOSTNAME".to_owned());
        env.or_insert_with(|| hostname.clone());
        let loaded = service.load.load(&launch).map_err(|Diagnostics(list)| {
            let list = list.into_iter();
            let list = list.map(|one| placed(one, &service.origin, &service.path()));
            Diagnostics(list.collect())
        })?;
        let mut names = Vec::new();
        if !service.host_network {
            names.push(name.clone());
            // Docker's name server knows the `hostname:`, too.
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

    /// The ports of the host that lead to a container; on the host's network, those that it listens on.
    fn published(&self, service: &ServicePlan, loaded: &Loaded) -> Vec<PublishedPort> {
        let every = Ipv4Addr::UNSPECIFIED.into();
        let mut published = Vec::new();
        for WithOrigin { value, origin } in &service.ports {
            let host = value.published;
            let host = host.unwrap_or_else(|| self.free_host_port(&published));
            published.push(PublishedPort {
                host: SocketAddr::new(value.host_ip.unwrap_or(every), host),
                port: value.target,
                udp: value.udp,
                origin: origin.clone(),
            });
        }
        let listens = loaded.facts.listens.iter();
        let own = listens.filter(|_| service.host_network);
        published.extend(own.map(|(listen, origin)| PublishedPort {
            host: SocketAddr::new(every, listen.port()),
            port: listen.port(),
            udp: false,
            origin: origin.clone().unwrap_or_else(|| service.origin.clone()),
        }));
        published
    }

    fn free_host_port(&self, own: &[PublishedPort]) -> u16 {
        let others = self.containers.iter().flat_map(|c| &c.published);
        let taken: Vec<u16> = own.iter().chain(others).map(|p| p.host.port()).collect();
        let mut ports = PORT_EPHEMERAL_FIRST..=u16::MAX;
        let free = ports.find(|port| !taken.contains(port));
        free.unwrap_or(PORT_EPHEMERAL_FIRST)
    }
}

/// `extra_hosts` of all services in one table, since names resolve for all here.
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
                format!("`{name}` is a service, too, and `extra_hosts` hides it from this one");
            let help =
                "here the service has the name, and requests may go to it; rename one of them";
            notes.warn(origin, message, help);
        }
        let address = address.unwrap_or(pools.gateway.into());
        let (first, place) = *hosts.entry(name.clone()).or_insert((address, origin));
        if first != address {
            let message = format!("`{name}` is {address} here and {first} at {place}");
            let help = "a name of `extra_hosts` means the same for every service here";
            notes.complain(origin, message, help);
        }
    }
    let hosts = hosts.into_iter();
    hosts.map(|(name, (address, _))| (name, address)).collect()
}
