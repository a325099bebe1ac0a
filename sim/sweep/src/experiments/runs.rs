//! Executes the runs of a search for failed experiments in a pool.

use std::sync::Arc;

use squall_finding::FindingId;
use squall_host::launch::chain;
use squall_record::{Experiment, Replay, RunRecord, Selection, Verdict};
use squall_runner::RunOptions;
use squall_testbed::child::{Progress, Reporter};
use squall_testbed::{PlannedRun, PlatformError, RealPlatform};

use super::search::{Job, Run, RunEvent, Runs};
use super::{ExperimentSettings, Schedule, real};
use crate::pool::JobEvent;
use crate::{Executor, Pool, Stop, SweepScenario};

pub(super) struct PooledRuns<'a> {
    pub(super) source: &'a SweepScenario,
    pub(super) settings: ExperimentSettings<'a>,
    schedule: &'a Schedule,
    executor: &'a Executor,
    pool: Pool<'a, Job, Result<Run, String>>,
    on_result: &'a mut dyn FnMut(&Experiment, bool),
    experiments: Vec<Experiment>,
    errors: Vec<(Replay, String)>,
    platform_error: Option<PlatformError>,
}

impl<'a> PooledRuns<'a> {
    pub(super) fn new(
        executor: &'a Executor,
        source: &'a SweepScenario,
        schedule: &'a Schedule,
        settings: ExperimentSettings<'a>,
        on_result: &'a mut dyn FnMut(&Experiment, bool),
    ) -> Self {
        let pool =
            executor.pool(move |job: &Job, reporter| job.simulate(source, settings, reporter));
        let (experiments, errors, platform_error) = Default::default();
        Self {
            source,
            settings,
            schedule,
            executor,
            pool,
            on_result,
            experiments,
            errors,
            platform_error,
        }
    }

    /// Returns the results of the experiments, and the errors.
    pub(super) fn finish(self) -> (Vec<Experiment>, Vec<(Replay, String)>, Option<PlatformError>) {
        (self.experiments, self.errors, self.platform_error)
    }

    fn run_on(
        &mut self,
        platform: &RealPlatform,
        job: &Job,
        is_repetition: bool,
    ) -> Result<Run, Stop> {
        let Self { source, settings, executor, .. } = *self;
        if executor.is_interrupted() {
            return Err(Stop::Interrupt);
        }
        if is_repetition {
            let command = job.replay(source, settings).command("run");
            executor.frontend.print(&format!("repeating a failure: {command}"));
        }

        let (run, options) = job.prepare(source, settings).map_err(Stop::Error)?;
        let result = real::run(&run, platform, &options, settings.check, |passed| {
            if !is_repetition {
                self.report(passed, false);
            }
        });
        match result {
            Ok(record) => Ok(job.finish(source, settings, &run, record)),
            Err(PlatformError::Interrupted) => Err(Stop::Interrupt),
            Err(error) => Err(Stop::Error(self.platform_error.insert(error).to_string())),
        }
    }
}

impl Runs for PooledRuns<'_> {
    fn next(&mut self, job: &Job, later: &[Job], is_repetition: bool) -> Result<RunEvent, Stop> {
        if let Some(platform) = self.settings.platform {
            let run = self.run_on(platform, job, is_repetition)?;
            return Ok(RunEvent::Ended(Some(Box::new(run))));
        }

        let plan = self.source.testbed.base();
        let Self { schedule, experiments, .. } = self;
        let status = |early: &[(Job, Progress)]| {
            // Results are reported in order, so those of the later series wait here.
            let waiting = early.iter().filter_map(|(_, progress)| match progress {
                Progress::Passed(experiment) => Some(experiment),
                Progress::Activity(..) => None,
            });
            let (ended, count) = schedule.progress(experiments.iter().chain(waiting));
            let activity = if is_repetition {
                "repeating a failure".to_owned()
            } else {
                format!("{ended} of {count} experiments")
            };
            ((100 * ended / count) as u8, activity)
        };

        loop {
            match self.pool.next_event(job, later, status)? {
                JobEvent::Progress(Progress::Passed(mut passed)) => {
                    plan.secrets.mask(&mut passed);
                    return Ok(RunEvent::Passed(passed));
                }
                JobEvent::Progress(Progress::Activity(..)) => {}
                JobEvent::Ended(outcome) => {
                    let run = outcome.value().flatten().map_err(|error| {
                        let replay = job.replay(self.source, self.settings);
                        self.errors.push((replay, plan.secrets.masked(&error)));
                    });
                    return Ok(RunEvent::Ended(run.ok().map(Box::new)));
                }
            }
        }
    }

    fn report(&mut self, mut experiment: Experiment, is_repeated: bool) {
        // Several faults of one service cause the same behaviour in its callers.
        let earlier = || self.experiments.iter().flat_map(|it| &it.call_effects);
        experiment.call_effects.retain(|effect| earlier().all(|it| it != effect));

        let is_same =
            |it: &Experiment| (&it.name, &it.reason) == (&experiment.name, &experiment.reason);
        if !self.experiments.iter().any(is_same) {
            self.executor.frontend.show_status(None);
            (self.on_result)(&experiment, is_repeated);
            // An experiment that has passed can fail when it is repeated.
            self.experiments
                .retain(|it| it.name != experiment.name || it.verdict != Verdict::Passed);
            self.experiments.push(experiment);
        }
    }
}

impl Job {
    pub(super) fn plan(&self, source: &SweepScenario) -> Result<PlannedRun, String> {
        let testbed = &source.testbed;
        let run = match self {
            Self::Series(names, seed) => testbed.with_experiments(names.clone()).plan(Some(*seed)),
            Self::File(index) => {
                testbed.plan_scenario(testbed.findings()[*index].current_scenario(testbed.base()))
            }
        };
        run.map_err(|errors| errors.to_string())
    }

    pub(super) fn replay(
        &self,
        source: &SweepScenario,
        settings: ExperimentSettings<'_>,
    ) -> Replay {
        match self {
            Self::Series(names, seed) => {
                let selection =
                    Selection { experiments: names.clone(), ..source.selection.clone() };
                settings.replay(&source.file, &selection, Some(*seed))
            }
            Self::File(index) => {
                let path = &source.testbed.findings()[*index].path;
                settings.replay(path, &Selection::default(), None)
            }
        }
    }

    /// Simulates the job in this process.
    fn simulate(
        &self,
        source: &SweepScenario,
        settings: ExperimentSettings<'_>,
        reporter: Reporter,
    ) -> Result<Run, String> {
        let (run, options) = self.prepare(source, settings)?;
        let record = run.simulate_and_check(&options, Arc::new(reporter), settings.check);
        Ok(self.finish(source, settings, &run, record.map_err(|error| chain(&error))?))
    }

    fn prepare(
        &self,
        source: &SweepScenario,
        settings: ExperimentSettings<'_>,
    ) -> Result<(PlannedRun, RunOptions), String> {
        let mut run = self.plan(source)?;
        (settings.prepare)(&mut run);
        let options = RunOptions {
            records_exchanges: settings.records_exchanges,
            may_skip_experiments: true,
            ..run.options()
        };
        Ok((run, options))
    }

    fn finish(
        &self,
        source: &SweepScenario,
        settings: ExperimentSettings<'_>,
        run: &PlannedRun,
        mut record: RunRecord,
    ) -> Run {
        record.origin.replay = Some(self.replay(source, settings));
        Run { job: self.clone(), id: FindingId::of_run(&run.plan, &record.summary), record }
    }
}
