//! Benchmarks the list-append checker on histories of 100,000 transactions.

#[path = "../src/list_append/database.rs"]
#[allow(dead_code, reason = "the tests use more of it")]
mod database;

use database::{Freshness, Isolation, Workload};
use divan::Bencher;
use squall_history::list_append::{self, Consistency};
use squall_history::{Finding, History, Limits};

fn main() {
    divan::main();
}

#[divan::bench(args = [10, 100], sample_count = 1)]
fn valid(bencher: Bencher<'_, '_>, processes: usize) {
    let is_expected = |finding: &Finding| matches!(finding, Finding::Valid(_));
    bench(bencher, Isolation::Serializable, Freshness::Latest, processes, is_expected);
}

#[divan::bench(args = [10, 100], sample_count = 1)]
fn stale_reads(bencher: Bencher<'_, '_>, processes: usize) {
    let is_expected = |finding: &Finding| finding.counts().contains_key("G-single-realtime");
    bench(bencher, Isolation::Serializable, Freshness::Any, processes, is_expected);
}

#[divan::bench(args = [10, 100], sample_count = 1)]
fn many_anomalies(bencher: Bencher<'_, '_>, processes: usize) {
    let is_expected = |finding: &Finding| finding.counts().contains_key("G-single");
    bench(bencher, Isolation::ReadUncommitted, Freshness::Latest, processes, is_expected);
}

fn bench(
    bencher: Bencher<'_, '_>,
    isolation: Isolation,
    freshness: Freshness,
    processes: usize,
    is_expected: fn(&Finding) -> bool,
) {
    let keys = 2 * processes;
    let operations =
        Workload { isolation, freshness, transactions: 100_000, processes, keys, seed: 0 }.run();
    let history = History::from_operations(&operations);
    bencher.bench_local(|| {
        let finding =
            list_append::check(&history, Consistency::StrictSerializable, Limits::default());
        assert!(is_expected(&finding), "{finding:?}");
    });
}
