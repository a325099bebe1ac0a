//! nginx's built-in DNS resolver (`resolver`, ngx_resolver.c). Sends UDP queries to the configured
//! servers and caches responses for their TTL. A records only.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use squall_host::Mutex;
use squall_host::dns::{self, DnsAnswer};
use squall_host::net::Net;
use tokio::time::Instant;

/// Timeout after which a query is resent.
const RESEND: Duration = Duration::from_secs(5);
/// How long NXDOMAIN is cached for `server … resolve` if `valid=` is not set.
pub(crate) const NEGATIVE_TTL: Duration = Duration::from_secs(10);
/// Maximum number of cached host names. Bounded because the names can come from client requests.
const NAMES_MAX: usize = 1024;

/// A resolution failure, with the error codes of nginx's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ResolveError {
    #[error("2: Server failure")]
    ServerFailure,
    #[error("3: Host not found")]
    NoSuchName,
    #[error("110: Operation timed out")]
    TimedOut,
}

/// Resolved addresses and their expiry time.
#[derive(Clone, Debug)]
pub(crate) struct Resolved {
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) until: Instant,
}

pub(crate) struct NameResolver {
    net: Net,
    servers: Vec<SocketAddr>,
    pub(crate) valid: Option<Duration>,
    /// The cache. The inner lock is held during a query, so concurrent lookups of a name share one
    /// query.
    names: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Option<Resolved>>>>>,
    next_server: AtomicUsize,
}

impl NameResolver {
    pub(crate) fn new(net: Net, servers: Vec<SocketAddr>, valid: Option<Duration>) -> Self {
        Self { net, servers, valid, names: Mutex::default(), next_server: AtomicUsize::new(0) }
    }

    /// Resolves `name`, using the cache while the entry is valid.
    pub(crate) async fn resolve(
        &self,
        name: &str,
        timeout: Duration,
    ) -> Result<Resolved, ResolveError> {
        let look_up = async {
            let entry = self.entry(name);
            let mut known = entry.lock().await;
            if let Some(resolved) = &*known
                && resolved.until > Instant::now()
            {
                return Ok(resolved.clone());
            }
            *known = None;
            let resolved = self.query(name).await?;
            *known = Some(resolved.clone());
            Ok(resolved)
        };
        let outcome = tokio::time::timeout(timeout, look_up).await;
        outcome.unwrap_or(Err(ResolveError::TimedOut))
    }

    fn entry(&self, name: &str) -> Arc<tokio::sync::Mutex<Option<Resolved>>> {
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(name) {
            let now = Instant::now();
            let holds = |resolved: &Resolved| resolved.until > now;
            names.retain(|_, entry| {
                let known = entry.try_lock();
                known.map_or(true, |known| known.as_ref().is_some_and(holds))
            });
            if names.len() >= NAMES_MAX {
                names.pop_first();
            }
        }
        names.entry(name.to_owned()).or_default().clone()
    }

    /// Sends queries until a response arrives. The caller enforces the timeout.
    async fn query(&self, name: &str) -> Result<Resolved, ResolveError> {
        let mut failures = 0;
        loop {
            let turn = self.next_server.fetch_add(1, Ordering::Relaxed);
            let server = self.servers[turn % self.servers.len()];
            match dns::query(&self.net, server, name, RESEND).await {
                Ok(DnsAnswer::Addresses { addresses, ttl_s }) => {
                    let holds = self.valid.unwrap_or(Duration::from_secs(u64::from(ttl_s)));
                    let until = Instant::now() + holds;
                    return Ok(Resolved { addresses, until });
                }
                Ok(DnsAnswer::NoSuchName) => return Err(ResolveError::NoSuchName),
                Ok(DnsAnswer::Failed(_)) => {
                    // Another server may succeed; nginx tries each once.
                    failures += 1;
                    if failures >= self.servers.len() {
                        return Err(ResolveError::ServerFailure);
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {}
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                    return Err(ResolveError::NoSuchName);
                }
                // The network is unavailable but may recover before the deadline.
                Err(error) => {
                    tracing::debug!("send() to resolver {server} failed: {error}");
                    tokio::time::sleep(RESEND).await;
                }
            }
        }
    }
}
