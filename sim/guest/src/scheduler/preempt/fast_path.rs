//! A heuristic for pages whose writes need not be counted individually.
//!
//! Counting a single write costs one ptrace stop, or four if it cannot be emulated. Leaving its
//! page writable until the thread writes to another page costs two stops for any number of writes.
//! But a loop that writes only to that page would never stop again. So a page is left writable only
//! for instructions that were often followed by a write to another page. If the prediction is
//! wrong, the search misses that loop.

use std::collections::BTreeMap;

use super::mprotect::MemoryRange;
use crate::processes::ProcessId;

/// How often an instruction must be followed by a write to another page before its writes are no
/// longer counted individually. A lower value could skip a small program's loop, whose data page
/// the dynamic linker writes a few times first.
const MIN_OBSERVATIONS: u32 = 6;

#[derive(Default)]
pub(super) struct WritePredictor {
    /// How often threads moved on to another page, keyed by the instruction that first wrote to the
    /// previous page.
    page_changes: BTreeMap<(ProcessId, u64), u32>,
    /// The page of the last write, and the instruction that first wrote to it.
    last: Option<(MemoryRange, (ProcessId, u64))>,
}

impl WritePredictor {
    /// Records that the instruction at `pc` writes to `page`. Returns true if the thread is
    /// expected to move on to another page.
    pub(super) fn record_write(&mut self, process: ProcessId, pc: u64, page: MemoryRange) -> bool {
        if self.last.is_some_and(|(last, _)| last == page) {
            return false;
        }
        if let Some((_, first)) = self.last.replace((page, (process, pc))) {
            *self.page_changes.entry(first).or_default() += 1;
        }
        self.page_changes.get(&(process, pc)).is_some_and(|times| *times >= MIN_OBSERVATIONS)
    }

    /// Ends the current sequence of writes, because a syscall or another thread intervenes.
    pub(super) fn interrupt(&mut self) {
        self.last = None;
    }

    pub(super) fn forget(&mut self, process: ProcessId) {
        self.page_changes.retain(|(other, _), _| *other != process);
    }
}
