//! Detects faults that the run did not test. Surviving a fault on an unused component proves nothing.
//!
//! A fault is tested if a check later observed its target, or a service that was in contact with the
//! target after the fault began. A link, disk, HTTP or DNS fault must also have matched a packet or an
//! operation.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_record::{ContactKind, IneffectiveFault, Name, Pods, RunRecord};

use super::active_faults::ActiveFault;
use crate::journal::micros;
use crate::platform::Platform;

/// The placeholder event id for instantaneous actions, which are never undone. Real event ids start
/// at 1.
pub(super) const INSTANT_ID: usize = 0;

/// Why a fault on an empty node, or on a service without replicas, has no effect.
pub(super) const NO_CONTAINERS: &str = "the fault affected no container";

/// The faults of a run, in the order in which they began.
#[derive(Debug, Default)]
pub(super) struct FaultCoverage {
    all: Vec<TrackedFault>,
}

#[derive(Debug)]
struct TrackedFault {
    id: usize,
    /// The fault or its target, for reports.
    what: String,
    from_us: u64,
    /// `None` while the fault is active.
    to_us: Option<u64>,
    /// Empty for a fault on all hosts.
    targets: Vec<Name>,
    /// A fault that counts the packets or operations that it matches.
    counted: Option<Box<ActiveFault>>,
    /// The reason why the fault affected nothing.
    miss: Option<String>,
}

impl FaultCoverage {
    /// Tracks a fault that affects whole hosts from now on.
    pub(super) fn track_hosts(&mut self, id: usize, what: &str, targets: Vec<Name>, now: Duration) {
        let (what, from_us) = (what.to_owned(), micros(now));
        let (to_us, counted, miss) = (None, None, None);
        self.all.push(TrackedFault { id, what, from_us, to_us, targets, counted, miss });
    }

    /// Tracks a fault that affects only the packets or operations that it matches.
    pub(super) fn track_counted(&mut self, fault: &ActiveFault, targets: Vec<Name>, now: Duration) {
        let what = format!("{}{}", fault.what, fault.targets.suffix());
        self.track_hosts(fault.id, &what, targets, now);
        if let Some(tracked) = self.all.last_mut() {
            tracked.counted = Some(Box::new(fault.clone()));
        }
    }

    /// Records that a fault was not injected, and why.
    pub(super) fn track_miss(&mut self, what: &str, why: &str, now: Duration) {
        self.track_hosts(INSTANT_ID, what, Vec::new(), now);
        if let Some(tracked) = self.all.last_mut() {
            (tracked.to_us, tracked.miss) = (Some(tracked.from_us), Some(why.to_owned()));
        }
    }

    /// Updates the tracked faults, whose targets may have changed.
    pub(super) fn update_targets(&mut self, active: &[ActiveFault]) {
        for counted in self.all.iter_mut().flat_map(|tracked| &mut tracked.counted) {
            if let Some(fault) = active.iter().find(|fault| fault.id == counted.id) {
                **counted = fault.clone();
            }
        }
    }

    /// Records that the fault of event `id` has ended.
    pub(super) fn end(&mut self, id: usize, platform: &dyn Platform) {
        for tracked in self.all.iter_mut().filter(|it| it.id == id && it.to_us.is_none()) {
            tracked.to_us = Some(micros(platform.now()));
            tracked.count(platform);
        }
    }

    /// Records that a target's hosts are running again.
    pub(super) fn end_for_target(&mut self, target: &str, now: Duration) {
        for tracked in self.all.iter_mut().filter(|it| it.what == target) {
            tracked.to_us.get_or_insert(micros(now));
        }
    }

    /// Counts the matches of the faults that are still active at the end of the run.
    pub(super) fn finish(mut self, platform: &dyn Platform) -> Self {
        self.all.iter_mut().filter(|it| it.to_us.is_none()).for_each(|it| it.count(platform));
        self
    }

    /// Adds the untested faults to the phases of a record. Unless they are allowed, the
    /// expectations of a phase in which no fault was tested become inconclusive, and the first fault
    /// is returned if none of the run was tested.
    ///
    /// `observed_us` has the last time at which a check observed each host. If it is empty, the
    /// checks read logs, and any contact counts.
    pub(super) fn apply(
        &self,
        observed_us: &BTreeMap<Name, u64>,
        allows_ineffective: bool,
        record: &mut RunRecord,
    ) -> Option<IneffectiveFault> {
        record.contacts.as_ref()?;
        let pods = Pods::new(&record.changes);
        let results =
            self.all.iter().map(|it| (it, it.ineffectiveness(observed_us, record, &pods)));
        let results = Vec::from_iter(results);
        for phase in &mut record.summary.phases {
            let [from_us, to_us] = [phase.from_ms, phase.to_ms].map(|ms| ms * 1000);
            let overlapping = results.iter().filter(|(it, _)| it.overlaps(from_us, to_us));
            phase.ineffective_faults = overlapping.clone().filter_map(|it| it.1.clone()).collect();
            let is_untested =
                !allows_ineffective && phase.ineffective_faults.len() == overlapping.count();
            let Some(why) = phase.ineffective_faults.first().filter(|_| is_untested) else {
                continue;
            };
            for one in phase.expectations.iter_mut().filter(|one| one.passed == Some(true)) {
                one.passed = None;
                one.actual += &format!(", but {why}");
            }
        }
        let is_untested = results.iter().all(|(_, result)| result.is_some());
        record.summary.faults_had_no_effect =
            is_untested && (allows_ineffective || !results.is_empty());
        results.into_iter().next()?.1.filter(|_| is_untested && !allows_ineffective)
    }
}

impl TrackedFault {
    fn count(&mut self, platform: &dyn Platform) {
        if let Some(fault) = &self.counted {
            self.miss = fault.miss(platform);
        }
    }

    /// Compares in whole milliseconds, as the bounds of phases are.
    fn overlaps(&self, from_us: u64, to_us: u64) -> bool {
        self.from_us < to_us
            && (self.from_us >= from_us || self.to_us.is_none_or(|end| end >= from_us + 1000))
    }

    fn ineffectiveness(
        &self,
        observed_us: &BTreeMap<Name, u64>,
        record: &RunRecord,
        pods: &Pods<'_>,
    ) -> Option<IneffectiveFault> {
        let is_observed = || {
            let influenced = record.influenced(pods, &self.targets, self.from_us);
            let mut contacts = record
                .contacts
                .iter()
                .flatten()
                .filter(|it| it.kind != ContactKind::Listen && it.host != it.peer);
            let is_later = |host: &Name, at_us| {
                at_us >= self.from_us
                    && (self.targets.is_empty() || influenced.contains(pods.service(host.as_str())))
            };
            observed_us.iter().any(|(host, at_us)| is_later(host, *at_us))
                || (observed_us.is_empty() && contacts.any(|it| is_later(&it.host, it.at_us)))
        };
        let unobserved = || (!is_observed()).then(|| "no check observed it afterwards".to_owned());
        let why = self.miss.clone().or_else(unobserved)?;
        let id = self.counted.as_ref().filter(|_| self.miss.is_some()).map(|it| it.record_id);
        Some(IneffectiveFault { what: self.what.clone(), why, at_us: self.from_us, id })
    }
}
