//! Tries the saved findings before a sweep, and shrinks and saves the new ones after it.
//!
//! Out of scope: the trials and the status (`squall_sweep::finding`).

use std::path::Path;

use squall_finding::Destination;
use squall_record::Signature;
use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepOutcome, SweepSummary, SweepVerdict,
    TrackedFinding,
};
use squall_sweep::finding::{Finding, TrialTally};
use squall_sweep::{Executor, SweepGrid, SweepScenario};

use super::args::SweepArgs;
use crate::args::{FailureArg, SHRINK_RUNS, SHRINK_TIME};
use crate::context::Context;
use crate::exit::{CommandExit, print_stderr, reject_input, stopped};
use crate::origin;
use crate::shrink::{self, Shrink, Shrunk};

/// The limit of the trials that measure a failure rate, unless the sweep has more seeds.
const MEASURED_RUNS: u64 = 200;

/// The saved findings of a sweep's scenarios. A finding has no trials if it is accepted, or if another
/// shard runs them.
pub(super) struct SweepFindings(Vec<(Finding, Option<TrialTally>)>);

impl SweepFindings {
    /// Runs the trials of the findings, for at most half of the remaining time. Each has at most as many
    /// as the sweep has seeds. `call_faults` has the scenario of each fault with `--each-call`.
    pub(super) fn try_saved(
        args: &SweepArgs,
        scenarios: &[SweepScenario],
        call_faults: &[SweepScenario],
        context: &Context,
    ) -> Result<Self, CommandExit> {
        let mut saved = Vec::new();
        for source in scenarios {
            for file in source.testbed.findings() {
                let finding = Finding::new(file.clone(), source, call_faults);
                saved.push((finding.map_err(context.reject(Path::new(&source.file)))?, None));
            }
        }

        let grid = SweepGrid { scenarios: 1, seeds: args.seeds_or_default() };
        let is_first_shard = args.shard.run_range(&grid).start == 0;
        let runs_max = if args.each_call.is_some() { MEASURED_RUNS } else { seed_count(args) };
        let executor = context.executor()?.with_share(0.5);
        for (finding, trials) in &mut saved {
            if is_first_shard && finding.file.saved.accepted.is_none() {
                print_stderr(format_args!("trying {}", finding.file.path.display()));
                *trials = Some(finding.verify(&executor, runs_max).map_err(stopped)?);
            }
        }
        Ok(Self(saved))
    }

    /// Returns the first failed trial of each finding, unless `allow_failure` covers it.
    pub(super) fn failures(&self) -> impl Iterator<Item = &SweepOutcome> {
        let all = self.0.iter().filter_map(|(_, it)| it.as_ref()?.first_failure.as_ref());
        all.filter(|outcome| outcome.allow_failure.is_none())
    }

    /// Returns the scenarios of the trials.
    pub(super) fn scenarios(&self) -> impl Iterator<Item = &SweepScenario> {
        self.0.iter().flat_map(|(finding, _)| finding.scenarios())
    }

    /// Returns the status of each saved finding, and of the new failures if there is a saved finding
    /// or `--shrink` will save them.
    pub(super) fn statuses(&self, args: &SweepArgs, summary: &SweepSummary) -> Vec<TrackedFinding> {
        let mut all = Vec::new();
        let no_trials = TrialTally::default();
        for (finding, trials) in &self.0 {
            let failure = summary.failures.iter().find(|it| finding.is(it));
            let row = finding.status(trials.as_ref().unwrap_or(&no_trials), summary, failure);
            // A shard without trials reports only evidence against a fix.
            if trials.is_some()
                || row.status < FindingStatus::Unseen
                || finding.changed_signature(&no_trials, summary).is_some()
            {
                all.push(row);
            }
        }

        if args.shrink || !self.0.is_empty() {
            let new = summary.failures.iter().filter(|it| self.matching(it).next().is_none());
            all.extend(new.filter_map(|failure| unsaved(failure, summary)));
        }
        all.sort_by_key(|finding| finding.status);
        all
    }

    /// Saves the new failures, and measures the findings that still fail but lack a valid failure rate.
    /// Returns the updated findings of `summary`.
    pub(super) fn save(
        &self,
        (args, context): (&SweepArgs, &Context),
        scenarios: &[&SweepScenario],
        summary: &SweepSummary,
    ) -> Vec<TrackedFinding> {
        let mut rows = summary.findings.clone();
        let Ok(executor) = context.executor() else { return rows };

        for (index, failure) in summary.failures.iter().enumerate() {
            let executor = executor.with_share(1.0 / (summary.failures.len() - index) as f64);
            let mut findings = Vec::from_iter(self.matching(failure).cloned());
            let mut save = || {
                if findings.is_empty() {
                    let Some((finding, is_own)) =
                        shrink_failure(failure, scenarios, context, &executor)?
                    else {
                        return Ok(());
                    };
                    findings.push(finding);
                    if !is_own {
                        return Ok(());
                    }
                }
                let executor = executor.within(SHRINK_TIME);
                let runs_max = seed_count(args);
                findings.iter_mut().filter(|it| it.needs_rate()).try_for_each(|finding| {
                    shrink::measure(
                        finding,
                        &executor,
                        runs_max.max(MEASURED_RUNS),
                        &summary.failures,
                    )
                })
            };
            // Errors have been printed, and do not change the verdict.
            let _: Result<(), CommandExit> = save();

            for finding in findings {
                let saved = finding.status(&TrialTally::default(), summary, Some(failure));
                let is_own = |row: &&mut TrackedFinding| {
                    row.file == saved.file
                        || (row.file.is_none() && row.signature.preserves(&saved.signature))
                };
                if let Some(row) = rows.iter_mut().filter(|row| row.is(failure)).find(is_own) {
                    (row.file, row.faults, row.before) = (saved.file, saved.faults, saved.before);
                }
            }
            if executor.is_interrupted() {
                break;
            }
        }
        rows
    }

    fn matching(&self, failure: &DistinctFailure) -> impl Iterator<Item = &Finding> {
        self.0.iter().map(|(finding, _)| finding).filter(|finding| finding.is(failure))
    }
}

/// Shrinks a failure and saves it in a new file, in at most half of the remaining time. Returns `None` if
/// it is not a finding, and otherwise also whether this command has saved it, and not a concurrent one.
fn shrink_failure(
    failure: &DistinctFailure,
    scenarios: &[&SweepScenario],
    context: &Context,
    executor: &Executor,
) -> Result<Option<(Finding, bool)>, CommandExit> {
    let is_source =
        |it: &&&SweepScenario| (&it.file, &it.selection) == (&failure.file, &failure.selection);
    let source = scenarios.iter().find(is_source);
    let Some(source) = source.filter(|_| failure.verdict != SweepVerdict::Inconclusive) else {
        return Ok(None);
    };

    let stem = origin::file_stem(&failure.scenario, failure.selection.variant.as_deref());
    let destination = match &failure.signature {
        Some(signature) => Destination::New(signature.short_name()),
        None => Destination::NextToSource(format!("{stem}-seed-{}-shrunk", failure.first_seed)),
    };
    print_stderr(format_args!("shrinking: {}", failure.name));
    let shrink = Shrink {
        context,
        source,
        run: source.testbed.plan(Some(failure.first_seed)).map_err(reject_input)?,
        failure: &FailureArg { failure: failure.signature.as_ref().map(Signature::to_string) },
        expected: None,
        destination,
        runs_max: SHRINK_RUNS,
    };

    let shrunk = shrink.run(&executor.with_share(0.5).within(SHRINK_TIME))?;
    let (file, is_own) = match shrunk {
        Shrunk::Saved(Some(file), _) => (file, true),
        Shrunk::Duplicate(file) => (file, false),
        Shrunk::Saved(None, _) | Shrunk::Nothing(_) => return Ok(None),
    };
    let finding =
        Finding::new(*file, source, &[]).map_err(context.reject(Path::new(&source.file)))?;
    Ok(Some((finding, is_own)))
}

fn seed_count(args: &SweepArgs) -> u64 {
    u64::try_from(args.seeds_or_default().count()).unwrap_or(u64::MAX)
}

/// Returns `None` for a failure without a signature.
fn unsaved(failure: &DistinctFailure, summary: &SweepSummary) -> Option<TrackedFinding> {
    let scenario = failure.label();
    let now = FailureCounts { failed: failure.runs, runs: summary.runs_of(&scenario) };
    Some(TrackedFinding::new(scenario, failure.signature.clone()?, now))
}
