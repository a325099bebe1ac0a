//! The parsed form of a `frontend`, `backend` or `listen` section (configuration.txt 4). The parser
//! is in `lines`.

use std::sync::Arc;
use std::time::Duration;

use squall_host::diagnostic::Origin;
use squall_host::net::KeepaliveSettings;

use super::bind::BindAddress;
use super::checks::CheckConfig;
use super::http::HttpConfig;
use super::logs::{LogFormat, SectionLogs};
use super::server::ServerConfig;
use super::stats::StatsConfig;

with_defaults! {
    /// A proxy section with its defaults applied.
    ProxyConfig {
        name: Arc<str>,
        /// Proxy id, starting at 1 in file order.
        id: u32,
        section: SectionKind,
        mode: ProxyMode,
        binds: Vec<BindAddress>,
        /// The backend that receives this proxy's sessions. If unset, a `listen` section acts as
        /// its own backend.
        backend: Option<(String, Origin)>,
        /// Maximum number of concurrent frontend sessions. Default: the global `maxconn`.
        maxconn: Option<u32>,
        /// Number of sessions at which the backend counts as fully loaded.
        fullconn: Option<u32>,
        backlog: Option<u32>,
        balance: BalanceAlgorithm,
        servers: Vec<ServerConfig>,
        /// Number of connection attempts after the first.
        retries: u32 = 3,
        /// `option redispatch` interval: redispatch on every Nth retry. Negative values count from
        /// the last retry; 0 disables redispatch.
        redispatch: i32,
        timeouts: ProxyTimeouts,
        logs: SectionLogs,
        /// Session log format. `None` selects the default line, logged when a connection is
        /// accepted.
        log_format: Option<LogFormat>,
        /// HTTP request and response processing.
        http: HttpConfig,
        /// TCP keepalive settings for client connections (`option clitcpka`).
        client_probes: KeepaliveSettings,
        /// TCP keepalive settings for server connections (`option srvtcpka`).
        server_probes: KeepaliveSettings,
        flags: Flags,
        check: CheckConfig,
        stats: Option<StatsConfig>,
        /// True if the section has the `disabled` keyword.
        disabled: bool,
        origin: Origin = Origin::new("", 0),
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SectionKind {
    /// A `defaults` section, from which other sections inherit settings.
    #[default]
    Defaults,
    Frontend,
    Backend,
    Listen,
}

impl SectionKind {
    pub(crate) fn keyword(self) -> &'static str {
        match self {
            Self::Defaults => "defaults",
            Self::Frontend => "frontend",
            Self::Backend => "backend",
            Self::Listen => "listen",
        }
    }

    /// Returns true if this kind of section accepts client connections.
    pub(crate) fn accepts(self) -> bool {
        matches!(self, Self::Frontend | Self::Listen)
    }

    pub(crate) fn has_servers(self) -> bool {
        matches!(self, Self::Backend | Self::Listen)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ProxyMode {
    /// Relays bytes without parsing them.
    #[default]
    Tcp,
    Http,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BalanceAlgorithm {
    /// Dynamic weighted round robin.
    #[default]
    RoundRobin,
    StaticRr,
    LeastConn,
    /// The first server with a free connection slot.
    First,
    Source(HashFunction),
}

impl BalanceAlgorithm {
    /// Returns the algorithm's name as shown in HAProxy's statistics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::RoundRobin => "roundrobin",
            Self::StaticRr => "static-rr",
            Self::LeastConn => "leastconn",
            Self::First => "first",
            Self::Source(_) => "source",
        }
    }
}

/// The transformation applied to a hash before the server map lookup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum HashFunction {
    #[default]
    Plain,
    Avalanche,
}

/// A proxy's `timeout` settings. `None` means no timeout.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProxyTimeouts {
    pub(crate) connect: Option<Duration>,
    pub(crate) client: Option<Duration>,
    pub(crate) server: Option<Duration>,
    /// Maximum time in a queue. Default: `connect`.
    pub(crate) queue: Option<Duration>,
    pub(crate) check: Option<Duration>,
    /// Inactivity timeout for both sides of an established session. Overrides `client` and
    /// `server`.
    pub(crate) tunnel: Option<Duration>,
    /// Inactivity timeout for a half-closed client connection.
    pub(crate) client_fin: Option<Duration>,
    /// Inactivity timeout for a half-closed server connection.
    pub(crate) server_fin: Option<Duration>,
    /// Maximum time to receive the request headers. Default: `client`.
    pub(crate) http_request: Option<Duration>,
    /// Maximum time to wait for the next request on a client connection. Default: `http_request`.
    pub(crate) http_keep_alive: Option<Duration>,
}

/// The boolean `option` settings.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools)]
pub(crate) struct Flags {
    /// Do not log sessions in which the client sent no data.
    pub(crate) dontlognull: bool,
    /// Do not log sessions that ended normally.
    pub(crate) dontlog_normal: bool,
    /// Log every change in a health check's result.
    pub(crate) log_health_checks: bool,
    /// Balance over all backup servers instead of using only the first.
    pub(crate) allbackups: bool,
    /// Abort a pending session if its client closes the connection.
    pub(crate) abortonclose: bool,
    /// Enable TCP keepalive on client connections.
    pub(crate) client_keepalive: bool,
    pub(crate) server_keepalive: bool,
}
