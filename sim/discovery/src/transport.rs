//! Sends one request to an entry point.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, header};
use squall_host::Mutex;
use squall_host::net::Net;
use squall_inspect::TrafficLog;
use squall_learn::{ApiTransport, ProbeActivity};
use squall_record::{Failure, HttpResult};
use squall_runner::evidence::{FailedRequest, LOG_DELAY};
use squall_scenario::file::HttpUrl;
use squall_workload::client::send_once;
use tokio::time::{Instant, sleep};

use crate::entry::EntryPoint;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Limits on the failures that are kept, and on the body of each.
const FAILURES_MAX: usize = 100;
const BODY_BYTES_MAX: usize = 4096;

#[derive(Clone, Copy)]
pub(crate) struct EntryTransport<'a> {
    pub(crate) net: &'a Net,
    pub(crate) entry: &'a EntryPoint,
    /// After this time, every request fails immediately.
    pub(crate) deadline: Instant,
    pub(crate) traffic: &'a TrafficLog,
    pub(crate) activities: &'a Mutex<Vec<(Duration, ProbeActivity)>>,
    pub(crate) failures: &'a Mutex<FailureLog>,
}

/// The failed writes and the server errors among the requests of [`ApiTransport::send`].
#[derive(Default)]
pub(crate) struct FailureLog {
    /// The first request with each name and result, and whether it is a write.
    failed: Vec<(FailedRequest, bool)>,
    succeeded: BTreeSet<String>,
}

impl FailureLog {
    /// Returns the first server error, or client error of a request that never succeeded. Prefers
    /// writes to reads. 401 and 403 have the lowest priority, because requests are also sent without
    /// credentials.
    pub(crate) fn first(&self) -> Option<FailedRequest> {
        let failed = self
            .failed
            .iter()
            .filter(|(it, _)| is_server_error(it) || !self.succeeded.contains(&it.name));
        let (first, _) = failed.min_by_key(|(it, is_write)| {
            (
                self.succeeded.contains(&it.name),
                !is_write,
                !is_server_error(it),
                matches!(it.result, HttpResult::Status(401 | 403)),
            )
        })?;
        Some(first.clone())
    }

    /// Returns true if a request never succeeded, and all its results suggest that the version lacks it.
    pub(crate) fn is_unknown(&self, name: &str) -> bool {
        let mut own = self.failed.iter().filter(|(it, _)| it.name == name).peekable();
        !self.succeeded.contains(name)
            && own.peek().is_some()
            && own.all(|(it, _)| may_be_new(it.result))
    }

    /// Returns true if the failure is new, and was added.
    fn add(&mut self, new: FailedRequest, is_write: bool) -> bool {
        let is_new = self.failed.len() < FAILURES_MAX
            && self.failed.iter().all(|(it, _)| (&it.name, it.result) != (&new.name, new.result));
        self.failed.extend(is_new.then_some((new, is_write)));
        is_new
    }
}

/// The reason for which an upgrade is tested without an example.
pub(crate) const IS_NEW: &str = "it is new or wrong: the old version rejects it";

/// Returns true for a rejection that is not due to credentials or a rate limit.
pub(crate) fn may_be_new(result: HttpResult) -> bool {
    matches!(result, HttpResult::Status(status @ 400..500) if ![401, 403, 429].contains(&status))
}

impl EntryTransport<'_> {
    pub(crate) async fn get(self, path: &str) -> Result<Response<Bytes>, Failure> {
        self.request(&format!("{}{path}", self.entry.origin), Request::default()).await
    }

    /// Describes a request that was sent at `sent` and has just ended, unless it succeeded.
    pub(crate) fn failure(
        self,
        name: String,
        sent: Instant,
        response: &Result<Response<Bytes>, Failure>,
    ) -> Option<FailedRequest> {
        let (result, body) = match response {
            Ok(response) if response.status().as_u16() < 400 => return None,
            Ok(response) => (HttpResult::Status(response.status().as_u16()), &response.body()[..]),
            Err(failure) => (HttpResult::Failure(*failure), &[][..]),
        };
        let body = String::from_utf8_lossy(&body[..body.len().min(BODY_BYTES_MAX)]).into_owned();
        let end_us = self.traffic.last_event().as_micros() as u64;
        let period_us = end_us.saturating_sub(sent.elapsed().as_micros() as u64)..=end_us;
        Some(FailedRequest { name, result, body, period_us })
    }

    /// Sends a request with the same default headers as a scenario's client.
    async fn request(
        self,
        url: &str,
        mut request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Failure> {
        let url = HttpUrl::parse(url).map_err(|_| Failure::Other)?;
        let timeout = REQUEST_TIMEOUT.min(self.deadline.saturating_duration_since(Instant::now()));
        if timeout.is_zero() {
            return Err(Failure::Timeout);
        }
        *request.uri_mut() = url.path.parse().map_err(|_| Failure::Other)?;
        let host = self.entry.host.clone().unwrap_or_else(|| url.authority());
        let headers = request.headers_mut();
        headers.insert(header::HOST, host.try_into().map_err(|_| Failure::Other)?);
        headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static("squall"));
        headers.entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        send_once(self.net, &url, &request, timeout).await
    }
}

impl ApiTransport for EntryTransport<'_> {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let url = request.uri().to_string();
        let name = format!("{} {}", request.method(), request.uri().path());
        let is_write = request.method() != Method::GET;
        let sent = Instant::now();
        let response = self.request(&url, request.map(Bytes::from)).await;
        let failure = self.failure(name.clone(), sent, &response);
        if failure.is_none() {
            self.failures.lock().succeeded.insert(name);
        }
        // Most reads are guesses, for which a client error is expected.
        if let Some(failure) = failure
            && (is_write || is_server_error(&failure))
            && self.failures.lock().add(failure, is_write)
        {
            // Separates the log lines of this request from those of the next one.
            sleep(LOG_DELAY).await;
        }
        response.map(|response| response.map(Vec::from)).map_err(|failure| failure.to_string())
    }

    fn start_activity(&mut self, activity: ProbeActivity) {
        self.activities.lock().push((self.traffic.last_event(), activity));
    }
}

fn is_server_error(request: &FailedRequest) -> bool {
    !matches!(request.result, HttpResult::Status(..500))
}

/// Sends each request to the first of its entry points that has the request's origin.
pub(crate) struct EntryRouter<'a>(pub(crate) Vec<EntryTransport<'a>>);

impl ApiTransport for EntryRouter<'_> {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let url = request.uri().to_string();
        let index = self.0.iter().position(|it| url.starts_with(&format!("{}/", it.entry.origin)));
        self.0[index.unwrap_or(0)].send(request).await
    }

    fn start_activity(&mut self, activity: ProbeActivity) {
        self.0[0].start_activity(activity);
    }
}
