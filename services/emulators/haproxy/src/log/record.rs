//! The data that the log line of a session or HTTP request is rendered from.

use std::time::{Duration, SystemTime};

use http::HeaderMap;

use crate::accounting::{ClientPeer, SessionTotals};
use crate::config::ProxyConfig;
use crate::connect::ConnectProgress;
use crate::frontend::{Frontend, HaproxyProcess};

/// The data for the log line of a session or HTTP request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionLogRecord<'a> {
    pub(crate) host: &'a str,
    pub(crate) peer: &'a ClientPeer,
    pub(crate) frontend: &'a ProxyConfig,
    pub(crate) backend: Option<&'a ProxyConfig>,
    pub(crate) progress: &'a ConnectProgress,
    pub(crate) request: &'a LoggedRequest,
    pub(crate) totals: SessionTotals,
    /// Concurrent connections on the process, frontend, backend and server.
    pub(crate) connections: [u32; 4],
}

/// The logged attributes of an HTTP request.
#[derive(Clone, Debug)]
pub(crate) struct LoggedRequest {
    /// The request line, or empty if no valid request was read.
    pub(crate) line: String,
    pub(crate) headers: HeaderMap,
    pub(crate) begun: SystemTime,
    pub(crate) idle: Duration,
    /// Time from the first byte of the request to the end of its head.
    pub(crate) received: Option<Duration>,
    /// Time from the end of the request head to the response head.
    pub(crate) answered: Option<Duration>,
    /// Persistence cookie state codes for the request and the response.
    pub(crate) cookies: [char; 2],
    /// The internal service that responded instead of a server, such as `<STATS>`.
    pub(crate) service: Option<&'static str>,
}

impl LoggedRequest {
    /// Creates a record with only the request's start time.
    pub(crate) fn new(begun: SystemTime) -> Self {
        Self {
            line: String::new(),
            headers: HeaderMap::new(),
            begun,
            idle: Duration::ZERO,
            received: None,
            answered: None,
            cookies: ['-'; 2],
            service: None,
        }
    }
}

impl<'a> SessionLogRecord<'a> {
    pub(crate) fn new(
        process: &'a HaproxyProcess,
        frontend: &'a Frontend,
        peer: &'a ClientPeer,
        progress: &'a ConnectProgress,
        request: &'a LoggedRequest,
    ) -> Self {
        Self {
            host: &process.host_name,
            peer,
            frontend: &frontend.config,
            backend: frontend.backend.as_ref().map(|backend| &*backend.config),
            progress,
            request,
            totals: SessionTotals::default(),
            connections: [0; 4],
        }
    }

    pub(super) fn server_name(&self) -> &str {
        match (self.backend, self.progress.server) {
            (Some(backend), Some(index)) => &backend.servers[index].name,
            _ => self.request.service.unwrap_or("<NOSRV>"),
        }
    }

    /// Returns field `at` of the request line: method, target or version.
    pub(super) fn request_line_field(&self, at: usize) -> &str {
        self.request.line.split(' ').nth(at).unwrap_or("<BADREQ>")
    }

    pub(super) fn path(&self) -> &str {
        self.request_line_field(1).split('?').next().unwrap_or_default()
    }

    /// Returns the time from the first byte of the request to the end of the transaction.
    pub(super) fn active(&self) -> Duration {
        self.request.received.unwrap_or_default() + self.totals.closed
    }
}
