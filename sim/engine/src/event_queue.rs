//! A priority queue of events, ordered by due time and then by insertion order.
//!
//! Out of scope: cancellation. The caller ignores stale events when they are popped.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use slab::Slab;

#[derive(Debug)]
pub(crate) struct EventQueue<T> {
    /// The rank of each event, with its index in `events`. Small entries make heap operations
    /// faster. A rank has the due time in its upper half and a sequence number in its lower half, so
    /// that it can be compared without a branch.
    heap: BinaryHeap<Reverse<(u128, usize)>>,
    events: Slab<T>,
    next_sequence: u64,
}

impl<T> EventQueue<T> {
    pub(crate) fn schedule(&mut self, at_ns: u64, event: T) {
        let rank = u128::from(at_ns) << 64 | u128::from(self.next_sequence);
        self.next_sequence += 1;
        self.heap.push(Reverse((rank, self.events.insert(event))));
    }

    /// Returns the earliest event and its due time without removing it.
    pub(crate) fn peek(&self) -> Option<(u64, &T)> {
        let Reverse((rank, index)) = *self.heap.peek()?;
        Some(((rank >> 64) as u64, &self.events[index]))
    }

    pub(crate) fn next_ns(&self) -> Option<u64> {
        self.peek().map(|(at_ns, _)| at_ns)
    }

    pub(crate) fn pop(&mut self) -> Option<(u64, T)> {
        let Reverse((rank, index)) = self.heap.pop()?;
        Some(((rank >> 64) as u64, self.events.remove(index)))
    }

    pub(crate) fn pop_due(&mut self, now_ns: u64) -> Option<T> {
        self.next_ns().filter(|at_ns| *at_ns <= now_ns)?;
        self.pop().map(|(_, event)| event)
    }
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self { heap: BinaryHeap::new(), events: Slab::new(), next_sequence: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_pop_by_time_then_insertion_order() {
        let mut queue = EventQueue::default();
        for (at_ns, name) in [(20, 1), (10, 2), (20, 3), (30, 4)] {
            queue.schedule(at_ns, name);
        }
        assert_eq!(queue.next_ns(), Some(10));
        let due: Vec<i32> = std::iter::from_fn(|| queue.pop_due(20)).collect();
        assert_eq!(due, [2, 1, 3]);
        assert_eq!(queue.peek(), Some((30, &4)));
    }
}
