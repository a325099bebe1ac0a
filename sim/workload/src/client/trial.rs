//! The user who sends the requests of a client with `effects`, one action at a time.
//!
//! Out of scope: the order of the actions, and faults. `squall-runner` controls both.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::Value;
use squall_effects::{Snapshot, reply_shape};
use squall_host::{Host, Mutex, Program, ProgramInfo, Shutdown};
use squall_record::trial::WriteReply;
use squall_record::{HttpResult, Outcome};
use squall_scenario::file::ScenarioClient;
use squall_scenario::file::client::{
    BodyTemplate, FlowRequest, FlowStep, HttpUrl, read_or_write_name,
};
use squall_scenario::file::generate::ID_VARIABLE;
use squall_scenario::is_credential_name;
use tokio::time::sleep;

use super::ClientSessions;
use super::cookies::CookieJar;
use super::flow::{Attempt, FlowRunner};
use super::session::Session;
use super::template::{Scope, Variables};
use crate::recorder::{Recorder, Ticket};

/// The first value of `${id}`. It exceeds those of other clients, and is unlikely to be part of another value.
const FIRST_ID: u64 = 570_001;

#[derive(Clone)]
pub enum UserAction {
    /// Runs these steps of the flow for the item with this index, except for the reads that show effects.
    Run { item: usize, steps: Range<usize> },
    /// Sends the write at `position` with the values of the first item. Its copies begin `interval` apart.
    Write { position: usize, copies: usize, interval: Duration },
    /// Sends the reads for all items. If `is_final`, an error counts as an absent resource.
    Read { is_final: bool },
}

/// The result of a [`UserAction`].
#[derive(Default)]
pub struct ActionResult {
    pub has_succeeded: bool,
    pub replies: Vec<WriteReply>,
    /// The body of each write, or null.
    pub bodies: Vec<Value>,
    pub snapshot: Snapshot,
}

/// One session, and the items that it has created. Clones share their state.
#[derive(Clone)]
pub struct FlowUser {
    client: Arc<ScenarioClient>,
    recorder: Recorder,
    state: Arc<Mutex<UserState>>,
}

#[derive(Default)]
struct UserState {
    session: Session,
    /// The variables of the first login. A later login repeats them, so that it has the same account.
    account: Option<Variables>,
    /// The variables of each iteration whose items are read.
    items: Vec<Variables>,
    /// The cookies of the first copy of a write. Copies in sequence have them too, because concurrent ones do.
    write_cookies: Option<CookieJar>,
    id_count: u64,
    /// The number of ids that precede those of `items`.
    earlier_id_count: u64,
    /// The errors of reads that are not caused by an outage.
    absences: BTreeSet<(String, HttpResult)>,
    read_count: usize,
    result: ActionResult,
}

impl FlowUser {
    pub fn new(client: &ScenarioClient, recorder: &Recorder) -> Self {
        Self { client: Arc::new(client.clone()), recorder: recorder.clone(), state: Arc::default() }
    }

    /// Forgets all items, and begins `count` iterations.
    pub fn begin(&self, count: usize) {
        let state = &mut *self.state.lock();
        state.items = vec![Variables::new(); count];
        state.write_cookies = None;
        state.earlier_id_count = state.id_count;
    }

    /// Returns the program that performs an action. [`Self::take_result`] has its result when it has exited.
    pub fn program(&self, action: UserAction) -> Program {
        let user = self.clone();
        Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
            let Self { client, recorder, state: shared } = user.clone();
            let action = action.clone();
            async move {
                // A server accepts new connections one at a time, which would separate the copies.
                let keep_alive = matches!(action, UserAction::Write { copies: 2.., .. });
                let client =
                    Arc::new(ScenarioClient { keep_alive, ..ScenarioClient::clone(&client) });
                let flow = FlowRunner::new(
                    client.clone(),
                    host,
                    shutdown,
                    recorder,
                    ClientSessions::default(),
                );

                let state = std::mem::take(&mut *shared.lock());
                let mut sender = Sender { client: &client, flow: &flow, state };
                sender.state.result.has_succeeded = sender.perform(action).await.is_some();
                *shared.lock() = sender.state;
                Ok::<(), !>(())
            }
        })
    }

    pub fn take_result(&self) -> ActionResult {
        std::mem::take(&mut self.state.lock().result)
    }

    /// Replaces the ids of the current items, so that the values of different trials are equal.
    pub fn generalize(&self, value: &str) -> String {
        let state = self.state.lock();
        let ids = (state.earlier_id_count..state.id_count).map(|it| (FIRST_ID + it).to_string());
        ids.fold(value.to_owned(), |value, id| value.replace(&id, "{id}"))
    }

    /// Returns the reads that need a value from the response to the write at `position`.
    pub fn dependent_reads(&self, position: usize) -> BTreeSet<String> {
        let captures = self.client.flow[position].request().into_iter().flat_map(|it| &it.capture);
        let variables = Variables::new();
        let scope = Scope { variables: &variables, environment: None };
        let reads = self.client.flow.iter().filter_map(FlowStep::observation).filter(|read| {
            let text = request_text(scope, read);
            captures.clone().any(|it| text.contains(&format!("${{{}}}", it.name)))
        });
        reads.map(read_or_write_name).collect()
    }
}

struct Sender<'a> {
    client: &'a ScenarioClient,
    flow: &'a FlowRunner,
    state: UserState,
}

impl Sender<'_> {
    async fn perform(&mut self, action: UserAction) -> Option<()> {
        if self.state.session.login.is_none() {
            self.log_in().await?;
        }
        match action {
            UserAction::Run { item, steps } => self.run(item, steps).await,
            UserAction::Write { position, copies, interval } => {
                self.write(self.client.flow[position].request()?, copies, interval).await
            }
            UserAction::Read { is_final } => self.read(is_final).await,
        }
    }

    async fn log_in(&mut self) -> Option<()> {
        let mut variables = self.state.account.clone().unwrap_or_else(|| self.new_values());
        let is_repeated = self.state.account.is_some();
        let mut has_succeeded = true;
        for request in self.client.login.iter().filter_map(FlowStep::request) {
            let (_, attempt) = self.flow.send(request, &variables, &mut self.state.session).await;
            // A repeated sign-up is rejected.
            has_succeeded = attempt.accepted.is_ok();
            let values =
                attempt.accepted.map(|it| it.captured).ok().or(is_repeated.then(Variables::new))?;
            variables.extend(values);
        }

        // A later login may create another cart, for example. The reads of the current items must keep showing theirs.
        let mut earlier = self.state.account.replace(variables).unwrap_or_default();
        earlier.retain(|name, _| {
            self.is_login_capture(name) && self.is_in_read(name, HttpUrl::path_only)
        });
        for item in &mut self.state.items {
            *item = earlier.clone().into_iter().chain(std::mem::take(item)).collect();
        }
        self.state.session.login = has_succeeded.then(Variables::new);
        has_succeeded.then_some(())
    }

    async fn run(&mut self, item: usize, steps: Range<usize>) -> Option<()> {
        for step in self.client.flow[steps].iter().filter(|it| it.observation().is_none()) {
            let request = match step {
                FlowStep::Request(request) => request,
                FlowStep::Think(pause) => {
                    sleep(*pause).await;
                    continue;
                }
            };
            self.renew_values(item);
            let variables = self.variables(item);
            // An earlier step has failed. The request could change an item of another user.
            if !self.can_send(request, &variables) {
                return None;
            }

            let (ticket, attempt) =
                self.flow.send(request, &variables, &mut self.state.session).await;
            let captured = self.finish_write(request, &variables, ticket, attempt).await?;
            self.state.items[item].extend(captured);
        }

        // The copies of the next write have the same values.
        self.renew_values(item);
        Some(())
    }

    async fn write(
        &mut self,
        request: &FlowRequest,
        copies: usize,
        interval: Duration,
    ) -> Option<()> {
        let variables = self.variables(0);
        let mut reads = self.client.flow.iter().filter_map(FlowStep::observation);
        let warm_up = reads
            .rfind(|it| it.url.origin() == request.url.origin() && self.can_send(it, &variables));
        // Copies with an interval overlap because of a step, which a read must not trigger.
        if let Some(read) = warm_up.filter(|_| copies > 1 && interval.is_zero()) {
            self.send_copies(read, &variables, copies, Duration::ZERO).await;
        }

        let UserState { session, write_cookies, .. } = &mut self.state;
        session.cookies = write_cookies.get_or_insert_with(|| session.cookies.clone()).clone();
        for (ticket, attempt) in self.send_copies(request, &variables, copies, interval).await {
            let Some(captured) = self.finish_write(request, &variables, ticket, attempt).await
            else {
                continue;
            };
            let mut item = self.state.items[0].clone();
            if captured.keys().any(|name| item.contains_key(name)) {
                item.extend(captured);
                self.state.items.push(item);
            } else {
                self.state.items[0].extend(captured);
            }
        }
        Some(())
    }

    async fn send_copies(
        &mut self,
        request: &FlowRequest,
        variables: &Variables,
        copies: usize,
        interval: Duration,
    ) -> Vec<(Ticket, Attempt)> {
        let Self { flow, state, .. } = self;
        let all = (0..copies as u32).map(|index| {
            let mut session =
                Session { cookies: state.session.cookies.clone(), ..Session::default() };
            let flow = *flow;
            async move {
                if index > 0 && !interval.is_zero() {
                    sleep(interval * index).await;
                }
                (flow.send(request, variables, &mut session).await, session.cookies)
            }
        });

        let (attempts, mut cookies): (_, Vec<_>) =
            join_all(Vec::from_iter(all)).await.into_iter().unzip();
        state.session.cookies = cookies.pop().unwrap_or_default();
        attempts
    }

    /// Adds a response to the result. Returns its captures if it was accepted.
    async fn finish_write(
        &mut self,
        request: &FlowRequest,
        variables: &Variables,
        Ticket(index): Ticket,
        attempt: Attempt,
    ) -> Option<Variables> {
        let shape = reply_shape(attempt.location.as_ref().map(|it| it.path_only()), &attempt.body);
        let reply =
            WriteReply { request: index, result: attempt.result, outcome: attempt.effect, shape };
        self.state.result.replies.push(reply);

        // Without the environment, the body has no secret from it.
        let scope = Scope { variables, environment: None };
        let mut sent = match &request.body {
            BodyTemplate::Json(json) => scope.json(json),
            BodyTemplate::Form(all) => {
                Value::from_iter(all.iter().map(|(name, it)| (name, scope.text(it))))
            }
            BodyTemplate::Text(text) => serde_json::from_str(&scope.text(text)).unwrap_or_default(),
        };
        sent.as_object_mut()
            .into_iter()
            .for_each(|it| it.retain(|name, _| !is_credential_name(name)));
        self.state.result.bodies.push(sent);

        if is_denied(&attempt) {
            self.state.session.login = None;
        }
        // The next page shows a message once, which must not count as an effect.
        if let Some(url) = attempt.location.filter(|it| it.origin() == request.url.origin()) {
            let page = FlowRequest::new(http::Method::GET, url.into());
            let hosts = request.headers.iter().filter(|(name, _)| name == http::header::HOST);
            let page = FlowRequest { headers: hosts.cloned().collect(), ..page };
            self.flow.send(&page, variables, &mut self.state.session).await;
        }
        attempt.accepted.ok().filter(|_| attempt.effect == Outcome::Ok).map(|it| it.captured)
    }

    async fn read(&mut self, is_final: bool) -> Option<()> {
        let mut requests = Vec::<(&FlowRequest, usize, String)>::new();
        for (number, read) in self.client.flow.iter().filter_map(FlowStep::observation).enumerate()
        {
            for item in 0..self.state.items.len() {
                let variables = self.variables(item);
                // The key has no credential, which another login would change.
                let mut own = self.state.items[item].clone();
                own.retain(|name, _| !self.is_login_capture(name));
                let text = Scope { variables: &own, environment: None };
                let text = format!("{number} {}", request_text(text, read));
                if self.can_send(read, &variables) && requests.iter().all(|it| it.2 != text) {
                    requests.push((read, item, text));
                }
            }
        }

        // Otherwise a round-robin proxy could always send a read to the same replica.
        self.state.read_count += 1;
        let extra = requests.first().filter(|_| self.state.read_count.is_multiple_of(2)).cloned();
        requests.splice(0..0, extra);

        for (read, item, text) in requests {
            let name = read_or_write_name(read);
            let (mut ticket, mut attempt) = self.send_read(read, item).await;
            if is_denied(&attempt) && !self.state.absences.contains(&(name.clone(), attempt.result))
            {
                self.log_in().await?;
                (ticket, attempt) = self.send_read(read, item).await;
            }

            let is_absent = matches!(attempt.result, HttpResult::Status(404 | 410));
            let absence = (name.clone(), attempt.result);
            if attempt.effect != Outcome::Ok
                && !is_absent
                && !self.state.absences.contains(&absence)
            {
                is_final.then(|| self.state.absences.insert(absence))?;
            }
            let snapshot = &mut self.state.result.snapshot;
            let body = (attempt.effect == Outcome::Ok).then_some(&attempt.body[..]);
            snapshot.insert((name, text), body, is_credential_name);
            snapshot.last_read = ticket.0;
        }
        Some(())
    }

    async fn send_read(&mut self, read: &FlowRequest, item: usize) -> (Ticket, Attempt) {
        self.flow.send(read, &self.variables(item), &mut self.state.session).await
    }

    fn new_values(&mut self) -> Variables {
        let mut values = self.flow.variables(1);
        values.insert(ID_VARIABLE.to_owned(), (FIRST_ID + self.state.id_count).into());
        self.state.id_count += 1;
        values
    }

    /// Generates new values for an item, except those by which a read finds it.
    fn renew_values(&mut self, item: usize) {
        let mut values = self.new_values();
        let old = &self.state.items[item];
        values.retain(|name, _| !old.contains_key(name) || !self.is_in_read(name, |url| &url.path));
        self.state.items[item].extend(values);
    }

    fn is_login_capture(&self, name: &str) -> bool {
        let captures = |steps: &[FlowStep]| {
            steps
                .iter()
                .filter_map(FlowStep::request)
                .flat_map(|it| &it.capture)
                .any(|it| it.name == name)
        };
        captures(&self.client.login) && !captures(&self.client.flow)
    }

    /// Returns true if that `part` of a read's URL has the variable.
    fn is_in_read(&self, name: &str, part: fn(&HttpUrl) -> &str) -> bool {
        let mut reads = self.client.flow.iter().filter_map(FlowStep::observation);
        reads.any(|it| part(&it.url).contains(&format!("${{{name}}}")))
    }

    fn variables(&self, item: usize) -> Variables {
        let mut variables = self.state.account.clone().unwrap_or_default();
        variables.extend(self.state.items[item].clone());
        variables
    }

    /// Returns false if a request needs a variable that no response has set.
    fn can_send(&self, request: &FlowRequest, variables: &Variables) -> bool {
        let text = request_text(Scope { variables, environment: None }, request);
        let mut captures =
            self.client.flow.iter().filter_map(FlowStep::request).flat_map(|it| &it.capture);
        !captures.any(|it| {
            !variables.contains_key(&it.name) && text.contains(&format!("${{{}}}", it.name))
        })
    }
}

fn request_text(scope: Scope<'_>, request: &FlowRequest) -> String {
    format!("{} {}", scope.text(&request.url.path), scope.recorded(request))
}

/// Returns true if the session may have ended.
fn is_denied(attempt: &Attempt) -> bool {
    matches!(attempt.result, HttpResult::Status(401 | 403 | 419))
        || (attempt.is_unexpected && attempt.needs_login)
}
