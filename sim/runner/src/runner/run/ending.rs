//! Heals all faults, when a program requests that or a run ends, and evaluates the properties that
//! end a run.

use std::time::Duration;

use futures::StreamExt;
use squall_chaos::ChaosPodPhase;
use squall_container::hosts::HostId;
use squall_record::{Event, PropertyKind, micros};
use squall_scenario::file::{PropertySchedule, ScenarioClient};
use squall_scenario::timeline::{Timeline, TimelinePart};
use tokio::time::{Instant, sleep, timeout};

use super::{STEP_TIMEOUT, ScenarioRun};
use crate::runner::commands::RunStage;

/// Maximum time to wait for all containers to be ready before a property is evaluated once.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Minimum time between the last fault or repair and a property that is evaluated once. A container
/// without a health check counts as ready before its program has recovered.
pub(super) const RECOVERY_TIME: Duration = Duration::from_secs(10);

impl ScenarioRun<'_> {
    /// Undoes every fault that is active, whether or not its step has `for`.
    pub(super) fn heal_all(&mut self) {
        self.heal_all_but_outages();
        let steps = self.faults.restore_containers();
        self.begin(steps);
    }

    /// Undoes every fault except the steps without `for` that stop or pause a container.
    pub(super) fn heal_all_but_outages(&mut self) {
        self.cancel_failpoints();
        self.undo_started(|_| true);
        for event in std::mem::take(&mut self.unscheduled_undos) {
            self.execute(&event);
        }
        let steps = self.faults.heal_active();
        self.begin(steps);
    }

    /// Heals all faults, and waits until the containers that steps stopped have been started.
    pub(super) async fn heal_and_wait(&mut self) {
        self.heal_all();
        self.wait_for_healing().await;
    }

    pub(super) async fn wait_for_healing(&mut self) {
        self.commands.undo_remaining().await;
        while let Ok(Some(done)) = timeout(STEP_TIMEOUT, self.step_futures.next()).await {
            self.done(done);
        }
        self.recorder.addresses_changed();
        self.faults.hosts_changed();
    }

    /// Waits for the clients to exit, ends the scenario, and heals its faults.
    ///
    /// A container that a step stopped without `for` stays down, because its restart could return
    /// data that the remaining system has lost.
    pub(super) async fn end_and_heal(&mut self, timeline: &Timeline) {
        // An experiment has waited for its own clients.
        let last = timeline.parts.last().filter(|_| self.experiments.is_empty());
        self.finish_clients(&last.map(|part| self.clients_of(part)).unwrap_or_default()).await;
        self.sessions.finish_tallies();
        self.end_scenario().await;
        self.heal_all_but_outages();
        self.wait_for_healing().await;
    }

    /// Returns the hosts of the clients that send requests in `part`.
    pub(super) fn clients_of(&self, part: &TimelinePart) -> Vec<HostId> {
        let all = self.clients.iter().zip(&part.schedules);
        all.filter(|(_, schedule)| !schedule.is_empty()).map(|(host, _)| *host).collect()
    }

    /// Waits for clients to complete their iterations. Returns false if one has not exited.
    pub(super) async fn finish_clients(&mut self, hosts: &[HostId]) -> bool {
        let (runner, slack) = (self.runner, self.runner.request_deadline());
        let longest = runner.scenario.clients.iter().map(ScenarioClient::max_iteration_duration);
        let limit = longest.max().unwrap_or_default().saturating_add(slack).max(STEP_TIMEOUT);
        if self.are_clients_idle
            && !runner.wait_for_exits(hosts, limit).await
            && !runner.stop_clients(hosts).await
        {
            self.are_clients_idle = false;
            self.report_running_client();
        }
        self.are_clients_idle
    }

    /// Records [`Event::ScenarioEnded`] once. Everything that follows has a later timestamp.
    pub(super) async fn end_scenario(&mut self) {
        let (journal, now) = (&self.runner.journal, self.runner.platform.now());
        if !journal.with(|events, _| events.iter().any(|it| it.event == Event::ScenarioEnded)) {
            journal.record_event(now, "scenario", Event::ScenarioEnded);
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Heals all faults if a property or a pending operation needs that, and waits for top-level
    /// workloads. Then stops starting commands, and kills the drivers if there is an `eventually`
    /// but no `finally` property.
    pub(super) async fn prepare_ending(&mut self) {
        let has = |kind| self.runner.scenario.properties.iter().any(|one| one.kind == kind);
        let (has_eventually, has_finally) =
            (has(PropertyKind::Eventually), has(PropertyKind::Finally));
        let generated = self.runner.scenario.generated_workload.as_ref();
        let has_no_timeout = generated.is_some_and(|workload| workload.timeout().is_none());
        let needs_healing = has_eventually || has_finally || has_no_timeout;
        // A workload that requests its own faults relies on them until it ends.
        if needs_healing && self.requested_ids.is_empty() {
            self.heal_all();
        }
        let commands = self.commands;
        if commands.has_workloads() {
            self.run_until(commands.workloads_ended()).await;
        }
        self.queue.close();
        self.start_requested();
        self.cancel_failpoints();
        if needs_healing && !self.requested_ids.is_empty() {
            self.heal_all();
        }
        let kills_drivers = has_eventually && !has_finally;
        commands.enter(if kills_drivers { RunStage::Ending } else { RunStage::Draining });
    }

    /// Evaluates the `eventually` and `finally` properties, in that order.
    pub(super) async fn run_ending(&mut self) {
        let mut has_waited = false;
        for kind in [PropertyKind::Eventually, PropertyKind::Finally] {
            for property in self.runner.scenario.properties.iter().filter(|one| one.kind == kind) {
                if property.schedule() == Some(PropertySchedule::Once) && !has_waited {
                    wait_for_recovery(self.runner).await;
                    has_waited = true;
                }
                self.commands.run_property(property).await;
            }
        }
    }
}

/// Returns the time of the last fault or repair, if the run had a fault.
pub(super) fn last_change_us(runner: &crate::Runner) -> Option<u64> {
    runner.journal.with(|events, _| {
        let has_faults = events.iter().any(|event| event.is_fault());
        let last = events.iter().rev().find(|event| event.is_fault() || event.is_repair());
        last.filter(|_| has_faults).map(|event| event.at_us)
    })
}

pub(super) async fn wait_for_recovery(runner: &crate::Runner) {
    let Some(last_change_us) = last_change_us(runner) else {
        return;
    };
    let elapsed_us = micros(runner.platform.now()).saturating_sub(last_change_us);
    sleep(RECOVERY_TIME.saturating_sub(Duration::from_micros(elapsed_us))).await;
    let is_ready = || {
        runner.system.members().iter().all(|pod| {
            matches!(pod.member.phase, ChaosPodPhase::Succeeded | ChaosPodPhase::Failed)
                || runner.journal.is_ready(&pod.member.name)
        })
    };
    let deadline = Instant::now() + READY_TIMEOUT;
    while !is_ready() && Instant::now() < deadline {
        sleep(READY_POLL_INTERVAL).await;
    }
}
