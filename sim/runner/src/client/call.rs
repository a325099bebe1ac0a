//! Sends one HTTP request over the host's network and extracts values from the response.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, header};
use regex::Regex;
use squall_clients::http::{Error as CallError, IdlePool};
use squall_host::Host;
use squall_record::{Failure, HttpResult};

use crate::client::generate::RequestDraft;
use crate::client::metric;
use crate::recorder::ExtractedValues;
use squall_scenario::file::{ResponseExtractor, ScenarioClient};

/// Maximum response body size in bytes. A larger response counts as malformed.
const BODY_BYTES_MAX: usize = 64 << 20;

/// Maximum length in bytes of an example response body.
const START_BYTES_MAX: usize = 200;

/// Maximum number of idle connections in the pool.
const IDLE_MAX: usize = 256;

/// Sends the requests of one client.
pub(super) struct RequestSender {
    host: Host,
    pub(super) client: Arc<ScenarioClient>,
    /// The client's compiled regular expressions, by pattern.
    patterns: BTreeMap<String, Regex>,
    /// The pool of idle connections.
    idle: IdlePool,
}

impl RequestSender {
    pub(super) fn new(host: Host, client: Arc<ScenarioClient>) -> Self {
        let places = [&client.backend, &client.database, &client.value].into_iter();
        let patterns = places.filter_map(|place| match place {
            // The scenario parser has validated the pattern.
            Some(ResponseExtractor::Text(text)) => Some((text.clone(), Regex::new(text).ok()?)),
            _ => None,
        });
        Self {
            patterns: patterns.collect(),
            idle: IdlePool::new(if client.keep_alive { IDLE_MAX } else { 0 }, Duration::MAX),
            host,
            client,
        }
    }

    /// Sends one request. Returns within the client's timeout.
    pub(super) async fn call(&self, draft: RequestDraft) -> (HttpResult, ExtractedValues) {
        let failed = |failure| (HttpResult::Failure(failure), ExtractedValues::default());
        match tokio::time::timeout(self.client.timeout, self.exchange(draft)).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => failed(failure(&error)),
            Err(_) => failed(Failure::Timeout),
        }
    }

    async fn exchange(
        &self,
        draft: RequestDraft,
    ) -> Result<(HttpResult, ExtractedValues), CallError> {
        let request = self.request(draft);
        let url = &self.client.url.value;
        let to = (&self.host.net, url.host.as_str(), url.port);
        let answer = self.idle.send(to, &request, BODY_BYTES_MAX).await?;
        let mut servers = self.extract_values(answer.headers(), answer.body());
        if self.client.backend.is_none() || !answer.status().is_success() {
            // Copy the prefix, so that the rest of a long body can be freed.
            let start = &answer.body()[..answer.body().len().min(START_BYTES_MAX)];
            servers.start = Bytes::copy_from_slice(start);
        }
        Ok((HttpResult::Status(answer.status().as_u16()), servers))
    }

    fn request(&self, draft: RequestDraft) -> Request<Bytes> {
        let client = &self.client;
        let mut request = Request::new(draft.body);
        *request.method_mut() = client.method.clone();
        let headers = request.headers_mut();
        let url = &client.url.value;
        let host = match url.port {
            80 => url.host.clone(),
            port => format!("{}:{port}", url.host),
        };
        // The scenario parser has validated the URL, so its parts are valid in a request.
        headers.extend(HeaderValue::try_from(host).ok().map(|host| (header::HOST, host)));
        headers.insert(header::USER_AGENT, HeaderValue::from_static("squall"));
        headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
        for (name, value) in draft.headers {
            headers.insert(name, value);
        }
        *request.uri_mut() = draft.path.parse().unwrap_or_default();
        request
    }

    fn extract_values(&self, headers: &HeaderMap, body: &[u8]) -> ExtractedValues {
        let client = &self.client;
        let places = [&client.backend, &client.database, &client.value];
        let is_json =
            |place: &&Option<ResponseExtractor>| matches!(place, Some(ResponseExtractor::Json(_)));
        let json: Option<serde_json::Value> =
            if places.iter().any(is_json) { serde_json::from_slice(body).ok() } else { None };
        let read = |extract: &Option<ResponseExtractor>| match extract.as_ref()? {
            ResponseExtractor::Header(name) => Some(headers.get(name)?.to_str().ok()?.to_owned()),
            ResponseExtractor::Json(path) => at_path(json.as_ref()?, path),
            // The expectation check reads this from the proxy's log.
            ResponseExtractor::Log { .. } => None,
            ResponseExtractor::Metric(name) => {
                let sum = metric::sum(std::str::from_utf8(body).ok()?, name)?;
                Some(sum.to_string())
            }
            ResponseExtractor::Text(pattern) => {
                let text = std::str::from_utf8(body).ok()?;
                let found = self.patterns.get(pattern)?.captures(text)?;
                Some(found.get(1)?.as_str().to_owned())
            }
        };
        ExtractedValues {
            backend: read(&client.backend),
            database: read(&client.database),
            value: read(&client.value).and_then(|text| text.parse().ok()),
            body: client.keep_body.then(|| complete_body(body)).flatten(),
            start: Bytes::new(),
        }
    }
}

fn at_path(json: &serde_json::Value, path: &[String]) -> Option<String> {
    let mut at = json;
    for step in path {
        at = match at {
            serde_json::Value::Array(list) => list.get(step.parse::<usize>().ok()?)?,
            other => other.get(step)?,
        };
    }
    match at {
        serde_json::Value::String(text) => Some(text.clone()),
        serde_json::Value::Number(_) | serde_json::Value::Bool(_) => Some(at.to_string()),
        _ => None,
    }
}

fn failure(error: &CallError) -> Failure {
    match error {
        CallError::Name(_) => Failure::NoSuchName,
        CallError::Connect(error) => classify_io_error(error),
        CallError::Unsent(error) | CallError::Unanswered(error) => classify_http_error(error),
        CallError::Truncated { why, .. } => {
            why.downcast_ref().map_or(Failure::Malformed, classify_http_error)
        }
        CallError::Timeout(_) => Failure::Timeout,
        CallError::Address(_) => Failure::Other,
    }
}

fn classify_http_error(error: &hyper::Error) -> Failure {
    let mut source = error.source();
    while let Some(inner) = source {
        if let Some(error) = inner.downcast_ref::<io::Error>() {
            return match classify_io_error(error) {
                // The kernel also reports this on an established connection whose peer is gone. The
                // request was sent in that case, whereas `Unreachable` must mean that it was not.
                Failure::Unreachable => Failure::GaveUp,
                failure => failure,
            };
        }
        source = inner.source();
    }
    if error.is_incomplete_message() || error.is_canceled() || error.is_closed() {
        Failure::Closed
    } else if error.is_parse() {
        Failure::Malformed
    } else {
        Failure::Other
    }
}

fn classify_io_error(error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => Failure::Refused,
        io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => Failure::Reset,
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => Failure::Unreachable,
        io::ErrorKind::TimedOut => Failure::GaveUp,
        io::ErrorKind::AddrNotAvailable => Failure::NoPort,
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionAborted => Failure::Closed,
        _ => Failure::Other,
    }
}

/// Maximum size in bytes of a stored response body: enough for more than a thousand user accounts.
const KEPT_BYTES_MAX: usize = 64 << 10;

/// Returns the body as text, or `None` if it is too long. A truncated body could be misread as
/// complete.
fn complete_body(body: &[u8]) -> Option<String> {
    (body.len() <= KEPT_BYTES_MAX).then(|| String::from_utf8_lossy(body).into_owned())
}
