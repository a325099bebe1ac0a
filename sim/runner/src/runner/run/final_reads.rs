//! Continues a run after its scenario until the history checkers have their final reads.

use std::time::Duration;

use futures::future::join_all;
use squall_check::{CheckedRun, DEFAULT_LAG_US, check_run};
use squall_container::hosts::HostId;
use squall_record::{HttpResult, RequestRecord, RunRecord};
use squall_scenario::file::ScenarioClient;
use squall_scenario::timeline::{ClientSchedule, Timeline};
use tokio::time::{Instant, sleep, timeout};

use super::ending::wait_for_recovery;
use super::{STEP_TIMEOUT, ScenarioRun};
use crate::client;

/// The pause after the first attempt. It doubles after each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// The longest `lag` for which attempts are repeated.
const LAG_MAX: Duration = Duration::from_secs(300);

impl ScenarioRun<'_> {
    pub(super) fn needs_final_reads(&self) -> bool {
        self.runner.scenario.invariants.iter().any(|one| one.final_reads().is_some())
    }

    /// Waits for the clients and `workloads` to exit, heals all faults, and runs the clients that
    /// read until the checkers are decided or their lag has elapsed.
    pub(super) async fn run_final_reads(
        &mut self,
        timeline: &Timeline,
        workloads: &[HostId],
        deadline: Instant,
    ) {
        if !self.needs_final_reads() {
            return;
        }
        let schedules = timeline.parts.last().map_or(&[][..], |part| &part.schedules[..]);
        let started = self.clients.iter().zip(schedules).filter(|(_, turn)| !turn.is_empty());
        let started: Vec<HostId> = started.map(|(host, _)| *host).collect();
        // The caller reports a workload that does not exit.
        self.wait_for_exits(workloads, deadline.saturating_duration_since(Instant::now())).await;
        let are_idle = self.finish_clients(&started).await;
        self.sessions.finish_tallies();
        self.end_scenario().await;
        self.heal_and_wait().await;
        if are_idle {
            self.read_until_decided().await;
        }
    }

    async fn read_until_decided(&mut self) {
        let runner = self.runner;
        let clients = runner.scenario.clients.iter().zip(self.clients.iter().copied());
        let readers: Vec<_> = clients.filter(|(client, _)| is_reader(client)).collect();
        let hosts: Vec<HostId> = readers.iter().map(|(_, host)| *host).collect();
        let has_programs = self.with_requests(|requests| requests.iter().any(is_from_main_process));
        if readers.is_empty() && (!has_programs || self.is_decided()) {
            return;
        }
        wait_for_recovery(runner).await;
        let lags = runner.scenario.invariants.iter().filter_map(|one| one.final_reads()?.lag);
        let limit = lags.fold(Duration::from_micros(DEFAULT_LAG_US), |max, lag| max.max(lag.0));
        let (deadline, mut pause) = (Instant::now() + limit.min(LAG_MAX), FIRST_PAUSE);
        loop {
            let is_last = Instant::now() >= deadline;
            for &(reader, host) in &readers {
                let turn = ClientSchedule::Requests { count: reader.users, pause: Duration::ZERO };
                let (shift, now) = (client::ClientShift::default(), Instant::now());
                let program =
                    client::program(reader, &turn, shift, now, self.recorder, &self.sessions);
                runner.platform.start_client(host, &program);
            }
            if !self.finish_clients(&hosts).await || is_last || self.is_decided() {
                return;
            }
            sleep(pause.min(deadline.saturating_duration_since(Instant::now()))).await;
            pause *= 2;
        }
    }

    /// Returns true if no invariant needs another read.
    fn is_decided(&self) -> bool {
        let journal = &self.runner.journal;
        let record = RunRecord {
            requests: self.with_requests(<[RequestRecord]>::to_vec),
            ..journal.timeline()
        };
        self.runner.scenario.invariants.iter().all(|invariant| {
            let Some(reads) = invariant.final_reads() else { return true };
            let results = check_run(std::slice::from_ref(invariant), CheckedRun::new(&record));
            results[0].passed.is_some_and(|passed| passed || reads.lag.is_some())
        })
    }

    fn with_requests<T>(&self, read: impl FnOnce(&[RequestRecord]) -> T) -> T {
        self.recorder.with_range(Duration::ZERO, Duration::ZERO, |requests, _| read(requests))
    }

    /// Waits for clients to complete their iterations. Returns false if one does not exit.
    async fn finish_clients(&mut self, hosts: &[HostId]) -> bool {
        let (runner, slack) = (self.runner, self.runner.request_deadline());
        let longest = runner.scenario.clients.iter().map(ScenarioClient::max_iteration_duration);
        let limit = longest.max().unwrap_or_default().saturating_add(slack).max(STEP_TIMEOUT);
        if self.wait_for_exits(hosts, limit).await {
            return true;
        }
        hosts.iter().for_each(|host| runner.platform.stop_client(*host));
        self.wait_for_exits(hosts, slack).await
    }

    async fn wait_for_exits(&mut self, hosts: &[HostId], limit: Duration) -> bool {
        let exits: Vec<_> =
            hosts.iter().map(|host| self.runner.platform.client_exit(*host)).collect();
        timeout(limit, join_all(exits)).await.is_ok()
    }
}

fn is_reader(client: &ScenarioClient) -> bool {
    let mut operations = client.requests().filter_map(|request| request.operation.as_ref());
    operations.any(|operation| matches!(operation.f.as_str(), "read" | "drain"))
}

/// Returns true if a container's main process reported the request. Unlike a command, it may still
/// be running, and read again.
fn is_from_main_process(request: &RequestRecord) -> bool {
    matches!(request.outcome, HttpResult::Reported(_))
        && request.operation.as_ref().is_some_and(|one| one.source == request.client)
}
