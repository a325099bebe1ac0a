//! Per-request state, kept until the access log line is written.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use squall_http1::RequestHead;
use tokio::time::Instant;

use crate::config::location::Location;
use crate::config::server::VirtualServer;

/// Properties of a client connection, shared by its requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientConnection {
    pub(crate) peer: SocketAddr,
    pub(crate) local: SocketAddr,
    /// Connection serial number (`$connection`).
    pub(crate) serial: u64,
    pub(crate) opened: Instant,
}

/// The state of a request being processed.
#[derive(Debug)]
pub(crate) struct ActiveRequest {
    pub(crate) client: ClientConnection,
    /// Index of the request on its connection, starting at 1 (`$connection_requests`).
    pub(crate) number: u64,
    pub(crate) started: Instant,
    /// The request head, possibly incomplete. Its target is empty if the request line was invalid.
    pub(crate) head: RequestHead,
    pub(crate) server: Arc<VirtualServer>,
    pub(crate) location: Arc<Location>,
    pub(crate) host: String,
    /// The decoded and possibly rewritten path (`$uri`).
    pub(crate) path: String,
    pub(crate) args: Option<String>,
    /// True if the path and query string are unchanged from the request line.
    pub(crate) has_original_uri: bool,
    /// True if the path still starts with the location's prefix.
    pub(crate) at_location: bool,
    pub(crate) internal: bool,
    /// Values of the variables assigned by `set` and named captures.
    pub(crate) slots: Vec<Option<String>>,
    pub(crate) captures: Vec<String>,
    /// The buffered request body. `None` before it is read, or if it is streamed.
    pub(crate) body: Option<Bytes>,
    pub(crate) body_bytes: u64,
    pub(crate) proxy_host: Arc<str>,
    pub(crate) proxy_port: u16,
    /// The path and query string sent to the upstream.
    pub(crate) upstream_uri: String,
    pub(crate) attempts: Vec<UpstreamAttempt>,
    pub(crate) upstream_headers: HeaderMap,
    pub(crate) sent_headers: HeaderMap,
    /// True if the connection can still be reused for another request.
    pub(crate) keeps_alive: bool,
    /// Response status, or 0 until it is known.
    pub(crate) status: u16,
    pub(crate) header_bytes_sent: u64,
    pub(crate) body_bytes_sent: u64,
    pub(crate) completed: bool,
    pub(crate) id: std::sync::OnceLock<String>,
}

#[derive(Debug)]
pub(crate) struct UpstreamAttempt {
    pub(crate) name: Arc<str>,
    /// True if this is the first attempt on an upstream group. An internal redirect can start a new
    /// group.
    pub(crate) opens_group: bool,
    /// True if the attempt reused a keepalive connection.
    pub(crate) was_reused: bool,
    pub(crate) status: u16,
    pub(crate) started: Instant,
    pub(crate) connect_time: Option<Duration>,
    pub(crate) header_time: Option<Duration>,
    pub(crate) response_time: Option<Duration>,
    pub(crate) bytes_received: u64,
    pub(crate) bytes_sent: u64,
    /// Offset of the response body in the bytes received on the connection.
    pub(crate) head_end: u64,
    pub(crate) response_bytes: u64,
}

impl UpstreamAttempt {
    pub(crate) fn new(name: Arc<str>, opens_group: bool) -> Self {
        Self {
            name,
            opens_group,
            was_reused: false,
            status: 0,
            started: Instant::now(),
            connect_time: None,
            header_time: None,
            response_time: None,
            bytes_received: 0,
            bytes_sent: 0,
            head_end: 0,
            response_bytes: 0,
        }
    }
}

impl ActiveRequest {
    /// Creates a request that belongs to `server` until its `Host` header selects another virtual
    /// server.
    pub(crate) fn new(
        client: ClientConnection,
        number: u64,
        started: Instant,
        server: Arc<VirtualServer>,
        head: RequestHead,
    ) -> Self {
        Self {
            client,
            number,
            started,
            head,
            location: server.fallback.clone(),
            server,
            host: String::new(),
            path: String::new(),
            args: None,
            has_original_uri: true,
            at_location: true,
            internal: false,
            slots: Vec::new(),
            captures: Vec::new(),
            body: None,
            body_bytes: 0,
            proxy_host: "".into(),
            proxy_port: 0,
            upstream_uri: String::new(),
            attempts: Vec::new(),
            upstream_headers: HeaderMap::new(),
            sent_headers: HeaderMap::new(),
            keeps_alive: false,
            status: 0,
            header_bytes_sent: 0,
            body_bytes_sent: 0,
            completed: false,
            id: std::sync::OnceLock::new(),
        }
    }

    /// Returns true if the request line could not be parsed.
    pub(crate) fn has_invalid_request_line(&self) -> bool {
        self.head.target.is_empty()
    }

    /// Returns the request size in bytes (`$request_length`).
    pub(crate) fn bytes(&self) -> u64 {
        self.head.bytes as u64 + self.body_bytes
    }

    /// Records the status and response time of the current upstream attempt.
    pub(crate) fn end_attempt(&mut self, status: u16) {
        if let Some(attempt) = self.attempts.last_mut() {
            attempt.status = status;
            attempt.response_time = Some(attempt.started.elapsed());
        }
    }

    /// Logs an error for the current upstream attempt in nginx's error log format.
    pub(crate) fn log_upstream_error(&self, words: &str) {
        let upstream = self.attempts.last().map(|attempt| &*attempt.name);
        tracing::warn!(
            "{words}, client: {}, server: {}, request: \"{}\", upstream: \"http://{}{}\", host: \"{}\"",
            self.client.peer.ip(),
            self.server.name,
            self.head.line,
            upstream.unwrap_or_default(),
            self.upstream_uri,
            self.host,
        );
    }
}
