//! Remote wakeups: tasks that are woken while their runtime is not running.
//!
//! tokio counts them, but has no notification that works with `block_on`. Reading the counter of every runtime after every
//! event would make the cost of an event grow with the number of hosts. The engine therefore reads the counters that
//! are likely to have changed immediately, and all others before virtual time enters the next millisecond.
//!
//! Not detected: a timer that is reset or first polled on another host than the one that created it.

use super::{Engine, ROOT_HOST};
use crate::control::HostId;
use crate::time::MS;

impl Engine {
    /// Schedules a host at the current instant if one of its tasks was woken from outside its
    /// runtime.
    pub(super) fn collect_wakeup(&mut self, id: HostId) {
        if self.hosts[id].process.as_ref().is_some_and(|process| process.take_remote_wakeup()) {
            self.wake(id, self.now_ns);
        }
    }

    pub(super) fn collect_all_wakeups(&mut self) {
        for id in (0..self.hosts.len() as u32).map(HostId) {
            self.collect_wakeup(id);
        }
    }

    /// Checks for cross-host wakeups after `polled` has run: on all hosts if it runs the root task,
    /// and otherwise only on the root task's host. Other hosts rarely share a channel with each
    /// other.
    pub(super) fn collect_wakeups_after_poll(&mut self, polled: HostId) {
        if polled == ROOT_HOST {
            self.collect_all_wakeups();
        } else {
            self.collect_wakeup(ROOT_HOST);
        }
    }

    /// Checks all hosts for cross-host wakeups before virtual time enters the next millisecond, so
    /// that no such wakeup is delayed by more than 1 ms.
    pub(super) fn collect_wakeups_before_advancing(&mut self) {
        if self.queue.next_ns().is_none_or(|at_ns| at_ns / MS > self.now_ns / MS) {
            self.collect_all_wakeups();
        }
    }

    /// Wakes the tasks that wait on a shared network stack. A waker does not identify its host, so
    /// after each wakeup all hosts that share the stack are checked for ready tasks.
    pub(super) fn wake_members(&mut self, id: HostId) {
        let mut wakers = std::mem::take(&mut self.hosts[id].wakers);
        for waker in wakers.drain(..) {
            waker.wake();
            self.collect_wakeup(id);
            for index in 0..self.hosts[id].members.len() {
                self.collect_wakeup(self.hosts[id].members[index]);
            }
        }
        self.hosts[id].wakers = wakers; // reuse the allocation
    }
}
