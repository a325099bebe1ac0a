//! Classifies database errors by cause and by whether a write may have been applied.

use std::time::Duration;

use squall_clients::postgres::format_error;
use tokio_postgres::error::{DbError, Severity, SqlState};

/// The reason a statement returned no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum StatementFailure {
    /// The request queue is full. The statement was not sent.
    #[error("too many requests are waiting for the database")]
    Busy,
    /// The circuit breaker is open. The statement was not sent.
    #[error("the database's circuit breaker is open for another {} ms", wait.as_millis())]
    CircuitOpen { wait: Duration },
    #[error("{why}")]
    NotDone {
        why: String,
        /// The cause, which determines whether the failure counts against the circuit breaker.
        blame: FailureCause,
    },
    /// The statement was sent, but its outcome is indeterminate.
    #[error("{why}")]
    Unknown { why: String, late: bool },
    /// The server rejected the statement as invalid, which indicates a bug in this service.
    #[error("{why}")]
    Refused { why: String },
}

/// The cause of a definite statement failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureCause {
    /// The database or the network failed. Counts against the circuit breaker and discards the
    /// connection.
    Database,
    /// A transient condition: a conflict, a lock or an exhausted pool. The connection remains
    /// usable.
    Transient,
    MissingTable,
}

impl StatementFailure {
    /// Creates a definite failure caused by an unavailable database.
    pub(crate) fn unavailable(why: impl Into<String>) -> Self {
        Self::NotDone { why: why.into(), blame: FailureCause::Database }
    }

    /// Creates a definite failure caused by a transient condition.
    pub(crate) fn transient(why: impl Into<String>) -> Self {
        Self::NotDone { why: why.into(), blame: FailureCause::Transient }
    }

    /// Classifies a statement's error. `sent` is true if any byte of the statement was written.
    pub(crate) fn from_error(error: &tokio_postgres::Error, sent: bool) -> Self {
        match error.as_db_error() {
            Some(output) => Self::from_db_error(output),
            None if sent => Self::Unknown {
                why: format!("the connection to the database was lost: {}", format_error(error)),
                late: false,
            },
            None => Self::unavailable(format!(
                "the connection to the database was lost: {}",
                format_error(error)
            )),
        }
    }

    /// Creates a timeout failure. `sent` is true if any byte of the statement was written.
    pub(crate) fn timed_out(sent: bool) -> Self {
        let why = "the database query timed out".to_owned();
        if sent { Self::Unknown { why, late: true } } else { Self::unavailable(why) }
    }

    /// Classifies an error response from the server by its SQLSTATE.
    fn from_db_error(output: &DbError) -> Self {
        let code = output.code();
        let why = format!("{} ({})", output.message(), code.code());
        if *code == SqlState::UNDEFINED_TABLE {
            return Self::NotDone { why, blame: FailureCause::MissingTable };
        }
        if *code == SqlState::T_R_STATEMENT_COMPLETION_UNKNOWN {
            return Self::Unknown { why, late: false };
        }
        // SQLSTATE class 40: serialization failure or deadlock. 55: locks.
        let is_moment = ["40", "55"].iter().any(|class| code.code().starts_with(class));
        // 08: connection exception. 25006: read-only standby. 53: insufficient resources. 57:
        // operator intervention, shutdown or statement timeout. 58: system error.
        let is_database =
            ["08", "25006", "53", "57", "58"].iter().any(|class| code.code().starts_with(class))
                || matches!(output.parsed_severity(), Some(Severity::Fatal | Severity::Panic));
        match (is_moment, is_database) {
            (true, _) => Self::transient(why),
            (_, true) => Self::unavailable(why),
            _ => Self::Refused { why },
        }
    }

    /// Converts an indeterminate failure to a definite one, for a statement whose transaction will
    /// not commit.
    pub(crate) fn before_commit(self) -> Self {
        match self {
            Self::Unknown { why, .. } => Self::unavailable(why),
            known => known,
        }
    }

    /// Converts any failure to an indeterminate one, for the retry of a write that may already have
    /// been applied.
    pub(crate) fn in_doubt(self) -> Self {
        match self {
            Self::Unknown { .. } => self,
            known => Self::Unknown {
                why: format!("the connection was lost; then: {known}"),
                late: false,
            },
        }
    }

    /// Returns true if the failure counts against the circuit breaker and makes the connection
    /// unusable.
    pub(crate) fn is_database_failure(&self) -> bool {
        matches!(self, Self::Unknown { .. } | Self::NotDone { blame: FailureCause::Database, .. })
    }

    /// Returns true if the statement failed because a table does not exist.
    pub(crate) fn is_missing_table(&self) -> bool {
        matches!(self, Self::NotDone { blame: FailureCause::MissingTable, .. })
    }
}
