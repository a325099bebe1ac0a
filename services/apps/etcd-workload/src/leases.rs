//! Lease workload: grants a lease, attaches a key, renews the lease a few times, then polls until
//! the key expires.

use std::time::Duration;

use squall_host::Shutdown;
use squall_resilient::random::RandomGenerator;
use tokio::time::{Instant, timeout};

use crate::app::{EtcdWorkload, below};
use crate::line::OperationRecord;
use crate::load::{get, put};
use crate::member::EtcdMember;

/// Interval between reads of a key that should expire.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Stop polling a key that still exists this long after its lease expired.
const EXPIRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum number of renewals per lease.
const ROUNDS_MAX: usize = 3;

/// Grants and tests one lease after another until `stopping` is requested, letting in-flight calls
/// finish. `series` distinguishes this task's keys from those of concurrent tasks.
pub(crate) async fn run(app: &EtcdWorkload, series: usize, stopping: &Shutdown) {
    let mut random = RandomGenerator::from_os();
    for number in 1_u64.. {
        let key = format!("lease-{}-{series}-{number}", app.run);
        let reported = run_lease(app, &key, &mut random, stopping).await.is_err()
            || sleep_or_stop(stopping, POLL_INTERVAL).await.is_err();
        if reported {
            return;
        }
    }
}

struct Stopped;

/// Runs the lifecycle of one lease. Returns early if the grant or put fails.
async fn run_lease(
    app: &EtcdWorkload,
    key: &str,
    random: &mut RandomGenerator,
    stopping: &Shutdown,
) -> Result<(), Stopped> {
    let Some((lease, ttl)) = grant(app, app.random_member(random)).await else {
        return Ok(());
    };
    if put(app, app.random_member(random), key, Some(lease)).await.is_none() {
        return Ok(());
    }
    for _ in 0..below(random, ROUNDS_MAX + 1) {
        sleep_or_stop(stopping, ttl / 3).await?;
        keep_alive(app, app.random_member(random), lease).await;
    }
    let until = Instant::now() + ttl + EXPIRY_TIMEOUT;
    while Instant::now() < until {
        sleep_or_stop(stopping, POLL_INTERVAL).await?;
        if get(app, app.random_member(random), key, false).await == Some(false) {
            break;
        }
    }
    Ok(())
}

/// Sleeps for `time`, or returns an error if a stop is requested first.
async fn sleep_or_stop(stopping: &Shutdown, time: Duration) -> Result<(), Stopped> {
    match timeout(time, stopping.requested()).await {
        Ok(()) => Err(Stopped),
        Err(_) => Ok(()),
    }
}

async fn grant(app: &EtcdWorkload, member: &EtcdMember) -> Option<(i64, Duration)> {
    let mut client = member.client.clone();
    let began_us = app.now_us();
    let call = client.lease_grant(app.config.lease_ttl_s.into(), None);
    let answer = member.call(call).await;
    let mut line = OperationRecord::new("grant");
    let answer = answer.map(|answer| {
        line.lease = Some(answer.id());
        line.ttl_s = Some(answer.ttl());
    });
    let granted = line.lease.zip(line.ttl_s);
    app.log_operation(line, member, began_us, answer);
    let (lease, ttl_s) = granted?;
    Some((lease, Duration::from_secs(ttl_s.try_into().ok()?)))
}

/// Renews a lease. The TTL is not logged because etcd always renews to the granted TTL.
async fn keep_alive(app: &EtcdWorkload, member: &EtcdMember, lease: i64) {
    let mut client = member.client.clone();
    let began_us = app.now_us();
    let answer = member.call(client.lease_keep_alive(lease)).await;
    let line = OperationRecord { lease: Some(lease), ..OperationRecord::new("keepalive") };
    app.log_operation(line, member, began_us, answer.map(drop));
}
