//! Blocking and waking guest threads.

use std::collections::BTreeSet;
use std::os::fd::OwnedFd;

use rustix::event::epoll;

use super::Scheduler;
use super::thread::{GuestThread, ThreadStatus};
use crate::clock::GuestClock;
use crate::files::ids::FileId;
use crate::poller::EventSource;
use crate::processes::{ProcessId, Processes, ThreadId};
use crate::{sys, tracee};

/// The default delay of a timeout on Linux (PR_SET_TIMERSLACK(2const)). Timerfds have none.
const TIMER_SLACK_NS: u64 = 50_000;
/// The slack in a Go program. Its timers have a resolution of 1 ms, and its runtime polls with
/// `usleep(20)` until they fire. With Linux's slack, etcd makes 40% more intercepted syscalls.
const GO_TIMER_SLACK_NS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FutexKey {
    Private(ProcessId, u64),
    /// A process-shared futex, identified by file and offset.
    Shared(FileId, u64),
}

pub(crate) struct FutexWait {
    pub(crate) key: FutexKey,
    pub(crate) address: u64,
    /// Only a wake-up whose bitset intersects this one ends the wait.
    pub(crate) bitset: u32,
}

/// The conditions that a blocked thread waits for. Any one of them wakes it.
#[derive(Default)]
pub(crate) struct ThreadWait {
    /// Our duplicates of the guest's fds, each with the events to wait for.
    pub(crate) files: Vec<(OwnedFd, epoll::EventFlags)>,
    /// Whether the thread waits for events of its `last_epoll`.
    pub(crate) for_epoll: bool,
    /// Deadline on the guest's monotonic clock, in nanoseconds.
    pub(crate) until_ns: Option<u64>,
    pub(crate) futex: Option<Box<FutexWait>>,
    /// If the thread is waiting for a file lock, the scheduler's run counter (`Scheduler::runs`) when
    /// the wait began.
    pub(crate) lock_since: Option<u64>,
    /// Likewise, if it is waiting for a semaphore or a message queue.
    pub(crate) ipc_since: Option<u64>,
    pub(crate) for_child: bool,
    /// The temporary signal mask during the wait, as with `ppoll` or `sigsuspend`.
    pub(crate) mask: Option<u64>,
    /// Combined mask of the signalfds (signalfd(2)) among the awaited fds, or the set of
    /// `rt_sigtimedwait`.
    pub(crate) signalfd_mask: u64,
    /// Whether the kernel has already executed the syscall, so that it must be restarted on
    /// wake-up.
    pub(crate) needs_restart: bool,
    /// Whether signals stay pending until the wait is over.
    pub(crate) is_uninterruptible: bool,
}

impl<C> Scheduler<C> {
    pub(crate) fn block_thread(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        thread: ThreadId,
        mut wait: ThreadWait,
    ) {
        let slack_ns =
            if wait.is_uninterruptible { 0 } else { self.timer_slack_ns(processes, thread) };
        wait.until_ns = wait.until_ns.map(|until_ns| until_ns.saturating_add(slack_ns));
        self.suspend_search(thread);
        for (file, events) in &wait.files {
            // Files that epoll rejects are always ready, so no thread blocks on them.
            let _ = self.poller.watch(file, EventSource::WaitedFd(thread), *events);
        }
        if let Some(futex) = &wait.futex {
            self.futexes.entry(futex.key).or_default().push_back(thread);
        }
        let process = self.threads[thread].process;
        // A signal may have arrived before the thread blocked.
        let is_unchecked = std::mem::take(&mut self.threads[thread].has_unchecked_signal);
        let reads_signals = wait.signalfd_mask != 0 && !wait.needs_restart;
        let may_be_signalled = is_unchecked || wait.mask.is_some() || reads_signals;
        self.threads[thread].wait = wait;
        self.threads[thread].status = ThreadStatus::Blocked;
        if may_be_signalled {
            self.check_pending_signals(processes, clock, process);
        }
    }

    /// Returns the delay of the timeout of a thread's pending syscall.
    fn timer_slack_ns(&self, processes: &Processes, thread: ThreadId) -> u64 {
        // The Go runtime preempts goroutines with SIGURG, on an alternate stack.
        let (_, flags) = processes[self.threads[thread].process].action(libc::SIGURG);
        let is_go = flags & libc::SA_ONSTACK as u64 != 0;
        let call = self.threads[thread].registers.syscall();
        let is_shortest_timer = call.number == libc::SYS_epoll_pwait && call.args[3] == 1;
        if is_go && !is_shortest_timer { GO_TIMER_SLACK_NS } else { TIMER_SLACK_NS }
    }

    /// Unregisters and returns a thread's wait conditions.
    pub(crate) fn stop_waiting(&mut self, thread: ThreadId) -> ThreadWait {
        let wait = std::mem::take(&mut self.threads[thread].wait);
        (self.threads[thread].fifo_open, self.threads[thread].retried_syscall) = (None, None);
        self.jobs.retain(|(other, _)| *other != thread);
        wait.files.iter().for_each(|(file, _)| self.poller.unwatch(file));
        if let Some(futex) = &wait.futex {
            self.remove_futex_waiter(futex.key, thread);
        }
        wait
    }

    fn remove_futex_waiter(&mut self, futex: FutexKey, thread: ThreadId) {
        if let Some(queue) = self.futexes.get_mut(&futex) {
            queue.retain(|other| *other != thread);
            if queue.is_empty() {
                self.futexes.remove(&futex);
            }
        }
    }

    /// Marks a thread runnable and appends it to the run queue, unless it is the current thread.
    pub(crate) fn enqueue(&mut self, thread: ThreadId) {
        self.threads[thread].status = ThreadStatus::Ready;
        self.run_queue.push(thread);
    }

    /// Wakes a blocked thread so that its syscall is handled again.
    pub(super) fn make_ready(&mut self, thread: ThreadId) {
        if self.stop_waiting(thread).needs_restart {
            self.restart_syscall(thread);
        }
        self.enqueue(thread);
    }

    /// Wakes a blocked thread and completes its syscall with `value`.
    pub(super) fn complete_syscall(&mut self, processes: &Processes, thread: ThreadId, value: i64) {
        self.stop_waiting(thread);
        self.emulate_return(processes, thread, value);
        let waited = &mut self.threads[thread];
        (waited.call, waited.decided, waited.written) = (None, None, None);
        (waited.exit_hook, waited.until_ns) = (None, None);
        self.enqueue(thread);
    }

    /// Returns our duplicate of an epoll fd, if the thread last blocked on that instance.
    pub(crate) fn last_epoll(
        &self,
        processes: &Processes,
        thread: ThreadId,
        fd: i32,
    ) -> Option<&OwnedFd> {
        let file = self.threads[thread].last_epoll.as_ref();
        file.filter(|file| sys::is_same_file(processes[self.threads[thread].process].pid, fd, file))
    }

    /// Replaces the epoll instance that is watched for a thread. Unlike with other files, a guest
    /// does not notice that it stays open.
    pub(crate) fn set_last_epoll(&mut self, thread: ThreadId, file: Option<OwnedFd>) {
        if let Some(file) = &file {
            let _ = self.poller.watch(file, EventSource::GuestEpoll(thread), epoll::EventFlags::IN); // see `block_thread`
        }
        if let Some(previous) = std::mem::replace(&mut self.threads[thread].last_epoll, file) {
            self.poller.unwatch(previous);
        }
    }

    /// Wakes up to `count` futex waiters in FIFO order, and returns how many were woken.
    pub(crate) fn wake_futex(&mut self, futex: FutexKey, count: usize) -> i64 {
        self.wake_futex_bitset(futex, count, u32::MAX)
    }

    /// Like [`Self::wake_futex`], but skips the waiters whose bitset is disjoint from `bitset`.
    pub(crate) fn wake_futex_bitset(&mut self, futex: FutexKey, count: usize, bitset: u32) -> i64 {
        let waiters = self.futex_waiters(futex, count, bitset);
        for thread in &waiters {
            self.threads[*thread].is_woken = true;
            self.make_ready(*thread);
        }
        waiters.len() as i64
    }

    /// Moves up to `count` waiters to the futex `to` at `address`, and returns how many were moved.
    pub(crate) fn requeue_futex(
        &mut self,
        from: FutexKey,
        (address, to): (u64, FutexKey),
        count: usize,
    ) -> i64 {
        let waiters = self.futex_waiters(from, count, u32::MAX);
        for thread in &waiters {
            self.remove_futex_waiter(from, *thread);
            self.futexes.entry(to).or_default().push_back(*thread);
            if let Some(futex) = &mut self.threads[*thread].wait.futex {
                (futex.key, futex.address) = (to, address);
            }
        }
        waiters.len() as i64
    }

    fn futex_waiters(&self, futex: FutexKey, count: usize, bitset: u32) -> Vec<ThreadId> {
        let matches = |thread: &ThreadId| {
            self.threads[*thread]
                .wait
                .futex
                .as_ref()
                .is_some_and(|futex| futex.bitset & bitset != 0)
        };
        let queue = self.futexes.get(&futex).into_iter().flatten();
        queue.copied().filter(matches).take(count).collect()
    }

    /// Returns true if any thread is waiting on the futex.
    pub(crate) fn has_futex_waiters(&self, futex: FutexKey) -> bool {
        self.futexes.contains_key(&futex)
    }

    /// Wakes one waiter of each robust futex that the kernel has marked `FUTEX_OWNER_DIED`
    /// (get_robust_list(2)).
    pub(super) fn wake_robust_futex_waiters(&mut self) {
        let has_dead_owner = |thread: &ThreadId| {
            let GuestThread { tid, wait, .. } = &self.threads[*thread];
            let word = wait.futex.as_ref().and_then(|futex| tracee::read_u32(*tid, futex.address));
            word.is_some_and(|word| word & libc::FUTEX_OWNER_DIED != 0)
        };
        let queues = self.futexes.iter();
        let orphaned = queues.filter(|(_, queue)| queue.front().is_some_and(has_dead_owner));
        let orphaned: Vec<FutexKey> = orphaned.map(|(futex, _)| *futex).collect();
        for futex in orphaned {
            self.wake_futex(futex, 1);
        }
    }

    /// Wakes threads whose deadline has passed, and fires expired timers. Returns true if any timer
    /// fired. Call this directly after [`Self::wake_just_polled`].
    pub(crate) fn expire(&mut self, processes: &Processes, clock: &GuestClock) -> bool {
        let now_ns = clock.now_ns;
        let is_due = |due_ns: Option<u64>| due_ns.is_some_and(|due_ns| due_ns <= now_ns);
        for thread in self.live_threads.clone() {
            let waiting = &self.threads[thread];
            if let ThreadStatus::Preempted(until_ns) = waiting.status
                && until_ns <= now_ns
            {
                self.enqueue(thread);
                continue;
            }
            if waiting.status != ThreadStatus::Blocked || !is_due(waiting.wait.until_ns) {
                continue;
            }
            match waiting.written {
                None => {
                    if waiting.wait.for_epoll || !waiting.wait.files.is_empty() {
                        self.known_readiness.insert(thread, false);
                    }
                    self.make_ready(thread);
                }
                // The write timed out (`SO_SNDTIMEO`).
                Some(0) => self.complete_syscall(processes, thread, -i64::from(libc::EAGAIN)),
                Some(written) => self.complete_syscall(processes, thread, written as i64),
            }
        }
        self.fire_timers(processes, clock)
    }

    /// Returns the blocked threads for which `since` has a value, in ascending order of that value.
    pub(super) fn waiters(&self, since: fn(&ThreadWait) -> Option<u64>) -> Vec<ThreadId> {
        let waiting = self.live_threads.iter().filter_map(|thread| {
            let GuestThread { status, wait, .. } = &self.threads[*thread];
            (*status == ThreadStatus::Blocked).then_some((since(wait)?, *thread))
        });
        let mut waiting = Vec::from_iter(waiting);
        waiting.sort_unstable();
        waiting.into_iter().map(|(_, thread)| thread).collect()
    }

    /// Returns the next time at which [`Self::expire`] has work to do.
    pub(crate) fn next_due_ns(&self, clock: &GuestClock) -> Option<u64> {
        let waits =
            self.live_threads.iter().filter_map(|thread| match self.threads[*thread].status {
                ThreadStatus::Preempted(until_ns) => Some(until_ns),
                _ => self.threads[*thread].wait.until_ns,
            });
        waits.chain(self.next_timer_ns(clock)).min()
    }

    /// Returns whether an fd is ready, if the thread has just been woken by one or by its timeout.
    pub(crate) fn take_known_readiness(&mut self, thread: ThreadId) -> Option<bool> {
        // Another thread may have reused the fd number during the wait.
        let has_same_fds = self.last_threads.get(&self.threads[thread].process) == Some(&thread);
        self.known_readiness.remove(&thread).filter(|_| has_same_fds)
    }

    /// Wakes and returns the threads whose fds were ready in a poll.
    pub(crate) fn wake_ready_files(&mut self) -> BTreeSet<ThreadId> {
        let mut pending = self.poller.pending();
        let mut threads = std::mem::take(&mut pending.waited_fds);
        threads.retain(|thread| !self.threads[*thread].wait.files.is_empty());
        let epolls = std::mem::take(&mut pending.guest_epolls).into_iter();
        threads.extend(epolls.filter(|thread| self.threads[*thread].wait.for_epoll));
        drop(pending);
        threads.iter().for_each(|thread| self.make_ready(*thread));
        threads
    }

    /// Like [`Self::wake_ready_files`], if all events are from a poll that has just been made.
    pub(crate) fn wake_just_polled(&mut self) {
        let woken = self.wake_ready_files();
        self.known_readiness = woken.into_iter().map(|thread| (thread, true)).collect();
    }
}
