//! Tries the saved findings before a sweep, and shrinks and saves the new ones after it.
//!
//! Out of scope: selecting the trials and deciding the status (`squall_sweep::finding`).

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use squall_container::ProjectBoundary;
use squall_explore::isolated::ChildOutcome;
use squall_record::Signature;
use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepOutcome, SweepSummary, TrackedFinding,
};
use squall_scenario::Scenario;
use squall_scenario::file::SavedFinding;
use squall_scenario::file::write::write;
use squall_sweep::finding::{Finding, TrialRun, TrialTally};
use squall_sweep::{SweepGrid, SweepScenario};
use squall_view::output::FINDINGS;

use super::args::SweepArgs;
use crate::args::{FailureArg, SHRINK_RUNS, SHRINK_TIME, SelectedRun, ShrinkArgs};
use crate::context::Context;
use crate::exit::{CommandExit, bad_input, print_stderr, reject_input};
use crate::parallel::{self, BatchProgress};
use crate::scenarios::{self, ResolvedFile};
use crate::{files, origin, shrink};

/// A failure rate is measured until this many trials have failed, or for [`MEASURED_RUNS_MAX`].
const MEASURED_FAILURES: u32 = 10;
const MEASURED_RUNS_MAX: usize = 200;

/// Trials run in batches, so that their number does not depend on `--jobs`.
const BATCH_RUNS_MIN: u64 = 10;

/// The saved findings of a sweep's scenarios.
pub(super) struct SweepFindings {
    saved: Vec<SavedFile>,
    /// The part of `--max-time` that is left for the sweep.
    pub(super) time_left: Option<Duration>,
}

struct SavedFile {
    path: PathBuf,
    scenario: Scenario,
    /// The index of the swept scenario.
    source: usize,
    /// `None` if another shard runs the trials.
    trials: Option<TrialTally>,
}

impl SweepFindings {
    /// Reads the findings and runs their trials: for each, at most as many as the sweep has seeds.
    pub(super) fn try_saved(
        args: &SweepArgs,
        scenarios: &[SweepScenario],
        context: &Context,
    ) -> Result<Self, CommandExit> {
        let (start, seeds) = (Instant::now(), args.seeds_or_default());
        let is_first_shard = args.shard.run_range(&SweepGrid { scenarios: 1, seeds }).start == 0;
        let runs_max = usize::try_from(seeds.count()).unwrap_or(usize::MAX);
        let deadline = args.max_time.and_then(|time| start.checked_add(time / 2));
        let mut saved = Vec::new();
        for (source, swept) in scenarios.iter().enumerate() {
            for (path, scenario) in read_all(Path::new(&swept.file), context)? {
                let Some(finding) = Finding::new(path.clone(), &scenario, swept) else { continue };
                let needed = finding.runs_to_verify().unwrap_or(0);
                let is_done = |it: &TrialTally| it.failed > 0 || u64::from(it.passed) >= needed;
                let seeds = finding.seed.into_iter().chain(finding.seeds()).take(runs_max);
                let trials = is_first_shard.then(|| {
                    print_stderr(format_args!("trying {}", path.display()));
                    run_trials(args, &finding, seeds, deadline, true, is_done)
                });
                let trials = trials.transpose()?;
                saved.push(SavedFile { path, scenario, source, trials });
            }
        }
        let spent = if saved.is_empty() { Duration::ZERO } else { start.elapsed() };
        Ok(Self { saved, time_left: args.max_time.map(|time| time - spent.min(time / 2)) })
    }

    /// Returns the first failed trial of each finding, unless `allow_failure` covers it.
    pub(super) fn failures(&self) -> impl Iterator<Item = &SweepOutcome> {
        let all = self.saved.iter().filter_map(|it| it.trials.as_ref()?.first_failure.as_ref());
        all.filter(|outcome| outcome.allow_failure.is_none())
    }

    /// Returns the status of each finding. If `saves` is true, first saves the new ones, and replaces
    /// those that still fail but have no valid failure rate.
    pub(super) fn update(
        &self,
        args: &SweepArgs,
        scenarios: &[SweepScenario],
        summary: &SweepSummary,
        mut saves: bool,
        context: &Context,
    ) -> Vec<TrackedFinding> {
        let (mut all, mut known, no_trials) = (Vec::new(), Vec::new(), TrialTally::default());
        for SavedFile { path, scenario, source, trials } in &self.saved {
            let Some(finding) = Finding::new(path.clone(), scenario, &scenarios[*source]) else {
                continue;
            };
            let status = finding.status(trials.as_ref().unwrap_or(&no_trials), summary);
            if trials.is_some() || status.status == FindingStatus::Ongoing {
                all.push(status);
            }
            known.push(finding);
        }
        for failure in &summary.failures {
            let label = failure.label();
            let Some(source) = scenarios.iter().find(|it| it.label() == label) else { continue };
            let old = known.iter().find(|finding| finding.is(failure));
            let mut new = None;
            if saves && old.is_none_or(|it| it.is_stale() || it.runs_to_verify().is_none()) {
                let path = old.map(|finding| finding.path.clone());
                // Errors have been printed, and do not change the verdict.
                let result = save(args, source, failure, path, summary, context);
                saves = !matches!(result, Err(shrink::INTERRUPTED));
                new = result.ok().flatten();
            }
            let is_listed = old.is_none() && (args.shrink || !known.is_empty());
            if let Some(signature) = failure.signature.as_ref().filter(|_| is_listed) {
                let finding = new.unwrap_or_else(|| unsaved(failure, signature, summary));
                all.push(TrackedFinding { status: FindingStatus::New, ..finding });
            }
        }
        all.sort_by_key(|finding| finding.status);
        all
    }
}

/// Reads the findings next to a scenario file. Prints any error.
fn read_all(file: &Path, context: &Context) -> Result<Vec<(PathBuf, Scenario)>, CommandExit> {
    let (directory, mut all) = (file.with_file_name(FINDINGS), Vec::new());
    if !directory.is_dir() {
        return Ok(all);
    }
    for (path, _) in scenarios::find_in(&directory).map_err(reject_input)? {
        let scenario = context.programs.open_scenario(&path, None).map_err(reject_input)?;
        let source = scenario.finding.as_ref().map(|it| file.with_file_name(&it.source));
        if source.is_none_or(|source| source != file && !source.exists()) {
            let path = path.display();
            print_stderr(format_args!(
                "warning: {path} is not tried, because `finding.source` does not name an existing file"
            ));
        }
        all.push((path, scenario));
    }
    Ok(all)
}

/// Shrinks a failure and saves it, by default in a new file. A simulator error has no signature, so
/// it is saved next to its scenario and is not a finding.
fn save(
    args: &SweepArgs,
    source: &SweepScenario,
    failure: &DistinctFailure,
    path: Option<PathBuf>,
    summary: &SweepSummary,
    context: &Context,
) -> Result<Option<TrackedFinding>, CommandExit> {
    let file = Path::new(&source.file);
    let Some(signature) = &failure.signature else {
        let name = origin::file_stem(&failure.scenario, failure.selection.variant.as_deref());
        let path = file.with_file_name(format!("{name}-seed-{}-shrunk.yaml", failure.first_seed));
        return shrink_to(args, failure, path, None, context).map(|()| None);
    };
    let path = path.map_or_else(|| new_path(file, signature), Ok)?;
    shrink_to(args, failure, path.clone(), Some(Finding::unmeasured(source, signature)), context)?;
    // There is no file if the failure did not recur.
    let Ok(text) = std::fs::read_to_string(&path) else { return Ok(None) };
    let mut scenario = context.programs.open_scenario(&path, None).map_err(reject_input)?;
    let Some(mut finding) = Finding::new(path.clone(), &scenario, source) else { return Ok(None) };

    print_stderr("measuring the failure rate");
    let (seeds, deadline) =
        (finding.seeds().take(MEASURED_RUNS_MAX), Instant::now().checked_add(SHRINK_TIME));
    let is_done = |trials: &TrialTally| trials.failed >= MEASURED_FAILURES;
    let trials = run_trials(args, &finding, seeds, deadline, false, is_done)?;
    finding.set_rate(&trials, summary);
    scenario.finding = Some(finding.saved.clone());
    let header = Vec::from_iter(text.lines().map_while(|line| line.strip_prefix("# ")));
    let text = write(&scenario, &header.join("\n"));
    files::write(&path, |out| std::io::Write::write_all(out, text.as_bytes()))?;
    Ok(Some(finding.status(&trials, summary)))
}

fn shrink_to(
    args: &SweepArgs,
    failure: &DistinctFailure,
    path: PathBuf,
    finding: Option<SavedFinding>,
    context: &Context,
) -> Result<(), CommandExit> {
    let args = ShrinkArgs {
        run: SelectedRun {
            file: ResolvedFile { path: PathBuf::from(&failure.file), note: None },
            selection: failure.selection.clone(),
            seed: Some(failure.first_seed),
            expected: None,
        },
        output: Some(path),
        max_runs: SHRINK_RUNS,
        max_time: SHRINK_TIME,
        jobs: args.jobs,
        run_timeout: args.run_timeout,
        failure: FailureArg { failure: failure.signature.as_ref().map(Signature::to_string) },
        finding: finding.map(Box::new),
    };
    print_stderr(format_args!("shrinking: {}", failure.name));
    // It prints its own result.
    shrink::shrink(&args, context).map(drop)
}

/// Creates the findings directory of a scenario file, and returns an unused path in it.
fn new_path(file: &Path, signature: &Signature) -> Result<PathBuf, CommandExit> {
    let (directory, name) = (file.with_file_name(FINDINGS), signature.short_name());
    ProjectBoundary::check_output(&directory)
        .and_then(|()| std::fs::create_dir_all(&directory).map_err(|error| error.to_string()))
        .map_err(|why| {
            bad_input(format_args!("{}: cannot create the directory: {why}", directory.display()))
        })?;
    // Several scenarios can have the same signature.
    let (mut path, mut number) = (directory.join(format!("{name}.yaml")), 1);
    while path.exists() {
        number += 1;
        path = directory.join(format!("{name}-{number}.yaml"));
    }
    Ok(path)
}

/// Runs batches of trials until `is_done` returns true, the seeds end or the deadline has passed.
fn run_trials(
    args: &SweepArgs,
    finding: &Finding<'_>,
    mut seeds: impl Iterator<Item = u64>,
    deadline: Option<Instant>,
    stops_at_failure: bool,
    is_done: impl Fn(&TrialTally) -> bool,
) -> Result<TrialTally, CommandExit> {
    let needed = finding.runs_to_verify();
    let mut progress = BatchProgress::new(needed.unwrap_or(MEASURED_RUNS_MAX as u64));
    let (jobs, mut trials) = (parallel::jobs(args.jobs), TrialTally::default());
    let run = |seed: &u64| TrialRun::simulate(finding, *seed);
    let is_late = || deadline.is_some_and(|end| Instant::now() >= end);
    let is_failure = |ended: &ChildOutcome<TrialRun>| {
        stops_at_failure && matches!(ended, ChildOutcome::Value(run) if run.has_failure(finding))
    };
    let is_last = |ended: &ChildOutcome<TrialRun>| is_failure(ended) || is_late();
    loop {
        let missing = needed.map(|needed| needed.saturating_sub(trials.passed.into()));
        let size = missing.unwrap_or(trials.runs.into()).max(BATCH_RUNS_MIN) as usize;
        let batch = Vec::from_iter(seeds.by_ref().take(size));
        let all = parallel::run_batch(&mut progress, &batch, jobs, args.limits(), run, is_last)?;
        // Later runs may have ended before the first failure.
        let count = all.iter().position(is_failure).map_or(all.len(), |index| index + 1);
        all.into_iter().take(count).for_each(|ended| trials.add(finding, ended));
        if batch.len() < size || is_late() || is_done(&trials) {
            progress.clear();
            return Ok(trials);
        }
    }
}

fn unsaved(
    failure: &DistinctFailure,
    signature: &Signature,
    summary: &SweepSummary,
) -> TrackedFinding {
    let scenario = failure.label();
    TrackedFinding {
        status: FindingStatus::New,
        now: FailureCounts { failed: failure.runs, runs: summary.runs_of(&scenario) },
        scenario,
        signature: signature.to_string(),
        before: FailureCounts::default(),
        file: None,
        faults: Vec::new(),
        reason: None,
    }
}
