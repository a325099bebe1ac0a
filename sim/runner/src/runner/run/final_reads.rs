//! Continues a run after its scenario until the history checkers have their final reads.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_check::{CheckedRun, DEFAULT_LAG_US, FinalReads, check_run};
use squall_container::hosts::HostId;
use squall_record::{Event, HttpResult, RequestRecord, RunRecord, TimedEvent, micros};
use squall_scenario::file::ScenarioClient;
use squall_scenario::file::client::{FlowRequest, FlowStep, ResponseCheck};
use squall_scenario::timeline::ClientSchedule;
use squall_workload::client;
use squall_workload::generated::Workload;
use squall_workload::recorder::Recorder;
use tokio::time::{Instant, sleep};

use super::ScenarioRun;
use super::ending::{RECOVERY_TIME, last_change_us, wait_for_recovery};
use crate::Runner;
use crate::runner::generated;

/// The pause after the first attempt. It doubles after each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// The longest `lag` for which attempts are repeated on a real platform, and in the simulation.
const LAG_MAX: Duration = Duration::from_secs(300);
const SIMULATED_LAG_MAX: Duration = Duration::from_secs(2 * 3_600);

/// The longest `lag` for which the writes of one experiment are read back. If some are still missing, the
/// run ends, and its final reads wait for the whole `lag`.
const READ_BACK_LAG_MAX: Duration = Duration::from_secs(60);

/// How often the complete flows run after the `lag`. The first run may find that its session has
/// expired.
const FLOW_RUNS_MAX: usize = 3;

impl ScenarioRun<'_> {
    /// Heals all faults, and runs the final operations of a generated workload.
    pub(super) async fn finish_generated(&mut self, workload: &Workload<'_>) {
        self.end_scenario().await;
        self.heal_and_wait().await;
        let (runner, recorder, lag_max) = (self.runner, self.recorder, self.lag_max());
        let is_decided = |waited| {
            check(runner, recorder, None).into_iter().all(|(passed, FinalReads { lag })| {
                let limit = match (passed, lag) {
                    (Some(true), _) => return true,
                    (Some(false), Some(_)) => Duration::ZERO,
                    (_, lag) => lag.map_or(Duration::from_micros(DEFAULT_LAG_US), |lag| lag.0),
                };
                // A node can serve reads before it has recovered, even if they do not lag otherwise.
                waited >= limit.clamp(RECOVERY_TIME, lag_max)
            })
        };
        generated::record_end(runner, workload.finish(is_decided).await);
    }

    /// Reads until the checkers are decided. If that finds no failure and leaves one inconclusive,
    /// restores the containers that are down, and reads again.
    pub(super) async fn run_final_reads(&mut self) {
        let readers = self.readers();
        let has_programs =
            self.recorder.with_requests(|requests| requests.iter().any(is_from_main_process));
        if (readers.is_empty() && !has_programs) || self.is_decided(RECOVERY_TIME, None) {
            return;
        }
        wait_for_recovery(self.runner).await;
        if !self.read_until_decided(&readers, None).await {
            return;
        }
        let results: Vec<_> =
            check(self.runner, self.recorder, None).into_iter().map(|(passed, _)| passed).collect();
        if results.contains(&None) && !results.contains(&Some(false)) {
            self.heal_all();
            if !self.step_futures.is_empty() {
                self.wait_for_healing().await;
                wait_for_recovery(self.runner).await;
                self.read_until_decided(&readers, None).await;
            }
        }
    }

    /// Reads as if the scenario ended now. Returns true if no checker fails or is inconclusive.
    pub(super) async fn read_back(&mut self) -> bool {
        let (readers, end_us) = (self.readers(), Some(micros(self.runner.platform.now())));
        if readers.is_empty() {
            return true;
        }
        let passed =
            |run: &Self| check(run.runner, run.recorder, end_us).into_iter().map(|it| it.0);
        self.read_until_decided(&readers, end_us).await
            && passed(self).all(|passed| passed == Some(true))
    }

    fn readers(&self) -> Vec<(ScenarioClient, HostId)> {
        let clients = self.runner.scenario.clients.iter().zip(self.clients);
        clients.filter_map(|(client, host)| Some((to_reader(client)?, *host))).collect()
    }

    /// Runs `readers` until the checkers are decided or their lag has elapsed. Returns false if one
    /// does not exit.
    async fn read_until_decided(
        &mut self,
        readers: &[(ScenarioClient, HostId)],
        end_us: Option<u64>,
    ) -> bool {
        let runner = self.runner;
        let lags = runner.scenario.invariants.iter().filter_map(|one| one.final_reads()?.lag);
        let limit = lags.fold(Duration::from_micros(DEFAULT_LAG_US), |max, lag| max.max(lag.0));
        let limit = limit.min(end_us.map_or(self.lag_max(), |_| READ_BACK_LAG_MAX));
        let (deadline, mut pause) = (Instant::now() + limit, FIRST_PAUSE);
        loop {
            let is_last = Instant::now() >= deadline;
            let are_idle = self.run_once(readers).await;
            if !are_idle || self.is_decided(Duration::ZERO, end_us) {
                return are_idle;
            } else if is_last {
                break;
            }
            sleep(pause.min(deadline.saturating_duration_since(Instant::now()))).await;
            pause *= 2;
        }
        // Only a write makes a later read longer, which shows that the last one was not truncated.
        let clients = runner.scenario.clients.iter().cloned().zip(self.clients.iter().copied());
        let clients = Vec::from_iter(clients.filter(|(client, _)| {
            client.requests().any(has_read) && (client.idle || limit > LAG_MAX)
        }));
        for _ in 0..FLOW_RUNS_MAX {
            let are_idle = self.run_once(&clients).await;
            if !are_idle || self.is_decided(Duration::ZERO, end_us) {
                return are_idle;
            }
        }
        true
    }

    fn lag_max(&self) -> Duration {
        if self.runner.platform.is_simulated() { SIMULATED_LAG_MAX } else { LAG_MAX }
    }

    /// Runs one iteration of each user of `clients`. Returns false if one does not exit.
    async fn run_once(&mut self, clients: &[(ScenarioClient, HostId)]) -> bool {
        for (one, host) in clients {
            let schedule = ClientSchedule::Requests { count: one.users, pause: Duration::ZERO };
            let (shift, now) = (client::ClientShift::default(), Instant::now());
            let program =
                client::program(one, &schedule, shift, now, self.recorder, &self.sessions);
            self.runner.platform.start_client(*host, &program);
        }
        let hosts: Vec<HostId> = clients.iter().map(|(_, host)| *host).collect();
        self.finish_clients(&hosts).await
    }

    /// Returns true if no invariant needs another read, and the last read of each client and main
    /// process began at least `delay` after the last fault or repair.
    fn is_decided(&self, delay: Duration, end_us: Option<u64>) -> bool {
        let from_us = last_change_us(self.runner).map_or(0, |at_us| at_us + micros(delay));
        let are_recent = self.recorder.with_requests(|requests| {
            let reads = requests.iter().filter_map(|request| {
                let one = request.operation.as_deref().filter(|one| is_read(one.f.as_str()))?;
                (one.source == request.client).then_some((&one.source, one.invoked_us))
            });
            let mut last_us = BTreeMap::new();
            last_us.extend(reads);
            last_us.into_values().all(|at_us| at_us >= from_us)
        });
        are_recent
            && check(self.runner, self.recorder, end_us)
                .into_iter()
                .all(|(passed, reads)| passed.is_some_and(|passed| passed || reads.lag.is_some()))
    }
}

/// Returns the current result of each invariant that needs final reads. `end_us` replaces the end of a
/// scenario that has not ended.
fn check(
    runner: &Runner,
    recorder: &Recorder,
    end_us: Option<u64>,
) -> Vec<(Option<bool>, FinalReads)> {
    let requests = recorder.with_requests(|requests| requests.to_vec());
    let mut record = RunRecord { requests, ..runner.journal.timeline() };
    record
        .events
        .extend(end_us.map(|at_us| TimedEvent::new(at_us, "scenario", Event::ScenarioEnded)));
    let results = runner.scenario.invariants.iter().filter_map(|invariant| {
        let reads = invariant.final_reads()?;
        let results = check_run(std::slice::from_ref(invariant), CheckedRun::new(&record));
        Some((results[0].passed, reads))
    });
    results.collect()
}

/// Returns the client that performs the final reads of `client`, if it has any. It omits the writes
/// of the flow, unless a read may depend on another step or the client is `idle`.
fn to_reader(client: &ScenarioClient) -> Option<ScenarioClient> {
    let mut reader = client.requests().any(has_read).then(|| client.clone())?;
    let are_independent = client.flow.iter().all(|step| match step {
        FlowStep::Think(_) => true,
        FlowStep::Request(request) if has_read(request) => {
            request.expect == ResponseCheck::default()
        }
        FlowStep::Request(request) => request.operation.is_some() && request.capture.is_empty(),
    });
    if are_independent && !client.idle {
        reader.flow.retain(|step| matches!(step, FlowStep::Request(request) if has_read(request)));
    }
    Some(reader)
}

fn has_read(request: &FlowRequest) -> bool {
    request.operation.as_ref().is_some_and(|operation| is_read(operation.f.as_str()))
}

fn is_read(f: &str) -> bool {
    matches!(f, "read" | "drain")
}

/// Returns true if a container's main process reported the request. Unlike a command, it may still
/// be running, and read again.
fn is_from_main_process(request: &RequestRecord) -> bool {
    matches!(request.outcome, HttpResult::Reported(_))
        && request.operation.as_ref().is_some_and(|one| one.source == request.client)
}
