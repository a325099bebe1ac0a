//! Reports syscalls and log lines to an [`EventObserver`](crate::events::EventObserver), and blocks
//! threads at failpoints.
//!
//! While the observer is active, threads stop at the entry and exit of every syscall. These stops
//! take no virtual time, are not traced and do not switch threads, so the guest behaves the same
//! until a failpoint fires.

use futures::future::join_all;
use squall_fault::failpoint::{SyscallClass, SyscallEdge};

use super::sleep::RESTART_RESULTS;
use crate::events::{EventHold, GuestEvent, SyscallEvent};
use crate::processes::ThreadId;
use crate::sandbox::failpoint::EnteredSyscall;
use crate::sandbox::{CompletionHook, Sandbox, SyscallResult};
use crate::scheduler::wait::ThreadWait;
use crate::syscalls::{Operation, SyscallBuffers, events, row};
use crate::tracee::{self, Registers, Syscall, ThreadStop};

/// Starts or stops observing. Called before each batch.
pub(super) fn update_observation(sandbox: &mut Sandbox) {
    let state = &mut sandbox.failpoints;
    let is_active = state.observer.as_ref().is_some_and(|observer| observer.is_active());
    state.is_observing = is_active || state.observer.as_ref().is_some_and(|it| it.needs_writes());
    let log = sandbox.output.log();
    if is_active != log.is_capturing() {
        state.entered.clear();
        log.pipes.iter_mut().for_each(|pipe| pipe.captured = is_active.then(Vec::new));
    }
    let needs_lines = is_active && state.observer.as_ref().is_some_and(|it| it.has_log_failpoint());
    sandbox.output.capture_commands(needs_lines);
}

/// Reports the events at a ptrace stop. Returns true if a failpoint has blocked the thread.
pub(super) fn observe_stop(sandbox: &mut Sandbox, thread: ThreadId, stop: ThreadStop) -> bool {
    if !sandbox.failpoints.is_observing || stop != ThreadStop::Syscall {
        return false;
    }
    let tid = sandbox.scheduler[thread].tid;
    let Ok(registers) = tracee::registers(tid) else { return false };
    if !registers.is_at_entry() {
        let wait = observe_exit(sandbox, thread, &registers);
        return wait.map(|wait| sandbox.block(thread, wait)).is_some();
    }
    let Some(wait) = observe_entry(sandbox, thread, &registers) else { return false };
    sandbox.block(thread, wait);
    tracee::restart_syscall(tid, &registers); // blocking may have injected a syscall
    true
}

fn observe_entry(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    registers: &Registers,
) -> Option<ThreadWait> {
    let call = registers.syscall();
    if let Some(previous) = sandbox.failpoints.entered.get(&thread) {
        if (previous.call.number, previous.call.args) == (call.number, call.args) {
            return None; // the syscall was restarted
        }
        // A syscall that the simulator completed may have had no exit stop.
        if let Some(wait) = observe_result(sandbox, thread, 0) {
            return Some(wait);
        }
    }
    let event = events::decode(sandbox, thread, &call);
    let before = event.as_ref().map(|event| GuestEvent::Syscall(SyscallEdge::Before, event));
    let holds = before.map(|event| sandbox.failpoints.observe(event)).unwrap_or_default();
    if event.is_some() || row(call.number).operation == Operation::Write {
        let entered = EnteredSyscall { call, pc: registers.pc(), event };
        sandbox.failpoints.entered.insert(thread, entered);
    }
    hold(sandbox, thread, call, holds)
}

fn observe_exit(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    registers: &Registers,
) -> Option<ThreadWait> {
    let result = registers.result();
    let is_rewound = sandbox.failpoints.entered.get(&thread)?.pc != registers.pc();
    if is_rewound || RESTART_RESULTS.contains(&result) {
        return None;
    }
    let Some(hook) = sandbox.scheduler[thread].exit_hook.take() else {
        return observe_result(sandbox, thread, result);
    };
    // If the hook blocks the thread, the syscall is not complete yet.
    sandbox.scheduler[thread].exit_hook = Some(Box::new(move |sandbox, thread, result| {
        hook(sandbox, thread, result).or_else(|| observe_result(sandbox, thread, result))
    }));
    None
}

/// Reports the completion of the thread's syscall, or the log lines that it wrote.
fn observe_result(sandbox: &mut Sandbox, thread: ThreadId, result: i64) -> Option<ThreadWait> {
    let EnteredSyscall { call, event, .. } = sandbox.failpoints.entered.remove(&thread)?;
    if let Some(SyscallEvent::File(SyscallClass::Write, path)) = &event
        && let Some(observer) = &sandbox.failpoints.observer
        && let Ok(length @ 1..) = usize::try_from(result)
    {
        let tid = sandbox.scheduler[thread].tid;
        let buffers = || SyscallBuffers::from_syscall(tid, &call);
        observer
            .observe_write(path, &|| buffers().map_or_else(Vec::new, |it| it.read(tid, length)));
    }
    let holds = match event {
        Some(_) if result < 0 => return None,
        Some(event) => sandbox.failpoints.observe(GuestEvent::Syscall(SyscallEdge::After, &event)),
        // Forwarding the log here moves its lines within the trace, which changes the trace hash.
        None if !sandbox.output.log().is_capturing() => return None,
        None => {
            let command_id = sandbox.process(thread).command_id;
            let lines = sandbox.output.take_captured(command_id);
            lines.iter().flat_map(|it| sandbox.failpoints.observe(GuestEvent::Line(it))).collect()
        }
    };
    hold(sandbox, thread, call, holds)
}

/// Returns the wait of a thread that has triggered failpoints, if it has.
fn hold(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: Syscall,
    holds: Vec<EventHold>,
) -> Option<ThreadWait> {
    if holds.is_empty() {
        return None;
    }
    sandbox.scheduler.trace(&sandbox.processes, thread, &"reached a failpoint");
    sandbox.failpoints.held.insert(thread, call);
    let (stalls, freezes): (Vec<_>, Vec<_>) = holds.into_iter().partition(|it| it.is_thread_only);
    sandbox.failpoints.freezes.extend(freezes.into_iter().map(|hold| hold.release));
    let job = async move {
        join_all(stalls.into_iter().map(|hold| hold.release)).await;
        Box::new(|sandbox: &mut Sandbox, thread: ThreadId| {
            sandbox.scheduler[thread].clear_deadline();
            SyscallResult::Retry // it has no pending syscall, so its next step resumes it
        }) as CompletionHook
    };
    sandbox.scheduler.add_job(thread, Box::pin(job));
    Some(ThreadWait::default())
}
