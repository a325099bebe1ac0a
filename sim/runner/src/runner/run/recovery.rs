//! Extends a run until its services have recovered, so that `services-recover` can be decided.

use std::time::Duration;

use tokio::time::sleep;

use super::ScenarioRun;
use crate::journal::micros;
use crate::properties::recovery::Recovery;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The longest restart backoff of Docker or the kubelet.
const BACKOFF_MAX: Duration = Duration::from_secs(300);

impl ScenarioRun<'_> {
    /// Returns immediately if every service is up. Otherwise gives each the scenario's startup
    /// timeout from its next start. If a service has exited while a fault is still active, heals all
    /// faults first.
    pub(super) async fn wait_for_services(&mut self) {
        let runner = self.runner;
        let (from, limit) = (runner.platform.now(), runner.scenario.system.startup_timeout);
        let (mut may_heal, latest) = (true, from + BACKOFF_MAX + limit);
        loop {
            let (now, contacts) = (runner.platform.now(), runner.platform.contacts());
            let (is_healed, has_exited, since) = runner.journal.with_states(|events, changes| {
                let Recovery { is_healed, pending } =
                    Recovery::new(events, changes, contacts.as_ref(), micros(now));
                let since = pending.iter().map(|it| it.since_us.map_or(now, Duration::from_micros));
                (is_healed, pending.iter().any(|it| it.has_exited), since.max())
            });
            let Some(deadline) = since.map(|since| latest.min(since.max(from) + limit)) else {
                return;
            };
            if !is_healed && has_exited && std::mem::take(&mut may_heal) {
                self.end_scenario().await;
                self.heal_and_wait().await;
            } else if !is_healed || now >= deadline {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
