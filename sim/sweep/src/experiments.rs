//! Runs the experiments of a scenario, and turns their failures into findings.
//!
//! | module | contents |
//! |---|---|
//! | `schedule` | divides the experiments into series |
//! | `search` | decides which runs to execute |
//! | `runs` | executes them in a pool |
//! | `real` | executes one on Docker or Kubernetes |
//! | `findings` | tries the saved findings, and saves the new ones |

mod findings;
mod real;
mod runs;
mod schedule;
mod search;

use std::path::Path;

use squall_record::sweep::{FailureCounts, FindingStatus};
use squall_record::{Experiment, ExperimentSet, Invocation, Replay, RunRecord, Selection, Verdict};
use squall_testbed::{PlannedRun, PlatformError, RealPlatform};

use crate::{Executor, Stop, SweepScenario};
use runs::PooledRuns;
pub use schedule::Schedule;
use search::{Job, Search};

#[derive(Clone, Copy)]
pub struct ExperimentSettings<'a> {
    pub seed: u64,
    /// Whether the search continues after a failure.
    pub keeps_going: bool,
    /// Whether the records include the headers and bodies of requests.
    pub records_exchanges: bool,
    /// Selects the requests to trace in the first failed run.
    pub traced_requests: fn(&RunRecord) -> Vec<usize>,
    /// The start of the replay commands.
    pub invocation: &'a Invocation,
    /// Replaces the simulation. It has one run at a time, in this process.
    pub platform: Option<&'a RealPlatform>,
    /// Adds the programs of a Rust test to a run, in the process that executes it.
    pub prepare: &'a dyn Fn(&mut PlannedRun),
    /// Adds the results of a Rust test's checks to a record.
    pub check: &'a (dyn Fn(RunRecord) -> RunRecord + Sync),
    /// False if a scenario file cannot express the runs.
    pub saves_findings: bool,
}

impl<'a> ExperimentSettings<'a> {
    /// Returns the settings to simulate the experiments until one fails.
    pub fn new(seed: u64, invocation: &'a Invocation) -> Self {
        Self {
            seed,
            keeps_going: false,
            records_exchanges: false,
            traced_requests: |_| Vec::new(),
            invocation,
            platform: None,
            prepare: &|_| (),
            check: &|record| record,
            saves_findings: true,
        }
    }

    /// Returns the command that repeats a run on the same platform.
    fn replay(&self, file: impl AsRef<Path>, selection: &Selection, seed: Option<u64>) -> Replay {
        let run_options = self.platform.map(RealPlatform::options).unwrap_or_default();
        Replay { run_options, ..self.invocation.replay(file, selection, seed) }
    }
}

#[derive(Debug)]
pub struct ExperimentResults {
    pub set: ExperimentSet,
    /// The run of each finding that occurred, and the shortest command that repeats it.
    pub findings: Vec<(RunRecord, Replay)>,
    /// The series, those that did not pass first.
    pub series: Vec<RunRecord>,
    /// The runs that have no result, because Squall failed.
    pub errors: Vec<(Replay, String)>,
    pub stop: Option<Stop>,
    /// The reason for `stop` on a real platform.
    pub platform_error: Option<PlatformError>,
}

/// Runs the experiments of `source`. `on_result` gets each result in order, and whether an earlier one has
/// failed in the same way.
pub fn run(
    executor: &Executor,
    source: &SweepScenario,
    mut settings: ExperimentSettings<'_>,
    on_result: &mut dyn FnMut(&Experiment, bool),
) -> ExperimentResults {
    let scenario = &source.testbed.base().scenario;
    let schedule = Schedule::new(source, settings.platform.is_none());

    let mut runs = PooledRuns::new(executor, source, &schedule, settings, on_result);
    let mut search = Search::default();
    let mut saved = findings::untried(source);
    let stop = (search.run(&mut runs, &schedule, settings.seed, settings.keeps_going))
        .and_then(|()| findings::try_saved(&mut runs, &mut search, &mut saved))
        .err();
    let (mut experiments, errors, platform_error) = runs.finish();

    let mut findings = Vec::new();
    let mut rows = Vec::new();
    for failure in search.failures {
        let (record, replay, row) =
            findings::save(executor, source, settings, failure, stop.is_none());
        saved.retain(|other| other.file != row.file);
        rows.push(row);

        // A failure in the final checks is attributed to the experiment that reproduced it.
        if let [alone] = &record.summary.experiments[..] {
            // The member of a group that has passed has no result of its own yet.
            if experiments.iter().all(|it| it.name != alone.name) {
                experiments.push(alone.clone());
            }
            if let Some(result) = experiments.iter_mut().find(|it| it.name == alone.name) {
                (result.verdict, result.reason) = (Verdict::Failed, record.summary.reason());
            }
        }
        findings.push((record, replay));
        // Only the first finding is in the reports.
        settings.traced_requests = |_| Vec::new();
    }

    let mut series = Vec::from_iter(search.series.into_iter().map(|run| run.record));
    // A series that has passed and ended early would be inconclusive in a replay.
    series.sort_by_key(|RunRecord { summary, origin, .. }| {
        let planned = origin.replay.as_ref().map_or(0, |it| it.selection.experiments.len());
        let has_passed = summary.verdict == Verdict::Passed;
        (has_passed, has_passed && summary.experiments.len() < planned)
    });
    // The results of members replace that of their group.
    let ended = Vec::from_iter(experiments.iter().map(|it| it.name.clone()));
    let is_replaced = |name: &str| {
        schedule.group(name).is_some_and(|it| it.members.iter().all(|it| ended.contains(it)))
    };
    experiments.retain(|it| schedule.names.contains(&it.name) && !is_replaced(&it.name));
    let not_run = schedule.remaining(experiments.iter());

    let is_complete = stop.is_none() && errors.is_empty() && not_run.is_empty();
    let verdict = match series.first().map(|record| record.summary.verdict) {
        _ if !findings.is_empty() => Verdict::Failed,
        Some(Verdict::Passed) if is_complete => Verdict::Passed,
        _ => Verdict::Inconclusive,
    };
    for row in saved.iter_mut().filter(|row| row.status == FindingStatus::Known) {
        let mut accepted =
            series.iter().flat_map(|it| it.summary.accepted.iter().chain(&it.summary.exceeded));
        let has_occurred = accepted.any(|it| Some(&it.file) == row.file.as_ref());
        row.now = FailureCounts { failed: has_occurred.into(), runs: 1 };
    }

    let mut set = ExperimentSet {
        scenario: scenario.name.clone(),
        seed: settings.seed,
        verdict,
        experiments,
        not_run,
        findings: [rows, saved].concat(),
        ..ExperimentSet::default()
    };
    for summary in series.iter().map(|record| &record.summary) {
        set.scope.extend(&summary.scope);
        add_new(&mut set.verdict_notes, summary.verdict_notes());
        add_new(&mut set.nondeterminism, summary.nondeterminism.clone());
    }
    for (name, seed) in search.failed_groups.into_iter().filter(|_| verdict == Verdict::Passed) {
        let note = format!("`{name}` fails, but each of its faults passes alone");
        let replay = Job::Series(vec![name], seed).replay(source, settings).command("run");
        set.verdict_notes.extend([note, format!("  {replay}")]);
    }
    set.scope.verified.take_if(|_| verdict != Verdict::Passed);
    ExperimentResults { set, findings, series, errors, stop, platform_error }
}

fn add_new(all: &mut Vec<String>, mut more: Vec<String>) {
    more.retain(|text| !all.contains(text));
    all.append(&mut more);
}
