//! Continues a run under a light load after healing, until `services-recover` can be decided.

use std::ops::Range;
use std::time::Duration;

use squall_check::verdict::{Control, Rules, needs_quiet_period, quiet_period_left};
use squall_record::micros;
use squall_scenario::file::load::final_paces;
use squall_scenario::file::{RequestPace, ScenarioClient};
use squall_scenario::timeline::{ClientSchedule, PaceStretch, Timeline};
use squall_workload::client;
use tokio::time::{Instant, sleep};

use super::ScenarioRun;

/// The shortest time between two iterations of a client in the quiet period.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The shortest extension. A client sends nothing if its first timer fires after the end.
const EXTENSION_MIN: Duration = Duration::from_millis(100);

impl ScenarioRun<'_> {
    /// Heals the faults, and returns the quiet period if the run has one.
    pub(super) async fn run_quiet_period(&mut self, timeline: &Timeline) -> Option<Range<u64>> {
        let runner = self.runner;
        let (rules, control) = (&runner.scenario.rules(), runner.scenario.control);
        let is_needed = || needs_quiet_period(rules, &runner.journal.timeline());
        if !control.map_or_else(is_needed, |it| it == Control::Baseline) {
            return None;
        }
        let recovery = rules.recovery?;
        self.end_and_heal(timeline).await;
        runner.journal.reports().has_healed = true;
        let healed_us = self.healed_us.unwrap_or(micros(runner.platform.now()));
        match control {
            Some(_) => self.extend(recovery.duration_max(), INTERVAL_MIN).await,
            None => self.wait_until_quiet(rules, healed_us, INTERVAL_MIN).await,
        }
        self.are_clients_idle.then(|| healed_us..micros(runner.platform.now()))
    }

    /// Extends the run until it has been quiet for `recovery.quiet`, or `recovery.within` has passed.
    pub(super) async fn wait_until_quiet(
        &mut self,
        rules: &Rules,
        healed_us: u64,
        interval_min: Duration,
    ) {
        while self.are_clients_idle {
            let (timeline, period_us) =
                (self.runner.journal.timeline(), healed_us..micros(self.runner.platform.now()));
            let left = self
                .recorder
                .with_requests(|requests| quiet_period_left(rules, &timeline, requests, period_us));
            if left.is_zero() {
                return;
            }
            self.extend(left.max(EXTENSION_MIN), interval_min).await;
        }
    }

    /// Runs one user of each client whose load was on at the end of the last phase.
    async fn extend(&mut self, duration: Duration, interval_min: Duration) {
        let (scenario, start, mut hosts) = (&self.runner.scenario, Instant::now(), Vec::new());
        let paces = final_paces(scenario).into_iter().filter(|_| self.are_clients_idle);
        for ((one, host), pace) in scenario.clients.iter().zip(self.clients).zip(paces) {
            let pace = match pace {
                Some(RequestPace::Open { period }) => {
                    RequestPace::Open { period: period.max(interval_min) }
                }
                Some(RequestPace::Closed { pause }) => {
                    RequestPace::Closed { pause: pause.max(interval_min) }
                }
                None => continue,
            };
            let schedule = ClientSchedule::Stretches(vec![PaceStretch {
                from: Duration::ZERO,
                to: duration,
                pace,
            }]);
            let (one, shift) =
                (ScenarioClient { users: 1, ..one.clone() }, client::ClientShift::default());
            let program =
                client::program(&one, &schedule, shift, start, self.recorder, &self.sessions);
            self.runner.platform.start_client(*host, &program);
            hosts.push(*host);
        }
        self.run_until(sleep(duration)).await;
        self.finish_clients(&hosts).await;
    }
}
