//! Syscalls that report CPU time.

use super::memory::GuestMemory;
use super::time::write_optional;
use crate::clock::cpu_time::{CpuScope, TICK_NS};
use crate::processes::{ProcessId, ThreadId};
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::tracee::Syscall;

pub(super) fn times(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    sandbox.clock.charge_syscall_read();
    let process = sandbox.scheduler[thread].process;
    let time = sandbox.clock.cpu_time(CpuScope::Process(process));
    let ticks = [time.ticks(), sandbox.scheduler.children_cpu_time(process).ticks()];
    write_optional(GuestMemory::of(sandbox, thread), call.args[0], ticks.as_flattened())?;
    Ok(SyscallResult::Return((sandbox.clock.now_ns / TICK_NS) as i64))
}

pub(super) fn getrusage(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    sandbox.clock.charge_syscall_read();
    let process = sandbox.scheduler[thread].process;
    let time = match call.int(0) {
        libc::RUSAGE_SELF => sandbox.clock.cpu_time(CpuScope::Process(process)),
        libc::RUSAGE_THREAD => sandbox.clock.cpu_time(CpuScope::Thread(thread)),
        libc::RUSAGE_CHILDREN => sandbox.scheduler.children_cpu_time(process),
        _ => return Err(fail(libc::EINVAL)),
    };
    GuestMemory::of(sandbox, thread).write_words(call.args[1], &time.rusage())?;
    Ok(SyscallResult::Return(0))
}

/// Returns the process with a pid of the sandbox's namespace, or the thread's own for 0.
pub(super) fn find_process(sandbox: &Sandbox, thread: ThreadId, pid: i32) -> Option<ProcessId> {
    match pid {
        0 => Some(sandbox.scheduler[thread].process),
        _ => sandbox.processes.with_inner_pid(pid).filter(|id| sandbox.processes[*id].is_alive()),
    }
}
