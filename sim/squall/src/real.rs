//! Runs a test on Docker or Kubernetes, if `SQUALL_ON` selects one.
//!
//! The test is planned for the simulation first, so a seed has the same faults on both.
//!
//! | module | contents |
//! |---|---|
//! | `platform` | the selected platform |
//! | `image` | runs the test's programs in containers |
//! | `compose` | the Compose file of a system that is defined in code |

mod compose;
mod image;
mod platform;

use std::ops::Range;
use std::sync::Arc;

use squall_host::{Diagnostics, Origin};
use squall_record::RunRecord;
use squall_scenario::file::SystemManifests;
use squall_scenario::{ManifestSource, ProgramRegistry, Scenario, ScenarioPlan};
use squall_testbed::{Frontend, PlannedRun, RealPlatform, Testbed};

use crate::cores::Permit;
use crate::images::Stderr;
use crate::run::with_generated;
use crate::workload::WorkloadSlot;
use crate::{Failure, Fault, Test};
use image::TestImage;
use platform::to_diagnostics;
pub(crate) use platform::{platform, selected};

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
        platform.check(&self.real_plan(self.scenario(&[]).0)?).map_err(to_diagnostics)?;
        let image = TestImage::build(self, testbed.base())?;
        let mut last = Err(Failure::NoSupportedFault);
        let mut first: Option<PlannedRun> = None;

        for seed in seeds {
            let mut faults = with_generated(faults, testbed, seed);
            let count = faults.len();
            faults.retain(|fault| !fault.is_generated || self.is_supported(platform, fault));
            if faults.is_empty() && count > 0 {
                continue;
            }
            let located = Vec::from_iter(faults.iter().map(|it| self.locate(it.clone())));
            let simulated = self.testbed(programs, &located, false)?.plan(Some(seed))?;
            let mut plan = self.real_plan(Scenario::clone(&simulated.plan.scenario))?;
            plan.image_replacements.clone_from(&image.replacements);

            let mut run = simulated.with_real_plan(plan, first.as_ref());
            first.get_or_insert_with(|| run.clone());
            let check = self.attach_workloads(&mut run);
            let record = run
                .run_on(platform, &run.options(), Arc::new(()), check)
                .map_err(to_diagnostics)?;
            last = Ok(self.evaluate(faults, seed, Ok(record))?);
        }
        last
    }

    /// Prints a note if the platform cannot inject `fault`.
    fn is_supported(&self, platform: &RealPlatform, fault: &Fault) -> bool {
        let plan = self.real_plan(self.scenario(&[self.locate(fault.clone())]).0);
        let Err(Diagnostics(errors)) =
            plan.and_then(|plan| platform.check(&plan).map_err(to_diagnostics))
        else {
            return true;
        };
        let reason = errors.first().map_or("", |it| it.help.as_ref().unwrap_or(&it.message));
        Stderr.print(&format!("note: omitted {fault}: {reason}"));
        false
    }

    fn real_plan(&self, mut scenario: Scenario) -> Result<ScenarioPlan, Diagnostics> {
        let mut programs = ProgramRegistry::for_real_platform();
        programs.permissions = self.permissions.clone();
        let directory = match &self.directory {
            Some(directory) => directory.clone(),
            None => {
                scenario.system.manifests =
                    SystemManifests::Compose(vec![compose::FILE.to_owned().into()]);
                compose::write(&self.services)?
            }
        };
        let workloads = self.workloads(&vec![WorkloadSlot::default(); self.workloads.len()]);
        let manifest = ManifestSource::In(&directory, &programs.source(&directory));
        ScenarioPlan::with(scenario, manifest, workloads, &programs)
    }
}
