//! Removes the faults that a failure does not need. The other reductions of `squall shrink` would change
//! parts of the test that its output does not show.

use squall_explore::shrink::minimize;
use squall_host::Origin;
use squall_record::Signature;
use squall_scenario::ProgramRegistry;

use crate::failure::{Failed, Failure};
use crate::seeds::SeedSource;
use crate::{Fault, Test};

const RUNS_MAX: usize = 40;

impl Test {
    /// Returns the failure with the fewest faults that has the same signature.
    pub(crate) fn shrink_faults(
        &self,
        programs: &ProgramRegistry,
        failed: Box<Failed>,
    ) -> Box<Failed> {
        let Some(signature) = signatures(&failed).into_iter().next() else {
            return failed;
        };
        let (all, mut smallest, mut runs) = (failed.faults.clone(), failed, 0);
        minimize(all.len(), |kept| {
            runs += 1;
            if runs > RUNS_MAX {
                return false;
            }
            let faults = Vec::from_iter(kept.iter().map(|index| self.locate(all[*index].clone())));
            let testbed = self.testbed(programs, &faults, false);
            match testbed
                .and_then(|testbed| self.run_in_parallel(&testbed, &faults, smallest.seed.range()))
            {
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

    /// Returns a fault with its source location.
    pub(crate) fn locate(&self, fault: Fault) -> (Origin, Fault) {
        (Origin::new(self.scenario.file.clone(), fault.step.line), fault)
    }
}

fn signatures(failed: &Failed) -> Vec<Signature> {
    let record = failed.cause.as_ref();
    record.map_or(Vec::new(), |record| Signature::all(&record.summary))
}
