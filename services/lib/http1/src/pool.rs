//! A keep-alive pool of idle upstream connections.

use std::future::{Future, poll_fn};
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use squall_host::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::ServerLink;

/// Limits on the number and lifetime of pooled connections.
#[derive(Clone, Debug)]
pub struct PoolLimits {
    pub connections_max: usize,
    /// Maximum requests per connection.
    pub requests_max: u64,
    /// Maximum idle time of a connection.
    pub idle_timeout: Duration,
    /// Maximum age of a connection.
    pub age_max: Duration,
}

/// The idle connections to a group of servers.
#[derive(Debug)]
pub struct LinkPool {
    limits: PoolLimits,
    idle: Mutex<Vec<Idle>>,
    changed: Notify,
    /// Injected bug: never check whether a pooled connection was closed.
    skips_liveness_check: bool,
}

#[derive(Debug)]
struct Idle {
    link: ServerLink,
    until: Instant,
}

impl LinkPool {
    /// Creates an empty pool. `skips_liveness_check` enables an injected bug.
    pub fn new(limits: PoolLimits, skips_liveness_check: bool) -> Self {
        Self { limits, idle: Mutex::default(), changed: Notify::new(), skips_liveness_check }
    }

    /// Returns the number of idle connections to `address`.
    pub fn count(&self, address: SocketAddr) -> usize {
        let idle = self.idle.lock();
        idle.iter().filter(|one| one.link.address == address).count()
    }

    /// Takes an open connection to `address` that has served at least `requests_min` requests.
    pub async fn take(&self, address: SocketAddr, requests_min: u64) -> Option<ServerLink> {
        poll_fn(|cx| {
            let mut idle = self.idle.lock();
            let is_eligible =
                |one: &Idle| one.link.address == address && one.link.requests >= requests_min;
            while let Some(at) = idle.iter().rposition(is_eligible) {
                let mut link = idle.remove(at).link;
                // Discard the connection if anything has arrived, typically a FIN.
                if self.skips_liveness_check || link.wire.poll_read(cx).is_pending() {
                    return Poll::Ready(Some(link));
                }
            }
            Poll::Ready(None)
        })
        .await
    }

    /// Adds a connection to the pool, evicting the least recently used one if the pool is full.
    pub fn put(&self, link: ServerLink) {
        let now = Instant::now();
        let worn = link.requests >= self.limits.requests_max
            || now.duration_since(link.opened) >= self.limits.age_max;
        if worn || self.limits.idle_timeout.is_zero() || !link.is_reusable() {
            return;
        }
        let mut idle = self.idle.lock();
        if idle.len() >= self.limits.connections_max {
            idle.remove(0);
        }
        idle.push(Idle { link, until: now + self.limits.idle_timeout });
        drop(idle);
        self.changed.notify_one();
    }

    /// Removes connections that the server has closed or that exceed the idle timeout. Never
    /// returns.
    pub async fn watch(self: Arc<Self>) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            let next = self.idle.lock().iter().map(|idle| idle.until).min();
            let far = || Instant::now() + self.limits.idle_timeout;
            let mut timer = std::pin::pin!(tokio::time::sleep_until(next.unwrap_or_else(far)));
            poll_fn(|cx| {
                // Polling an idle connection also registers a wakeup for when it closes.
                self.sweep(cx);
                let news = changed.as_mut().poll(cx).is_ready();
                let late = timer.as_mut().poll(cx).is_ready();
                if news || late { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
        }
    }

    fn sweep(&self, cx: &mut Context<'_>) {
        let now = Instant::now();
        self.idle.lock().retain_mut(|idle| {
            idle.until > now
                && (self.skips_liveness_check || idle.link.wire.poll_read(cx).is_pending())
        });
    }
}
