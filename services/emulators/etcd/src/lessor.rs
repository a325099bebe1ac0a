//! Tracks lease expiry on the leader (etcd: `lease/lessor.go`).
//!
//! The lessor does no I/O; callers pass in the current time. Followers track leases but not their
//! expiry, so a follower's wrong clock cannot expire a lease. Out of scope: the keys attached to a
//! lease ([`crate::store`]), revocation (a log entry), remaining-TTL checkpoints (experimental in
//! etcd), and spreading out more than 1,000 expiries after an election.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

/// Interval between attempts to revoke an expired lease (etcd: `defaultExpiredleaseRetryInterval`).
pub const RETRY: Duration = Duration::from_secs(3);

/// Maximum TTL in seconds (etcd: `MaxLeaseTTL`).
pub const TTL_MAX_S: i64 = 9_000_000_000;

/// Returns the minimum TTL in seconds: 1.5 election timeouts, rounded up (etcd: `server.go`,
/// `minTTL`). Shorter TTLs are raised to it before the grant is proposed.
pub fn ttl_min_s(election_timeout: Duration) -> i64 {
    let ms = election_timeout.as_millis() as i64 * 3 / 2;
    (ms + 999) / 1000
}

/// The cluster's leases and, on the leader, their expiry times.
#[derive(Debug, Default)]
pub struct Lessor {
    leases: BTreeMap<i64, Lease>,
    /// The next time to check each lease, with its ID. Empty on a follower.
    due: BTreeSet<(Instant, i64)>,
    is_leader: bool,
}

#[derive(Debug)]
struct Lease {
    ttl: Duration,
    running: Option<Running>,
}

#[derive(Clone, Copy, Debug)]
struct Running {
    expiry: Instant,
    /// The expiry time or, once expired, the time to retry the revocation.
    due: Instant,
}

impl Lessor {
    pub fn new() -> Self {
        Self::default()
    }

    /// Records a granted lease, replacing any with the same ID. On the leader, its TTL starts at
    /// `now`.
    pub fn grant(&mut self, id: i64, ttl_s: i64, now: Instant) {
        self.revoke(id);
        let ttl = Duration::from_secs(ttl_s.clamp(0, TTL_MAX_S).unsigned_abs());
        self.leases.insert(id, Lease { ttl, running: None });
        if self.is_leader {
            self.start(id, now + ttl);
        }
    }

    /// Removes a revoked lease.
    pub fn revoke(&mut self, id: i64) {
        let lease = self.leases.remove(&id);
        if let Some(running) = lease.and_then(|lease| lease.running) {
            self.due.remove(&(running.due, id));
        }
    }

    /// Resets a lease to its full TTL and returns that TTL in seconds. Returns `None` on a
    /// follower, and if the lease does not exist or has expired, even if it is not yet revoked.
    pub fn renew(&mut self, id: i64, now: Instant) -> Option<i64> {
        let lease = self.leases.get(&id)?;
        let ttl = lease.ttl;
        if lease.running?.expiry <= now {
            return None;
        }
        self.start(id, now + ttl);
        Some(ttl.as_secs() as i64)
    }

    /// Starts the lease timers on becoming leader. The remaining TTLs are unknown, so every lease
    /// gets its full TTL plus `extend` (etcd: the election timeout).
    pub fn promote(&mut self, now: Instant, extend: Duration) {
        self.is_leader = true;
        let leases = self.leases.iter();
        let ends = leases.map(|(id, lease)| (*id, now + extend + lease.ttl));
        for (id, expiry) in ends.collect::<Vec<_>>() {
            self.start(id, expiry);
        }
    }

    /// Stops the lease timers on losing leadership.
    pub fn demote(&mut self) {
        self.is_leader = false;
        self.due.clear();
        for lease in self.leases.values_mut() {
            lease.running = None;
        }
    }

    /// Returns the expired leases, ordered by expiry time and ID. The caller must propose their
    /// revocation. Until [`Lessor::revoke`] is called, a lease is returned again every [`RETRY`].
    pub fn expired(&mut self, now: Instant) -> Vec<i64> {
        let mut over = Vec::new();
        while let Some(&(due, id)) = self.due.first()
            && due <= now
        {
            self.due.pop_first();
            if let Some(running) = self.leases.get_mut(&id).and_then(|l| l.running.as_mut()) {
                running.due = now + RETRY;
                self.due.insert((running.due, id));
                over.push((running.expiry, id));
            }
        }
        over.sort_unstable();
        over.into_iter().map(|(_, id)| id).collect()
    }

    /// Returns when [`Lessor::expired`] will next return a lease, or `None` if no timer is running,
    /// as on a follower.
    pub fn next_expiry(&self) -> Option<Instant> {
        self.due.first().map(|&(due, _)| due)
    }

    /// Returns a lease's granted TTL in seconds, or `None` if the lease does not exist.
    pub fn granted_s(&self, id: i64) -> Option<i64> {
        Some(self.leases.get(&id)?.ttl.as_secs() as i64)
    }

    /// Returns a lease's remaining TTL in seconds, truncated towards zero as in etcd, and negative
    /// if its revocation is overdue. Returns `None` on a follower or if the lease does not exist.
    pub fn remaining_s(&self, id: i64, now: Instant) -> Option<i64> {
        let expiry = self.leases.get(&id)?.running?.expiry;
        Some(match expiry.checked_duration_since(now) {
            Some(left) => left.as_secs() as i64,
            None => -((now - expiry).as_secs() as i64),
        })
    }

    fn start(&mut self, id: i64, expiry: Instant) {
        let Some(lease) = self.leases.get_mut(&id) else {
            return;
        };
        let running = Running { expiry, due: expiry };
        if let Some(before) = lease.running.replace(running) {
            self.due.remove(&(before.due, id));
        }
        self.due.insert((expiry, id));
    }
}
