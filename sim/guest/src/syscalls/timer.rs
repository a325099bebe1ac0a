//! Syscalls for interval timers, POSIX timers and timerfd.

use super::time::ns;
use crate::clock::S;
use crate::processes::ThreadId;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::scheduler::timer::{ITIMER, SignalTimer, TimerSchedule};
use crate::sysno;
use crate::tracee::{self, Syscall};

/// Handles `alarm`, `setitimer` and `getitimer` for `ITIMER_REAL`. The CPU-time timers never fire.
pub(super) fn itimer(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let (tid, process) = (sandbox.scheduler[thread].tid, sandbox.scheduler[thread].process);
    let is_alarm = call.number == sysno::SYS_alarm;
    let is_read = call.number == libc::SYS_getitimer;
    let place = call.args[if is_read { 1 } else { 2 }];
    if !is_alarm && call.int(0) != libc::ITIMER_REAL {
        tracee::write_words(tid, place, &[0; 4]);
        return SyscallResult::Return(0);
    }
    let now_ns = sandbox.clock.now_ns;
    let alarm = sandbox.scheduler.timers().alarm((process, ITIMER));
    let old = alarm.map(|alarm| alarm.schedule).unwrap_or_default();
    let left_ns = old.left_ns(now_ns);
    // The two buffers may alias, so read the new value before writing the old one.
    let [interval_s, interval_us, wait_s, wait_us] =
        if is_alarm { [0, 0, call.args[0], 0] } else { tracee::read_words(tid, call.args[1]) };
    if !is_alarm {
        let times = [old.interval_ns, left_ns].map(|ns| [ns / S, ns % S / 1_000]);
        tracee::write_words(tid, place, times.as_flattened());
        if is_read {
            return SyscallResult::Return(0);
        }
    }
    let wait_ns = ns([wait_s, wait_us], 1_000);
    let alarm = SignalTimer {
        schedule: TimerSchedule {
            due_ns: (wait_ns > 0).then_some(now_ns.saturating_add(wait_ns)),
            interval_ns: ns([interval_s, interval_us], 1_000),
        },
        signal: libc::SIGALRM,
        ..SignalTimer::default()
    };
    sandbox.scheduler.timers().set_alarm((process, ITIMER), alarm);
    SyscallResult::Return(if is_alarm {
        // Round to seconds, but never down to zero.
        ((left_ns + S / 2) / S).max((left_ns > 0).into()) as i64
    } else {
        0
    })
}

/// Writes a timer's current setting to the guest. Returns the new schedule if the syscall sets one.
fn swap_schedule(
    sandbox: &Sandbox,
    thread: ThreadId,
    call: &Syscall,
    (old, is_set): (TimerSchedule, bool),
) -> Option<TimerSchedule> {
    let tid = sandbox.scheduler[thread].tid;
    let now_ns = sandbox.clock.now_ns;
    let place = call.args[if is_set { 3 } else { 1 }];
    // The two buffers may alias, so read the new value before writing the old one.
    let new = is_set.then(|| tracee::read_words(tid, call.args[2]));
    let times = [old.interval_ns, old.left_ns(now_ns)].map(|ns| [ns / S, ns % S]);
    tracee::write_words(tid, place, times.as_flattened());
    let [interval_s, interval_ns, value_s, value_ns] = new?;
    let value_ns = ns([value_s, value_ns], 1);
    // Infer the clock from the magnitude: realtime values are far larger than monotonic ones.
    let calendar_ns = sandbox.clock.read_ns(libc::CLOCK_REALTIME);
    let from_ns = if call.int(1) & libc::TIMER_ABSTIME == 0 {
        0
    } else if value_ns > calendar_ns / 2 {
        calendar_ns
    } else {
        now_ns
    };
    let wait_ns = value_ns.saturating_sub(from_ns);
    Some(TimerSchedule {
        due_ns: (value_ns > 0).then_some(now_ns.saturating_add(wait_ns)),
        interval_ns: ns([interval_s, interval_ns], 1),
    })
}

/// Emulates a timerfd with an eventfd that we write to on expiry.
pub(super) fn timerfd_create(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> SyscallResult {
    let flags = call.args[1];
    sandbox
        .scheduler
        .modify_syscall(thread, |call| *call = Syscall::new(libc::SYS_eventfd2, [0, flags]));
    // Some programs create a new timerfd for each wait.
    let count = sandbox.scheduler.timers().timerfd_count();
    if count >= 16 && count.is_power_of_two() {
        sandbox.scheduler.forget_closed_timers(&sandbox.processes);
    }
    SyscallResult::PassThroughThen(Box::new(|sandbox, thread, result| {
        let process = &sandbox.processes[sandbox.scheduler[thread].process];
        sandbox.scheduler.timers().add_timerfd(process, result as i32)?;
        None
    }))
}

pub(super) fn timerfd_settime(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> HandlerResult {
    let pid = sandbox.process(thread).pid;
    let index = sandbox.scheduler.timers().find_timerfd(pid, call.int(0));
    let index = index.ok_or_else(|| fail(libc::EINVAL))?;
    let is_set = call.number == libc::SYS_timerfd_settime;
    let old = sandbox.scheduler.timers().timerfd_schedule(index);
    if let Some(new) = swap_schedule(sandbox, thread, call, (old, is_set)) {
        sandbox.scheduler.timers().set_timerfd(index, new);
    }
    Ok(SyscallResult::Return(0))
}

/// Handles `timer_create`. Timers on CPU-time clocks never fire.
pub(super) fn create(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (tid, process) = (sandbox.scheduler[thread].tid, sandbox.scheduler[thread].process);
    let number =
        (0..i32::MAX).find(|number| sandbox.scheduler.timers().alarm((process, *number)).is_none());
    let number = number.ok_or_else(|| fail(libc::EAGAIN))?;
    let mut alarm =
        SignalTimer { signal: libc::SIGALRM, value: number as u64, ..SignalTimer::default() };
    if call.args[1] != 0 {
        // struct sigevent: value, signal number, notification method, and an optional tid.
        let [value, how, target] = tracee::read_words(tid, call.args[1]);
        alarm.value = value;
        alarm.signal = how as i32;
        match (how >> 32) as i32 {
            libc::SIGEV_SIGNAL => {}
            libc::SIGEV_THREAD_ID => {
                let thread = sandbox.scheduler.outer_tid(process, target as i32);
                alarm.thread = Some(thread.ok_or_else(|| fail(libc::EINVAL))?);
            }
            _ => alarm.signal = 0,
        }
    }
    if let libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID = call.int(0) {
        alarm.signal = 0;
    }
    sandbox.scheduler.timers().set_alarm((process, number), alarm);
    tracee::write(tid, call.args[2], &number.to_ne_bytes());
    Ok(SyscallResult::Return(0))
}

/// Handles `timer_settime`, `timer_gettime`, `timer_delete` and `timer_getoverrun`. No signal is
/// ever skipped, so the overrun count is 0.
pub(super) fn settime(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let name = (sandbox.scheduler[thread].process, call.int(0));
    let Some(alarm) = sandbox.scheduler.timers().alarm(name).filter(|_| name.1 != ITIMER) else {
        return fail(libc::EINVAL);
    };
    match call.number {
        libc::SYS_timer_getoverrun => {}
        libc::SYS_timer_delete => sandbox.scheduler.timers().remove_alarm(name),
        number => {
            let is_set = number == libc::SYS_timer_settime;
            let new = swap_schedule(sandbox, thread, call, (alarm.schedule, is_set));
            if let Some(schedule) = new {
                sandbox.scheduler.timers().set_alarm(name, SignalTimer { schedule, ..alarm });
            }
        }
    }
    SyscallResult::Return(0)
}
