//! Determines which hosts the workload reached, from the socket calls of a run.
//!
//! A call is a write by the initiator of a TCP connection, and the next read is its response. Every
//! call of a client, or of a container that reports operations, belongs to the workload. Another
//! host is busy while it runs a command, and from reading a call of the workload until it responds.
//! The calls that a busy host makes may belong to the workload, and `calls` decides whether they do.
//! A host that reads a value that the workload wrote is reached too, such as a queue's consumer.
//!
//! Hosts that share a network stack count as one, except those that never listened. This runs on
//! the simulation thread, so it must not consume entropy, as a `HashMap` does.

mod calls;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use squall_container::hosts::HostId;
use squall_engine::Control;
use squall_engine::observe::{NetworkEvent, NetworkEventKind, SocketCall, SocketOperation};
use squall_host::Mutex;
use squall_record::{ContactKind, Name, Pods, RunRecord, pod_name};
use squall_scenario::ScenarioPlan;

use crate::written::WrittenValues;
use calls::{CallHistory, HostActivity};

/// Contacts do not include listeners on ephemeral ports, which begin here.
const EPHEMERAL_PORT_MIN: u16 = 32_768;

/// Follows the workload through the system. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct ReachTracker(Arc<Mutex<ReachState>>);

/// Keeps a host busy until it is dropped.
pub(crate) struct RunningCommand {
    tracker: ReachTracker,
    control: Control,
    network: HostId,
}

#[derive(Default)]
struct ReachState {
    /// The name of each host, and the owner of its network stack. The fields after `origins` use only
    /// owners.
    hosts: BTreeMap<HostId, (Name, HostId)>,
    addresses: BTreeMap<IpAddr, HostId>,
    /// The hosts on which a part of the workload ran.
    origins: BTreeSet<HostId>,
    activities: BTreeMap<HostId, HostActivity>,
    /// By caller and callee.
    calls: BTreeMap<(HostId, HostId), CallHistory>,
    connections: BTreeMap<ConnectionKey, Connection>,
    written: WrittenValues,
    /// The hosts that have read one of the `written` values.
    receivers: BTreeSet<HostId>,
}

/// The client's address and port, and the server's address. An interceptor changes the server's port.
type ConnectionKey = (u32, u16, u32);

struct Connection {
    client: HostId,
    server: HostId,
    awaits_response: bool,
    /// Whether the latest call may belong to the workload.
    is_candidate: bool,
    /// Whether that call began as a background call.
    is_background: bool,
    /// Whether that call keeps the server busy.
    is_being_served: bool,
}

impl ReachTracker {
    /// Counts the hosts that read one of these values as reached.
    pub(crate) fn follow(&self, written: WrittenValues) {
        self.0.lock().written = written;
    }

    /// Registers a host that uses the network stack of `network`, which may be itself.
    pub(crate) fn add_host(&self, host: HostId, name: &str, network: HostId) {
        self.0.lock().hosts.insert(host, (name.into(), network));
    }

    /// Attributes all further calls of a host to the workload.
    pub(crate) fn add_workload(&self, host: HostId) {
        let state = &mut *self.0.lock();
        let network = state.network(host);
        state.origins.insert(host);
        state.activities.entry(network).or_default().is_workload = true;
    }

    /// Records that a command has started on a host.
    pub(crate) fn add_origin(&self, host: HostId) {
        self.0.lock().origins.insert(host);
    }

    pub(crate) fn begin_command(&self, host: HostId, control: &Control) -> RunningCommand {
        let state = &mut *self.0.lock();
        let network = state.network(host);
        let activity = state.activities.entry(network).or_default();
        activity.commands += 1;
        activity.begin(now_ns(control));
        RunningCommand { tracker: self.clone(), control: control.clone(), network }
    }

    /// Returns true if a command is running on a host that uses this network stack.
    pub(crate) fn runs_command(&self, network: HostId) -> bool {
        self.0.lock().activities.get(&network).is_some_and(|activity| activity.commands > 0)
    }

    pub(crate) fn host_name(&self, host: HostId) -> Option<Name> {
        Some(self.0.lock().hosts.get(&host)?.0.clone())
    }

    /// Returns the name of the host that has an address.
    pub(crate) fn owner_name(&self, address: IpAddr) -> Option<Name> {
        let owner = *self.0.lock().addresses.get(&address)?;
        self.host_name(owner)
    }

    pub(crate) fn record(&self, event: &NetworkEvent<'_>) {
        match &event.what {
            NetworkEventKind::Address(_, address) => {
                self.0.lock().addresses.insert(*address, event.host);
            }
            NetworkEventKind::Call(call) => {
                self.0.lock().record_call(event.host, call, event.at_ns);
            }
            NetworkEventKind::Payload(call, data) => {
                let ReachState { activities, written, receivers, .. } = &mut *self.0.lock();
                if call.operation == SocketOperation::Write {
                    if activities.get(&event.host).is_some_and(|it| it.is_workload) {
                        written.add(data);
                    }
                } else if !receivers.contains(&event.host) && written.occur_in(data) {
                    receivers.insert(event.host);
                }
            }
            _ => {}
        }
    }

    /// Returns the names of the hosts that were reached, or `None` if there was no workload.
    /// `timeline` has the state changes and the contacts of the run.
    pub(crate) fn reached_hosts(
        &self,
        plan: &ScenarioPlan,
        timeline: &RunRecord,
    ) -> Option<BTreeSet<Name>> {
        let state = self.0.lock();
        let mut reached =
            BTreeSet::from_iter(state.origins.iter().map(|host| state.network(*host)));
        reached.extend(&state.receivers);
        let mut pending = Vec::from_iter(reached.iter().copied());
        while let Some(host) = pending.pop() {
            for ((caller, callee), calls) in &state.calls {
                if *caller == host && calls.belongs_to_workload() && reached.insert(*callee) {
                    pending.push(*callee);
                }
            }
        }
        let unstarted = state.unstarted_pods(plan, timeline);
        let hosts = state.hosts.values().filter(|(name, network)| {
            reached.contains(network) && !unstarted.contains(pod_name(name.as_str()))
        });
        (!reached.is_empty()).then(|| hosts.map(|(name, _)| name.clone()).collect())
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        if let Some(activity) = self.tracker.0.lock().activities.get_mut(&self.network) {
            activity.commands -= 1;
            activity.end(now_ns(&self.control));
        }
    }
}

impl ReachState {
    fn network(&self, host: HostId) -> HostId {
        self.hosts.get(&host).map_or(host, |(_, network)| *network)
    }

    /// Returns the pods and Compose containers with a server that never listened. A container is a
    /// server if it declares a port, or if it shares the network stack of another service and runs
    /// no part of the workload.
    fn unstarted_pods(&self, plan: &ScenarioPlan, timeline: &RunRecord) -> BTreeSet<&str> {
        let pods = Pods::new(&timeline.changes);
        let listens =
            timeline.contacts.iter().flatten().filter(|it| it.kind == ContactKind::Listen);
        let listeners = BTreeSet::from_iter(listens.map(|contact| contact.peer.as_str()));
        let mut unstarted = BTreeSet::new();
        for (host, (name, network)) in &self.hosts {
            let name = name.as_str();
            if listeners.contains(name) {
                continue;
            }
            let container = name.split_once('/').map(|(_, container)| container);
            let ports = plan.declared_ports(pods.service(name), container);
            let is_shared = self.hosts.values().any(|(other, other_network)| {
                other_network == network && pod_name(other.as_str()) != pod_name(name)
            });
            if ports.iter().any(|port| *port < EPHEMERAL_PORT_MIN)
                || (is_shared && !self.origins.contains(host))
            {
                unstarted.insert(pod_name(name));
            }
        }
        unstarted
    }

    fn record_call(&mut self, host: HostId, call: &SocketCall, now_ns: u64) {
        let (SocketAddr::V4(local), SocketAddr::V4(remote)) = (call.local, call.remote) else {
            return;
        };
        let outgoing = (local.ip().to_bits(), local.port(), remote.ip().to_bits());
        let incoming = (remote.ip().to_bits(), remote.port(), local.ip().to_bits());
        match call.operation {
            SocketOperation::Connect => self.connect(outgoing, host, call.remote.ip(), now_ns),
            SocketOperation::Close => {
                self.remove_connection(outgoing, now_ns);
                self.set_served(incoming, false, now_ns);
            }
            SocketOperation::Read | SocketOperation::Write => {
                let is_read = call.operation == SocketOperation::Read;
                if self.connections.contains_key(&outgoing) {
                    self.record_client_io(outgoing, is_read, now_ns);
                } else {
                    self.set_served(incoming, is_read, now_ns);
                }
            }
            SocketOperation::Accept | SocketOperation::ReadEnd | SocketOperation::Fail(_) => {}
        }
    }

    fn connect(&mut self, key: ConnectionKey, client: HostId, to: IpAddr, now_ns: u64) {
        self.remove_connection(key, now_ns);
        if let Some(server) = self.addresses.get(&to).copied().filter(|server| *server != client) {
            let connection = Connection {
                client,
                server,
                awaits_response: false,
                is_candidate: false,
                is_background: false,
                is_being_served: false,
            };
            self.connections.insert(key, connection);
        }
    }

    fn remove_connection(&mut self, key: ConnectionKey, now_ns: u64) {
        self.set_served(key, false, now_ns);
        self.connections.remove(&key);
    }

    fn record_client_io(&mut self, key: ConnectionKey, is_read: bool, now_ns: u64) {
        let Some(connection) = self.connections.get_mut(&key) else { return };
        let caller = &*self.activities.entry(connection.client).or_default();
        let calls = self.calls.entry((connection.client, connection.server));
        let calls = calls.or_insert_with(|| CallHistory::new(caller, now_ns));
        match (is_read, connection.awaits_response) {
            (false, false) => {
                connection.is_candidate = calls.record_call(caller, now_ns);
                connection.is_background = !connection.is_candidate;
            }
            // In a multiplexed protocol, the previous message may have no response.
            (false, true) => connection.is_candidate |= caller.is_busy(),
            (true, true) => {
                if connection.is_background {
                    calls.record_background_response(caller, now_ns);
                }
                if connection.is_candidate {
                    calls.record_response(caller, now_ns);
                }
            }
            (true, false) => {}
        }
        connection.awaits_response = !is_read;
    }

    /// Records that the server of a connection has read a call, or no longer works on one.
    fn set_served(&mut self, key: ConnectionKey, is_served: bool, now_ns: u64) {
        let Some(connection) = self.connections.get_mut(&key) else { return };
        let is_served = is_served && (connection.is_candidate || connection.is_being_served);
        if std::mem::replace(&mut connection.is_being_served, is_served) != is_served {
            let server = self.activities.entry(connection.server).or_default();
            if is_served { server.begin(now_ns) } else { server.end(now_ns) }
        }
    }
}

fn now_ns(control: &Control) -> u64 {
    control.now().as_nanos() as u64
}
