//! Injects HTTP faults with an interceptor for each host that has rules.
//!
//! The [`Interceptor`] is a separate process in the host's network namespace. It keeps running
//! while the service is dead, paused or restarting. It exits when the namespace disappears (on
//! power loss or container removal) and restarts when the namespace returns.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use squall_container::machine::NodeId;
use squall_engine::{Control, HostId, JoinSpec, SeededRandom};
use squall_fault::http::HttpRule;
use squall_host::Mutex;
use tokio::sync::watch;

use squall_runner::interceptor::Interceptor;

pub(super) struct Interceptors {
    control: Control,
    seed: u64,
    machines: Mutex<BTreeMap<NodeId, Machine>>,
}

/// The network state and HTTP rules of one host.
struct Machine {
    network: watch::Sender<Network>,
    rules: Option<watch::Sender<Arc<Vec<HttpRule>>>>,
}

#[derive(Clone, Copy)]
pub(super) struct Network {
    pub(super) is_powered: bool,
    pub(super) is_plugged: bool,
}

impl Interceptors {
    pub(super) fn new(control: Control, seed: u64) -> Self {
        Self { control, seed, machines: Mutex::default() }
    }

    /// Sets a host's rules. They apply to later messages on connections that are already
    /// intercepted, and determine which new connections are intercepted.
    pub(super) fn set(&self, node: NodeId, (name, address): (&str, IpAddr), rules: Vec<HttpRule>) {
        self.with(node, |machine| match &machine.rules {
            Some(sender) => drop(sender.send_replace(Arc::new(rules))),
            None if rules.is_empty() => {}
            None => {
                let (sender, receiver) = watch::channel(Arc::new(rules));
                machine.rules = Some(sender);
                let spec = JoinSpec { name: format!("{name}-http"), ..JoinSpec::default() };
                let sidecar = self.control.join(HostId(node.0), spec);
                let random = SeededRandom::new(self.seed, &format!("http {address}"));
                let (control, host) = (self.control.clone(), HostId(node.0));
                let interceptor = Interceptor {
                    redirect: Arc::new(move |port, to| control.redirect(host, port, to)),
                    rules: receiver,
                    random: Arc::new(Mutex::new(random)),
                };
                let network = machine.network.subscribe();
                let control = self.control.clone();
                tokio::spawn(supervise(control, sidecar, interceptor, network));
            }
        });
    }

    pub(super) fn change_network(&self, node: NodeId, change: impl FnOnce(&mut Network)) {
        self.with(node, |machine| machine.network.send_modify(change));
    }

    fn with(&self, node: NodeId, f: impl FnOnce(&mut Machine)) {
        let mut machines = self.machines.lock();
        f(machines.entry(node).or_insert_with(|| Machine {
            network: watch::Sender::new(Network { is_powered: true, is_plugged: true }),
            rules: None,
        }));
    }
}

/// Restarts the HTTP fault proxy if it is not running while the host's network is up.
async fn supervise(
    control: Control,
    sidecar: HostId,
    interceptor: Interceptor,
    mut network: watch::Receiver<Network>,
) {
    loop {
        let is_there = |network: &Network| network.is_powered && network.is_plugged;
        if network.wait_for(is_there).await.is_err() {
            return; // the simulation has ended
        }
        let interceptor = interceptor.clone();
        control.start(sidecar, move |host, _| Box::pin(interceptor.run(host)));
        control.exit(sidecar).await;
    }
}
