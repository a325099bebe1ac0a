//! Detects faults that had no effect. Surviving a fault on an unused component proves nothing.
//!
//! A host is in use if it receives requests shortly before or after the fault starts. A host that
//! initiates connections, such as a standby or a consumer, is in use if it received responses
//! shortly before. So is a host on which a command is running. Link, disk, HTTP and DNS faults count the operations that they affect.
//! A power loss can lose data, so any later request or command on the host counts as use.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_container::hosts::HostId;
use squall_record::IneffectiveFault;

use super::active_faults::ActiveFault;
use crate::platform::Platform;

/// A host counts as in use if it received traffic within this duration before a fault.
const RECENT_USE: Duration = Duration::from_secs(10);

/// The placeholder event id for instantaneous actions, which are never undone. Real event ids start
/// at 1.
pub(super) const INSTANT_ID: usize = 0;

pub(super) struct FaultCoverage {
    allows_ineffective: bool,
    all: Vec<TrackedFault>,
    /// The number of running commands per host.
    pub(super) commands: BTreeMap<HostId, u32>,
    /// The number of commands that each host has started.
    pub(super) started_commands: BTreeMap<HostId, u64>,
}

struct TrackedFault {
    id: usize,
    from: Duration,
    /// The end time, or `None` while the fault is active.
    to: Option<Duration>,
    subject: FaultSubject,
}

enum FaultSubject {
    Active(Box<ActiveFault>),
    Hosts {
        name: String,
        hosts: Vec<HostId>,
        /// True if one of the target hosts recently received responses on connections that it
        /// opened.
        is_busy: bool,
        power_loss: Option<PowerLoss>,
    },
    /// The target had no process when the fault was due.
    NoProcess(IneffectiveFault),
}

#[derive(Clone, Copy)]
struct PowerLoss {
    record_id: u32,
    /// The number of commands that the hosts had started before.
    commands_before: u64,
}

impl FaultCoverage {
    /// Creates an empty tracker. With `allows_ineffective`, ineffective faults do not make the run
    /// inconclusive.
    pub(super) fn new(allows_ineffective: bool) -> Self {
        Self {
            allows_ineffective,
            all: Vec::new(),
            commands: BTreeMap::new(),
            started_commands: BTreeMap::new(),
        }
    }

    pub(super) fn track_fault(&mut self, fault: &ActiveFault, from: Duration) {
        let of = FaultSubject::Active(Box::new(fault.clone()));
        self.begin(fault.id, from, of);
    }

    /// Tracks a fault that affects whole hosts from now on.
    pub(super) fn track_hosts(
        &mut self,
        id: usize,
        name: &str,
        hosts: Vec<HostId>,
        platform: &dyn Platform,
    ) {
        let from = platform.now();
        let is_busy = |host: &HostId| {
            self.commands.get(host).is_some_and(|count| *count > 0)
                || is_recent(platform.last_use(*host).last_response, from)
        };
        let of = FaultSubject::Hosts {
            name: name.to_owned(),
            is_busy: hosts.iter().any(is_busy),
            hosts,
            power_loss: None,
        };
        self.begin(id, from, of);
    }

    /// Marks the most recently tracked fault as the power loss with this id in the run record.
    pub(super) fn mark_power_loss(&mut self, record_id: u32) {
        let subject = self.all.last_mut().map(|fault| &mut fault.subject);
        if let Some(FaultSubject::Hosts { hosts, power_loss, .. }) = subject {
            let commands_before = count_commands(&self.started_commands, hosts);
            *power_loss = Some(PowerLoss { record_id, commands_before });
        }
    }

    /// Records that a fault found no process in its target, and why.
    pub(super) fn track_missing_target(&mut self, name: &str, why: &str, now: Duration) {
        let of = FaultSubject::NoProcess(IneffectiveFault {
            what: name.to_owned(),
            why: why.to_owned(),
            id: None,
        });
        self.all.push(TrackedFault { id: INSTANT_ID, from: now, to: Some(now), subject: of });
    }

    fn begin(&mut self, id: usize, from: Duration, of: FaultSubject) {
        self.all.push(TrackedFault { id, from, to: None, subject: of });
    }

    /// Updates the tracked faults, whose targets may have changed.
    pub(super) fn update_targets(&mut self, active: &[ActiveFault]) {
        for fault in active {
            for trial in self.all.iter_mut().filter(|trial| trial.id == fault.id) {
                if let FaultSubject::Active(known) = &mut trial.subject {
                    **known = fault.clone();
                }
            }
        }
    }

    /// Records that the fault of event `id` has ended.
    pub(super) fn end(&mut self, id: usize, now: Duration) {
        self.end_if(now, |trial| trial.id == id);
    }

    /// Records that a target's hosts are running again.
    pub(super) fn end_for_target(&mut self, target: &str, now: Duration) {
        self.end_if(now, |trial| match &trial.subject {
            FaultSubject::Hosts { name, .. } => name == target,
            FaultSubject::Active(_) | FaultSubject::NoProcess(_) => false,
        });
    }

    fn end_if(&mut self, now: Duration, is_meant: impl Fn(&TrackedFault) -> bool) {
        let open = self.all.iter_mut().filter(|trial| trial.to.is_none());
        for trial in open.filter(|trial| is_meant(trial)) {
            trial.to = Some(now);
        }
    }

    /// Returns true if faults were expected, but none had any effect or none was injected.
    pub(super) fn had_no_effect(&self, platform: &dyn Platform) -> bool {
        let mut faults = self.all.iter();
        platform.tracks_fault_coverage()
            && (self.allows_ineffective || !self.all.is_empty())
            && faults.all(|fault| fault.ineffectiveness(self, platform).is_some())
    }

    /// Returns the faults between two times that had no effect, and a flag that is true if no fault
    /// in that interval had any.
    pub(super) fn ineffective_faults(
        &self,
        from: Duration,
        to: Duration,
        platform: &dyn Platform,
    ) -> (Vec<IneffectiveFault>, bool) {
        let (mut unnoticed, mut is_all) = (Vec::new(), true);
        if !platform.tracks_fault_coverage() {
            return (unnoticed, false);
        }
        let then = self.all.iter().filter(|trial| {
            trial.from < to && trial.to.is_none_or(|end| end > from || trial.from >= from)
        });
        for trial in then {
            match trial.ineffectiveness(self, platform) {
                Some(one) if unnoticed.contains(&one) => {}
                Some(one) => unnoticed.push(one),
                None => is_all = false,
            }
        }
        is_all &= !unnoticed.is_empty() && !self.allows_ineffective;
        (unnoticed, is_all)
    }
}

impl TrackedFault {
    fn ineffectiveness(
        &self,
        coverage: &FaultCoverage,
        platform: &dyn Platform,
    ) -> Option<IneffectiveFault> {
        match &self.subject {
            FaultSubject::Active(fault) => fault.ineffectiveness(platform),
            FaultSubject::Hosts { name, hosts, is_busy, power_loss } => {
                let is_asked =
                    |host: &HostId| is_recent(platform.last_use(*host).last_request, self.from);
                let is_inspected = power_loss.is_some_and(|loss| {
                    count_commands(&coverage.started_commands, hosts) > loss.commands_before
                });
                let is_used = *is_busy || is_inspected || hosts.iter().any(is_asked);
                (!is_used).then(|| IneffectiveFault {
                    what: name.clone(),
                    why: "it received no requests".to_owned(),
                    id: power_loss.map(|loss| loss.record_id),
                })
            }
            FaultSubject::NoProcess(unnoticed) => Some(unnoticed.clone()),
        }
    }
}

fn count_commands(started: &BTreeMap<HostId, u64>, hosts: &[HostId]) -> u64 {
    hosts.iter().filter_map(|host| started.get(host)).sum()
}

/// Returns true if the time `last` is not earlier than [`RECENT_USE`] before the fault's start.
fn is_recent(last: Option<Duration>, fault: Duration) -> bool {
    last.is_some_and(|last| last + RECENT_USE >= fault)
}
