//! Runs a test on Docker or Kubernetes, if `SQUALL_ON` selects one.
//!
//! | module | contents |
//! |---|---|
//! | `platform` | the selected platform |
//! | `image` | runs the test's programs in containers |
//! | `compose` | the Compose file of a system that is defined in code |

pub(crate) mod compose;
mod image;
mod platform;

use std::ops::Range;
use std::sync::Arc;

use squall_host::{Diagnostics, Origin};
use squall_record::RunRecord;
use squall_scenario::{ProgramRegistry, Scenario};
use squall_testbed::{Frontend, PlannedRun, RealPlatform, Testbed};

use crate::cores::Permit;
use crate::images::Stderr;
use crate::run::with_generated;
use crate::{Failure, Fault, Test};
pub(crate) use image::TestImage;
pub(crate) use platform::{platform, selected, to_diagnostics};

impl Test {
    /// Runs one seed after another until one fails. Returns the record of the last one.
    pub(crate) fn run_on_platform(
        &self,
        platform: &RealPlatform,
        programs: &ProgramRegistry,
        testbed: &Testbed,
        faults: &[(Origin, Fault)],
        seeds: Range<u64>,
    ) -> Result<RunRecord, Failure> {
        let _permit = Permit::acquire_platform();
        let check = |scenario| {
            platform.check(&testbed.plan_scenario(scenario)?.plan).map_err(to_diagnostics)
        };
        let note = |text: &str| Stderr.print(&format!("note: {text}"));

        check(self.scenario(&[]).0)?;
        let base = &testbed.base().scenario;
        if base.is_starter {
            // It says which requests are sent, and whether writes are omitted.
            base.description
                .iter()
                .flat_map(|it| it.lines())
                .take_while(|it| !it.is_empty())
                .for_each(note);
        }
        let image = TestImage::of(self, testbed)?;
        let mut last = Err(Failure::NoSupportedFault);
        let mut first: Option<PlannedRun> = None;

        for seed in seeds {
            let mut faults = with_generated(faults, testbed, seed);
            let count = faults.len();
            faults.retain(|fault| !fault.is_generated || self.is_supported(fault, check));
            if faults.is_empty() && count > 0 {
                continue;
            }
            let located = Vec::from_iter(faults.iter().map(|it| self.locate(it.clone())));
            let mut run = self.testbed(programs, &located, false)?.plan(Some(seed))?;
            image.apply(&mut run, first.as_ref());
            first.get_or_insert_with(|| run.clone());

            let add_checks = self.attach_workloads(&mut run);
            let record = run
                .run_on(platform, &run.options(), Arc::new(()), add_checks)
                .map_err(to_diagnostics)?;
            let record = self.evaluate(faults, seed, Ok(record))?;
            // The report of a failure has them too.
            record.summary.notes.iter().for_each(|it| note(it));
            last = Ok(record);
        }
        last
    }

    /// Prints a note if `check` rejects the scenario with `fault`.
    fn is_supported(
        &self,
        fault: &Fault,
        check: impl Fn(Scenario) -> Result<(), Diagnostics>,
    ) -> bool {
        let Err(Diagnostics(errors)) = check(self.scenario(&[self.locate(fault.clone())]).0) else {
            return true;
        };
        let reason = errors.first().map_or("", |it| it.help.as_ref().unwrap_or(&it.message));
        Stderr.print(&format!("note: omitted {fault}: {reason}"));
        false
    }
}
