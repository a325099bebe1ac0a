//! The traits through which the runner controls a platform and the system on it.
//!
//! Both are object-safe: [`Platform`] covers the hosts and the network, and [`SystemUnderTest`] the
//! control plane. The simulation implements them with `squall_compose` and `squall_kubernetes`;
//! the Docker and Kubernetes platforms implement them for real. Methods return immediately unless
//! they return a future, and faults take effect at the current time.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_chaos::{SelectablePod, ServiceRef};
use squall_check::impact::CallSpan;
use squall_container::hosts::{ContainerExit, HostId};
use squall_fault::disk::FileDamage;
use squall_fault::{Deployment, HostFault, Link, RuleHit, http};
use squall_host::Program;
use squall_record::dump::ProcessStacks;
use squall_record::{Contact, Name};
use squall_yaml::Located;
use tokio::sync::{mpsc, oneshot};

use squall_scenario::file::{
    FailpointEvent, KubectlCommand, ProcessAction, Scenario, ScenarioStep,
};

pub use squall_workload::command::{CommandError, CommandFuture, LineFilter};

/// Hosts and the network between them, with fault injection.
pub trait Platform: Send + Sync + 'static {
    /// Returns the time since the start of the run, on the platform's clock.
    fn now(&self) -> Duration;

    /// Returns true if time is virtual, and the platform counts what a fault matches.
    fn is_simulated(&self) -> bool {
        false
    }

    /// Sleeps with the finest resolution that the platform has.
    fn sleep_precisely(&self, duration: Duration) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(duration))
    }

    /// Sleeps until [`Self::now`] is `at`. In a simulation, this does not change earlier events.
    fn alarm(&self, at: Duration) -> BoxFuture<'static, ()> {
        self.sleep_precisely(at.saturating_sub(self.now()))
    }

    /// Adds a host for a client, outside the system. It can resolve the system's names and reach
    /// its published ports, including through `localhost`.
    fn add_client(&self, name: &str) -> HostId;

    /// Starts a client's program, which must not already be running.
    fn start_client(&self, client: HostId, program: &Program);

    /// Sends SIGTERM to a client's program, if it is running.
    fn stop_client(&self, client: HostId);

    /// Waits for a client's program to exit. Returns immediately if it has already exited.
    fn client_exit(&self, client: HostId) -> BoxFuture<'static, ContainerExit>;

    /// Runs a command in the container on `host`, like `docker exec`, with no time limit. A
    /// non-zero exit status is not an error. Dropping the future kills the command and its children.
    ///
    /// Each line of output goes to [`Journal::record_output`](crate::journal::Journal::record_output)
    /// when it is written. The result holds at most the last MiB each of stdout and stderr.
    fn run_command(&self, host: HostId, command: ContainerCommand) -> CommandFuture;

    /// Responds to a request of the helper program in the container `host`, unless that has
    /// stopped. `response` is the exit status as one digit, followed by the text for stderr.
    fn respond(&self, host: String, id: String, response: String) -> SystemFuture;

    /// Checks that this run can perform a step that `scenario` does not have.
    fn check_step(&self, scenario: &Arc<Scenario>, step: &ScenarioStep) -> SystemFuture;

    /// Returns a future that waits until the faults set so far are in effect. It fails if an
    /// operation has failed since this call.
    fn faults_applied(&self) -> SystemFuture {
        Box::pin(async { Ok(()) })
    }

    /// Returns the stacks of a running command's processes, if the platform can read them without
    /// affecting the run.
    fn command_stacks(&self, _host: HostId, _command_id: u32) -> Vec<ProcessStacks> {
        Vec::new()
    }

    /// Returns true if the platform collects SDK messages from the main processes of containers, and
    /// not only from commands.
    fn collects_all_messages(&self) -> bool {
        true
    }

    /// Returns a future that completes when a host is added, or immediately if one was added since
    /// the previous such future completed.
    fn hosts_changed(&self) -> BoxFuture<'static, ()>;

    /// Returns the host that owns the network stack used by `host`, which is usually `host` itself.
    fn network_of(&self, host: HostId) -> HostId {
        host
    }

    /// Returns the contacts of all hosts so far, or `None` if the platform cannot observe them.
    fn contacts(&self) -> Option<BTreeSet<Contact>> {
        None
    }

    /// Returns the transfers of the intervals that have ended since the previous call, in time order,
    /// or `None` if the platform cannot observe them. The first call starts the observation.
    fn take_transfers(&self) -> Option<Vec<DataTransfer>> {
        None
    }

    /// Returns the calls so far, ordered by their start. Only the simulation observes them, and only in a
    /// scenario with experiments and clients.
    fn calls(&self) -> Vec<CallSpan> {
        Vec::new()
    }

    /// Returns the calls between the hosts in `names` that got a response since the previous use. Only the
    /// simulation observes them, and only in a scenario with the trials of a write.
    fn take_recent_calls(
        &self,
        _names: &BTreeMap<HostId, String>,
    ) -> Vec<crate::call_inventory::ObservedCall> {
        Vec::new()
    }

    /// Returns the number of packets sent from one host to another while their link had a fault.
    fn faulted_packets(&self, _from: HostId, _to: HostId) -> u64 {
        0
    }

    /// Configures the one-way link from `from` to `to`. Packets in flight and loopback traffic are
    /// not affected.
    fn set_link(&self, from: HostId, to: HostId, link: Link);

    /// Resets every open TCP connection between two hosts. Both ends get `ECONNRESET`. A
    /// platform that records contacts sets `hit` if there was such a connection.
    fn reset(&self, a: HostId, b: HostId, hit: &RuleHit);

    /// Powers a host off or on. Powering off kills its processes, silently drops its packets and
    /// loses unsynced data. After power-on it has no process until one is started.
    fn set_power(&self, host: HostId, on: bool);

    /// Replaces a host's faults of one kind. An empty fault clears them. Open connections are not
    /// affected.
    fn set_fault(&self, host: HostId, fault: HostFault);

    /// Starts to count the events of a failpoint. The error is a user-facing message.
    fn arm_failpoint(&self, _request: FailpointRequest) -> Result<ArmedFailpoint, String> {
        Err("this platform does not support failpoints".to_owned())
    }

    /// Changes the files of the stopped containers on these hosts, and describes each change. `seed`
    /// selects files and offsets.
    fn damage_files(
        &self,
        _hosts: Vec<HostId>,
        _damage: FileDamage,
        _seed: u64,
    ) -> SystemFuture<Vec<String>> {
        Box::pin(async { Err("this platform cannot change a container's files".to_owned()) })
    }
}

/// The data that one pod, container or client sent to another in an interval of 100 ms.
#[derive(Clone, Debug)]
pub struct DataTransfer {
    /// The end of the interval.
    pub end: Duration,
    pub from: Name,
    pub to: Name,
    /// Includes retransmissions and lost packets.
    pub sent_bytes: u64,
    /// Whether any of it reached a process that was not paused.
    pub is_delivered: bool,
}

/// A failpoint whose names have been resolved to hosts.
#[derive(Clone, Debug)]
pub struct FailpointRequest {
    pub scope: FailpointScope,
    pub event: FailpointEvent,
    pub nth: u32,
    /// Whether the container's other threads continue while the failpoint blocks a thread.
    pub stalls: bool,
}

/// The hosts that the names in a failpoint match.
#[derive(Clone, Debug)]
pub struct FailpointScope {
    /// The hosts whose events count.
    pub hosts: Vec<HostId>,
    /// The hosts of the event's `peer`, if it has one.
    pub peers: Option<Vec<HostId>>,
}

/// A failpoint that is armed until this value is dropped.
pub struct ArmedFailpoint {
    /// Completes at the virtual time of the event.
    pub hit: BoxFuture<'static, FailpointHit>,
    /// Returns the number of matching events so far.
    pub count: Box<dyn Fn() -> u32 + Send + Sync>,
    /// Replaces the scope, after hosts were added.
    pub set_scope: Box<dyn Fn(FailpointScope) + Send + Sync>,
}

/// A failpoint that has fired. The thread or container is blocked until this value is dropped, and
/// then until the task that dropped it has no more work at the current time.
#[derive(Debug)]
pub struct FailpointHit {
    pub host: HostId,
    /// The event that occurred: `after sync of /data/wal/0.wal`.
    pub description: String,
    pub release: oneshot::Sender<()>,
    /// Set for a failpoint on calls, which withholds a message instead. `host` is then the caller.
    pub call: Option<HeldCall>,
}

/// The call at which a failpoint has fired.
#[derive(Debug)]
pub struct HeldCall {
    pub callee: HostId,
    /// If a value is sent, the release resets the connection instead of delivering the message.
    pub reset: oneshot::Sender<()>,
}

/// A command to run in a container.
#[derive(Default)]
pub struct ContainerCommand {
    /// Identifies this execution within the run. Starts at 1.
    pub id: u32,
    /// The program and its arguments.
    pub args: Vec<String>,
    /// Whether the command belongs to the setup or to a fault, and so is not part of the workload.
    pub is_auxiliary: bool,
    /// The lines of stdin, without newlines. Default: `/dev/null`.
    pub input: Option<mpsc::Receiver<String>>,
    /// Receives each line of stdout first. Default: all lines are recorded.
    pub stdout_filter: Option<LineFilter>,
}

/// An asynchronous operation on the system. The error is a user-facing message.
pub type SystemFuture<T = ()> = BoxFuture<'static, Result<T, String>>;

/// A pod or container that a fault's selector can match, with its hosts.
#[derive(Clone, Debug)]
pub struct PodHosts {
    pub member: SelectablePod,
    /// The name used in steps.
    pub name: String,
    /// The pod's host. With several containers, the one that owns the network stack.
    pub host: HostId,
    /// The name and host of each container that has been started.
    pub containers: Vec<(String, HostId)>,
}

impl PodHosts {
    /// Returns the hosts of the named containers, or of the first container if `names` is empty.
    pub(crate) fn container_hosts(&self, names: &[Located<String>]) -> Vec<HostId> {
        let is_named = |name: &String| names.iter().any(|other| other.value == *name);
        let containers = self.containers.iter();
        let selected = containers.filter(|(name, _)| names.is_empty() || is_named(name));
        let mut hosts: Vec<HostId> = selected.map(|(_, host)| *host).collect();
        if names.is_empty() {
            hosts.truncate(1);
        }
        hosts.dedup(); // a container may have two names
        hosts
    }
}

/// A host that is a backend of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceBackend {
    pub host: HostId,
    /// Pairs of service port and target port, or `None` if they are identical.
    pub ports: Option<Vec<(u16, u16)>>,
}

impl ServiceBackend {
    /// Translates rules for the service's ports to this host's ports.
    pub(crate) fn map_rule_ports(&self, rules: &[http::HttpRule]) -> Vec<http::HttpRule> {
        let Some(ports) = &self.ports else {
            return rules.to_vec();
        };
        let mapped = rules.iter().flat_map(|rule| {
            let matching = ports.iter().filter(|(port, _)| rule.port.is_none_or(|it| it == *port));
            matching.map(|(_, target)| http::HttpRule { port: Some(*target), ..rule.clone() })
        });
        mapped.collect()
    }
}

/// The control plane of the system under test.
pub trait SystemUnderTest: Send + Sync + 'static {
    /// Starts all services in dependency order and waits until they are ready, like `docker compose
    /// up --wait`.
    fn up(&self) -> SystemFuture;

    /// Returns the names of all services, in manifest order.
    fn services(&self) -> Vec<String>;

    /// Returns the hosts of a target: a service (all its containers), a container name, or
    /// `service-number`. Empty if there is no such target.
    fn hosts(&self, target: &str) -> Vec<HostId>;

    /// Returns the host of the Kubernetes API server, if network faults can affect it.
    fn api_server(&self) -> Option<HostId> {
        None
    }

    /// If `target` is a CronJob, returns its workload name as in the run record. A fault on a CronJob
    /// also applies to pods that start later.
    fn recurring_workload(&self, _target: &str) -> Option<String> {
        None
    }

    /// Returns the service that currently has this address.
    fn service_at(&self, address: IpAddr) -> Option<String>;

    /// Returns the container with this short id, which is its default hostname under Compose.
    fn container_with_id(&self, _id: &str) -> Option<String> {
        None
    }

    /// Performs an action on a target's processes, like `docker kill` and related commands.
    /// Completes when the Docker command would return.
    fn act(&self, target: &str, process: ProcessAction) -> SystemFuture;

    /// Returns all pods that a fault's selector can currently match, in manifest order.
    fn members(&self) -> Vec<PodHosts>;

    /// Returns all current backends of a service, whether or not they are ready.
    fn backends(&self, service: &ServiceRef) -> Vec<ServiceBackend> {
        let hosts = self.hosts(&service.name).into_iter();
        hosts.map(|host| ServiceBackend { host, ports: None }).collect()
    }

    /// Deletes a pod with this grace period, as Chaos Mesh does. Its controller creates a
    /// replacement.
    fn kill_pod(&self, pod: &str, grace: Duration) -> SystemFuture;

    /// Kills these containers of a pod, as Chaos Mesh does. The kubelet restarts them.
    fn kill_containers(&self, pod: &str, containers: &[String]) -> SystemFuture;

    /// Kills a target's process and prevents its restart until [`ProcessAction::Start`]. Its names
    /// and address remain, and connections are refused.
    fn stop_without_restart(&self, target: &str) -> SystemFuture;

    /// Returns the number of replicas that a service is scaled to.
    fn replicas(&self, service: &str) -> usize {
        self.hosts(service).len()
    }

    /// Returns the pods that a drain of `node` would evict.
    fn evictable_pods(&self, _node: &str) -> Vec<String> {
        Vec::new()
    }

    /// Returns why a drain of `node` does not end, if the eviction of a pod is rejected.
    fn eviction_error(&self, _node: &str) -> Option<String> {
        None
    }

    /// Scales a service to `replicas` containers.
    fn scale(&self, service: &str, replicas: u32) -> SystemFuture;

    /// Performs a `kubectl` command and completes when it would return. Fails if the system does
    /// not run on Kubernetes.
    fn kubectl(&self, command: KubectlCommand) -> SystemFuture {
        let message = format!("{command}: the system is not defined by Kubernetes manifests");
        Box::pin(async move { Err(message) })
    }

    /// Deploys a version of the plan to `services` or, if there are none, to the whole system. Completes when
    /// `docker compose up --detach`, `kubectl apply` or `helm upgrade` would return.
    fn deploy(&self, deployment: &Deployment, services: Vec<String>) -> SystemFuture;

    /// Waits until all replicas of a workload, or of all workloads, are updated and ready, like `kubectl rollout
    /// status`. A Compose system waits for all its containers.
    fn wait_for_rollout(&self, target: Option<&str>) -> SystemFuture;

    /// Describes the containers that a rollout waits for, if the platform knows why they are not ready.
    fn describe_unready(&self) -> Option<String> {
        None
    }

    /// Postpones the health checks of these services while they succeed, until the next call. Only the simulation
    /// does so, and only for Compose.
    fn skip_healthchecks(&self, _services: Vec<String>) {}

    /// Notifies the control plane that a target's hosts have lost power. A later
    /// [`ProcessAction::Start`] indicates that power is restored.
    fn on_power_lost(&self, _target: &str) {}
}
