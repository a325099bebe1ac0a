//! Records listening ports and refused connections, to diagnose clients that are configured with
//! the wrong port.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use squall_host::net::LOCALHOST_V6;

use super::Kernel;

#[derive(Debug, Default)]
pub(super) struct PortHistory {
    listened: BTreeSet<SocketAddr>,
    refused: BTreeMap<SocketAddr, u64>,
    /// The addresses that refused a connection while `::1` had a listener on the same port.
    wrong_family: BTreeSet<SocketAddr>,
}

impl PortHistory {
    pub(super) fn record_listener(&mut self, at: SocketAddr) {
        self.listened.insert(at);
    }

    /// Records a connection that was refused because `at` had no listener.
    pub(super) fn record_refusal(&mut self, at: SocketAddr, is_wrong_family: bool) {
        *self.refused.entry(at).or_default() += 1;
        self.wrong_family.extend(is_wrong_family.then_some(at));
    }
}

/// A port that received connection attempts but never had a listener on the requested address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongPort {
    pub host: String,
    pub port: u16,
    /// The number of refused connections.
    pub times: u64,
    /// The addresses on which the host's processes have listened.
    pub listens: Vec<SocketAddr>,
}

impl Kernel {
    /// Returns the ports that refused connections and never had a listener on the requested
    /// address.
    pub(crate) fn wrong_ports(&self, host: &str) -> Vec<WrongPort> {
        let PortHistory { listened, refused, wrong_family } = &self.port_history;
        let any = IpAddr::from(Ipv4Addr::UNSPECIFIED);
        let had_listener = |at: &SocketAddr| {
            let has_listened = |ip| listened.contains(&SocketAddr::new(ip, at.port()));
            // While `::1` has no listener, connections to it are sent to 127.0.0.1.
            let may_be_ipv6 = at.ip() == Ipv4Addr::LOCALHOST && !wrong_family.contains(at);
            has_listened(at.ip())
                || has_listened(any)
                || may_be_ipv6 && has_listened(LOCALHOST_V6.into())
        };
        let mut ports: BTreeMap<u16, u64> = BTreeMap::new();
        for (at, times) in refused.iter().filter(|(at, _)| !had_listener(at)) {
            *ports.entry(at.port()).or_default() += times;
        }
        let wrong = ports.into_iter().map(|(port, times)| WrongPort {
            host: host.to_owned(),
            port,
            times,
            listens: listened.iter().copied().collect(),
        });
        wrong.collect()
    }
}
