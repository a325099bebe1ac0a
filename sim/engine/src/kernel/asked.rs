//! At which ports others have asked, and where processes have listened, for people who mistake one for another.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::Kernel;
use super::ports::EPHEMERAL;

#[derive(Debug, Default)]
pub(super) struct PortHistory {
    listened: BTreeSet<SocketAddr>,
    /// Whose processes these were: several hosts may share a kernel.
    servers: BTreeSet<u32>,
    refused: BTreeMap<SocketAddr, u64>,
}

impl PortHistory {
    /// A process of `owner` listens there from now on.
    pub(super) fn listens(&mut self, at: SocketAddr, owner: u32) {
        if !EPHEMERAL.contains(&at.port()) {
            self.listened.insert(at);
            self.servers.insert(owner);
        }
    }

    /// A connection was refused, because nobody listens there now.
    pub(super) fn refused(&mut self, at: SocketAddr) {
        *self.refused.entry(at).or_default() += 1;
    }
}

/// A port of a host at which others have asked, and on which nobody has ever listened for them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongPort {
    pub host: String,
    pub port: u16,
    /// How many connections were refused.
    pub times: u64,
    /// Where its processes do listen.
    pub listens: Vec<SocketAddr>,
}

impl Kernel {
    pub(crate) fn has_listened(&self, owner: u32) -> bool {
        self.asked.servers.contains(&owner)
    }

    /// Such ports, where there is another one that could be meant.
    pub(crate) fn wrong_ports(&self, host: &str) -> Vec<WrongPort> {
        let PortHistory { listened, refused, .. } = &self.asked;
        let any = IpAddr::from(Ipv4Addr::UNSPECIFIED);
        let is_heard = |at: &SocketAddr| {
            listened.contains(at) || listened.contains(&SocketAddr::new(any, at.port()))
        };
        let mut ports: BTreeMap<u16, u64> = BTreeMap::new();
        for (at, times) in refused.iter().filter(|(at, _)| !is_heard(at)) {
            *ports.entry(at.port()).or_default() += times;
        }
        ports.retain(|_, _| !listened.is_empty());
        let wrong = ports.into_iter().map(|(port, times)| WrongPort {
            host: host.to_owned(),
            port,
            times,
            listens: listened.iter().copied().collect(),
        });
        wrong.collect()
    }
}
