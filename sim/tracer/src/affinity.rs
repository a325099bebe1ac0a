//! Pins a simulation thread and its guests to one CPU. Only one of them runs at a time, and
//! cross-CPU wakeups are several times slower.

use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, bind, socket_with};
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// A CPU reserved for this simulation until drop. The reservation is an abstract socket name, which
/// the kernel releases when the process exits.
pub struct ReservedCpu(#[allow(dead_code)] Option<OwnedFd>);

impl ReservedCpu {
    /// Pins this thread and its future children to a free CPU. If none is free, the affinity is
    /// unchanged.
    pub fn reserve() -> Self {
        let allowed = sched_getaffinity(None).unwrap_or_default();
        // Reservations are invisible to other network namespaces. Starting at the CPU that the
        // scheduler chose prevents the simulations in all containers from selecting CPU 0.
        let current = sched_getcpu().min(CpuSet::MAX_CPU);
        let cores = (current..CpuSet::MAX_CPU).chain(0..current);
        let mut cores = cores.filter(|core| allowed.is_set(*core));
        Self(cores.find_map(|core| {
            let socket = reserve_core(core)?;
            let mut cpus = CpuSet::new();
            cpus.set(core);
            let _ = sched_setaffinity(None, &cpus); // only an optimization
            Some(socket)
        }))
    }
}

fn reserve_core(core: usize) -> Option<OwnedFd> {
    let name = SocketAddrUnix::new_abstract_name(format!("squall-core-{core}").as_bytes()).ok()?;
    let flags = SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None).ok()?;
    bind(&socket, &name).ok()?;
    Some(socket)
}
