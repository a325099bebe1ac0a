//! Decides which runs execute the experiments of a scenario.
//!
//! A system is expensive to start, so several experiments run in *series* after one start. An
//! experiment that does not pass ends its series, and the rest continue after a new start. When all have
//! ended, each distinct failure is repeated with one experiment, and its values are traced.
//!
//! The series depend only on the list of experiments. The results therefore depend neither on the number
//! of jobs nor on the order in which runs end.

use std::collections::VecDeque;

use squall_record::{Experiment, RunRecord, Signature, Verdict};

use super::cause::FailureCause;

/// Maximum number of experiments in a series. Its start and its quiet period cost about as much as four of them.
const SERIES_MAX: usize = 16;

/// The number of series among which the first experiments are distributed, then the next ones, and so on.
const SERIES_PER_GROUP: usize = 2;

/// Selects a run of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunSelection {
    pub experiments: Vec<String>,
    pub seed: u64,
}

#[derive(Clone, Debug)]
pub struct ExperimentRun {
    pub selection: RunSelection,
    pub record: RunRecord,
}

#[derive(Debug)]
pub struct ExperimentResults {
    pub verdict: Verdict,
    pub is_interrupted: bool,
    /// The experiments that ran, in the order of the scenario.
    pub experiments: Vec<Experiment>,
    /// One failed run for each distinct cause. It has one experiment, unless none fails alone.
    pub findings: Vec<ExperimentRun>,
    /// The series, those that did not pass first.
    pub series: Vec<ExperimentRun>,
    /// The runs that have no result, because Squall failed.
    pub errors: Vec<(RunSelection, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Job {
    Series(RunSelection),
    /// Tries to reproduce the finding with this index.
    Reproduce(usize, RunSelection),
    /// Traces the values of the finding with this index.
    Trace(usize, RunSelection),
}

pub(super) struct Schedule {
    names: Vec<String>,
    queue: VecDeque<Job>,
    experiments: Vec<Experiment>,
    series: Vec<ExperimentRun>,
    /// `None` until all series have ended.
    findings: Option<Vec<Finding>>,
    errors: Vec<(RunSelection, String)>,
}

struct Finding {
    cause: FailureCause,
    run: ExperimentRun,
    /// The runs with one experiment that remain to be tried, the last one first.
    candidates: Vec<RunSelection>,
}

impl Job {
    pub(super) fn selection(&self) -> &RunSelection {
        let (Self::Series(run) | Self::Reproduce(_, run) | Self::Trace(_, run)) = self;
        run
    }
}

impl Schedule {
    /// Each of the experiments in `alone` gets its own series, after the first group.
    pub(super) fn new(names: Vec<String>, alone: &[String], seed: u64) -> Self {
        let shared = Vec::from_iter(names.iter().filter(|name| !alone.contains(name)).cloned());
        let groups = shared.len().div_ceil(SERIES_MAX * SERIES_PER_GROUP).max(1);
        let series = shared.chunks(shared.len().div_ceil(groups).max(1)).flat_map(|group| {
            (0..SERIES_PER_GROUP.min(group.len())).map(move |first| {
                let experiments =
                    group.iter().skip(first).step_by(SERIES_PER_GROUP).cloned().collect();
                Job::Series(RunSelection { experiments, seed })
            })
        });
        let mut queue = Vec::from_iter(series);
        let at = queue.len().min(SERIES_PER_GROUP);
        queue.splice(
            at..at,
            alone
                .iter()
                .map(|it| Job::Series(RunSelection { experiments: vec![it.clone()], seed })),
        );
        let (queue, experiments, series, errors) =
            (queue.into(), Vec::new(), Vec::new(), Vec::new());
        Self { names, queue, experiments, series, findings: None, errors }
    }

    /// Returns a job that can start now. `is_idle` means that none is running.
    pub(super) fn next_job(&mut self, is_idle: bool) -> Option<Job> {
        if is_idle && self.queue.is_empty() && self.findings.is_none() {
            let findings = self.distinct_failures();
            let count = findings.len();
            self.findings = Some(findings);
            (0..count).for_each(|index| self.queue_next_job(index));
        }
        self.queue.pop_front()
    }

    pub(super) fn record_to_trace(&self, job: &Job) -> Option<&RunRecord> {
        let Job::Trace(index, _) = job else { return None };
        Some(&self.findings.as_ref()?[*index].run.record)
    }

    pub(super) fn add_passed(&mut self, experiment: Experiment) {
        self.experiments.push(experiment);
    }

    /// Records the result of a job. Returns a result that [`Self::add_passed`] has not received, and
    /// whether an earlier failure has its cause.
    pub(super) fn end_job(
        &mut self,
        job: Job,
        result: Result<RunRecord, String>,
    ) -> Option<(Experiment, bool)> {
        let findings = self.findings.as_deref_mut().unwrap_or_default();
        match (job, result) {
            (Job::Series(selection), Ok(record)) => {
                return self.end_series(ExperimentRun { selection, record });
            }
            (Job::Series(selection) | Job::Trace(_, selection), Err(error)) => {
                self.errors.push((selection, error))
            }
            (Job::Trace(index, _), Ok(record)) => findings[index].run.record = record,
            (Job::Reproduce(index, selection), result) => {
                let finding = &mut findings[index];
                if let Some(record) = result.ok().filter(|it| finding.cause.is_in(it)) {
                    (finding.run, finding.candidates) =
                        (ExperimentRun { selection, record }, Vec::new());
                }
                self.queue_next_job(index);
            }
        }
        None
    }

    pub(super) fn into_results(mut self, is_interrupted: bool) -> ExperimentResults {
        let findings = self.findings.take().unwrap_or_else(|| self.distinct_failures());
        let findings = Vec::from_iter(findings.into_iter().map(|it| it.run));
        // Attribute a failure in the final quiet period to the experiment that reproduced it.
        for failed in findings.iter().filter(|it| it.selection.experiments.len() == 1) {
            let name = &failed.selection.experiments[0];
            for one in self
                .experiments
                .iter_mut()
                .filter(|it| it.name == *name && it.verdict == Verdict::Passed)
            {
                (one.verdict, one.reason) = (Verdict::Failed, failed.record.summary.reason());
            }
        }
        let Self { names, mut experiments, mut series, errors, .. } = self;
        experiments.sort_by_key(|it| names.iter().position(|name| *name == it.name));
        series
            .sort_by_key(|it| (it.record.summary.verdict == Verdict::Passed, position(&names, it)));
        let is_complete = !is_interrupted && errors.is_empty() && experiments.len() == names.len();
        let verdict = match series.first().map(|it| it.record.summary.verdict) {
            _ if !findings.is_empty() => Verdict::Failed,
            Some(Verdict::Passed) if is_complete => Verdict::Passed,
            _ => Verdict::Inconclusive,
        };
        ExperimentResults { verdict, is_interrupted, experiments, findings, series, errors }
    }

    fn end_series(&mut self, run: ExperimentRun) -> Option<(Experiment, bool)> {
        let (summary, RunSelection { experiments: names, seed }) =
            (&run.record.summary, &run.selection);
        let (ran, rest) = (&summary.experiments, names[summary.experiments.len()..].to_vec());
        // A failure that precedes the first experiment would recur after another start.
        let failure_us = run.record.failure_us(Signature::all(summary).first());
        let is_before = |first: &Experiment| failure_us.is_some_and(|at_us| at_us < first.from_us);
        if ran.first().is_some_and(|first| !is_before(first)) && !rest.is_empty() {
            self.queue.push_front(Job::Series(RunSelection { experiments: rest, seed: *seed }));
        }
        let cause = FailureCause::new(&run.record);
        let is_same = |other: &ExperimentRun| match summary.verdict {
            Verdict::Failed => FailureCause::new(&other.record) == cause,
            _ => other.record.summary.reason() == summary.reason(),
        };
        let has_known_cause = summary.verdict != Verdict::Passed && self.series.iter().any(is_same);
        let unreported =
            ran.last().filter(|last| self.experiments.iter().all(|it| it.name != last.name));
        let ended = match unreported.cloned() {
            Some(last) => {
                self.experiments.push(last.clone());
                Some((last, has_known_cause))
            }
            None if summary.verdict == Verdict::Passed || has_known_cause => None,
            None => {
                let name = if ran.is_empty() { "startup" } else { "final checks" }.to_owned();
                Some((
                    Experiment {
                        name,
                        verdict: summary.verdict,
                        reason: summary.reason(),
                        ..Experiment::default()
                    },
                    false,
                ))
            }
        };
        self.series.push(run);
        ended
    }

    /// Returns the first failed series with each cause.
    fn distinct_failures(&self) -> Vec<Finding> {
        let mut failed = Vec::from_iter(
            self.series.iter().filter(|it| it.record.summary.verdict == Verdict::Failed),
        );
        failed.sort_by_key(|it| position(&self.names, it));
        let mut findings: Vec<Finding> = Vec::new();
        for run in failed {
            let cause = FailureCause::new(&run.record);
            if findings.iter().all(|it| it.cause != cause) {
                findings.push(Finding { cause, candidates: candidates(run), run: run.clone() });
            }
        }
        findings
    }

    /// Queues the next job for a finding, if it needs one.
    fn queue_next_job(&mut self, index: usize) {
        let Some(Finding { run, candidates, .. }) =
            self.findings.as_mut().map(|all| &mut all[index])
        else {
            return;
        };
        match candidates.pop() {
            Some(candidate) => self.queue.push_back(Job::Reproduce(index, candidate)),
            None if run.record.anomalous_writes().next().is_some() => {
                self.queue.push_back(Job::Trace(index, run.selection.clone()));
            }
            None => {}
        }
    }
}

/// Returns the index of the experiment that ended a series.
fn position(names: &[String], run: &ExperimentRun) -> Option<usize> {
    let last = run.record.summary.experiments.last().map(|it| &it.name);
    names.iter().position(|name| Some(name) == last.or(run.selection.experiments.first()))
}

/// Returns the runs with one experiment that may reproduce the failure of a series, the likeliest last.
/// A fault may have to hit a short window, so the experiment that failed gets a second seed.
fn candidates(ExperimentRun { selection, record }: &ExperimentRun) -> Vec<RunSelection> {
    let alone = |it: &Experiment, seed| RunSelection { experiments: vec![it.name.clone()], seed };
    let (ran, seed) = (&record.summary.experiments, selection.seed);
    let mut all = Vec::from_iter(ran.iter().map(|it| alone(it, seed)));
    if let Some(last) = ran.last().filter(|it| it.verdict == Verdict::Failed) {
        all.insert(ran.len() - 1, alone(last, seed.wrapping_add(1)));
    }
    all.retain(|_| selection.experiments.len() > 1);
    all
}

#[cfg(test)]
mod tests;
