//! Fatal errors of a member.

use std::io;

use squall_host::net::ListenError;

#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    /// The port is in use, or the address does not belong to this host.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// A disk operation failed. The last record was not acknowledged and may not be durable; the
    /// next start recovers whatever reached the disk.
    #[error("cannot {what} {path}")]
    Disk {
        /// The operation: `append to`, `read`, `rename`, …
        what: &'static str,
        path: String,
        source: io::Error,
    },
    /// A file is corrupt in a way that a power loss cannot explain.
    #[error(
        "{file} is damaged at byte {offset}: {found}\n    help: the other members hold a copy of the data. \
         Remove this one (`etcdctl member remove {member_id:x}`), remove its data directory, add it again \
         (`etcdctl member add`) and start it with `--initial-cluster-state existing`; or, if it is the only member, \
         restore the directory from its own backup"
    )]
    Damaged {
        file: String,
        /// Byte offset of the corruption in the file.
        offset: usize,
        found: String,
        /// ID of the member that owns the file, or 0 if it cannot be read.
        member_id: u64,
    },
    /// The leader's commit index shows that this member has lost log entries.
    #[error(
        "tocommit({commit}) is out of range [lastIndex({last})]. Was the raft log corrupted, truncated, or lost?\n    \
         help: remove this member, remove its data directory, and add it again"
    )]
    LogLost {
        /// The commit index that the leader sent.
        commit: u64,
        last: u64,
    },
    /// The member was removed from the cluster.
    #[error(
        "the member has been permanently removed from the cluster\n    help: the data-dir used by this member \
         must be removed"
    )]
    Removed,
    /// The member is configured to bootstrap a cluster, but it has run in that cluster before and
    /// has lost its data.
    #[error(
        "member {id:x} has already been bootstrapped\n    help: its data directory is empty, but the other members \
         rely on its votes and log. Remove the member and add it again, then start it with \
         `--initial-cluster-state existing`"
    )]
    AlreadyBootstrapped { id: u64 },
    /// Joining failed: no existing member responded, or the cluster does not list this member.
    #[error("cannot fetch cluster info from peer urls: {why}\n    help: {help}")]
    CannotJoin { why: String, help: &'static str },
    /// Raft rejected the state on disk.
    #[error("raft failed to start: {0}")]
    Raft(String),
    /// The operating system's random source failed.
    #[error("cannot generate random bytes: {0}")]
    Entropy(String),
}

impl ConsensusError {
    pub(super) fn disk(what: &'static str, path: &str) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Disk { what, path, source }
    }
}
