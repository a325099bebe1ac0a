//! Checks the isolation of transactions that append to lists and read them.
//!
//! Every element is appended once, so a read shows which transactions wrote a list and in which
//! order. That gives the dependencies between transactions, and each consistency model forbids
//! certain cycles of dependencies.
//!
//! Sources: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
//! Observations" (VLDB 2020); Adya, "Weak Consistency" (1999); and for snapshot isolation, Cerone
//! and Gotsman, "Analysing Snapshot Isolation" (PODC 2016).

mod anomalies;
mod components;
mod consistency;
mod cycles;
#[cfg(test)]
mod database;
mod durability;
mod explain;
mod graph;
#[cfg(test)]
mod oracle_tests;
#[cfg(test)]
mod tests;
mod transactions;
mod versions;

pub use consistency::Consistency;
pub use durability::check_durability;

use crate::budget::Budget;
use crate::{Finding, History, Limits};
use anomalies::Anomalies;
use graph::Graph;
use transactions::Transactions;
use versions::Versions;

/// The values of `f` that this checker reads.
pub const FUNCTIONS: &[&str] = &["txn"];

/// Checks the `txn` operations of `history` against `consistency`.
///
/// An operation's value is a list of `["append", key, element]` and `["r", key, list]`.
pub fn check(history: &History<'_>, consistency: Consistency, limits: Limits) -> Finding {
    let mut anomalies = Anomalies::new(consistency);
    let result = analyze(history, consistency, &mut anomalies, &mut Budget::new(limits));
    // An anomaly that was found before a limit was reached is still a violation.
    let anomalies = anomalies.into_sorted();
    match result {
        _ if !anomalies.is_empty() => Finding::Invalid(anomalies),
        Ok(summary) => Finding::Valid(summary),
        Err(reason) => Finding::Inconclusive(reason),
    }
}

/// Adds the violations to `anomalies`. Returns a summary, or why the check is incomplete.
fn analyze(
    history: &History<'_>,
    consistency: Consistency,
    anomalies: &mut Anomalies,
    budget: &mut Budget,
) -> Result<String, String> {
    let transactions = Transactions::parse(history, budget)?;
    let versions = Versions::infer(&transactions, consistency, anomalies, budget)?;
    let graph = Graph::new(&transactions, &versions, consistency, budget)?;
    cycles::search(&graph, consistency, budget, |cycle| {
        explain::report(cycle, &transactions, &versions, anomalies);
    })?;

    let observed: usize = versions.keys.iter().map(|key| key.order.len()).sum();
    if observed == 0 {
        return Err("no committed transaction read an appended element".into());
    }
    let committed = versions.is_committed.iter().filter(|is_committed| **is_committed).count();
    let unobserved: usize = versions.keys.iter().map(|key| key.unobserved.len()).sum();
    Ok(format!(
        "{consistency}: {committed} of {} transactions committed, {observed} of their {} appends were read",
        transactions.all.len(),
        observed + unobserved
    ))
}
