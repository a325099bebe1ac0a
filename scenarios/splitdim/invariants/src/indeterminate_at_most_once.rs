//! Checks that each transfer with an indeterminate outcome was applied fully and once, or not at
//! all.
//!
//! The check uses only the last quiescent read of the accounts; see `ledger::explain`.
//!
//! Source: measured on the reference solution of the SplitDim resilience exercise. Killing one of
//! two instances left 4 or 5 transfers without a response, and half-applied transfers made the
//! balances sum to between 74 and 170.

use squall_check::prelude::*;

use crate::Accounts;

/// Every transfer with an indeterminate outcome was applied fully and once, or not at all.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct BankIndeterminateAtMostOnce(pub Accounts);

impl InvariantCheck for BankIndeterminateAtMostOnce {
    const NAME: &str = "bank/indeterminate-at-most-once";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        crate::applied_transfers::check_transfers(run, &self.0, Outcome::Indeterminate)
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{balances, evaluate, record, refused, transfer, unknown};

    fn with(held: &[(&str, i64)]) -> InvariantResult {
        let samples = vec![
            transfer(0, "a", "b", 50),
            unknown(1, "b", "c", 3),
            unknown(2, "c", "a", 10),
            refused(3, "a", "c", 100),
            balances(20, held),
        ];
        evaluate(&BankIndeterminateAtMostOnce::default(), &record(samples))
    }

    #[test]
    fn passes_when_indeterminate_transfer_is_applied_once_or_not_at_all() {
        for held in [
            [("a", 50), ("b", -50), ("c", 0)],
            [("a", 50), ("b", -47), ("c", -3)],
            [("a", 40), ("b", -50), ("c", 10)],
            [("a", 40), ("b", -47), ("c", 7)],
        ] {
            assert_eq!(with(&held).passed, Some(true));
        }
    }

    #[test]
    fn fails_when_indeterminate_transfer_is_half_applied_or_applied_twice() {
        let half = with(&[("a", 50), ("b", -47)]);
        assert_eq!((half.passed, half.metrics["unknown"]), (Some(false), 2));
        assert!(half.detail.ends_with("(b → c, 3), half applied"), "{}", half.detail);
        let twice = with(&[("a", 30), ("b", -50), ("c", 20)]);
        assert_eq!(twice.passed, Some(false));
        assert!(twice.detail.ends_with("(c → a, 10), applied twice"), "{}", twice.detail);
    }

    #[test]
    fn fails_with_a_summary_when_many_indeterminate_transfers_are_misapplied() {
        let pairs = [("a", "b"), ("c", "d"), ("e", "f"), ("g", "h")];
        let sent = pairs.map(|(sender, receiver)| unknown(0, sender, receiver, 5));
        let mut samples = sent.to_vec();
        samples.push(transfer(1, "a", "b", 1));
        let twice = [("a", 11), ("b", -11), ("c", 10), ("d", -10), ("e", 10), ("f", -10)];
        let held = [&twice[..], &[("g", 10), ("h", -5)]].concat();
        samples.push(balances(20, &held));
        let result = evaluate(&BankIndeterminateAtMostOnce::default(), &record(samples));
        assert_eq!(result.passed, Some(false));
        let many = "more than 3 misapplied indeterminate transfers";
        assert!(result.detail.contains(many), "{}", result.detail);
    }

    #[test]
    fn at_most_once_check_ignores_failed_transfer_that_was_applied() {
        assert_eq!(with(&[("a", 150), ("b", -50), ("c", -100)]).passed, Some(true));
    }
}
