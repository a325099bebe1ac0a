//! Computes the period in which each fault is active.
//!
//! A fault with a duration has an id in its start event, and its end event lists that id. An
//! instantaneous fault such as a kill is shown until its target is ready again, and for at least a
//! minimum time.

use std::collections::BTreeMap;

use squall_record::{Event, Name, TimedEvent};

use super::pods::PodTimeline;

/// Minimum display time of an instantaneous fault.
const SHOWN_US: u64 = 3_000_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultPeriod<'a> {
    /// Start of the fault, in microseconds since the start of the run.
    pub from_us: u64,
    /// End of the fault, or `None` if it lasted until the end of the run.
    pub to_us: Option<u64>,
    pub hosts: Vec<&'a Name>,
    pub what: &'a Event,
}

impl FaultPeriod<'_> {
    /// Returns true if the fault is active at `at_us`.
    pub(super) fn is_active_at(&self, at_us: u64) -> bool {
        self.from_us <= at_us && self.to_us.is_none_or(|to_us| at_us < to_us)
    }

    pub fn host_list(&self) -> String {
        let hosts: Vec<&str> = self.hosts.iter().map(|host| host.as_str()).collect();
        hosts.join(", ")
    }
}

/// Returns all faults of a run, ordered by start time.
pub(super) fn periods<'a>(
    events: &'a [TimedEvent],
    pods: &PodTimeline<'_>,
) -> Vec<FaultPeriod<'a>> {
    let mut all: Vec<FaultPeriod<'_>> = Vec::new();
    // Maps the id of each active fault to its index in `all`.
    let mut lasting: BTreeMap<u32, usize> = BTreeMap::new();
    for event in events {
        for number in &event.ends {
            if let Some(place) = lasting.remove(number) {
                all[place].to_us = Some(event.at_us);
            }
        }
        let mut fault = FaultPeriod {
            from_us: event.at_us,
            to_us: None,
            hosts: vec![&event.host],
            what: &event.event,
        };
        if let Some(number) = event.begins {
            if let Some(place) = lasting.get(&number) {
                // Another target of the same fault.
                all[*place].hosts.push(&event.host);
                continue;
            }
            lasting.insert(number, all.len());
        } else if event.is_fault() {
            let seen_us = event.at_us.saturating_add(SHOWN_US);
            fault.to_us = pods.ready_from(&event.host, seen_us);
        } else {
            continue;
        }
        all.push(fault);
    }
    all
}
