//! Executes the runs of a search for failed experiments in a pool.

use std::sync::Arc;

use squall_finding::FindingId;
use squall_host::launch::chain;
use squall_record::{Experiment, Replay, Selection};
use squall_runner::RunOptions;
use squall_testbed::PlannedRun;
use squall_testbed::child::{Progress, Reporter};

use super::ExperimentSettings;
use super::search::{Job, Run, RunEvent, Runs};
use crate::pool::JobEvent;
use crate::{Executor, Pool, Stop, SweepScenario};

pub(super) struct PooledRuns<'a> {
    pub(super) source: &'a SweepScenario,
    pub(super) settings: ExperimentSettings<'a>,
    executor: &'a Executor,
    pool: Pool<'a, Job, Result<Run, String>>,
    on_result: &'a mut dyn FnMut(&Experiment, bool),
    experiments: Vec<Experiment>,
    errors: Vec<(Replay, String)>,
}

impl<'a> PooledRuns<'a> {
    pub(super) fn new(
        executor: &'a Executor,
        source: &'a SweepScenario,
        settings: ExperimentSettings<'a>,
        on_result: &'a mut dyn FnMut(&Experiment, bool),
    ) -> Self {
        let pool =
            executor.pool(move |job: &Job, reporter| job.simulate(source, settings, reporter));
        let (experiments, errors) = Default::default();
        Self { source, settings, executor, pool, on_result, experiments, errors }
    }

    /// Returns the results of the experiments, and the errors.
    pub(super) fn finish(self) -> (Vec<Experiment>, Vec<(Replay, String)>) {
        (self.experiments, self.errors)
    }
}

impl Runs for PooledRuns<'_> {
    fn next(&mut self, job: &Job, later: &[Job], is_repetition: bool) -> Result<RunEvent, Stop> {
        let plan = self.source.testbed.base();
        let ended = self.experiments.len();
        let count = plan.scenario.experiments().len();
        let activity = if is_repetition {
            "repeating a failure".to_owned()
        } else {
            format!("{} of {count} experiments", ended.min(count))
        };
        self.pool.status = Some(((100 * ended / count).min(100) as u8, activity));

        loop {
            match self.pool.next_event(job, later)? {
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
                settings.invocation.replay(&source.file, &selection, Some(*seed))
            }
            Self::File(index) => {
                let path = &source.testbed.findings()[*index].path;
                settings.invocation.replay(path, &Selection::default(), None)
            }
        }
    }

    /// Executes the job in this process.
    fn simulate(
        &self,
        source: &SweepScenario,
        settings: ExperimentSettings<'_>,
        reporter: Reporter,
    ) -> Result<Run, String> {
        let run = self.plan(source)?;
        let options = RunOptions {
            records_exchanges: settings.records_exchanges,
            may_skip_experiments: true,
            ..run.options()
        };
        let record = run.simulate_with(&options, Arc::new(reporter), None);

        let mut record = record.map_err(|error| chain(&error))?;
        record.origin.replay = Some(self.replay(source, settings));
        Ok(Run { job: self.clone(), id: FindingId::of_run(&run.plan, &record.summary), record })
    }
}
