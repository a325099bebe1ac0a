//! `clients`: the HTTP requests that a scenario sends, and their rate.

mod check;
mod effects;
mod environment;
mod extract;
mod flow;
mod graphql;
mod operation;
mod pagination;
mod response;
mod url;

use std::time::Duration;

use http::{HeaderName, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{Either, FileProblems, InvalidValue, OrderedMap, SingleOrMany, YamlNode};

use super::Located;
use super::generate::{self, RequestVariables, TemplateSource, VariableValues};
use super::values::{self, BoundedInteger, NonEmptyList, RawNames, is_default, non_default};
use crate::units::{Every, Time};
use flow::{RawFlowStep, RawRequest, RawTexts};
use operation::RawOperation;
use response::RawResponseCheck;

pub use check::check_all;
pub use effects::{EffectSettings, WriteKind, read_or_write_name, words};
pub use environment::{ClientEnvironment, is_environment_name};
pub use extract::ResponseExtractor;
pub use flow::{BodyTemplate, FlowRequest, FlowStep, absolute_url, header};
pub use graphql::{GraphqlLiteral, GraphqlOperation};
pub use operation::{OperationTemplate, OperationValue};
pub use pagination::{PAGES_MAX, Pagination};
pub use response::{CaptureSource, ResponseCapture, ResponseCheck, StatusRange};
pub use url::{HttpUrl, encode_form_value, encode_url};

#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioClient {
    /// Client name, used in `load:` and in reports.
    pub name: Located<String>,
    /// The steps of one iteration. At least one is a request.
    pub flow: Vec<FlowStep>,
    /// The steps that start a user's session. May be empty.
    pub login: Vec<FlowStep>,
    /// Variables generated for each iteration and substituted for `${NAME}`.
    pub generated: RequestVariables,
    pub environment: ClientEnvironment,
    pub pace: RequestPace,
    /// Number of concurrent closed loops. Always 1 for an open loop.
    pub users: u32,
    /// Request timeout, from name resolution to the end of the response.
    pub timeout: Duration,
    /// Maximum number of retries of a failed request.
    pub retries: u32,
    pub follow_redirects: bool,
    /// Whether a response that violates `expect` or `capture` is wrong, and not only rejected.
    pub strict: bool,
    /// The statuses which guarantee that a request had no effect.
    pub no_effect: Vec<StatusRange>,
    /// The statuses that a phase's `expect` and the `recovers` invariant disregard.
    pub ignore_status: Vec<StatusRange>,
    /// Whether the client's load is off until a phase or a step turns it on.
    pub idle: bool,
    /// Set if the effects of the flow's writes on its reads are checked.
    pub effects: Option<EffectSettings>,
    /// Whether all users start with the session of the first login.
    pub share_login: bool,
    /// Whether connections are reused across requests.
    pub keep_alive: bool,
    /// Whether response bodies are stored in the run record, up to a size limit.
    pub keep_body: bool,
    /// Extracts the name of the backend that served a response.
    pub backend: Option<ResponseExtractor>,
    /// Extracts the name of the database that served a response.
    pub database: Option<ResponseExtractor>,
    /// Extracts a number from each response, for invariants.
    pub value: Option<ResponseExtractor>,
}

/// Determines when a client sends its next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestPace {
    /// Open loop: requests are sent at a fixed rate, regardless of responses.
    Open {
        /// Interval between consecutive requests.
        period: Duration,
    },
    /// Closed loop: the next request is sent a fixed time after the previous response.
    Closed {
        /// Think time between a response and the next request.
        pause: Duration,
    },
}

/// Default for [`ScenarioClient::timeout`], similar to a browser's.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Upper limit for a client's `timeout`.
const TIMEOUT_MAX: Duration = Duration::from_secs(3600);

/// Minimum think time. Without it, a client whose requests fail immediately would spin without
/// advancing virtual time.
pub const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Default for [`ScenarioClient::no_effect`]. A 503 is excluded, because many servers and proxies
/// return it after a write was applied.
const NO_EFFECT: [StatusRange; 1] = [StatusRange(400, 499)];

impl ScenarioClient {
    /// Creates a client that repeats one request, with default settings.
    pub fn new(name: Located<String>, request: FlowRequest, pace: RequestPace) -> Self {
        Self::with_flow(name, vec![FlowStep::Request(Box::new(request))], pace)
    }

    /// Creates a client that repeats `flow`, with default settings. `flow` must contain a request.
    pub fn with_flow(name: Located<String>, flow: Vec<FlowStep>, pace: RequestPace) -> Self {
        Self {
            name,
            flow,
            login: Vec::new(),
            generated: RequestVariables::default(),
            environment: ClientEnvironment::default(),
            pace,
            users: 1,
            timeout: TIMEOUT,
            retries: 0,
            follow_redirects: true,
            strict: true,
            no_effect: NO_EFFECT.to_vec(),
            ignore_status: Vec::new(),
            idle: false,
            effects: None,
            share_login: false,
            keep_alive: false,
            keep_body: false,
            backend: None,
            database: None,
            value: None,
        }
    }

    /// Returns the requests of `login` and `flow`, in order.
    pub fn requests(&self) -> impl Iterator<Item = &FlowRequest> {
        self.login.iter().chain(&self.flow).filter_map(|step| match step {
            FlowStep::Request(request) => Some(&**request),
            FlowStep::Think(_) => None,
        })
    }

    /// Returns the requests of `login` and `flow` for modification.
    pub fn requests_mut(&mut self) -> impl Iterator<Item = &mut FlowRequest> {
        self.login.iter_mut().chain(&mut self.flow).filter_map(|step| match step {
            FlowStep::Request(request) => Some(&mut **request),
            FlowStep::Think(_) => None,
        })
    }

    /// Returns the duration of an iteration that logs in and whose attempts all time out.
    pub fn max_iteration_duration(&self) -> Duration {
        let durations = self.login.iter().chain(&self.flow).map(|step| match step {
            FlowStep::Request(_) => self.timeout.saturating_mul(1 + self.retries),
            FlowStep::Think(pause) => *pause,
        });
        durations.fold(Duration::ZERO, Duration::saturating_add)
    }

    /// Returns the strings that may contain `${NAME}`.
    pub(super) fn templates(&self) -> Vec<TemplateSource> {
        templates(&self.requests().map(RawRequest::from).collect::<Vec<_>>())
    }
}

/// An HTTP client that repeats one request, or a flow of requests, throughout the scenario.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Client")]
pub(super) struct RawClient {
    /// Name of the client, used in reports, `load` and invariants.
    name: Located<String>,
    /// URL for GET requests: `http://HOST:PORT/PATH`. Set exactly one of `get`, `post`, `put`,
    /// `delete`, `patch`, `head` and `flow`.
    get: Option<Located<HttpUrl>>,
    /// URL for POST requests. Alternative to `get`.
    post: Option<Located<HttpUrl>>,
    /// URL for PUT requests. Alternative to `get`.
    put: Option<Located<HttpUrl>>,
    /// URL for DELETE requests. Alternative to `get`.
    delete: Option<Located<HttpUrl>>,
    /// URL for PATCH requests. Alternative to `get`.
    patch: Option<Located<HttpUrl>>,
    /// URL for HEAD requests. Alternative to `get`.
    head: Option<Located<HttpUrl>>,
    /// Steps that each user runs in order, once per iteration. Alternative to `get`.
    flow: Option<Vec<RawFlowStep>>,
    /// A `flow` that each user runs before its first iteration (every iteration with `rate`), and
    /// after a 401, a 403 or an unexpected redirect. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    login: Vec<RawFlowStep>,
    /// Prefix for the URLs in `flow` and `login` that start with `/`. Default: none.
    base_url: Option<HttpUrl>,
    /// The `Host` header of all requests, including those of `login`, for a proxy that routes by
    /// name. Default: the host of the URL.
    host: Option<Located<String>>,
    /// Additional headers for all requests except those of `login`. Values may contain `${NAME}`
    /// (see `generate`). Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    headers: RawTexts,
    /// Request body. May contain `${NAME}` (see `generate`). Default: empty.
    body: Option<Located<String>>,
    /// Request body, sent as JSON. Alternative to `body`.
    json: Option<YamlNode>,
    /// Request body, sent as a URL-encoded form. Alternative to `body`.
    form: Option<RawTexts>,
    /// Checks on the response, as in a step of `flow`. Default: the status is 2xx or 304, and the
    /// request is not redirected to another resource.
    expect: Option<RawResponseCheck>,
    /// Records each request and its retries as one operation, as in a step of `flow`. Default:
    /// none.
    operation: Option<RawOperation>,
    /// Variables that get a random value for each iteration, from an integer range or a list: `{a:
    /// 1..20, b: [x, y]}`. Use them as `${NAME}` in the path, headers or body. `${id}`, `${user}`
    /// and upper-case environment variables need no definition. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) generate: OrderedMap<Located<String>, VariableValues>,
    /// Variables from `generate` that must have different values within a request: `[a, b]`.
    /// Default: none.
    pub(super) distinct: Option<Located<RawNames>>,
    /// Request rate, such as `50/s`. Requests are sent regardless of responses (open loop). Set
    /// either `rate` or `think_time`.
    rate: Option<Every>,
    /// Pause between a response and the next request (closed loop). Alternative to `rate`. Depending
    /// on the seed, the first pause of a phase is up to twice as long.
    think_time: Option<Located<Time>>,
    /// Number of concurrent closed loops. Requires `think_time`. Default: 1.
    users: Option<Located<BoundedInteger<1, 1_000>>>,
    /// Request timeout, from name resolution to the end of the response. Default: 30s.
    timeout: Option<Located<Time>>,
    /// Maximum number of immediate retries after no response or a 5xx status. Each retry counts as
    /// a request. Default: 0.
    retries: Option<BoundedInteger<0, 100>>,
    /// Follow up to 10 redirects per request. Default: true.
    follow_redirects: Option<bool>,
    /// If false, a response that violates `expect` or `capture` only ends the iteration, and the user
    /// logs in again. For servers that report errors with status 200 or a redirect. Default: true.
    strict: Option<bool>,
    /// Statuses which guarantee that a request had no effect: `[400-499, 503]`. Any other error
    /// status makes its outcome indeterminate. Default: `[400-499]`.
    no_effect: Option<Located<SingleOrMany<StatusRange>>>,
    /// Statuses that are not a sign of an outage: `[401, 429]`. Such requests are reported, but a
    /// phase's `expect` and the `recovers` invariant disregard them. Default: none.
    ignore_status: Option<SingleOrMany<StatusRange>>,
    /// Send nothing until a `load` turns the client on. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    idle: bool,
    /// Check the effect of each write of `flow` on its reads: `{}`, or `{lag: 2m}`. Without `rate` and
    /// `think_time`, the client sends no other load. Default: not checked.
    #[serde(serialize_with = "values::changes")]
    effects: Option<Located<EffectSettings>>,
    /// Run `login` once, and give all users its cookies and captures. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    share_login: bool,
    /// Reuse connections across requests. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    keep_alive: bool,
    /// Store each response body up to 64 KiB, for invariants and `squall-load --record`. Default:
    /// false.
    #[serde(default, skip_serializing_if = "is_default")]
    keep_body: bool,
    /// How to identify the backend that served a response: a JSON path (`$.backend_id`), a header
    /// (`{header: X-Upstream-Addr}`), or the first capture group of a regular expression on the
    /// body (`{matches: 'from ([a-z]+)'}`). Default: not recorded.
    backend: Option<ResponseExtractor>,
    /// How to identify the database that served a response. Takes the same forms as `backend`, or a
    /// proxy's log: `{log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}`. Default: not recorded.
    database: Option<ResponseExtractor>,
    /// How to extract an integer from each response, for invariants and `expect.values`. Takes the
    /// same forms as `backend`, or the sum of a Prometheus metric over its labels: `{metric:
    /// NAME}`. Default: not recorded.
    value: Option<ResponseExtractor>,
}

pub(super) fn read_all(forms: Vec<RawClient>, problems: &mut FileProblems) -> Vec<ScenarioClient> {
    let mut clients: Vec<ScenarioClient> = Vec::new();
    for form in forms {
        let Some(client) = form.read(problems) else {
            continue;
        };
        let name = &client.name.value;
        let line = client.name.line;
        match clients.iter().find(|other| other.name.value == *name) {
            Some(other) => {
                let first = other.name.line;
                let message = format!("duplicate client `{name}`; first defined on line {first}");
                problems.add_with_help(line, message, "give each client a unique name");
            }
            None => clients.push(client),
        }
    }
    check_collected(&clients, problems);
    clients
}

/// Reports each `paginate.each` whose variable no client collects.
fn check_collected(clients: &[ScenarioClient], problems: &mut FileProblems) {
    let requests = || clients.iter().flat_map(ScenarioClient::requests);
    for request in requests() {
        let mut captures = requests().flat_map(|request| &request.capture);
        if let Some(Pagination::Each { variable }) = &request.paginate
            && !captures.any(|capture| capture.collect && capture.name == *variable)
        {
            let message = format!("no client collects the variable `{variable}`");
            let help = format!("write `capture: {{json: $.id, as: {variable}, collect: true}}`");
            problems.add_with_help(request.url.line, message, help);
        }
    }
}

impl RawClient {
    fn read(self, problems: &mut FileProblems) -> Option<ScenarioClient> {
        let line = self.name.line;
        let pace = problems.check(line, self.pace());
        let steps = problems.check(line, self.steps());

        let login: Vec<RawStep> = self.login.iter().cloned().map(RawFlowStep::split).collect();
        let requests = login.iter().chain(steps.iter().flatten()).filter_map(|step| match step {
            Either::Left((_, request)) => Some(request.clone()),
            Either::Right(_) => None,
        });
        let templates = templates(&requests.collect::<Vec<_>>());
        let generated = steps.as_ref().map(|_| generate::read(&self, &templates, problems));

        let mut read_steps = |steps: Vec<RawStep>| -> Vec<FlowStep> {
            let steps = steps.into_iter().filter_map(|step| match step {
                Either::Left((method, mut request)) => {
                    let host =
                        self.host.iter().map(|host| ("host".to_owned().into(), host.clone()));
                    request.headers.0.splice(0..0, host);
                    let request = request.read(method, self.base_url.as_ref(), problems)?;
                    Some(FlowStep::Request(Box::new(request)))
                }
                Either::Right(pause) => Some(FlowStep::Think(pause)),
            });
            steps.collect()
        };
        let login = read_steps(login);
        let flow = steps.map(read_steps);

        self.check_settings(pace, problems);
        if let Some(flow) = flow.as_ref().filter(|_| self.effects.is_some() && problems.is_empty())
        {
            problems.check(line, effects::check_flow(flow));
        }
        Some(ScenarioClient {
            name: self.name,
            flow: flow?,
            login,
            generated: generated?,
            environment: ClientEnvironment::default(),
            pace: pace?,
            users: self.users.map_or(1, |users| users.0),
            timeout: self.timeout.map_or(TIMEOUT, |timeout| timeout.value.0),
            retries: self.retries.map_or(0, |retries| retries.0),
            follow_redirects: self.follow_redirects.unwrap_or(true),
            strict: self.strict.unwrap_or(true),
            no_effect: self.no_effect.map_or(NO_EFFECT.to_vec(), |list| list.value.0),
            ignore_status: self.ignore_status.map(|list| list.0).unwrap_or_default(),
            idle: self.idle || (self.rate.is_none() && self.think_time.is_none()),
            effects: self.effects.map(|effects| effects.value),
            share_login: self.share_login,
            keep_alive: self.keep_alive,
            keep_body: self.keep_body,
            backend: self.backend,
            database: self.database,
            value: self.value,
        })
    }

    /// Reports invalid values of `no_effect`, `timeout`, the extractors and `users`.
    fn check_settings(&self, pace: Option<RequestPace>, problems: &mut FileProblems) {
        if let Some(list) =
            self.no_effect.as_ref().filter(|list| list.0.iter().any(|one| one.0 < 400))
        {
            let help = "write for example `no_effect: [400-499, 503]`";
            problems.add_with_help(list.line, "`no_effect` takes statuses from 400 to 599", help);
        }
        if let Some(timeout) = self.timeout
            && (timeout.0.is_zero() || timeout.0 > TIMEOUT_MAX)
        {
            let message = "`timeout` must be greater than 0 and at most 1h";
            problems.add_with_help(timeout.line, message, "write for example `timeout: 30s`");
        }
        for (key, extractor, log, metric) in [
            ("backend", &self.backend, false, false),
            ("database", &self.database, true, false),
            ("value", &self.value, false, true),
        ] {
            let message = match extractor {
                Some(ResponseExtractor::Log { .. }) if !log => "`log` is only valid in `database`",
                Some(ResponseExtractor::Metric(_)) if !metric => {
                    "`metric` is only valid in `value`"
                }
                Some(ResponseExtractor::AllMatches(_)) => {
                    "`all_matches` is only valid in `operation`"
                }
                _ => continue,
            };
            let help = format!("write `{key}: $.KEY`, or `{key}: {{header: NAME}}`");
            problems.add_with_help(self.name.line, message, help);
        }
        if let (Some(users), Some(RequestPace::Open { .. })) = (self.users, pace)
            && users.0 > 1
        {
            let message = "`users` requires `think_time`; it cannot be used with `rate`";
            problems.add_with_help(users.line, message, "remove `users`, or raise the rate");
        }
    }

    fn pace(&self) -> Result<RequestPace, InvalidValue> {
        let found = match (self.rate, self.think_time) {
            (Some(Every(period)), None) => return Ok(RequestPace::Open { period }),
            (None, Some(pause)) => return closed_loop(pause.value.0),
            (None, None) if self.effects.is_some() => return closed_loop(Duration::from_secs(1)),
            (None, None) => "neither",
            _ => "both",
        };
        Err(InvalidValue::new(
            format!("a client needs either `rate` or `think_time`, found {found}"),
            "write `rate: 50/s` for a fixed rate, or `think_time: 500ms` to pause after each response",
        ))
    }

    /// Returns each method that is set, with its URL. A valid client has exactly one.
    fn targets(&self) -> impl Iterator<Item = (Method, &Located<HttpUrl>)> {
        let targets = [
            (Method::GET, &self.get),
            (Method::POST, &self.post),
            (Method::PUT, &self.put),
            (Method::DELETE, &self.delete),
            (Method::PATCH, &self.patch),
            (Method::HEAD, &self.head),
        ];
        let targets = targets.into_iter();
        targets.filter_map(|(method, url)| Some((method, url.as_ref()?)))
    }

    /// Returns the steps of one iteration. A client with a method key is a flow of one step.
    fn steps(&self) -> Result<Vec<RawStep>, InvalidValue> {
        let targets: Vec<(Method, &Located<HttpUrl>)> = self.targets().collect();
        let Some(flow) = &self.flow else {
            let [(method, url)] = &targets[..] else {
                return Err(InvalidValue::new(
                    format!("a client needs exactly one method key, found {}", targets.len()),
                    "write for example `get: http://localhost:8080/data`",
                ));
            };
            let request = RawRequest {
                url: Located { line: url.line, value: url.to_string() },
                headers: self.headers.clone(),
                body: self.body.clone(),
                json: self.json.clone(),
                form: self.form.clone(),
                expect: self.expect.clone(),
                operation: self.operation.clone(),
                ..RawRequest::default()
            };
            return Ok(vec![Either::Left((method.clone(), request))]);
        };

        let request_keys = [
            ("a method key", !targets.is_empty()),
            ("`body`", self.body.is_some()),
            ("`json`", self.json.is_some()),
            ("`form`", self.form.is_some()),
            ("`expect`", self.expect.is_some()),
            ("`operation`", self.operation.is_some()),
        ];
        if let Some((key, _)) = request_keys.iter().find(|(_, is_set)| *is_set) {
            let message = format!("a client with `flow` cannot have {key}");
            return Err(InvalidValue::new(message, "move it into a step of the flow"));
        }

        let mut steps: Vec<RawStep> = flow.iter().cloned().map(RawFlowStep::split).collect();
        if steps.iter().all(|step| matches!(step, Either::Right(_))) {
            let help = "add a step such as `- get: http://localhost:8080/data`";
            return Err(InvalidValue::new("`flow` contains no request", help));
        }

        for step in &mut steps {
            let Either::Left((_, RawRequest { headers: OrderedMap(headers), .. })) = step else {
                continue;
            };
            let mut shared = self.headers.0.clone();
            shared.retain(|(name, _)| {
                !headers.iter().any(|(other, _)| other.eq_ignore_ascii_case(name))
            });
            headers.splice(0..0, shared);
        }
        Ok(steps)
    }
}

/// A request with its method, or the duration of a pause.
type RawStep = Either<(Method, RawRequest), Duration>;

/// Returns the strings of consecutive requests that may contain `${NAME}`.
fn templates(requests: &[RawRequest]) -> Vec<TemplateSource> {
    let mut templates = Vec::new();
    let mut captured = Vec::new();
    for request in requests {
        let each = request.paginate.as_ref().and_then(|paginate| paginate.each.clone());
        templates.extend(request.templates(&Vec::from_iter(captured.iter().cloned().chain(each))));
        let captures = request.capture.iter().flat_map(|list| &list.0);
        captured.extend(captures.map(|capture| capture.name.value.clone()));
    }
    templates
}

/// Parses the name of a header.
pub fn header_name(name: &str) -> Result<HeaderName, InvalidValue> {
    HeaderName::try_from(name).map_err(|_| {
        let message = format!("`{name}` is not a valid header name");
        InvalidValue::new(message, "use letters, digits and `-`")
    })
}

pub(super) fn closed_loop(pause: Duration) -> Result<RequestPace, InvalidValue> {
    if pause < PAUSE_MIN {
        let message = "think time is too short: a client whose requests fail immediately would stop virtual time";
        return Err(InvalidValue::new(message, "write at least `think_time: 1ms`"));
    }
    Ok(RequestPace::Closed { pause })
}

pub(super) fn to_raw(client: &ScenarioClient) -> RawClient {
    let single = match &client.flow[..] {
        [FlowStep::Request(request)]
            if request.capture.is_empty()
                && request.auth.is_none()
                && !request.assets
                && request.paginate.is_none() =>
        {
            Some(&**request)
        }
        _ => None,
    };
    let url = |method| single.filter(|one| one.method == method).map(|one| one.url.clone());
    let request = single.map(RawRequest::from).unwrap_or_default();

    let generate = client.generated.variables.iter();
    let generate = generate.map(|one| (one.name.clone().into(), one.values.clone()));
    let (rate, think_time) = match client.pace {
        RequestPace::Open { period } => (Some(Every(period)), None),
        RequestPace::Closed { pause } => (None, Some(Time(pause).into())),
    };

    RawClient {
        name: client.name.clone(),
        get: url(Method::GET),
        post: url(Method::POST),
        put: url(Method::PUT),
        delete: url(Method::DELETE),
        patch: url(Method::PATCH),
        head: url(Method::HEAD),
        flow: single.is_none().then(|| client.flow.iter().map(Into::into).collect()),
        login: client.login.iter().map(Into::into).collect(),
        base_url: None,
        host: None,
        headers: request.headers,
        body: request.body,
        json: request.json,
        form: request.form,
        expect: request.expect,
        operation: request.operation,
        generate: OrderedMap(generate.collect()),
        distinct: NonEmptyList::new(values::located(&client.generated.distinct)).map(Into::into),
        rate,
        think_time,
        users: non_default(1, client.users, |users| BoundedInteger(users).into()),
        timeout: non_default(TIMEOUT, client.timeout, |time| Time(time).into()),
        retries: non_default(0, client.retries, BoundedInteger),
        follow_redirects: (!client.follow_redirects).then_some(false),
        strict: (!client.strict).then_some(false),
        no_effect: non_default(&NO_EFFECT[..], &client.no_effect, |list| {
            SingleOrMany(list.to_vec()).into()
        }),
        ignore_status: non_default(&[][..], &client.ignore_status, |list| {
            SingleOrMany(list.to_vec())
        }),
        idle: client.idle,
        effects: client.effects.map(Into::into),
        share_login: client.share_login,
        keep_alive: client.keep_alive,
        keep_body: client.keep_body,
        backend: client.backend.clone(),
        database: client.database.clone(),
        value: client.value.clone(),
    }
}
