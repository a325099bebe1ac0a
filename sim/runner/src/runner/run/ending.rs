//! The ending of a run and of each experiment: heal, wait until quiet, run the repeated commands, evaluate the
//! properties, and make the final reads. The checks of a scenario do not affect what is healed, or when.

use std::time::Duration;

use futures::StreamExt;
use squall_check::verdict::Rules;
use squall_container::hosts::HostId;
use squall_record::{Event, PropertyKind, micros};
use squall_scenario::file::ScenarioClient;
use squall_scenario::timeline::{Timeline, TimelinePart};
use squall_workload::generated::Stage;
use tokio::time::{Instant, sleep, sleep_until};

use super::{STEP_TIMEOUT, ScenarioRun, StepInProgress};
use crate::runner::commands::RunStage;

const DEPENDENCY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The longest grace period for which healing waits. The simulator limits the virtual time of a run.
const GRACE_MAX: Duration = Duration::from_secs(900);

/// The scope of an ending.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// The quiet period and the reads only decide whether the next experiment begins.
    Experiment,
    Run,
}

impl ScenarioRun<'_> {
    /// Runs the ending. Returns true if the system became quiet and the history checkers pass.
    pub(super) async fn end(&mut self, ending: Ending, rules: &Rules) -> bool {
        self.heal().await;
        self.stop_repeating().await;
        let healed_us = *self.healed_us.get_or_insert(micros(self.runner.platform.now()));

        let is_quiet = match ending {
            Ending::Experiment => self.wait_until_quiet(rules, healed_us).await,
            Ending::Run => self.run_quiet_period(rules, healed_us).await,
        };
        if ending == Ending::Experiment && (!is_quiet || self.has_failed(rules)) {
            return false;
        }

        self.confirm_recovery(rules).await;
        self.evaluate_properties(ending, rules).await;
        let has_passed = self.make_final_reads(ending, is_quiet).await && is_quiet;

        // The explanation of a lost write is better than that of a changed item.
        let is_final = has_passed || (is_quiet && ending == Ending::Run);
        if is_final && self.durability.has_items() && !self.has_failed(rules) {
            self.read_kept_items().await;
        }
        has_passed
    }

    /// Ends the scenario, and waits for its clients and commands.
    pub(super) async fn end_scenario(&mut self, timeline: &Timeline) {
        let runner = self.runner;
        self.generated.inspect(|generated| generated.enter(Stage::Stopped));
        self.cancel_failpoints();

        // An experiment has waited for its own clients.
        let last = timeline.parts.last().filter(|_| self.experiments.is_empty());
        self.finish_clients(&last.map(|part| self.clients_of(part)).unwrap_or_default()).await;
        self.sessions.finish_tallies();
        runner.journal.record_event(runner.platform.now(), "scenario", Event::ScenarioEnded);
        self.run_until(sleep(Duration::from_millis(1))).await; // what follows has a later timestamp

        // A fault may block a command. A workload that requests its own faults relies on them until it ends.
        if self.requested_ids.is_empty() {
            self.heal().await;
        }
        self.run_until(self.commands.workloads_ended()).await;
        self.stop_repeating().await;
        self.queue.close();
        self.start_requested();

        // As in Antithesis, drivers are killed before an `eventually` property, but not a `finally` one.
        let has = |kind| runner.scenario.properties.iter().any(|one| one.kind == kind);
        let kills_drivers = has(PropertyKind::Eventually) && !has(PropertyKind::Finally);
        self.commands.enter(if kills_drivers { RunStage::Ending } else { RunStage::Draining });
        self.heal().await;
        self.generated.inspect(|generated| generated.enter(Stage::Healed));
        self.undo_signals.clear();
        while self.command_futures.next().await.is_some() {}
    }

    async fn stop_repeating(&mut self) {
        if self.commands.has_repeated() {
            self.run_until(self.commands.stop_repeating()).await;
        }
    }

    /// Requires the repeated commands to succeed, even if the run has failed: that failure may be accepted.
    pub(super) async fn confirm_recovery(&mut self, rules: &Rules) {
        if self.commands.has_repeated() {
            let within = rules.recovery.unwrap_or_default().within.0;
            self.run_until(self.commands.confirm_recovery(within)).await;
        }
    }

    /// Undoes every fault that is active, whether or not its step has `for`. With `waits`, it leaves the
    /// services whose dependencies are not ready.
    pub(super) fn start_healing(&mut self, waits: bool) {
        // A scale-down or a drain must complete before it is undone.
        if self.in_progress.is_empty() {
            let steps = self.faults.restore_capacity();
            self.begin(steps);
        }

        self.cancel_failpoints();
        self.undo_started(|_| true);
        for event in std::mem::take(&mut self.unscheduled_undos) {
            self.execute(&event);
        }
        let steps = self.faults.heal_all(waits);
        self.begin(steps);
    }

    /// Returns the hosts of the clients that send requests in `part`.
    pub(super) fn clients_of(&self, part: &TimelinePart) -> Vec<HostId> {
        let all = self.clients.iter().zip(&part.schedules);
        all.filter(|(_, schedule)| !schedule.is_empty()).map(|(host, _)| *host).collect()
    }

    /// Waits for clients to complete their iterations. Returns false if one has not exited.
    pub(super) async fn finish_clients(&mut self, hosts: &[HostId]) -> bool {
        let runner = self.runner;
        let longest = runner.scenario.clients.iter().map(ScenarioClient::max_iteration_duration);
        let limit = longest.max().unwrap_or_default().saturating_add(runner.request_deadline());
        let exit = async {
            runner.wait_for_exits(hosts, limit.max(STEP_TIMEOUT)).await
                || runner.stop_clients(hosts).await
        };

        if self.are_clients_idle && !self.run_until(exit).await {
            self.are_clients_idle = false;
            self.report_running_client();
        }
        self.are_clients_idle
    }

    /// Heals all faults, and waits for the steps that are in progress.
    async fn heal(&mut self) {
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            self.start_healing(true);
            self.finish_steps().await;
            if !self.faults.waits_for_dependency() || Instant::now() >= deadline {
                break;
            }
            self.run_until(sleep(DEPENDENCY_POLL_INTERVAL)).await;
        }

        // This also undoes the steps that were in progress.
        self.start_healing(false);
        self.finish_steps().await;
        self.recorder.addresses_changed();
        self.faults.hosts_changed();
    }

    async fn finish_steps(&mut self) {
        let recovery = self.runner.scenario.recovery;
        let limit = recovery.map_or(STEP_TIMEOUT, |it| it.within.0.max(STEP_TIMEOUT));
        let limit = limit + self.runner.outline.grace_max.min(GRACE_MAX);
        let deadline = Instant::now() + limit;
        while !self.in_progress.is_empty() {
            tokio::select! {
                biased;
                Some(done) = self.step_futures.next() => self.done(done),
                Some(()) = self.command_futures.next() => {}
                () = sleep_until(deadline) => break,
            }
        }
        for StepInProgress { what, .. } in std::mem::take(&mut self.in_progress).into_values() {
            match recovery.and_then(|_| self.faults.blocked_drain(&what)) {
                Some(failure) => self.run_errors.push(failure),
                None => self.fail_step(
                    &what,
                    &format!("the step was still running {limit:?} after healing"),
                ),
            }
        }
    }

    async fn evaluate_properties(&mut self, ending: Ending, rules: &Rules) {
        let all = &self.runner.scenario.properties;
        let kinds = [PropertyKind::Eventually, PropertyKind::Finally];
        let properties =
            Vec::from_iter(kinds.iter().flat_map(|kind| all.iter().filter(|it| it.kind == *kind)));
        // A workload can outlast an experiment, and the properties may depend on its end.
        let has_workloads = self.commands.has_workloads() || self.generated.is_some();
        if properties.is_empty() || (ending == Ending::Experiment && has_workloads) {
            return;
        }

        // A generated workload sends no requests in the quiet period, so wait until its nodes serve reads.
        if let Some(generated) = self.generated {
            self.run_until(generated.wait_for_nodes(rules.recovery.unwrap_or_default().within.0))
                .await;
        }
        for property in properties {
            self.run_until(self.commands.run_property(property)).await;
        }
    }
}
