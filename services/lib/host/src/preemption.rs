//! Numbers the thread preemptions of a run, so that a scenario can enable only some of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::Mutex;

/// A handle to the preemption counts that all hosts of a run share. Only guests are preempted.
#[derive(Clone, Default)]
pub struct PreemptionLedger(Arc<Mutex<Ledger>>);

#[derive(Default)]
struct Ledger {
    /// The preemptions so far, whether they were applied or skipped.
    points: Vec<PreemptionPoint>,
    /// Sequence numbers of the preemptions to apply. `None` applies all.
    chosen: Option<BTreeSet<u32>>,
    by_host: BTreeMap<String, u32>,
    clock: Option<Box<dyn Fn() -> Duration + Send>>,
}

/// A point at which a thread was preempted, or would have been if the scenario had allowed it.
#[derive(Clone)]
pub struct PreemptionPoint {
    /// The time since the start of the run.
    pub at: Duration,
    /// The host of the thread.
    pub host: String,
    /// Whether the thread was preempted.
    pub is_applied: bool,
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

    /// Sets the function that returns the time since the start of the run.
    pub fn set_clock(&self, clock: impl Fn() -> Duration + Send + 'static) {
        self.0.lock().clock = Some(Box::new(clock));
    }

    /// Returns the points that the run has reached, in the order of their numbers.
    pub fn points(&self) -> Vec<PreemptionPoint> {
        self.0.lock().points.clone()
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
        let Ledger { points, chosen, .. } = &*self.0.lock();
        let is_reached = |number: &u32| *number as usize <= points.len();
        chosen.as_ref().is_some_and(|chosen| chosen.last().is_none_or(is_reached))
    }

    /// Assigns the next preemption number. Returns `None` if that preemption is not selected.
    pub fn next_preemption(&self, host: &str) -> Option<Preemption> {
        let mut ledger = self.0.lock();
        let number = ledger.points.len() as u32 + 1;
        let is_applied = ledger.chosen.as_ref().is_none_or(|chosen| chosen.contains(&number));
        let at = ledger.clock.as_ref().map_or(Duration::ZERO, |clock| clock());
        ledger.points.push(PreemptionPoint { at, host: host.to_owned(), is_applied });
        if !is_applied {
            return None;
        }
        *ledger.by_host.entry(host.to_owned()).or_default() += 1;
        Some(Preemption { number, is_chosen: ledger.chosen.is_some() })
    }
}
