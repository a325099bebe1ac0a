//! Checks that a key attached to a lease does not expire earlier than its TTL after the last
//! successful grant or keep-alive was sent.
//!
//! The TTL is measured from the request, because etcd starts it at some instant between request and
//! response. Times come from the workload's monotonic clock, so a cluster whose clocks run faster
//! violates the invariant.
//!
//! Source: etcd, "KV API guarantees", Lease APIs: a granted lease is not revoked within its TTL;
//! etcd's lessor, which extends all leases after a leader change because the previous leader may
//! have renewed them.

use squall_check::prelude::*;

use crate::etcd::workload::{self, EtcdOp, EtcdOperation, EtcdWorkloadProcess};

/// No etcd key expires earlier than its TTL after the last successful renewal of its lease.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct EtcdNoEarlyExpiry;

impl InvariantCheck for EtcdNoEarlyExpiry {
    const NAME: &str = "etcd/no-early-expiry";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let workloads = workload::read(run)?;
        let leases: Vec<_> = workloads.iter().flat_map(leases).collect();
        let (mut gone, mut latest_us, mut early) = (0, 0, None);
        for lease in &leases {
            let Some(gone_us) = lease.gone_us else {
                continue;
            };
            gone += 1;
            let expired_us = lease.renewal_acked_us.saturating_add(lease.ttl_us);
            latest_us = latest_us.max(gone_us.saturating_sub(expired_us));
            let until_us = lease.renewal_sent_us.saturating_add(lease.ttl_us);
            if gone_us < until_us {
                early.get_or_insert_with(|| {
                    format!(
                        "{} had expired at {}; its lease of {} was last renewed at {}, so it should \
                         have lasted until {}",
                        lease.key,
                        seconds(gone_us),
                        seconds(lease.ttl_us),
                        seconds(lease.renewal_sent_us),
                        seconds(until_us),
                    )
                });
            }
        }
        let result = match early {
            Some(breach) => InvariantResult::fail(breach),
            None if gone == 0 => {
                InvariantResult::inconclusive("no leased key was observed to expire")
            }
            None => InvariantResult::pass(format!("{gone} keys lasted as long as their leases")),
        };
        Ok(result
            .metric("leases", leases.len())
            .metric("gone", gone)
            .metric("latest_gone_after_ttl_ms", latest_us / 1000))
    }
}

/// A lease and the key attached to it.
struct Lease<'a> {
    key: &'a str,
    ttl_us: u64,
    /// Time at which the key's put was acknowledged.
    attached_us: u64,
    /// Send time of the last successful grant or keep-alive.
    renewal_sent_us: u64,
    renewal_acked_us: u64,
    /// Time at which the workload first observed that the key was deleted.
    gone_us: Option<u64>,
}

/// Returns the leases that have an acknowledged key attached.
fn leases(workload: &EtcdWorkloadProcess) -> Vec<Lease<'_>> {
    let (mut grants, mut by_id) = (BTreeMap::new(), BTreeMap::new());
    // The most recent lease of each key.
    let mut ids: BTreeMap<&str, i64> = BTreeMap::new();
    let acknowledged = || workload.operations.iter().filter(|reported| reported.ok == Some(true));
    for reported in acknowledged() {
        let Some(id) = reported.lease else { continue };
        match (reported.op, grants.get(&id)) {
            (EtcdOp::Grant, _) => {
                grants.insert(id, reported);
            }
            (EtcdOp::Put, Some(grant)) => {
                ids.insert(&reported.key, id);
                by_id.insert(id, Lease::new(grant, reported));
            }
            (EtcdOp::KeepAlive, _) => {
                if let Some(lease) = by_id.get_mut(&id) {
                    lease.renewal_sent_us = lease.renewal_sent_us.max(reported.from_us);
                    lease.renewal_acked_us = lease.renewal_acked_us.max(reported.to_us);
                }
            }
            _ => {}
        }
    }
    for reported in acknowledged() {
        let is_read =
            reported.op == EtcdOp::Get && !reported.serializable && reported.modified == Some(0);
        let is_gone = is_read || reported.op == EtcdOp::Event && reported.value.is_none();
        let id = ids.get(&*reported.key).filter(|_| is_gone);
        // Ignore reads that started before the key's put was acknowledged.
        if let Some(lease) = id.and_then(|id| by_id.get_mut(id))
            && (!is_read || reported.from_us >= lease.attached_us)
        {
            let gone_us = lease.gone_us.unwrap_or(reported.to_us);
            lease.gone_us = Some(gone_us.min(reported.to_us));
        }
    }
    by_id.into_values().collect()
}

impl<'a> Lease<'a> {
    fn new(grant: &EtcdOperation, put: &'a EtcdOperation) -> Self {
        let ttl_s = grant.ttl_s.and_then(|ttl_s| u64::try_from(ttl_s).ok());
        Self {
            key: &put.key,
            ttl_us: ttl_s.unwrap_or(0).saturating_mul(1_000_000),
            attached_us: put.to_us,
            renewal_sent_us: grant.from_us,
            renewal_acked_us: grant.to_us,
            gone_us: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::evaluate;

    use super::*;
    use crate::etcd::fixtures::*;

    /// Checks a history with a 5 s lease (sent at 1 s, granted at 2 s), a key attached at 3 s, and
    /// then `more`.
    fn run_check(more: &[(u64, u64, LineFields)]) -> InvariantResult {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 1, &[]).add(1, 2, grant(77, 5));
        log.add(3, 3, attach("lease-1", "aa-0", 2, 77));
        for (from_s, to_s, output) in more {
            log.add(*from_s, *to_s, output.clone());
        }
        evaluate(&EtcdNoEarlyExpiry, &log.record())
    }

    #[test]
    fn ttl_is_measured_from_the_grant_request() {
        let good = run_check(&[(6, 6, gone("lease-1", 3))]);
        assert_eq!(good.passed, Some(true), "{}", good.detail);
        let early = run_check(&[(5, 5, gone("lease-1", 3))]);
        assert_eq!(early.passed, Some(false));
        assert_eq!(
            early.detail,
            "lease-1 had expired at 5.000 s; its lease of 5.000 s was last renewed at 1.000 s, so \
             it should have lasted until 6.000 s"
        );
        assert_eq!(run_check(&[(4, 5, absent("lease-1", 3))]).passed, Some(false));
        assert_eq!(run_check(&[(1, 3, absent("lease-1", 1))]).passed, None);
    }

    #[test]
    fn only_acknowledged_keepalives_extend_the_lease() {
        let kept = (4, 8, keep_alive(77, Some(true)));
        assert_eq!(run_check(&[kept.clone(), (8, 8, gone("lease-1", 3))]).passed, Some(false));
        let good = run_check(&[kept, (15, 15, gone("lease-1", 3))]);
        assert_eq!(good.passed, Some(true));
        assert_eq!(good.metrics["latest_gone_after_ttl_ms"], 2_000);
        let unknown = (4, 8, keep_alive(77, None));
        assert_eq!(run_check(&[unknown, (8, 8, gone("lease-1", 3))]).passed, Some(true));
    }

    #[test]
    fn lease_counts_as_expired_when_its_key_is_first_seen_deleted() {
        let both = [(7, 7, absent("lease-1", 3)), (5, 5, gone("lease-1", 3))];
        assert_eq!(run_check(&both).passed, Some(false));
        let stale = (4, 4, serializable(absent("lease-1", 1)));
        assert_eq!(run_check(&[stale]).passed, None);
    }
}
