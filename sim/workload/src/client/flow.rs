//! Runs one iteration of a client's flow, and records its requests and operations.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use serde_json::Value;
use squall_host::{Host, Shutdown};
use squall_record::{
    Access, Failure, HttpExchange, HttpResult, Name, Operation, Outcome, PropertyExample,
};
use squall_scenario::file::client::{
    FlowRequest, FlowStep, OperationValue, Pagination, ResponseCheck, StatusRange,
};
use squall_scenario::file::generate::{ID_VARIABLE, USER_VARIABLE};
use squall_scenario::file::{HttpUrl, ScenarioClient};
use tokio::time::{Instant, sleep_until};

use crate::client::assets::{Asset, find_assets};
use crate::client::call::{CallFailure, RequestSender};
use crate::client::check::{Accepted, check};
use crate::client::cookies::CookieJar;
use crate::client::extract::{Patterns, ResponseReader, normalize};
use crate::client::generate::VariableGenerator;
use crate::client::pagination::PageReader;
use crate::client::results::StepViolation;
use crate::client::session::{ClientSessions, Session};
use crate::client::template::{RequestDraft, Scope, Variables};
use crate::client::{capture, redirect};
use crate::recorder::{ExtractedValues, Recorder, Ticket};

/// Maximum length in bytes of an example response body.
const START_BYTES_MAX: usize = 200;

/// Maximum size in bytes of a stored response body: enough for more than a thousand user accounts.
const STORED_BYTES_MAX: usize = 64 << 10;

/// Runs the iterations of all users of one client.
pub(super) struct FlowRunner {
    pub(super) name: Name,
    pub(super) sessions: ClientSessions,
    shutdown: Shutdown,
    client: Arc<ScenarioClient>,
    generator: VariableGenerator,
    sender: RequestSender,
    patterns: Patterns,
    recorder: Recorder,
    /// Whether requests differ from each other, so that the record stores their text.
    records_requests: bool,
    /// The number of pages whose assets have been requested.
    page_count: AtomicUsize,
    /// The cookies and captures for `share_login`. Locked while the first user logs in.
    shared_login: tokio::sync::Mutex<Option<(CookieJar, Variables)>>,
}

/// The result of sending a request once.
pub(super) struct Attempt {
    pub(super) result: HttpResult,
    pub(super) effect: Outcome,
    values: ExtractedValues,
    /// The response's values, or the reason why the attempt failed.
    pub(super) accepted: Result<Accepted, String>,
    /// Whether the response indicates that the session is no longer valid.
    pub(super) needs_login: bool,
    /// Whether the response was rejected after a redirect, or despite a status below 400.
    pub(super) is_unexpected: bool,
    /// The start of the body, if the response violates the step's checks.
    wrong_body: Option<String>,
    pub(super) body: Bytes,
    /// The target of a redirect that was not followed.
    pub(super) location: Option<HttpUrl>,
    /// The asset to request next, if the step has `assets`.
    asset: Option<Box<(Asset, RequestDraft)>>,
}

impl FlowRunner {
    pub(super) fn new(
        client: Arc<ScenarioClient>,
        host: Host,
        shutdown: Shutdown,
        recorder: Recorder,
        sessions: ClientSessions,
    ) -> Self {
        Self {
            name: Name::from(client.name.value.as_str()),
            generator: VariableGenerator::new(&client.generated),
            sender: RequestSender::new(host, client.clone()),
            patterns: Patterns::new(&client),
            records_requests: client.has_placeholders() || client.requests().count() > 1,
            page_count: AtomicUsize::new(0),
            shared_login: Default::default(),
            client,
            shutdown,
            recorder,
            sessions,
        }
    }

    /// Logs in if necessary, and runs the flow until a step fails. No step but the first starts
    /// after `end`.
    pub(super) async fn iterate(&self, user: u32, session: &mut Session, end: Option<Instant>) {
        let mut variables = self.variables(user);
        let mut is_first = true;
        session.operations.clear();
        // A user whose session has expired logs in separately.
        let shares = !std::mem::replace(&mut session.has_started, true) && self.client.share_login;
        let shared = if shares { Some(self.shared_login.lock().await) } else { None };
        if let Some((cookies, login)) = shared.as_deref().cloned().flatten() {
            (session.cookies, session.login) = (cookies, Some(login));
        }
        if session.login.is_none() && !self.client.login.is_empty() {
            session.cookies = CookieJar::default();
            let login = &self.client.login;
            let Some(captured) = self.run(login, &mut variables, session, &mut is_first, end).await
            else {
                return;
            };
            session.login = Some(captured);
        }
        if let Some(mut shared) = shared {
            *shared = session.login.clone().map(|login| (session.cookies.clone(), login));
        }
        variables.extend(session.login.clone().unwrap_or_default());
        if self.run(&self.client.flow, &mut variables, session, &mut is_first, end).await.is_some()
        {
            self.sessions.update_tally(&self.name, |tally| tally.has_completed = true);
        } else {
            // The remaining steps never run, as in a process that has died.
            self.recorder.record_owner_end(&session.operations);
        }
    }

    /// Records the first request of an iteration that cannot start because too many are in flight.
    pub(super) fn record_overload(&self, user: u32) {
        let variables = self.variables(user);
        let Some(first) = self.client.requests().next() else { return };
        let ticket = self.record_sent(first, self.recorded(first, self.scope(&variables)));
        let result = HttpResult::Failure(Failure::Overload);
        self.recorder.record_outcome(ticket, result, &ExtractedValues::default());
    }

    /// Sleeps until `at`. Returns false if shutdown is requested first.
    pub(super) async fn sleep_until(&self, at: Instant) -> bool {
        tokio::select! {
            biased;
            () = self.shutdown.requested() => false,
            () = sleep_until(at) => true,
        }
    }

    /// Runs `steps`. Returns the values that they captured, or `None` if they did not all succeed.
    async fn run(
        &self,
        steps: &[FlowStep],
        variables: &mut Variables,
        session: &mut Session,
        is_first: &mut bool,
        end: Option<Instant>,
    ) -> Option<Variables> {
        let mut captured = Variables::new();
        for step in steps {
            let has_ended =
                || self.shutdown.is_requested() || end.is_some_and(|at| at <= Instant::now());
            if !std::mem::take(is_first) && has_ended() {
                match step {
                    FlowStep::Think(_) => continue,
                    FlowStep::Request(_) => return None,
                }
            }

            match step {
                FlowStep::Think(pause) => {
                    let at = Instant::now() + *pause;
                    self.sleep_until(end.map_or(at, |end| end.min(at))).await;
                }
                FlowStep::Request(request) => {
                    let values = match &request.paginate {
                        Some(pagination) => {
                            self.read_pages(request, pagination, variables.clone(), session).await?
                        }
                        None => self.request(request, self.scope(variables), session).await?,
                    };
                    for capture in request.capture.iter().filter(|capture| capture.collect) {
                        if let Some(value) = values.get(&capture.name) {
                            self.sessions.collect(&capture.name, value);
                        }
                    }
                    variables.extend(values.clone());
                    captured.extend(values);
                }
            }
        }
        Some(captured)
    }

    /// Sends a request with its retries. Returns the captured values if it succeeded.
    ///
    /// The operation is attached to the latest attempt from the moment that it is sent, so that it
    /// is indeterminate if the run ends first.
    async fn request(
        &self,
        request: &FlowRequest,
        scope: Scope<'_>,
        session: &mut Session,
    ) -> Option<Variables> {
        let text = self.recorded(request, scope);
        let mut operation = self.invoke(request, scope, session);
        self.sessions.update_tally(&self.name, |tally| tally.has_sent = true);

        let mut retries = 0;
        let mut may_have_effect = false;
        loop {
            let ticket = self.record_sent(request, text.clone());
            self.recorder.update(ticket, |record| {
                if let Some(operation) = operation.as_mut().filter(|_| retries == 0) {
                    operation.invoked_us = record.sent_us;
                }
                record.operation.clone_from(&operation);
            });
            let mut attempt =
                self.recorded_attempt(ticket, request, scope, session, may_have_effect).await;
            self.tally(request, ticket, &attempt);
            may_have_effect |= attempt.effect != Outcome::Failed;

            let is_definite = matches!(
                attempt.result,
                HttpResult::Status(..500) | HttpResult::Failure(Failure::Unexpected)
            );
            let is_last = is_definite
                || attempt.accepted.is_ok()
                || retries == self.client.retries
                || self.shutdown.is_requested();

            let mut completed = operation.take_if(|_| is_last);
            if let Some(operation) = &mut completed {
                self.complete(operation, &mut attempt, may_have_effect);
                session.operations.push(ticket);
                session.process.take_if(|_| operation.outcome == Outcome::Indeterminate);
            }
            self.recorder.update(ticket, |record| {
                record.operation = completed;
                record.effect = Some(attempt.effect).filter(|one| *one != record.classify());
            });

            if is_last {
                session.login.take_if(|_| attempt.needs_login);
                if let Some(next) = attempt.asset {
                    self.request_asset(&request.name(), *next, &mut session.cookies).await;
                }
                return attempt.accepted.ok().map(|accepted| accepted.captured);
            }
            retries += 1;
        }
    }

    /// Records the request of a script or a stylesheet of `page`. Its result does not end the iteration.
    async fn request_asset(
        &self,
        page: &str,
        (asset, draft): (Asset, RequestDraft),
        cookies: &mut CookieJar,
    ) {
        let ticket = self.recorder.record_sent(&self.name, Some(asset.url.path.as_str().into()));
        self.recorder.update(ticket, |record| record.step = Some(asset.name(page).into()));

        let (result, text) = match self.sender.call(draft, &ResponseCheck::default(), cookies).await
        {
            Ok(exchange) => match asset.mismatch(&exchange.response) {
                Some(text) => (HttpResult::Failure(Failure::Unexpected), text),
                None => (HttpResult::Status(exchange.response.status().as_u16()), asset.url.path),
            },
            Err(call) => (HttpResult::Failure(call.failure), call.detail.unwrap_or_default()),
        };
        let values =
            ExtractedValues { start: example(text.as_bytes()), ..ExtractedValues::default() };
        self.recorder.record_outcome(ticket, result, &values);
    }

    /// Requests each page, and attaches the operation to the last request. Returns the values that
    /// the last accepted response captured, if the read succeeded.
    async fn read_pages(
        &self,
        request: &FlowRequest,
        pagination: &Pagination,
        mut variables: Variables,
        session: &mut Session,
    ) -> Option<Variables> {
        let values = match pagination {
            Pagination::Each { variable } => self.sessions.collected(variable),
            _ => Vec::new(),
        };
        let mut reader = PageReader::new(request, pagination, values);
        let mut operation = self.invoke(request, self.scope(&variables), session)?;
        self.sessions.update_tally(&self.name, |tally| tally.has_sent = true);

        let mut last = None;
        let mut captured = Variables::new();
        while let Some(page) = reader.next_request(&mut variables) {
            let scope = self.scope(&variables);
            let ticket = self.record_sent(request, Some(scope.recorded(&page)));
            if last.replace(ticket).is_none() {
                self.recorder.update(ticket, |record| operation.invoked_us = record.sent_us);
            }
            let attempt = self.recorded_attempt(ticket, &page, scope, session, false).await;
            self.tally(request, ticket, &attempt);
            session.login.take_if(|_| attempt.needs_login);

            let output = attempt.accepted.and_then(|accepted| {
                captured = accepted.captured;
                let output = accepted.output.filter(|_| attempt.effect == Outcome::Ok);
                output.ok_or_else(|| format!("status {}", attempt.result))
            });
            operation.error = reader.add(attempt.result, output, &attempt.body).err();
            if self.shutdown.is_requested() {
                operation.error.get_or_insert_with(|| "the phase ended".to_owned());
            }
            if let Some(error) = &operation.error {
                self.sessions.update_tally(&self.name, |tally| {
                    let reason = || format!("{}: {error}", request.name());
                    tally.first_rejection.get_or_insert_with(reason);
                });
                break;
            }
        }

        let is_ok = operation.error.is_none();
        operation.complete_index = Some(self.recorder.next_index());
        (operation.outcome, operation.output) = if is_ok {
            (Outcome::Ok, reader.elements.into())
        } else {
            (Outcome::Failed, Value::Null)
        };
        self.recorder.update(last?, |record| record.operation = Some(operation));
        is_ok.then_some(captured)
    }

    /// Sends a request once. It is recorded, but is not an operation, and not part of the client's tally.
    pub(super) async fn send(
        &self,
        request: &FlowRequest,
        variables: &Variables,
        session: &mut Session,
    ) -> (Ticket, Attempt) {
        let scope = self.scope(variables);
        let ticket = self.record_sent(request, self.recorded(request, scope));
        (ticket, self.recorded_attempt(ticket, request, scope, session, false).await)
    }

    /// Sends a request once and records the result.
    async fn recorded_attempt(
        &self,
        ticket: Ticket,
        request: &FlowRequest,
        scope: Scope<'_>,
        session: &mut Session,
        is_repeated: bool,
    ) -> Attempt {
        let cookies = &mut session.cookies;
        let mut captured = None;
        let attempt = self.attempt(request, scope, cookies, is_repeated, &mut captured).await;
        self.recorder.record_outcome(ticket, attempt.result, &attempt.values);
        let is_login = self.client.login.iter().any(|step| is_step(step, request));
        let is_rejected = [attempt.effect, attempt.result.classify()].contains(&Outcome::Failed);
        if !request.is_read() && !is_login && !is_rejected {
            self.recorder.record_access(Access::Writes);
        }
        if let Some(exchange) = captured {
            let error = attempt.accepted.as_ref().err().map(|reason| capture::field(reason));
            self.recorder.record_exchange(ticket, HttpExchange { error, ..exchange });
        }
        attempt
    }

    /// Sends a request once. Sets `captured` if the run records headers and bodies.
    async fn attempt(
        &self,
        request: &FlowRequest,
        scope: Scope<'_>,
        cookies: &mut CookieJar,
        is_repeated: bool,
        captured: &mut Option<HttpExchange>,
    ) -> Attempt {
        let draft = match scope.request(request) {
            Ok(draft) => draft,
            Err(why) => return Attempt::failed(Failure::Unexpected, Outcome::Failed, Some(why)),
        };

        *captured = self.recorder.records_exchanges().then(|| capture::request(&draft, cookies));
        self.recorder.record_access(Access::ReadsOnly);
        let exchange = match self.sender.call(draft.clone(), &request.expect, cookies).await {
            Ok(exchange) => exchange,
            Err(CallFailure { failure, redirects, detail }) => {
                let is_unsent = failure == Failure::Tls
                    || HttpResult::Failure(failure).classify() == Outcome::Failed;
                // A server that redirected the request may have applied it.
                let effect = if is_unsent && redirects == 0 {
                    Outcome::Failed
                } else {
                    Outcome::Indeterminate
                };
                return Attempt::failed(failure, effect, detail);
            }
        };
        if let Some(captured) = captured {
            capture::add_response(captured, &exchange);
        }

        let client = &self.client;
        let body = exchange.response.body();
        let status = exchange.response.status().as_u16();
        let reader = ResponseReader::new(&exchange.response, &self.patterns);
        let accepted = check(request, &draft, &exchange, &reader, cookies, scope, is_repeated);
        let is_violation =
            client.strict && accepted.as_ref().is_err_and(|mismatch| mismatch.is_violation);
        let accepted = accepted.map_err(|mismatch| mismatch.reason);

        let mut values = ExtractedValues {
            backend: reader.scalar(client.backend.as_ref()),
            database: reader.scalar(client.database.as_ref()),
            value: reader.scalar(client.value.as_ref()).and_then(|text| text.parse().ok()),
            // A truncated body could be misread as complete.
            body: (client.keep_body && body.len() <= STORED_BYTES_MAX)
                .then(|| String::from_utf8_lossy(body).into_owned()),
            start: Bytes::new(),
        };
        if client.backend.is_none() || !exchange.response.status().is_success() {
            values.start = example(body);
        }

        let has_no_effect =
            exchange.redirects == 0 && StatusRange::any_contains(&client.no_effect, status);
        // An error status is recorded as it is, so that `no-server-error` sees it.
        let (result, effect) = match &accepted {
            _ if has_no_effect => (HttpResult::Status(status), Outcome::Failed),
            _ if status >= 400 => (HttpResult::Status(status), Outcome::Indeterminate),
            Ok(_) => (HttpResult::Status(status), Outcome::Ok),
            Err(_) if !client.strict => (HttpResult::Status(status), Outcome::Indeterminate),
            Err(why) => {
                values.start = example(format!("{}: {why}", request.name()).as_bytes());
                (HttpResult::Failure(Failure::Unexpected), Outcome::Indeterminate)
            }
        };

        // Frameworks reject the CSRF token of a lost session with 400, 403, 419 or 422.
        let may_be_denied = !client.strict && status < 500 && status != 429;
        let needs_login = accepted.is_err()
            && (exchange.redirects > 0 || matches!(status, 300..=399 | 401 | 403) || may_be_denied);
        let is_unexpected = accepted.is_err() && (exchange.redirects > 0 || status < 400);
        let wrong_body = is_violation.then(|| String::from_utf8_lossy(&example(body)).into_owned());
        let body = body.clone();
        let location = redirect::location(&exchange.last.url, &exchange.response);
        let asset = (request.assets && accepted.is_ok()).then(|| {
            let all = find_assets(&exchange.last.url, &exchange.response);
            let index = self.page_count.fetch_add(1, Ordering::Relaxed).checked_rem(all.len())?;
            Some(Box::new((all[index].clone(), all[index].request(&exchange.last))))
        });
        Attempt {
            asset: asset.flatten(),
            result,
            effect,
            values,
            accepted,
            needs_login,
            is_unexpected,
            wrong_body,
            body,
            location,
        }
    }

    /// Adds an attempt whose outcome has been recorded to the client's tally.
    fn tally(&self, request: &FlowRequest, ticket: Ticket, attempt: &Attempt) {
        let mut at_us = 0;
        self.recorder.update(ticket, |record| at_us = record.ended_us());
        let has_status = matches!(attempt.result, HttpResult::Status(_));
        let is_request = |step: &FlowStep| is_step(step, request);
        self.sessions.update_tally(&self.name, |tally| {
            tally.has_regular_response |= has_status && !attempt.is_unexpected;
            match attempt.result {
                HttpResult::Status(401 | 403) => tally.denied_count += 1,
                HttpResult::Status(..=399) if self.client.flow.iter().any(is_request) => {
                    tally.denied_count = 0;
                }
                _ => {}
            }
            let Err(reason) = &attempt.accepted else {
                return;
            };
            let first = if has_status || attempt.is_unexpected {
                &mut tally.first_rejection
            } else {
                &mut tally.first_error
            };
            first.get_or_insert_with(|| format!("{}: {reason}", request.name()));
            if let Some(body) = &attempt.wrong_body {
                let container = self.name.clone();
                let details = body.as_str().into();
                tally.violations.entry(request.name()).or_insert_with(|| StepViolation {
                    request: ticket.0,
                    line: request.url.line,
                    reason: reason.clone(),
                    example: PropertyExample { at_us, container, details, exit_status: None },
                });
            }
        });
    }

    fn invoke(
        &self,
        request: &FlowRequest,
        scope: Scope<'_>,
        session: &mut Session,
    ) -> Option<Box<Operation>> {
        let template = request.operation.as_ref()?;
        Some(Box::new(Operation {
            source: self.name.clone(),
            process: session.process.get_or_insert_with(|| self.sessions.next_process()).clone(),
            f: template.f.as_str().into(),
            input: match &template.value {
                OperationValue::Input(value) => normalize(scope.json(value)),
                OperationValue::Output(_) => Value::Null,
            },
            output: Value::Null,
            key: normalize(Scope { environment: None, ..scope }.json(&template.key)),
            node: template.node.as_deref().map(Name::from),
            outcome: Outcome::Indeterminate,
            error: None,
            invoked_us: 0,
            invoke_index: self.recorder.next_index(),
            complete_index: None,
            owner: Default::default(),
        }))
    }

    fn complete(&self, operation: &mut Operation, last: &mut Attempt, may_have_effect: bool) {
        operation.complete_index = Some(self.recorder.next_index());
        match &mut last.accepted {
            Ok(accepted) if last.effect == Outcome::Ok => {
                operation.outcome = Outcome::Ok;
                operation.output =
                    accepted.output.take().unwrap_or_else(|| operation.input.clone());
            }
            accepted => {
                operation.outcome =
                    if may_have_effect { Outcome::Indeterminate } else { Outcome::Failed };
                let why = accepted.as_ref().err().cloned();
                operation.error = Some(why.unwrap_or_else(|| format!("status {}", last.result)));
            }
        }
    }

    /// Returns the variables of a new iteration. Generated variables shadow the built-in ones.
    pub(super) fn variables(&self, user: u32) -> Variables {
        let mut variables = Variables::new();
        if self.records_requests {
            variables.insert(ID_VARIABLE.to_owned(), self.sessions.next_id().into());
            variables.insert(USER_VARIABLE.to_owned(), user.into());
        }
        variables.extend(self.generator.next());
        variables
    }

    fn scope<'a>(&'a self, variables: &'a Variables) -> Scope<'a> {
        Scope { variables, environment: Some(&self.client.environment) }
    }

    fn recorded(&self, request: &FlowRequest, scope: Scope<'_>) -> Option<Name> {
        self.records_requests.then(|| scope.recorded(request))
    }

    fn record_sent(&self, request: &FlowRequest, text: Option<Name>) -> Ticket {
        let ticket = self.recorder.record_sent(&self.name, text);
        if self.client.requests().nth(1).is_some() {
            self.recorder.update(ticket, |record| record.step = Some(request.name().into()));
        }
        ticket
    }
}

/// Copies the start of a body. An ellipsis marks the cut, so that a secret that it splits is masked.
fn example(body: &[u8]) -> Bytes {
    match body.split_at_checked(START_BYTES_MAX) {
        Some((start, [_, ..])) => [start, "…".as_bytes()].concat().into(),
        _ => Bytes::copy_from_slice(body),
    }
}

impl Attempt {
    /// Returns an attempt without a response. `detail` is shown as an example in reports.
    fn failed(failure: Failure, effect: Outcome, detail: Option<String>) -> Self {
        let start = detail.clone().unwrap_or_default().into();
        Self {
            result: HttpResult::Failure(failure),
            effect,
            values: ExtractedValues { start, ..ExtractedValues::default() },
            accepted: Err(detail.unwrap_or_else(|| failure.to_string())),
            needs_login: false,
            is_unexpected: false,
            wrong_body: None,
            body: Bytes::new(),
            location: None,
            asset: None,
        }
    }
}

fn is_step(step: &FlowStep, request: &FlowRequest) -> bool {
    matches!(step, FlowStep::Request(one) if std::ptr::eq(&**one, request))
}
