//! Checks that every acknowledged transfer was applied exactly once to both accounts.
//!
//! Uses only the last quiescent read of the accounts, and searches for an explanation of the
//! balances. `ledger::explain` describes which explanation wins if there are several.
//!
//! Source: measured on the reference solution of the SplitDim resilience exercise. When one put in
//! ten was applied but its response lost, all responses were 200 and 20 of 20 accounts were wrong.
//! Without any fault, a fifth of the updates were lost when two instances wrote the same balance
//! concurrently.

use squall_check::prelude::*;

use crate::Accounts;

/// Every acknowledged transfer was applied exactly once to both accounts.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct BankAcknowledgedExactlyOnce(pub Accounts);

impl InvariantCheck for BankAcknowledgedExactlyOnce {
    const NAME: &str = "bank/acknowledged-exactly-once";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        crate::applied_transfers::check_transfers(run, &self.0, Outcome::Ok)
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{balances, empty, evaluate, record, refused, transfer};

    #[test]
    fn acknowledged_transfer_must_be_applied_exactly_once() {
        let sent = || vec![transfer(0, "a", "b", 5), transfer(1, "b", "c", 3)];
        let with = |held: &[(&str, i64)]| {
            let mut samples = sent();
            samples.push(balances(2, held));
            evaluate(&BankAcknowledgedExactlyOnce::default(), &record(samples))
        };
        let good = with(&[("a", 5), ("b", -2), ("c", -3)]);
        assert_eq!(good.passed, Some(true));
        assert_eq!((good.metrics["acknowledged"], good.metrics["wrong_accounts"]), (2, 0));
        for (held, why) in [
            ([("a", 5), ("b", -5), ("c", 0)], "(b → c, 3), not applied"),
            ([("a", 10), ("b", -7), ("c", -3)], "(a → b, 5), applied twice"),
            ([("a", 5), ("b", -5), ("c", -3)], "(b → c, 3), not applied to the sender"),
            ([("a", 5), ("b", -2), ("c", -6)], "(b → c, 3), applied twice to the receiver"),
        ] {
            let result = with(&held);
            assert_eq!(result.passed, Some(false));
            assert!(result.detail.ends_with(why), "{}", result.detail);
        }
        let huge = with(&[("a", 1000), ("b", 2000), ("c", -3)]);
        assert_eq!((huge.passed, huge.metrics["wrong_accounts"]), (Some(false), 2));
        assert!(
            huge.detail.ends_with("the first, a, holds 1000, but acknowledged transfers total 5"),
            "{}",
            huge.detail
        );
    }

    #[test]
    fn account_without_transfers_must_have_zero_balance() {
        let stray = vec![transfer(0, "a", "b", 5), balances(1, &[("a", 5), ("b", -5), ("x", 1)])];
        assert_eq!(
            evaluate(&BankAcknowledgedExactlyOnce::default(), &record(stray)).passed,
            Some(false)
        );
    }

    #[test]
    fn many_failed_transfers_make_the_result_inconclusive() {
        let mut samples = vec![transfer(0, "z", "y", 5)];
        samples.extend([1, 2, 4, 8, 16].map(|n| refused(n as u64, "a", "b", n)));
        samples.push(balances(20, &[("z", 5), ("y", -5), ("a", 30), ("b", -1)]));
        assert_eq!(
            evaluate(&BankAcknowledgedExactlyOnce::default(), &record(samples)).passed,
            None
        );
    }

    #[test]
    fn inconclusive_without_request_bodies() {
        let samples = vec![empty(0, "transfers"), balances(1, &[])];
        let result = evaluate(&BankAcknowledgedExactlyOnce::default(), &record(samples));
        assert_eq!(result.passed, None);
        assert!(result.detail.contains("use `generate`"), "{}", result.detail);
    }
}
