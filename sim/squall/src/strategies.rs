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

use std::cell::RefCell;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, FileFailurePersistence, RngSeed, TestCaseError, TestRunner};

pub use crate::Budget;
pub use load::{load, pace};

use crate::plan::Cases;
use crate::{Diagnostic, Failure, FaultSchedule, Generator, Operation, Test, output};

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
/// case is saved in `proptest-regressions/TEST.txt`, and runs first from then on.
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
    // proptest runs progressively smaller cases, so the last failure is the smallest.
    let smallest = RefCell::new(None::<(Test, Failure)>);
    // A real run cannot be repeated, so it cannot be shrunk.
    let is_fatal = |failure: &Failure| !matches!(failure, Failure::Seed(it) if !it.is_unsupported() && it.is_simulated());

    let cases = RefCell::new(Cases::default());
    let result = TestRunner::new(config).run(&strategy, |value| {
        let mut smallest = smallest.borrow_mut();
        if smallest.as_ref().is_some_and(|(_, failure)| is_fatal(failure)) {
            return Ok(());
        }
        let test = test(value);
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
    });

    let Some((test, mut failure)) = smallest.into_inner() else {
        return result.map_err(|error| Failure::Input(Diagnostic::new(error.to_string()).into()));
    };
    if let Failure::Seed(failed) = &mut failure {
        failed.replay = crate::failure::replay(None, None);
    }
    let shrinks = !is_fatal(&failure);
    Err(test.explain(failure, &mut cases.borrow_mut(), shrinks, saves_finding))
}
