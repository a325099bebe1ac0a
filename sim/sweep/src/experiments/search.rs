//! Decides which runs execute the experiments of a scenario. It has no I/O.
//!
//! A system is expensive to start, so several experiments run in *series* after one start. An
//! experiment that does not pass ends its series, and the rest continue after a new start. A new failure
//! is repeated with one experiment.
//!
//! The search is sequential. It starts later runs only speculatively, so its results depend
//! neither on the number of jobs nor on the order in which runs end.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use squall_finding::FindingId;
use squall_record::{Experiment, RunRecord, Signature, Summary, Verdict};

use crate::Stop;

/// Maximum number of experiments in a series. Its start and its quiet period cost about as much as four of them.
const SERIES_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Job {
    /// These experiments of the scenario, with a seed.
    Series(Vec<String>, u64),
    /// The file of the saved finding with this index.
    File(usize),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) job: Job,
    pub(super) record: RunRecord,
    /// Set if the run failed.
    pub(super) id: Option<FindingId>,
}

/// A distinct failure.
pub(super) struct Failure {
    /// It has one experiment, unless none fails alone.
    pub(super) run: Run,
    pub(super) id: FindingId,
    /// The number of earlier runs in which the same experiment passed alone.
    pub(super) passed_attempts: u32,
}

pub(super) enum RunEvent {
    Passed(Experiment),
    /// It has no run after a simulator error.
    Ended(Option<Box<Run>>),
}

/// Executes the runs of a search, and receives its results.
pub(super) trait Runs {
    /// Returns the next event of `job`. The jobs in `later` will be needed too.
    fn next(&mut self, job: &Job, later: &[Job], is_repetition: bool) -> Result<RunEvent, Stop>;

    /// Returns the run of `job`, without reporting its experiments.
    fn get(&mut self, job: &Job, later: &[Job]) -> Result<Option<Run>, Stop> {
        loop {
            if let RunEvent::Ended(run) = self.next(job, later, true)? {
                return Ok(run.map(|run| *run));
            }
        }
    }

    /// Receives the result of an experiment, possibly again. `is_repeated` is set if an earlier one has
    /// failed in the same way.
    fn report(&mut self, experiment: Experiment, is_repeated: bool);
}

#[derive(Default)]
pub(super) struct Search {
    pub(super) series: Vec<Run>,
    pub(super) failures: Vec<Failure>,
}

/// Divides experiments into groups, and distributes each group in turn among `width` series. Each of
/// `alone` gets its own series.
pub(super) fn divide(shared: &[String], alone: &[String], width: usize) -> Vec<Vec<String>> {
    let groups = shared.len().div_ceil(SERIES_MAX * width).max(1);
    let series = shared.chunks(shared.len().div_ceil(groups).max(1)).flat_map(|group| {
        (0..width.min(group.len()))
            .map(|first| group[first..].iter().step_by(width).cloned().collect())
    });
    series.chain(alone.chunks(1).map(<[String]>::to_vec)).collect()
}

impl Search {
    /// Runs the series, and reports their experiments in the order of `names`. Ends at the first failure,
    /// unless `keeps_going`.
    pub(super) fn run(
        &mut self,
        runs: &mut impl Runs,
        (names, series): (&[String], Vec<Vec<String>>),
        seed: u64,
        keeps_going: bool,
    ) -> Result<(), Stop> {
        // Each series has the number of its experiments that have passed.
        let mut open = Vec::from_iter(series.into_iter().map(|series| (series, 0)));
        let jobs = |open: &[(Vec<String>, usize)]| {
            Vec::from_iter(open.iter().map(|(series, _)| Job::Series(series.clone(), seed)))
        };

        while !open.is_empty() {
            open.sort_by_key(|(series, passed)| {
                names.iter().position(|name| Some(name) == series.get(*passed).or(series.last()))
            });
            let all = jobs(&open);
            let run = match runs.next(&all[0], &all[1..], false)? {
                RunEvent::Passed(experiment) => {
                    runs.report(experiment, false);
                    open[0].1 += 1;
                    continue;
                }
                RunEvent::Ended(run) => run,
            };

            let (series, _) = open.remove(0);
            let Some(run) = run.map(|run| *run) else { continue };
            open.extend(rest(&series, &run.record).map(|rest| (rest, 0)));
            let is_repeated = self.is_repeated(&run);
            results(&run.record.summary).for_each(|result| runs.report(result, is_repeated));
            self.series.push(run.clone());

            let Some(id) = run.id.clone().filter(|_| !is_repeated) else { continue };
            if !keeps_going {
                open.clear();
            }
            let mut failure = Failure { run, id, passed_attempts: 0 };
            let reproduced = failure.reproduce(runs, &jobs(&open));
            self.failures.push(failure);
            reproduced?;
        }
        Ok(())
    }

    /// Returns true if a run has a failure that is similar to an earlier one.
    pub(super) fn is_repeated(&self, Run { id, .. }: &Run) -> bool {
        let mut earlier = self.failures.iter();
        id.as_ref().is_some_and(|id| earlier.any(|it| it.id.is_similar(id)))
    }
}

impl Failure {
    /// If several experiments have run, tries each alone, in order. The one that failed comes first, and gets a
    /// second seed, because its fault may have to hit a short window.
    fn reproduce(&mut self, runs: &mut impl Runs, later: &[Job]) -> Result<(), Stop> {
        let Job::Series(_, seed) = self.run.job else { return Ok(()) };
        let mut ran = self.run.record.summary.experiments.clone();
        ran.sort_by_key(|it| it.verdict != Verdict::Failed);

        for experiment in ran.iter().filter(|_| ran.len() > 1) {
            for passed_attempts in 0..=u32::from(experiment.verdict == Verdict::Failed) {
                let job = Job::Series(
                    vec![experiment.name.clone()],
                    seed.wrapping_add(passed_attempts.into()),
                );
                let Some(run) = runs.get(&job, later)? else { continue };
                if let Some(id) =
                    run.id.clone().filter(|it| it.signature.matches(&self.id.signature))
                {
                    *self = Self { run, id, passed_attempts };
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

/// Returns the experiments that a series did not reach. A failure that precedes the first would recur.
fn rest(series: &[String], record: &RunRecord) -> Option<Vec<String>> {
    let ran = &record.summary.experiments;
    let failure_us = record.failure_us(Signature::all(&record.summary).first());
    let has_started = ran.first().is_some_and(|it| failure_us.is_none_or(|at| at >= it.from_us));
    (has_started && ran.len() < series.len()).then(|| series[ran.len()..].to_vec())
}

/// Returns the results of a series: one for each experiment, and one for a failure outside them. They omit
/// the number of anomalies, because it differs in the reproduced run.
fn results(summary: &Summary) -> impl Iterator<Item = Experiment> {
    let mut all = summary.experiments.clone();
    if summary.verdict != Verdict::Passed && all.iter().all(|it| it.verdict == Verdict::Passed) {
        let name = if all.is_empty() { "startup" } else { "final checks" }.to_owned();
        let reason = summary.reason();
        all.push(Experiment { name, verdict: summary.verdict, reason, ..Experiment::default() });
    }

    let check = Signature::all(summary).first().and_then(|it| it.invariant(summary));
    if let Some((last, anomaly)) = all.last_mut().zip(check.and_then(|it| it.anomalies.first())) {
        last.reason = Some(format!("{anomaly:#}"));
    }
    all.into_iter()
}
