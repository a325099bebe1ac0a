//! A bounded set of the idempotency keys of applied transactions. The oldest key is evicted first.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

/// Idempotency keys of applied transactions. The map is never iterated, and uses a keyed hash
/// because clients choose the keys.
#[derive(Debug)]
pub(crate) struct IdempotencyKeys {
    known: HashMap<Arc<str>, (u64, u64)>,
    order: VecDeque<(Arc<str>, u64)>,
    capacity: usize,
}

impl IdempotencyKeys {
    pub(crate) fn new(most: usize) -> Self {
        Self { known: HashMap::new(), order: VecDeque::new(), capacity: most }
    }

    /// Returns the content hash and log batch of the transaction with this idempotency key.
    pub(crate) fn get(&self, id: &str) -> Option<(u64, u64)> {
        self.known.get(id).copied()
    }

    /// Records a new idempotency key and evicts the oldest if the set is full.
    pub(crate) fn insert(&mut self, id: Arc<str>, hash: u64, batch: u64) {
        if self.known.insert(id.clone(), (hash, batch)).is_some() {
            return;
        }
        self.order.push_back((id, hash));
        while self.order.len() > self.capacity {
            if let Some((oldest, _)) = self.order.pop_front() {
                self.known.remove(&oldest);
            }
        }
    }

    pub(crate) fn in_order(&self) -> impl ExactSizeIterator<Item = &(Arc<str>, u64)> {
        self.order.iter()
    }
}
