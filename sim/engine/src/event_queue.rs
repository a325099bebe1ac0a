//! A priority queue of events, ordered by due time and then by insertion order.
//!
//! Out of scope: cancellation. The caller ignores stale events when they are popped.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

#[derive(Debug)]
pub(crate) struct EventQueue<T> {
    queue: BinaryHeap<QueuedEvent<T>>,
    next: u64,
}

#[derive(Debug)]
struct QueuedEvent<T> {
    at_ns: u64,
    sequence: u64,
    what: T,
}

impl<T> EventQueue<T> {
    pub(crate) fn schedule(&mut self, at_ns: u64, what: T) {
        let sequence = self.next;
        self.next += 1;
        self.queue.push(QueuedEvent { at_ns, sequence, what });
    }

    /// Returns the earliest event and its due time without removing it.
    pub(crate) fn peek(&self) -> Option<(u64, &T)> {
        self.queue.peek().map(|due| (due.at_ns, &due.what))
    }

    pub(crate) fn next_ns(&self) -> Option<u64> {
        self.queue.peek().map(|due| due.at_ns)
    }

    pub(crate) fn pop(&mut self) -> Option<(u64, T)> {
        self.queue.pop().map(|due| (due.at_ns, due.what))
    }

    pub(crate) fn pop_due(&mut self, now_ns: u64) -> Option<T> {
        let is_due = self.next_ns().is_some_and(|at_ns| at_ns <= now_ns);
        is_due.then(|| self.pop())?.map(|(_, what)| what)
    }
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self { queue: BinaryHeap::new(), next: 0 }
    }
}

impl<T> QueuedEvent<T> {
    /// Returns the sort key as a single integer, which can be compared without a branch.
    fn rank(&self) -> u128 {
        u128::from(self.at_ns) << 64 | u128::from(self.sequence)
    }
}

impl<T> Ord for QueuedEvent<T> {
    /// Reverses the order, because `BinaryHeap` is a max-heap.
    fn cmp(&self, other: &Self) -> Ordering {
        other.rank().cmp(&self.rank())
    }
}

impl<T> PartialOrd for QueuedEvent<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for QueuedEvent<T> {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}

impl<T> Eq for QueuedEvent<T> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_pop_by_time_then_insertion_order() {
        let mut agenda = EventQueue::default();
        for (at_ns, name) in [(20, 1), (10, 2), (20, 3), (30, 4)] {
            agenda.schedule(at_ns, name);
        }
        assert_eq!(agenda.next_ns(), Some(10));
        let due: Vec<i32> = std::iter::from_fn(|| agenda.pop_due(20)).collect();
        assert_eq!(due, [2, 1, 3]);
        assert_eq!(agenda.peek(), Some((30, &4)));
    }
}
