//! Sends one HTTP request on a new connection with an overall timeout, like `curl`.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, StatusCode, Uri, header};
use squall_clients::http::{self as client, Error};
use squall_host::{Diagnostic, Host};

/// Maximum size of a response body.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The header in which nginx reports the upstream server (`add_header X-Upstream-Addr
/// $upstream_addr`).
const BACKEND: &str = "x-upstream-addr";

pub(super) fn target(url: &str) -> Result<Uri, Diagnostic> {
    let bad = |why: &str| {
        let help = "write it as `http://HOST:PORT/PATH`";
        Diagnostic::new(format!("`{url}`: {why}")).help(help)
    };
    let uri: Uri = url.parse().map_err(|_| bad("not a URL"))?;
    match uri.scheme_str() {
        Some("http") => Ok(uri),
        Some("https") => Err(bad("HTTPS is not supported")),
        _ => Err(bad("not an HTTP URL")),
    }
}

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
pub(super) async fn call(host: &Host, target: &Uri, timeout: Duration) -> RequestResult {
    let began = tokio::time::Instant::now();
    let mut request = Request::new(Bytes::new());
    *request.uri_mut() = target.clone();
    let headers = request.headers_mut();
    headers.insert(header::USER_AGENT, HeaderValue::from_static("squall"));
    headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
    let called = client::call(&host.net, request, BODY_BYTES_MAX, timeout).await;
    let took = began.elapsed();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match called {
        Ok(answer) => RequestResult {
            status: Some(answer.status()),
            backend: answer.headers().get(BACKEND).map(|value| text(value.as_bytes())),
            body: text(answer.body()),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_urls_are_accepted() {
        assert!(target("http://[::1]:8081/users?n=1").is_ok());
        for bad in ["https://x/", "nginx/users", "", "http://"] {
            assert!(target(bad).is_err(), "{bad}");
        }
    }
}
