//! Leader election with an etcd lease. The leader logs `leading in term N` while it holds the lease.

use std::time::{Duration, SystemTime};

use squall_etcd_client::client::{Client, Compare, CompareOp, PutOptions, Txn, TxnOp};
use squall_etcd_client::{Error, EtcdCallKind, EtcdClient, EtcdLimits};
use squall_host::{Host, Shutdown};
use squall_resilient::Deadline;
use tokio::time::{Instant, sleep};

const ENDPOINTS: &str = "http://etcd1:2379,http://etcd2:2379,http://etcd3:2379";
const KEY: &str = "leader";
const TTL_S: i64 = 3;
const RENEW_AFTER: Duration = Duration::from_secs(1);
/// The age of a lease at which the leader steps down.
const EXPIRE_AFTER: Duration = Duration::from_millis(2_500);
const TICK: Duration = Duration::from_millis(200);

/// The clock that measures the age of a lease.
#[derive(Clone, Copy)]
pub enum Clock {
    Monotonic,
    /// A bug: this clock can be set back.
    Wall,
}

pub async fn run(
    clock: Clock,
    host: Host,
    shutdown: Shutdown,
) -> Result<(), squall_host::launch::BoxError> {
    let etcd = EtcdClient::new(host.net.clone(), &ENDPOINTS.parse()?, EtcdLimits::default());
    while !shutdown.is_requested() {
        if let Err(error) = campaign(clock, &etcd, &host, &shutdown).await {
            host.out.line(&format!("campaign failed: {error}"));
        }
        sleep(RENEW_AFTER).await;
    }
    Ok(())
}

/// Creates the key unless it exists, and leads until the lease may have expired.
async fn campaign(
    clock: Clock,
    etcd: &EtcdClient,
    host: &Host,
    shutdown: &Shutdown,
) -> Result<(), Error> {
    let deadline = || Deadline::after(RENEW_AFTER);
    // The TTL is measured from the request, because its response can be delayed.
    let mut renewed = clock.start();
    let lease = etcd.grant(TTL_S, deadline()).await?.id();
    let put = TxnOp::put(KEY, host.name(), Some(PutOptions::new().with_lease(lease)));
    let create = Txn::new().when([Compare::version(KEY, CompareOp::Equal, 0)]).and_then([put]);
    let response = etcd.txn(&create, EtcdCallKind::Write, deadline()).await?;
    let Some(header) = response.header().filter(|_| response.succeeded()) else { return Ok(()) };
    while renewed.age() < EXPIRE_AFTER && !shutdown.is_requested() {
        host.out.line(&format!("leading in term {}", header.revision()));
        if renewed.age() >= RENEW_AFTER {
            let requested = clock.start();
            // `call` passes the `etcd_client::Client` of a member.
            let renew = |client: &Client| {
                let mut leases = client.lease_client();
                async move { leases.keep_alive(lease).await }
            };
            if etcd.call(EtcdCallKind::Read, deadline(), renew).await.is_ok() {
                renewed = requested;
            }
        }
        sleep(TICK).await;
    }
    Ok(())
}

enum Timestamp {
    Monotonic(Instant),
    Wall(SystemTime),
}

impl Clock {
    fn start(self) -> Timestamp {
        match self {
            Self::Monotonic => Timestamp::Monotonic(Instant::now()),
            Self::Wall => Timestamp::Wall(SystemTime::now()),
        }
    }
}

impl Timestamp {
    fn age(&self) -> Duration {
        match self {
            Self::Monotonic(instant) => instant.elapsed(),
            Self::Wall(time) => time.elapsed().unwrap_or_default(),
        }
    }
}
