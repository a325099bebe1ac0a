//! What the director needs of the world that a scenario is played in, and of the system in it.
//!
//! Two object-safe traits: [`WorldControl`] is the machines and the network between them, [`SystemUnderTest`] is the
//! control plane over them. The simulation implements both, with `squall_cluster`'s Compose and Kubernetes, and so
//! does Docker (`squall_docker`). Both are told what to do and answer at once unless they return a
//! future; a fault takes effect at the present instant.

use std::net::IpAddr;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_chaos::{SelectablePod, ServiceRef};
use squall_cluster::machine::{MachineExit, NodeId};
use squall_fault::{Link, MachineFault, http};
use squall_host::Loaded;
use squall_host::command::CommandOutput;
use squall_yaml::Located;

use squall_story::file::{KubectlCommand, ProcessAction};

/// Machines, and a network between them that can be broken.
pub trait WorldControl: Send + Sync + 'static {
    /// Time since the run began, on the clock of those in it.
    fn now(&self) -> Duration;

    /// A machine outside the system for a client to run on: powered, plugged in, able to resolve
    /// the system's names and to reach its published ports, also as `localhost`.
    fn add_client(&self, name: &str) -> NodeId;

    /// Starts a client's program, which must not run.
    fn start_client(&self, client: NodeId, program: &Loaded);

    /// Tells a client's program to stop (SIGTERM); no effect when it does not run.
    fn stop_client(&self, client: NodeId);

    /// How a client's program ends, or ended last.
    fn client_exit(&self, client: NodeId) -> BoxFuture<'static, MachineExit>;

    /// Ends when a machine was added since it ended last.
    fn machines_changed(&self) -> BoxFuture<'static, ()>;

    /// The machine whose links this one has; itself, unless several share a network.
    fn network_of(&self, node: NodeId) -> NodeId {
        node
    }

    /// Whether it is known what a fault meets: packets, requests, names, files.
    fn knows_what_is_met(&self) -> bool {
        false
    }

    /// How many packets have gone from one machine to another while their link was not as usual.
    fn met(&self, _from: NodeId, _to: NodeId) -> u64 {
        0
    }

    /// When others last had something to say to a machine. Means nothing where it is not known what a fault meets.
    fn used(&self, _node: NodeId) -> MachineUsage {
        MachineUsage::default()
    }

    /// Sets how packets travel from one machine to another, in this direction alone, from now on.
    /// What is in flight stays as it was sent. Loopback is not a link.
    fn set_link(&self, from: NodeId, to: NodeId, link: Link);

    /// Resets every open TCP connection between two machines: both ends see ECONNRESET.
    fn reset(&self, a: NodeId, b: NodeId);

    /// Takes the power of a machine, or gives it back. Without power its processes are gone and
    /// nobody answers, not even with an error; what was not synced to disk is lost. With power
    /// again it has no process until one is started.
    fn set_power(&self, node: NodeId, on: bool);

    /// Sets all that is wrong with a machine in one way from now on; nothing is when the fault is empty. Connections
    /// that are open stay as they are.
    fn set_fault(&self, node: NodeId, fault: MachineFault);
}

/// When others last had something to say to a machine, since the run began; `None` for never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MachineUsage {
    pub asked: Option<Duration>,
    pub answered: Option<Duration>,
    /// Whether it had listened on a port when its process ended.
    pub was_server: bool,
}

/// Something that is done to a system, and takes its time. The error is a sentence for the user.
pub type SystemFuture<T = ()> = BoxFuture<'static, Result<T, String>>;

/// One that a fault's selector can select.
#[derive(Clone, Debug)]
pub struct PodMachines {
    pub member: SelectablePod,
    /// How a step calls it, and the record.
    pub name: String,
    /// Its machine; with several containers, the one that has the network.
    pub node: NodeId,
    /// The machines of its containers that were started, by their names.
    pub containers: Vec<(String, NodeId)>,
}

impl PodMachines {
    /// The machines of these containers; of the first, if none is named.
    pub fn machines_of(&self, names: &[Located<String>]) -> Vec<NodeId> {
        let is_named = |name: &String| names.iter().any(|wanted| wanted.value == *name);
        let containers = self.containers.iter();
        let meant = containers.filter(|(name, _)| names.is_empty() || is_named(name));
        let mut nodes: Vec<NodeId> = meant.map(|(_, node)| *node).collect();
        if names.is_empty() {
            nodes.truncate(1);
        }
        nodes.dedup(); // one may be called by two names
        nodes
    }
}

/// A machine that answers for a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceMachine {
    pub node: NodeId,
    /// To which of its ports each of the service's leads; `None` where they are the same.
    pub ports: Option<Vec<(u16, u16)>>,
}

impl ServiceMachine {
    /// Rules for ports of the service, as they are for the machine's.
    pub(crate) fn at_its_ports(&self, rules: &[http::HttpRule]) -> Vec<http::HttpRule> {
        let Some(ports) = &self.ports else {
            return rules.to_vec();
        };
        let of_a_rule = |rule: &http::HttpRule| {
            let port = rule.port;
            let led = ports.iter().filter(|(of, _)| port.is_none_or(|port| port == *of));
            let led = led.map(|(_, own)| http::HttpRule { port: Some(*own), ..rule.clone() });
            led.collect::<Vec<_>>()
        };
        rules.iter().flat_map(of_a_rule).collect()
    }
}

/// The system under test, as its control plane runs it.
pub trait SystemUnderTest: Send + Sync + 'static {
    /// Starts everything, in the order of its dependencies, and returns once all that can be
    /// waited for is there (as `docker compose up --wait`).
    fn up(&self) -> SystemFuture;

    /// The names of all services, in the order of the manifest.
    fn services(&self) -> Vec<String>;

    /// The machines of a target: a service (all of its containers), a container's name, or
    /// `service-number`. None when there is no such target.
    fn nodes(&self, target: &str) -> Vec<NodeId>;

    /// Which service has this address now.
    fn service_at(&self, address: IpAddr) -> Option<String>;

    /// Does something to a target's processes, as `docker kill` and its siblings do. Ends when
    /// Docker's command would return. The error is a sentence for the user.
    fn act(&self, target: &str, process: ProcessAction) -> SystemFuture;

    /// Everyone that a fault's selector can select now, in the order of the manifest.
    fn members(&self) -> Vec<PodMachines>;

    /// Every machine that answers for a service now, ready or not.
    fn behind(&self, service: &ServiceRef) -> Vec<ServiceMachine> {
        let nodes = self.nodes(&service.name).into_iter();
        nodes.map(|node| ServiceMachine { node, ports: None }).collect()
    }

    /// Deletes a pod with this grace period, as Chaos Mesh does: whoever keeps it there makes another.
    fn kill_pod(&self, pod: &str, grace: Duration) -> SystemFuture;

    /// Kills these containers of a pod, as Chaos Mesh does: the kubelet starts them again.
    fn kill_containers(&self, pod: &str, containers: &[String]) -> SystemFuture;

    /// Kills a target's process and leaves nothing in its place: the address stays and refuses
    /// connections, the names stay, and nobody restarts it before [`ProcessAction::Start`].
    fn hollow(&self, target: &str) -> SystemFuture;

    /// Runs a command in the first container of a target that runs, as `docker exec` does. The error is a
    /// sentence for the user; a status that is not 0 is none.
    fn exec(&self, target: &str, command: Vec<String>) -> SystemFuture<CommandOutput>;

    /// Gives a service so many containers.
    fn scale(&self, service: &str, replicas: u32) -> SystemFuture;

    /// Does what a command of `kubectl` does, and ends when that would return. The error is a sentence
    /// for the user; so is that of a system which is not Kubernetes'.
    fn kubectl(&self, command: KubectlCommand) -> SystemFuture {
        let sentence = format!("{command}: the system is not described by Kubernetes' manifests");
        Box::pin(async move { Err(sentence) })
    }

    /// Ends when a target is as its description wants it, as `kubectl rollout status` does: every
    /// replica new and ready. The error is a sentence for the user.
    fn rolled_out(&self, target: &str) -> SystemFuture {
        let sentence = format!("{target}: the system is not described by Kubernetes' manifests");
        Box::pin(async move { Err(sentence) })
    }

    /// Is told that a target's machines have lost their power; their return is [`ProcessAction::Start`].
    fn power_lost(&self, _target: &str) {}
}
