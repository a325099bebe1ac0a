//! Container networks, published ports and NetworkPolicies.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use squall_container::hosts::{HostId, NetworkAttachment};
use squall_fault::{Link, SeededRandom};
use squall_host::{Host, Mutex};
use squall_kubernetes::PolicyFilter;

use super::SimulatedPlatform;
use crate::policy_net::PolicyEnforcer;

impl SimulatedPlatform {
    /// Applies NetworkPolicies to all processes that start from now on.
    pub(crate) fn enforce_policies(&self, filter: PolicyFilter) {
        let state = self.state.clone();
        let backends = Box::new(move |source, address| {
            let state = state.lock();
            let is_client = state.clients.iter().any(|(_, client)| *client == source);
            let published = state.published.get(&address).filter(|_| is_client);
            published.or(state.balanced.get(&address)).cloned().unwrap_or_else(|| vec![address])
        });
        let random = Mutex::new(SeededRandom::new(self.options.seed, "network policies"));
        let journal = self.journal.clone();
        self.policies
            .get_or_init(|| Arc::new(PolicyEnforcer { filter, backends, random, journal }));
    }

    /// Returns a function that applies the NetworkPolicies, if any, to a process on a host.
    pub(super) fn policies_of(&self, host: HostId) -> impl FnOnce(Host) -> Host + Send + use<> {
        let address = self.lock().hosts.get(&host).map(|host| host.address);
        let policies = self.policies.get().cloned().zip(address);
        move |handle| match policies {
            Some((policies, address)) => policies.apply(handle, address),
            None => handle,
        }
    }

    /// Attaches a host to its networks and cuts its links to hosts on other networks.
    pub(super) fn attach_to_networks(
        &self,
        attached: HostId,
        address: IpAddr,
        attachment: NetworkAttachment,
    ) {
        if attachment == NetworkAttachment::Host {
            self.route_published_ports(attached, address);
        }
        let mut state = self.lock();
        for (other, host) in &state.hosts {
            if !host.attachment.reaches(&attachment) {
                let cut = Link { is_cut: true, ..Link::default() };
                self.control.set_link(attached, *other, cut);
                self.control.set_link(*other, attached, cut);
            }
        }
        if attachment != NetworkAttachment::Anywhere {
            self.zone.set_place(address, attachment.clone());
        }
        if let Some(host) = state.hosts.get_mut(&attached) {
            host.attachment = attachment;
        }
    }

    /// Adds routes from a client host to all current and future published ports.
    pub(super) fn route_published_ports(&self, client: HostId, address: IpAddr) {
        let mut state = self.lock();
        for (from, to) in &state.published {
            self.route_published_port((client, address), *from, to);
        }
        state.clients.push((client, address));
    }

    /// Routes one published port for a client, unless it leads to the client itself.
    pub(super) fn route_published_port(
        &self,
        (client, address): (HostId, IpAddr),
        from: SocketAddr,
        to: &[SocketAddr],
    ) {
        if to.iter().all(|to| to.ip() != address) {
            self.control.route(client, from, Some(to.to_vec()));
        }
    }
}
