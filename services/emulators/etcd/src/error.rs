//! Request errors, with etcd's messages and gRPC status codes (etcd:
//! `api/v3rpc/rpctypes/error.go`).

use tonic::{Code, Status};

macro_rules! etcd_errors {
    ($($(#[$why:meta])+ $name:ident: $code:ident, $text:literal;)+) => {
        /// The reason that a request failed. `Display` prints etcd's message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
        pub enum EtcdError {
            $($(#[$why])+ #[error($text)] $name,)+
        }

        impl EtcdError {
            pub fn status(self) -> Status {
                let code = match self {
                    $(Self::$name => Code::$code,)+
                };
                Status::new(code, self.to_string())
            }
        }
    };
}

etcd_errors! {
    /// The request has no key.
    EmptyKey: InvalidArgument, "etcdserver: key is not provided";
    /// A put with `ignore_value` or `ignore_lease` targets a missing key, or a txn operation is
    /// empty.
    KeyNotFound: InvalidArgument, "etcdserver: key not found";
    /// A put has both `ignore_value` and a value.
    ValueProvided: InvalidArgument, "etcdserver: value is provided";
    /// A put has both `ignore_lease` and a lease.
    LeaseProvided: InvalidArgument, "etcdserver: lease is provided";
    /// A txn exceeds the operation limit.
    TooManyOps: InvalidArgument, "etcdserver: too many operations in txn request";
    /// A txn modifies the same key twice.
    DuplicateKey: InvalidArgument, "etcdserver: duplicate key given in txn request";
    /// The sort order or target is invalid (since etcd 3.5; 3.4 crashes instead).
    InvalidSortOption: InvalidArgument, "etcdserver: invalid sort option";
    /// The request is larger than `--max-request-bytes`.
    RequestTooLarge: InvalidArgument, "etcdserver: request is too large";
    /// The member has too many pending proposals.
    TooManyRequests: ResourceExhausted, "etcdserver: too many requests";
    /// A member has reached `--quota-backend-bytes`, and its NOSPACE alarm is active.
    NoSpace: ResourceExhausted, "etcdserver: mvcc: database space exceeded";
    /// The requested revision has been compacted.
    Compacted: OutOfRange, "etcdserver: mvcc: required revision has been compacted";
    /// The requested revision does not exist yet.
    FutureRevision: OutOfRange, "etcdserver: mvcc: required revision is a future revision";
    /// The lease does not exist.
    LeaseNotFound: NotFound, "etcdserver: requested lease not found";
    /// The lease ID is already in use.
    LeaseExists: FailedPrecondition, "etcdserver: lease already exists";
    /// The TTL exceeds 9,000,000,000 s.
    LeaseTtlTooLarge: OutOfRange, "etcdserver: too large lease TTL";
    /// The member ID is already in use.
    MemberExists: FailedPrecondition, "etcdserver: member ID already exist";
    /// Another member already has this peer URL.
    PeerUrlExists: FailedPrecondition, "etcdserver: Peer URLs already exists";
    /// The membership change would leave too few started members for a quorum.
    MemberNotEnoughStarted: FailedPrecondition, "etcdserver: re-configuration failed due to not enough started members";
    /// The peer URLs are malformed.
    MemberBadUrls: InvalidArgument, "etcdserver: given member URLs are invalid";
    /// The member does not exist.
    MemberNotFound: NotFound, "etcdserver: member not found";
    /// The member to promote is already a voter.
    MemberNotLearner: FailedPrecondition, "etcdserver: can only promote a learner member";
    /// The learner to promote is too far behind the leader.
    LearnerNotReady: FailedPrecondition, "etcdserver: can only promote a learner member which is in sync with leader";
    /// The cluster already has the maximum number of learners.
    TooManyLearners: FailedPrecondition, "etcdserver: too many learner members in cluster";
    /// Learners do not serve this RPC.
    NotSupportedForLearner: Unavailable, "etcdserver: rpc not supported for learner";
    /// Authentication is disabled, as it always is in the emulator.
    AuthNotEnabled: FailedPrecondition, "etcdserver: authentication is not enabled";
    /// There is no leader, so nothing was proposed.
    NoLeader: Unavailable, "etcdserver: no leader";
    /// Only the leader can serve this request.
    NotLeader: FailedPrecondition, "etcdserver: not leader";
    /// The target of a leadership transfer is not a voting member.
    BadLeaderTransferee: FailedPrecondition, "etcdserver: bad leader transferee";
    /// The proposal timed out. It may still be applied.
    TimedOut: Unavailable, "etcdserver: request timed out";
    /// The proposal timed out, and the leader changed meanwhile. It may still be applied.
    TimedOutLeaderLost: Unavailable, "etcdserver: request timed out, possibly due to previous leader failure";
    /// Too few members are connected for a membership change.
    Unhealthy: Unavailable, "etcdserver: unhealthy cluster";
    /// The member is shutting down.
    Stopped: Unavailable, "etcdserver: server stopped";
}

impl From<EtcdError> for Status {
    fn from(refusal: EtcdError) -> Self {
        refusal.status()
    }
}
