//! A lazily opened HTTP/2 connection to one member, which reports whether a failed request was
//! sent.
//!
//! Member selection and retries are in `group`.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{Request, Response, Uri};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use squall_host::Mutex;
use squall_host::net::{HostPort, KeepaliveSettings, Net, TcpStream};
use tokio::time::{Instant, timeout};
use tonic::body::Body;
use tower::BoxError;

/// Keepalive ping interval while calls are in flight. etcd disconnects clients that ping more often
/// than `--grpc-keepalive-min-time` (default 5s), or without an active call.
const PING_INTERVAL: Duration = Duration::from_secs(6);

const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// The socket's `TCP_USER_TIMEOUT`, which detects a dead host. An unresponsive process is detected
/// by HTTP/2 pings instead.
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(5);

/// The connection to one member. Clones share it.
#[derive(Clone)]
pub(crate) struct MemberChannel(Arc<Shared>);

struct Shared {
    endpoint: HostPort,
    authority: Authority,
    net: Net,
    connect_timeout: Duration,
    open: Mutex<Option<Open>>,
    /// Held while connecting. Stores the time and reason of the last failure.
    dialling: tokio::sync::Mutex<Option<(Instant, String)>>,
}

struct Open {
    sender: SendRequest<Body>,
    opened: Instant,
}

/// Error: the request was not sent, so it was definitely not applied.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the request was not sent: {0}")]
pub(crate) struct NotSent(pub(crate) String);

impl MemberChannel {
    pub(crate) fn new(net: Net, endpoint: &HostPort, connect_timeout: Duration) -> Self {
        let authority = endpoint.to_string().parse();
        Self(Arc::new(Shared {
            endpoint: endpoint.clone(),
            // Every valid endpoint is a valid authority.
            authority: authority.unwrap_or_else(|_| Authority::from_static("etcd")),
            net,
            connect_timeout,
            open: Mutex::new(None),
            dialling: tokio::sync::Mutex::new(None),
        }))
    }

    pub(crate) fn endpoint(&self) -> &HostPort {
        &self.0.endpoint
    }

    /// Connects if necessary. Concurrent callers share one attempt and its result.
    pub(crate) async fn connect(&self) -> Result<(), NotSent> {
        if self.sender().is_some() {
            return Ok(());
        }
        let began = Instant::now();
        let mut failed = self.0.dialling.lock().await;
        if self.sender().is_some() {
            return Ok(());
        }
        if let Some((when, why)) = failed.as_ref()
            && *when >= began
        {
            return Err(NotSent(why.clone()));
        }
        match self.dial().await {
            Ok(sender) => {
                *failed = None;
                let opened = Instant::now();
                *self.open() = Some(Open { sender, opened });
                Ok(())
            }
            Err(why) => {
                *failed = Some((Instant::now(), why.clone()));
                Err(NotSent(why))
            }
        }
    }

    /// Discards the connection after a call that started at `asked` timed out, so that the next
    /// call reconnects. Calls in flight on it continue.
    pub(crate) fn discard_connection(&self, asked: Instant) {
        let mut open = self.open();
        if open.as_ref().is_some_and(|open| open.opened <= asked) {
            *open = None;
        }
    }

    fn sender(&self) -> Option<SendRequest<Body>> {
        let mut open = self.open();
        if open.as_ref().is_some_and(|open| open.sender.is_closed()) {
            *open = None;
        }
        open.as_ref().map(|open| open.sender.clone())
    }

    fn open(&self) -> std::sync::MutexGuard<'_, Option<Open>> {
        self.0.open.lock()
    }

    /// Opens the connection. The future is boxed so that the HTTP/2 code is compiled only once.
    fn dial(&self) -> BoxFuture<'_, Result<SendRequest<Body>, String>> {
        Box::pin(async move {
            let HostPort { host, port } = &self.0.endpoint;
            let within = self.0.connect_timeout;
            let connected = timeout(within, self.0.net.connect_name(host, *port)).await;
            let stream = connected
                .map_err(|_| format!("connecting timed out after {within:?}"))?
                .map_err(|error| error.to_string())?;
            enable_keepalive(&stream).map_err(|error| error.to_string())?;
            let (sender, connection) = Builder::new(TokioExecutor::new())
                .timer(TokioTimer::new())
                .keep_alive_interval(PING_INTERVAL)
                .keep_alive_timeout(PING_TIMEOUT)
                .handshake(TokioIo::new(stream))
                .await
                .map_err(|error| error.to_string())?;
            // The task exits when the last sender and call are dropped. Errors are reported to each
            // call.
            tokio::spawn(connection);
            Ok(sender)
        })
    }
}

/// Enables keepalive and a user timeout, so that even a read-only stream detects a dead peer within
/// seconds.
fn enable_keepalive(stream: &TcpStream) -> std::io::Result<()> {
    stream.set_user_timeout(UNACKNOWLEDGED_MAX)?;
    stream.set_keepalive(KeepaliveSettings {
        idle: PING_INTERVAL,
        interval: PING_TIMEOUT,
        count: 2,
    })
}

impl tower::Service<Request<Body>> for MemberChannel {
    type Response = Response<Body>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    /// Sends a request on the open connection. The caller must connect first, so that a connection
    /// failure always means that the request was not sent.
    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let sender = self.sender();
        let authority = self.0.authority.clone();
        Box::pin(async move {
            let mut sender =
                sender.ok_or_else(|| NotSent("the connection is closed".to_owned()))?;
            *request.uri_mut() = absolute(request.uri(), authority)?;
            match sender.try_send_request(request).await {
                Ok(response) => Ok(response.map(Body::new)),
                Err(mut error) => match error.take_message() {
                    Some(_) => Err(NotSent(error.into_error().to_string()).into()),
                    None => Err(error.into_error().into()),
                },
            }
        })
    }
}

/// Adds the scheme and authority that HTTP/2 requires (RFC 9113, 8.3.1). tonic supplies only the
/// path.
fn absolute(path: &Uri, authority: Authority) -> Result<Uri, http::Error> {
    let path = path.path_and_query().cloned();
    Uri::builder()
        .scheme(Scheme::HTTP)
        .authority(authority)
        .path_and_query(path.unwrap_or_else(|| PathAndQuery::from_static("/")))
        .build()
}
