//! Property tests for the explanation search: it explains every correct history, and each
//! explanation that it returns is feasible.

use proptest::collection::vec;
use proptest::prelude::*;
use squall_record::{Outcome, RequestRecord};

use super::Ledger;
use super::blame::{BlamedTransfers, TransferDeviation};
use super::explain::{BalanceExplanation, explain};
use crate::fixtures;

/// A transfer, and how many times each half was applied.
#[derive(Clone, Debug)]
struct Done {
    pair: (usize, usize),
    amount: i64,
    outcome: Outcome,
    sender: i64,
    receiver: i64,
}

/// Generates a correctly applied transfer: once if acknowledged, never if failed, and at most once
/// if indeterminate.
fn right(accounts: usize) -> impl Strategy<Value = Done> {
    let outcome = prop_oneof![
        3 => Just(Outcome::Ok),
        1 => Just(Outcome::Failed),
        2 => Just(Outcome::Indeterminate),
    ];
    let pair = (0..accounts, 0..accounts);
    let amount = prop_oneof![9 => 1..100_i64, 1 => -5..5_i64, 1 => (1_i64 << 40)..(1 << 41)];
    (pair, amount, outcome, any::<bool>()).prop_map(|(pair, amount, outcome, was_done)| {
        let times = match outcome {
            Outcome::Ok => 1,
            Outcome::Failed => 0,
            Outcome::Indeterminate => i64::from(was_done),
        };
        Done { pair, amount, outcome, sender: times, receiver: times }
    })
}

fn history() -> impl Strategy<Value = Vec<Done>> {
    (2..12_usize).prop_flat_map(|accounts| vec(right(accounts), 1..60))
}

/// Calls `check` with the ledger of a history.
fn with_ledger<T>(history: &[Done], check: impl FnOnce(&Ledger<'_>) -> T) -> T {
    let name = |account: usize| format!("u{account}");
    let mut held = [0_i64; 12];
    let mut sent: Vec<RequestRecord> = Vec::new();
    for (one, at_s) in history.iter().zip(0..) {
        let (sender, receiver) = one.pair;
        held[sender] += one.amount * one.sender;
        held[receiver] -= one.amount * one.receiver;
        let make = match one.outcome {
            Outcome::Ok => fixtures::transfer,
            Outcome::Failed => fixtures::refused,
            Outcome::Indeterminate => fixtures::unknown,
        };
        sent.push(make(at_s, &name(sender), &name(receiver), one.amount));
    }
    let names: Vec<String> = (0..held.len()).map(name).collect();
    let held: Vec<(&str, i64)> = names.iter().map(String::as_str).zip(held).collect();
    sent.push(fixtures::balances(100_000, &held));
    let record = fixtures::record(sent);
    let accounts = crate::Accounts::default();
    check(&Ledger::read(&record, &accounts).unwrap())
}

/// Returns the balances minus the acknowledged transfers, the indeterminate transfers in `done`,
/// and `deviations`.
fn left(ledger: &Ledger<'_>, done: &[usize], deviations: &[TransferDeviation]) -> Vec<i128> {
    let mut left = ledger.residual();
    let whole = done.iter().map(|transfer| TransferDeviation {
        transfer: *transfer,
        sender: 1,
        receiver: 1,
    });
    for one in whole.chain(deviations.iter().copied()) {
        for (account, adds) in ledger.effect(&one) {
            left[account] -= adds;
        }
    }
    left
}

/// Returns true if some subset of the indeterminate transfers explains the balances, by brute
/// force.
fn any_choice(ledger: &Ledger<'_>, deviations: &[TransferDeviation]) -> bool {
    let unknown = ledger.transfers.iter().enumerate();
    let unknown: Vec<usize> = unknown
        .filter(|(_, one)| one.outcome == Outcome::Indeterminate)
        .map(|(index, _)| index)
        .collect();
    (0..1_u32 << unknown.len()).any(|choice| {
        let chosen = unknown.iter().enumerate();
        let chosen = chosen.filter(|(bit, _)| choice >> bit & 1 == 1);
        let done: Vec<usize> = chosen.map(|(_, index)| *index).collect();
        left(ledger, &done, deviations).iter().all(|left| *left == 0)
    })
}

proptest! {
    #[test]
    fn balances_of_a_correct_history_are_accepted(history in history()) {
        with_ledger(&history, |ledger| {
            let explanation = explain(ledger);
            let BalanceExplanation::Correct(done) = &explanation else {
                panic!("{explanation:?}")
            };
            for transfer in done {
                assert_eq!(ledger.transfers[*transfer].outcome, Outcome::Indeterminate);
            }
            let left = left(ledger, done, &[]);
            assert!(left.iter().all(|left| *left == 0), "{left:?}");
        });
    }

    /// The history is small enough to compare the search with brute force.
    #[test]
    fn search_for_applied_transfers_agrees_with_brute_force(
        history in vec(right(5), 1..14),
        wrong in vec((any::<prop::sample::Index>(), -1..=2_i64, -1..=2_i64), 0..4),
    ) {
        let mut history = history;
        for (index, sender, receiver) in wrong {
            let one = index.get_mut(&mut history);
            one.sender += sender;
            one.receiver += receiver;
        }
        with_ledger(&history, |ledger| {
            let explanation = explain(ledger);
            let is_right = matches!(explanation, BalanceExplanation::Correct(_));
            assert_eq!(is_right, any_choice(ledger, &[]), "{explanation:?}");
            match &explanation {
                BalanceExplanation::Correct(done) => {
                    assert!(left(ledger, done, &[]).iter().all(|left| *left == 0));
                }
                BalanceExplanation::Few(BlamedTransfers { deviations, .. }) => {
                    assert!(any_choice(ledger, deviations), "{explanation:?}");
                }
                BalanceExplanation::Many(_) | BalanceExplanation::Unexplained => {}
                BalanceExplanation::Inconclusive => panic!("search budget exhausted"),
            }
        });
    }

    /// One misapplied transfer explains the balances, so at most one may be blamed.
    #[test]
    fn search_reports_at_most_one_transfer_when_only_one_was_misapplied(history in history(), which in any::<prop::sample::Index>(), half in 0..3_u8) {
        let mut history = history;
        let others = history.iter_mut().filter(|one| one.outcome != Outcome::Ok);
        let mut others: Vec<_> = others.filter(|one| one.pair.0 != one.pair.1).collect();
        if others.is_empty() {
            return Ok(());
        }
        let one = which.get_mut(&mut others);
        one.sender += i64::from(half != 0);
        one.receiver += i64::from(half != 1);
        with_ledger(&history, |ledger| match explain(ledger) {
            BalanceExplanation::Correct(done) => {
                assert!(left(ledger, &done, &[]).iter().all(|left| *left == 0));
            }
            BalanceExplanation::Few(few) => {
                assert_eq!(few.deviations.len(), 1);
                assert_ne!(ledger.transfers[few.deviations[0].transfer].outcome, Outcome::Ok);
            }
            other => panic!("{other:?}"),
        });
    }
}

/// Returns `count` transfers between the accounts, with deterministic amounts from 1 to 100.
fn many(count: usize, outcome: impl Fn(usize) -> Outcome) -> Vec<Done> {
    let each = (0..count).map(|index| {
        let sender = index * 7 % 20;
        let outcome = outcome(index);
        let times = match outcome {
            Outcome::Ok => 1,
            Outcome::Failed => 0,
            Outcome::Indeterminate => i64::from(index * index % 7 < 3),
        };
        Done {
            pair: (sender % 12, (sender + 1 + index * 13 % 11) % 12),
            amount: (index * index * 31 % 100) as i64 + 1,
            outcome,
            sender: times,
            receiver: times,
        }
    });
    each.collect()
}

#[test]
fn search_explains_balances_when_40_of_8000_transfers_are_indeterminate() {
    let history = many(8000, |index| match index % 200 {
        0 => Outcome::Indeterminate,
        1 => Outcome::Failed,
        _ => Outcome::Ok,
    });
    with_ledger(&history, |ledger| {
        assert!(matches!(explain(ledger), BalanceExplanation::Correct(_)));
    });
}

/// The search terminates within its budget.
#[test]
fn search_terminates_with_many_misapplied_transfers() {
    let mut history = many(2000, |index| match index % 3 {
        0 => Outcome::Indeterminate,
        1 => Outcome::Failed,
        _ => Outcome::Ok,
    });
    for one in history.iter_mut().step_by(5) {
        one.receiver = 0;
    }
    with_ledger(&history, |ledger| {
        assert!(!matches!(explain(ledger), BalanceExplanation::Few(_)));
    });
}

/// Complete transfers preserve the total, so a nonzero total is detected without a search.
#[test]
fn nonzero_total_is_detected_among_many_indeterminate_transfers() {
    let mut history = many(300, |_| Outcome::Indeterminate);
    history[10].sender += 1;
    with_ledger(&history, |ledger| {
        assert!(
            matches!(explain(ledger), BalanceExplanation::Few(few) if few.deviations.len() == 1)
        );
    });
}
