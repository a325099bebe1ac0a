//! Executes the actions that programs request. `$ANTITHESIS_STOP_FAULTS` does not apply to them.

use std::time::Duration;

use squall_scenario::file::ScenarioStep;
use squall_scenario::timeline::step_events;

use super::ScenarioRun;
use crate::runner::requests::RequestedAction;

/// The longest `for` or `within` that is scheduled. A workload can outlast the last phase, so the
/// end of the scenario is not a bound.
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

impl ScenarioRun<'_> {
    /// Starts the queued actions.
    pub(super) fn start_requested(&mut self) {
        while let Ok((action, waiter)) = self.queue.try_recv() {
            let known_errors = self.run_errors.len();
            self.waiter = Some(waiter.clone());
            match action {
                _ if waiter.is_closed() => {} // the request has timed out
                RequestedAction::Steps(steps) => steps.iter().for_each(|it| self.start_step(it)),
                RequestedAction::HealAll => self.start_healing(false),
            }
            self.waiter = None;
            for error in &self.run_errors[known_errors..] {
                let _ = waiter.send(error.detail.clone()); // the request may have timed out
            }
        }
    }

    pub(super) fn start_step(&mut self, step: &ScenarioStep) {
        let now = self.now();
        let end = self.now() + DURATION_MAX;
        let mut events = step_events(step, now..end, end, &mut self.last_id).into_iter();
        let Some(first) = events.next() else { return };
        self.requested_ids.insert(first.id);
        self.pending.extend(events);
        self.sort_pending();
        self.execute(&first);
    }
}
