//! Runs a test for each seed, in a child process per run, and checks the results.
//!
//! Each run needs a new process because libraries may send process-wide counters, as tokio-postgres
//! does in statement names. A second run in the same process would differ from the first.

use std::io::Write;
use std::time::{Duration, Instant};

use squall_explore::isolated::{self, ChildLimits, ChildOutcome};
use squall_explore::shrink::minimize;
use squall_host::launch::chain;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::untrusted::printable;
use squall_record::{Invariant, RunRecord, Signature, Summary, Verdict};
use squall_scenario::ProgramRegistry;
use squall_testbed::{Frontend, PlannedRun, Testbed};

use crate::failure::{Failed, Failure, Replay};
use crate::plan::generated_faults;
use crate::workload::{Workload, WorkloadSlot, WorkloadValue};
use crate::{Fault, Test, seeds};

/// A user check that panics on failure.
pub(crate) type RunCheck = Box<dyn Fn(&Run) + Send + Sync>;

/// If this environment variable is set, a test also prints the logs of its services.
const LOGS: &str = "SQUALL_LOGS";

/// Real-time limit for one run. The engine's watchdog detects a blocked run much sooner.
const REAL_TIME_MAX: Duration = Duration::from_secs(1_200);

/// Real-time limit for shrinking the faults of a failed run.
const SHRINK_TIME_MAX: Duration = Duration::from_secs(30);

/// A completed run, passed to [`Test::check`].
pub struct Run {
    /// The seed of the run.
    pub seed: u64,
    /// The full record of the run: requests, events, logs and results. Secrets are masked only
    /// after all checks.
    pub record: RunRecord,
    values: Vec<WorkloadValue>,
}

impl Run {
    /// Returns the value that a workload returned.
    ///
    /// # Panics
    ///
    /// Panics if `workload` belongs to another test.
    pub fn output<T: 'static>(&self, workload: &Workload<T>) -> &T {
        self.values
            .get(workload.0)
            .and_then(|value| value.downcast_ref())
            .expect("a workload of this test")
    }
}

impl Test {
    /// Runs the test for each seed.
    ///
    /// # Panics
    ///
    /// Panics if the test is invalid, or at the first seed that fails. The message contains that
    /// run's report and a reduced set of faults that still causes the failure.
    #[track_caller]
    pub fn run(&self) {
        let result = self.registry().and_then(|programs| match self.run_seeds(&programs) {
            Err(Failure::Seed(failed)) => Err(Failure::Seed(self.shrink_faults(&programs, failed))),
            result => result,
        });
        if let Err(failure) = result {
            panic!("{failure}");
        }
    }

    /// Runs the test for each seed, stopping at the first failure. Returns the record of the last
    /// run.
    ///
    /// # Errors
    ///
    /// - [`Failure::Input`] if the test or its files are invalid, or if discovery or the baseline run
    ///   has no usable result.
    /// - [`Failure::Simulator`] if the engine's self-test fails.
    /// - [`Failure::Seed`] with the details of the first failed run.
    pub fn try_run(&self) -> Result<RunRecord, Failure> {
        self.run_seeds(&self.registry()?)
    }

    fn run_seeds(&self, programs: &ProgramRegistry) -> Result<RunRecord, Failure> {
        let env = |key: &str| std::env::var(key).ok();
        let seeds = seeds::select(self.seeds.clone(), env).map_err(Diagnostics::from)?;
        let testbed = self.testbed(programs, &self.faults, true)?;
        testbed.notes().iter().for_each(|note| println!("note: {note}"));
        let mut last = None;
        for seed in seeds {
            let result = self.run_seed(&testbed, &self.faults, seed);
            check_trace(&result);
            last = Some(result?);
        }
        last.ok_or_else(|| Failure::Input(Diagnostic::new("no seed was run").into()))
    }

    /// Runs one seed in a child process.
    fn run_seed(
        &self,
        testbed: &Testbed,
        faults: &[(Origin, Fault)],
        seed: u64,
    ) -> Result<RunRecord, Failure> {
        let run = testbed.plan(Some(seed))?;
        let limits = ChildLimits { real_time: REAL_TIME_MAX, ..ChildLimits::default() };
        let result = isolated::run_in_test(&limits, || self.run_in_process(run.clone()));
        let cause = match result.map(ChildOutcome::value) {
            Ok(Ok(result)) => result,
            Ok(Err((failure_summary, details))) => {
                Err(run.plan.secrets.masked(format!("{failure_summary}\n{details}").trim_end()))
            }
            Err(error) => Err(chain(&error)),
        };
        if let Ok(record) = &cause
            && std::env::var_os(LOGS).is_some()
        {
            print!("{}", squall_report::text::log(&record.log));
        }
        let summary = cause.as_ref().ok().map(|record| &record.summary);
        let mismatch = summary.and_then(|summary| self.mismatch(summary));
        let replay = Replay::for_current_test(Some(seed), summary.map(|it| &*it.trace_hash));
        match cause {
            Ok(record) if mismatch.is_none() => Ok(record),
            cause => Err(Failure::Seed(Box::new(Failed {
                test: self.scenario.name.clone(),
                description: self.scenario.description.clone(),
                seed,
                cause,
                mismatch: mismatch.filter(|_| self.scenario.verdict != Verdict::Passed),
                faults: faults
                    .iter()
                    .map(|(_, fault)| fault.clone())
                    .chain(generated_faults(testbed, seed))
                    .collect(),
                replay,
            }))),
        }
    }

    /// Describes how a run's result differs from the expected one. A run must pass, unless the
    /// scenario file expects something else for this seed.
    fn mismatch(&self, summary: &Summary) -> Option<String> {
        let is_declared = self.scenario.seed.is_none_or(|seed| seed == summary.seed);
        if is_declared {
            self.scenario.expected_mismatch(summary)
        } else {
            (summary.verdict != Verdict::Passed).then(String::new)
        }
    }

    /// Runs one seed in the current process and evaluates the checks.
    fn run_in_process(&self, mut run: PlannedRun) -> Result<RunRecord, String> {
        if !run.plan.inputs.guests.is_empty() {
            squall_guest::become_root();
        }
        let slots: Vec<WorkloadSlot> =
            self.workloads.iter().map(|_| WorkloadSlot::default()).collect();
        run.plan.workloads = self.workloads(&slots);
        run.simulate_and_check(|record| self.add_checks(record, &slots))
            .map_err(|error| chain(&error))
    }

    fn add_checks(&self, record: RunRecord, slots: &[WorkloadSlot]) -> RunRecord {
        let values: Option<Vec<WorkloadValue>> = slots.iter().map(WorkloadSlot::take).collect();
        let mut run = Run { seed: record.summary.seed, record, values: values.unwrap_or_default() };
        // If a value is missing, the record already reports which workload did not finish.
        if run.values.len() == slots.len() {
            let results: Vec<Invariant> =
                self.checks.iter().map(|check| evaluate_check(check, &run)).collect();
            run.record.summary.invariants.extend(results);
        }
        run.record
    }

    /// Shrinks a failure by removing the faults that are not needed to reproduce it. The other
    /// reductions of `squall shrink` would change parts of the test that the output does not show.
    fn shrink_faults(&self, programs: &ProgramRegistry, failed: Box<Failed>) -> Box<Failed> {
        let Some(signature) = signatures(&failed).into_iter().next() else {
            return failed;
        };
        let (started, all) = (Instant::now(), failed.faults.clone());
        let mut smallest = failed;
        minimize(all.len(), |kept| {
            if started.elapsed() > SHRINK_TIME_MAX {
                return false;
            }
            let located = |fault: &Fault| {
                (Origin::new(self.scenario.file.clone(), fault.step.line), fault.clone())
            };
            let faults = Vec::from_iter(kept.iter().map(|index| located(&all[*index])));
            let testbed = self.testbed(programs, &faults, false);
            match testbed.and_then(|testbed| self.run_seed(&testbed, &faults, smallest.seed)) {
                Err(Failure::Seed(failed)) if signatures(&failed).contains(&signature) => {
                    // The command replays the run with all faults.
                    *smallest = Failed { replay: smallest.replay.clone(), ..*failed };
                    true
                }
                _ => false,
            }
        });
        smallest
    }
}

/// Prints the progress of a testbed to the output of the test.
pub(crate) struct TestOutput;

impl Frontend for TestOutput {
    fn print(&self, line: &str) {
        println!("{}", printable(line));
    }
}

/// Warns if a run does not have the trace that the environment expects.
fn check_trace(result: &Result<RunRecord, Failure>) {
    let record = match result {
        Ok(record) => Some(record),
        Err(Failure::Seed(failed)) => failed.cause.as_ref().ok(),
        Err(_) => None,
    };
    let Some(trace_hash) = record.map(|record| &record.summary.trace_hash) else { return };
    if let Ok(expected) = std::env::var(seeds::TRACE)
        && !trace_hash.starts_with(&expected)
    {
        // Unlike `eprintln!`, this is also visible if the test passes.
        drop(writeln!(
            std::io::stderr(),
            "warning: not reproduced: the trace is {trace_hash}, not {expected}; the code, its inputs or the machine differ"
        ));
    }
}

fn signatures(failed: &Failed) -> Vec<Signature> {
    let record = failed.cause.as_ref();
    record.map_or(Vec::new(), |record| Signature::all(&record.summary))
}

fn evaluate_check((name, check): &(String, RunCheck), run: &Run) -> Invariant {
    let result = squall_engine::catch_panic(|| check(run));
    Invariant {
        name: name.clone(),
        passed: Some(result.is_ok()),
        detail: result.map_or_else(|why| why, |()| "passed".to_owned()),
        ..Invariant::default()
    }
}
