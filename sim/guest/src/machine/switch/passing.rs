//! Writes that need not be counted one by one.
//!
//! To let one write happen and no more takes a stop, or four if the thread has to make it itself. To leave its page open until the thread
//! writes to another one takes two, however many writes there are. But a loop that writes to this page alone would then never stop again.
//! So a page is left open only for an instruction after which threads have often gone on to another one. If one does not after
//! all, its search misses that loop.

use std::collections::BTreeMap;

use super::rights::MemoryRange;
use crate::machine::ProcessId;

/// The dynamic linker writes to the page of a small program's variables a few times, and the program's loop may follow.
const OFTEN: u32 = 6;

#[derive(Default)]
pub(super) struct PassingWrites {
    /// How often threads went on to another page, by the address of the instruction that came first to the one before.
    left: BTreeMap<(ProcessId, u64), u32>,
    /// The page of the last write, and the instruction that came there first.
    last: Option<(MemoryRange, (ProcessId, u64))>,
}

impl PassingWrites {
    /// An instruction is about to write to a page. Whether the thread will go on to another one.
    pub(super) fn writes(&mut self, process: ProcessId, at: u64, page: MemoryRange) -> bool {
        if self.last.is_some_and(|(last, _)| last == page) {
            return false;
        }
        if let Some((_, first)) = self.last.replace((page, (process, at))) {
            *self.left.entry(first).or_default() += 1;
        }
        self.left.get(&(process, at)).is_some_and(|times| *times >= OFTEN)
    }

    /// The next write does not follow the last one: a call comes in between, or another thread.
    pub(super) fn interrupt(&mut self) {
        self.last = None;
    }

    pub(super) fn forget(&mut self, process: ProcessId) {
        self.left.retain(|(other, _), _| *other != process);
    }
}
