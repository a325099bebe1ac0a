//! Checks applied to every request (etcd: `api/v3rpc/interceptor.go`): require-leader metadata,
//! learner restrictions, the client's deadline and member shutdown.

use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use futures::StreamExt;
use futures::stream::unfold;
use tokio::time::{sleep, timeout};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

use super::{EtcdNode, GrpcStream};
use crate::error::EtcdError;

/// The gRPC metadata key that a client sets so that its request fails if the member has no leader.
const REQUIRE_LEADER: &str = "hasleader";
/// The gRPC methods that a learner serves. The `kv` module also rejects linearizable range requests
/// on a learner.
const FOR_LEARNERS: [&str; 2] = ["/etcdserverpb.Maintenance/Status", "/etcdserverpb.KV/Range"];
/// Number of consecutive election timeouts without a leader after which a stream is closed (etcd:
/// `maxNoLeaderCnt`).
const LEADERLESS_CHECKS_MAX: u32 = 3;

/// Adds the request checks to all routes of `router`.
pub(super) fn guarded(router: Router, node: EtcdNode) -> Router {
    router.layer(from_fn_with_state(node, guard))
}

async fn guard(State(node): State<EtcdNode>, request: Request, next: Next) -> Response {
    let standing = node.group.status();
    let headers = request.headers();
    if headers.get(REQUIRE_LEADER).is_some_and(|it| it == "true") && standing.leader.is_none() {
        return EtcdError::NoLeader.status().into_http();
    }
    if standing.is_learner && !FOR_LEARNERS.contains(&request.uri().path()) {
        return EtcdError::NotSupportedForLearner.status().into_http();
    }
    let deadline = headers.get("grpc-timeout").map(|it| it.to_str());
    let Some(deadline) = deadline else {
        return next.run(request).await;
    };
    let Some(deadline) = deadline.ok().and_then(read_timeout) else {
        return Status::internal("malformed grpc-timeout").into_http();
    };
    match timeout(deadline, next.run(request)).await {
        Ok(response) => response,
        Err(_) => Status::new(Code::DeadlineExceeded, "context deadline exceeded").into_http(),
    }
}

/// Parses a `grpc-timeout` header ("gRPC over HTTP2"): at most eight digits and a unit.
fn read_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let unit = match unit {
        "H" => Duration::from_secs(3_600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    Some(unit * digits.parse().ok()?)
}

/// Ends `stream` with an error on shutdown or, if the client requires a leader, after a period
/// without one.
pub(super) fn stream<T: Send + 'static>(
    node: &EtcdNode,
    metadata: &MetadataMap,
    stream: GrpcStream<T>,
) -> GrpcStream<T> {
    let wants_leader = metadata.get(REQUIRE_LEADER).is_some_and(|it| it == "true");
    let ending = Box::pin(ending(node.clone(), wants_leader));
    let until = unfold(Some((stream, ending)), async |state| {
        let (mut stream, mut ending) = state?;
        tokio::select! {
            biased;
            refusal = &mut ending => Some((Err(refusal.status()), None)),
            answer = stream.next() => answer.map(|answer| (answer, Some((stream, ending)))),
        }
    });
    Box::pin(until)
}

async fn ending(node: EtcdNode, wants_leader: bool) -> EtcdError {
    let mut leaderless = 0;
    loop {
        tokio::select! {
            biased;
            () = node.shutdown.requested() => return EtcdError::Stopped,
            () = sleep(node.group.config().election), if wants_leader => {}
        }
        match node.group.status().leader {
            Some(_) => leaderless = 0,
            None if leaderless + 1 == LEADERLESS_CHECKS_MAX => return EtcdError::NoLeader,
            None => leaderless += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use axum::body::Body;
    use axum::routing::any;
    use squall_host::disk::Disk;
    use squall_host::{Host, ProcessSpec, Shutdown};
    use squall_testing::TestDisk;
    use tower::Service;

    use super::*;
    use crate::config::Config;
    use crate::consensus::GroupHandle;

    #[test]
    fn parses_grpc_timeout_header() {
        assert_eq!(read_timeout("4999921u"), Some(Duration::from_micros(4_999_921)));
        assert_eq!(read_timeout("5S"), Some(Duration::from_secs(5)));
        assert_eq!(read_timeout("99999999H"), Some(Duration::from_secs(99_999_999 * 3_600)));
        for wrong in ["", "S", "5", "5 S", "-5S", "123456789S", "5é"] {
            assert!(read_timeout(wrong).is_none(), "{wrong}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn request_fails_at_client_deadline() {
        let config =
            Config { listen_peer: Vec::new(), ..Config::read(&ProcessSpec::default()).unwrap() };
        let real = Host::real();
        let disk = Disk::new(TestDisk::default());
        let host = Host::new("m", real.net, disk, real.out);
        let (group, _) = GroupHandle::start(&config, &host).await.unwrap();
        let node = EtcdNode { group, shutdown: Shutdown::never() };
        let never = Router::new().route("/", any(async || std::future::pending::<()>().await));
        for (text, code) in [("20m", "4"), ("soon", "13")] {
            let request = Request::builder().header("grpc-timeout", text);
            let request = request.body(Body::empty()).unwrap();
            let mut router = guarded(never.clone(), node.clone());
            let response = timeout(Duration::from_secs(3_600), router.call(request)).await;
            let response = response.unwrap().unwrap();
            assert_eq!(response.headers()["grpc-status"], code, "{text}");
        }
    }
}
