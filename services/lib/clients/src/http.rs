//! An HTTP/1.1 client with a response size limit. [`call`] uses a new connection for each request,
//! and [`IdlePool`] reuses [`Connection`]s. After a failure, [`Error`] indicates whether the server
//! may have received the request.
//!
//! Out of scope: TLS, redirects, proxies.

use std::fmt::Write as _;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::{CONNECTION, HOST};
use http::uri::{PathAndQuery, Scheme};
use http::{HeaderValue, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use squall_host::Mutex;
use squall_host::launch::BoxError;
use squall_host::net::Net;
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;

/// Why a request got no complete response.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request URI is not of the form `http://HOST[:PORT][/PATH]`.
    #[error("invalid URL {0}: expected http://HOST:PORT/PATH")]
    Address(Uri),
    /// Name resolution failed.
    #[error(transparent)]
    Name(io::Error),
    /// Connecting failed for every address of the server.
    #[error(transparent)]
    Connect(io::Error),
    /// The connection closed before the request was sent, so it is safe to retry.
    #[error(transparent)]
    Unsent(hyper::Error),
    /// The request was sent but no response arrived. The server may or may not process it.
    #[error(transparent)]
    Unanswered(hyper::Error),
    /// The response body was truncated or exceeded the size limit.
    #[error("{why}")]
    Truncated {
        /// The response's status code.
        status: StatusCode,
        /// A `hyper::Error`, or `http_body_util::LengthLimitError`.
        why: BoxError,
    },
    /// The request timed out after this duration.
    #[error("no answer within {0:?}")]
    Timeout(Duration),
}

/// Sends a request on a new connection and reads the whole response. `time` limits the entire call.
///
/// # Errors
///
/// Returns an [`Error`] if no complete response arrives in time. An HTTP error status is not an
/// error.
pub async fn call(
    net: &Net,
    mut request: Request<Bytes>,
    answer_bytes_max: usize,
    time: Duration,
) -> Result<Response<Bytes>, Error> {
    let close = HeaderValue::from_static("close");
    request.headers_mut().insert(CONNECTION, close);
    let calling = async {
        let (host, port) = host_and_port(request.uri())?;
        let mut connection = Connection::open(net, host, port).await?;
        connection.send(&request, answer_bytes_max).await
    };
    let called = timeout(time, calling).await;
    called.unwrap_or(Err(Error::Timeout(time)))
}

/// Returns the host and port of a URI. The port defaults to 80.
///
/// # Errors
///
/// Returns [`Error::Address`] unless the URI has the scheme `http` and a host.
pub fn host_and_port(address: &Uri) -> Result<(&str, u16), Error> {
    match address.host() {
        Some(host) if address.scheme() == Some(&Scheme::HTTP) && !host.is_empty() => {
            let port = address.port_u16().unwrap_or(80);
            Ok((host.trim_matches(['[', ']']), port))
        }
        _ => Err(Error::Address(address.clone())),
    }
}

/// Percent-encodes everything except unreserved characters (RFC 3986, 2.3).
pub fn percent_encode(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                escaped.push(byte.into());
            }
            // Writing to a `String` cannot fail.
            byte => drop(write!(escaped, "%{byte:02X}")),
        }
    }
    escaped
}

/// An HTTP/1.1 connection that carries one request at a time.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// The task that drives the connection's I/O.
    _driver: AbortOnDropHandle<()>,
    is_kept: bool,
}

impl Connection {
    /// Resolves `host` and connects to the first address that accepts. The future is boxed so that
    /// hyper's connection code is compiled only once.
    ///
    /// # Errors
    ///
    /// Fails if name resolution, connecting or the handshake fails.
    pub fn open<'a>(net: &'a Net, host: &'a str, port: u16) -> BoxFuture<'a, Result<Self, Error>> {
        Box::pin(Self::dial(net, host, port))
    }

    async fn dial(net: &Net, host: &str, port: u16) -> Result<Self, Error> {
        let addresses = net.resolve(host).await.map_err(Error::Name)?;
        let stream = net.connect_any(&addresses, port).await;
        let stream = stream.map_err(Error::Connect)?;
        let shaken = http1::handshake(TokioIo::new(stream)).await;
        let (sender, connection) = shaken.map_err(Error::Unsent)?;
        // The sender reports connection errors to the pending request.
        let driver = tokio::spawn(async move { drop(connection.await) });
        Ok(Self { sender, _driver: AbortOnDropHandle::new(driver), is_kept: false })
    }

    /// Sends a request and reads the whole response. The `Host` header defaults to the URI's
    /// authority.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Unsent`], [`Error::Unanswered`] or [`Error::Truncated`], depending on how
    /// far the exchange got.
    pub async fn send(
        &mut self,
        request: &Request<Bytes>,
        answer_bytes_max: usize,
    ) -> Result<Response<Bytes>, Error> {
        let sent = self.sender.try_send_request(to_origin_form(request)).await;
        let response = sent.map_err(|mut error| match error.take_message() {
            Some(_) => Error::Unsent(error.into_error()),
            None => Error::Unanswered(error.into_error()),
        })?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, answer_bytes_max).collect().await;
        let body = body.map_err(|why| Error::Truncated { status: head.status, why })?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }

    /// Returns true if this connection came from an [`IdlePool`]. The server may close such a
    /// connection just as a request is sent ([`Error::Unsent`]); clients then retry on another
    /// connection (RFC 9112, 9.3.1).
    pub fn is_reused(&self) -> bool {
        self.is_kept
    }
}

/// Converts a request to origin form: the request line has only the path.
fn to_origin_form(request: &Request<Bytes>) -> Request<Full<Bytes>> {
    let mut request = request.clone().map(Full::new);
    if let Some(authority) = request.uri().authority() {
        let host = HeaderValue::try_from(authority.as_str());
        let path = request.uri().path_and_query().cloned();
        let given = std::mem::take(request.headers_mut());
        let headers = request.headers_mut();
        headers.extend(host.ok().map(|host| (HOST, host)));
        headers.extend(given);
        *request.uri_mut() = path.unwrap_or(PathAndQuery::from_static("/")).into();
    }
    request
}

/// A pool of idle connections to one server.
pub struct IdlePool {
    connections: Mutex<Vec<(Instant, Connection)>>,
    connections_max: usize,
    time_max: Duration,
}

impl IdlePool {
    /// Creates a pool of up to `connections_max` connections. Those idle for longer than `time_max`
    /// are discarded, because the server may have closed them.
    pub fn new(connections_max: usize, time_max: Duration) -> Self {
        Self { connections: Mutex::default(), connections_max, time_max }
    }

    /// Sends a request on a pooled or new connection, which is then returned to the pool.
    ///
    /// # Errors
    ///
    /// As for [`Connection::open`] and [`Connection::send`]. A request that could not be sent on a
    /// pooled connection is retried.
    pub async fn send(
        &self,
        (net, host, port): (&Net, &str, u16),
        request: &Request<Bytes>,
        answer_bytes_max: usize,
    ) -> Result<Response<Bytes>, Error> {
        loop {
            let mut connection = match self.take().await {
                Some(connection) => connection,
                None => Connection::open(net, host, port).await?,
            };
            match connection.send(request, answer_bytes_max).await {
                Err(Error::Unsent(_)) if connection.is_reused() => {}
                answer => {
                    if answer.is_ok() {
                        self.put_back(connection);
                    }
                    return answer;
                }
            }
        }
    }

    /// Takes the most recently used connection that is still open.
    pub async fn take(&self) -> Option<Connection> {
        loop {
            let (since, mut connection) = self.connections.lock().pop()?;
            if since.elapsed() < self.time_max && connection.sender.ready().await.is_ok() {
                return Some(connection);
            }
        }
    }

    /// Returns a connection to the pool.
    pub fn put_back(&self, mut connection: Connection) {
        connection.is_kept = true;
        let mut connections = self.connections.lock();
        if !connection.sender.is_closed() && connections.len() < self.connections_max {
            connections.push((Instant::now(), connection));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_encode_escapes_reserved_characters() {
        assert_eq!(percent_encode("a-Z_0.~"), "a-Z_0.~");
        assert_eq!(percent_encode("a b&c=/é"), "a%20b%26c%3D%2F%C3%A9");
    }

    #[test]
    fn request_uses_origin_form_and_host_header() {
        let mut request = Request::new(Bytes::new());
        for (address, host, path) in [
            ("http://[::1]:8081/users?n=1", "[::1]:8081", "/users?n=1"),
            ("http://nginx", "nginx", "/"),
        ] {
            *request.uri_mut() = address.parse().unwrap();
            let sent = to_origin_form(&request);
            assert_eq!(sent.headers()[HOST], host);
            assert_eq!(sent.uri(), path);
        }
        assert_eq!(host_and_port(&"http://[::1]:8081/".parse().unwrap()).unwrap(), ("::1", 8081));
        assert!(host_and_port(&"nginx/users".parse().unwrap_or_default()).is_err());
        assert!(host_and_port(&"https://x/".parse().unwrap()).is_err());
    }
}
