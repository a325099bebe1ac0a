//! A guest's timers: timerfds, and timers that raise a signal.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs;
use std::os::fd::OwnedFd;

use super::Scheduler;
use crate::clock::GuestClock;
use crate::poller::is_ready;
use crate::proc;
use crate::processes::{GuestProcess, ProcessId, Processes};
use crate::sys::{self, is_same_file};

#[derive(Default)]
pub(crate) struct Timers {
    /// Emulated timerfds, in creation order.
    fds: Vec<TimerFd>,
    /// Signal timers, keyed by process and timer ID.
    alarms: BTreeMap<(ProcessId, i32), SignalTimer>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TimerSchedule {
    pub(crate) due_ns: Option<u64>,
    /// Repeat interval in nanoseconds, or 0 for a one-shot timer.
    pub(crate) interval_ns: u64,
}

impl TimerSchedule {
    pub(crate) fn left_ns(self, now_ns: u64) -> u64 {
        let left_ns = self.due_ns.map(|due_ns| due_ns.saturating_sub(now_ns));
        left_ns.unwrap_or(0)
    }

    /// Returns the number of expirations up to `now_ns`, and advances the timer to its next expiry.
    fn take_expirations(&mut self, now_ns: u64) -> u64 {
        let Some(due_ns) = self.due_ns.filter(|due_ns| *due_ns <= now_ns) else {
            return 0;
        };
        let late = (now_ns - due_ns).checked_div(self.interval_ns);
        let count = late.unwrap_or(0) + 1;
        self.due_ns = late.map(|_| due_ns + count * self.interval_ns);
        count
    }
}

/// An emulated timerfd (timerfd_create(2)), backed by an eventfd.
struct TimerFd {
    /// The kernel's `eventfd-id`, which is the same in every process that holds the fd. It is only
    /// compared for equality, and the kernel cannot reuse it while `file` is open.
    number: u64,
    file: OwnedFd,
    schedule: TimerSchedule,
    /// Number of times the timer has fired since the guest last read it.
    unread: u32,
}

/// Returns the `eventfd-id` of an fd, which identifies an eventfd across processes. `process` may
/// be `self`.
fn eventfd_id(process: impl Display, descriptor: impl Display) -> Option<u64> {
    let about = proc::fdinfo(process, descriptor);
    proc::field(&about, "eventfd-id:")?.parse().ok()
}

/// Returns the IDs of all eventfds that a process has open.
fn eventfds(pid: i32) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten();
    files.flatten().filter_map(move |file| {
        let is_one =
            fs::read_link(file.path()).is_ok_and(|to| to.ends_with("anon_inode:[eventfd]"));
        is_one.then(|| eventfd_id(pid, file.file_name().display()))?
    })
}

/// Timer ID of a process's single setitimer(2) timer. IDs from timer_create(2) start at 0.
pub(crate) const ITIMER: i32 = -1;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SignalTimer {
    pub(crate) schedule: TimerSchedule,
    /// The signal to raise, or 0 for none.
    pub(crate) signal: i32,
    /// The target thread for `SIGEV_THREAD_ID`, as a tid in the simulator's PID namespace.
    pub(crate) thread: Option<i32>,
    /// The `sigev_value` delivered with the signal.
    pub(crate) value: u64,
}

impl Timers {
    /// Registers the eventfd that a process has created in place of a timerfd.
    pub(crate) fn add_timerfd(&mut self, process: &GuestProcess, fd: i32) -> Option<()> {
        let (file, number) = (process.dup_fd(fd)?, eventfd_id(process.pid, fd)?);
        self.fds.push(TimerFd { number, file, schedule: TimerSchedule::default(), unread: 0 });
        Some(())
    }

    /// Returns the index of the emulated timerfd behind a guest fd. Tries `kcmp` first: reading
    /// fdinfo is much slower, and some programs call this thousands of times per second.
    pub(crate) fn find_timerfd(&self, pid: i32, descriptor: i32) -> Option<usize> {
        let mut timers = self.fds.iter();
        let same = timers.position(|timer| is_same_file(pid, descriptor, &timer.file));
        same.or_else(|| {
            let number = eventfd_id(pid, descriptor)?;
            self.fds.iter().position(|timer| timer.number == number)
        })
    }

    pub(crate) fn timerfd_count(&self) -> usize {
        self.fds.len()
    }

    pub(crate) fn timerfd_schedule(&self, index: usize) -> TimerSchedule {
        self.fds[index].schedule
    }

    /// Sets a timerfd, which discards its unread expirations.
    pub(crate) fn set_timerfd(&mut self, index: usize, schedule: TimerSchedule) {
        let timer = &mut self.fds[index];
        if is_ready(&timer.file) {
            let _ = rustix::io::read(&timer.file, &mut [0_u8; 8]);
        }
        timer.schedule = schedule;
    }

    pub(crate) fn alarm(&self, id: (ProcessId, i32)) -> Option<SignalTimer> {
        self.alarms.get(&id).copied()
    }

    pub(crate) fn set_alarm(&mut self, id: (ProcessId, i32), alarm: SignalTimer) {
        self.alarms.insert(id, alarm);
    }

    pub(crate) fn remove_alarm(&mut self, id: (ProcessId, i32)) {
        self.alarms.remove(&id);
    }

    /// Removes the signal timers of a process, except the one with the ID `kept`.
    pub(crate) fn remove_alarms(&mut self, process: ProcessId, kept: Option<i32>) {
        self.alarms.retain(|(owner, id), _| *owner != process || Some(*id) == kept);
    }
}

impl<C> Scheduler<C> {
    /// Fires all expired timers. Returns true if there were any.
    pub(super) fn fire_timers(&mut self, processes: &Processes, clock: &GuestClock) -> bool {
        if self.next_timer_ns().is_none_or(|due_ns| due_ns > clock.now_ns) {
            return false;
        }
        let now_ns = clock.now_ns;
        let mut may_be_closed = false;
        for timer in &mut self.timers.fds {
            if let count @ 1.. = timer.schedule.take_expirations(now_ns) {
                timer.unread = if is_ready(&timer.file) { timer.unread + 1 } else { 0 };
                may_be_closed |= timer.unread.is_power_of_two();
                // The write fails only if the eventfd counter is about to overflow.
                let _ = rustix::io::write(&timer.file, &count.to_ne_bytes());
            }
        }
        if may_be_closed {
            self.forget_closed_timers(processes);
        }
        let mut fired = Vec::new();
        for (name, alarm) in &mut self.timers.alarms {
            if alarm.schedule.take_expirations(now_ns) > 0 {
                fired.push((*name, *alarm));
            }
        }
        for ((process, number), alarm) in fired {
            match (number, alarm.signal) {
                (ITIMER, signal) => self.send_signal(processes, clock, process, signal),
                (_, 0) => {}
                (number, _) => self.queue_timer_signal(processes, clock, process, number, alarm),
            }
        }
        true
    }

    /// Drops timerfds that no process has open. `close` is not intercepted, so they would otherwise
    /// fire forever.
    pub(crate) fn forget_closed_timers(&mut self, processes: &Processes) {
        let open: BTreeSet<u64> = processes.live().flat_map(|own| eventfds(own.pid)).collect();
        self.timers.fds.retain(|timer| open.contains(&timer.number));
    }

    /// Queues the signal of a timer_create(2) timer, with its ID and value in `siginfo_t`
    /// (sigaction(2)).
    fn queue_timer_signal(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        process: ProcessId,
        number: i32,
        alarm: SignalTimer,
    ) {
        let mut about = [0_u32; 32];
        let code = libc::SI_TIMER as u32;
        (about[0], about[2], about[4]) = (alarm.signal as u32, code, number as u32);
        (about[6], about[7]) = (alarm.value as u32, (alarm.value >> 32) as u32);
        sys::signal::queue(processes[process].pid, alarm.thread, alarm.signal, &about);
        self.check_pending_signals(processes, clock, process);
    }

    pub(super) fn next_timer_ns(&self) -> Option<u64> {
        let timers = self.timers.fds.iter().map(|timer| timer.schedule);
        let alarms = self.timers.alarms.values().map(|alarm| alarm.schedule);
        let due = timers.chain(alarms).filter_map(|schedule| schedule.due_ns);
        due.min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timer_counts_one_expiration_per_elapsed_interval() {
        let mut once = TimerSchedule { due_ns: Some(10), interval_ns: 0 };
        assert_eq!([9, 10, 99].map(|now_ns| once.take_expirations(now_ns)), [0, 1, 0]);
        let mut often = TimerSchedule { due_ns: Some(10), interval_ns: 5 };
        assert_eq!([9, 10, 26, 29].map(|now_ns| often.take_expirations(now_ns)), [0, 1, 3, 0]);
        assert_eq!(often.left_ns(29), 1);
    }
}
