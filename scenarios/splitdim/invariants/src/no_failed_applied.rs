//! Checks that no failed transfer was applied, even to one account.
//!
//! A request has failed if the client can safely retry it: a status in its `no_effect`, or an error
//! before anything was sent. The check uses only the last quiescent read of the accounts; see
//! `ledger::explain`.
//!
//! Source: measured on the reference solution of the SplitDim resilience exercise. With its store
//! down for 20 s, eight transfers returned 400 and the balances summed to 95 and 268, because the
//! rollback of the first half fails just as the second half did.

use squall_check::prelude::*;

use crate::Accounts;

/// No failed transfer (a status in `no_effect`, or never sent) was applied, even partially.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct BankNoFailedApplied(pub Accounts);

impl InvariantCheck for BankNoFailedApplied {
    const NAME: &str = "bank/no-failed-applied";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        crate::applied_transfers::check_transfers(run, &self.0, Outcome::Failed)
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
            refused(1, "b", "c", 3),
            refused(2, "c", "a", 10),
            unknown(3, "a", "c", 100),
            balances(20, held),
        ];
        evaluate(&BankNoFailedApplied::default(), &record(samples))
    }

    #[test]
    fn passes_when_failed_transfers_have_no_effect() {
        assert_eq!(with(&[("a", 50), ("b", -50)]).passed, Some(true));
        assert_eq!(with(&[("a", 150), ("b", -50), ("c", -100)]).passed, Some(true));
    }

    #[test]
    fn fails_when_a_failed_transfer_changed_the_balances() {
        let sender = with(&[("a", 50), ("b", -47)]);
        assert_eq!((sender.passed, sender.metrics["refused"]), (Some(false), 2));
        assert!(
            sender.detail.ends_with(
                "explained by 1: failed request of transfers sent at 1.000 s (b → c, 3), applied to the sender \
                 alone"
            ),
            "{}",
            sender.detail
        );
        let whole = with(&[("a", 40), ("b", -50), ("c", 10)]);
        assert_eq!(whole.passed, Some(false));
        assert!(whole.detail.ends_with("(c → a, 10), applied"), "{}", whole.detail);
        // Here the indeterminate transfer was applied too.
        let beside = with(&[("a", 150), ("b", -50), ("c", -103)]);
        assert_eq!(beside.passed, Some(false));
    }

    #[test]
    fn passes_when_only_acknowledged_or_indeterminate_transfers_are_misapplied() {
        assert_eq!(with(&[("a", 100), ("b", -100)]).passed, Some(true));
        assert_eq!(with(&[("a", 150), ("b", -50)]).passed, Some(true));
    }
}
