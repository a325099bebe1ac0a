//! Socket reads and `epoll_wait`s that do not block, without a ptrace stop.
//!
//! A seccomp filter cannot tell whether a read will block. So once a `syscall` instruction has made
//! several stops that were unnecessary, we replace the instruction before it with a jump to
//! `fast_syscall.s` in `squall-tracer`. That code tries the non-blocking form of the syscall, which
//! the filter allows at its address. If the syscall would block, or the fd is not a socket, it
//! returns to the original instruction, which stops as usual. rr uses a similar technique
//! (O'Callahan et al., "Engineering Record and Replay for Deployability").
//!
//! The original instruction stays in place, so blocked threads, signal frames and stack unwinding
//! are unaffected. The fast path exists only on x86-64.

use std::collections::BTreeMap;

use crate::arch::{HAS_FAST_PATH, patch_syscall_site};
use crate::sandbox::{Sandbox, SyscallResult, ThreadId};
use crate::tracee::Syscall;

/// Number of unnecessary stops after which an instruction is patched. A patch costs about as much.
const STOPS_BEFORE_PATCH: u8 = 16;
/// Maximum number of reads, and of polls, between two ptrace stops. It lets other threads and the
/// network make progress.
const SYSCALLS_PER_STOP: u64 = 32;

/// The number of unnecessary stops of a process, by the address of the `syscall` instruction.
pub(crate) type SyscallSites = BTreeMap<u64, u8>;

impl Sandbox {
    /// Enables the fast path for a thread that is about to be resumed, as far as the handlers
    /// would pass its syscalls through.
    pub(crate) fn publish_fast_path(&mut self, thread: ThreadId) {
        let is_enabled = !self.stops_at_every_syscall(thread);
        let allowed = [self.reads_pass_through(), !self.process(thread).has_signalfd];
        let [reads, polls] = allowed.map(|it| if it && is_enabled { SYSCALLS_PER_STOP } else { 0 });
        self.clock.allow_fast_syscalls(reads, polls);
    }

    /// Returns true if no socket needs emulation for a read without a source address.
    pub(super) fn reads_pass_through(&mut self) -> bool {
        self.request_ns == 0 && !self.sockets.any_needs_read_emulation()
    }

    /// Passes through a syscall that the fast path could have executed.
    pub(super) fn count_unnecessary_stop(&mut self, thread: ThreadId) -> SyscallResult {
        if !HAS_FAST_PATH {
            return SyscallResult::PassThrough;
        }
        let own = &self.threads[thread];
        let (site, number) =
            (own.registers.syscall_address(), own.registers.syscall().number as u32);
        let stops = self.processes[own.process].syscall_sites.entry(site).or_default();
        *stops = stops.saturating_add(1);
        if *stops != STOPS_BEFORE_PATCH {
            return SyscallResult::PassThrough;
        }
        SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, _| {
            patch_syscall_site(sandbox.threads[thread].tid, site, number); // on failure, it keeps stopping
            None
        }))
    }
}

/// Returns true for a read whose arguments the fast path accepts.
pub(super) fn is_plain_read(call: &Syscall) -> bool {
    let has_no_options = call.int(3) == 0 && call.args[4] == 0;
    call.number == libc::SYS_read || call.number == libc::SYS_recvfrom && has_no_options
}
