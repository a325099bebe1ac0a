//! Runs a test for each seed, in a child process per run, and checks the results.
//!
//! Each run needs a new process because libraries may send process-wide counters, as tokio-postgres
//! does in statement names. A second run in the same process would differ from the first.

use std::io::Write;
use std::ops::ControlFlow;
use std::sync::Arc;

use squall_host::launch::chain;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::calls::CallFault;
use squall_record::untrusted::printable;
use squall_record::{Invariant, RunRecord, Summary, Verdict};
use squall_sweep::{Ended, Executor, add_traces};
use squall_testbed::child::ChildSettings;
use squall_testbed::{Frontend, PlannedRun, Testbed};

use crate::cores::Permit;
use crate::failure::{Failed, Failure, Replay};
use crate::plan::{Cases, generated_faults};
use crate::seeds::SeedSource;
use crate::workload::{Workload, WorkloadSlot, WorkloadValue};
use crate::{Fault, Test, calls, output, real, seeds};

/// A user check that panics on failure.
pub(crate) type RunCheck = Arc<dyn Fn(&Run) + Send + Sync>;

/// If this environment variable is set, a test also prints the logs of its failed or last run.
const LOGS: &str = "SQUALL_LOGS";

/// A completed run, passed to [`Test::check`].
pub struct Run {
    /// The seed of the run.
    pub seed: u64,
    /// The full record of the run: requests, events, logs and results. Secrets are masked only
    /// after all checks.
    pub record: RunRecord,
    values: Vec<WorkloadValue>,
}

/// One run of a test.
#[derive(Clone)]
pub(crate) struct Job {
    pub(crate) seed: u64,
    /// The only fault of the run, with [`Test::each_call`].
    pub(crate) call: Option<CallFault>,
}

impl From<u64> for Job {
    fn from(seed: u64) -> Self {
        Self { seed, call: None }
    }
}

impl Job {
    fn plan(&self, testbed: &Testbed) -> Result<PlannedRun, Diagnostics> {
        match &self.call {
            Some(fault) => testbed.with_call_fault(fault.clone()).plan(Some(self.seed)),
            None => testbed.plan(Some(self.seed)),
        }
    }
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
    /// Panics if the test is invalid, or if a seed fails. The message explains the failure of the lowest
    /// such seed, with a reduced set of faults that still causes it.
    #[track_caller]
    pub fn run(&self) {
        let cases = &mut Cases::default();
        let Err(failure) = self.run_seeds(cases) else { return };
        if let Failure::Seed(failed) = &failure
            && failed.is_simulated()
            && failed.call.is_none()
            && !self.has_chosen_experiments()
        {
            failed.print_summary();
        }
        panic!("{}", self.explain(failure, cases, true, true));
    }

    /// Like [`Test::run`], but returns the failure and keeps all faults. Returns the record of the last
    /// seed.
    ///
    /// # Errors
    ///
    /// - [`Failure::Input`] if the test or its files are invalid, or if discovery or the baseline run
    ///   has no usable result.
    /// - [`Failure::Simulator`] if the engine's self-test fails.
    /// - [`Failure::NoSupportedFault`] if a real platform supports none of the generated faults.
    /// - [`Failure::Seed`] with the details of the lowest failing seed.
    pub fn try_run(&self) -> Result<RunRecord, Failure> {
        let cases = &mut Cases::default();
        self.run_seeds(cases).map_err(|failure| self.explain(failure, cases, false, false))
    }

    pub(crate) fn run_seeds(&self, cases: &mut Cases) -> Result<RunRecord, Failure> {
        self.serve_if_in_container();
        let env = |key: &str| std::env::var(key).ok();
        let platform = real::platform().map_err(Diagnostics::from)?;
        if platform.is_some() && !std::mem::replace(&mut cases.has_run, true) {
            self.check_first_programs()?;
        }
        if platform.is_some() && self.directory.is_none() && self.written_services.is_none() {
            let written = real::compose::write(&self.services).map_err(Diagnostics::from)?;
            let test = Self { written_services: Some(Arc::new(written)), ..self.clone() };
            return test.run_seeds(cases);
        }
        if platform.is_some() && self.fails_each_call {
            let error = Diagnostic::new("`each_call` needs the simulation");
            return Err(
                Diagnostics::from(error.help("omit this test with `-- --skip NAME`")).into()
            );
        }

        let own = self.own_seeds();
        let default = if platform.is_some() { own.start.range() } else { own };
        let seeds = match self.saved_seed {
            Some(seed) => seed.range(),
            None => seeds::select(default, env).map_err(Diagnostics::from)?,
        };
        let programs = self.registry(cases)?;
        let faults =
            if self.fails_each_call { Vec::new() } else { self.all_faults(&programs, cases)? };
        let explore = !self.fails_each_call && self.saved_seed.is_none();
        let testbed = self.testbed(&programs, &faults, explore)?;
        testbed.notes().iter().for_each(|note| println!("note: {note}"));

        let mut result = match &platform {
            _ if self.has_chosen_experiments() && !self.fails_each_call => {
                self.run_experiments(platform.as_ref(), &testbed, seeds)
            }
            Some(platform) => self.run_on_platform(platform, &programs, &testbed, &faults, seeds),
            None if self.fails_each_call => self.run_each_call(&testbed),
            None => self.run_in_parallel(&testbed, &faults, seeds.map(Job::from)),
        };

        let record = match &result {
            Ok(record) => Some(record),
            Err(Failure::Seed(failed)) => failed.cause.as_ref().ok(),
            Err(_) => None,
        };
        if let Some(record) = record {
            check_trace(&record.summary.trace_hash);
            if std::env::var_os(LOGS).is_some() {
                print!("{}", squall_report::text::log(&record.log));
            }
        }
        if let Err(Failure::Seed(failed)) = &mut result {
            let trace_hash = failed.cause.as_ref().ok().map(|it| &*it.summary.trace_hash);
            failed.replay = crate::failure::replay(Some(failed.seed), trace_hash);
        }
        result
    }

    /// Traces the lost and duplicated values of a failed run, and saves its files.
    pub(crate) fn explain(
        &self,
        failure: Failure,
        cases: &mut Cases,
        shrinks: bool,
        saves_finding: bool,
    ) -> Failure {
        let Failure::Seed(mut failed) = failure else { return failure };
        let Ok(programs) = self.registry(cases) else {
            return Failure::Seed(failed);
        };
        // The search for failed experiments has reduced, traced and saved its result.
        let is_searched = self.has_chosen_experiments() && !self.fails_each_call;
        let is_repeatable = failed.is_simulated() && !is_searched;
        if shrinks && is_repeatable && failed.call.is_none() {
            failed = self.shrink(&programs, failed);
        }
        let job = Job { seed: failed.seed, call: failed.call.clone() };
        let faults = failed.faults.iter().filter(|_| job.call.is_none());
        let faults = Vec::from_iter(faults.map(|it| self.locate(it.clone())));
        let test = Self { operations: failed.operations.clone(), ..self.clone() };
        let Ok(record) = &mut failed.cause else { return Failure::Seed(failed) };
        record.origin.test = Some(failed.replay.clone());

        if is_repeatable
            && let Ok(testbed) = test.testbed(&programs, &faults, false)
            && let Ok(run) = job.plan(&testbed)
        {
            add_traces(&executor(), &run, record, &[]);
            if saves_finding {
                failed.finding = test.save_finding(testbed, run, record);
            }
        }
        failed.report = output::save(record);
        Failure::Seed(failed)
    }

    /// Runs each job in a child process. Returns the failure of the first, or else the record of the
    /// last one, so the result does not depend on the number of cores.
    pub(crate) fn run_in_parallel(
        &self,
        testbed: &Testbed,
        faults: &[(Origin, Fault)],
        jobs: impl Iterator<Item = Job>,
    ) -> Result<RunRecord, Failure> {
        let executor = executor();
        let mut pool = executor.pool(|job: &Job, _| self.run_in_process(testbed, job));
        let mut result = Err(Failure::Input(Diagnostic::new("no seed was run").into()));

        let mut jobs = jobs.peekable();
        jobs.peek().map(|job| job.plan(testbed)).transpose()?;
        let stopped = pool.for_each(jobs, |Ended { job: Job { seed, call }, outcome, .. }| {
            let cause = outcome.value().flatten().map_err(|it| testbed.base().secrets.masked(&it));
            result = self.evaluate(with_generated(faults, testbed, seed), seed, cause);
            if let Err(Failure::Seed(failed)) = &mut result {
                failed.faults.extend(call.iter().filter_map(|it| calls::to_fault(testbed, it)));
                failed.call = call;
            }
            if result.is_err() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        stopped.map_err(|stop| Diagnostics::from(Diagnostic::new(stop.to_string())))?;
        result
    }

    /// Returns the result of a run with these faults.
    pub(crate) fn evaluate(
        &self,
        faults: Vec<Fault>,
        seed: u64,
        cause: Result<RunRecord, String>,
    ) -> Result<RunRecord, Failure> {
        let summary = cause.as_ref().ok().map(|record| &record.summary);
        let mismatch = summary.and_then(|summary| self.mismatch(summary));
        match cause {
            Ok(record) if mismatch.is_none() => Ok(record),
            cause => Err(Failure::Seed(Box::new(Failed {
                test: self.scenario.name.clone(),
                seed,
                cause,
                mismatch: mismatch
                    .filter(|it| !it.is_empty() && self.scenario.verdict != Verdict::Passed),
                faults,
                operations: self.operations.clone(),
                replay: Replay::default(),
                report: None,
                finding: None,
                saved_case: None,
                has_other_seed: self.saved_seed.is_some() && !self.own_seeds().contains(&seed),
                call: None,
            }))),
        }
    }

    /// Describes how a run's result differs from the expected one. A run must pass, unless the
    /// scenario file expects something else for this seed.
    fn mismatch(&self, summary: &Summary) -> Option<String> {
        let is_declared = self.scenario.seed.is_none_or(|seed| seed == summary.seed);
        if is_declared && !self.fails_each_call {
            self.scenario.expected_mismatch(summary)
        } else {
            (summary.verdict != Verdict::Passed).then(String::new)
        }
    }

    /// Runs one seed in the current process and evaluates the checks.
    fn run_in_process(&self, testbed: &Testbed, job: &Job) -> Result<RunRecord, String> {
        let mut run = job.plan(testbed).map_err(|errors| errors.to_string())?;
        enter_namespace(&run);
        let check = self.attach_workloads(&mut run);
        run.simulate_and_check(&run.options(), Arc::new(()), check).map_err(|error| chain(&error))
    }

    /// Adds the workloads to `run`. Returns a function that adds the checks to its record.
    pub(crate) fn attach_workloads<'a>(
        &'a self,
        run: &mut PlannedRun,
    ) -> impl FnOnce(RunRecord) -> RunRecord + use<'a> {
        let slots = Vec::from_iter(self.workloads.iter().map(|_| WorkloadSlot::default()));
        run.plan.workloads = self.workloads(&slots);
        move |record| self.add_checks(record, &slots)
    }

    pub(crate) fn add_checks(&self, record: RunRecord, slots: &[WorkloadSlot]) -> RunRecord {
        let values: Option<Vec<WorkloadValue>> = slots.iter().map(WorkloadSlot::take).collect();
        let mut run = Run { seed: record.summary.seed, record, values: values.unwrap_or_default() };
        // If a value is missing, the record already reports which workload did not finish.
        if run.values.len() == slots.len() {
            let results: Vec<Invariant> =
                self.checks.iter().map(|check| evaluate_check(check, &run)).collect();
            run.record.summary.invariants.extend(results);
        }
        run.record
            .summary
            .invariants
            .extend(self.functions.as_ref().and_then(|it| it.take_panic()));
        run.record
    }
}

/// Returns `faults`, and those that `seed` generates in a scenario file.
pub(crate) fn with_generated(
    faults: &[(Origin, Fault)],
    testbed: &Testbed,
    seed: u64,
) -> Vec<Fault> {
    faults.iter().map(|(_, fault)| fault.clone()).chain(generated_faults(testbed, seed)).collect()
}

/// Returns an executor that shares the cores with the other tests.
pub(crate) fn executor() -> Executor {
    Executor {
        acquire: |held| Some(Box::new(Permit::acquire(held)?)),
        ..Executor::new(Arc::new(TestOutput))
    }
}

/// Makes a child process the root of a user namespace, if the run has guests.
pub(crate) fn enter_namespace(run: &PlannedRun) {
    if !run.plan.inputs.guests.is_empty() {
        squall_guest::become_root();
    }
}

/// Prints the progress of a testbed to the output of the test.
pub(crate) struct TestOutput;

impl Frontend for TestOutput {
    fn print(&self, line: &str) {
        println!("{}", printable(line));
    }

    fn child_settings(&self) -> ChildSettings {
        ChildSettings { captures_output: false, ..ChildSettings::DEFAULT }
    }
}

/// Warns if a run does not have the trace that the environment expects.
fn check_trace(trace_hash: &str) {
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

fn evaluate_check((name, check): &(String, RunCheck), run: &Run) -> Invariant {
    let result = squall_engine::catch_panic(|| check(run));
    Invariant {
        name: name.clone(),
        passed: Some(result.is_ok()),
        detail: result.map_or_else(|why| why, |()| "passed".to_owned()),
        ..Invariant::default()
    }
}
