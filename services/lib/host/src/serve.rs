//! HTTP servers on a [`TcpListener`].
//!
//! `axum::serve` accepts the listener directly, but waits for slow clients indefinitely. Services
//! should use [`Http`], which adds limits and timeouts. It can also serve HTTP/2 with prior
//! knowledge (as used by gRPC) on the same socket. There is no TLS, and so no ALPN.

mod authority;
mod preface;

use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use axum::Router;
use axum::response::Response;
use futures::future::BoxFuture;
use http::HeaderValue;
use http::header::DATE;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use crate::net::{TcpListener, TcpStream};
use crate::{Environment, Shutdown};

/// Delay after an accept error such as EMFILE, which would otherwise recur immediately.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

impl axum::serve::Listener for TcpListener {
    type Io = TcpStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            match TcpListener::accept(self).await {
                Ok(connection) => return connection,
                Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }
}

/// An HTTP server with connection limits, timeouts and graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Http {
    /// Maximum concurrent connections; further ones are closed immediately. Default: 4096.
    pub connections_max: usize,
    /// Maximum size of a request head in bytes. Default: 16 KiB.
    pub head_bytes_max: usize,
    /// Timeout for reading a request head, and for idle connections. Default: 30s.
    pub head_timeout: Duration,
    /// How long to keep accepting connections after shutdown is requested, so that load balancers
    /// have time to remove this instance. Default: 0s.
    pub delay: Duration,
    /// How long to wait for in-flight requests after `delay`. Default: 30s.
    pub grace: Duration,
    /// If set, HTTP/2 is served in addition to HTTP/1.1.
    pub http2: Option<Http2Limits>,
}

/// Limits for HTTP/2 connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Http2Limits {
    /// Maximum concurrent streams per connection. Further requests queue at the client.
    pub streams_max: u32,
    /// Idle time after which the server sends a keepalive ping.
    pub ping_after: Duration,
    /// Time to wait for a ping response before closing the connection.
    pub ping_timeout: Duration,
}

impl Default for Http {
    fn default() -> Self {
        Self {
            connections_max: 4_096,
            head_bytes_max: 16 * 1_024,
            head_timeout: Duration::from_secs(30),
            delay: Duration::ZERO,
            grace: Duration::from_secs(30),
            http2: None,
        }
    }
}

/// Drives an HTTP/1 or HTTP/2 connection to completion, closing it gracefully on shutdown. Errors
/// are ignored because the client causes them: a disconnect, a malformed head (which gets a 400) or
/// a timeout.
macro_rules! drive {
    ($connection:expr, $shutdown:expr) => {{
        let connection = $connection;
        tokio::pin!(connection);
        let _ = tokio::select! {
            result = connection.as_mut() => result,
            () = $shutdown.requested() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
    }};
}

impl Http {
    /// Applies overrides from `CONNECTIONS_MAX`, `SHUTDOWN_DELAY_MS` and `SHUTDOWN_GRACE_MS`.
    #[must_use]
    pub fn configured(mut self, environment: &mut Environment<'_>) -> Self {
        self.connections_max = environment.positive("CONNECTIONS_MAX", self.connections_max);
        for (name, time) in
            [("SHUTDOWN_DELAY_MS", &mut self.delay), ("SHUTDOWN_GRACE_MS", &mut self.grace)]
        {
            *time = environment.milliseconds(name, time.as_millis() as u64);
        }
        self
    }

    /// Serves `app` until `delay` after `shutdown`, then waits up to `grace` for in-flight
    /// requests. Returns the end of the grace period, as a deadline for other cleanup.
    ///
    /// The future is boxed so that hyper's connection code (400 KB) is not compiled again for every
    /// service.
    pub fn serve(
        self,
        listener: TcpListener,
        app: Router,
        shutdown: Shutdown,
    ) -> BoxFuture<'static, Instant> {
        Box::pin(self.accept(listener, app, shutdown))
    }

    async fn accept(self, mut listener: TcpListener, app: Router, shutdown: Shutdown) -> Instant {
        let (close, closed) = Shutdown::new();
        let stop = async {
            shutdown.requested().await;
            if !self.delay.is_zero() {
                tokio::time::sleep(self.delay).await;
            }
        };
        tokio::pin!(stop);
        let mut connections = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                biased;
                () = &mut stop => break,
                accepted = listener.accept() => accepted,
                Some(_) = connections.join_next() => continue,
            };
            match accepted {
                Ok(_) if connections.len() >= self.connections_max => {}
                Ok((stream, _)) => {
                    connections.spawn(self.connection(stream, app.clone(), closed.clone()));
                }
                Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
            }
        }
        drop(listener);
        close.request();
        let end = Instant::now() + self.grace;
        // Connections still open at the deadline are aborted when the set is dropped.
        let _ = timeout_at(end, async { while connections.join_next().await.is_some() {} }).await;
        end
    }

    async fn connection(self, stream: TcpStream, app: Router, shutdown: Shutdown) {
        let service = TowerToHyperService::new(dated(app));
        let Some(limits) = self.http2 else {
            let connection = self.http1().serve_connection(TokioIo::new(stream), service);
            return drive!(connection, shutdown);
        };
        let looked = tokio::select! {
            looked = timeout(self.head_timeout, preface::detect_http2(stream)) => looked,
            () = shutdown.requested() => return,
        };
        let Ok(Ok((is_http2, stream))) = looked else {
            return;
        };
        let stream = TokioIo::new(stream);
        if is_http2 {
            let connection = self.http2(limits).serve_connection(stream, service);
            drive!(connection, shutdown);
        } else {
            drive!(self.http1().serve_connection(stream, service), shutdown);
        }
    }

    fn http1(self) -> http1::Builder {
        let mut builder = http1::Builder::new();
        builder
            .auto_date_header(false) // see `dated`
            .timer(TokioTimer::new())
            .header_read_timeout(self.head_timeout)
            .max_buf_size(self.head_bytes_max);
        builder
    }

    fn http2(self, limits: Http2Limits) -> http2::Builder<TokioExecutor> {
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .auto_date_header(false) // see `dated`
            .timer(TokioTimer::new())
            .max_concurrent_streams(limits.streams_max)
            .max_header_list_size(self.head_bytes_max as u32)
            .keep_alive_interval(limits.ping_after)
            .keep_alive_timeout(limits.ping_timeout);
        builder
    }
}

/// Adds the `Date` header (RFC 9110, 6.6.1) from this host's clock. hyper's own header is cached
/// per thread, so all simulated hosts, which share one thread, would report the same time.
fn dated(app: Router) -> Router {
    app.layer(axum::middleware::map_response(async |mut response: Response| {
        let date = httpdate::fmt_http_date(SystemTime::now());
        if let Ok(date) = HeaderValue::try_from(date) {
            response.headers_mut().entry(DATE).or_insert(date);
        }
        response
    }))
}
