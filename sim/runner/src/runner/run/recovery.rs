//! Extends a run until its services have recovered, so that `services-recover` can be decided.

use std::time::Duration;

use squall_record::{FaultEffects, RunRecord};
use tokio::time::sleep;

use super::ScenarioRun;
use crate::journal::micros;
use crate::properties::recovery::pending;

/// The pause between checks doubles from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(4));

/// The longest restart backoff of Docker or the kubelet.
const BACKOFF_MAX: Duration = Duration::from_secs(300);

impl ScenarioRun<'_> {
    /// Returns immediately if every service has recovered. Otherwise heals all faults, and gives
    /// each container the scenario's startup timeout.
    pub(super) async fn wait_for_services(&mut self) {
        if self.last_opportunity().is_none() {
            return;
        }
        self.end_scenario().await;
        self.heal_and_wait().await;
        let platform = &self.runner.platform;
        let (from, limit) = (platform.now(), self.runner.scenario.system.startup_timeout);
        let mut pause = PAUSES.0;
        while let Some(since) = self.last_opportunity()
            && platform.now() < since.clamp(from, from + BACKOFF_MAX) + limit
        {
            sleep(pause).await;
            pause = PAUSES.1.min(pause * 2);
        }
    }

    /// Returns the latest time from which a container that has not recovered could have done so.
    fn last_opportunity(&self) -> Option<Duration> {
        let (journal, platform) = (&self.runner.journal, &self.runner.platform);
        let record = RunRecord { contacts: platform.contacts(), ..journal.timeline() };
        let (effects, now_us) = (FaultEffects::new(&record), micros(platform.now()));
        let since_us =
            pending(&effects, now_us).iter().map(|it| it.since_us.unwrap_or(now_us)).max();
        since_us.map(Duration::from_micros)
    }
}
