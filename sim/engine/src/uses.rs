//! When a host was last of use to others, so that nobody takes a fault for survived that befell a host which nobody
//! needed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rustc_hash::FxHashMap;
use squall_host::Mutex;

use crate::HostId;
use crate::kernel::packet::{ArpOperation, Packet, PacketBody};
use crate::kernel::ports::EPHEMERAL;

/// Answers from here are not a sign of work: everybody asks for names.
const NAMES_PORT: u16 = 53;

/// When somebody else last spoke to a host, in nanoseconds since the run began; 0 for never.
#[derive(Debug, Default)]
pub(crate) struct UseTimes {
    asked_ns: AtomicU64,
    answered_ns: AtomicU64,
    was_server: AtomicBool,
}

/// The uses of all hosts. Looked up, never iterated.
#[derive(Clone, Debug, Default)]
pub(crate) struct AllUses(Arc<Mutex<FxHashMap<HostId, Arc<UseTimes>>>>);

/// When others last had something to say to a host; `None` for never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HostUse {
    /// They asked for a connection, or sent something to one of its ports.
    pub asked: Option<Duration>,
    /// They sent something over a connection that it had asked for: an answer, or what it follows.
    pub answered: Option<Duration>,
    /// Whether it had listened on a port when a process of it ended.
    pub was_server: bool,
}

impl AllUses {
    pub(crate) fn of(&self, host: HostId) -> Arc<UseTimes> {
        self.0.lock().entry(host).or_default().clone()
    }
}

impl UseTimes {
    /// A packet is sent to this host by another.
    pub(crate) fn note(&self, packet: &Packet, now_ns: u64) {
        let says_something = match &packet.body {
            // Who is not there is asked for nothing else.
            PacketBody::Arp(arp) => *arp == ArpOperation::Request,
            PacketBody::Udp(_) => true,
            PacketBody::Tcp(segment) => {
                let flags = segment.flags;
                (flags.syn && !flags.ack) || !segment.data.is_empty()
            }
        };
        if !says_something {
            return;
        }
        if !EPHEMERAL.contains(&packet.target.port()) {
            self.asked_ns.store(now_ns, Ordering::Relaxed);
        } else if packet.source.port() != NAMES_PORT {
            self.answered_ns.store(now_ns, Ordering::Relaxed);
        }
    }

    pub(crate) fn server_ended(&self) {
        self.was_server.store(true, Ordering::Relaxed);
    }

    pub(crate) fn last(&self) -> HostUse {
        let time = |ns: &AtomicU64| match ns.load(Ordering::Relaxed) {
            0 => None,
            ns => Some(Duration::from_nanos(ns)),
        };
        let was_server = self.was_server.load(Ordering::Relaxed);
        HostUse { asked: time(&self.asked_ns), answered: time(&self.answered_ns), was_server }
    }
}
