//! Load balancing algorithms. Each selects servers in the same order as HAProxy, including ties.
//!
//! The algorithms read only [`ServerSlot`]s, which the backend keeps up to date.
//!
//! | module | algorithms | source in HAProxy |
//! |---|---|---|
//! | [`round_robin`] | `roundrobin` (weighted) | src/lb_fwrr.c |
//! | [`map`] | `static-rr`, `source` (static server map) | src/lb_map.c |
//! | this module | `leastconn`, `first` | src/lb_fwlc.c, src/lb_fas.c |

mod map;
mod round_robin;

use std::net::IpAddr;

use crate::config::{BalanceAlgorithm, HashFunction};
use map::ServerMap;
use round_robin::RoundRobin;

/// Effective weight per unit of configured weight, for algorithms that support dynamic weights.
pub(crate) const WEIGHT_SCALE: u32 = 16;
/// Maximum effective weight.
const WEIGHT_MAX: u32 = 256 * WEIGHT_SCALE;

/// The per-server state that the load balancing algorithms read.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerSlot {
    /// True if the server is up, is not in maintenance and has a nonzero weight.
    pub(crate) usable: bool,
    /// True for a backup server, which is used only when no active server is usable.
    pub(crate) backup: bool,
    pub(crate) weight: u32,
    /// Current effective weight, in algorithm-specific units.
    pub(crate) effective: u32,
    /// Maximum number of concurrent sessions. `None` means unlimited.
    pub(crate) maxconn: Option<u32>,
    /// Maximum number of sessions queued on this server.
    pub(crate) maxqueue: u32,
    pub(crate) served: u32,
    pub(crate) queued: u32,
}

impl ServerSlot {
    /// Returns true if the server can accept a session without queueing it.
    pub(crate) fn has_capacity(&self) -> bool {
        self.maxconn.is_none_or(|room| self.queued == 0 && self.served < room)
    }
}

/// The servers that receive traffic: the active ones, or else the first backup (all backups with
/// `option allbackups`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServersInUse {
    Active,
    OneBackup(usize),
    Backup,
    NoServer,
}

#[derive(Debug)]
pub(crate) struct ServerBalancer {
    algorithm: Algorithm,
    all_backups: bool,
}

#[derive(Debug)]
enum Algorithm {
    RoundRobin(Box<RoundRobin>),
    StaticRr(ServerMap),
    Source(ServerMap, HashFunction),
    LeastConn(LeastConn),
    First,
}

impl ServerBalancer {
    /// Creates a load balancer for `slots` and sets their effective weights.
    pub(crate) fn new(
        balance: BalanceAlgorithm,
        all_backups: bool,
        slots: &mut [ServerSlot],
    ) -> Self {
        match balance {
            BalanceAlgorithm::StaticRr | BalanceAlgorithm::Source(_) => map::scale(slots),
            _ => {
                for slot in slots.iter_mut() {
                    slot.effective = slot.weight * WEIGHT_SCALE;
                }
            }
        }
        let algorithm = match balance {
            BalanceAlgorithm::RoundRobin => Algorithm::RoundRobin(Box::new(RoundRobin::new(slots))),
            BalanceAlgorithm::StaticRr => Algorithm::StaticRr(ServerMap::default()),
            BalanceAlgorithm::Source(hash) => Algorithm::Source(ServerMap::default(), hash),
            BalanceAlgorithm::LeastConn => Algorithm::LeastConn(LeastConn::new(slots)),
            BalanceAlgorithm::First => Algorithm::First,
        };
        let mut balancer = Self { algorithm, all_backups };
        balancer.rebuild(slots);
        balancer
    }

    /// Returns true for hash-based algorithms. They always select the same server for a client, so
    /// a failed session cannot be redispatched immediately.
    pub(crate) fn is_deterministic(&self) -> bool {
        matches!(self.algorithm, Algorithm::Source(..))
    }

    /// Returns true if, with this algorithm, a non-empty backend queue implies that all servers are
    /// full.
    pub(crate) fn queue_means_full(&self) -> bool {
        !matches!(self.algorithm, Algorithm::LeastConn(_) | Algorithm::Source(..))
    }

    /// Returns true if this algorithm supports changing weights at run time.
    pub(crate) fn is_dynamic(&self) -> bool {
        !matches!(self.algorithm, Algorithm::StaticRr(_) | Algorithm::Source(..))
    }

    pub(crate) fn group(&self, slots: &[ServerSlot]) -> ServersInUse {
        if slots.iter().any(|slot| slot.usable && !slot.backup) {
            return ServersInUse::Active;
        }
        match slots.iter().position(|slot| slot.usable && slot.backup) {
            None => ServersInUse::NoServer,
            Some(_) if self.all_backups => ServersInUse::Backup,
            Some(first) => ServersInUse::OneBackup(first),
        }
    }

    /// Updates the load balancer after server `index` goes up or down or changes weight. `before`
    /// is the server's previous state.
    pub(crate) fn changed(&mut self, index: usize, before: &ServerSlot, slots: &[ServerSlot]) {
        match &mut self.algorithm {
            Algorithm::RoundRobin(algorithm) => algorithm.changed(index, before, slots),
            Algorithm::LeastConn(algorithm) => algorithm.update_key(index, slots),
            _ => self.rebuild(slots),
        }
    }

    /// Updates the load balancer after the session count of server `index` changes.
    pub(crate) fn load_changed(&mut self, index: usize, slots: &[ServerSlot]) {
        if let Algorithm::LeastConn(algorithm) = &mut self.algorithm {
            algorithm.update_key(index, slots);
        }
    }

    fn rebuild(&mut self, slots: &[ServerSlot]) {
        let group = self.group(slots);
        if let Algorithm::StaticRr(map) | Algorithm::Source(map, _) = &mut self.algorithm {
            map.rebuild(group, slots);
        }
    }

    /// Selects the next server, using `avoid` only as a last resort. Returns `None` if all servers
    /// are full or down.
    pub(crate) fn pick(
        &mut self,
        slots: &[ServerSlot],
        avoid: Option<usize>,
        client: IpAddr,
    ) -> Option<usize> {
        let group = self.group(slots);
        match (&mut self.algorithm, group) {
            (_, ServersInUse::NoServer) => None,
            (Algorithm::StaticRr(map), _) => map.next(slots, avoid),
            (Algorithm::Source(map, function), _) => map.by_hash(fold(client), *function),
            (_, ServersInUse::OneBackup(index)) => Some(index),
            (Algorithm::RoundRobin(algorithm), _) => algorithm.pick(group, slots, avoid),
            (Algorithm::LeastConn(algorithm), _) => algorithm.pick(group, slots, avoid),
            (Algorithm::First, _) => first(group, slots, avoid),
        }
    }
}

fn in_group(group: ServersInUse, slot: &ServerSlot) -> bool {
    slot.usable && slot.backup == (group == ServersInUse::Backup)
}

fn first(group: ServersInUse, slots: &[ServerSlot], avoid: Option<usize>) -> Option<usize> {
    let mut free = slots
        .iter()
        .enumerate()
        .filter(|(_, slot)| in_group(group, slot) && slot.has_capacity())
        .map(|(index, _)| index);
    let first = free.next()?;
    let other = (Some(first) == avoid).then(|| free.next()).flatten();
    other.or(Some(first))
}

/// Folds a client address into 32 bits by XORing its words.
fn fold(client: IpAddr) -> u32 {
    match client {
        IpAddr::V4(ip) => ip.to_bits(),
        IpAddr::V6(ip) => {
            let bits = ip.to_bits();
            (0..4).fold(0, |hash, word| hash ^ (bits >> (word * 32)) as u32)
        }
    }
}

/// `leastconn`: selects the server with the lowest load relative to its weight. Ties go to the
/// server that reached that load first.
#[derive(Debug)]
struct LeastConn {
    /// Sort key per server: its weighted load and the sequence number of its last load change.
    keys: Vec<(u32, u64)>,
    sequence: u64,
}

impl LeastConn {
    fn new(slots: &[ServerSlot]) -> Self {
        Self {
            keys: (0..slots.len() as u64).map(|moment| (0, moment)).collect(),
            sequence: slots.len() as u64,
        }
    }

    fn update_key(&mut self, index: usize, slots: &[ServerSlot]) {
        let slot = &slots[index];
        let load = slot.served + slot.queued;
        let key = match load {
            0 => 0,
            load => (load + 1).saturating_mul(WEIGHT_MAX) / slot.effective.max(1),
        };
        if self.keys[index].0 != key {
            self.keys[index] = (key, self.sequence);
            self.sequence += 1;
        }
    }

    fn pick(
        &self,
        group: ServersInUse,
        slots: &[ServerSlot],
        avoid: Option<usize>,
    ) -> Option<usize> {
        let free = |index: &usize| {
            let slot = &slots[*index];
            let load = slot.served + slot.queued;
            in_group(group, slot) && slot.maxconn.is_none_or(|room| load < room + slot.maxqueue)
        };
        let best = |without: Option<usize>| {
            (0..slots.len())
                .filter(free)
                .filter(|index| Some(*index) != without)
                .min_by_key(|index| self.keys[*index])
        };
        best(avoid).or_else(|| best(None))
    }
}

#[cfg(test)]
mod tests;
