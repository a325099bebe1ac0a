//! Decides which runs execute the experiments of a scenario. It has no I/O.
//!
//! A system is expensive to start, so several experiments run in *series* after one start. An
//! experiment that does not pass ends its series, and the rest continue after a new start. A new failure
//! is repeated with one experiment.
//!
//! A *group* has the faults of several experiments, at once or in quick succession. Only its clean pass counts. Otherwise its members decide,
//! because a system need not survive that, and one fault can hide the effect of another.
//!
//! The search is sequential. It starts later runs only speculatively, so its results depend
//! neither on the number of jobs nor on the order in which runs end.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use squall_finding::FindingId;
use squall_record::{Experiment, RunRecord, Signature, Summary, Verdict};

use super::schedule::Schedule;
use crate::Stop;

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
    /// The groups that fail although their members pass, each with its seed.
    pub(super) failed_groups: Vec<(String, u64)>,
}

/// The smallest run that reproduces a failure.
enum Cause {
    Experiment,
    /// This group, with this seed.
    Group(String, u64),
    Series,
}

/// A series that has not ended yet.
struct OpenSeries {
    names: Vec<String>,
    /// The number of its experiments that have passed.
    passed: usize,
}

impl OpenSeries {
    fn new(schedule: &Schedule, mut names: Vec<String>) -> Self {
        names.sort_by_key(|name| schedule.position(name));
        Self { names, passed: 0 }
    }

    /// Returns the experiment whose result is next, or the last one.
    fn current(&self) -> &str {
        &self.names[self.passed.min(self.names.len() - 1)]
    }
}

impl Search {
    /// Runs the series, and reports their experiments in the order of the schedule. The members of a group can
    /// follow later ones. Ends at the first failure, unless `keeps_going`.
    pub(super) fn run(
        &mut self,
        runs: &mut impl Runs,
        schedule: &Schedule,
        seed: u64,
        keeps_going: bool,
    ) -> Result<(), Stop> {
        let begin = |names| OpenSeries::new(schedule, names);
        let mut open = Vec::from_iter(schedule.series.iter().cloned().map(begin));
        let jobs = |open: &[OpenSeries]| {
            Vec::from_iter(open.iter().map(|it| Job::Series(it.names.clone(), seed)))
        };
        // The restart of a container repairs what the other faults of the group have broken in it.
        let is_undecided = |it: &Experiment| {
            schedule.group(&it.name).is_some()
                && !it.exits.is_empty()
                && it.verdict == Verdict::Passed
        };

        while !open.is_empty() {
            open.sort_by_key(|it| schedule.position(it.current()));
            let all = jobs(&open);
            let run = match runs.next(&all[0], &all[1..], false)? {
                RunEvent::Passed(experiment) => {
                    if !is_undecided(&experiment) {
                        runs.report(experiment, false);
                    }
                    open[0].passed += 1;
                    continue;
                }
                RunEvent::Ended(run) => run,
            };

            let OpenSeries { names, passed } = open.remove(0);
            let Some(run) = run.map(|run| *run) else { continue };
            let ran = run.record.summary.experiment_names();
            let is_group = |name: &String| schedule.group(name).is_some();
            let is_repeated = self.is_repeated(&run);
            let id = run.id.clone().filter(|_| !is_repeated);
            let mut failure = id.map(|id| Failure { run: run.clone(), id, passed_attempts: 0 });

            // After a group, the results depend on the cause. Otherwise they can be reported at once.
            let mut reproduced = None;
            if let Some(failure) = failure.as_mut().filter(|_| ran.iter().any(is_group)) {
                reproduced = Some(failure.reproduce(runs, schedule, &jobs(&open)));
            }
            let split = match (&reproduced, ran.get(passed).filter(|name| is_group(name))) {
                (Some(Ok(Cause::Group(name, seed))), _) => {
                    failure = None;
                    self.failed_groups.push((name.clone(), *seed));
                    Some(name)
                }
                (None | Some(Ok(Cause::Experiment)), last_group) => last_group,
                // Whether a member fails alone is unknown, so the run is inconclusive.
                (Some(Err(stop)), Some(_)) => return Err(stop.clone()),
                (Some(Ok(Cause::Series) | Err(_)), _) => None,
            };

            let summary = &run.record.summary;
            let mut next = Vec::new();
            if let Some(group) = split {
                // The earlier experiments are repeated too, because they have had no final checks.
                next.extend(names.into_iter().filter(|name| name != group));
                next.extend(schedule.members(group));
                if let Some(Failure { run: alone, .. }) = &failure {
                    let summary = &alone.record.summary;
                    next.retain(|name| !summary.experiment_names().contains(name));
                    results(summary).for_each(|result| runs.report(result, false));
                    self.series.push(run);
                }
            } else {
                let undecided = summary.experiments.iter().filter(|it| is_undecided(it));
                next.extend(undecided.flat_map(|it| schedule.members(&it.name)));
                next.extend_from_slice(rest(&names, &run.record));
                for result in results(summary).filter(|it| !is_undecided(it)) {
                    runs.report(result, is_repeated);
                }
                self.series.push(run);
            }
            if !next.is_empty() {
                open.push(begin(next));
            }

            let Some(mut failure) = failure else { continue };
            if !keeps_going {
                open.clear();
            }
            let reproduced =
                reproduced.unwrap_or_else(|| failure.reproduce(runs, schedule, &jobs(&open)));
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
    /// Groups are tried last. If a single experiment has the same failure, its run replaces that of the series.
    fn reproduce(
        &mut self,
        runs: &mut impl Runs,
        schedule: &Schedule,
        later: &[Job],
    ) -> Result<Cause, Stop> {
        let Job::Series(_, first_seed) = self.run.job else { return Ok(Cause::Series) };
        let mut ran = self.run.record.summary.experiments.clone();
        if matches!(&ran[..], [only] if schedule.group(&only.name).is_none()) {
            return Ok(Cause::Experiment);
        }

        ran.sort_by_key(|it| it.verdict != Verdict::Failed);
        let mut different = None;
        let members = ran.iter().map(|it| (it, schedule.members(&it.name)));
        let groups = ran.iter().filter(|it| schedule.group(&it.name).is_some());
        for (experiment, names) in members.chain(groups.map(|it| (it, vec![it.name.clone()]))) {
            for passed_attempts in 0..=u32::from(experiment.verdict == Verdict::Failed) {
                let seed = first_seed.wrapping_add(passed_attempts.into());
                let jobs = Vec::from_iter(names.chunks(1).map(|it| Job::Series(it.to_vec(), seed)));
                for (index, name) in names.iter().enumerate() {
                    let later = [&jobs[index + 1..], later].concat();
                    let Some(run) = runs.get(&jobs[index], &later)? else { continue };
                    let Some(id) = run.id.clone() else { continue };
                    let is_same = id.signature.matches(&self.id.signature);
                    let failure = Self { run, id, passed_attempts };

                    *self = match (schedule.group(name), is_same) {
                        (None, true) => failure,
                        (None, false) => {
                            different.get_or_insert(failure);
                            continue;
                        }
                        // The failure of the group does not count, but that of a single experiment does.
                        (Some(_), true) => match different {
                            Some(failure) => failure,
                            None => return Ok(Cause::Group(name.clone(), seed)),
                        },
                        (Some(_), false) => continue,
                    };
                    return Ok(Cause::Experiment);
                }
            }
        }
        Ok(Cause::Series)
    }
}

/// Returns the experiments that a series did not reach. A failure that precedes the first would recur.
fn rest<'a>(series: &'a [String], record: &RunRecord) -> &'a [String] {
    let ran = &record.summary.experiments;
    let failure_us = record.failure_us(Signature::all(&record.summary).first());
    let has_started = ran.first().is_some_and(|it| failure_us.is_none_or(|at| at >= it.from_us));
    if has_started { &series[ran.len()..] } else { &[] }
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
