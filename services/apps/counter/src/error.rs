//! Errors of an increment.

/// An unacknowledged increment. The variant indicates whether it may have been applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum IncrementError {
    /// The increment was not applied and never will be.
    #[error("the increment was not applied: {0}")]
    NotApplied(String),
    /// The increment may have been applied, or may still be applied.
    #[error("the increment may or may not have been applied: {0}")]
    Unknown(String),
    /// The increment was not applied because the value would overflow an `i64`.
    #[error("the increment was not applied: the counter's value would overflow 64 bits")]
    Overflow,
}

impl From<squall_etcd_client::Error> for IncrementError {
    fn from(error: squall_etcd_client::Error) -> Self {
        match error {
            squall_etcd_client::Error::Unknown(why) => Self::Unknown(why),
            other => Self::NotApplied(other.to_string()),
        }
    }
}
