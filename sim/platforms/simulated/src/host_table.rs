//! The names and addresses of the hosts of a run, and whether each ran a command or had traffic.
//!
//! This runs on the simulation thread, so it must not consume entropy, as a `HashMap` does.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use squall_engine::HostId;
use squall_engine::observe::{NetworkEvent, NetworkEventKind, SocketOperation};
use squall_host::Mutex;
use squall_record::Name;

use crate::protocol::DNS_PORT;

/// The hosts of a run. Clones share their state.
///
/// As in network events, hosts that share a network stack are identified by its owner.
#[derive(Clone, Default)]
pub struct HostTable(Arc<Mutex<TableState>>);

/// Counts as a running command of a host until it is dropped.
pub(crate) struct RunningCommand {
    table: HostTable,
    network: HostId,
}

#[derive(Default)]
struct TableState {
    names: BTreeMap<HostId, Name>,
    /// The owner of the network stack of each container and client.
    networks: BTreeMap<HostId, HostId>,
    /// The latest owner of each address.
    owners: BTreeMap<IpAddr, HostId>,
    /// The number of running commands, for each host that has run one.
    commands: BTreeMap<HostId, u32>,
    /// The hosts that have sent data to, or received data from, another host.
    with_traffic: BTreeSet<HostId>,
}

impl HostTable {
    pub(crate) fn name(&self, host: HostId) -> Option<Name> {
        self.0.lock().names.get(&host).cloned()
    }

    /// Returns the container or client that has an address, or that had it last.
    pub(crate) fn owner(&self, address: IpAddr) -> Option<HostId> {
        let state = self.0.lock();
        state.owners.get(&address).copied().filter(|host| state.networks.contains_key(host))
    }

    /// Returns the containers and clients that use the network stack of `network`.
    pub(crate) fn members(&self, network: HostId) -> Vec<HostId> {
        let state = self.0.lock();
        state.networks.iter().filter(|(_, it)| **it == network).map(|(host, _)| *host).collect()
    }

    /// Returns the name of the host that has an address, or that had it last.
    pub fn owner_name(&self, address: IpAddr) -> Option<Name> {
        let state = self.0.lock();
        state.names.get(state.owners.get(&address)?).cloned()
    }

    /// Returns true if a command of the scenario is running on a host.
    pub(crate) fn runs_command(&self, host: HostId) -> bool {
        self.0.lock().commands.get(&host).is_some_and(|count| *count > 0)
    }

    /// Returns the containers and clients that have run a command, or exchanged application data
    /// with another host. DNS messages are not application data.
    pub(crate) fn active_hosts(&self) -> BTreeSet<Name> {
        let TableState { names, networks, commands, with_traffic, .. } = &*self.0.lock();
        let is_active = |network| with_traffic.contains(network) || commands.contains_key(network);
        let active = networks.iter().filter(|(_, network)| is_active(*network));
        active.map(|(host, _)| names[host].clone()).collect()
    }

    /// Registers a container or client that uses the network stack of `network`, which may be itself.
    pub(crate) fn add_host(&self, host: HostId, name: &str, network: HostId) {
        let mut state = self.0.lock();
        state.names.insert(host, name.into());
        state.networks.insert(host, network);
    }

    /// Assigns an address immediately. The engine reports it only after the current task yields.
    pub(crate) fn set_owner(&self, address: IpAddr, host: HostId) {
        self.0.lock().owners.insert(address, host);
    }

    pub(crate) fn begin_command(&self, host: HostId) -> RunningCommand {
        let mut state = self.0.lock();
        let network = state.networks.get(&host).copied().unwrap_or(host);
        *state.commands.entry(network).or_default() += 1;
        RunningCommand { table: self.clone(), network }
    }

    pub(crate) fn record(&self, event: &NetworkEvent<'_>) {
        match event.what {
            NetworkEventKind::Address(name, address) => {
                let mut state = self.0.lock();
                state.names.insert(event.host, name.into());
                state.owners.insert(address, event.host);
            }
            NetworkEventKind::Call(call)
                if matches!(call.operation, SocketOperation::Read | SocketOperation::Write)
                    && call.remote.port() != DNS_PORT
                    && call.remote.ip() != call.local.ip()
                    && !call.remote.ip().is_loopback() =>
            {
                self.0.lock().with_traffic.insert(event.host);
            }
            _ => {}
        }
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        self.table.0.lock().commands.entry(self.network).and_modify(|count| *count -= 1);
    }
}
