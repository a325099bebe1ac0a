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

use squall_container::hosts::HostId;
use squall_engine::{Control, JoinSpec, SeededRandom};
use squall_fault::http::HttpRule;
use squall_host::Mutex;
use squall_runner::interceptor::Interceptor;
use tokio::sync::watch;

pub(super) struct Interceptors {
    control: Control,
    seed: u64,
    hosts: Mutex<BTreeMap<HostId, InterceptedHost>>,
}

/// The network state and HTTP rules of one host.
struct InterceptedHost {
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
        Self { control, seed, hosts: Mutex::default() }
    }

    /// Sets a host's rules. They apply to later messages on connections that are already
    /// intercepted, and determine which new connections are intercepted.
    pub(super) fn set(&self, host: HostId, (name, address): (&str, IpAddr), rules: Vec<HttpRule>) {
        self.with(host, |state| match &state.rules {
            Some(sender) => drop(sender.send_replace(Arc::new(rules))),
            None if rules.is_empty() => {}
            None => {
                let (sender, receiver) = watch::channel(Arc::new(rules));
                state.rules = Some(sender);
                let spec = JoinSpec { name: format!("{name}-http"), ..JoinSpec::default() };
                let sidecar = self.control.join(host, spec);
                let random = SeededRandom::new(self.seed, &format!("http {address}"));
                let control = self.control.clone();
                let interceptor = Interceptor {
                    redirect: Arc::new(move |port, to| control.redirect(host, port, to)),
                    rules: receiver,
                    random: Arc::new(Mutex::new(random)),
                };
                let network = state.network.subscribe();
                let control = self.control.clone();
                tokio::spawn(supervise(control, sidecar, interceptor, network));
            }
        });
    }

    pub(super) fn change_network(&self, host: HostId, change: impl FnOnce(&mut Network)) {
        self.with(host, |state| state.network.send_modify(change));
    }

    fn with(&self, host: HostId, f: impl FnOnce(&mut InterceptedHost)) {
        let mut hosts = self.hosts.lock();
        f(hosts.entry(host).or_insert_with(|| InterceptedHost {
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
        let is_up = |network: &Network| network.is_powered && network.is_plugged;
        if network.wait_for(is_up).await.is_err() {
            return; // the simulation has ended
        }
        let interceptor = interceptor.clone();
        control.start(sidecar, move |host, _| Box::pin(interceptor.run(host)));
        control.exit(sidecar).await;
    }
}
