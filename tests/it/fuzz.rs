//! Property-based tests of the SplitDim and counter reference systems.
//!
//! proptest generates fault schedules and adds each to the system's `fuzz.yaml`, which defines the
//! load and the invariants. The correct mode and the mode with a known bug get the same schedules.

use proptest::test_runner::Config;
use squall::record::FailedCheck;
use squall::strategies::{Budget, config, faults, for_all, try_for_all};
use squall::{Failure, Fault, Faults, Test, secs};

#[test]
fn splitdim_transactional_mode_keeps_balances_correct_under_random_faults() {
    splitdim().assert_passes("transactionalkvstore");
}

#[test]
fn failure_caused_by_non_atomic_transfer_shrinks_to_one_fault() {
    splitdim().assert_shrinks_to_one_fault("resilientkvstore", "bank/balances-sum-to-zero");
}

#[test]
fn counter_with_batched_increments_stays_correct_under_random_faults() {
    counter().assert_passes("coalesced");
}

#[test]
fn failure_caused_by_early_lock_release_shrinks_to_one_fault() {
    counter().assert_shrinks_to_one_fault("lock-early-release", "linearizable");
}

fn splitdim() -> System {
    let budget = Budget::new(["kvstore", "splitdim1", "splitdim2"], secs(4));
    System { directory: "splitdim", budget, cases: 24, seed: 2 }
}

fn counter() -> System {
    let targets = ["etcd0", "etcd1", "etcd2", "counter1", "counter2", "counter3"];
    System { directory: "ha-counter", budget: Budget::new(targets, secs(7)), cases: 10, seed: 1 }
}

/// A reference system and the fault schedules to generate for it.
struct System {
    /// The system's directory in `scenarios/`.
    directory: &'static str,
    /// Must end before the `quiet` phase of `fuzz.yaml`.
    budget: Budget,
    cases: u32,
    /// The seed of the schedules, chosen so that an early one triggers the known bug.
    seed: u64,
}

impl System {
    /// Asserts that all invariants pass for every generated schedule.
    fn assert_passes(&self, variant: &str) {
        for_all(self.config(), faults(self.budget.clone()), |faults| self.test(variant, faults));
    }

    /// Asserts that a generated schedule fails, and shrinks to one fault that violates `invariant`.
    fn assert_shrinks_to_one_fault(&self, variant: &str, invariant: &str) {
        // The variant passes without faults, so the remaining fault is necessary.
        self.test(variant, Vec::<Fault>::new()).run();
        let schedules = faults(self.budget.clone());
        let result = try_for_all(self.config(), schedules, |faults| self.test(variant, faults));
        let failure = result.expect_err("a generated schedule should trigger the bug");
        let Failure::Seed(failed) = failure else { panic!("{failure}") };
        println!("{failed}");
        let checks = FailedCheck::from_summary(&failed.cause.as_ref().unwrap().summary);
        assert!(checks.iter().any(|check| check.what == invariant), "{checks:?}");
        assert_eq!(failed.faults.len(), 1, "{:?}", failed.faults);
    }

    fn config(&self) -> Config {
        // The failures are expected, so they are not saved.
        Config { failure_persistence: None, ..config(self.cases, self.seed) }
    }

    fn test(&self, variant: &str, faults: impl Faults) -> Test {
        let path = format!("../scenarios/{}/fuzz.yaml", self.directory);
        let mut test = Test::from_file_with(path, Some(variant), &squall_tests::invariants());
        test.faults(faults).seeds(0);
        test
    }
}
