//! The run record as invariants receive it.

use std::any::Any;
use std::cell::RefCell;
use std::ops::Deref;
use std::rc::Rc;

use squall_record::{RequestRecord, RunRecord};

/// A run record with a cache, so that several invariants can share an expensive computation.
pub struct CheckedRun<'a> {
    record: &'a RunRecord,
    is_ignored: &'a dyn Fn(&RequestRecord) -> bool,
    /// Each entry is a `(K, Rc<V>)`.
    cache: RefCell<Vec<Box<dyn Any>>>,
}

impl<'a> CheckedRun<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        Self { record, is_ignored: &|_| false, cache: RefCell::default() }
    }

    /// Sets which failed requests are not a sign of an outage.
    pub fn ignoring(self, is_ignored: &'a dyn Fn(&RequestRecord) -> bool) -> Self {
        Self { is_ignored, ..self }
    }

    /// Returns true if the request's status is in its client's `ignore_status`.
    pub fn is_ignored(&self, request: &RequestRecord) -> bool {
        (self.is_ignored)(request)
    }

    /// Returns the cached `V` for `key`, and calls `compute` if there is none.
    pub fn cached<K, V>(&self, key: &K, compute: impl FnOnce() -> V) -> Rc<V>
    where
        K: Clone + PartialEq + 'static,
        V: 'static,
    {
        let found = self.cache.borrow().iter().find_map(|entry| {
            let (known, value) = entry.downcast_ref::<(K, Rc<V>)>()?;
            (known == key).then(|| Rc::clone(value))
        });
        found.unwrap_or_else(|| {
            let value = Rc::new(compute());
            self.cache.borrow_mut().push(Box::new((key.clone(), Rc::clone(&value))));
            value
        })
    }
}

impl Deref for CheckedRun<'_> {
    type Target = RunRecord;

    fn deref(&self) -> &RunRecord {
        self.record
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::record;

    #[test]
    fn cached_value_is_computed_once_per_key_and_type() {
        let record = record(Vec::new());
        let run = CheckedRun::new(&record);
        assert_eq!(*run.cached(&"a", || 1), 1);
        assert_eq!(*run.cached(&"a", || 2), 1);
        assert_eq!(*run.cached(&"b", || 3), 3);
        assert_eq!(*run.cached(&"a", || 'x'), 'x');
    }
}
