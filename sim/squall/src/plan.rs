//! Converts a test to a testbed, and reports all of its errors together.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::ComposeProject;
use squall_container::FileSource;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_scenario::file::write::write;
use squall_scenario::file::{Scenario, ScenarioStep, SystemManifests};
use squall_scenario::{ImageLookup, ProgramRegistry, ScenarioPlan};
use squall_testbed::{Code, Findings, OpenError, Project, Request, Source, Target, Testbed};

use crate::cores::Permit;
use crate::failure::Failure;
use crate::fault::Fault;
use crate::run::TestOutput;
use crate::workload::WorkloadSlot;
use crate::{Test, images, phase, real};

/// For a test without phases, the time that the scenario continues after the last fault and the recovery
/// time of its invariants.
const QUIET: Duration = Duration::from_secs(10);

/// What the cases of a property test share.
#[derive(Default)]
pub(crate) struct Cases {
    pub(crate) has_run: bool,
    /// The testbeds that generate faults, by the text of their scenario and services. Opening one may run the
    /// baseline.
    generators: BTreeMap<String, Testbed>,
    /// The image lookups, by the text of their permissions. Each builds an image only once.
    images: BTreeMap<String, ImageLookup>,
}

impl Test {
    /// Returns the programs and the images that the test can run.
    pub(crate) fn registry(&self, cases: &mut Cases) -> Result<ProgramRegistry, Failure> {
        let mut programs = squall_platform_simulated::programs(
            squall_service::programs(),
            squall_service::validate_command,
        );
        for (name, (_, loader)) in &self.programs {
            programs.add(name, squall_platform_simulated::user_program(loader.clone()));
        }
        programs.permissions = self.permissions.clone();
        programs.permissions.pull =
            squall_testbed::images::pull_policy_from_env().map_err(Diagnostics::from)?;
        programs.invariants = self.invariants.clone();
        programs.view.get_or_insert_default();
        let lookup = images::lookup(programs.permissions.clone());
        let shared = cases.images.entry(format!("{:?}", self.permissions)).or_insert(lookup);
        programs.images = Some(shared.clone());
        Ok(programs)
    }

    /// Returns the written faults, and those of the schedules.
    pub(crate) fn all_faults(
        &self,
        programs: &ProgramRegistry,
        cases: &mut Cases,
    ) -> Result<Vec<(Origin, Fault)>, Failure> {
        // The baseline has the operations of its seed, which are the same for all cases.
        let test = Self { operations: None, ..self.clone() };
        let mut faults = self.faults.clone();
        for schedule in &self.schedules {
            let has_expectations = self.scenario.phases.iter().any(|it| !it.expect.is_empty());
            let (mut scenario, problems) = test.scenario(&[]);
            scenario.phases = vec![schedule.phase(has_expectations)?];

            let key = format!("{:?} {:?} {}", self.directory, self.services, write(&scenario, ""));
            let testbed = match cases.generators.entry(key) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let _permit = Permit::acquire(0);
                    entry.insert(test.open(programs, scenario, problems, true)?)
                }
            };

            let generated = generated_faults(testbed, schedule.seed);
            let notes = testbed.notes();
            if generated.is_empty() && !notes.is_empty() {
                return Err(Failure::Input(Diagnostic::new(notes.join("\n")).into()));
            }
            notes.iter().for_each(|note| println!("note: {note}"));
            faults.extend(generated.into_iter().map(|fault| self.locate(fault)));
        }
        Ok(faults)
    }

    /// Validates the test and opens it with these faults. If `explore` is true, seeds generate further
    /// faults within the budgets of a scenario file.
    pub(crate) fn testbed(
        &self,
        programs: &ProgramRegistry,
        faults: &[(Origin, Fault)],
        explore: bool,
    ) -> Result<Testbed, Failure> {
        let (scenario, problems) = self.scenario(faults);
        self.open(programs, scenario, problems, explore)
    }

    fn open(
        &self,
        programs: &ProgramRegistry,
        scenario: Scenario,
        mut problems: Vec<Diagnostic>,
        explore: bool,
    ) -> Result<Testbed, Failure> {
        // Discovery replaces everything except the system.
        let has_additions = self.from_file.as_ref().is_some_and(|read| {
            scenario != Scenario { system: scenario.system.clone(), ..read.clone() }
        });
        let scenario = Scenario { has_library_checks: !self.checks.is_empty(), ..scenario };

        // An unreadable file has already been reported. Planning the empty scenario would only add
        // a duplicate error.
        if self.directory.is_none() && self.services.is_empty() {
            Diagnostics::check(problems)?;
            let error =
                scenario.diagnostic(scenario.system.manifests.line(), "this test has no service");
            return Err(Failure::Input(error.help("add one: `test.service(\"api\", run)`").into()));
        }

        // Only the plan of the simulation shows which containers run the test's programs.
        let request = self.to_request(programs, scenario);
        let simulated = Project::read(Request { target: Target::Simulation, ..request.clone() });
        let mut project = match simulated {
            Ok(project) => project,
            Err(Diagnostics(more)) => return Err(Diagnostics([problems, more].concat()).into()),
        };
        self.check_programs(project.base(), &mut problems);
        Diagnostics::check(problems)?;
        if request.target == Target::Real {
            project = Project::read(request)?;
        }

        if project.needs_discovery() || self.has_chosen_experiments() {
            if has_additions && !self.has_chosen_experiments() {
                let error = Diagnostic::at(
                    Origin::new(self.scenario.file.clone(), 0),
                    "cannot add faults, phases, invariants or settings to a default scenario",
                );
                return Err(Failure::Input(
                    error.help("add a client, or call `default_experiments`").into(),
                ));
            }
        } else if explore {
            project = project.exploring();
        }

        squall_engine::prepare()?;
        Testbed::open(project).map_err(|error| match error {
            OpenError::Invalid(errors) => Failure::Input(errors),
            error => Failure::Input(Diagnostic::new(error.to_string()).into()),
        })
    }

    /// Returns the request for a scenario of this test, on the selected platform.
    fn to_request(&self, programs: &ProgramRegistry, mut scenario: Scenario) -> Request {
        let mut directory = self.directory.clone().unwrap_or_default();
        if let Some(written) = &self.written_services {
            directory = written.path().to_owned();
            scenario.system.manifests =
                SystemManifests::Compose(vec![real::compose::FILE.to_owned().into()]);
        }
        let code = Code {
            scenario,
            directory,
            services: self.directory.is_none().then(|| self.project()),
            workloads: self.workloads(&vec![WorkloadSlot::default(); self.workloads.len()]),
        };

        let source = Source::Code(Box::new(code));
        let selection = self.selection.clone();
        Request {
            target: if real::selected().is_some() { Target::Real } else { Target::Simulation },
            findings: self.source().map(|source| Findings { source, only: None }),
            ..Request::new(source, selection, programs.clone(), Arc::new(TestOutput))
        }
    }

    /// Returns the scenario with the test's additions, and any errors in them.
    pub(crate) fn scenario(&self, faults: &[(Origin, Fault)]) -> (Scenario, Vec<Diagnostic>) {
        let mut scenario = self.scenario.clone();
        let mut problems = self.problems.clone();
        let mut step_errors = Vec::new();
        scenario.generated_workload = self.generated_workload(&mut problems);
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

        if self.has_chosen_experiments()
            && (!faults.is_empty() || self.duration.is_some() || self.operations.is_some())
        {
            let message = "Squall chooses the faults and the duration of this test's experiments";
            let help = "move `fault`, `faults`, `duration` and `operations` to another test";
            report_error(&start, message.to_owned(), help);
            return (scenario, problems);
        }
        if scenario.default_experiments.is_some() {
            if std::mem::take(&mut scenario.is_starter) {
                scenario.phases.clear();
                scenario.description = None;
            }
        } else if scenario.phases.is_empty() {
            let ends = faults.iter().map(|(_, fault)| fault.end());
            let ends = ends.chain(self.operations.iter().flatten().map(|it| it.0.at));
            let recovery = scenario.invariants.iter().filter_map(|it| Some(it.recovery_time()?.0));
            let quiet = ends.max().unwrap_or_default() + recovery.max().unwrap_or_default() + QUIET;
            let duration = self.duration.unwrap_or(quiet);
            let phase = phase::phase("main", duration, start.line);
            scenario.phases.push(phase);
        } else if self.duration.is_some() {
            let help = "remove `duration`: the phases determine it";
            report_error(&start, "a test cannot have both phases and a duration".to_owned(), help);
        }

        // Phases without a fixed duration count with their maximum.
        let lengths = scenario.max_phase_durations();
        let end: Duration = lengths.iter().sum();
        if let Some(late) = self.operations.iter().flatten().find(|it| it.0.at >= end) {
            let message = format!("{late} starts after the end of the scenario at {end:?}");
            report_error(&start, message, "make the scenario longer");
        }

        for (origin, fault) in faults {
            scenario.allow_ineffective_faults |= fault.is_generated;
            for role in &fault.leaders {
                if scenario.roles.iter().all(|other| other.name.value != role.name.value) {
                    scenario.roles.push(role.clone());
                }
            }

            if fault.step.at >= end || fault.end() > end {
                let message = format!("{fault} extends beyond the end of the scenario at {end:?}");
                report_error(origin, message, "shorten it, or make the scenario longer");
                continue;
            }
            let Ok(mut step) = fault.step(&scenario).map_err(|it| step_errors.extend(it.0)) else {
                continue;
            };
            if step.duration.is_some() && !step.action.can_be_undone() {
                let message = format!("{fault}: this step does not accept a duration");
                report_error(origin, message, "remove `lasting`");
                continue;
            }

            for (phase, duration) in scenario.phases.iter_mut().zip(&lengths) {
                match step.at.checked_sub(*duration) {
                    Some(later) => step.at = later,
                    None => {
                        phase.steps.push(step);
                        break;
                    }
                }
            }
        }

        problems.extend(step_errors);
        problems.extend(scenario.bind_invariants().err().into_iter().flat_map(|errors| errors.0));
        (scenario, problems)
    }

    /// Returns the test's services as a Compose project.
    fn project(&self) -> ComposeProject {
        ComposeProject {
            name: "test".to_owned(),
            file: self.scenario.file.clone(),
            files: vec![self.scenario.file.to_string()],
            source: FileSource::default(),
            versions: Default::default(),
            services: self.services.clone(),
            inactive: Vec::new(),
            networks: BTreeMap::new(),
            ignored: Vec::new(),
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

/// Returns the faults that `seed` generates within the `explore` budgets of a scenario file.
pub(crate) fn generated_faults(testbed: &Testbed, seed: u64) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut start = Duration::ZERO;
    let durations = testbed.base().scenario.max_phase_durations();
    for (steps, duration) in testbed.generated_faults(seed).into_iter().zip(durations) {
        faults.extend(steps.into_iter().map(|step| {
            Fault::generated(ScenarioStep { at: start + step.at, ..step }, testbed.inferred_roles())
        }));
        start += duration;
    }
    faults
}
