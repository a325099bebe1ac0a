//! Tries the saved findings before a sweep, and shrinks and saves the new ones after it.
//!
//! Out of scope: selecting the trials and deciding the status (`squall_sweep::finding`).

use std::path::{Path, PathBuf};

use squall_container::ProjectBoundary;
use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepOutcome, SweepSummary, TrackedFinding,
};
use squall_record::{Selection, Signature};
use squall_scenario::Scenario;
use squall_sweep::finding::{Finding, TrialTally};
use squall_sweep::{SweepGrid, SweepScenario};
use squall_view::output::FINDINGS;

use super::args::SweepArgs;
use crate::args::{FailureArg, SHRINK_RUNS, SHRINK_TIME, SelectedRun, ShrinkArgs};
use crate::context::Context;
use crate::exit::{CommandExit, bad_input, print_stderr, reject_input, stopped};
use crate::scenarios::{self, ResolvedFile};
use crate::{origin, shrink};

/// The limit of the trials that measure a failure rate, unless the sweep has more seeds.
const MEASURED_RUNS: u64 = 200;

/// The saved findings of a sweep's scenarios.
pub(super) struct SweepFindings {
    /// A finding has no trials if another shard runs them.
    saved: Vec<(Finding, Option<TrialTally>)>,
}

impl SweepFindings {
    /// Reads the findings and runs their trials: for each, at most as many as the sweep has seeds.
    /// `call_faults` has the scenario of each fault with `--each-call`.
    pub(super) fn try_saved(
        args: &SweepArgs,
        scenarios: &[SweepScenario],
        call_faults: &[SweepScenario],
        context: &Context,
    ) -> Result<Self, CommandExit> {
        let seeds = args.seeds_or_default();
        let is_first_shard = args.shard.run_range(&SweepGrid { scenarios: 1, seeds }).start == 0;
        let runs_min = if args.each_call.is_some() { MEASURED_RUNS } else { 0 };
        let executor = context.executor()?.with_share(0.5);
        let mut saved = Vec::new();
        for source in scenarios {
            let file = Path::new(&source.file);
            for (path, scenario) in read_all(file, context)? {
                let source = Finding::measured_with(&scenario, call_faults).unwrap_or(source);
                let finding =
                    Finding::new(path, &scenario, source).map_err(context.reject(file))?;
                let Some(finding) = finding else { continue };
                let trials = is_first_shard.then(|| {
                    print_stderr(format_args!("trying {}", finding.path.display()));
                    finding.verify(&executor, seed_count(args).max(runs_min)).map_err(stopped)
                });
                saved.push((finding, trials.transpose()?));
            }
        }
        Ok(Self { saved })
    }

    /// Returns the first failed trial of each finding, unless `allow_failure` covers it.
    pub(super) fn failures(&self) -> impl Iterator<Item = &SweepOutcome> {
        let all = self.saved.iter().filter_map(|(_, it)| it.as_ref()?.first_failure.as_ref());
        all.filter(|outcome| outcome.allow_failure.is_none())
    }

    /// Returns the scenarios of the trials that have shifted steps.
    pub(super) fn shifted_scenarios(&self) -> impl Iterator<Item = &SweepScenario> {
        self.saved.iter().filter_map(|(finding, _)| finding.shifted.as_ref())
    }

    /// Returns the status of each saved finding, and of the new failures if there is a saved finding
    /// or `--shrink` will save them.
    pub(super) fn statuses(&self, args: &SweepArgs, summary: &SweepSummary) -> Vec<TrackedFinding> {
        let (mut all, no_trials) = (Vec::new(), TrialTally::default());
        for (finding, trials) in &self.saved {
            let status = finding.status(trials.as_ref().unwrap_or(&no_trials), summary);
            // A shard without trials reports only evidence against a fix.
            if trials.is_some()
                || status.status == FindingStatus::Ongoing
                || finding.changed_signature(&no_trials, summary).is_some()
            {
                all.push(status);
            }
        }
        if args.shrink || !self.saved.is_empty() {
            let new = summary.failures.iter().filter(|failure| self.find(failure).is_none());
            all.extend(new.filter_map(|failure| unsaved(failure, summary)));
        }
        all.sort_by_key(|finding| finding.status);
        all
    }

    /// Saves the new failures, and replaces the findings that still fail but have no valid failure
    /// rate. Returns the updated findings of `summary`.
    pub(super) fn save(
        &self,
        args: &SweepArgs,
        summary: &SweepSummary,
        context: &Context,
    ) -> Vec<TrackedFinding> {
        let mut all = summary.findings.clone();
        for failure in &summary.failures {
            let old = self.find(failure);
            if old.is_some_and(|old| old.runs_to_verify().is_some()) {
                continue;
            }
            match save(args, failure, old.map(|old| old.path.clone()), summary, context) {
                Ok(Some(finding)) => {
                    // With `*` in a signature, other findings can match too.
                    let matching = all.iter_mut().filter(|tracked| tracked.is(failure));
                    let tracked =
                        matching.min_by_key(|tracked| tracked.signature != finding.saved.signature);
                    if let Some(tracked) = tracked {
                        let saved = finding.status(&TrialTally::default(), summary);
                        *tracked = TrackedFinding { status: tracked.status, ..saved };
                    }
                }
                Err(shrink::INTERRUPTED) => break,
                // Errors have been printed, and do not change the verdict.
                Ok(None) | Err(_) => {}
            }
        }
        all
    }

    fn find(&self, failure: &DistinctFailure) -> Option<&Finding> {
        self.saved.iter().map(|(finding, _)| finding).find(|finding| finding.is(failure))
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
    failure: &DistinctFailure,
    path: Option<PathBuf>,
    summary: &SweepSummary,
    context: &Context,
) -> Result<Option<Finding>, CommandExit> {
    let file = Path::new(&failure.file);
    let path = match (path, &failure.signature) {
        (Some(path), _) => path,
        (None, Some(signature)) => new_path(file, signature)?,
        (None, None) => {
            let name = origin::file_stem(&failure.scenario, failure.selection.variant.as_deref());
            file.with_file_name(format!("{name}-seed-{}-shrunk.yaml", failure.first_seed))
        }
    };
    let shrinking = ShrinkArgs {
        run: SelectedRun {
            file: ResolvedFile { path: file.to_owned(), note: None },
            // The result of a cluster's worker has only the masked examples.
            selection: Selection {
                requests: args.selection.requests.clone(),
                ..failure.selection.clone()
            },
            seed: Some(failure.first_seed),
            expected: None,
        },
        output: Some(path),
        max_runs: SHRINK_RUNS,
        execution: args.execution,
        failure: FailureArg { failure: failure.signature.as_ref().map(Signature::to_string) },
    };
    print_stderr(format_args!("shrinking: {}", failure.name));
    let executor = context.executor()?;
    let shrunk = shrink::minimize(&shrinking, context, &executor.within(SHRINK_TIME))?;
    let Ok(saved) = shrunk else { return Ok(None) };
    let runs_max = seed_count(args).max(MEASURED_RUNS);
    saved.measure(&executor.within(SHRINK_TIME), runs_max, &summary.failures, context)
}

fn seed_count(args: &SweepArgs) -> u64 {
    u64::try_from(args.seeds_or_default().count()).unwrap_or(u64::MAX)
}

/// Creates the findings directory of a scenario file. The error is a message for the user.
pub(crate) fn directory(file: &Path) -> Result<PathBuf, String> {
    let directory = file.with_file_name(FINDINGS);
    ProjectBoundary::check_output(&directory)
        .and_then(|()| std::fs::create_dir_all(&directory).map_err(|error| error.to_string()))
        .map_err(|why| format!("{}: cannot create the directory: {why}", directory.display()))?;
    Ok(directory)
}

/// Returns an unused path in the findings directory of a scenario file.
fn new_path(file: &Path, signature: &Signature) -> Result<PathBuf, CommandExit> {
    let (directory, name) = (directory(file).map_err(bad_input)?, signature.short_name());
    // Several scenarios can have the same signature.
    let (mut path, mut number) = (directory.join(format!("{name}.yaml")), 1);
    while path.exists() {
        number += 1;
        path = directory.join(format!("{name}-{number}.yaml"));
    }
    Ok(path)
}

/// Returns `None` for a failure without a signature.
fn unsaved(failure: &DistinctFailure, summary: &SweepSummary) -> Option<TrackedFinding> {
    let scenario = failure.label();
    Some(TrackedFinding {
        status: FindingStatus::New,
        now: FailureCounts { failed: failure.runs, runs: summary.runs_of(&scenario) },
        scenario,
        signature: failure.signature.as_ref()?.to_string(),
        before: FailureCounts::default(),
        file: None,
        faults: Vec::new(),
        reason: None,
    })
}
