//! Converts a test to a scenario plan, and reports all of its errors together.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_compose::ComposeProject;
use squall_container::FileSource;
use squall_explore::RunGenerator;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_scenario::file::Scenario;
use squall_scenario::{ManifestSource, ScenarioPlan, TestHarness};

use crate::failure::Failure;
use crate::fault::Fault;
use crate::workload::WorkloadSlot;
use crate::{Test, phase};

/// For a test without phases, the time that the scenario continues after the last fault.
const QUIET: Duration = Duration::from_secs(10);

impl Test {
    /// Validates the test and builds its plan with these faults.
    pub(crate) fn plan(&self, faults: &[(Origin, Fault)]) -> Result<RunGenerator, Failure> {
        let mut programs = squall_platform_simulated::programs(
            squall_service::programs(),
            squall_service::validate_command,
        );
        for (name, (_, loader)) in &self.programs {
            programs.add(name, squall_platform_simulated::user_program(loader.clone()));
        }
        programs.permissions = self.permissions.clone();
        let (scenario, mut problems) = self.scenario(faults);
        let project = self.project();
        let files =
            self.directory.as_ref().map(|directory| (directory, programs.source(directory)));
        let manifest = match &files {
            Some((directory, source)) => ManifestSource::In(directory, source),
            None => ManifestSource::Read(&project),
        };
        let workloads = self.workloads(&vec![WorkloadSlot::default(); self.workloads.len()]);
        let mut plan = None;
        // An unreadable file has already been reported. Planning the empty scenario would only add
        // a duplicate error.
        if self.directory.is_some() || !self.services.is_empty() {
            match ScenarioPlan::with(scenario, manifest, workloads, &programs) {
                Ok(made) => {
                    self.check_programs(&made, &mut problems);
                    plan = Some(ScenarioPlan { allow_ineffective_faults: true, ..made });
                }
                Err(Diagnostics(more)) => problems.extend(more),
            }
        }
        Diagnostics::check(problems)?;
        let plan = plan.ok_or_else(|| {
            let origin =
                Origin::new(self.scenario.file.clone(), self.scenario.system.manifests.line());
            let problem = Diagnostic::at(origin, "this test has no service");
            let help = "add one: `test.service(\"api\", run)`";
            Failure::Input(problem.help(help).into())
        })?;
        let harness = TestHarness::discover(&plan)?;
        Ok(RunGenerator::new(plan, harness)?)
    }

    /// Returns the faults that `seed` generates within the `explore` budgets of a scenario file.
    pub(crate) fn generated_faults(
        &self,
        generator: &RunGenerator,
        seed: u64,
    ) -> Vec<(Origin, Fault)> {
        let scenario = &generator.base().scenario;
        let steps = squall_explore::generate::steps(scenario, generator.layout(), seed);
        let mut start = Duration::ZERO;
        let mut drawn = Vec::new();
        for (steps, lasts) in steps.into_iter().zip(scenario.max_phase_durations()) {
            drawn.extend(steps.into_iter().map(|step| {
                let origin = Origin::new(scenario.file.clone(), step.line);
                let at = start + step.at;
                (origin, Fault::from(step).at(at))
            }));
            start += lasts;
        }
        drawn
    }

    /// Returns the scenario with the test's additions, and any errors in them.
    fn scenario(&self, faults: &[(Origin, Fault)]) -> (Scenario, Vec<Diagnostic>) {
        let mut scenario = self.scenario.clone();
        let mut problems = self.problems.clone();
        let mut report_error = |origin: &Origin, message: String, help: &str| {
            problems.push(Diagnostic::at(origin.clone(), message).help(help));
        };
        let start = Origin::new(scenario.file.clone(), scenario.system.manifests.line());
        if self.directory.is_some()
            && let Some(service) = self.services.first()
        {
            let message = format!(
                "cannot add the service `{}` to a test that has a Compose file",
                service.name
            );
            report_error(&service.origin, message, "add it to the Compose file");
        }
        if scenario.phases.is_empty() {
            let ends = self.faults.iter().map(|(_, fault)| fault.end());
            let quiet = ends.max().unwrap_or_default() + QUIET;
            let lasts = self.lasts.unwrap_or(quiet);
            let phase = phase::phase("main", lasts, start.line);
            scenario.phases.push(phase);
        } else if self.lasts.is_some() {
            let help = "remove `duration`: the phases determine it";
            report_error(&start, "a test cannot have both phases and a duration".to_owned(), help);
        }
        // Phases without a fixed duration count with their maximum.
        let lengths = scenario.max_phase_durations();
        let end: Duration = lengths.iter().sum();
        for (origin, fault) in faults {
            if fault.0.at >= end || fault.end() > end {
                let message = format!("{fault} extends beyond the end of the scenario at {end:?}");
                report_error(origin, message, "shorten it, or make the scenario longer");
                continue;
            }
            if fault.0.duration.is_some() && !fault.0.action.can_be_undone() {
                let message = format!("{fault}: this step does not accept a duration");
                report_error(origin, message, "remove `lasting`");
                continue;
            }
            let mut step = fault.0.clone();
            for (phase, lasts) in scenario.phases.iter_mut().zip(&lengths) {
                match step.at.checked_sub(*lasts) {
                    Some(later) => step.at = later,
                    None => {
                        phase.steps.push(step);
                        break;
                    }
                }
            }
        }
        (scenario, problems)
    }

    /// Returns the test's services as a Compose project.
    fn project(&self) -> ComposeProject {
        ComposeProject {
            name: "test".to_owned(),
            file: self.scenario.file.clone(),
            source: FileSource::default(),
            services: self.services.clone(),
            inactive: Vec::new(),
            networks: BTreeMap::new(),
            without_effect: Vec::new(),
            warnings: Vec::new(),
            outside_paths: Vec::new(),
        }
    }

    /// Returns the workloads as programs that store their results in `slots`.
    pub(crate) fn workloads(&self, slots: &[WorkloadSlot]) -> Vec<squall_scenario::WorkloadClient> {
        let workloads = self.workloads.iter().zip(slots);
        workloads
            .map(|((name, work), slot)| squall_scenario::WorkloadClient {
                name: name.clone(),
                program: slot.program(work),
            })
            .collect()
    }

    /// Reports programs that match no service or image, which usually indicates a typo.
    fn check_programs(&self, plan: &ScenarioPlan, problems: &mut Vec<Diagnostic>) {
        let outline = &plan.outline;
        let units = outline.units.iter();
        for (name, (origin, _)) in &self.programs {
            if !units.clone().any(|unit| unit.programs.contains(name)) {
                let names = outline.unit_names();
                let message = format!(
                    "a program is assigned to `{name}`, but no service, workload or image in the system has that name"
                );
                let help = format!(
                    "name a {} ({}), or an image of {}",
                    outline.terms.unit,
                    names.join(", "),
                    outline.terms.manifests
                );
                problems.push(Diagnostic::at(origin.clone(), message).help(help));
            }
        }
    }
}
