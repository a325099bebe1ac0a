//! Checks that the balances sum to 0 whenever no transfer can still take effect.
//!
//! Every quiescent read of the accounts is checked; `ledger` defines that term.
//!
//! Source: the SplitDim resilience exercise, whose `clear` fails if the balances do not sum to
//! zero. There, a transfer whose second half fails leaves the sum nonzero. Also, a key-value store
//! that accepts an equal value at a stale version loses updates when two instances write the same
//! balance concurrently.

use squall_check::prelude::*;
use squall_record::AnomalyKind;

use crate::Accounts;
use crate::ledger;

/// The balances sum to 0 at every read made while no transfer can still take effect.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct BankBalancesSumToZero(pub Accounts);

impl InvariantCheck for BankBalancesSumToZero {
    const NAME: &str = "bank/balances-sum-to-zero";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let reads = ledger::reads(run, &self.0)?;
        let sums = reads.iter().map(|(read, held)| (*read, ledger::sum(held)));
        let sums: Vec<(&RequestRecord, i128)> = sums.collect();
        let count = sums.len();
        let wrong: Vec<_> = sums.iter().filter(|(_, sum)| *sum != 0).collect();
        let last = sums.last();
        let later = last.map_or(0, |(read, _)| ledger::later(run, &self.0, read));
        let result = match wrong.first() {
            Some((read, sum)) => InvariantResult::fail(format!(
                "{} of {count} quiescent reads do not sum to 0; the first, sent at {}, sums to {sum}",
                wrong.len(),
                seconds(read.sent_us)
            ))
            .first_violation(read)
            .anomaly(AnomalyKind::WrongTotal, "wrong-total", wrong.len()),
            None if later > 0 => InvariantResult::inconclusive(format!(
                "0 in {count} of {count} quiescent reads; {later} transfers were sent after the last"
            )),
            None => InvariantResult::pass(format!("0 in {count} of {count} quiescent reads")),
        };
        Ok(result.metric("sum", last.map_or(0, |(_, sum)| *sum as i64)).metric("reads", count))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{balances, empty, evaluate, record, status, transfer, unknown};

    #[test]
    fn fails_on_half_applied_transfer() {
        let good = record(vec![transfer(0, "a", "b", 5), balances(1, &[("a", 5), ("b", -5)])]);
        let result = evaluate(&BankBalancesSumToZero::default(), &good);
        assert_eq!(result.passed, Some(true));
        assert_eq!((result.metrics["sum"], result.metrics["reads"]), (0, 1));
        let halfway = record(vec![transfer(0, "a", "b", 5), balances(1, &[("a", 5)])]);
        let result = evaluate(&BankBalancesSumToZero::default(), &halfway);
        assert_eq!(result.passed, Some(false));
        assert_eq!(result.metrics["sum"], 5);
        assert!(result.detail.ends_with("sent at 1.000 s, sums to 5"), "{}", result.detail);
    }

    #[test]
    fn inconclusive_when_balances_are_not_read_after_fault_and_transfers() {
        let samples = vec![
            transfer(0, "a", "b", 5),
            balances(1, &[("a", 5), ("b", -5)]),
            transfer(2, "a", "b", 5),
        ];
        let mut record = record(samples);
        let holds = |record: &squall_record::RunRecord| {
            evaluate(&BankBalancesSumToZero::default(), record).passed
        };
        assert_eq!(holds(&record), Some(true), "no fault after the read");
        record.events = vec![crate::fixtures::fault(2)];
        assert_eq!(holds(&record), None);
        let other = crate::BankAcknowledgedExactlyOnce::default();
        assert_eq!(evaluate(&other, &record).passed, None);
    }

    #[test]
    fn fails_on_temporarily_nonzero_sum() {
        let samples = vec![
            transfer(0, "a", "b", 5),
            balances(1, &[("a", 5)]),
            transfer(2, "a", "b", 5),
            balances(3, &[("a", 5), ("b", -5)]),
        ];
        let result = evaluate(&BankBalancesSumToZero::default(), &record(samples));
        assert_eq!((result.passed, result.metrics["sum"]), (Some(false), 0));
    }

    #[test]
    fn read_concurrent_with_a_transfer_is_ignored() {
        let mut slow = transfer(0, "a", "b", 5);
        slow.latency_us = 2_000_000;
        let crossed = record(vec![slow, balances(1, &[("a", 5)])]);
        let mut long = balances(1, &[("a", 5)]);
        long.latency_us = 2_000_000;
        let overtaken = record(vec![transfer(0, "a", "b", 5), long, transfer(2, "b", "a", 5)]);
        // The transfer is in flight for its 1 ms latency plus the 15 s settle time.
        let unsettled = record(vec![unknown(0, "a", "b", 5), balances(15, &[("a", 5)])]);
        for record in [crossed, overtaken, unsettled] {
            let result = evaluate(&BankBalancesSumToZero::default(), &record);
            assert_eq!(result.passed, None, "{}", result.detail);
            assert!(result.detail.contains("load: off"), "{}", result.detail);
        }
        let settled = record(vec![unknown(0, "a", "b", 5), balances(16, &[("a", 5)])]);
        assert_eq!(evaluate(&BankBalancesSumToZero::default(), &settled).passed, Some(false));
    }

    #[test]
    fn inconclusive_without_transfers_or_responses() {
        let before = record(vec![balances(0, &[]), transfer(1, "a", "b", 5)]);
        assert_eq!(evaluate(&BankBalancesSumToZero::default(), &before).passed, None);
        assert_eq!(
            evaluate(&BankBalancesSumToZero::default(), &record(vec![balances(0, &[])])).passed,
            None
        );
        let mut failed = balances(1, &[("a", 5)]);
        failed.outcome = status(0, 500).outcome;
        let failed = record(vec![transfer(0, "a", "b", 5), failed]);
        assert_eq!(evaluate(&BankBalancesSumToZero::default(), &failed).passed, None);
        let unkept = record(vec![transfer(0, "a", "b", 5), empty(1, "accounts")]);
        let result = evaluate(&BankBalancesSumToZero::default(), &unkept);
        assert_eq!(result.passed, None);
        assert!(result.detail.contains("keep_body"), "{}", result.detail);
    }
}
