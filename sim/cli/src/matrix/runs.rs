//! Runs each scenario and variant with each seed, in its own process.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_explore::FailedCheck;
use squall_explore::isolated::{ChildLimits, ChildOutcome};
use squall_record::{RunRecord, Summary};
use squall_scenario::{ProgramRegistry, Scenario, file};
use squall_sweep::{ChildRunResult, SweepOutcome, SweepVerdict, label};
use squall_testbed::{OpenError, Selection, Testbed};

use super::args::MatrixArgs;
use super::cells::{FIRST, LONGEST};
use crate::excerpt::reject_project;
use crate::exit::{CommandExit, bad_input, reject_input};
use crate::{open, parallel, scenarios};

/// The client whose requests are counted by default, if it exists.
const CLIENT: &str = "transfers";

pub(super) struct Case {
    row: TableRow,
    testbed: Testbed,
}

/// One scenario or variant, with the results of its runs.
pub(super) struct TableRow {
    pub(super) file: PathBuf,
    pub(super) scenario: String,
    pub(super) variant: Option<String>,
    pub(super) runs: Vec<TableRun>,
}

impl TableRow {
    pub(super) fn label(&self) -> String {
        label(&self.file.display().to_string(), self.variant.as_deref())
    }

    pub(super) fn selection(&self) -> Selection {
        Selection::from_variant(self.variant.as_deref())
    }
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

/// Opens all scenarios and variants, and prints all their errors.
pub(super) fn open(
    args: &MatrixArgs,
    programs: &ProgramRegistry,
) -> Result<Vec<Case>, CommandExit> {
    let mut files = Vec::new();
    for path in &args.paths {
        if path.is_dir() {
            let found = scenarios::find_in(path).map_err(reject_input)?;
            files.extend(found.into_iter().map(|(path, _)| path));
        } else {
            files.push(path.clone())
        }
    }
    let (mut cases, mut is_good) = (Vec::new(), true);
    for path in files {
        // Read errors are reported below, when the base scenario is opened.
        let text = squall_container::limits::read_named_file(&path).unwrap_or_default();
        let title = file::title(&path.display().to_string().into(), &text);
        let (scenario, variants) =
            title.map_or_else(|_| Default::default(), |title| (title.name, title.variants));
        let base = (variants.is_empty() || args.base).then_some(None);
        for variant in base.into_iter().chain(variants.into_iter().map(Some)) {
            match open::simulated(&path, &Selection::from_variant(variant.as_deref()), programs) {
                Ok(testbed) => {
                    let row = TableRow {
                        file: path.clone(),
                        scenario: scenario.clone(),
                        variant,
                        runs: Vec::new(),
                    };
                    cases.push(Case { row, testbed });
                }
                Err(OpenError::Invalid(problems)) => {
                    reject_project(&path, programs)(problems);
                    is_good = false;
                }
                Err(error) => return Err(open::reject(&path, programs)(error)),
            }
        }
    }
    match (is_good, cases.is_empty()) {
        (true, false) => Ok(cases),
        (true, true) => {
            Err(bad_input("no scenario to run\n    help: `squall list DIR` shows what is found"))
        }
        (false, _) => Err(CommandExit::BadInput),
    }
}

#[derive(Serialize, Deserialize)]
struct Measured {
    result: ChildRunResult,
    /// The client's request counts by outcome, and its maximum latency.
    counts: BTreeMap<String, i64>,
}

impl Case {
    /// Returns the seeds to run, and whether the scenario's `expected` applies to each.
    fn seeds(&self, args: &MatrixArgs) -> Vec<(u64, bool)> {
        let own = self.testbed.base().scenario.seed;
        match args.seeds {
            Some(seeds) => {
                let speaks_of = |seed| own.is_none_or(|own| own == seed);
                seeds.range().map(|seed| (seed, speaks_of(seed))).collect()
            }
            None => vec![(self.testbed.default_seed(), true)],
        }
    }

    fn run(&self, seed: u64, client: Option<&str>) -> Measured {
        let mut counts = BTreeMap::new();
        let result = ChildRunResult::simulate_with(&self.testbed, seed, |record| {
            counts = measure(record, self.client(client))
        });
        Measured { counts, result }
    }

    /// Returns the client whose requests are counted, or `None` for all clients.
    fn client<'a>(&self, asked: Option<&'a str>) -> Option<&'a str> {
        let mut clients = self.testbed.base().scenario.clients.iter();
        let has_usual = clients.any(|client| client.name.value == CLIENT);
        asked.or(has_usual.then_some(CLIENT))
    }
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
    args: &MatrixArgs,
    mut cases: Vec<Case>,
) -> Result<Vec<TableRow>, CommandExit> {
    let work = cases.iter().enumerate().flat_map(|(number, case)| {
        let seeds = case.seeds(args).into_iter();
        seeds.map(move |(seed, is_declared)| (number, seed, is_declared))
    });
    let work: Vec<(usize, u64, bool)> = work.collect();
    let client = args.client.as_deref();
    let run_one = |(case, seed, _): &(usize, u64, bool)| cases[*case].run(*seed, client);
    let jobs = parallel::jobs(args.jobs);
    let limits = ChildLimits { real_time: args.run_timeout, ..ChildLimits::default() };
    let ended = parallel::run_all(&work, jobs, limits, run_one, |_| false)?;
    for ((number, seed, is_declared), ended) in work.into_iter().zip(ended) {
        let Case { row, testbed } = &mut cases[number];
        let run = run(&testbed.base().scenario, seed, is_declared, ended);
        row.runs.push(run);
    }
    Ok(cases.into_iter().map(|case| case.row).collect())
}

fn run(
    scenario: &Scenario,
    seed: u64,
    is_declared: bool,
    ended: ChildOutcome<Measured>,
) -> TableRun {
    let mut measures = BTreeMap::new();
    let ended = ended.map(|measured| {
        measures = measured.counts;
        measured.result
    });
    let outcome = SweepOutcome::new(&scenario.name, "", seed, &ended, Duration::ZERO);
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
    // A matrix shows the verdict that `squall run` prints.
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
