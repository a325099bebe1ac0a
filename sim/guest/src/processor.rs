//! One processor for whoever simulates and its guests: only one of them runs at a time, and to wake somebody on another
//! processor takes several times as long.

use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, bind, socket_with};
use rustix::process::TimeStampCounterReadability::{RaiseSIGSEGV, Readable};
use rustix::process::set_time_stamp_counter_readability;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// A processor that no other simulation has chosen, for as long as this is there. The name of a socket says so, since the
/// kernel forgets it with the process.
pub(crate) struct ReservedProcessor(#[allow(dead_code)] Option<OwnedFd>);

impl ReservedProcessor {
    /// Keeps this thread, and all that it will start, on one processor. If all are taken, the kernel decides.
    pub(crate) fn take() -> Self {
        let allowed = sched_getaffinity(None).unwrap_or_default();
        let mut cores = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
        Self(cores.find_map(|core| {
            let claim = claim(core)?;
            let mut own = CpuSet::new();
            own.set(core);
            let _ = sched_setaffinity(None, &own); // it only runs faster by that
            Some(claim)
        }))
    }
}

fn claim(core: usize) -> Option<OwnedFd> {
    let name = SocketAddrUnix::new_abstract_name(format!("squall-core-{core}").as_bytes()).ok()?;
    let flags = SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None).ok()?;
    bind(&socket, &name).ok()?;
    Some(socket)
}

/// Has `rdtsc` fault on this thread as it does in guests, for as long as this is there. Otherwise the kernel changes a register of the
/// processor on the way to a guest and on the way back, and in a virtual machine that takes as long as all the rest of a stop.
///
/// Only code of ours may run meanwhile: it reads clocks through libc, where the engine answers.
pub(crate) struct SameCounterMode(());

impl SameCounterMode {
    pub(crate) fn new() -> Self {
        let _ = set_time_stamp_counter_readability(RaiseSIGSEGV); // it only runs faster by that
        Self(())
    }
}

impl Drop for SameCounterMode {
    fn drop(&mut self) {
        let _ = set_time_stamp_counter_readability(Readable);
    }
}
