//! Runs the experiments of a scenario in parallel, and reduces each distinct failure to one experiment.
//!
//! | module | contents |
//! |---|---|
//! | `schedule` | decides which runs to execute; it has no I/O |
//! | `cause` | decides whether two failures are reported as one |

mod cause;
mod schedule;

use std::cell::RefCell;
use std::sync::Arc;

use squall_host::launch::chain;
use squall_record::{Experiment, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_testbed::child::{Progress, Reporter};
use squall_testbed::{PlannedRun, Testbed};

use crate::{Executor, Stop};
pub use schedule::{ExperimentResults, ExperimentRun, RunSelection};
use schedule::{Job, Schedule};

#[derive(Clone, Copy, Debug)]
pub struct ExperimentSettings {
    pub seed: u64,
    /// Whether the records include the headers and bodies of requests.
    pub records_exchanges: bool,
}

/// Runs all experiments of `testbed`. `on_result` also gets whether an earlier failure has the same cause.
pub fn run(
    executor: &Executor,
    testbed: &Testbed,
    settings: ExperimentSettings,
    mut on_result: impl FnMut(&Experiment, bool),
) -> Result<ExperimentResults, String> {
    let (scenario, secrets) = (&testbed.base().scenario, &testbed.base().secrets);
    let alone = scenario.phases.iter().filter(|it| it.is_experiment && it.has_lasting_effect());
    let alone = Vec::from_iter(alone.map(|it| it.name.value.clone()));
    let schedule = RefCell::new(Schedule::new(scenario.experiments(), &alone, settings.seed));
    let mut pool = executor.pool(|job: &Job, reporter| {
        execute(testbed, job, schedule.borrow().record_to_trace(job), settings, Arc::new(reporter))
    });

    let mut queue = Vec::new();
    loop {
        while let Some(job) = schedule.borrow_mut().next_job(queue.is_empty()) {
            queue.push(job);
        }
        let Some((job, later)) = queue.split_first() else { break };
        let result = pool.result(job, later, |progress, _| {
            if let Progress::Passed(mut passed) = progress {
                passed.reason = passed.reason.map(|it| secrets.masked(&it));
                on_result(&passed, false);
                schedule.borrow_mut().add_passed(passed);
            }
        });
        let result = match result {
            Ok(outcome) => outcome.value().flatten().map_err(|error| secrets.masked(&error)),
            Err(Stop::Error(error)) => return Err(error),
            Err(_) => break,
        };
        if let Some((ended, is_known)) = schedule.borrow_mut().end_job(queue.remove(0), result) {
            on_result(&ended, is_known);
        }
    }
    drop(pool);
    Ok(schedule.into_inner().into_results(!queue.is_empty()))
}

impl RunSelection {
    /// Returns the plan of this run.
    pub fn plan(&self, testbed: &Testbed) -> Result<PlannedRun, String> {
        let testbed = testbed.with_experiments(self.experiments.clone());
        testbed.plan(Some(self.seed)).map_err(|errors| errors.to_string())
    }
}

/// Executes a job in this process.
fn execute(
    testbed: &Testbed,
    job: &Job,
    traced: Option<&RunRecord>,
    settings: ExperimentSettings,
    reporter: Arc<Reporter>,
) -> Result<RunRecord, String> {
    let run = job.selection().plan(testbed)?;
    if let Some(record) = traced {
        let value_traces = run.trace_values(record).map_err(|error| chain(&error))?;
        return Ok(RunRecord { value_traces, ..record.clone() });
    }
    let options = RunOptions {
        records_exchanges: settings.records_exchanges,
        may_skip_experiments: true,
        ..run.options()
    };
    let progress: Arc<dyn ProgressListener> =
        if matches!(job, Job::Series(_)) { reporter } else { Arc::new(()) };
    let mut record = run.simulate_with(&options, progress, None).map_err(|error| chain(&error))?;
    record.origin.containers =
        squall_platform_simulated::with_versions(&run.plan.outline.containers);
    Ok(record)
}
