//! Continues a run under load after healing, until `services-recover` can be decided.

use std::time::Duration;

use squall_check::verdict::{
    Control, Recovery, Rules, is_quiet, needs_quiet_period, quiet_period_left,
};
use squall_container::hosts::HostId;
use squall_record::{Verdict, micros};
use squall_scenario::file::load::last_paces;
use squall_scenario::file::{RequestPace, ScenarioClient};
use squall_scenario::timeline::{ClientSchedule, PaceStretch};
use squall_workload::client;
use tokio::time::{Instant, sleep};

use super::ScenarioRun;

/// The shortest time between two iterations of a client under reduced load.
const REDUCED_INTERVAL: Duration = Duration::from_secs(1);

/// The most iterations of a client in the quiet seconds under reduced load.
const REDUCED_ITERATIONS: u32 = 32;

/// The shortest time between two evaluations of the record.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The end of the quiet period in which a client whose load was turned off is idle, so that asynchronous
/// work can complete.
const DRAIN_TIME: Duration = Duration::from_secs(10);

/// The time after which a probe in progress counts as unfinished.
const PROBE_TIME: Duration = Duration::from_secs(2);

/// The length of a schedule that lasts until its client is stopped.
const UNTIL_STOPPED: Duration = Duration::from_hours(7 * 24);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    /// Every client, with the last rate that it had.
    Full,
    /// One user of every client.
    Reduced,
}

impl ScenarioRun<'_> {
    /// Runs and records the quiet period, if the run has one. Returns false if the system did not become quiet.
    pub(super) async fn run_quiet_period(&mut self, rules: &Rules, healed_us: u64) -> bool {
        let runner = self.runner;
        runner.journal.reports().has_healed = true;

        let is_quiet = match (runner.scenario.control, rules.recovery) {
            (Some(Control::Baseline), Some(recovery)) => {
                self.run_load(Load::Reduced, recovery.within.0).await;
                self.run_load(Load::Full, recovery.quiet()).await;
                true
            }
            (None | Some(Control::Redeploy), _)
                if needs_quiet_period(rules, &runner.journal.timeline()) =>
            {
                self.wait_for_probes(rules, healed_us).await
                    || self.wait_until_quiet(rules, healed_us).await
            }
            _ => return true,
        };

        self.quiet_period_us =
            self.are_clients_idle.then(|| healed_us..micros(runner.platform.now()));
        is_quiet
    }

    /// At the end of a series, waits for fewer quiet seconds than a failing probe needs to be detected. Returns true
    /// if they suffice, because every probe in them has succeeded.
    async fn wait_for_probes(&mut self, rules: &Rules, healed_us: u64) -> bool {
        let runner = self.runner;
        // Each probe must see an effect that takes `QUIET_MIN`, and have time to end.
        let time = Recovery::QUIET_MIN + runner.outline.probe_interval + PROBE_TIME;
        let is_series = self.experiments.len() > 1
            && self.experiments.iter().all(|it| it.verdict == Verdict::Passed);
        let is_default = runner.scenario.recovery.is_some_and(|it| it.quiet.is_none());
        let is_shorter = rules.recovery.is_some_and(|it| time < it.quiet());
        if !(is_series && is_default && is_shorter && runner.platform.is_simulated()) {
            return false;
        }

        let is_quiet = self.wait_until_quiet(&rules.clone().with_quiet_max(time), healed_us).await;
        let now = runner.platform.now();
        let [from, until] = [time, PROBE_TIME].map(|it| now.saturating_sub(it));
        let suffices = is_quiet && runner.journal.have_probes_succeeded(from, until);
        self.quiet_seconds_us = suffices.then(|| micros(time));
        suffices
    }

    /// Continues until the system has been quiet for `recovery.quiet`. Returns false if that does not
    /// begin within `recovery.within`.
    pub(super) async fn wait_until_quiet(&mut self, rules: &Rules, healed_us: u64) -> bool {
        while self.are_clients_idle
            && let Some((load, time)) = self.next_load(rules, healed_us)
        {
            let hosts = self.start_load(rules, load, time);
            self.run_until(sleep(time)).await;
            // An overloaded system would recover during an interruption of the full load.
            while load == Load::Full
                && let Some((Load::Full, time)) = self.next_load(rules, healed_us)
            {
                self.run_until(sleep(time)).await;
            }
            self.stop_load(&hosts).await;
        }

        is_quiet(rules, &self.record_so_far(), healed_us..micros(self.runner.platform.now()))
    }

    /// Returns the current load and its minimum duration. `None` ends the period.
    fn next_load(&self, rules: &Rules, healed_us: u64) -> Option<(Load, Duration)> {
        let timeline = self.runner.journal.timeline();
        let left = self.recorder.with_settled(|requests, until_us| {
            quiet_period_left(rules, &timeline, requests, healed_us..until_us.max(healed_us))
        });

        let reduced = rules.recovery?.quiet().saturating_sub(Recovery::SHORT_QUIET);
        if left > reduced {
            Some((Load::Full, POLL_INTERVAL.max(left - reduced)))
        } else {
            (!left.is_zero()).then_some((Load::Reduced, POLL_INTERVAL.max(left)))
        }
    }

    pub(super) async fn run_load(&mut self, load: Load, time: Duration) {
        let hosts = self.start_load(&self.runner.rules(), load, time);
        self.run_until(sleep(time)).await;
        self.stop_load(&hosts).await;
    }

    /// Starts the clients for at least `time`, and returns their hosts.
    fn start_load(&self, rules: &Rules, load: Load, time: Duration) -> Vec<HostId> {
        let scenario = &self.runner.scenario;
        let quiet = rules.recovery.unwrap_or_default().quiet();
        let interval = REDUCED_INTERVAL.max(quiet / REDUCED_ITERATIONS);
        let clients = scenario.clients.iter().zip(self.clients).zip(last_paces(scenario));

        let mut hosts = Vec::new();
        for ((one, host), last) in clients.filter(|_| self.are_clients_idle) {
            let (users, pace, to) = match (load, last) {
                (_, None) => continue,
                (Load::Full, Some((pace, _))) => (one.users, pace, UNTIL_STOPPED),
                (Load::Reduced, Some((pace, true))) => (1, reduce(pace, interval), UNTIL_STOPPED),
                (Load::Reduced, Some((pace, false))) => {
                    (1, reduce(pace, interval), time.saturating_sub(DRAIN_TIME))
                }
            };
            let stretch = PaceStretch { from: Duration::ZERO, to, pace };
            let schedule = ClientSchedule::Stretches(vec![stretch]);
            self.start_client(&ScenarioClient { users, ..one.clone() }, *host, &schedule);
            hosts.push(*host);
        }
        hosts
    }

    async fn stop_load(&mut self, hosts: &[HostId]) {
        hosts.iter().for_each(|host| self.runner.platform.stop_client(*host));
        self.finish_clients(hosts).await;
    }

    /// Starts a client whose schedule begins now.
    pub(super) fn start_client(
        &self,
        one: &ScenarioClient,
        host: HostId,
        schedule: &ClientSchedule,
    ) {
        let shift = client::ClientShift::default();
        let program =
            client::program(one, schedule, shift, Instant::now(), self.recorder, &self.sessions);
        self.runner.platform.start_client(host, &program);
    }
}

fn reduce(pace: RequestPace, interval: Duration) -> RequestPace {
    match pace {
        RequestPace::Open { period } => RequestPace::Open { period: period.max(interval) },
        RequestPace::Closed { pause } => RequestPace::Closed { pause: pause.max(interval) },
    }
}
