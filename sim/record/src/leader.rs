//! The leaders of a run, and the failovers that it exercised.

use std::fmt;
use std::ops::AddAssign;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Name, Pods, ProcessLife, RunRecord, Terminator};

/// The time after a restart in which a replica counts as recovering.
const RECOVERY_US: u64 = 5_000_000;

/// A container that took a role with `last_logged` or `inferred_from`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Leader {
    pub role: Name,
    /// The container or pod, or its service if that has no other.
    pub host: Name,
    /// Microseconds since the start of the run. An inferred leader is detected after its election.
    pub from_us: u64,
    /// Whether it was inferred from traffic, as opposed to a log line.
    pub is_inferred: bool,
}

/// What happened to the leaders and their replicas in one or more runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailoverCounts {
    pub leader_changes: u64,
    /// The changes at which the process of the previous leader still existed.
    pub deposed_alive: u64,
    /// The replicas that a step terminated within 5 s of a restart.
    pub interrupted_recoveries: u64,
}

impl RunRecord {
    /// Returns the last leader of a role until `at_us`.
    pub fn leader_at(&self, role: &str, at_us: u64) -> Option<&Leader> {
        self.leaders.iter().rfind(|it| it.role.as_str() == role && it.from_us <= at_us)
    }

    /// Counts the failovers after `from_us`. `is_replica` selects the hosts that can be leaders.
    pub fn failovers(&self, from_us: u64, is_replica: impl Fn(&str) -> bool) -> FailoverCounts {
        let pods = Pods::new(&self.changes);
        let lives = ProcessLife::all(self, &pods);
        let mut counts = FailoverCounts::default();
        for (index, new) in self.leaders.iter().enumerate().filter(|(_, it)| it.from_us > from_us) {
            let Some(old) = self.leaders[..index].iter().rfind(|it| it.role == new.role) else {
                continue;
            };
            let spans_term = |life: &ProcessLife<'_>| {
                pods.is_among(life.host().as_str(), std::slice::from_ref(&old.host))
                    && life.started_us <= old.from_us
                    && life.ended_us() > new.from_us
            };
            counts.leader_changes += 1;
            counts.deposed_alive += u64::from(lives.iter().any(spans_term));
        }
        let interrupted = lives.iter().filter(|life| {
            life.started_us > from_us
                && life.terminator == Some(Terminator::Step)
                && life.ended_us() - life.started_us < RECOVERY_US
                && is_replica(life.host().as_str())
        });
        FailoverCounts { interrupted_recoveries: interrupted.count() as u64, ..counts }
    }
}

impl AddAssign for FailoverCounts {
    fn add_assign(&mut self, other: Self) {
        self.leader_changes += other.leader_changes;
        self.deposed_alive += other.deposed_alive;
        self.interrupted_recoveries += other.interrupted_recoveries;
    }
}

/// Formats the change: `n2 became leader`.
impl fmt::Display for Leader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = if self.is_inferred { " (inferred from traffic)" } else { "" };
        write!(f, "{} became {}{source}", self.host, self.role)
    }
}

impl fmt::Display for FailoverCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { leader_changes, deposed_alive, interrupted_recoveries } = self;
        write!(
            f,
            "{leader_changes} leader change{} ({deposed_alive} with the old leader alive), \
             {interrupted_recoveries} crash{} during recovery",
            if *leader_changes == 1 { "" } else { "s" },
            if *interrupted_recoveries == 1 { "" } else { "es" }
        )
    }
}
