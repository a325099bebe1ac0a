//! Compares the checker with a brute-force search for an execution that explains a history.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value;
use squall_record::{Operation, Outcome};

use super::Consistency::{self, *};
use super::database::{Freshness, Isolation, Workload};
use super::tests::run;
use crate::Finding;

proptest! {
    #[test]
    fn serializable_models_agree_with_oracle(history in histories()) {
        for model in [Serializable, StrongSessionSerializable, StrictSerializable] {
            let finding = run(&history, model);
            let is_invalid = matches!(finding, Finding::Invalid(_));
            prop_assert_eq!(is_invalid, !is_explainable(&history, model), "{} {:?}", model, finding);
        }
    }

    /// The order of unobserved appends is unknown, which can hide a violation of these models.
    #[test]
    fn snapshot_models_agree_with_oracle_if_all_appends_are_read(history in histories()) {
        for model in [SnapshotIsolation, StrongSessionSnapshotIsolation, StrongSnapshotIsolation] {
            let finding = run(&history, model);
            let is_invalid = matches!(finding, Finding::Invalid(_));
            if is_invalid || is_fully_observed(&history) {
                prop_assert_eq!(is_invalid, !is_explainable(&history, model), "{} {:?}", model, finding);
            }
        }
    }
}

/// Generates small histories from the simulated database, some with corrupted reads or outcomes.
fn histories() -> impl Strategy<Value = Vec<Operation>> {
    let isolation =
        select(&[Isolation::ReadUncommitted, Isolation::ReadCommitted, Isolation::Snapshot]);
    let freshness = select(&[Freshness::Any, Freshness::Session, Freshness::Latest]);
    let edits = prop::collection::vec((any::<Index>(), any::<Index>(), 0..6), 0..3);
    (isolation, freshness, 2..7usize, 1..4usize, 1..4usize, any::<u64>(), edits).prop_map(
        |(isolation, freshness, transactions, processes, keys, seed, edits)| {
            let mut history =
                Workload { isolation, freshness, transactions, processes, keys, seed }.run();
            for (operation, micro_op, edit) in edits {
                corrupt(operation.get_mut(&mut history), micro_op, edit);
            }
            history
        },
    )
}

fn corrupt(operation: &mut Operation, micro_op: Index, edit: i32) {
    let micro_op = operation.output.as_array_mut().map(|micro_ops| micro_op.get_mut(micro_ops));
    match (edit, micro_op.and_then(|micro_op| micro_op[2].as_array_mut())) {
        (0, _) => operation.outcome = Outcome::Indeterminate,
        (1, _) => operation.outcome = Outcome::Failed,
        (2, Some(list)) => list.reverse(),
        (3, Some(list)) => list.push(list.len().into()),
        (_, Some(list)) => drop(list.pop()),
        (_, None) => {}
    }
}

/// Returns true if some commit order of the ok transactions, and of any indeterminate ones,
/// produces the reads of `history` under `model`.
fn is_explainable(history: &[Operation], model: Consistency) -> bool {
    fn extend<'a>(
        order: &mut Vec<&'a Operation>,
        history: &'a [Operation],
        model: Consistency,
    ) -> bool {
        let is_pending =
            |one: &&Operation| order.iter().all(|done| done.invoke_index != one.invoke_index);
        let pending: Vec<&Operation> = history.iter().filter(is_pending).collect();
        if pending.iter().all(|one| one.outcome != Outcome::Ok) {
            return true;
        }
        pending.iter().filter(|next| next.outcome != Outcome::Failed).any(|next| {
            let is_serial =
                matches!(model, Serializable | StrongSessionSerializable | StrictSerializable);
            let oldest = if is_serial { order.len() } else { 0 };
            let can_commit = (oldest..=order.len()).any(|length| {
                let (snapshot, concurrent) = order.split_at(length);
                !concurrent.iter().chain(&pending).any(|other| must_precede(other, next, model))
                    && !concurrent.iter().any(|other| has_write_conflict(other, next))
                    && produces_reads(snapshot, next)
            });
            order.push(next);
            let is_found = can_commit && extend(order, history, model);
            order.pop();
            is_found
        })
    }
    extend(&mut Vec::new(), history, model)
}

fn must_precede(first: &Operation, second: &Operation, model: Consistency) -> bool {
    let is_ordered = match model {
        StrictSerializable | StrongSnapshotIsolation => true,
        StrongSessionSerializable | StrongSessionSnapshotIsolation => {
            first.process == second.process
        }
        _ => false,
    };
    is_ordered && first.outcome == Outcome::Ok && first.complete_index < Some(second.invoke_index)
}

fn has_write_conflict(first: &Operation, second: &Operation) -> bool {
    appends(first).any(|a| appends(second).any(|b| a[1] == b[1]))
}

fn produces_reads(snapshot: &[&Operation], transaction: &Operation) -> bool {
    let mut lists: BTreeMap<Option<u64>, Vec<Value>> = BTreeMap::new();
    let own = transaction.output.as_array().filter(|_| transaction.outcome == Outcome::Ok);
    let earlier = snapshot.iter().flat_map(|one| appends(one));
    earlier.chain(own.into_iter().flatten()).all(|micro_op| {
        let list = lists.entry(micro_op[1].as_u64()).or_default();
        if micro_op[0] == "append" {
            list.push(micro_op[2].clone());
        }
        micro_op[0] == "append" || micro_op[2].as_array() == Some(list)
    })
}

/// Returns true if every append is read, except those of transactions that need not have committed.
fn is_fully_observed(history: &[Operation]) -> bool {
    let ok = || history.iter().filter(|one| one.outcome == Outcome::Ok);
    let is_read = |append: &Value| {
        ok().flat_map(|one| one.output.as_array().unwrap()).any(|read| {
            read[1] == append[1] && read[2].as_array().is_some_and(|list| list.contains(&append[2]))
        })
    };
    history.iter().all(|one| {
        appends(one).all(is_read) || (one.outcome != Outcome::Ok && !appends(one).any(is_read))
    })
}

fn appends(operation: &Operation) -> impl Iterator<Item = &Value> {
    operation.input.as_array().unwrap().iter().filter(|micro_op| micro_op[0] == "append")
}
