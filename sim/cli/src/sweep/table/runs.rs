//! Runs each scenario and variant with each seed, in its own process.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_explore::FailedCheck;
use squall_explore::isolated::ChildOutcome;
use squall_record::Selection;
use squall_record::sweep::SweepVerdict;
use squall_record::{RunRecord, Summary};
use squall_sweep::{ChildRunResult, SweepScenario};
use squall_testbed::Testbed;

use super::cells::{FIRST, LONGEST};
use crate::exit::CommandExit;
use crate::parallel;
use crate::sweep::args::SweepArgs;

/// The client whose requests are counted by default, if it exists.
const CLIENT: &str = "transfers";

/// One scenario or variant, with the results of its runs.
pub(super) struct TableRow {
    pub(super) file: String,
    pub(super) scenario: String,
    pub(super) selection: Selection,
    pub(super) runs: Vec<TableRun>,
}

#[derive(Serialize)]
pub(super) struct TableRun {
    pub(super) seed: u64,
    pub(super) verdict: SweepVerdict,
    /// Names of the failed checks.
    pub(super) fails: Vec<String>,
    /// The invariants' metrics and the client's request counts.
    pub(super) metrics: BTreeMap<String, i64>,
    /// How the result differs from the scenario's `expected`, if it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) contradiction: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Measured {
    result: ChildRunResult,
    /// The client's request counts by outcome, and its maximum latency.
    counts: BTreeMap<String, i64>,
}

fn simulate(testbed: &Testbed, seed: u64, client: Option<&str>) -> Measured {
    let has_default = testbed.base().scenario.clients.iter().any(|one| one.name.value == CLIENT);
    let client = client.or(has_default.then_some(CLIENT));
    let mut counts = BTreeMap::new();
    let result =
        ChildRunResult::simulate_with(testbed, seed, |record| counts = measure(record, client));
    Measured { counts, result }
}

fn measure(record: &RunRecord, client: Option<&str>) -> BTreeMap<String, i64> {
    let mut counts: BTreeMap<String, i64> = FIRST.map(|name| (name.to_owned(), 0)).into();
    let of_client = |name: &str| client.is_none_or(|client| client == name);
    let samples = record.requests.iter();
    for sample in samples.filter(|sample| of_client(sample.client.as_str())) {
        // The outcome names are also the column names.
        for name in [FIRST[0].to_owned(), sample.classify().to_string()] {
            *counts.entry(name).or_default() += 1;
        }
        let longest = counts.entry(LONGEST.to_owned()).or_default();
        let ms = i64::try_from(sample.latency_us.div_ceil(1000)).unwrap_or(i64::MAX);
        *longest = ms.max(*longest);
    }
    counts
}

pub(super) fn run_all(
    args: &SweepArgs,
    scenarios: &[SweepScenario],
) -> Result<Vec<TableRow>, CommandExit> {
    let (mut rows, mut work) = (Vec::new(), Vec::new());
    for (index, SweepScenario { file, selection, testbed, .. }) in scenarios.iter().enumerate() {
        let default = testbed.default_seed();
        let seeds = args.seeds.map_or(default..=default, |seeds| seeds.range());
        work.extend(seeds.map(|seed| (index, seed)));
        rows.push(TableRow {
            file: file.clone(),
            scenario: super::title(Path::new(file))
                .filter(|title| !title.name.is_empty())
                .map_or_else(|| testbed.base().scenario.name.clone(), |title| title.name),
            selection: selection.clone(),
            runs: Vec::new(),
        });
    }
    let client = args.client.as_deref();
    let run_one = |&(index, seed): &(usize, u64)| simulate(&scenarios[index].testbed, seed, client);
    let ended =
        parallel::run_all(&work, parallel::jobs(args.jobs), args.limits(), run_one, |_| false)?;
    for ((index, seed), ended) in work.into_iter().zip(ended) {
        rows[index].runs.push(run(&scenarios[index].testbed, seed, ended));
    }
    Ok(rows)
}

fn run(testbed: &Testbed, seed: u64, ended: ChildOutcome<Measured>) -> TableRun {
    let scenario = &testbed.base().scenario;
    // If the scenario sets a seed, `expected` applies only to that seed.
    let is_declared = scenario.seed.is_none_or(|own| own == seed);
    let mut measures = BTreeMap::new();
    let ended = ended.map(|measured| {
        measures = measured.counts;
        measured.result
    });
    let outcome = squall_sweep::outcome(&scenario.name, "", seed, &ended, Duration::ZERO);
    let (fails, contradiction) = match &ended {
        ChildOutcome::Value(ChildRunResult::Completed(summary)) => {
            add_metrics(&mut measures, summary);
            let contradiction = is_declared.then(|| scenario.expected_mismatch(summary));
            let contradiction = contradiction.flatten();
            let fails = FailedCheck::from_summary(summary);
            (fails.iter().map(FailedCheck::to_string).collect(), contradiction)
        }
        _ => (Vec::new(), Some(format!("simulator error: {}", parallel::error_message(&outcome)))),
    };
    // A table shows the verdict that `squall run` prints.
    let verdict =
        if outcome.verdict.has_passed_checks() { SweepVerdict::Passed } else { outcome.verdict };
    TableRun { seed, verdict, fails, metrics: measures, contradiction }
}

/// Adds the invariants' metrics to `measures`. A metric whose name is already present with a
/// different value is prefixed with its invariant's name.
fn add_metrics(measures: &mut BTreeMap<String, i64>, summary: &Summary) {
    for invariant in &summary.invariants {
        for (name, value) in &invariant.metrics {
            let is_taken = measures.get(name).is_some_and(|other| other != value);
            let name = if is_taken { format!("{}.{name}", invariant.name) } else { name.clone() };
            measures.insert(name, *value);
        }
    }
}
