//! Linux's neighbour (ARP) table (net/core/neighbour.c), which determines the errors that a client
//! sees when a host disappears.
//!
//! An entry that TCP recently confirmed stays reachable for 15 to 45 s, and packets to it are
//! silently lost. It then waits 5 s for a confirmation, sends three probes one second apart, and
//! fails. A packet to a failed or unknown neighbour is queued during three broadcast requests, one
//! second apart, and then fails with "host unreachable". So a connect to a dead address fails after
//! 3 s at the earliest, and otherwise after the first retransmission that finds the entry failed.

use super::packet::Packet;
use crate::time::{MS, S};

/// Time before the first probe of a stale entry (`delay_first_probe_time`).
const DELAY_NS: u64 = 5 * S;
/// Interval between probes: `retrans_time_ms` plus the measured rounding of the timer wheel.
const RETRANSMIT_NS: u64 = 1_024 * MS;
/// Number of probes before an entry fails (`ucast_solicit` and `mcast_solicit`).
const PROBES: u32 = 3;
/// `base_reachable_time`. The effective value is random, between 0.5 and 1.5 times this.
const BASE_REACHABLE_NS: u64 = 30 * S;
const RANDOMIZE_INTERVAL_NS: u64 = 300 * S;
/// Maximum number of packets queued for an unresolved neighbour (`unres_qlen`).
const WAITING_MAX: usize = 101;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Unknown,
    Incomplete,
    Reachable,
    Stale,
    Delay,
    Probe,
    Failed,
}

#[derive(Debug, Default)]
pub(crate) struct NeighbourEntry {
    state: State,
    /// Time of the last confirmation, by an ARP reply or by TCP progress (`neigh_confirm`).
    pub(crate) confirmed_ns: u64,
    used_ns: u64,
    probes: u32,
    /// Incremented for each timer, so that stale timers can be ignored.
    pub(crate) generation: u32,
    waiting: Vec<Packet>,
}

/// Actions that the kernel must perform after a neighbour entry changes state.
#[derive(Debug, Default)]
pub(crate) struct NeighbourActions {
    pub(crate) send: Vec<Packet>,
    /// If true, send an ARP request.
    pub(crate) send_request: bool,
    /// A timer to schedule: its expiry time and generation.
    pub(crate) timer: Option<(u64, u32)>,
    /// Packets that cannot be delivered: host unreachable.
    pub(crate) unreachable: Vec<Packet>,
}

impl NeighbourEntry {
    /// Returns true if a packet can be sent immediately without changing the entry's state, which
    /// is the common case. Sending to a reachable neighbour uses the cached header and does not
    /// mark the entry as used.
    pub(crate) fn is_usable(&mut self, now_ns: u64) -> bool {
        if self.state == State::Reachable {
            return true;
        }
        self.used_ns = now_ns;
        matches!(self.state, State::Delay | State::Probe)
    }

    /// Handles an outgoing packet after [`NeighbourEntry::is_usable`] returned false.
    pub(crate) fn send(&mut self, packet: Packet, now_ns: u64) -> NeighbourActions {
        let mut actions = NeighbourActions::default();
        match self.state {
            State::Stale => {
                self.state = State::Delay;
                actions.timer = self.timer(now_ns + DELAY_NS);
                actions.send.push(packet);
            }
            State::Unknown | State::Failed => {
                self.state = State::Incomplete;
                self.probes = 1;
                actions.send_request = true;
                actions.timer = self.timer(now_ns + RETRANSMIT_NS);
                self.waiting.push(packet);
            }
            State::Incomplete => {
                if self.waiting.len() == WAITING_MAX {
                    self.waiting.remove(0);
                }
                self.waiting.push(packet);
            }
            State::Reachable | State::Delay | State::Probe => actions.send.push(packet),
        }
        actions
    }

    /// Handles the entry's timer (`neigh_timer_handler`).
    pub(crate) fn on_timer(&mut self, now_ns: u64, reachable_ns: u64) -> NeighbourActions {
        let mut actions = NeighbourActions::default();
        match self.state {
            State::Reachable if now_ns < self.confirmed_ns + reachable_ns => {
                actions.timer = self.timer(self.confirmed_ns + reachable_ns);
            }
            State::Reachable if now_ns <= self.used_ns + DELAY_NS => {
                self.state = State::Delay;
                actions.timer = self.timer(now_ns + DELAY_NS);
            }
            State::Reachable => self.state = State::Stale,
            State::Delay if now_ns <= self.confirmed_ns + DELAY_NS => {
                self.state = State::Reachable;
                actions.timer = self.timer(self.confirmed_ns + reachable_ns);
            }
            State::Delay => {
                self.state = State::Probe;
                self.probes = 1;
                actions.send_request = true;
                actions.timer = self.timer(now_ns + RETRANSMIT_NS);
            }
            State::Probe | State::Incomplete if self.probes < PROBES => {
                self.probes += 1;
                actions.send_request = true;
                actions.timer = self.timer(now_ns + RETRANSMIT_NS);
            }
            State::Probe | State::Incomplete => {
                self.state = State::Failed;
                actions.unreachable = std::mem::take(&mut self.waiting);
            }
            State::Unknown | State::Stale | State::Failed => {}
        }
        actions
    }

    /// Handles an ARP reply from the neighbour.
    pub(crate) fn on_reply(&mut self, now_ns: u64, reachable_ns: u64) -> NeighbourActions {
        self.state = State::Reachable;
        self.confirmed_ns = now_ns;
        NeighbourActions {
            send: std::mem::take(&mut self.waiting),
            timer: self.timer(now_ns + reachable_ns),
            ..NeighbourActions::default()
        }
    }

    /// Handles an ARP request from the neighbour. It provides the neighbour's address but does not
    /// confirm reachability.
    pub(crate) fn on_request(&mut self) -> NeighbourActions {
        if matches!(self.state, State::Unknown | State::Incomplete | State::Failed) {
            self.state = State::Stale;
            self.generation += 1;
        }
        NeighbourActions { send: std::mem::take(&mut self.waiting), ..NeighbourActions::default() }
    }

    fn timer(&mut self, at_ns: u64) -> Option<(u64, u32)> {
        self.generation += 1;
        Some((at_ns, self.generation))
    }
}

/// Returns how long an entry stays reachable. The value is random per host and changes every 300 s
/// (`neigh_rand_reach_time`).
pub(crate) fn reachable_ns(random: u64, now_ns: u64) -> u64 {
    let sample = xxhash_rust::xxh3::xxh3_64_with_seed(
        &(now_ns / RANDOMIZE_INTERVAL_NS).to_le_bytes(),
        random,
    );
    BASE_REACHABLE_NS / 2 + sample % BASE_REACHABLE_NS
}
