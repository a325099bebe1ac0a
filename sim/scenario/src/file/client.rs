//! `clients`: the HTTP requests that a scenario sends, and their rate.

mod extract;
mod url;

use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, InvalidValue, OrderedMap};

use super::Located;
use super::generate::{self, RequestVariables, TemplateScope, TemplateSource, VariableValues};
use super::values::{self, BoundedInteger, NonEmptyList, RawNames, non_default, usual};
use crate::units::{Every, Time};

pub use extract::ResponseExtractor;
pub use url::HttpUrl;

#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioClient {
    /// Client name, used in `load:` and in reports.
    pub name: Located<String>,
    pub method: Method,
    pub url: Located<HttpUrl>,
    /// Request headers in addition to `host` and `user-agent`.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// Request body. May be empty.
    pub body: String,
    /// Variables generated for each request and substituted for `${NAME}` in the path, headers and
    /// body.
    pub generated: RequestVariables,
    pub pace: RequestPace,
    /// Number of concurrent closed loops. Always 1 for an open loop.
    pub users: u32,
    /// Request timeout, from name resolution to the end of the response.
    pub timeout: Duration,
    /// Maximum number of retries of a failed request.
    pub retries: u32,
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

/// An HTTP client that sends one kind of request throughout the scenario.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Client")]
pub(super) struct RawClient {
    /// Name of the client, used in reports, `load` and invariants.
    name: Located<String>,
    /// URL for GET requests: `http://HOST:PORT/PATH`. Set exactly one of `get`, `post`, `put`,
    /// `delete`, `patch` and `head`.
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
    /// Request headers in addition to `host` and `user-agent`. Values may contain `${NAME}` (see
    /// `generate`). Default: none.
    #[serde(default, skip_serializing_if = "usual")]
    headers: OrderedMap<Located<String>, Located<String>>,
    /// Request body. May contain `${NAME}` (see `generate`). Default: empty.
    body: Option<Located<String>>,
    /// Variables that get a random value for each request, from an integer range or a list: `{a:
    /// 1..20, b: [x, y]}`. Use them as `${NAME}` in the path, headers or body. Default: none.
    #[serde(default, skip_serializing_if = "usual")]
    pub(super) generate: OrderedMap<Located<String>, VariableValues>,
    /// Variables from `generate` that must have different values within a request: `[a, b]`.
    /// Default: none.
    pub(super) distinct: Option<Located<RawNames>>,
    /// Request rate, such as `50/s`. Requests are sent regardless of responses (open loop). Set
    /// either `rate` or `think_time`.
    rate: Option<Every>,
    /// Pause between a response and the next request (closed loop). Alternative to `rate`.
    think_time: Option<Located<Time>>,
    /// Number of concurrent closed loops. Requires `think_time`. Default: 1.
    users: Option<Located<BoundedInteger<1, 1_000>>>,
    /// Request timeout, from name resolution to the end of the response. Default: 30s.
    timeout: Option<Located<Time>>,
    /// Maximum number of immediate retries after no response or a 5xx status. Each retry counts as
    /// a request. Default: 0.
    retries: Option<BoundedInteger<0, 100>>,
    /// Reuse connections across requests. Default: false.
    #[serde(default, skip_serializing_if = "usual")]
    keep_alive: bool,
    /// Store each response body up to 64 KiB, for invariants and `squall load --record`. Default:
    /// false.
    #[serde(default, skip_serializing_if = "usual")]
    keep_body: bool,
    /// How to identify the backend that served a response: a JSON path (`$.backend_id`), a header
    /// (`{header: X-Upstream-Addr}`), or the first capture group of a regular expression on the
    /// body (`{matches: 'from ([a-z]+)'}`). Default: not recorded.
    backend: Option<ResponseExtractor>,
    /// How to identify the database that served a response. Takes the same forms as `backend`, or a
    /// proxy's log: `{log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}`. Default: not recorded.
    database: Option<ResponseExtractor>,
    /// How to extract a number from each response, for invariants and `expect.values`. Takes the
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
        let (name, line) = (&client.name.value, client.name.line);
        match clients.iter().find(|other| other.name.value == *name) {
            Some(other) => {
                let first = other.name.line;
                let message = format!("duplicate client `{name}`; first defined on line {first}");
                problems.add_with_help(line, message, "give each client a unique name");
            }
            None => clients.push(client),
        }
    }
    clients
}

impl RawClient {
    fn read(self, problems: &mut FileProblems) -> Option<ScenarioClient> {
        let line = self.name.line;
        let draws = generate::read(&self, problems);
        let pace = problems.check(line, self.pace());
        let targets: Vec<(Method, &Located<HttpUrl>)> = self.targets().collect();
        let target = match &targets[..] {
            [(method, url)] => Some((method.clone(), (*url).clone())),
            all => {
                let count = all.len();
                let message = format!("a client needs exactly one method key, found {count}");
                let help = "write for example `get: http://localhost:8080/data`";
                problems.add_with_help(line, message, help);
                None
            }
        };
        let headers = self.headers.0.into_iter();
        let headers =
            headers.filter_map(|(name, value)| problems.check(name.line, header(&name, &value)));
        let headers = headers.collect();
        if let Some(timeout) = self.timeout
            && (timeout.0.is_zero() || timeout.0 > TIMEOUT_MAX)
        {
            let message = "`timeout` must be greater than 0 and at most 1h";
            problems.add_with_help(timeout.line, message, "write for example `timeout: 30s`");
        }
        for (key, place, log, metric) in [
            ("backend", &self.backend, false, false),
            ("database", &self.database, true, false),
            ("value", &self.value, false, true),
        ] {
            let message = match place {
                Some(ResponseExtractor::Log { .. }) if !log => "`log` is only valid in `database`",
                Some(ResponseExtractor::Metric(_)) if !metric => {
                    "`metric` is only valid in `value`"
                }
                _ => continue,
            };
            let help = format!("write `{key}: $.KEY`, or `{key}: {{header: NAME}}`");
            problems.add_with_help(line, message, help);
        }
        if let (Some(users), Some(RequestPace::Open { .. })) = (self.users, pace)
            && users.0 > 1
        {
            let message = "`users` requires `think_time`; it cannot be used with `rate`";
            problems.add_with_help(users.line, message, "remove `users`, or raise the rate");
        }
        let (method, url) = target?;
        Some(ScenarioClient {
            name: self.name,
            method,
            url,
            headers,
            body: self.body.map(|body| body.value).unwrap_or_default(),
            generated: draws,
            pace: pace?,
            users: self.users.map_or(1, |users| users.0),
            timeout: self.timeout.map_or(TIMEOUT, |timeout| timeout.value.0),
            retries: self.retries.map_or(0, |retries| retries.0),
            keep_alive: self.keep_alive,
            keep_body: self.keep_body,
            backend: self.backend,
            database: self.database,
            value: self.value,
        })
    }

    fn pace(&self) -> Result<RequestPace, InvalidValue> {
        let have = match (self.rate, self.think_time) {
            (Some(Every(period)), None) => return Ok(RequestPace::Open { period }),
            (None, Some(pause)) => return closed_loop(pause.value.0),
            (None, None) => "neither",
            _ => "both",
        };
        Err(InvalidValue::new(
            format!("a client needs either `rate` or `think_time`, found {have}"),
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

    /// Returns the strings that may contain `${NAME}`.
    pub(super) fn templates(&self) -> Vec<TemplateSource<'_>> {
        let urls = self.targets().map(|(_, url)| (url.line, TemplateScope::Path, &url.path));
        let headers = self.headers.0.iter();
        let headers = headers.map(|(_, value)| (value.line, TemplateScope::Header, &value.value));
        let body = self.body.iter();
        let body = body.map(|body| (body.line, TemplateScope::Body, &body.value));
        let places = urls.chain(headers).chain(body);
        places.map(|(line, part, text)| TemplateSource { line, part, text }).collect()
    }
}

fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), InvalidValue> {
    let name = header_name(name)?;
    HeaderValue::try_from(value).map(|value| (name.clone(), value)).map_err(|_| {
        let help = "a header value must be one line of visible characters";
        InvalidValue::new(format!("invalid value for header `{name}`"), help)
    })
}

fn header_name(name: &str) -> Result<HeaderName, InvalidValue> {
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
    let url = |method| (client.method == method).then(|| client.url.clone());
    let headers = client.headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        (name.to_string().into(), value.into())
    });
    let draw = client.generated.variables.iter();
    let draw = draw.map(|one| (one.name.clone().into(), one.values.clone()));
    let (rate, every) = match client.pace {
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
        headers: OrderedMap(headers.collect()),
        body: (!client.body.is_empty()).then(|| client.body.clone().into()),
        generate: OrderedMap(draw.collect()),
        distinct: NonEmptyList::new(values::located(&client.generated.distinct)).map(Into::into),
        rate,
        think_time: every,
        users: non_default(1, client.users, |users| BoundedInteger(users).into()),
        timeout: non_default(TIMEOUT, client.timeout, |time| Time(time).into()),
        retries: non_default(0, client.retries, BoundedInteger),
        keep_alive: client.keep_alive,
        keep_body: client.keep_body,
        backend: client.backend.clone(),
        database: client.database.clone(),
        value: client.value.clone(),
    }
}
