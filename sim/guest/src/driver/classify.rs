//! Separates the ptrace stops that are part of the simulation from those that only observe a guest.
//!
//! Which stops of the second kind occur depends on the local machine, on wall-clock time and on the
//! scenario's faults. They therefore take no virtual time, are not traced and do not switch threads.

use super::failpoint::observe_stop;
use super::mmap::handle_memory_syscall;
use super::pty;
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::scheduler::thread::ThreadStatus;
use crate::syscalls::changes::track_change;
use crate::syscalls::cost::{update_write_budget, writes_to_file};
use crate::syscalls::sync::sync_write_target;
use crate::syscalls::write_errors::udp_socket_with_error;
use crate::syscalls::{self, Action, Mode, Operation};
use crate::tracee::{self, Registers, Syscall, ThreadStop};

pub(super) enum StopClass {
    /// The stop needs no further handling.
    Ignored,
    /// The seccomp stop of a syscall that is only observed.
    Observed(Registers),
    /// The stop takes virtual time. A seccomp stop has registers, and is a scheduling point.
    Simulated(Option<Registers>),
}

/// Runs the checks that apply to stops of every class. Returns true if one has killed or delayed
/// the thread. Failpoints come last, because they need the final result of a live thread.
pub(super) fn check_stop(sandbox: &mut Sandbox, thread: ThreadId, stop: ThreadStop) -> bool {
    if stop == ThreadStop::Syscall {
        pty::observe_syscall_stop(sandbox, thread);
    }
    // The watchdog rarely samples a thread that makes many transparent stops.
    if matches!(stop, ThreadStop::Syscall | ThreadStop::Signal(_)) {
        sandbox.sample_memory(Some(thread));
        if sandbox.scheduler[thread].status() == ThreadStatus::Dead {
            return true;
        }
    }
    if stop == ThreadStop::Syscall
        && sandbox.limits.counts_writes()
        && is_entering_write(sandbox.scheduler[thread].tid)
        && sandbox.limits.count_write()
    {
        sandbox.check_kernel_buffers(thread);
        if sandbox.scheduler[thread].status() == ThreadStatus::Dead {
            return true;
        }
    }
    let must_compute = super::log_write::observe_exit(sandbox, thread, stop);
    observe_stop(sandbox, thread, stop) || must_compute
}

/// Returns true at the entry of a syscall that can add data to a pipe or socket.
fn is_entering_write(tid: i32) -> bool {
    tracee::registers(tid).is_ok_and(|regs| {
        let number = regs.syscall().number;
        regs.is_at_entry()
            && (matches!(syscalls::row(number).operation, Operation::Write | Operation::Send)
                || matches!(number, libc::SYS_vmsplice | libc::SYS_tee))
    })
}

pub(super) fn classify_stop(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    stop: ThreadStop,
) -> StopClass {
    match stop {
        ThreadStop::Other => StopClass::Ignored,
        ThreadStop::Seccomp => match tracee::registers(sandbox.scheduler[thread].tid) {
            Ok(regs) if filter_action(&regs.syscall()) != Action::Intercept => {
                StopClass::Observed(regs)
            }
            // The remainder of a blocked write is not a new syscall.
            _ if sandbox.scheduler[thread].written.is_some() => StopClass::Ignored,
            entry => StopClass::Simulated(entry.ok()),
        },
        ThreadStop::Syscall if sandbox.needs_syscall_stops(thread) => StopClass::Simulated(None),
        ThreadStop::Syscall => classify_transparent_stop(sandbox, thread),
        _ => StopClass::Simulated(None),
    }
}

/// Classifies a syscall stop that is part of the simulation only at the entry of some writes.
fn classify_transparent_stop(sandbox: &mut Sandbox, thread: ThreadId) -> StopClass {
    let process = sandbox.scheduler[thread].process;
    if sandbox.files.may_have_sync_fd(process) {
        sandbox.files.count_sync_fd_stop(&sandbox.processes, process);
    } else if !sandbox.scheduler[thread].write_budget.is_active()
        && !sandbox.sockets.has_udp_error()
    {
        return StopClass::Ignored;
    }
    let Ok(regs) = tracee::registers(sandbox.scheduler[thread].tid) else {
        return StopClass::Ignored;
    };
    if is_intercepted_now(sandbox, thread, &regs) {
        return StopClass::Simulated(None);
    }
    if sandbox.scheduler[thread].write_budget.is_active() && regs.is_at_entry() {
        update_write_budget(sandbox, thread, &regs.syscall());
    }
    StopClass::Ignored
}

/// Handles a [`StopClass::Observed`], and returns the result of `handle_stop`.
pub(super) fn observe_syscall(sandbox: &mut Sandbox, thread: ThreadId, entry: &Registers) -> bool {
    let call = entry.syscall();
    let row = syscalls::row(call.number);
    if account_syscall(sandbox, thread, &call) {
        return true;
    }
    if row.operation == Operation::Map {
        return handle_memory_syscall(sandbox, thread, entry);
    }
    super::unsupported::reject_syscall(sandbox, thread, entry);
    if sandbox.files.tracks_changes() && row.operation == Operation::Write {
        sandbox.clock.read_back();
        track_change(sandbox, thread, &call);
    }
    super::log_write::observe_entry(sandbox, thread, &call);
    sandbox.resume_transparently(thread);
    false
}

/// Records the kernel buffer that a syscall creates, whether it is observed or
/// intercepted. Returns true if the thread was killed for exceeding a limit.
pub(super) fn account_syscall(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    if let Operation::CreateBuffer(condition) = syscalls::row(call.number).operation
        && condition.holds(call)
        && sandbox.limits.count_buffer()
    {
        sandbox.check_kernel_buffers(thread);
    }
    sandbox.scheduler[thread].status() == ThreadStatus::Dead
}

/// Returns the registers at a syscall-entry stop for which [`is_intercepted_now`] holds.
pub(super) fn intercepted_entry(
    sandbox: &Sandbox,
    thread: ThreadId,
    stop: ThreadStop,
) -> Option<Registers> {
    if stop != ThreadStop::Syscall || sandbox.scheduler[thread].exit_hook.is_some() {
        return None;
    }
    let registers = tracee::registers(sandbox.scheduler[thread].tid).ok()?;
    is_intercepted_now(sandbox, thread, &registers).then_some(registers)
}

/// Returns true at the entry of a syscall that is intercepted only because of a mode that the
/// seccomp filter does not include.
pub(super) fn is_intercepted_now(
    sandbox: &Sandbox,
    thread: ThreadId,
    registers: &Registers,
) -> bool {
    let call = registers.syscall();
    let is_active = |mode| match mode {
        Mode::DiskFault => sandbox.files.has_disk_fault(),
        Mode::ProcessLimit => {
            sandbox.limits.is_at_process_limit(&sandbox.scheduler, &sandbox.processes)
        }
        Mode::SyncFd => sync_write_target(sandbox, thread, &call).is_some(),
        Mode::UdpError => udp_socket_with_error(sandbox, thread, &call).is_some(),
        Mode::FileWrites => {
            sandbox.scheduler[thread].write_budget.is_active()
                && writes_to_file(sandbox, thread, &call)
        }
        Mode::CodePatching => mode.is_in_filter(),
    };
    registers.is_at_entry()
        && filter_action(&call) != Action::Intercept
        && syscalls::row(call.number).action(&call, is_active) == Action::Intercept
}

fn filter_action(call: &Syscall) -> Action {
    syscalls::row(call.number).action(call, Mode::is_in_filter)
}
