//! The interface through which a control plane manages hosts.
//!
//! The simulated platform implements it; a platform based on Linux network namespaces could too.
//! Calls return immediately and take effect in order, at the current instant.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use futures::future::BoxFuture;
use squall_fault::ProcessSignal;
use squall_host::command::CommandOutput;
use squall_host::{ProcessSpec, Program};
use squall_record::{Event, State};

use crate::{ContainerImplementation, images};

pub use squall_fault::HostId;

#[derive(Clone, Debug)]
pub struct HostConfig {
    /// The host name, also used in traces and reports.
    pub name: String,
    pub address: Ipv4Addr,
    /// CPU limit in cores, or `None` for no limit.
    pub cpu_limit: Option<f64>,
    pub resolver: ResolverOptions,
    pub volumes: Option<InheritedDirectories>,
    pub place: NetworkAttachment,
}

/// A host's network attachment, which determines the hosts it can reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NetworkAttachment {
    /// Can reach, and be reached by, every host.
    #[default]
    Anywhere,
    /// Attached to these networks. Can reach hosts on any of them by name and by address.
    On(Vec<String>),
    /// The Docker host. It reaches all containers by address but not by name, and owns their
    /// published ports.
    Host,
}

impl NetworkAttachment {
    /// Returns true if packets from this attachment can reach `other`.
    pub fn reaches(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::On(networks), Self::On(others)) => {
                networks.iter().any(|name| others.contains(name))
            }
            _ => true,
        }
    }

    /// Returns true if a host with this attachment can resolve the name of a host at `other`.
    pub(crate) fn can_resolve(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Host, Self::On(_)) => false,
            _ => self.reaches(other),
        }
    }
}

/// A host's `/etc/resolv.conf` settings other than the name server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResolverOptions {
    /// Search domains, in order.
    pub search: Vec<String>,
    /// A name with at least this many dots is first tried as an absolute name. 0 means the
    /// resolv.conf(5) default of 1.
    pub ndots: u8,
}

/// Directories that a new host inherits from a removed one, to model a reattached volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InheritedDirectories {
    pub from: HostId,
    /// Absolute paths of the inherited directories. Nothing else is carried over.
    pub directories: Vec<String>,
}

/// A directory in a volume that several hosts can mount concurrently, as with NFS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedDirectory {
    /// The volume's name. The volume is created on first mount and outlives all hosts.
    pub volume: String,
    /// The directory's absolute path within the volume.
    pub inside: String,
}

/// A signal sent to a host's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostSignal {
    /// SIGTERM: stop gracefully.
    Terminate,
    Kill,
    /// SIGSTOP: suspends the process. The host's kernel still responds to packets.
    Stop,
    Continue,
    /// A signal for the main process only, as from `docker kill --signal`.
    Main {
        signal: ProcessSignal,
        /// Whether `signal` requests the shutdown that an emulator or a service implements.
        is_graceful_shutdown: bool,
    },
}

impl HostSignal {
    /// Returns `signal` for the main process of a container. `emulator` is the emulator of the
    /// container's program, whether or not `implementation` uses it.
    pub fn for_main_process(
        signal: ProcessSignal,
        implementation: &ContainerImplementation,
        emulator: Option<&str>,
    ) -> Self {
        // These emulators always drain their connections, whereas the real programs do so only on
        // their stop signal. HAProxy's stop signal, SIGUSR1, is not simulated.
        let stop_signal = match emulator.filter(|_| implementation.is_emulator()) {
            Some(name @ ("nginx" | "haproxy")) => {
                images::known_program(name).and_then(|image| image.stop_signal)
            }
            _ => None,
        };
        let is_graceful_shutdown = signal.is_termination()
            && stop_signal.is_none_or(|name| ProcessSignal::parse(name) == Some(signal));
        Self::Main { signal, is_graceful_shutdown }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerExit {
    /// The process exited with this status; 0 is success.
    Status(i32),
    /// The process was killed by SIGKILL.
    Killed,
}

impl ContainerExit {
    /// The exit status that a shell reports after SIGKILL.
    pub const KILLED: i32 = 137;

    pub fn status(self) -> i32 {
        match self {
            Self::Status(status) => status,
            Self::Killed => Self::KILLED,
        }
    }
}

/// Manages hosts, their processes, network links and DNS names.
pub trait HostManager: Send + Sync + 'static {
    /// Adds a host that is powered on and connected but has no process.
    fn add_host(&self, spec: HostConfig) -> HostId;
    /// Assigns an unused address to a host. The caller must reconnect the host's network
    /// afterwards.
    fn set_address(&self, host: HostId, address: Ipv4Addr);
    /// Starts a process on a host that has none. The files in `spec` also appear on the host's
    /// disk.
    fn start(&self, host: HostId, program: &Program, spec: &ProcessSpec);
    /// Like [`HostManager::start`], for a container of a pod other than its first main container.
    fn start_auxiliary(&self, host: HostId, program: &Program, spec: &ProcessSpec) {
        self.start(host, program, spec);
    }
    /// Returns false during a power loss, when no process can start.
    fn is_powered(&self, _host: HostId) -> bool {
        true
    }
    /// Signals the host's process. Does nothing if there is none.
    fn signal(&self, host: HostId, signal: HostSignal);
    /// Resolves to the exit status of the host's current or most recent process. After a power
    /// loss, the future stays pending until power is restored.
    fn exit(&self, host: HostId) -> BoxFuture<'static, ContainerExit>;
    /// Returns the process's last output and fatal error, for diagnosing its exit.
    fn last_output(&self, host: HostId) -> String;
    /// Runs a command in the container, for a health check, probe or hook, and returns its status
    /// and output.
    fn exec(&self, host: HostId, command: Vec<String>) -> BoxFuture<'static, CommandOutput>;
    /// Runs a built-in command on the host's network, like a kubelet network probe. Needs no files
    /// from the image.
    fn probe(&self, host: HostId, command: Vec<String>) -> BoxFuture<'static, CommandOutput> {
        self.exec(host, command)
    }
    /// Connects or disconnects the host's network link. While disconnected, packets are dropped
    /// silently.
    fn plug(&self, host: HostId, plugged: bool);
    /// Adds a host that shares the address, ports and links of `host` but has its own disk, like
    /// another container in a pod.
    fn join_host(&self, host: HostId, name: &str, cpu_limit: Option<f64>) -> HostId;
    /// Erases a host's disk except for the directories in `keep`, as when a container is recreated.
    fn reset_disk(&self, host: HostId, keep: &[String]);
    /// Mounts a shared volume at `directory`. The mount lasts until the host is removed and
    /// survives [`HostManager::reset_disk`].
    fn mount(&self, host: HostId, directory: &str, shared: &SharedDirectory);
    /// Bind-mounts a directory of the same or another host at `directory`, as for a volume shared
    /// within a pod. The mount lasts until the host is removed.
    fn bind(&self, host: HostId, directory: &str, source: HostId, inside: &str);
    /// Load-balances a virtual address for all hosts and clients, picking a random backend per
    /// connection like kube-proxy. With no backends, connections are refused. `None` removes the
    /// address. Open connections are unaffected.
    fn balance(&self, address: SocketAddr, to: Option<Vec<SocketAddr>>);
    /// Publishes the external address `from`, forwarding each connection to a random address in
    /// `to`. If `to` is empty, connections are refused.
    fn publish(&self, from: SocketAddr, to: Vec<SocketAddr>);
    /// Closes a published port so that connections are refused.
    fn unpublish(&self, from: SocketAddr);
    /// Sets the addresses that a name resolves to. An empty list removes the name.
    fn set_name(&self, name: &str, addresses: Vec<IpAddr>);
    /// Adds a component's new state to the run record.
    fn record_state(&self, state: State);
    /// Adds a control plane event for a host to the run record.
    fn note(&self, host: HostId, event: Event);
    /// Reports that the simulation of a container differs from the real platform in a way that
    /// makes the run inconclusive.
    fn report_unsupported(&self, container: &str, what: String) {
        self.record_message(container, what);
    }
    /// Records a message about a component that has no host.
    fn record_message(&self, component: &str, message: String);
}
