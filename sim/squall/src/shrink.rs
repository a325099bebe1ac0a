//! Removes the faults and the operations that a failure does not need. The other reductions of `squall shrink` would change
//! parts of the test that its output does not show.

use std::ops::Range;

use squall_explore::shrink::minimize;
use squall_host::Origin;
use squall_record::Signature;
use squall_scenario::ProgramRegistry;

use crate::failure::{Failed, Failure};
use crate::run::Job;
use crate::seeds::SeedSource;
use crate::{Fault, Operation, Test};

/// The limit for each of the two searches.
const RUNS_MAX: usize = 40;

/// The number of seeds with which a single fault is tried.
const OTHER_SEEDS: u64 = 4;

impl Test {
    /// Returns the failure with the fewest faults, and then the fewest operations, that has the same signature.
    pub(crate) fn shrink(&self, programs: &ProgramRegistry, failed: Box<Failed>) -> Box<Failed> {
        let faults = failed.faults.clone();
        let operations = failed.operations.clone();
        let failed = self.reduce(programs, failed, &faults, |faults| (faults, operations.clone()));
        let failed = self.with_one_fault(programs, &failed).unwrap_or(failed);
        let Some(operations) = &operations else { return failed };
        let faults = failed.faults.clone();
        self.reduce(programs, failed, operations, |operations| (faults.clone(), Some(operations)))
    }

    /// Tries each fault alone with other seeds. The others may only set up a precondition, such as which
    /// replica is the leader.
    fn with_one_fault(&self, programs: &ProgramRegistry, failed: &Failed) -> Option<Box<Failed>> {
        let signature = signatures(failed).into_iter().next()?;
        let seeds = failed.seed.saturating_add(1)..failed.seed.saturating_add(1 + OTHER_SEEDS);
        let mut faults = failed.faults.iter().filter(|_| (2..=4).contains(&failed.faults.len()));
        faults.find_map(|fault| {
            let alone =
                self.failure_with(programs, vec![fault.clone()], seeds.clone(), &signature)?;
            Some(Box::new(Failed { replay: failed.replay.clone(), has_other_seed: true, ..*alone }))
        })
    }

    /// Removes elements of `all`. `case` returns the faults and the operations for a subset.
    fn reduce<T: Clone>(
        &self,
        programs: &ProgramRegistry,
        mut smallest: Box<Failed>,
        all: &[T],
        case: impl Fn(Vec<T>) -> (Vec<Fault>, Option<Vec<Operation>>),
    ) -> Box<Failed> {
        let Some(signature) = signatures(&smallest).into_iter().next() else { return smallest };
        let mut runs = 0;
        minimize(all.len(), |kept| {
            runs += 1;
            if runs > RUNS_MAX {
                return false;
            }
            let (faults, operations) = case(kept.iter().map(|index| all[*index].clone()).collect());
            let test = Self { operations, ..self.clone() };
            let Some(failed) =
                test.failure_with(programs, faults, smallest.seed.range(), &signature)
            else {
                return false;
            };
            // The command replays the run with all faults and operations.
            let replay = smallest.replay.clone();
            let has_other_seed = smallest.has_other_seed;
            *smallest = Failed { replay, has_other_seed, ..*failed };
            true
        });
        smallest
    }

    /// Runs `seeds` with only these faults, and returns the first failure if it has the signature.
    fn failure_with(
        &self,
        programs: &ProgramRegistry,
        faults: Vec<Fault>,
        seeds: Range<u64>,
        signature: &Signature,
    ) -> Option<Box<Failed>> {
        let faults = Vec::from_iter(faults.into_iter().map(|fault| self.locate(fault)));
        let testbed = self.testbed(programs, &faults, false).ok()?;
        match self.run_in_parallel(&testbed, &faults, seeds.map(Job::from)) {
            Err(Failure::Seed(failed))
                if signatures(&failed).iter().any(|it| it.preserves(signature)) =>
            {
                Some(failed)
            }
            _ => None,
        }
    }

    /// Returns a fault with its source location.
    pub(crate) fn locate(&self, fault: Fault) -> (Origin, Fault) {
        (Origin::new(self.scenario.file.clone(), fault.step.line), fault)
    }
}

fn signatures(failed: &Failed) -> Vec<Signature> {
    let record = failed.cause.as_ref();
    record.map_or(Vec::new(), |record| Signature::all(&record.summary))
}
