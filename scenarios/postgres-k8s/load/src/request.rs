//! Sends one HTTP request on a new connection with an overall timeout, like `curl`.

use std::time::Duration;

use http::{HeaderValue, Request, StatusCode, Uri, header};
use squall_clients::http::{self as client, Error};
use squall_host::Host;

/// Maximum size of a response body.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The header in which nginx reports the upstream server (`add_header X-Upstream-Addr
/// $upstream_addr`).
const BACKEND: &str = "x-upstream-addr";

#[derive(Debug)]
pub(super) struct RequestResult {
    /// The response status, or `None` without a response, in which case `body` holds the error.
    pub(super) status: Option<StatusCode>,
    pub(super) backend: Option<String>,
    pub(super) body: String,
    pub(super) took: Duration,
}

impl RequestResult {
    pub(super) fn is_ok(&self) -> bool {
        self.status.is_some_and(|status| status.is_success() || status.is_redirection())
    }
}

/// Sends a request and waits for the response.
pub(super) async fn send(host: &Host, target: &Uri, timeout: Duration) -> RequestResult {
    let start = tokio::time::Instant::now();
    let mut request = Request::new(Default::default());
    *request.uri_mut() = target.clone();
    let headers = request.headers_mut();
    headers.insert(header::USER_AGENT, HeaderValue::from_static("squall"));
    headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
    let result = client::call(&host.net, request, BODY_BYTES_MAX, timeout).await;
    let took = start.elapsed();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match result {
        Ok(response) => RequestResult {
            status: Some(response.status()),
            backend: response.headers().get(BACKEND).map(|value| text(value.as_bytes())),
            body: text(response.body()),
            took,
        },
        Err(error) => {
            let why = match (&error, target.authority()) {
                (Error::Name(why) | Error::Connect(why), Some(server)) => {
                    format!("cannot connect to {server}: {why}")
                }
                _ => error.to_string(),
            };
            RequestResult { status: None, backend: None, body: format!("error: {why}"), took }
        }
    }
}
