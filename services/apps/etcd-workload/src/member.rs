//! A client for one etcd member, with a timeout per call and error classification.

use std::error::Error as _;
use std::time::Duration;

use etcd_client::{Channel, Client, ConnectOptions, Error};
use squall_host::connect::Connector;
use squall_host::net::Net;
use tokio::time::timeout;
use tonic::Code;
use tonic::transport::Endpoint;

use crate::config;

/// HTTP/2 keepalive interval. etcd disconnects clients that ping more often
/// (`--grpc-keepalive-min-time`, 5s).
const PING_INTERVAL: Duration = Duration::from_secs(5);

const PING_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct EtcdMember {
    pub(crate) name: String,
    pub(crate) client: Client,
    /// Client for streaming RPCs. Sets the `hasleader` metadata, so that a member without a leader
    /// closes the streams.
    pub(crate) streams: Client,
    timeout: Duration,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CallFailure {
    /// The operation was definitely not applied.
    #[error("the etcd request was not applied: {0}")]
    NotDone(String),
    #[error("the etcd request may or may not have been applied: {0}")]
    Unknown(String),
}

impl CallFailure {
    /// Returns the value of the `ok` field in the log.
    pub(crate) fn ok(&self) -> Option<bool> {
        match self {
            Self::NotDone(_) => Some(false),
            Self::Unknown(_) => None,
        }
    }
}

impl EtcdMember {
    pub(crate) async fn new(
        net: &Net,
        endpoint: &config::MemberEndpoint,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let connector = Connector::new(net.clone(), timeout);
        let channel = Endpoint::from_shared(endpoint.uri.clone())
            .map_err(Error::TransportError)?
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .connect_with_connector_lazy(connector);
        let with_leader = ConnectOptions::new().with_require_leader(true);
        Ok(Self {
            name: endpoint.name.clone(),
            client: Client::from_channel(Channel::Tonic(channel.clone()), None).await?,
            streams: Client::from_channel(Channel::Tonic(channel), Some(with_leader)).await?,
            timeout,
        })
    }

    /// Awaits `call` with the call timeout and classifies its error.
    pub(crate) async fn call<T>(
        &self,
        call: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, CallFailure> {
        match timeout(self.timeout, call).await {
            Ok(answer) => answer.map_err(|error| classify_error(&error)),
            Err(_) => Err(CallFailure::Unknown("the request timed out".to_owned())),
        }
    }
}

/// Classifies an error as definitely not applied or indeterminate.
///
/// Status codes that denote a rejection are definite (etcd's `api/v3rpc/rpctypes/error.go`).
/// `Unavailable` and `Unknown` are definite only for connection failures and for `no leader`, which
/// a member returns before proposing. etcd returns `ResourceExhausted` for a full database or too
/// many requests, without applying the request.
fn classify_error(error: &Error) -> CallFailure {
    let Error::GRpcStatus(status) = error else {
        return CallFailure::Unknown(error.to_string());
    };
    let refused = match status.code() {
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::PermissionDenied
        | Code::Unauthenticated
        | Code::Unimplemented => true,
        Code::ResourceExhausted => status.message().starts_with("etcdserver:"),
        Code::Unavailable => status.message() == "etcdserver: no leader",
        _ => false,
    };
    let text = format!("{:?}: {}", status.code(), status.message());
    if refused || never_connected(status) {
        CallFailure::NotDone(text)
    } else {
        CallFailure::Unknown(text)
    }
}

fn never_connected(status: &tonic::Status) -> bool {
    let mut source = status.source();
    while let Some(cause) = source {
        if cause.is::<tonic::ConnectError>() {
            return true;
        }
        source = cause.source();
    }
    false
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use squall_host::Host;
    use tonic::Status;

    /// Returns the failure of a write to an unresponsive listener, or to a closed port if
    /// `is_there` is false.
    async fn put(is_there: bool) -> CallFailure {
        let host = Host::real();
        let address = squall_testing::free_address();
        let _listener = is_there.then(|| host.net.listen(address).unwrap());
        let endpoint =
            config::MemberEndpoint { name: "etcd0".to_owned(), uri: format!("http://{address}") };
        let timeout = Duration::from_millis(200);
        let member = EtcdMember::new(&host.net, &endpoint, timeout).await.unwrap();
        let mut client = member.client.clone();
        member.call(client.put("k", "v", None)).await.unwrap_err()
    }

    #[tokio::test]
    async fn write_is_definitely_not_applied_if_connecting_fails() {
        let failure = put(false).await;
        assert_eq!(failure.ok(), Some(false), "{failure}");
    }

    #[tokio::test]
    async fn put_that_times_out_has_an_indeterminate_outcome() {
        let failure = put(true).await;
        assert_eq!(failure.ok(), None, "{failure}");
    }

    fn ok(code: Code, message: &str) -> Option<bool> {
        classify_error(&Error::GRpcStatus(Status::new(code, message))).ok()
    }

    #[test]
    fn only_rejections_are_definite_failures() {
        let refused = "etcdserver: mvcc: required revision has been compacted";
        assert_eq!(ok(Code::OutOfRange, refused), Some(false));
        assert_eq!(ok(Code::Unavailable, "etcdserver: no leader"), Some(false));
        let full = "etcdserver: mvcc: database space exceeded";
        assert_eq!(ok(Code::ResourceExhausted, full), Some(false));
        for unknown in ["etcdserver: request timed out", "etcdserver: leader changed"] {
            assert_eq!(ok(Code::Unavailable, unknown), None);
        }
        assert_eq!(ok(Code::ResourceExhausted, "message too large"), None);
        assert_eq!(ok(Code::Unknown, "transport error"), None);
    }
}
