//! Reads until the history checkers are decided, or their lag has elapsed.

use std::time::Duration;

use squall_check::{CheckedRun, DEFAULT_LAG_US, FinalReads, MISSING_METRIC, check_run};
use squall_container::hosts::HostId;
use squall_record::{Event, HttpResult, Invariant, RequestRecord, RunRecord, TimedEvent, micros};
use squall_scenario::file::ScenarioClient;
use squall_scenario::file::client::{FlowRequest, FlowStep, ResponseCheck};
use squall_scenario::timeline::ClientSchedule;
use squall_workload::recorder::Recorder;
use tokio::time::{Instant, sleep_until};

use super::ScenarioRun;
use super::ending::Ending;
use crate::Runner;
use crate::runner::generated;

/// The delay after each attempt, in seconds. All but the last add up to more than any `lag`.
const RETRY_DELAYS_S: [u64; 16] =
    [1, 2, 4, 8, 16, 32, 64, 200, 250, 300, 400, 500, 700, 900, 7_200, 0];

/// The longest `lag` for which attempts are repeated on a real platform, and in the simulation.
pub(super) const LAG_MAX: Duration = Duration::from_secs(300);
const SIMULATED_LAG_MAX: Duration = Duration::from_secs(2 * 3_600);

/// The longest `lag` for which the writes of one experiment are read back. If some are still missing, the
/// run ends, and its final reads wait for the whole `lag`.
const EXPERIMENT_LAG_MAX: Duration = Duration::from_secs(60);

/// How often the reads are repeated after the `lag`. The first may find that its session has expired.
const LATE_READS_MAX: usize = 3;

impl ScenarioRun<'_> {
    /// Makes the final reads. Returns true if there are none, or if all checkers pass.
    pub(super) async fn make_final_reads(&mut self, ending: Ending, is_quiet: bool) -> bool {
        let runner = self.runner;
        let recorder = self.recorder;
        let lag = self.lag(ending);
        if let Some(workload) = self.generated.filter(|_| ending == Ending::Run) {
            let limit = runner.scenario.recovery.unwrap_or_default().within.0;
            let is_done = |waited| waited >= lag || is_decided(&check(runner, recorder, None));
            generated::record_end(runner, workload.finish(limit, is_done).await);
        }

        let clients = runner.scenario.clients.iter().zip(self.clients);
        let readers =
            Vec::from_iter(clients.filter_map(|(it, host)| Some((to_reader(it)?, *host))));
        let has_programs = ending == Ending::Run
            && recorder.with_requests(|requests| requests.iter().any(is_from_main_process));
        let has_checkers = runner.scenario.invariants.iter().any(|it| it.final_reads().is_some());
        if !has_checkers || (readers.is_empty() && !has_programs) {
            return true;
        }

        // The checkers treat an experiment as if the scenario ended now.
        let end_us = (ending == Ending::Experiment).then(|| micros(runner.platform.now()));
        self.read_until_decided(&readers, end_us, lag, is_quiet).await;
        self.are_clients_idle
            && check(runner, recorder, end_us).iter().all(|it| it.0.passed == Some(true))
    }

    /// Returns the time for which reads are repeated while a checker is undecided.
    fn lag(&self, ending: Ending) -> Duration {
        let lags = self.runner.scenario.invariants.iter().filter_map(|one| one.final_reads()?.lag);
        let lag = lags.fold(Duration::from_micros(DEFAULT_LAG_US), |max, lag| max.max(lag.0));
        lag.min(match ending {
            Ending::Experiment => EXPERIMENT_LAG_MAX,
            Ending::Run if self.runner.platform.is_simulated() => SIMULATED_LAG_MAX,
            Ending::Run => LAG_MAX,
        })
    }

    async fn read_until_decided(
        &mut self,
        readers: &[(ScenarioClient, HostId)],
        end_us: Option<u64>,
        lag: Duration,
        is_quiet: bool,
    ) {
        let deadline = Instant::now() + lag;
        let mut missing_before = None;
        for delay in RETRY_DELAYS_S.map(Duration::from_secs) {
            let is_last = Instant::now() >= deadline;
            if self.read_once(readers, end_us).await {
                return;
            } else if is_last {
                break;
            }

            let next = deadline.min(Instant::now() + delay);
            let mut undecided = check(self.runner, self.recorder, end_us);
            undecided.retain(|it| !is_decided(std::slice::from_ref(it)));
            // A checker counts its lag from a write or a repair, so it can expire before the deadline.
            let mut lags =
                undecided.iter().map(|(_, reads)| reads.lag.map_or(Duration::ZERO, |it| it.0));
            let may_expire =
                next == deadline || lags.any(|lag| self.recorder.scenario_start() + lag <= next);

            // Skipping time would suppress the retries during an outage, and the work on a backlog.
            let missing = count_missing(&undecided);
            let is_stalled = missing.zip(missing_before).is_some_and(|(now, before)| now >= before);
            missing_before = missing;
            if is_quiet && is_stalled {
                self.skip_idle_time(next, if may_expire { next } else { deadline }).await;
            }
            self.run_until(sleep_until(next)).await;
            if may_expire && !self.has_recovered_from_skips() {
                return;
            }
        }

        let mut repeated = readers.to_vec();
        repeated.retain(|(client, _)| client.idle || lag > LAG_MAX);
        for _ in 0..LATE_READS_MAX {
            if self.read_once(&repeated, end_us).await {
                return;
            }
        }
    }

    /// Runs one iteration of each user of `clients`. Returns true if no further read is needed or possible.
    async fn read_once(
        &mut self,
        clients: &[(ScenarioClient, HostId)],
        end_us: Option<u64>,
    ) -> bool {
        for (one, host) in clients.iter().filter(|_| self.are_clients_idle) {
            let schedule = ClientSchedule::Requests { count: one.users, pause: Duration::ZERO };
            self.start_client(one, *host, &schedule);
        }

        let hosts = Vec::from_iter(clients.iter().map(|(_, host)| *host));
        !self.finish_clients(&hosts).await || is_decided(&check(self.runner, self.recorder, end_us))
    }
}

/// Returns true if no result of [`check`] can change. Without a `lag`, a failure may be transient.
fn is_decided(results: &[(Invariant, FinalReads)]) -> bool {
    results
        .iter()
        .all(|(result, reads)| result.passed.is_some_and(|passed| passed || reads.lag.is_some()))
}

/// Returns the total number of missing writes, or `None` if a checker does not report that metric.
fn count_missing(results: &[(Invariant, FinalReads)]) -> Option<i64> {
    results.iter().map(|(result, _)| result.metrics.get(MISSING_METRIC)).sum()
}

/// Returns the current result of each invariant that needs final reads. `end_us` replaces the end of a
/// scenario that has not ended.
fn check(
    runner: &Runner,
    recorder: &Recorder,
    end_us: Option<u64>,
) -> Vec<(Invariant, FinalReads)> {
    let requests = recorder.with_requests(|requests| requests.to_vec());
    let mut record = RunRecord { requests, ..runner.journal.timeline() };
    record
        .events
        .extend(end_us.map(|at_us| TimedEvent::new(at_us, "scenario", Event::ScenarioEnded)));
    let results = runner.scenario.invariants.iter().filter_map(|invariant| {
        let reads = invariant.final_reads()?;
        let mut results = check_run(std::slice::from_ref(invariant), CheckedRun::new(&record));
        Some((results.pop()?, reads))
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
    request
        .operation
        .as_ref()
        .is_some_and(|operation| matches!(operation.f.as_str(), "read" | "drain"))
}

/// Returns true if a container's main process reported the request. Unlike a command, it may still
/// be running, and read again.
fn is_from_main_process(request: &RequestRecord) -> bool {
    matches!(request.outcome, HttpResult::Reported(_))
        && request.operation.as_ref().is_some_and(|one| one.source == request.client)
}
