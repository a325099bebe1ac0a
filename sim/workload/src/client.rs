//! The load client: an ordinary program that runs on its own host outside the system under test.
//!
//! It is restarted for each part of the scenario with a complete schedule ([`ClientSchedule`]), so it
//! needs no control channel. On SIGTERM it stops sending, and exits once every request has an
//! outcome. A failed request counts as failed even if a retry succeeds.
//!
//! | module | purpose |
//! |---|---|
//! | `flow` | one iteration: login, steps, retries and operations |
//! | `trial` | the requests with which the effects of a flow's writes are checked |
//! | `generate`, `template` | variables, and the requests that are built from them |
//! | `call`, `redirect`, `cookies`, `tls` | sending a request |
//! | `check`, `extract`, `metric` | reading a response |
//! | `pagination` | a read that takes several requests |
//! | `assets` | the scripts and stylesheets of a page |
//! | `capture` | headers and bodies for the run record |
//! | `session` | state that lasts for the whole run |
//! | `shift` | the offset of the send times, which depends on the seed |
//! | `results` | check results for wrong responses and flows that never complete |

mod assets;
mod call;
mod capture;
mod check;
mod cookies;
mod extract;
mod flow;
mod generate;
mod metric;
mod pagination;
mod redirect;
mod results;
mod session;
mod shift;
mod template;
#[cfg(feature = "tls")]
mod tls;
mod trial;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use squall_host::{Host, Program, ProgramInfo, Shutdown};
use squall_record::{HttpResult, RequestRecord};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::client::flow::FlowRunner;
use crate::client::session::Session;
use crate::recorder::Recorder;

pub use assets::{Asset, find_assets};
use squall_scenario::file::client::StatusRange;
use squall_scenario::file::{RequestPace, ScenarioClient};
use squall_scenario::timeline::{ClientSchedule, PaceStretch};

pub use call::{send_once, tls_net};
pub use redirect::location as redirect_location;
pub use session::ClientSessions;
pub use shift::ClientShift;
pub use trial::{ActionResult, FlowUser, UserAction};

/// Maximum number of in-flight iterations per client, so that an open loop cannot flood a stalled
/// system. Further iterations are recorded as [`squall_record::Failure::Overload`].
const IN_FLIGHT_MAX: usize = 4096;

/// Returns a client's program for the timeline segment that started at `start`. The program exits
/// when its schedule is complete and every request has an outcome.
pub fn program(
    client: &ScenarioClient,
    schedule: &ClientSchedule,
    shift: ClientShift,
    start: Instant,
    recorder: &Recorder,
    sessions: &ClientSessions,
) -> Program {
    let client = Arc::new(client.clone());
    let recorder = recorder.clone();
    let schedule = Arc::new(schedule.clone());
    let sessions = sessions.clone();
    Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let client = client.clone();
        let schedule = schedule.clone();
        let recorder = recorder.clone();
        let sessions = sessions.clone();
        let shift = shift.clone();
        async move {
            let user = User {
                number: 1,
                flow: Arc::new(FlowRunner::new(client.clone(), host, shutdown, recorder, sessions)),
                in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
                sent: Arc::default(),
                shift,
                start,
            };
            let mut users = JoinSet::new();
            for number in 1..=client.users {
                users.spawn(User { number, ..user.clone() }.run(schedule.clone()));
            }
            while users.join_next().await.is_some() {}
            Ok::<(), !>(())
        }
    })
}

/// Returns true if the request's status is in its client's `ignore_status`.
pub fn is_ignored(clients: &[ScenarioClient], request: &RequestRecord) -> bool {
    let HttpResult::Status(status) = request.outcome else {
        return false;
    };
    clients.iter().any(|client| {
        StatusRange::any_contains(&client.ignore_status, status)
            && client.name.value == request.client.as_str()
    })
}

/// One virtual user of a client. An open-loop client has exactly one.
#[derive(Clone)]
struct User {
    /// The value of `${user}`, starting at 1.
    number: u32,
    flow: Arc<FlowRunner>,
    in_flight: Arc<Semaphore>,
    /// The number of iterations that all users together have started, if the schedule has a fixed
    /// count.
    sent: Arc<AtomicU32>,
    shift: ClientShift,
    start: Instant,
}

impl User {
    async fn run(self, schedule: Arc<ClientSchedule>) {
        let FlowRunner { name, sessions, .. } = &*self.flow;
        let mut session = sessions.resume(name, self.number);
        match &*schedule {
            ClientSchedule::Stretches(stretches) => self.run_paced(stretches, &mut session).await,
            ClientSchedule::Requests { count, pause } => {
                self.send_all(*count, *pause, &mut session).await;
            }
        }
        sessions.suspend(name, self.number, session);
    }

    /// Runs iterations until all users together have started `count`.
    async fn send_all(&self, count: u32, pause: Duration, session: &mut Session) {
        while self.sent.fetch_add(1, Ordering::Relaxed) < count {
            self.flow.iterate(self.number, session, None).await;
            if !self.flow.sleep_until(Instant::now() + pause).await {
                break;
            }
        }
    }

    async fn run_paced(&self, stretches: &[PaceStretch], session: &mut Session) {
        let mut sent = JoinSet::new();
        let start = self.start;

        'schedule: for (index, stretch) in stretches.iter().enumerate() {
            // An iteration continues across a change of pace, but not while the client is off.
            let extend = |to, next: &PaceStretch| if next.from == to { next.to } else { to };
            let end = start + stretches[index + 1..].iter().fold(stretch.to, extend);
            match stretch.pace {
                RequestPace::Open { period } if self.number == 1 => {
                    let mut at = stretch.from;
                    while at < stretch.to {
                        let shifted = at + self.shift.delay(at, period, stretch);
                        if !self.flow.sleep_until(start + shifted).await {
                            break 'schedule;
                        }
                        // A timer fires up to 1 ms late, which may be after the end of the
                        // interval.
                        if start.elapsed() >= stretch.to {
                            break;
                        }
                        self.send(&mut sent, end);
                        at += period;
                    }
                }

                RequestPace::Open { .. } => {}
                RequestPace::Closed { pause } => {
                    let mut delay = Duration::ZERO;
                    if !self.flow.sleep_until(start + stretch.from).await {
                        break 'schedule;
                    }
                    while start.elapsed() < stretch.to {
                        self.flow.iterate(self.number, session, Some(end)).await;
                        // The time at which the next request would be sent without the shift.
                        let at = start.elapsed().saturating_sub(delay) + pause;
                        if at >= stretch.to {
                            break;
                        }
                        delay = self.shift.delay(at, pause, stretch);
                        if !self.flow.sleep_until(start + at + delay).await {
                            break 'schedule;
                        }
                    }
                }
            }
        }

        while sent.join_next().await.is_some() {}
    }

    /// Starts an iteration without waiting for it. As in Artillery, each one has a new session.
    fn send(&self, sent: &mut JoinSet<()>, end: Instant) {
        while sent.try_join_next().is_some() {}
        let Ok(permit) = self.in_flight.clone().try_acquire_owned() else {
            self.flow.record_overload(self.number);
            return;
        };
        let flow = self.flow.clone();
        let number = self.number;
        sent.spawn(async move {
            flow.iterate(number, &mut Session::default(), Some(end)).await;
            drop(permit);
        });
    }
}
