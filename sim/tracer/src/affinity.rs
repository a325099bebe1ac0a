//! Pins a simulation thread and its guests to one CPU. Only one of them runs at a time, and
//! cross-CPU wakeups are several times slower.

use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, bind, socket_with};
use rustix::process::TimeStampCounterReadability::{RaiseSIGSEGV, Readable};
use rustix::process::set_time_stamp_counter_readability;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// A CPU reserved for this simulation until drop. The reservation is an abstract socket name, which
/// the kernel releases when the process exits.
pub struct ReservedCpu(#[allow(dead_code)] Option<OwnedFd>);

impl ReservedCpu {
    /// Pins this thread and its future children to a free CPU. If none is free, the affinity is
    /// unchanged.
    pub fn reserve() -> Self {
        let allowed = sched_getaffinity(None).unwrap_or_default();
        let mut cores = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
        Self(cores.find_map(|core| {
            let claim = claim(core)?;
            let mut own = CpuSet::new();
            own.set(core);
            let _ = sched_setaffinity(None, &own); // only an optimization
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

/// Guard that makes `rdtsc` trap on this thread, as it does in guests. Otherwise the kernel
/// rewrites a control register on each switch to and from a guest, which in a VM costs as much as
/// the rest of a ptrace stop.
///
/// Only Squall's own code may run under the guard. It reads clocks through libc, which the engine
/// interposes.
pub struct TscTrapGuard(());

impl TscTrapGuard {
    pub fn acquire() -> Self {
        let _ = set_time_stamp_counter_readability(RaiseSIGSEGV); // only an optimization
        Self(())
    }
}

impl Drop for TscTrapGuard {
    fn drop(&mut self) {
        let _ = set_time_stamp_counter_readability(Readable);
    }
}
