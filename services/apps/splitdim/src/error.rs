//! Errors for transfers and reads.
//!
//! They distinguish definite failures from indeterminate outcomes. `api` maps them to HTTP
//! statuses.

/// The reason a transfer was not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TransferError {
    /// The transfer is invalid, so retrying cannot help.
    #[error("{0}")]
    Invalid(String),
    /// The transfer would overflow this holder's 64-bit balance.
    #[error("the balance of {0:?} would overflow 64 bits")]
    Overflow(String),
    /// The transfer was not applied. A retry may succeed.
    #[error("{0}")]
    NotApplied(String),
    /// The outcome is indeterminate: the transfer is applied at most once, possibly later.
    #[error("{0}")]
    Unknown(String),
    /// Only one balance was updated, and the undo failed.
    #[error("{0}")]
    PartiallyApplied(String),
}

/// The reason balances could not be read or reset.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    /// The store returned an invalid response.
    #[error("{0}")]
    BadResponse(String),
    #[error("{0}")]
    Unreachable(String),
    /// The request to the store timed out.
    #[error("{0}")]
    Timeout(String),
    /// The balances do not add up to zero.
    #[error("the account balances sum to {0}, not to 0: a transfer was half applied or lost")]
    Inconsistent(i128),
}
