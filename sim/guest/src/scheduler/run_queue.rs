//! The runnable threads of a sandbox, and their time slices.

use std::collections::VecDeque;

use squall_fault::SeededRandom;

use super::thread::{GuestThread, ThreadStatus};
use crate::processes::ThreadId;

/// Candidates for the maximum time slice, in ptrace stops. The seed picks one, because some races
/// need short slices and others long ones.
const TIME_SLICES: [u64; 3] = [2, 20, 200];

pub(super) struct RunQueue {
    ready: VecDeque<ThreadId>,
    current: Option<ThreadId>,
    /// Ptrace stops left in the time slice of `current`.
    slice_left: u64,
    slice_max: u64,
}

impl RunQueue {
    pub(super) fn new(random: &mut SeededRandom) -> Self {
        let slice_max = random.choose(&TIME_SLICES);
        Self { ready: VecDeque::new(), current: None, slice_left: 0, slice_max }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.current.is_none() && self.ready.is_empty()
    }

    /// Appends a thread, unless it is queued or running.
    pub(super) fn push(&mut self, thread: ThreadId) {
        if self.current != Some(thread) && !self.ready.contains(&thread) {
            self.ready.push_back(thread);
        }
    }

    pub(super) fn remove(&mut self, thread: ThreadId) {
        self.ready.retain(|other| *other != thread);
    }

    pub(super) fn end_time_slice(&mut self) {
        self.slice_left = 0;
    }

    /// Picks the thread to run. The current thread continues until it blocks or uses up its
    /// randomly sized time slice.
    pub(super) fn next_thread<C>(
        &mut self,
        threads: &[GuestThread<C>],
        random: &mut SeededRandom,
    ) -> Option<ThreadId> {
        let last = self.current.take();
        let last = last.filter(|thread| threads[*thread].status == ThreadStatus::Ready);
        if last.is_some() && (self.slice_left > 0 || self.ready.is_empty()) {
            self.slice_left = self.slice_left.saturating_sub(1);
            self.current = last;
            return last;
        }
        self.ready.extend(last);
        self.slice_left = random.between(1, self.slice_max);
        self.ready.retain(|thread| threads[*thread].status == ThreadStatus::Ready);
        // Processes are scheduled round-robin. Within a process the thread is random, since Linux
        // guarantees no order.
        let process = threads[*self.ready.front()?].process;
        let is_in_process = |index: &usize| threads[self.ready[*index]].process == process;
        let index = match Vec::from_iter((0..self.ready.len()).filter(is_in_process))[..] {
            [only] => only,
            ref indices => random.choose(indices),
        };
        self.ready.swap(0, index);
        self.current = self.ready.pop_front();
        self.current
    }
}
