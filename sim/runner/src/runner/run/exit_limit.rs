//! `heal_after_exits`: ends the fault of a container that keeps exiting, because each further start costs CPU time
//! and repeats the previous one.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_record::{Name, Pods, ProcessLife, RunRecord};
use squall_scenario::file::{Fault, StepAction};
use squall_scenario::timeline::TimelineEvent;

use super::ScenarioRun;

/// It is shorter than the time from the exit of a container to its next start.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
pub(super) struct ExitLimit {
    pub(super) exits: u32,
    /// The start of the experiment. Processes that began earlier have had no fault at their start.
    pub(super) from_us: u64,
}

impl ScenarioRun<'_> {
    /// Undoes each host fault whose targets have reached the limit.
    pub(super) fn heal_crash_loops(&mut self) {
        let Some(limit) = self.exit_limit else { return };
        let timeline = self.runner.journal.timeline();
        self.undo_started(|event| limit.is_reached(event, &timeline));
    }
}

impl ExitLimit {
    fn is_reached(self, event: &TimelineEvent, so_far: &RunRecord) -> bool {
        let StepAction::Fault(Fault::Host(_), targets) = &event.step.action else { return false };
        let names = Vec::from_iter(targets.names().iter().map(|it| Name::from(it.as_str())));
        let pods = Pods::new(&so_far.changes);

        let mut exits = BTreeMap::<&Name, u32>::new();
        for life in ProcessLife::all(so_far, &pods) {
            if life.ended_us() >= self.from_us && pods.is_among(life.container.as_str(), &names) {
                let has_failed = life.started_us >= self.from_us
                    && life.terminator.is_none()
                    && life.exit.is_some_and(|it| it.status != 0);
                *exits.entry(life.container).or_default() += u32::from(has_failed);
            }
        }
        exits.into_values().min().is_some_and(|fewest| fewest >= self.exits)
    }
}
