//! Sends one HTTP request over the host's network, with cookies and redirects.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response, header};
use squall_clients::http::{Error as CallError, IdlePool};
use squall_host::net::Net;
use squall_host::{Host, Mutex};
use squall_record::Failure;
use squall_record::request::RESPONSE_BYTES_MAX;
use squall_scenario::file::client::{ResponseCheck, StatusRange};
use squall_scenario::file::{HttpUrl, ScenarioClient};

use crate::client::cookies::CookieJar;
use crate::client::redirect::{self, REDIRECTS_MAX};
use crate::client::template::RequestDraft;
#[cfg(feature = "tls")]
pub use crate::client::tls::tls_net;

/// Maximum number of idle connections to one origin.
const IDLE_MAX: usize = 256;

/// Maximum number of origins whose connections are reused.
const ORIGINS_MAX: usize = 64;

/// Sends the requests of one client.
pub(super) struct RequestSender {
    host: Host,
    client: Arc<ScenarioClient>,
    /// The network and the idle connections of each origin.
    origins: Mutex<BTreeMap<String, Arc<(Net, IdlePool)>>>,
}

/// The final response to a request.
pub(super) struct Exchange {
    /// The request after all redirects.
    pub(super) last: RequestDraft,
    pub(super) response: Response<Bytes>,
    /// The number of redirects that were followed.
    pub(super) redirects: u32,
}

impl Exchange {
    pub(super) fn is_redirect_loop(&self) -> bool {
        self.redirects == REDIRECTS_MAX
    }
}

/// A request that got no final response.
pub(super) struct CallFailure {
    pub(super) failure: Failure,
    /// The number of redirects that were followed.
    pub(super) redirects: u32,
    pub(super) detail: Option<String>,
}

/// The cause of an [`io::Error`] from a failed TLS handshake.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct HandshakeError(String);

impl RequestSender {
    pub(super) fn new(host: Host, client: Arc<ScenarioClient>) -> Self {
        Self { host, client, origins: Mutex::default() }
    }

    /// Sends one request, and follows the redirects whose status `expect` does not list. Returns
    /// within the client's timeout.
    pub(super) async fn call(
        &self,
        mut draft: RequestDraft,
        expect: &ResponseCheck,
        cookies: &mut CookieJar,
    ) -> Result<Exchange, CallFailure> {
        let mut redirects = 0;
        let exchange = async {
            loop {
                let response = self.send(&draft, cookies).await?;
                let status = response.status().as_u16();
                let follows = self.client.follow_redirects
                    && redirects < REDIRECTS_MAX
                    && !StatusRange::any_contains(&expect.status, status);
                match redirect::location(&draft.url, &response).filter(|_| follows) {
                    Some(to) => redirect::follow(&mut draft, status, to),
                    None => return Ok(response),
                }
                redirects += 1;
            }
        };
        let (failure, detail) = match tokio::time::timeout(self.client.timeout, exchange).await {
            Ok(Ok(response)) => return Ok(Exchange { last: draft, response, redirects }),
            Ok(Err(CallError::Connect(error))) if is_handshake_error(&error) => {
                (Failure::Tls, Some(error.to_string()))
            }
            Ok(Err(error)) => (failure(&error), None),
            Err(_) => (Failure::Timeout, None),
        };
        let after_redirect = || format!("after a redirect to {}", draft.url.origin());
        let detail = detail.or_else(|| (redirects > 0).then(after_redirect));
        Err(CallFailure { failure, redirects, detail })
    }

    async fn send(
        &self,
        draft: &RequestDraft,
        cookies: &mut CookieJar,
    ) -> Result<Response<Bytes>, CallError> {
        let url = &draft.url;
        let mut request = Request::new(draft.body.clone());
        *request.method_mut() = draft.method.clone();
        *request.uri_mut() =
            url.path.parse().map_err(|_| CallError::Address(Default::default()))?;
        *request.headers_mut() = request_headers(draft, cookies);
        let origin = self.origin(url).map_err(CallError::Connect)?;
        let (net, idle) = &*origin;
        let response = idle.send((net, &url.host, url.port), &request, RESPONSE_BYTES_MAX).await?;
        cookies.store(url, response.headers());
        Ok(response)
    }

    fn origin(&self, url: &HttpUrl) -> io::Result<Arc<(Net, IdlePool)>> {
        let key = url.origin();
        let mut origins = self.origins.lock();
        if let Some(origin) = origins.get(&key) {
            return Ok(origin.clone());
        }
        let net = net_for(&self.host.net, url)?;
        let idle = IdlePool::new(if self.client.keep_alive { IDLE_MAX } else { 0 }, Duration::MAX);
        let origin = Arc::new((net, idle));
        if origins.len() < ORIGINS_MAX {
            origins.insert(key, origin.clone());
        }
        Ok(origin)
    }
}

/// Sends one request to the server of `url` on a new connection, without cookies and redirects.
pub async fn send_once(
    net: &Net,
    url: &HttpUrl,
    request: &Request<Bytes>,
    timeout: Duration,
) -> Result<Response<Bytes>, Failure> {
    let net = net_for(net, url).map_err(|_| Failure::Tls)?;
    let pool = IdlePool::new(0, Duration::MAX);
    let response = pool.send((&net, &url.host, url.port), request, RESPONSE_BYTES_MAX);
    let result = tokio::time::timeout(timeout, response).await.map_err(|_| Failure::Timeout)?;
    result.map_err(|error| failure(&error))
}

/// Returns the headers with which a request is sent.
pub(super) fn request_headers(draft: &RequestDraft, cookies: &CookieJar) -> HeaderMap {
    let url = &draft.url;
    let mut headers = HeaderMap::new();
    headers.extend(HeaderValue::try_from(url.authority()).ok().map(|host| (header::HOST, host)));
    headers.insert(header::USER_AGENT, HeaderValue::from_static("squall"));
    headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
    for (name, value) in &draft.headers {
        headers.insert(name, value.clone());
    }
    if let Some(stored) = cookies.header(url) {
        let explicit = headers.get(header::COOKIE).and_then(|explicit| explicit.to_str().ok());
        let all = explicit.map_or(stored.clone(), |explicit| format!("{explicit}; {stored}"));
        headers.extend(HeaderValue::try_from(all).ok().map(|all| (header::COOKIE, all)));
    }
    headers
}

fn net_for(net: &Net, url: &HttpUrl) -> io::Result<Net> {
    if url.is_https { tls_net(net.clone(), &url.host) } else { Ok(net.clone()) }
}

/// Always fails, because this build has no TLS.
#[cfg(not(feature = "tls"))]
pub fn tls_net(_: Net, _: &str) -> io::Result<Net> {
    Err(handshake_error("this build does not support `https://`; enable the `tls` feature"))
}

pub(super) fn handshake_error(cause: impl ToString) -> io::Error {
    io::Error::other(HandshakeError(cause.to_string()))
}

fn is_handshake_error(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<HandshakeError>())
}

fn failure(error: &CallError) -> Failure {
    match error {
        CallError::Name(_) => Failure::NoSuchName,
        CallError::Connect(error) if is_handshake_error(error) => Failure::Tls,
        CallError::Connect(error) => classify_io_error(error),
        CallError::Unsent(error) | CallError::Unanswered(error) => classify_http_error(error),
        CallError::Truncated { why, .. } => {
            why.downcast_ref().map_or(Failure::TooLarge, classify_http_error)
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
    } else if error.is_parse_too_large() {
        Failure::TooLarge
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
