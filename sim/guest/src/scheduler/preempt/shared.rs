//! Searches for races between processes that share memory. They run only under CPU contention.
//!
//! Most accesses come from a few loops and frequent operations, so a uniform choice would rarely
//! preempt the others. Instead, preemptions proceed in *rounds*, and a search does not count the
//! sites that the current round has already preempted.

use std::collections::BTreeSet;

use super::mprotect::shared_mappings;
use super::{MS, SearchEnd};
use crate::clock::GuestClock;
use crate::proc;
use crate::processes::{GuestProcess, ProcessId, Processes, ThreadId};
use crate::scheduler::Scheduler;

/// A sandbox starts at most one search per period, which bounds the cost.
const PERIOD_NS: u64 = 10 * MS;
/// A round ends after this many accesses without a preemption.
const ROUND_END_ACCESSES: u32 = 256;

/// The address of an instruction, and the number of the thread's last intercepted syscall. The
/// syscall distinguishes operations that share code.
pub(super) type AccessSite = (u64, i64);

#[derive(Default)]
pub(super) struct SharedSearches {
    period_end_ns: u64,
    has_started: bool,
    /// The processes whose mappings have been read in this period.
    checked: BTreeSet<ProcessId>,
    /// The sites that have been preempted in this round.
    preempted: BTreeSet<AccessSite>,
    /// The accesses since the last preemption.
    accesses: u32,
}

impl SharedSearches {
    /// Records an access, and counts down `sites_left`. Returns true if the thread must be preempted.
    pub(super) fn record_access(&mut self, site: AccessSite, sites_left: &mut u64) -> bool {
        self.accesses += 1;
        if self.accesses == ROUND_END_ACCESSES {
            self.preempted.clear();
        }
        *sites_left -= u64::from(!self.preempted.contains(&site));
        if *sites_left == 0 {
            self.preempted.insert(site);
            self.accesses = 0;
        }
        *sites_left == 0
    }

    /// Returns true if a thread of `process` may start a search now.
    fn try_start(&mut self, processes: &Processes, process: ProcessId, now_ns: u64) -> bool {
        if now_ns >= self.period_end_ns {
            (self.period_end_ns, self.has_started) = (now_ns + PERIOD_NS, false);
            self.checked.clear();
        }
        let may_start = !self.has_started
            && self.checked.insert(process)
            && shares_memory(processes, &processes[process]);
        self.has_started |= may_start;
        may_start
    }
}

impl<C> Scheduler<C> {
    /// Continues the thread's search of shared memory, or starts one if it is due. Returns the point
    /// to run to.
    pub(super) fn next_shared_end(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        thread: ThreadId,
    ) -> Option<SearchEnd> {
        let process = self.threads[thread].process;
        let is_other_due = self.is_contended(clock) && self.has_runnable_siblings(clock, thread);
        let next = &mut self.threads[thread].next_search;
        if self.host.cpu.is_contended()
            && !is_other_due
            && next.end.is_none()
            && next.is_over()
            && self.preemption.shared.try_start(processes, process, clock.now_ns)
        {
            *next = self.preemption.schedule.for_shared_memory();
        }
        next.end.take_if(|end| matches!(end, SearchEnd::SharedAccess(_)))
    }
}

/// Returns true if another live process maps a file that `process` has a writable shared mapping of.
fn shares_memory(processes: &Processes, process: &GuestProcess) -> bool {
    let mut others = processes.live().filter(|other| other.pid != process.pid).peekable();
    let mappings = others.peek().map(|_| proc::mappings(process.pid)).unwrap_or_default();
    // The inode number of a System V segment is its id, which a memfd's can equal.
    let file = |mapping: &proc::Mapping| (mapping.device, mapping.inode, mapping.path.clone());
    let files = Vec::from_iter(shared_mappings(&mappings).map(file));
    !files.is_empty()
        && others
            .flat_map(|other| proc::mappings(other.pid))
            .any(|mapping| files.contains(&file(&mapping)))
}
