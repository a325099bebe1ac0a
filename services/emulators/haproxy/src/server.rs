//! Runtime state of one backend server: health, address and sessions.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use squall_host::injected_bugs::InjectedBugs;
use squall_host::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::value::ServerAddress;
use crate::config::{ProxyConfig, ServerConfig};
use crate::counters::ProxyCounters;
use crate::health::ServerHealth;
use crate::termination::TerminationCause;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServingState {
    Stopped,
    /// Up and ramping up to its full weight (`slowstart`).
    Starting,
    Running,
}

#[derive(Debug)]
pub(crate) struct BackendServer {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) address: Option<SocketAddr>,
    pub(crate) state: ServingState,
    /// True if the server is `disabled` in the configuration.
    pub(crate) forced_maintenance: bool,
    pub(crate) unresolved: bool,
    pub(crate) health: Option<ServerHealth>,
    pub(crate) queue: SessionQueue,
    pub(crate) counters: ProxyCounters,
    pub(crate) kill: SessionKill,
    pub(crate) changed: Instant,
    pub(crate) down_time: Duration,
}

/// Sessions that are waiting for a connection slot.
#[derive(Debug, Default)]
pub(crate) struct SessionQueue {
    pub(crate) waiters: VecDeque<QueuedSession>,
    pub(crate) served: u32,
}

#[derive(Debug)]
pub(crate) struct QueuedSession {
    pub(crate) ticket: u64,
    pub(crate) grant: oneshot::Sender<QueueGrant>,
}

#[derive(Debug)]
pub(crate) enum QueueGrant {
    /// A connection slot on a server, already reserved for this session.
    Server {
        index: usize,
        /// Number of sessions dequeued before this one.
        served: u32,
        kill: SessionKill,
    },
    /// The server went down, so the session must select a server again.
    Redispatch,
}

impl BackendServer {
    pub(crate) fn new(config: ServerConfig, injected_bugs: &InjectedBugs) -> Self {
        let options = &config.options;
        let address = match config.host {
            ServerAddress::Ip(ip) => Some(SocketAddr::new(ip, config.port)),
            ServerAddress::Name(_) => None,
        };
        Self {
            address,
            state: if options.disabled { ServingState::Stopped } else { ServingState::Running },
            forced_maintenance: options.disabled,
            unresolved: false,
            health: options.check.then(|| ServerHealth::new(options, injected_bugs)),
            queue: SessionQueue::default(),
            counters: ProxyCounters::default(),
            kill: SessionKill::default(),
            changed: Instant::now(),
            down_time: Duration::ZERO,
            config: Arc::new(config),
        }
    }

    pub(crate) fn in_maintenance(&self) -> bool {
        self.forced_maintenance || self.unresolved
    }

    /// Returns the fraction of its full weight, out of `scale`, that a server has after `elapsed`
    /// time in `slowstart`.
    pub(crate) fn slowstart_factor(&self, elapsed: Duration, scale: u32) -> u32 {
        let slow_s =
            self.config.options.slowstart.map_or(0, |time| time.as_millis().div_ceil(1_000) as u64);
        if self.state != ServingState::Starting || slow_s == 0 {
            return scale;
        }
        let share = (u64::from(scale) * elapsed.as_secs() + slow_s) / slow_s;
        u32::try_from(share).unwrap_or(scale).clamp(1, scale)
    }

    /// Returns the total downtime, including the current outage.
    pub(crate) fn down_time(&self, now: Instant) -> Duration {
        match self.state {
            ServingState::Stopped => self.down_time + (now - self.changed),
            _ => self.down_time,
        }
    }
}

/// Applies the configured socket options to a server connection. Errors are ignored: they occur
/// only on a dead socket, which the next read reports.
pub(crate) fn set_socket_options(proxy: &ProxyConfig, server: usize, stream: &TcpStream) {
    if proxy.flags.server_keepalive {
        let _ = stream.set_keepalive(proxy.server_probes);
    }
    if let Some(timeout) = proxy.servers[server].options.user_timeout {
        let _ = stream.set_user_timeout(timeout);
    }
}

/// A signal that terminates all sessions of a server.
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionKill {
    token: CancellationToken,
    up: Arc<AtomicBool>,
}

impl SessionKill {
    /// Terminates the sessions that hold this signal, and installs a fresh signal for new sessions.
    pub(crate) fn fire(&mut self, cause: TerminationCause) {
        self.up.store(cause == TerminationCause::Up, Ordering::Relaxed);
        self.token.cancel();
        *self = Self::default();
    }

    /// Completes when the signal fires. Cancel safe.
    pub(crate) fn fired(&self) -> tokio_util::sync::WaitForCancellationFuture<'_> {
        self.token.cancelled()
    }

    /// Returns true if the signal has fired.
    pub(crate) fn has_fired(&self) -> bool {
        self.token.is_cancelled()
    }

    pub(crate) fn cause(&self) -> TerminationCause {
        if self.up.load(Ordering::Relaxed) { TerminationCause::Up } else { TerminationCause::Down }
    }
}
