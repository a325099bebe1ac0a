//! Syscalls that report or limit CPU time.

use super::memory::GuestMemory;
use super::time::write_optional;
use crate::clock::cpu_time::{CpuScope, TICK_NS};
use crate::processes::{ProcessId, ThreadId};
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::tracee::Syscall;

pub(super) fn times(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    sandbox.clock.charge_syscall_read();
    let process = sandbox.scheduler[thread].process;
    let own = sandbox.clock.cpu_time(CpuScope::Process(process));
    let ticks = [own.ticks(), sandbox.scheduler.children_cpu_time(process).ticks()];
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

/// Emulates `RLIMIT_CPU`, which the kernel would apply to real CPU time.
pub(super) fn rlimit(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let memory = GuestMemory::of(sandbox, thread);
    let (pid, new, old) = match call.number {
        libc::SYS_prlimit64 => (call.int(0), call.args[2], call.args[3]),
        libc::SYS_getrlimit => (0, 0, call.args[1]),
        _ => (0, call.args[1], 0),
    };
    if new == 0 && old == 0 && call.number != libc::SYS_prlimit64 {
        return Err(fail(libc::EFAULT));
    }
    let process = find_process(sandbox, thread, pid).ok_or(fail(libc::ESRCH))?;
    let old_limits_s = sandbox.processes[process].cpu_limits_s;
    if new != 0 {
        let [soft_s, hard_s] = memory.read_words(new)?;
        if soft_s > hard_s {
            return Err(fail(libc::EINVAL));
        } else if hard_s > old_limits_s[1] {
            return Err(fail(libc::EPERM)); // a container lacks `CAP_SYS_RESOURCE`
        }
        sandbox.set_cpu_limits(process, [soft_s, hard_s]);
    }
    write_optional(memory, old, &old_limits_s)?;
    Ok(SyscallResult::Return(0))
}

/// Returns the process with a pid of the sandbox's namespace, or the thread's own for 0.
pub(super) fn find_process(sandbox: &Sandbox, thread: ThreadId, pid: i32) -> Option<ProcessId> {
    match pid {
        0 => Some(sandbox.scheduler[thread].process),
        _ => sandbox.processes.with_inner_pid(pid).filter(|id| sandbox.processes[*id].is_alive()),
    }
}
