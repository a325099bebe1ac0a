//! Performs the actions of the clients with `effects`, for the trials of a write and for the kept items.

mod calls;
mod kept;
mod trials;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use serde_json::Value;
use squall_container::hosts::HostId;
use squall_effects::Snapshot;
use squall_record::{HttpResult, UncheckedRequest};
use squall_scenario::file::ScenarioClient;
use squall_scenario::file::client::WriteKind;
use squall_workload::client::{ActionResult, FlowUser, UserAction};
use squall_workload::recorder::Recorder;
use tokio::time::{Instant, sleep};

use super::{STEP_TIMEOUT, ScenarioRun};
use crate::Runner;

pub(super) use kept::Durability;

const SECOND: Duration = Duration::from_secs(1);

/// The shortest time in which the asynchronous work of a write can complete.
const SETTLE_MIN: Duration = Duration::from_secs(2);

/// How long the reads are repeated to measure how late an effect can be.
const WATCH: Duration = Duration::from_secs(16);

/// How long a read may fail without a fault, before its error counts as an absent resource.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// How often a step that fails is sent. A pool can have several connections that a fault has broken.
const ATTEMPTS_MAX: usize = 6;

/// A client with `effects`.
#[derive(Clone)]
pub(super) struct CheckedFlow<'a> {
    client: &'a ScenarioClient,
    host: HostId,
    user: FlowUser,
    lag: Duration,
}

/// The result of some steps of a flow.
#[derive(Default)]
struct SentSteps {
    /// The bodies of the writes.
    bodies: Vec<Value>,
    /// The positions of the steps that the server has rejected.
    rejected: BTreeSet<usize>,
}

impl<'a> CheckedFlow<'a> {
    /// `hosts` are those of the scenario's clients. A control checks no effects.
    pub(super) fn all(runner: &'a Runner, hosts: &[HostId], recorder: &Recorder) -> Vec<Self> {
        let clients = runner.scenario.clients.iter().zip(hosts);
        let flows = clients.filter_map(|(client, host)| {
            let lag = client.effects?.lag.0;
            Some(Self { client, host: *host, user: FlowUser::new(client, recorder), lag })
        });
        flows.filter(|_| runner.scenario.control.is_none()).collect()
    }

    /// Returns the kind of the step at `position`, if it is a write.
    fn kind(&self, position: usize) -> Option<WriteKind> {
        let write = self.client.flow[position].request().filter(|it| !it.is_read())?;
        Some(WriteKind::of(&write.name()))
    }
}

impl ScenarioRun<'_> {
    async fn act(&mut self, flow: &CheckedFlow<'_>, action: UserAction) -> ActionResult {
        if self.are_clients_idle {
            self.runner.platform.start_client(flow.host, &flow.user.program(action));
            self.finish_clients(&[flow.host]).await;
        }
        flow.user.take_result()
    }

    async fn pause(&mut self, time: Duration) {
        self.run_until(sleep(time)).await;
    }

    /// Runs steps of the flow. Fails if one whose values are needed does.
    async fn run_steps(
        &mut self,
        flow: &CheckedFlow<'_>,
        item: usize,
        steps: Range<usize>,
    ) -> Option<SentSteps> {
        self.act(flow, UserAction::Run { item, steps: 0..0 }).await;
        let mut sent = SentSteps::default();
        for position in steps.filter(|it| flow.client.flow[*it].observation().is_none()) {
            let is_needed =
                flow.client.flow[position].request().is_some_and(|it| !it.capture.is_empty());
            for attempt in 1..=ATTEMPTS_MAX {
                let result =
                    self.act(flow, UserAction::Run { item, steps: position..position + 1 }).await;
                // The first rejection may be that of a session that has ended.
                let is_rejected =
                    result.replies.iter().any(|it| matches!(it.result, HttpResult::Status(..429)));
                if result.has_succeeded || (is_rejected && attempt > 1 && !is_needed) {
                    sent.rejected.extend((!result.has_succeeded).then_some(position));
                    sent.bodies.extend(result.bodies);
                    break;
                } else if attempt == ATTEMPTS_MAX {
                    return None;
                }
                self.pause(SECOND * attempt as u32).await;
            }
        }
        Some(sent)
    }

    /// Sends all reads, until none has an error. After a fault, that may take as long as a recovery.
    async fn read_all(&mut self, flow: &CheckedFlow<'_>) -> Option<Snapshot> {
        let has_faults = self.runner.journal.with(|events, _| {
            let last = events.iter().rfind(|it| it.event.fault().is_some());
            let now = self.runner.platform.now();
            last.is_some_and(|it| now < Duration::from_micros(it.at_us) + STEP_TIMEOUT)
        });
        let deadline = Instant::now() + if has_faults { STEP_TIMEOUT } else { READ_TIMEOUT };

        let mut delay = SECOND / 2;
        loop {
            let is_final = Instant::now() >= deadline;
            let result = self.act(flow, UserAction::Read { is_final }).await;
            if result.has_succeeded || is_final {
                return result.has_succeeded.then_some(result.snapshot);
            }
            self.pause(delay).await;
            delay = (delay * 2).min(SECOND * 16);
        }
    }

    fn omit(&mut self, what: String, reason: &str) {
        let omitted = UncheckedRequest::new(what, reason);
        if !self.effects.omitted.contains(&omitted) {
            self.effects.omitted.push(omitted);
        }
    }
}
