//! Tests the client against a fake etcd with scripted failures.

#![allow(clippy::unwrap_used)]

mod scripted;

use std::net::SocketAddr;
use std::time::Duration;

use scripted::{Call, Fault, Scripted, no_leader, timed_out};
use squall_etcd_client::client::{Compare, CompareOp, Txn, TxnOp, WatchOptions};
use squall_etcd_client::{
    Error, EtcdCallKind, EtcdClient, EtcdEndpoints, EtcdLimits, EtcdWatch, RenewedLease,
};
use squall_host::Host;
use squall_resilient::Deadline;

/// Returns a deadline that is generous enough for a busy machine.
fn long_deadline() -> Deadline {
    Deadline::after(Duration::from_secs(60))
}

fn client(host: &Host, members: &[SocketAddr], limits: EtcdLimits) -> EtcdClient {
    let members: Vec<_> = members.iter().map(|at| format!("http://{at}")).collect();
    let endpoints: EtcdEndpoints = members.join(",").parse().unwrap();
    EtcdClient::new(host.net.clone(), &endpoints, limits)
}

/// Limits under which an attempt times out quickly.
fn short_limits() -> EtcdLimits {
    EtcdLimits { try_timeout: Duration::from_millis(150), ..EtcdLimits::default() }
}

/// Limits under which an attempt never times out.
fn long_limits() -> EtcdLimits {
    EtcdLimits {
        connect_timeout: Duration::from_secs(30),
        try_timeout: Duration::from_secs(30),
        ..EtcdLimits::default()
    }
}

async fn three(host: &Host, etcd: &Scripted) -> [SocketAddr; 3] {
    [etcd.member(host, 0).await.0, etcd.member(host, 1).await.0, etcd.member(host, 2).await.0]
}

/// Returns a script that applies `fault` only to the first member.
fn first(fault: Fault) -> impl FnMut(&Call) -> Fault {
    move |call| match call.member {
        0 => fault.clone(),
        _ => Fault::None,
    }
}

#[tokio::test]
async fn write_is_retried_only_if_definitely_not_applied() {
    let host = Host::real();
    for (fault, is_repeated) in [
        (Fault::Before(no_leader()), true),
        (Fault::Before(timed_out()), false),
        (Fault::After(timed_out()), false),
        (Fault::Silent, false),
    ] {
        let etcd = Scripted::new(first(fault.clone()));
        let limits = match fault {
            Fault::Silent => short_limits(),
            _ => long_limits(),
        };
        let client = client(&host, &three(&host, &etcd).await, limits);
        let put = client.put("key", "1", None, long_deadline()).await;
        assert_eq!(put.is_ok(), is_repeated, "{fault:?}: {put:?}");
        if !is_repeated {
            assert!(matches!(put, Err(Error::Unknown(_))), "{fault:?}: {put:?}");
        }
        assert_eq!(etcd.seen("put"), 1 + usize::from(is_repeated), "{fault:?}");
        // In both cases the client has moved to the next member.
        client.put("key", "2", None, long_deadline()).await.unwrap();
    }
}

#[tokio::test]
async fn read_is_retried_after_any_failure() {
    let host = Host::real();
    for fault in [Fault::Before(no_leader()), Fault::After(timed_out()), Fault::Silent] {
        let etcd = Scripted::new(first(fault.clone()));
        let client = client(&host, &three(&host, &etcd).await, short_limits());
        let read = client.get("key", None, long_deadline()).await;
        assert!(read.is_ok(), "{fault:?}: {read:?}");
    }
}

#[tokio::test]
async fn rejected_request_is_not_retried() {
    let host = Host::real();
    let etcd = Scripted::new(|_| Fault::None);
    let client = client(&host, &three(&host, &etcd).await, long_limits());
    let lease = squall_etcd_client::client::PutOptions::new().with_lease(7);
    let put = TxnOp::put("key", "1", Some(lease));
    let txn = Txn::new().and_then([put]);
    let refused = client.txn(&txn, EtcdCallKind::Write, long_deadline()).await.unwrap_err();
    assert_eq!(refused.refusal(), Some(squall_etcd_client::lease::NOT_FOUND));
    assert_eq!(etcd.seen("txn"), 1);
}

#[tokio::test]
async fn down_member_is_skipped_and_used_after_recovery() {
    let host = Host::real();
    let closed = squall_testing::free_address();
    let etcd = Scripted::new(|_| Fault::None);
    let (open, dies) = etcd.member(&host, 1).await;
    let client = client(&host, &[closed, open], long_limits());
    client.put("key", "1", None, long_deadline()).await.unwrap();
    dies.abort();
    etcd.serve(host.net.listen(closed).unwrap(), 0);
    // This write may be indeterminate on the old connection. The next one goes to the other member.
    let _ = client.put("key", "2", None, long_deadline()).await;
    client.put("key", "3", None, long_deadline()).await.unwrap();
    assert_eq!(etcd.value("key").as_deref(), Some("3"));
}

#[tokio::test]
async fn request_fails_as_not_applied_at_deadline_if_no_member_is_reachable() {
    let host = Host::real();
    let closed = squall_testing::free_address();
    let client = client(&host, &[closed], long_limits());
    let soon = Deadline::after(Duration::from_millis(100));
    let put = client.put("key", "1", None, soon).await;
    assert!(matches!(put, Err(Error::NotDone(_))), "{put:?}");
    assert_eq!(client.calls(), 0);
}

#[tokio::test]
async fn watch_resumes_on_other_member_without_duplicates_or_gaps() {
    let host = Host::real();
    let etcd = Scripted::new(|_| Fault::None);
    let (one, dies) = etcd.member(&host, 0).await;
    let (other, _) = etcd.member(&host, 1).await;
    let client = client(&host, &[one, other], long_limits());
    let put = |n: i64| {
        etcd.data(|data| {
            data.revision += 1;
            data.put(b"k", n.to_string().as_bytes(), 0, data.revision);
        })
    };
    put(0);
    let mut watch = EtcdWatch::new(&client, "k", WatchOptions::new(), 2);
    let mut seen = Vec::new();
    for n in 0..6 {
        if n == 3 {
            dies.abort();
        }
        if n > 0 {
            put(n);
        }
        let event = watch.next(long_deadline()).await.unwrap();
        seen.push(String::from_utf8(event.kv().unwrap().value().to_vec()).unwrap());
    }
    assert_eq!(seen, ["0", "1", "2", "3", "4", "5"]);
    let soon = Deadline::after(Duration::from_millis(20));
    assert!(matches!(watch.next(soon).await, Err(Error::NotDone(_))));
    put(6);
    watch.next(long_deadline()).await.unwrap();
}

#[tokio::test]
async fn lease_is_renewed_until_it_expires_or_is_revoked() {
    let host = Host::real();
    let etcd = Scripted::new(|_| Fault::None);
    let client = client(&host, &three(&host, &etcd).await, long_limits());
    let lease = RenewedLease::grant(&client, 1, long_deadline()).await.unwrap();
    until(|| etcd.seen("keep") > 1).await;
    assert!(!lease.is_lost());
    etcd.data(|data| data.revoke(lease.id()));
    until(|| lease.is_lost()).await;
    lease.revoke(long_deadline()).await.unwrap(); // revoking an expired lease succeeds
}

#[tokio::test]
async fn transaction_response_reports_whether_its_comparison_succeeded() {
    let host = Host::real();
    let etcd = Scripted::new(|_| Fault::None);
    let client = client(&host, &three(&host, &etcd).await, long_limits());
    let txn = Txn::new()
        .when([Compare::mod_revision("key", CompareOp::Equal, 0)])
        .and_then([TxnOp::put("key", "1", None)]);
    for holds in [true, false] {
        let answer = client.txn(&txn, EtcdCallKind::Write, long_deadline()).await.unwrap();
        assert_eq!(answer.succeeded(), holds);
    }
}

async fn until(is_so: impl Fn() -> bool) {
    let waited = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    long_deadline().bound(waited).await.unwrap();
}
