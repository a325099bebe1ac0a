//! Runs the experiments of a scenario in parallel, and reduces each distinct failure to one experiment.
//!
//! | module | contents |
//! |---|---|
//! | `schedule` | decides which runs to execute; it has no I/O |
//! | `cause` | decides whether two failures are reported as one |

mod cause;
mod schedule;

use std::num::NonZeroUsize;
use std::os::fd::BorrowedFd;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_explore::isolated::{ChildLimits, ChildPool, PoolEvent};
use squall_host::launch::chain;
use squall_record::{Experiment, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_testbed::{PlannedRun, Testbed};

pub use schedule::{ExperimentResults, ExperimentRun, RunSelection};
use schedule::{Job, Schedule};

/// The interval at which the results of running children are collected.
const TICK: Duration = Duration::from_millis(100);

const LIMITS: ChildLimits =
    ChildLimits { real_time: Duration::from_secs(3_600), memory_bytes: 8 << 30 };

#[derive(Debug)]
pub enum ExperimentUpdate<'a> {
    /// `has_known_cause` is set if an earlier failure has the same cause.
    Ended { experiment: &'a Experiment, has_known_cause: bool },
    /// `is_reproducing` is set once all experiments have ended, and their failures are reproduced.
    Tick { is_reproducing: bool },
}

#[derive(Clone, Copy, Debug)]
pub struct ExperimentSettings {
    pub seed: u64,
    pub jobs: NonZeroUsize,
    /// Whether the records include the headers and bodies of requests.
    pub records_exchanges: bool,
}

/// Runs all experiments of `testbed`, until they have ended or `interrupt` becomes readable.
///
/// # Errors
///
/// Fails if a child process cannot be started. The error of a run is part of the results.
pub fn run(
    testbed: &Testbed,
    settings: ExperimentSettings,
    interrupt: BorrowedFd<'_>,
    mut on_update: impl FnMut(ExperimentUpdate<'_>),
) -> Result<ExperimentResults, String> {
    let (sender, receiver) = UnixDatagram::pair().map_err(|error| chain(&error))?;
    receiver.set_nonblocking(true).map_err(|error| chain(&error))?;
    let (reporter, secrets) = (Arc::new(Reporter(sender)), &testbed.base().secrets);
    let scenario = &testbed.base().scenario;
    let alone = scenario.phases.iter().filter(|it| it.is_experiment && it.has_lasting_effect());
    let alone = Vec::from_iter(alone.map(|it| it.name.value.clone()));
    let mut schedule = Schedule::new(scenario.experiments(), &alone, settings.seed);
    let (mut pool, mut buffer) = (ChildPool::new(LIMITS), vec![0; 1 << 16]);
    loop {
        while pool.len() < settings.jobs.get()
            && let Some(job) = schedule.next_job(pool.is_empty())
        {
            let work = || {
                execute(testbed, &job, schedule.record_to_trace(&job), settings, reporter.clone())
            };
            pool.start(job.clone(), work).map_err(|error| chain(&error))?;
        }
        let event = pool.wait(Some(Instant::now() + TICK), Some(interrupt));
        while let Ok(length) = receiver.recv(&mut buffer) {
            let Ok(mut passed) = serde_json::from_slice::<Experiment>(&buffer[..length]) else {
                continue;
            };
            passed.reason = passed.reason.map(|it| secrets.masked(&it));
            on_update(ExperimentUpdate::Ended { experiment: &passed, has_known_cause: false });
            schedule.add_passed(passed);
        }
        match event.map_err(|error| chain(&error))? {
            PoolEvent::Ended(job, outcome) => {
                let result = outcome.value().map_err(|(why, output)| format!("{why}\n{output}"));
                let result =
                    result.and_then(|it| it).map_err(|error| secrets.masked(error.trim_end()));
                if let Some((ended, has_known_cause)) = schedule.end_job(job, result) {
                    on_update(ExperimentUpdate::Ended { experiment: &ended, has_known_cause });
                }
            }
            PoolEvent::Timeout => {
                on_update(ExperimentUpdate::Tick { is_reproducing: schedule.is_reproducing() })
            }
            PoolEvent::Interrupt | PoolEvent::Empty => {
                return Ok(schedule.into_results(!pool.is_empty()));
            }
        }
    }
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

/// Sends each experiment that passes to the parent process.
struct Reporter(UnixDatagram);

impl ProgressListener for Reporter {
    fn experiment_passed(&self, experiment: &Experiment) {
        // The record of the run has the result too.
        drop(self.0.send(&serde_json::to_vec(experiment).unwrap_or_default()));
    }
}
