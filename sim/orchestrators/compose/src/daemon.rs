//! Runs a [`ComposePlan`], emulating `docker compose` and the Docker daemon.
//!
//! Covers start order and dependency conditions, healthchecks, restart policies with backoff, DNS
//! names, published ports, and scenario commands (kill, stop, start, restart, recreate, pause,
//! scale, apply). It is driven only by `tokio::time` and host events, so it is deterministic for a
//! given event order.
//!
//! Out of scope: Compose's half-second polling of conditions, which only delays startup.

mod api;
mod apply;
mod command;
mod container;
mod health;
mod hooks;
mod identity;
mod namespace;
mod states;
mod up;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use itertools::Itertools;
use squall_container::HostManager;
use squall_container::hosts::{
    HostConfig, HostId, InheritedDirectories, NetworkAttachment, ResolverOptions, SharedDirectory,
};
use squall_fault::SeededRandom;
use squall_host::Mutex;
use squall_record::{Event, Pod};
use tokio::sync::watch;

use crate::plan::{ComposePlan, ContainerPlan};
use api::EventLog;
use container::SupervisedContainer;

pub use api::{DOCKER_API_VERSION, DockerApiBody, DockerApiResponse};
pub use identity::short_id;
pub use states::pod;

/// The name of the Docker host, which is created only if a container uses the host network.
const DOCKER_HOST: &str = "docker-host";

/// A cloneable handle to a running Compose system.
#[derive(Clone)]
pub struct Compose {
    inner: Arc<ComposeSupervisor>,
}

struct ComposeSupervisor {
    manager: Arc<dyn HostManager>,
    daemon: DaemonTiming,
    state: Mutex<ComposeState>,
    /// Incremented whenever a container's state changes.
    changed: watch::Sender<u64>,
    /// See [`Compose::skip_healthchecks`].
    unchecked: watch::Sender<Vec<String>>,
    /// Held during [`Compose::apply`].
    deployment: tokio::sync::Mutex<()>,
}

struct ComposeState {
    plan: ComposePlan,
    /// The host whose network is shared by `network_mode: host` containers. Created on first use.
    docker_host: Option<HostId>,
    /// Containers in start order, followed by those added by scaling.
    members: Vec<SupervisedContainer>,
    /// The host of each container that has been removed, by name. Its volumes outlive it.
    removed: BTreeMap<String, HostId>,
    /// The last recorded state of each container, keyed by name.
    recorded: BTreeMap<String, Pod>,
    /// The state of the Docker API, if a container mounts its socket.
    events: Option<EventLog>,
    /// The source of container ids.
    ids: SeededRandom,
}

/// Timing parameters of the emulated Docker daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DaemonTiming {
    /// How long [`Compose::up`] waits for all containers to become ready.
    pub startup_timeout: Duration,
    /// Minimum and maximum delay between a container's network setup and its process start.
    pub process_start: (Duration, Duration),
    /// Seed for the start delays.
    pub seed: u64,
    /// Seed for the container ids.
    pub id_seed: u64,
}

impl DaemonTiming {
    /// Uses timings measured with Docker 20.10 on two cores: six starts took 0.45 to 0.87 s,
    /// including 0.1 s of network setup.
    pub fn new(startup_timeout: Duration, seed: u64) -> Self {
        Self {
            startup_timeout,
            process_start: (Duration::from_millis(350), Duration::from_millis(770)),
            seed,
            id_seed: seed,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerPhase {
    Created,
    /// The network is up, but the process has not started.
    Starting,
    Running,
    Paused,
    /// The process has exited and the network is being torn down.
    Ending,
    /// The process was killed, but the container keeps its network until it is started again.
    NoProcess,
    /// Waiting to restart, with the last exit status.
    Restarting(i32),
    /// Stopped with this exit status (137 after SIGKILL).
    Exited(i32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerHealth {
    Starting,
    Healthy,
    /// The healthcheck failed `retries` consecutive times.
    Unhealthy,
}

/// One container's state, as `docker ps` shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerStatus {
    pub name: String,
    pub service: String,
    pub address: Ipv4Addr,
    pub phase: ContainerPhase,
    /// The health status, or `None` if the container has no healthcheck or is not running.
    pub health: Option<ContainerHealth>,
    /// Restarts by the restart policy since the last manual start.
    pub restarts: u32,
}

impl Compose {
    /// Creates the hosts. No container starts until [`Compose::up`] is called.
    pub fn new(plan: ComposePlan, manager: Arc<dyn HostManager>, daemon: DaemonTiming) -> Self {
        for (name, address) in &plan.hosts {
            manager.set_name(name, vec![*address]);
        }
        let mut docker_host = None;
        let mut members = Vec::new();
        let mut ids = SeededRandom::new(daemon.id_seed, "container ids");
        for container in &plan.containers {
            let host = add_host(&*manager, container, &members, &mut docker_host, None);
            members.push(SupervisedContainer::new(container.clone(), host, &daemon, &mut ids));
        }
        let events = plan.uses_docker_api().then(|| EventLog::new(daemon.seed));
        let (changed, _) = watch::channel(0);
        Self {
            inner: Arc::new(ComposeSupervisor {
                manager,
                daemon,
                state: Mutex::new(ComposeState {
                    plan,
                    docker_host,
                    members,
                    removed: BTreeMap::new(),
                    recorded: BTreeMap::new(),
                    events,
                    ids,
                }),
                changed,
                unchecked: watch::Sender::default(),
                deployment: tokio::sync::Mutex::default(),
            }),
        }
    }

    /// Returns the status of every container, in start order.
    pub fn status(&self) -> Vec<ContainerStatus> {
        let state = self.inner.lock();
        state.members.iter().map(SupervisedContainer::status).collect()
    }

    /// Returns every container with its host, phase and project name, in start order.
    pub fn containers(&self) -> Vec<(ContainerPlan, HostId, ContainerPhase, String)> {
        let state = self.inner.lock();
        let members = state.members.iter();
        members
            .map(|member| {
                let project = state.plan.project.clone();
                (member.container.clone(), member.host, member.phase, project)
            })
            .collect()
    }

    /// Returns the hosts of a service or container.
    pub fn hosts(&self, target: &str) -> Result<Vec<HostId>, String> {
        self.inner.lock().targets(target)
    }
}

/// Adds a container's host, disconnected until it starts. A container on the host network shares
/// the Docker host's link, and one with a `network_owner` that of the owner in `members`. Any other
/// inherits `volumes`.
fn add_host(
    manager: &dyn HostManager,
    container: &ContainerPlan,
    members: &[SupervisedContainer],
    docker_host: &mut Option<HostId>,
    volumes: Option<InheritedDirectories>,
) -> HostId {
    let service = &container.service;
    let add = |name: &str, cpu_limit, place, volumes| {
        manager.add_host(HostConfig {
            name: name.to_owned(),
            address: container.address,
            cpu_limit,
            resolver: ResolverOptions::default(),
            volumes,
            place,
        })
    };

    let host = if let Some(owner) = namespace::owner(members, container) {
        manager.join_host(owner.host, &container.hostname, service.cpu_limit)
    } else if service.host_network {
        let docker = *docker_host.get_or_insert_with(|| {
            let added = add(DOCKER_HOST, None, NetworkAttachment::Host, None);
            manager.plug(added, true);
            added
        });
        manager.join_host(docker, &container.hostname, service.cpu_limit)
    } else {
        let place = NetworkAttachment::On(service.networks.clone());
        let host = add(&container.hostname, service.cpu_limit, place, volumes);
        manager.plug(host, false);
        host
    };

    for (directory, volume) in &service.volumes {
        // Docker's name for a local volume's files. `squall-guest` applies power loss only to these.
        let shared = SharedDirectory { volume: volume.clone(), inside: "/_data".to_owned() };
        manager.mount(host, directory, &shared);
    }
    host
}

impl ComposeSupervisor {
    fn lock(&self) -> MutexGuard<'_, ComposeState> {
        // A panic aborts the run, so the state is never seen partially updated.
        self.state.lock()
    }

    fn note(&self, host: HostId, name: &str, event: Event) {
        tracing::info!(container = name, "{event}");
        self.manager.note(host, event);
    }

    fn notify_changed(&self) {
        self.record_states();
        self.lock().publish_events();
        self.changed.send_modify(|count| *count += 1);
    }

    /// Waits until `done` returns a value, calling it again after every container state change.
    /// Returns `None` on timeout.
    async fn until<T>(
        &self,
        timeout: Duration,
        mut done: impl FnMut(&ComposeState) -> Option<T>,
    ) -> Option<T> {
        let mut changes = self.changed.subscribe();
        let wait = async {
            loop {
                if let Some(value) = done(&self.lock()) {
                    return value;
                }
                // `self` owns the sender, so the channel cannot close.
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        tokio::time::timeout(timeout, wait).await.ok()
    }

    /// Updates each of the container's DNS names to resolve to all running containers with that
    /// name.
    fn refresh_names(&self, state: &ComposeState, container: &ContainerPlan) {
        let mut names: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
        for name in &container.names {
            let has_name = |m: &&SupervisedContainer| m.is_up() && m.container.names.contains(name);
            let members = state.members.iter().filter(has_name);
            let addresses: Vec<IpAddr> = members.map(|m| m.container.address.into()).collect();
            for network in &container.service.networks {
                let full = format!("{name}.{}_{network}", state.plan.project);
                names.insert(full, addresses.clone());
            }
            names.insert(name.clone(), addresses);
        }
        for (name, mut addresses) in names {
            if addresses.is_empty()
                && let Some(fixed) = state.plan.hosts.get(&name)
            {
                addresses.push(*fixed);
            }
            self.manager.set_name(&name, addresses);
        }
    }

    /// Connects or disconnects a container's network and its published ports.
    fn plug(&self, state: &ComposeState, host: HostId, container: &ContainerPlan, open: bool) {
        let service = &container.service;
        if service.network_owner.is_some() {
            return;
        }
        if open && !service.host_network {
            self.manager.plug(host, true);
        }
        self.refresh_names(state, container);
        for port in container.published.iter().filter(|port| !port.udp) {
            let to = SocketAddr::new(container.address.into(), port.port);
            if open {
                self.manager.publish(port.host, vec![to]);
            } else {
                self.manager.unpublish(port.host);
            }
            // Other containers reach the published port through the host's gateway address.
            if let Some(host) = state.plan.host_address()
                && port.host.ip().is_unspecified()
                && !service.host_network
            {
                let from = SocketAddr::new(host.into(), port.host.port());
                self.manager.balance(from, open.then(|| vec![to]));
            }
        }
        if !open && !service.host_network {
            self.manager.plug(host, false);
        }
    }
}

impl ComposeState {
    fn member(&self, host: HostId) -> Option<&SupervisedContainer> {
        self.members.iter().find(|member| member.host == host)
    }

    fn member_mut(&mut self, host: HostId) -> Option<&mut SupervisedContainer> {
        self.members.iter_mut().find(|member| member.host == host)
    }

    fn service_members<'a>(
        &'a self,
        service: &'a str,
    ) -> impl Iterator<Item = &'a SupervisedContainer> {
        self.members.iter().filter(move |member| member.container.service.name == service)
    }

    fn service_hosts(&self, service: &str) -> Vec<HostId> {
        self.service_members(service).map(|member| member.host).collect()
    }

    /// Resolves a target to hosts. A target is a container name, a service name, or `SERVICE-N` for
    /// the Nth replica.
    fn targets(&self, target: &str) -> Result<Vec<HostId>, String> {
        let mut members = self.members.iter();
        let one = members.find(|member| member.container.matches_target(target));
        let all = self.service_hosts(target);
        match (all.is_empty(), one) {
            (false, _) => Ok(all),
            (true, Some(member)) => Ok(vec![member.host]),
            (true, None) => Err(self.unknown(target)),
        }
    }

    fn unknown(&self, name: &str) -> String {
        let mut known = self.plan.services.iter().map(|service| &*service.name);
        let known = known.join(", ");
        format!("no service or container `{name}`; there are {known}")
    }
}
