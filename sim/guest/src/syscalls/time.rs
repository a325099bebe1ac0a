//! Clock and sleep syscalls.

use crate::clock::S;
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult, fail};
use crate::scheduler::syscall::write_ns;
use crate::scheduler::wait::ThreadWait;
use crate::tracee::{self, Syscall};

/// Base virtual time charged for a clock syscall. The charge doubles with each consecutive call, so
/// that busy-waiting on the clock ends quickly.
const CLOCK_READ_NS: u64 = 50;

/// Advances virtual time for a thread that reads the clock.
fn charge_clock_read(sandbox: &mut Sandbox, thread: ThreadId) {
    let looks = &mut sandbox.scheduler[thread].idle_calls;
    *looks += 1;
    let ns = CLOCK_READ_NS << (*looks).min(14);
    sandbox.clock.advance(ns);
}

/// Blocks the thread, or returns `late` if the deadline has already passed.
pub(super) fn block_unless_expired(
    sandbox: &Sandbox,
    wait: ThreadWait,
    late: SyscallResult,
) -> SyscallResult {
    let is_late = |until_ns| until_ns <= sandbox.clock.now_ns;
    if wait.until_ns.is_some_and(is_late) { late } else { SyscallResult::Block(wait) }
}

/// Reads a `timespec` as nanoseconds. Returns `None` for a null pointer.
pub(super) fn read_ns(tid: i32, address: u64) -> Option<u64> {
    let time = (address != 0).then(|| tracee::read_words(tid, address))?;
    Some(ns(time, 1))
}

/// Converts seconds and a fraction in units of `unit_ns` to nanoseconds. Negative times become 0.
pub(super) fn ns([seconds, rest]: [u64; 2], unit_ns: u64) -> u64 {
    if (seconds as i64) < 0 {
        0
    } else {
        seconds.saturating_mul(S).saturating_add(rest.saturating_mul(unit_ns))
    }
}

/// Converts a poll(2) timeout to nanoseconds. A negative timeout is infinite and yields `None`.
pub(super) fn from_ms(time: u64) -> Option<u64> {
    let ms = u64::try_from(time as i32).ok()?;
    Some(ms * 1_000_000)
}

pub(super) fn clock_gettime(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> SyscallResult {
    charge_clock_read(sandbox, thread);
    let now_ns = sandbox.clock.read_ns(call.int(0));
    write_ns(sandbox.scheduler[thread].tid, call.args[1], now_ns, 1);
    SyscallResult::Return(0)
}

pub(super) fn gettimeofday(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> SyscallResult {
    charge_clock_read(sandbox, thread);
    let now_ns = sandbox.clock.read_ns(libc::CLOCK_REALTIME);
    write_ns(sandbox.scheduler[thread].tid, call.args[0], now_ns, 1_000);
    SyscallResult::Return(0)
}

pub(super) fn time(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    charge_clock_read(sandbox, thread);
    let seconds = sandbox.clock.read_ns(libc::CLOCK_REALTIME) / S;
    tracee::write_words(sandbox.scheduler[thread].tid, call.args[0], &[seconds]);
    SyscallResult::Return(seconds as i64)
}

/// Handles `times`: returns the uptime in 10 ms ticks and reports zero CPU time.
pub(super) fn times(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    tracee::write_words(sandbox.scheduler[thread].tid, call.args[0], &[0; 4]);
    SyscallResult::Return((sandbox.clock.now_ns / 10_000_000) as i64)
}

pub(super) fn getrusage(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    tracee::write_words(sandbox.scheduler[thread].tid, call.args[1], &[0; 18]);
    SyscallResult::Return(0)
}

pub(super) fn sleep(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let tid = sandbox.scheduler[thread].tid;
    let is_absolute =
        call.number == libc::SYS_clock_nanosleep && call.int(1) & libc::TIMER_ABSTIME != 0;
    let request = match call.number {
        libc::SYS_nanosleep => call.args[0],
        _ => call.args[2],
    };
    let time = tracee::read_words(tid, request);
    if (time[0] as i64) < 0 || time[1] >= S {
        return fail(libc::EINVAL);
    }
    let time_ns = ns(time, 1);
    let until_ns = if is_absolute {
        sandbox.scheduler.until_clock_ns(&sandbox.clock, thread, call.int(0), time_ns)
    } else {
        sandbox.scheduler.until_ns(&sandbox.clock, thread, time_ns)
    };
    let wait = ThreadWait { until_ns: Some(until_ns), ..ThreadWait::default() };
    block_unless_expired(sandbox, wait, SyscallResult::Return(0))
}
