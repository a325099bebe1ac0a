//! What threads wait for.

use std::collections::BTreeSet;
use std::os::fd::OwnedFd;

use rustix::event::epoll;

use super::{GuestMachine, GuestThread, ProcessId, ThreadId, ThreadStatus};
use crate::calls::HAS_DIED;
use crate::sockets::news::events;
use crate::tracee;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FutexKey {
    Private(ProcessId, u64),
    /// The inode of memory that several processes share, and its place there.
    Shared(u64, u64),
}

/// What ends the wait of a thread; the first of these does.
#[derive(Default)]
pub(crate) struct ThreadWait {
    /// Copies of descriptors, with the events that end it.
    pub(crate) files: Vec<(OwnedFd, epoll::EventFlags)>,
    /// That time, on the monotonic clock.
    pub(crate) until_ns: Option<u64>,
    pub(crate) futex: Option<FutexKey>,
    /// A file lock, for which it has waited since so many runs of threads.
    pub(crate) lock_since: Option<u64>,
    pub(crate) for_child: bool,
    /// The signals that are blocked while it lasts, if others than before.
    pub(crate) mask: Option<u64>,
    /// The signals that one of the descriptors (signalfd(2)) reads.
    pub(crate) reads_signals: u64,
    /// The kernel has tried the call; it must be made again.
    pub(crate) is_tried: bool,
}

impl GuestMachine {
    pub(super) fn wait(&mut self, thread: ThreadId, wait: ThreadWait) {
        self.put_off(thread);
        for (file, events) in &wait.files {
            let data = epoll::EventData::new_u64(thread as u64);
            // What cannot be polled is always ready, and nobody waits for that.
            let _ = epoll::add(&self.waits, file, data, *events);
        }
        if let Some(futex) = wait.futex {
            self.futexes.entry(futex).or_default().push_back(thread);
        }
        let process = self.threads[thread].process;
        // Something may have come while it was not waiting yet.
        let is_unheard = std::mem::take(&mut self.threads[thread].is_unheard);
        let reads_signals = wait.reads_signals != 0 && !wait.is_tried;
        let may_be_signalled = is_unheard || wait.mask.is_some() || reads_signals;
        self.threads[thread].wait = wait;
        self.threads[thread].status = ThreadStatus::Waits;
        if may_be_signalled {
            self.signalled(process);
        }
    }

    /// Takes what a thread waits for away.
    pub(super) fn stop_waiting(&mut self, thread: ThreadId) -> ThreadWait {
        let wait = std::mem::take(&mut self.threads[thread].wait);
        self.jobs.retain(|(other, _)| *other != thread);
        for (file, _) in &wait.files {
            // The guest has the same file open, so that closing our copy would not be enough.
            let _ = epoll::delete(&self.waits, file);
        }
        if let Some(futex) = wait.futex
            && let Some(queue) = self.futexes.get_mut(&futex)
        {
            queue.retain(|other| *other != thread);
            if queue.is_empty() {
                self.futexes.remove(&futex);
            }
        }
        wait
    }

    /// A thread can go on: it keeps its turn, or waits for one.
    pub(super) fn enqueue(&mut self, thread: ThreadId) {
        self.threads[thread].status = ThreadStatus::Ready;
        if self.current != Some(thread) && !self.ready.contains(&thread) {
            self.ready.push_back(thread);
        }
    }

    /// A thread looks at its call again.
    pub(super) fn make_ready(&mut self, thread: ThreadId) {
        if self.stop_waiting(thread).is_tried {
            self.make_again(thread);
        }
        self.enqueue(thread);
    }

    /// A thread's wait is over, and this is the result of its call.
    pub(super) fn end_call(&mut self, thread: ThreadId, value: i64) {
        self.stop_waiting(thread);
        self.answer(thread, value);
        let waited = &mut self.threads[thread];
        (waited.call, waited.decided, waited.written) = (None, None, None);
        waited.until_ns = None;
        self.enqueue(thread);
    }

    pub(super) fn wake_polled(&mut self) {
        let ready = events(&self.waits);
        let threads: BTreeSet<u64> = ready.iter().map(|event| event.data.u64()).collect();
        for thread in threads.into_iter().map(|thread| thread as ThreadId) {
            if self.threads[thread].status == ThreadStatus::Waits {
                self.make_ready(thread);
            }
        }
    }

    /// Wakes up to `count` threads, in the order in which they came.
    pub(crate) fn wake_futex(&mut self, futex: FutexKey, count: usize) -> i64 {
        let mut woken = 0;
        while (woken as usize) < count
            && let Some(thread) = self.futexes.get(&futex).and_then(|queue| queue.front().copied())
        {
            self.threads[thread].is_woken = true;
            self.make_ready(thread);
            woken += 1;
        }
        woken
    }

    /// Whether anybody waits for a futex.
    pub(crate) fn awaited(&self, futex: FutexKey) -> bool {
        self.futexes.contains_key(&futex)
    }

    /// The kernel marks the locks that a thread held when it ended (get_robust_list(2)). Who waits for one gets it.
    pub(super) fn wake_heirs(&mut self) {
        let is_left = |thread: &ThreadId| {
            let GuestThread { tid, registers, .. } = &self.threads[*thread];
            tracee::read_u32(*tid, registers.rdi).is_some_and(|word| word & HAS_DIED != 0)
        };
        let queues = self.futexes.iter();
        let left = queues.filter(|(_, queue)| queue.front().is_some_and(is_left));
        let left: Vec<FutexKey> = left.map(|(futex, _)| *futex).collect();
        for futex in left {
            self.wake_futex(futex, 1);
        }
    }

    /// Ends all waits whose time has come, and lets timers fire.
    pub(super) fn expire(&mut self) {
        let now_ns = self.clock.now_ns;
        let is_due = |due_ns: Option<u64>| due_ns.is_some_and(|due_ns| due_ns <= now_ns);
        for thread in self.living.clone() {
            let waiting = &self.threads[thread];
            if let ThreadStatus::Aside(until_ns) = waiting.status
                && until_ns <= now_ns
            {
                self.enqueue(thread);
                continue;
            }
            if waiting.status != ThreadStatus::Waits || !is_due(waiting.wait.until_ns) {
                continue;
            }
            match waiting.written {
                None => self.make_ready(thread),
                // There was no room for the rest in time (`SO_SNDTIMEO`).
                Some(0) => self.end_call(thread, -i64::from(libc::EAGAIN)),
                Some(written) => self.end_call(thread, written as i64),
            }
        }
        self.fire_timers();
    }

    /// The next moment at which [`GuestMachine::expire`] has something to do.
    pub(super) fn next_due_ns(&self) -> Option<u64> {
        let waits = self.living.iter().filter_map(|thread| match self.threads[*thread].status {
            ThreadStatus::Aside(until_ns) => Some(until_ns),
            _ => self.threads[*thread].wait.until_ns,
        });
        waits.chain(self.next_timer_ns()).min()
    }
}
