//! Defines which reads are final, and which writes they must decide.

use squall_record::{Event, Fault, FaultClass, HostFault, ProcessAction, TimedEvent};

use crate::text::{seconds, short};
use crate::{Entry, History};

/// How long a write may take to appear in reads, unless the scenario sets a lag.
pub const DEFAULT_LAG_US: u64 = 60_000_000;

/// The end of a run's faults and of its scenario.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ending {
    /// The time of the last step that final reads must follow: a repair, or a fault that was still
    /// active at the last read.
    pub healed_us: Option<u64>,
    /// Whether a fault that can hide data was healed only after the last read. A read then shows
    /// that a write is present, but not that it is lost.
    pub may_hide_writes: bool,
    /// When the scenario ended, if it has.
    pub scenario_end_us: Option<u64>,
}

impl Ending {
    /// Derives the ending from the events of a run.
    pub fn new(events: &[TimedEvent], history: &History<'_>) -> Self {
        let last_us = |event: Event| Some(events.iter().rfind(|one| one.event == event)?.at_us);
        let started_us = last_us(Event::ContainerStarted);
        let is_step = |one: &&TimedEvent| {
            // `start` has no effect on a container that the control plane has restarted.
            let has_no_effect = one.event.is(ProcessAction::Start) && started_us < Some(one.at_us);
            one.event.is_fault_or_heal() && !has_no_effect
        };
        let steps: Vec<&TimedEvent> = events.iter().filter(is_step).collect();
        let read_us = history.entries.iter().rfind(|one| one.is_read()).map(|one| one.invoked_us);
        let (earlier, later) =
            steps.split_at(steps.partition_point(|one| Some(one.at_us) < read_us));
        let are_repairs = later
            .iter()
            .all(|one| one.event.fault().is_none_or(|it| it.class() == FaultClass::Repair));
        let last_step = if are_repairs { earlier.last() } else { later.last() };
        // The writes of a command that runs after the scenario need a read too.
        let writes = history.entries.iter().filter(|one| {
            one.is_command && one.is_ok() && !one.is_read() && one.f.as_str() != "dequeue"
        });
        let written_us = writes.map(|one| one.completed_us).max().unwrap_or(0);
        Self {
            healed_us: last_step.map(|one| one.at_us),
            may_hide_writes: are_repairs && !later.iter().all(|one| ends_only_skew(one, earlier)),
            scenario_end_us: last_us(Event::ScenarioEnded).map(|end_us| end_us.max(written_us)),
        }
    }

    /// Returns true if `entry` was invoked after [`Self::healed_us`].
    pub(crate) fn follows_faults(self, entry: &Entry<'_>) -> bool {
        Some(entry.invoked_us) > self.healed_us
    }

    /// Returns true if `write` belongs to the scenario, so that a read must decide it.
    pub(crate) fn includes(self, write: &Entry<'_>) -> bool {
        let at_us = if write.is_ok() { write.completed_us } else { write.invoked_us };
        self.scenario_end_us.is_none_or(|end_us| at_us <= end_us)
    }

    /// Returns how long the system had been without faults, and had `write`, when `read` began.
    pub(crate) fn age_us(self, write: &Entry<'_>, read: &Entry<'_>) -> u64 {
        read.invoked_us.saturating_sub(write.completed_us.max(self.healed_us.unwrap_or(0)))
    }

    /// Returns the reason for an inconclusive result if no final `f` follows `write`.
    pub(crate) fn unread(self, write: &Entry<'_>, f: &str) -> String {
        let healed = if self.may_hide_writes {
            Some(" and the end of the last fault".to_owned())
        } else {
            self.healed_us.map(|us| format!(" and the last fault, until {}", seconds(us)))
        };
        format!(
            "no successful `{f}` follows {write} with the value {}{}; end the workload with a \
             `{f}` after all faults are healed, for example in a `finally` command",
            short(write.argument()),
            healed.unwrap_or_default()
        )
    }
}

/// Returns true if `repair` ends nothing but clock skew, which delays no message.
fn ends_only_skew(repair: &TimedEvent, steps: &[&TimedEvent]) -> bool {
    let is_skew = |id: &u32| {
        let fault = steps.iter().find(|one| one.begins == Some(*id));
        matches!(fault.and_then(|one| one.event.fault()), Some(Fault::Host(HostFault::Clock(_))))
    };
    !repair.ends.is_empty() && repair.ends.iter().all(is_skew)
}
