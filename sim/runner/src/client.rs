//! The load client: an ordinary program that runs on its own host outside the system under test.
//!
//! It is restarted for each part of the scenario with a complete schedule ([`ClientSchedule`]), so it
//! needs no control channel. On SIGTERM it stops sending, and exits once every request has an
//! outcome. `generate` builds the requests; `call` and `metric` read the responses.
//!
//! Out of scope: redirects, cookies. A failed request counts as failed even if a retry succeeds.

mod call;
mod generate;
mod metric;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use squall_host::{Host, Program, ProgramInfo, Shutdown};
use squall_record::{Failure, HttpResult, Name};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::client::call::RequestSender;
use crate::client::generate::RequestGenerator;
use crate::recorder::{ExtractedValues, Recorder};
use squall_scenario::file::{RequestPace, ScenarioClient};
use squall_scenario::timeline::{ClientSchedule, PaceStretch};

/// Maximum number of in-flight requests per client, so that an open loop cannot flood a stalled
/// system. Further requests are recorded as [`Failure::Overload`].
const IN_FLIGHT_MAX: usize = 4096;

/// Returns a client's program for the timeline segment that started at `began`. The program exits
/// when its schedule is complete and every request has an outcome.
pub fn program(
    client: &ScenarioClient,
    turn: &ClientSchedule,
    began: Instant,
    recorder: &Recorder,
) -> Program {
    let (client, recorder) = (Arc::new(client.clone()), recorder.clone());
    let turn = Arc::new(turn.clone());
    Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let (client, turn, recorder) = (client.clone(), turn.clone(), recorder.clone());
        async move {
            let user = User {
                name: Name::from(client.name.value.as_str()),
                drafts: Arc::new(RequestGenerator::new(client.clone())),
                caller: Arc::new(RequestSender::new(host, client.clone())),
                recorder,
                in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
                sent: Arc::default(),
                began,
                shutdown,
            };
            let mut users = JoinSet::new();
            for number in 0..client.users {
                users.spawn(user.clone().run(turn.clone(), number == 0));
            }
            while users.join_next().await.is_some() {}
            Ok::<(), std::convert::Infallible>(())
        }
    })
}

/// One virtual user of a client. An open-loop client has exactly one.
#[derive(Clone)]
struct User {
    name: Name,
    drafts: Arc<RequestGenerator>,
    caller: Arc<RequestSender>,
    recorder: Recorder,
    in_flight: Arc<Semaphore>,
    /// The number of requests that all users together have started, if the schedule has a fixed
    /// count.
    sent: Arc<AtomicU32>,
    began: Instant,
    shutdown: Shutdown,
}

impl User {
    async fn run(self, turn: Arc<ClientSchedule>, is_first: bool) {
        match &*turn {
            ClientSchedule::Stretches(stretches) => self.keep_pace(stretches, is_first).await,
            ClientSchedule::Requests { count, pause } => self.send_all(*count, *pause).await,
        }
    }

    /// Sends requests until all users together have sent `count`.
    async fn send_all(&self, count: u32, pause: Duration) {
        while self.sent.fetch_add(1, Ordering::Relaxed) < count {
            self.request().await;
            if !self.sleep_until(Instant::now() + pause).await {
                break;
            }
        }
    }

    async fn keep_pace(&self, stretches: &[PaceStretch], is_first: bool) {
        let mut sent = JoinSet::new();
        let began = self.began;
        'turn: for stretch in stretches {
            match stretch.pace {
                RequestPace::Open { period } if is_first => {
                    let mut at = stretch.from;
                    while at < stretch.to {
                        if !self.sleep_until(began + at).await {
                            break 'turn;
                        }
                        // A timer fires up to 1 ms late, which may be after the end of the
                        // interval.
                        if began.elapsed() >= stretch.to {
                            break;
                        }
                        self.send(&mut sent);
                        at += period;
                    }
                }
                RequestPace::Open { .. } => {}
                RequestPace::Closed { pause } => {
                    if !self.sleep_until(began + stretch.from).await {
                        break 'turn;
                    }
                    while began.elapsed() < stretch.to {
                        self.request().await;
                        if began.elapsed() + pause >= stretch.to {
                            break;
                        }
                        if !self.sleep_until(Instant::now() + pause).await {
                            break 'turn;
                        }
                    }
                }
            }
        }
        while sent.join_next().await.is_some() {}
    }

    /// Sleeps until `at`. Returns false if shutdown is requested first.
    async fn sleep_until(&self, at: Instant) -> bool {
        tokio::select! {
            biased;
            () = self.shutdown.requested() => false,
            () = sleep_until(at) => true,
        }
    }

    /// Sends one request without waiting for its response.
    fn send(&self, sent: &mut JoinSet<()>) {
        while sent.try_join_next().is_some() {}
        let Ok(permit) = self.in_flight.clone().try_acquire_owned() else {
            let ticket = self.recorder.record_sent(&self.name, self.drafts.next().kept);
            let outcome = HttpResult::Failure(Failure::Overload);
            self.recorder.record_outcome(ticket, outcome, &ExtractedValues::default());
            return;
        };
        let user = self.clone();
        sent.spawn(async move {
            user.request().await;
            drop(permit);
        });
    }

    async fn request(&self) {
        let mut draft = self.drafts.next();
        let kept = draft.kept.take();
        for _ in 0..=self.caller.client.retries {
            let ticket = self.recorder.record_sent(&self.name, kept.clone());
            let (outcome, servers) = self.caller.call(draft.clone()).await;
            self.recorder.record_outcome(ticket, outcome, &servers);
            let is_served = matches!(outcome, HttpResult::Status(status) if status < 500);
            if is_served || self.shutdown.is_requested() {
                break;
            }
        }
    }
}
