//! Detects faults that the run did not test. Surviving a fault on an unused component proves nothing.
//!
//! A fault is tested if a check later observed its target, or a service that was in contact with the
//! target after the fault began. A link, disk, HTTP or DNS fault must also have matched a packet or an
//! operation, and a reset must have closed a connection.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_fault::RuleHit;
use squall_record::{ContactKind, IneffectiveFault, Name, Pods, RunRecord};

use super::active_faults::ActiveFault;
use crate::journal::micros;
use crate::platform::Platform;

/// The placeholder event id for instantaneous actions, which are never undone. Real event ids start
/// at 1.
pub(super) const INSTANT_ID: usize = 0;

/// The hosts that a fault affected.
#[derive(Debug)]
pub(super) enum FaultScope {
    AllHosts,
    /// Empty if the fault affected no container.
    Hosts(Vec<Name>),
}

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
    scope: FaultScope,
    effect: Effect,
}

/// Determines whether a fault had an effect on the hosts in its scope.
#[derive(Debug)]
enum Effect {
    /// The fault always has an effect.
    Unconditional,
    /// The fault counts the packets or operations that it matches. `miss` is the reason why it
    /// matched none.
    Counted { fault: Box<ActiveFault>, miss: Option<String> },
    /// `hit` is set if the reset closed a connection.
    Reset { record_id: u32, hit: RuleHit },
    /// The fault was not injected, for this reason.
    Skipped(String),
}

impl FaultCoverage {
    /// Tracks a fault that affects whole hosts from now on. Without hosts, it ends immediately.
    pub(super) fn track_hosts(&mut self, id: usize, what: &str, hosts: Vec<Name>, now: Duration) {
        let to_us = hosts.is_empty().then(|| micros(now));
        let fault = TrackedFault::new(id, what, FaultScope::Hosts(hosts), now);
        self.all.push(TrackedFault { to_us, ..fault });
    }

    /// Tracks a fault that affects only the packets or operations that it matches.
    pub(super) fn track_counted(&mut self, fault: &ActiveFault, scope: FaultScope, now: Duration) {
        let what = format!("{}{}", fault.what, fault.targets.suffix());
        let effect = Effect::Counted { fault: Box::new(fault.clone()), miss: None };
        self.all.push(TrackedFault { effect, ..TrackedFault::new(fault.id, &what, scope, now) });
    }

    /// Tracks a reset. Returns the flag to set if it closes a connection.
    pub(super) fn track_reset(
        &mut self,
        what: &str,
        record_id: u32,
        scope: FaultScope,
        now: Duration,
    ) -> RuleHit {
        let (hit, fault) = (RuleHit::default(), TrackedFault::new(INSTANT_ID, what, scope, now));
        let effect = Effect::Reset { record_id, hit: hit.clone() };
        self.all.push(TrackedFault { to_us: Some(fault.from_us), effect, ..fault });
        hit
    }

    /// Records that a fault was not injected, and why.
    pub(super) fn track_miss(&mut self, what: &str, why: &str, now: Duration) {
        let fault = TrackedFault::new(INSTANT_ID, what, FaultScope::Hosts(Vec::new()), now);
        let effect = Effect::Skipped(why.to_owned());
        self.all.push(TrackedFault { to_us: Some(fault.from_us), effect, ..fault });
    }

    /// Updates a counted fault after its hosts have changed, and adds `names` to its scope.
    pub(super) fn update_targets(&mut self, fault: &ActiveFault, mut names: Vec<Name>) {
        let mut tracked = self.all.iter_mut().rev().filter(|it| it.id == fault.id);
        let Some((counted, scope)) = tracked.find_map(|it| match &mut it.effect {
            Effect::Counted { fault, .. } => Some((fault, &mut it.scope)),
            _ => None,
        }) else {
            return;
        };
        **counted = fault.clone();
        if let FaultScope::Hosts(affected) = scope {
            names.retain(|name| !affected.contains(name));
            affected.extend(names);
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
    fn new(id: usize, what: &str, scope: FaultScope, now: Duration) -> Self {
        let (what, from_us) = (what.to_owned(), micros(now));
        Self { id, what, from_us, to_us: None, scope, effect: Effect::Unconditional }
    }

    fn count(&mut self, platform: &dyn Platform) {
        if let Effect::Counted { fault, miss } = &mut self.effect {
            *miss = fault.miss(platform);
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
        let miss = match (&self.effect, &self.scope) {
            (Effect::Skipped(why), _) => Some(why.as_str()),
            (_, FaultScope::Hosts(names)) if names.is_empty() => {
                Some("the fault affected no container")
            }
            (Effect::Unconditional, _) => None,
            (Effect::Counted { miss, .. }, _) => miss.as_deref(),
            (Effect::Reset { hit, .. }, _) => (!hit.is_set()).then_some("no connection was open"),
        };
        if miss.is_none() && self.is_observed(observed_us, record, pods) {
            return None;
        }
        let record_id = match &self.effect {
            Effect::Counted { fault, .. } => Some(fault.record_id),
            Effect::Reset { record_id, .. } => Some(*record_id),
            Effect::Unconditional | Effect::Skipped(_) => None,
        };
        Some(IneffectiveFault {
            what: self.what.clone(),
            why: miss.unwrap_or("no check observed it afterwards").to_owned(),
            at_us: self.from_us,
            id: miss.and(record_id),
        })
    }

    fn is_observed(
        &self,
        observed_us: &BTreeMap<Name, u64>,
        record: &RunRecord,
        pods: &Pods<'_>,
    ) -> bool {
        let influenced = match &self.scope {
            FaultScope::AllHosts => None,
            FaultScope::Hosts(names) => Some(record.influenced(pods, names, self.from_us)),
        };
        let contacts = record.contacts.iter().flatten();
        let mut contacts =
            contacts.filter(|it| it.kind != ContactKind::Listen && it.host != it.peer);
        let is_later = |host: &Name, at_us| {
            at_us >= self.from_us
                && influenced.as_ref().is_none_or(|all| all.contains(pods.service(host.as_str())))
        };
        observed_us.iter().any(|(host, at_us)| is_later(host, *at_us))
            || (observed_us.is_empty() && contacts.any(|it| is_later(&it.host, it.at_us)))
    }
}
