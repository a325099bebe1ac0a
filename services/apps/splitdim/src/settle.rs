//! Computes the payments that settle all debts, for `GET /api/clear`.
//!
//! The result is not minimal (that is NP-hard), but has at most users - 1 payments: each clears at
//! least one account, and the last clears two. The original paid the debtor's initial debt to each
//! creditor; this version pays the remaining debt.

use serde::Serialize;

use crate::accounts::UserAccount;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Payment {
    pub(crate) sender: String,
    pub(crate) receiver: String,
    /// The amount to pay, up to 2⁶³ (one more than the maximum balance).
    pub(crate) amount: u64,
}

/// Returns the payments that clear all accounts, matching debtors and creditors in account order.
/// Fails with the sum of the balances if it is not 0.
pub(crate) fn settle(accounts: &[UserAccount]) -> Result<Vec<Payment>, i128> {
    let sum = accounts.iter().map(|a| i128::from(a.balance)).sum();
    if sum != 0 {
        return Err(sum);
    }
    let mut creditors = accounts
        .iter()
        .filter(|account| account.balance > 0)
        .map(|account| (account, account.balance.unsigned_abs()));
    let mut creditor = creditors.next();
    let mut payments = Vec::new();
    for debtor in accounts.iter().filter(|account| account.balance < 0) {
        let mut debt = debtor.balance.unsigned_abs();
        while debt > 0
            && let Some((paid, credit)) = &mut creditor
        {
            let amount = debt.min(*credit);
            payments.push(Payment {
                sender: debtor.holder.to_string(),
                receiver: paid.holder.to_string(),
                amount,
            });
            debt -= amount;
            *credit -= amount;
            if *credit == 0 {
                creditor = creditors.next();
            }
        }
    }
    Ok(payments)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn accounts(balances: &[i64]) -> Vec<UserAccount> {
        let account = |(n, balance): (usize, &i64)| UserAccount {
            holder: format!("u{n:02}").into(),
            balance: *balance,
        };
        balances.iter().enumerate().map(account).collect()
    }

    #[test]
    fn single_debt_is_settled_with_one_payment() {
        let payments = settle(&accounts(&[1, 0, -1])).expect("it adds up");
        let expected = Payment { sender: "u02".to_owned(), receiver: "u00".to_owned(), amount: 1 };
        assert_eq!(payments, [expected]);
        assert_eq!(settle(&[]), Ok(Vec::new()));
    }

    #[test]
    fn settle_rejects_nonzero_balance_sum() {
        assert_eq!(settle(&accounts(&[1, -2])), Err(-1));
        let most = accounts(&[i64::MAX, i64::MAX]);
        assert_eq!(settle(&most), Err(i128::from(i64::MAX) * 2));
    }

    proptest! {
        #[test]
        fn payments_clear_every_account(balances in prop::collection::vec(-1_000_000_i64..1_000_000, 0..20), big: bool) {
            let mut balances: Vec<i64> = if big {
                balances.iter().map(|b| b * 1_000_000).collect()
            } else {
                balances
            };
            balances.push(-balances.iter().sum::<i64>());
            let accounts = accounts(&balances);
            let payments = settle(&accounts).expect("it adds up");
            prop_assert!(payments.len() < accounts.len());
            let mut left: BTreeMap<&str, i128> =
                accounts.iter().map(|a| (&*a.holder, i128::from(a.balance))).collect();
            for payment in &payments {
                prop_assert!(payment.amount > 0);
                *left.get_mut(&*payment.sender).expect("known") += i128::from(payment.amount);
                *left.get_mut(&*payment.receiver).expect("known") -= i128::from(payment.amount);
            }
            prop_assert!(left.values().all(|balance| *balance == 0), "{left:?}");
        }
    }
}
