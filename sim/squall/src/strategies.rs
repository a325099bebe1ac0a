//! proptest strategies for fault schedules, operations and load.
//!
//! ```no_run
//! use squall::strategies::{Budget, config, faults, for_all};
//! # async fn run(host: squall::Host, _: squall::Shutdown) -> std::io::Result<()> { Ok(()) }
//!
//! let budget = Budget::new(["primary", "backup"], squall::secs(20));
//! for_all(config(20, 1), faults(budget), |faults| {
//!     let mut test = squall::Test::new("random faults");
//!     test.service("primary", run);
//!     test.service("backup", run);
//!     test.faults(faults).seeds(0..2);
//!     test
//! });
//! ```
//!
//! A failing case is shrunk, and printed with its explanation, its faults as code, and its seed. The
//! cases are deterministic ([`config`]), so the same command finds the same failure again.

mod load;
mod saved;

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, FileFailurePersistence, RngSeed, TestCaseError, TestRunner};

pub use crate::Budget;
pub use load::{load, pace};
// Public only for the tests of stored formats.
#[doc(hidden)]
pub use saved::SavedCase;

use squall_testbed::Frontend;

use crate::failure::Failed;
use crate::images::Stderr;
use crate::plan::Cases;
use crate::{Diagnostic, Diagnostics, Failure, FaultSchedule, Generator, Operation, Test, output};
use saved::{CaseDirectory, ValueSource, persisted_seeds};

/// Generates fault schedules within `budget`, for [`Test::faults`]. [`for_all`] and [`Test::run`] remove
/// the faults that a failure does not need.
pub fn faults(budget: Budget) -> impl Strategy<Value = FaultSchedule> + Clone {
    any::<u64>().no_shrink().prop_map(move |seed| budget.schedule(seed))
}

/// Generates about 20 operations per second for [`Test::operations`], which start `within` this time.
/// [`for_all`] and [`Test::run`] remove those that a failure does not need.
pub fn operations(
    generator: Generator,
    within: Duration,
) -> impl Strategy<Value = Vec<Operation>> + Clone {
    any::<u64>().no_shrink().prop_map(move |seed| {
        let all = squall_workload::generated::schedule(generator, seed, within);
        all.into_iter().map(Operation).collect()
    })
}

/// Returns a configuration with `cases` cases from a fixed seed; `PROPTEST_RNG_SEED` is ignored. A failing
/// case is saved, and runs first from then on: its seed in `proptest-regressions/TEST.txt`, and its shrunk faults and
/// operations in `proptest-regressions/TEST.cases`. Another `failure_persistence` saves the latter only if it is
/// [`FileFailurePersistence::Direct`].
pub fn config(cases: u32, seed: u64) -> Config {
    // proptest requires a static path.
    let path = format!("proptest-regressions/{}.txt", output::file_stem()).leak();
    Config {
        cases,
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: Some(Box::new(FileFailurePersistence::Direct(path))),
        max_shrink_iters: 200,
        max_global_rejects: cases.saturating_mul(4).max(20),
        ..Config::default()
    }
}

/// Builds and runs a test for each value that `strategy` generates.
///
/// # Panics
///
/// Panics with the report of the smallest failing case. An invalid test, or one that needs something that
/// Squall does not support, stops at once.
#[track_caller]
pub fn for_all<S: Strategy>(config: Config, strategy: S, test: impl Fn(S::Value) -> Test) {
    if let Err(failure) = check_all(config, strategy, test, true) {
        panic!("{failure}");
    }
}

/// Like [`for_all`], but returns the failure instead of panicking, and saves no finding.
///
/// # Errors
///
/// Returns the failure of the smallest failing case. Its replay command reruns all cases and seeds,
/// which finds the same failure.
pub fn try_for_all<S: Strategy>(
    config: Config,
    strategy: S,
    test: impl Fn(S::Value) -> Test,
) -> Result<(), Failure> {
    check_all(config, strategy, test, false)
}

fn check_all<S: Strategy>(
    config: Config,
    strategy: S,
    test: impl Fn(S::Value) -> Test,
    saves_finding: bool,
) -> Result<(), Failure> {
    let mut property =
        Property { config, strategy, build: test, saves_finding, cases: Cases::default() };
    let directory = CaseDirectory::of(&property.config);
    if let Some(directory) = &directory {
        for (path, case) in directory.read()? {
            property.check_saved(path, &case)?;
        }
    }
    property.check_generated(directory.as_ref())
}

/// A property test that is running.
struct Property<S, F> {
    config: Config,
    strategy: S,
    build: F,
    saves_finding: bool,
    cases: Cases,
}

impl<S: Strategy, F: Fn(S::Value) -> Test> Property<S, F> {
    /// Runs a saved case. Its failure is not shrunk again.
    fn check_saved(&mut self, path: PathBuf, case: &SavedCase) -> Result<(), Failure> {
        let name_file = |Diagnostics(mut errors)| {
            let error = Diagnostic::new(format!("cannot run the saved case `{}`", path.display()));
            errors.push(
                error.help("if it no longer applies to the test, edit the file or delete it"),
            );
            Failure::Input(Diagnostics(errors))
        };
        let test = case.to_test(&self.config, &self.strategy, &self.build).map_err(name_file)?;
        match test.run_seeds(&mut self.cases) {
            // The run has printed a note for each fault that the platform does not support.
            Ok(_) | Err(Failure::NoSupportedFault) => Ok(()),
            Err(Failure::Input(errors)) => Err(name_file(errors)),
            Err(Failure::Seed(mut failed)) => {
                failed.saved_case = Some(path);
                Err(self.explain(&test, Failure::Seed(failed), false))
            }
            Err(failure) => Err(failure),
        }
    }

    /// Runs the cases that proptest generates, and saves the smallest failing one in `directory`.
    fn check_generated(&mut self, directory: Option<&CaseDirectory>) -> Result<(), Failure> {
        let earlier_seeds = directory.map(|_| persisted_seeds(&self.config)).unwrap_or_default();
        // proptest runs progressively smaller cases, so the last failure is the smallest.
        let smallest = RefCell::new(None::<(Test, Failure)>);
        let cases = RefCell::new(&mut self.cases);
        let run = |value| {
            let mut smallest = smallest.borrow_mut();
            if smallest.as_ref().is_some_and(|(_, failure)| is_fatal(failure)) {
                return Ok(());
            }
            let test = (self.build)(value);
            match test.run_seeds(&mut cases.borrow_mut()) {
                Ok(_) => Ok(()),
                Err(failure @ Failure::NoSupportedFault) => {
                    Err(TestCaseError::reject(failure.to_string()))
                }
                Err(failure) if is_fatal(&failure) => {
                    // A smaller case that cannot run does not replace a failure.
                    smallest.get_or_insert((test, failure));
                    Ok(())
                }
                Err(failure) => {
                    if let (None, Failure::Seed(failed)) = (&*smallest, &failure) {
                        failed.print_summary();
                    }
                    *smallest = Some((test, failure));
                    Err(TestCaseError::fail("the test failed"))
                }
            }
        };

        let failures = RefCell::new(Vec::new());
        let result = TestRunner::new(self.config.clone()).run(&self.strategy, |value| {
            let result = run(value);
            failures.borrow_mut().push(matches!(result, Err(TestCaseError::Fail(_))));
            result
        });
        let Some((test, failure)) = smallest.into_inner() else {
            return result
                .map_err(|error| Failure::Input(Diagnostic::new(error.to_string()).into()));
        };

        let shrinks = !is_fatal(&failure);
        let mut failure = self.explain(&test, failure, shrinks);
        // `each_call` ignores the faults of a test.
        if let (Some(directory), Failure::Seed(failed)) = (directory, &mut failure)
            && shrinks
            && !test.fails_each_call
        {
            let source = ValueSource::of_run(&self.config, &earlier_seeds, &failures.into_inner());
            match self.save(directory, failed, source) {
                Ok(path) => failed.saved_case = Some(path),
                Err(why) => Stderr.print(&format!("note: the shrunk case is not saved: {why}")),
            }
        }
        Err(failure)
    }

    /// Saves a case after checking that it still fails in its saved form. It may not, for example if a test template has
    /// generated the faults.
    fn save(
        &mut self,
        directory: &CaseDirectory,
        failed: &Failed,
        source: Option<ValueSource>,
    ) -> Result<PathBuf, String> {
        let case = SavedCase::new(failed, source.ok_or("proptest has not saved its seed")?);
        let test = case
            .to_test(&self.config, &self.strategy, &self.build)
            .map_err(|errors| errors.to_string())?;
        match test.run_seeds(&mut self.cases) {
            Err(Failure::Seed(_)) => directory.save(&case).map_err(|error| error.to_string()),
            Err(failure) => Err(failure.to_string()),
            Ok(_) => Err("it passes with only the listed faults and operations".to_owned()),
        }
    }

    fn explain(&mut self, test: &Test, mut failure: Failure, shrinks: bool) -> Failure {
        if let Failure::Seed(failed) = &mut failure {
            failed.replay = crate::failure::replay(None, None);
        }
        test.explain(failure, &mut self.cases, shrinks, self.saves_finding)
    }
}

/// Returns true if a failure stops the test without shrinking. A real run cannot be repeated, so it cannot be shrunk.
fn is_fatal(failure: &Failure) -> bool {
    !matches!(failure, Failure::Seed(it) if !it.is_unsupported() && it.is_simulated())
}
