//! proptest strategies for fault schedules and load.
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
//! A failing schedule is shrunk, and printed with its report, its faults as code, and its seed. The
//! cases are deterministic ([`config`]), so the same command finds the same failure again.

use std::cell::RefCell;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestCaseError, TestRunner};

pub use squall_explore::strategies::{Budget, config, load, pace};
/// The types of [`Budget::kinds`].
pub use squall_fault as kinds;

use crate::failure::Replay;
use crate::{Diagnostic, Failure, Fault, Test};

/// Returns a proptest strategy that generates fault schedules within the limits of `budget`, for
/// use with [`Test::faults`].
pub fn faults(budget: Budget) -> impl Strategy<Value = Vec<Fault>> + Clone {
    let steps = squall_explore::strategies::faults(budget);
    steps.prop_map(|steps| steps.into_iter().map(Fault::generated).collect())
}

/// Builds and runs a test for each value that `strategy` generates.
///
/// # Panics
///
/// Panics with the report of the smallest failing case.
#[track_caller]
pub fn for_all<S: Strategy>(config: Config, strategy: S, test: impl Fn(S::Value) -> Test) {
    let cases = config.cases;
    match try_for_all(config, strategy, test) {
        Ok(()) => {}
        Err(Failure::Seed(failed)) => panic!(
            "one of {cases} cases failed; this is the shrunk case\n\
             (to run it alone, copy its faults into a test with `seeds({})`)\n{failed}",
            failed.seed
        ),
        Err(failure) => panic!("{failure}"),
    }
}

/// Like [`for_all`], but returns the failure instead of panicking.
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
    // proptest runs progressively smaller cases, so the last failure is the smallest.
    let smallest = RefCell::new(None);
    let result = TestRunner::new(config).run(&strategy, |value| {
        let Err(failure) = test(value).try_run() else {
            return Ok(());
        };
        smallest.replace(Some(failure));
        Err(TestCaseError::fail("the test failed"))
    });
    match (result, smallest.into_inner()) {
        (Ok(()), _) => Ok(()),
        (Err(_), Some(Failure::Seed(mut failed))) => {
            failed.replay = Replay::for_current_test(None, None);
            Err(Failure::Seed(failed))
        }
        (Err(_), Some(failure)) => Err(failure),
        (Err(error), None) => Err(Failure::Input(Diagnostic::new(error.to_string()).into())),
    }
}
