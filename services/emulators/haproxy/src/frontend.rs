//! Runtime state of the process and its frontends, including session limits.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};

use squall_host::net::Net;
use squall_host::{Host, Mutex};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::backend::Backend;
use crate::config::{Global, ProxyConfig};
use crate::counters::ProxyCounters;
use crate::log::ProxyLogger;
use crate::relay::BufferPool;

pub(crate) struct HaproxyProcess {
    pub(crate) net: Net,
    pub(crate) host_name: String,
    out: squall_host::output::StandardOutput,
    pub(crate) limiter: Arc<SessionLimiter>,
    pub(crate) pool: Arc<BufferPool>,
    pub(crate) begun: Instant,
    /// All proxies, for the statistics page. Set once startup is complete.
    pub(crate) proxies: OnceLock<Vec<StatsProxy>>,
    numbers: AtomicU64,
}

impl HaproxyProcess {
    pub(crate) fn new(host: &Host, global: &Global) -> Arc<Self> {
        Arc::new(Self {
            net: host.net.clone(),
            host_name: host.name().to_owned(),
            out: host.out.clone(),
            limiter: SessionLimiter::new(global.maxconn),
            pool: BufferPool::new(global.bufsize),
            begun: Instant::now(),
            proxies: OnceLock::new(),
            numbers: AtomicU64::new(0),
        })
    }

    /// Makes the run inconclusive, because HAProxy would have handled `what` differently.
    pub(crate) fn report_unsupported(&self, what: &str) {
        self.out.report_unsupported(&format!(
            "the HAProxy emulator does not support {what}; set `use: {{SERVICE: image}}` under `system`"
        ));
    }

    /// Returns the next session number, starting at 0.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }
}

/// The runtime objects of one proxy section: a frontend, a backend or both.
pub(crate) struct StatsProxy {
    pub(crate) frontend: Option<Arc<Frontend>>,
    pub(crate) backend: Option<Arc<Backend>>,
}

/// Counts sessions and blocks accepting while the limit is reached. If N listeners share a limiter,
/// they may exceed the limit by up to N.
pub(crate) struct SessionLimiter {
    count: AtomicU32,
    pub(crate) max: u32,
    freed: Notify,
}

impl SessionLimiter {
    pub(crate) fn new(max: u32) -> Arc<Self> {
        Arc::new(Self { count: AtomicU32::new(0), max, freed: Notify::new() })
    }

    pub(crate) fn count(&self) -> u32 {
        self.count.load(Ordering::Relaxed)
    }

    /// Waits until the session count is below the limit. Cancel safe.
    pub(crate) async fn wait_for_capacity(&self) {
        loop {
            let freed = self.freed.notified();
            if self.count() < self.max {
                return;
            }
            freed.await;
        }
    }

    pub(crate) fn acquire(self: &Arc<Self>) -> SessionPermit {
        self.count.fetch_add(1, Ordering::Relaxed);
        SessionPermit(self.clone())
    }
}

pub(crate) struct SessionPermit(Arc<SessionLimiter>);

impl Drop for SessionPermit {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::Relaxed);
        self.0.freed.notify_waiters();
    }
}

pub(crate) struct Frontend {
    pub(crate) config: Arc<ProxyConfig>,
    pub(crate) log: ProxyLogger,
    pub(crate) backend: Option<Arc<Backend>>,
    pub(crate) limiter: Arc<SessionLimiter>,
    counters: Mutex<ProxyCounters>,
}

impl Frontend {
    pub(crate) fn new(
        config: Arc<ProxyConfig>,
        log: ProxyLogger,
        backend: Option<Arc<Backend>>,
        maxconn: u32,
    ) -> Arc<Self> {
        Arc::new(Self {
            limiter: SessionLimiter::new(config.maxconn.unwrap_or(maxconn)),
            config,
            log,
            backend,
            counters: Mutex::new(ProxyCounters::default()),
        })
    }

    /// Locks the frontend's counters. Never hold the guard across an await.
    pub(crate) fn counters(&self) -> MutexGuard<'_, ProxyCounters> {
        self.counters.lock()
    }
}
