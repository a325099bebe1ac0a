//! Account balances: representation, parsing and arithmetic.

use std::sync::Arc;

use serde::Serialize;

use crate::error::TransferError;
use crate::transfer::Transfer;

/// A user and that user's balance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct UserAccount {
    #[serde(serialize_with = "as_text")]
    pub(crate) holder: Arc<str>,
    /// The amount owed to the user. Negative if the user is in debt.
    pub(crate) balance: i64,
}

fn as_text<S: serde::Serializer>(text: &Arc<str>, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(text)
}

/// How to handle a balance that overflows 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverflowPolicy {
    Refuse,
    /// The balance wraps around, as in the original service.
    Wrap,
}

impl OverflowPolicy {
    /// Returns the balance of `holder` after adding `amount`.
    pub(crate) fn add(self, holder: &str, balance: i64, amount: i64) -> Result<i64, TransferError> {
        self.check_overflow(holder, balance.overflowing_add(amount))
    }

    /// Returns the balance of `holder` after subtracting `amount`. Does not add the negation, which
    /// overflows for `i64::MIN`.
    pub(crate) fn sub(self, holder: &str, balance: i64, amount: i64) -> Result<i64, TransferError> {
        self.check_overflow(holder, balance.overflowing_sub(amount))
    }

    /// Returns the sender's and the receiver's balance after a transfer.
    pub(crate) fn apply(
        self,
        transfer: &Transfer,
        sender: i64,
        receiver: i64,
    ) -> Result<(i64, i64), TransferError> {
        Ok((
            self.add(&transfer.sender, sender, transfer.amount)?,
            self.sub(&transfer.receiver, receiver, transfer.amount)?,
        ))
    }

    fn check_overflow(
        self,
        holder: &str,
        (balance, over): (i64, bool),
    ) -> Result<i64, TransferError> {
        match self {
            Self::Refuse if over => Err(TransferError::Overflow(holder.to_owned())),
            _ => Ok(balance),
        }
    }
}

/// Parses a stored balance. An empty value (an absent account) is 0. The error names the holder.
pub(crate) fn parse_balance(holder: &str, value: &str) -> Result<i64, String> {
    match value {
        "" => Ok(0),
        value => value.parse().map_err(|_| {
            format!("the stored balance of account {holder:?} is not an integer: {value:?}")
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overflowing_balance_is_rejected_or_wraps_around_depending_on_the_policy() {
        let of = |amount| Transfer { sender: "a".into(), receiver: "b".into(), amount };
        let refused = |over, s, r| OverflowPolicy::Refuse.apply(&of(over), s, r).is_err();
        assert_eq!(OverflowPolicy::Refuse.apply(&of(2), 1, 1), Ok((3, -1)));
        assert!(refused(1, i64::MAX, 0));
        assert!(refused(1, 0, i64::MIN));
        assert!(refused(i64::MIN, 0, 0));
        assert_eq!(OverflowPolicy::Refuse.apply(&of(i64::MIN), 0, -1), Ok((i64::MIN, i64::MAX)));
        assert_eq!(OverflowPolicy::Wrap.apply(&of(1), i64::MAX, 0), Ok((i64::MIN, -1)));
    }

    #[test]
    fn parse_balance_rejects_non_integers() {
        assert_eq!(parse_balance("a", ""), Ok(0));
        assert_eq!(parse_balance("a", "-12"), Ok(-12));
        assert!(parse_balance("a", "1.5").unwrap_err().contains("\"a\""));
    }
}
