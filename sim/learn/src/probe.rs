//! Sends request templates as a scenario's client would.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, Request, header};
use regex::Regex;
use serde_json::Value;

use crate::ApiTransport;
use crate::json::to_text;
use crate::step::{BodyEncoding, CaptureSource, FORM_TYPE, RequestStep};
use crate::url::{decode, encode, path_only, resolve, split_url};

/// The first value of `${id}`. It has as many digits as the largest value in a run, and differs from
/// the ids that a server assigns.
pub(crate) const FIRST_ID: u64 = 90_001;

const REQUESTS_MAX: usize = 3000;

/// The total time that may be spent waiting for marked writes to appear and for rate limits.
const WAIT_MAX: Duration = Duration::from_secs(220);

/// A connection to the system, with limits on the whole discovery.
pub(crate) struct ApiProbe<'a, T> {
    pub(crate) environment: &'a BTreeMap<String, String>,
    /// Whether any response had status 429.
    pub(crate) is_rate_limited: bool,
    /// Whether a write has failed only sometimes.
    pub(crate) is_unreliable: bool,
    /// See [`crate::DerivedWorkload::anomalies`].
    pub(crate) anomalies: Vec<String>,
    /// Whether a list has contained duplicates that its pagination cannot explain.
    pub(crate) has_duplicates: bool,
    pub(crate) request_count: usize,
    pub(crate) last_status: u16,
    pub(crate) origin: &'a str,
    pub(crate) transport: &'a mut T,
    next_id: u64,
    waited: Duration,
}

/// The state of a user who has logged in.
#[derive(Clone, Default)]
pub(crate) struct ProbeSession {
    pub(crate) variables: BTreeMap<String, Value>,
    /// The path and value of each cookie, by name.
    pub(crate) cookies: BTreeMap<String, (String, String)>,
}

#[derive(Clone, Default)]
pub(crate) struct ProbeResponse {
    /// 0 if there was no response.
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
    /// Null if the body is not JSON.
    pub(crate) json: Value,
    /// The value of `${id}` in the request.
    pub(crate) id: u64,
    /// The path and query of the request.
    pub(crate) url: String,
    /// The variables of the request, and the cookies after the response.
    pub(crate) session: ProbeSession,
}

impl ProbeResponse {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns the path and query in the `location` header.
    pub(crate) fn location(&self) -> Option<String> {
        Some(resolve(&self.url, self.header("location")?))
    }

    /// Returns the value that a client would capture.
    pub(crate) fn extract(&self, source: &CaptureSource) -> Option<Value> {
        let first_match = |pattern: &str, text: &str| {
            Some(Value::from(Regex::new(pattern).ok()?.captures(text)?.get(1)?.as_str()))
        };
        let ProbeSession { variables, cookies } = &self.session;
        match source {
            CaptureSource::Json(path) => path.first(&self.json).cloned(),
            CaptureSource::Header(name, None) => self.header(name).map(Value::from),
            CaptureSource::Header(name, Some(pattern)) => first_match(pattern, self.header(name)?),
            CaptureSource::Body(pattern) => first_match(pattern, &self.text),
            CaptureSource::Cookie(name) => Some(decode(&cookies.get(name)?.1).into()),
            CaptureSource::Value(template) => Some(
                Scope { environment: &BTreeMap::new(), variables, id: self.id }
                    .text(template)
                    .into(),
            ),
        }
    }

    /// Describes a failure without the body, which may contain secrets.
    pub(crate) fn describe(&self, step: &RequestStep) -> String {
        match self.status {
            0 => format!("{} got no response", step.name()),
            status if self.has_graphql_errors(step) => {
                format!("{} got status {status} with `errors`", step.name())
            }
            status => format!("{} got status {status}", step.name()),
        }
    }

    /// Returns true if a GraphQL operation has failed, which its status need not show.
    pub(crate) fn has_graphql_errors(&self, step: &RequestStep) -> bool {
        self.json["errors"].get(0).is_some() && step.graphql().is_some()
    }
}

impl<'a, T: ApiTransport> ApiProbe<'a, T> {
    pub(crate) fn new(
        origin: &'a str,
        environment: &'a BTreeMap<String, String>,
        transport: &'a mut T,
    ) -> Self {
        let next_id = FIRST_ID;
        let waited = Duration::ZERO;
        Self {
            environment,
            is_rate_limited: false,
            is_unreliable: false,
            anomalies: Vec::new(),
            has_duplicates: false,
            origin,
            transport,
            next_id,
            request_count: 0,
            last_status: 0,
            waited,
        }
    }

    /// Sends a request, and stores its cookies and captures in `session`.
    pub(crate) async fn send(
        &mut self,
        step: &RequestStep,
        session: &mut ProbeSession,
    ) -> ProbeResponse {
        let id = self.next_id;
        self.next_id += u64::from(!step.body.is_null() || step.url.contains("${id}"));
        self.request_count += 1;
        let request = self.build(step, session, id).filter(|_| self.request_count <= REQUESTS_MAX);
        let url = request.as_ref().and_then(|request| request.uri().path_and_query());
        let url = url.map(ToString::to_string).unwrap_or_default();
        let response = match request {
            Some(request) => self.transport.send(request).await.ok(),
            None => None,
        };
        self.last_status = response.as_ref().map_or(0, |response| response.status().as_u16());
        let Some((head, body)) = response.map(http::Response::into_parts) else {
            return ProbeResponse::default();
        };
        session.store_cookies(&url, &head.headers);
        let response = ProbeResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            json: serde_json::from_slice(&body).unwrap_or_default(),
            text: String::from_utf8_lossy(&body).into_owned(),
            id,
            url,
            session: session.clone(),
        };
        self.is_rate_limited |= response.status == 429;
        session.update(step, &response);
        response
    }

    /// Runs the steps of a login in a new session.
    pub(crate) async fn log_in(&mut self, steps: &[RequestStep]) -> Result<ProbeSession, String> {
        let mut session = ProbeSession::default();
        self.run(steps, &mut session).await.map(|()| session)
    }

    /// Sends each of `steps` until one is not accepted.
    pub(crate) async fn run(
        &mut self,
        steps: &[RequestStep],
        session: &mut ProbeSession,
    ) -> Result<(), String> {
        for step in steps {
            let response = self.send(step, session).await;
            if !step.accepts(&response) {
                return Err(response.describe(step));
            }
        }
        Ok(())
    }

    /// Sends a write after its preceding steps, and returns the response if it is accepted. The text
    /// of a redirect is that of its target, if a client could follow it.
    pub(crate) async fn write(
        &mut self,
        step: &RequestStep,
        session: &mut ProbeSession,
    ) -> Result<ProbeResponse, String> {
        self.run(&step.preceding, session).await?;
        let mut response = self.send(step, session).await;
        if !step.accepts(&response) || response.has_graphql_errors(step) {
            return Err(response.describe(step));
        }
        if let Some(target) = response.location().filter(|_| !response.is_success()) {
            let page = self.send(&step.read(&target), session).await;
            let (origin, _) = split_url(response.header("location").unwrap_or_default());
            let is_followed = page.is_success() && (origin.is_empty() || origin == self.origin);
            response.text = if is_followed { page.text } else { String::new() };
        }
        Ok(response)
    }

    /// Sleeps, or returns false if the time for waiting is used up.
    pub(crate) async fn wait(&mut self, duration: Duration) -> bool {
        let is_allowed = self.waited + duration <= WAIT_MAX;
        if is_allowed {
            self.waited += duration;
            tokio::time::sleep(duration).await;
        }
        is_allowed
    }

    fn build(
        &self,
        step: &RequestStep,
        session: &ProbeSession,
        id: u64,
    ) -> Option<Request<Vec<u8>>> {
        let scope = Scope { environment: self.environment, variables: &session.variables, id };
        let url = scope.text(&step.url);
        let mut request = Request::builder()
            .method(&step.method)
            .uri(format!("{}{url}", step.origin.as_deref().unwrap_or(self.origin)));
        request = request.header(header::ACCEPT, step.header("accept").unwrap_or("*/*"));

        // These are combined with defaults.
        let is_separate = |name: &str| {
            ["accept", "cookie", "content-type"].iter().any(|it| name.eq_ignore_ascii_case(it))
        };
        for (name, value) in step.headers.iter().filter(|(name, _)| !is_separate(name)) {
            request = request.header(name, scope.text(value));
        }
        if let Some((user, password)) = &step.basic_auth {
            let credentials = STANDARD.encode(scope.text(&format!("{user}:{password}")));
            request = request.header(header::AUTHORIZATION, format!("Basic {credentials}"));
        }

        let cookies = session.cookies.iter().filter(|(_, (path, _))| url.starts_with(path));
        let mut cookies =
            Vec::from_iter(cookies.map(|(name, (_, value))| format!("{name}={value}")));
        cookies.splice(0..0, step.header("cookie").map(|cookie| scope.text(cookie)));
        if !cookies.is_empty() {
            request = request.header(header::COOKIE, cookies.join("; "));
        }

        let (content_type, body) = match (step.encoding, scope.json(&step.encoded_body())) {
            (_, Value::Null) => return request.body(Vec::new()).ok(),
            (BodyEncoding::Form, Value::Object(fields)) => {
                let fields = fields.iter();
                let fields = fields
                    .map(|(name, value)| format!("{}={}", encode(name), encode(&to_text(value))));
                (FORM_TYPE, Vec::from_iter(fields).join("&"))
            }
            (BodyEncoding::Json, json) => ("application/json", json.to_string()),
            (_, text) => ("text/plain", to_text(&text)),
        };
        let content_type = step.header("content-type").unwrap_or(content_type);
        request.header(header::CONTENT_TYPE, content_type).body(body.into_bytes()).ok()
    }
}

impl ProbeSession {
    /// Stores the cookies that the response to a request for `url` sets.
    pub(crate) fn store_cookies(&mut self, url: &str, headers: &HeaderMap) {
        for line in headers.get_all(header::SET_COOKIE) {
            let parts = line.to_str().unwrap_or_default().split(';');
            let mut pairs = parts.filter_map(|part| part.trim().split_once('='));
            let Some((name, value)) = pairs.next() else { continue };
            let directory = path_only(url).rsplit_once('/').map_or("", |(directory, _)| directory);
            let path = pairs.find(|(key, _)| key.eq_ignore_ascii_case("path"));
            let path = path.map_or(directory, |(_, path)| path);
            self.cookies.insert(name.to_owned(), (path.to_owned(), value.to_owned()));
        }
    }

    /// Stores the captures of a response.
    pub(crate) fn update(&mut self, step: &RequestStep, response: &ProbeResponse) {
        for (name, source) in &step.captures {
            self.variables.extend(response.extract(source).map(|value| (name.clone(), value)));
        }
    }
}

/// Substitutes `${id}` and `${digitsN}`.
pub(crate) fn fill_generated(template: &str, id: u64) -> String {
    Scope { environment: &BTreeMap::new(), variables: &BTreeMap::new(), id }.text(template)
}

/// Returns the smallest and the largest value of `${digitsN}`.
pub(crate) fn digits_range(name: &str) -> Option<(u64, u64)> {
    let count: u32 =
        name.strip_prefix("digits")?.parse().ok().filter(|count| (1..=18).contains(count))?;
    Some((10_u64.pow(count - 1), 10_u64.pow(count) - 1))
}

struct Scope<'a> {
    environment: &'a BTreeMap<String, String>,
    variables: &'a BTreeMap<String, Value>,
    id: u64,
}

impl Scope<'_> {
    fn variable(&self, name: &str) -> Option<Value> {
        match digits_range(name) {
            Some((min, max)) => Some((min + self.id % (max - min + 1)).into()),
            None if name == "id" => Some(self.id.into()),
            None => (self.variables.get(name).cloned())
                .or_else(|| self.environment.get(name).map(|value| value.as_str().into())),
        }
    }

    fn text(&self, template: &str) -> String {
        let mut parts = template.split("${");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (name, rest) in parts.filter_map(|part| part.split_once('}')) {
            text.extend(self.variable(name).map(|value| to_text(&value)));
            text += rest;
        }
        text
    }

    /// A string that consists of one placeholder takes the type of the variable.
    fn json(&self, template: &Value) -> Value {
        match template {
            Value::String(text) => {
                let name = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
                name.and_then(|name| self.variable(name)).unwrap_or_else(|| self.text(text).into())
            }
            Value::Array(items) => items.iter().map(|item| self.json(item)).collect(),
            Value::Object(fields) => {
                fields.iter().map(|(key, field)| (key.clone(), self.json(field))).collect()
            }
            other => other.clone(),
        }
    }
}
