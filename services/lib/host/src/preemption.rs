//! Numbers the thread preemptions of a run, so that a scenario can enable only some of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::Mutex;

/// A handle to the preemption counts that all hosts of a run share. Only guests are preempted.
#[derive(Clone, Default)]
pub struct PreemptionLedger(Arc<Mutex<Ledger>>);

#[derive(Default)]
struct Ledger {
    /// Sequence number of the last preemption, whether it was applied or skipped.
    last: u32,
    /// Sequence numbers of the preemptions to apply. `None` applies all.
    chosen: Option<BTreeSet<u32>>,
    by_host: BTreeMap<String, u32>,
}

/// A preemption to apply.
pub struct Preemption {
    /// The preemption's sequence number in the run, starting at 1.
    pub number: u32,
    /// Whether the scenario lists this preemption explicitly.
    pub is_chosen: bool,
}

impl PreemptionLedger {
    /// Creates a ledger that applies only the preemptions with these numbers, or all if `None`.
    pub fn new(chosen: Option<&[u32]>) -> Self {
        let chosen = chosen.map(|numbers| numbers.iter().copied().collect());
        Self(Arc::new(Mutex::new(Ledger { chosen, ..Ledger::default() })))
    }

    /// Returns the number of applied preemptions for each host whose guest has created threads.
    pub fn counts_by_host(&self) -> BTreeMap<String, u32> {
        self.0.lock().by_host.clone()
    }

    /// Records that a host's guest has created a thread.
    pub fn register_multithreaded_host(&self, host: &str) {
        self.0.lock().by_host.entry(host.to_owned()).or_default();
    }

    /// Returns true if all selected preemptions have occurred.
    pub fn is_complete(&self) -> bool {
        let Ledger { last, chosen, .. } = &*self.0.lock();
        chosen.as_ref().is_some_and(|chosen| chosen.last().is_none_or(|number| number <= last))
    }

    /// Assigns the next preemption number. Returns `None` if that preemption is not selected.
    pub fn next_preemption(&self, host: &str) -> Option<Preemption> {
        let mut ledger = self.0.lock();
        ledger.last += 1;
        let number = ledger.last;
        if ledger.chosen.as_ref().is_some_and(|chosen| !chosen.contains(&number)) {
            return None;
        }
        *ledger.by_host.entry(host.to_owned()).or_default() += 1;
        Some(Preemption { number, is_chosen: ledger.chosen.is_some() })
    }
}
