//! Classifies failed calls as not applied, rejected or indeterminate.

use etcd_client::Error as ClientError;
use tonic::{Code, Status};

use crate::member::NotSent;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No member accepted the request, so it was not applied. A retry may succeed.
    #[error("etcd did not apply the request: {0}")]
    NotDone(String),
    /// etcd rejected the request. It was not applied, and a retry will not help.
    #[error("etcd rejected the request: {0}")]
    Refused(ClientError),
    /// The events that a watch needs were compacted. The caller must read the keys again.
    #[error("the history before revision {0} is compacted and can no longer be read from etcd")]
    Compacted(i64),
    /// The request was sent but its outcome is indeterminate. It may still be applied.
    #[error("etcd may or may not have applied the request: {0}")]
    Unknown(String),
}

impl Error {
    pub fn refusal(&self) -> Option<&str> {
        match self {
            Self::Refused(ClientError::GRpcStatus(status)) => Some(status.message()),
            _ => None,
        }
    }
}

/// Errors that etcd returns before proposing a request, so a retry is safe (etcd 3.4:
/// `api/v3rpc/interceptor.go`, `server.go::processInternalRaftRequestOnce`). `request timed out`
/// and `server stopped` are excluded because they occur after the proposal.
const PRE_PROPOSAL_ERRORS: [&str; 5] = [
    "etcdserver: no leader",
    "etcdserver: not capable",
    "etcdserver: too many requests",
    "etcdserver: rpc not supported for learner",
    "raft proposal dropped",
];

/// Classifies a client error by whether the request may have been applied.
pub(crate) fn classify_error(error: ClientError) -> Error {
    match &error {
        ClientError::GRpcStatus(status) if was_not_done(status) => {
            Error::NotDone(error.to_string())
        }
        ClientError::GRpcStatus(status) if !is_refusal(status) => Error::Unknown(error.to_string()),
        ClientError::GRpcStatus(_)
        | ClientError::InvalidArgs(_)
        | ClientError::LeaseKeepAliveError(_) => Error::Refused(error),
        _ => Error::Unknown(error.to_string()),
    }
}

fn is_refusal(status: &Status) -> bool {
    match status.code() {
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::ResourceExhausted
        | Code::Unauthenticated => {
            // Without etcd's prefix, the error may come from a proxy that failed after forwarding
            // the request.
            status.message().starts_with("etcdserver: ")
        }
        code => code == Code::Unimplemented,
    }
}

fn was_not_done(status: &Status) -> bool {
    let first = std::error::Error::source(status);
    let mut causes = std::iter::successors(first, |cause| cause.source());
    causes.any(|cause| cause.is::<NotSent>()) || PRE_PROPOSAL_ERRORS.contains(&status.message())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_before_raft_proposal_are_definite_failures() {
        let classify = |code, message: &str| classify_error(Status::new(code, message).into());
        let unavailable = Code::Unavailable;
        let before = classify(unavailable, "etcdserver: no leader");
        assert!(matches!(before, Error::NotDone(_)));
        for (code, after) in [
            (unavailable, "etcdserver: request timed out"),
            (unavailable, "etcdserver: request timed out, possibly due to previous leader failure"),
            (unavailable, "etcdserver: leader changed"),
            (unavailable, "etcdserver: server stopped"),
            (unavailable, "tcp connect error"),
            (Code::NotFound, "no such route"),
            (Code::Internal, "h2 protocol error"),
        ] {
            assert!(matches!(classify(code, after), Error::Unknown(_)), "{after}");
        }
        let lost = classify(Code::NotFound, "etcdserver: requested lease not found");
        assert!(matches!(lost, Error::Refused(_)));
        let not_sent = Status::from_error(Box::new(NotSent("gone".to_owned())));
        assert!(matches!(classify_error(not_sent.into()), Error::NotDone(_)));
    }
}
