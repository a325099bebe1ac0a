//! The session and server state that SQL functions can access during a statement.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use squall_postgres_sql::error::PgError;

use super::locks::{LockClaim, SharedLocks, Xid};
use crate::shared::{ReplicationSlot, SharedServerState};

/// The attributes of a session that never change.
pub struct SessionInfo {
    pub server: Arc<SharedServerState>,
    pub pid: i32,
    pub user: String,
    pub database: String,
    /// The server-side address of the connection, or `None` for the session that runs init scripts.
    pub local: Option<SocketAddr>,
    pub peer: Option<SocketAddr>,
}

/// A signal that one backend sends to another, identified by pid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackendSignal {
    Cancel(i32),
    Terminate(i32),
}

/// Side effects that SQL functions request, which the session performs after the statement.
#[derive(Clone, Default)]
pub struct SessionRequests {
    /// Microseconds to sleep before responding (`pg_sleep`).
    pub sleep_us: i64,
    pub signals: Vec<BackendSignal>,
    /// Parameters set by `set_config`: name, value, and whether the change is transaction-local.
    pub set: Vec<(String, String, bool)>,
    /// Notices to send with the response.
    pub notices: Vec<PgError>,
    /// Sequences that advanced past their last logged value.
    pub sequences_moved: BTreeSet<String>,
    /// Replication slots to create, or to drop if `None`.
    pub slots: Vec<(String, Option<ReplicationSlot>)>,
    /// Keys of advisory locks to wait for, because another session holds them.
    pub advisory: Vec<i64>,
    /// If set, promotes the standby and waits up to this many seconds.
    pub promote: Option<i64>,
}

/// The state that a statement's functions read, and the side effects that they request.
#[derive(Clone)]
pub struct StatementContext {
    pub session: Arc<SessionInfo>,
    /// The value of `now()`, in microseconds since the Unix epoch.
    pub transaction_us: i64,
    /// The value of `statement_timestamp()`, in microseconds since the Unix epoch.
    pub statement_us: i64,
    /// The session's settings, for `current_setting`.
    pub settings: Arc<BTreeMap<String, String>>,
    /// Whether the transaction is read-only.
    pub read_only: bool,
    pub requests: SessionRequests,
    /// The last value of each sequence in this session, for `currval`.
    pub sequences: BTreeMap<String, i64>,
    /// The last sequence used, for `lastval`.
    pub last_sequence: Option<String>,
    /// The error that a function raised, with the SQLSTATE that SQLite's error cannot carry.
    pub error: Option<PgError>,
    /// The lock table, and the transaction that runs the statement if it has an ID.
    pub(crate) locks: Option<(SharedLocks, Xid)>,
    /// The highest rowid of each locked table at the first attempt of the statement. As in PostgreSQL, a
    /// locking clause does not return the rows that were inserted while it waited, unless they reuse a rowid.
    pub last_rows: BTreeMap<String, i64>,
    /// The lock for which a function has aborted the statement.
    pub(crate) blocked_by: Option<LockClaim>,
}

impl StatementContext {
    /// Creates the context for a new session.
    pub fn new(session: Arc<SessionInfo>, settings: Arc<BTreeMap<String, String>>) -> Self {
        Self {
            session,
            transaction_us: 0,
            statement_us: 0,
            settings,
            read_only: false,
            requests: SessionRequests::default(),
            sequences: BTreeMap::new(),
            last_sequence: None,
            error: None,
            locks: None,
            last_rows: BTreeMap::new(),
            blocked_by: None,
        }
    }
}

/// The shared cell through which SQL functions access the running statement's context.
pub type ContextCell = Arc<Mutex<Option<StatementContext>>>;
