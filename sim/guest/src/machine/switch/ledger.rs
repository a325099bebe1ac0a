//! The switches of a whole run. Each has a number, so that a scenario can leave it out.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

thread_local! {
    /// Of the run that this thread simulates.
    static LEDGER: RefCell<SwitchLedger> = RefCell::default();
}

#[derive(Default)]
struct SwitchLedger {
    /// The number of the last one, whether it took place or not.
    last: u32,
    /// The numbers of those that take place, if not all do.
    chosen: Option<BTreeSet<u32>>,
    by_host: BTreeMap<String, u32>,
}

pub(super) struct ThreadSwitch {
    pub(super) number: u32,
    /// Whether the scenario names it.
    pub(super) is_chosen: bool,
}

/// Has only these switches of threads take place in the run that this thread simulates.
pub fn choose_switches(numbers: &[u32]) {
    LEDGER.with_borrow_mut(|ledger| ledger.chosen = Some(numbers.iter().copied().collect()));
}

/// How often threads have lost the processor while they computed, in the run that this thread simulates: for each host on which
/// a real program has made threads.
#[must_use]
pub fn switches_by_host() -> BTreeMap<String, u32> {
    LEDGER.with_borrow(|ledger| ledger.by_host.clone())
}

pub(super) fn has_threads(host: &str) {
    LEDGER.with_borrow_mut(|ledger| {
        ledger.by_host.entry(host.to_owned()).or_default();
    });
}

/// Whether all that are chosen are over, so that a search can lead to none.
pub(super) fn is_complete() -> bool {
    LEDGER.with_borrow(|SwitchLedger { last, chosen, .. }| {
        chosen.as_ref().is_some_and(|chosen| chosen.last().is_none_or(|number| number <= last))
    })
}

/// `None` if it is left out.
pub(super) fn next_switch(host: &str) -> Option<ThreadSwitch> {
    LEDGER.with_borrow_mut(|ledger| {
        ledger.last += 1;
        let number = ledger.last;
        if ledger.chosen.as_ref().is_some_and(|chosen| !chosen.contains(&number)) {
            return None;
        }
        *ledger.by_host.entry(host.to_owned()).or_default() += 1;
        Some(ThreadSwitch { number, is_chosen: ledger.chosen.is_some() })
    })
}
