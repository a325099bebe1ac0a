//! Opens a scenario for any command that runs it: applies the options, plans it, finds its test
//! harness, and runs it without faults if the generated faults depend on that.

use std::borrow::Cow;
use std::path::Path;
use std::time::Duration;

use squall_explore::isolated::{self, ChildLimits};
use squall_explore::{BASELINE_SEED, FailedCheck, RunGenerator};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{RunRecord, Summary, Verdict};
use squall_runner::RunOptions;
use squall_runner::event_counts::{EventCounts, EventCountsSink};
use squall_scenario::file::ScenarioProgram;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan, TestHarness};
use squall_testbed::{Selection, images, test_workload};

use crate::discovery::{self, DefaultScenario};
use crate::excerpt::reject_project;
use crate::exit::{CommandExit, print_stderr, simulator_error};
use crate::explore::{self, SEED};

/// Limits of the runs that precede the real one.
pub(crate) const BASELINE_LIMITS: ChildLimits =
    ChildLimits { real_time: Duration::from_secs(1_200), memory_bytes: 8 << 30 };

/// The reason why a scenario cannot run.
pub(crate) enum OpenError {
    Invalid(Diagnostics),
    /// The record of a discovery run in which no request worked.
    NoBaseline(Box<RunRecord>),
    /// The discovery run has no result.
    Simulator(String),
}

impl From<Diagnostics> for OpenError {
    fn from(problems: Diagnostics) -> Self {
        Self::Invalid(problems)
    }
}

impl OpenError {
    /// Prints the error and returns its exit status.
    pub(crate) fn print(self, file: &Path, programs: &ProgramRegistry) -> CommandExit {
        match self {
            Self::Invalid(problems) => reject_project(file, programs)(problems),
            Self::Simulator(error) => simulator_error(error),
            Self::NoBaseline(record) => {
                let Summary { scenario, unsupported, .. } = &record.summary;
                print_stderr(format_args!("inconclusive: {scenario}: {}", unsupported.join("; ")));
                CommandExit::Inconclusive
            }
        }
    }
}

/// Opens a scenario without running anything. A default scenario has no clients and no faults.
pub(crate) fn planned(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<RunGenerator, Diagnostics> {
    generator(explore::plan_scenario(read(file, selection, programs)?, file, programs)?)
}

/// Opens a scenario for the simulation.
pub(crate) fn simulated(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<RunGenerator, OpenError> {
    let mut generator = planned(file, selection, programs)?;
    if let Some(default) = DefaultScenario::discover(&generator, file, programs)? {
        let scenario = default.scenario(programs, true)?;
        generator = self::generator(explore::plan_scenario(scenario, file, programs)?)?;
    }
    if selection.explore && generator.needs_baseline() {
        let (record, events) = run_baseline(&generator, file, selection)?;
        generator.set_baseline(&record, events);
    }
    Ok(generator)
}

/// Opens a scenario for Docker or Kubernetes. `programs` is the registry of the simulation.
pub(crate) fn real(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<RunGenerator, OpenError> {
    let mut real = ProgramRegistry::for_real_platform();
    real.invariants = programs.invariants.clone();
    real.permissions = programs.permissions.clone();
    let plan_real = |scenario: &Scenario| {
        let plan = explore::plan_scenario(scenario.clone(), file, &real)?;
        // The platform obtains its own images. Local copies are needed only to find the harness.
        let mut with_images = real.clone();
        with_images.images = Some(squall_scenario::ImageLookup::new(images::lookup(
            real.permissions.clone(),
            images::PullMode::Disabled,
            crate::terminal::frontend(),
        )));
        let with_images = explore::plan_scenario(scenario.clone(), file, &with_images)?;
        RunGenerator::new(plan, TestHarness::discover(&with_images)?)
    };
    let mut scenario = read(file, selection, &real)?;
    let mut real = plan_real(&scenario)?;
    if discovery::is_needed(&real) {
        let default = match planned(file, selection, programs) {
            Ok(simulated) => DefaultScenario::discover(&simulated, file, programs)?,
            // The real platform may accept what the simulation rejects.
            Err(_) => None,
        };
        let default = default.unwrap_or_else(|| DefaultScenario::unverified(real.base()));
        scenario = default.scenario(programs, programs.permissions.allows_writes)?;
        discovery::check_reachable(&scenario)?;
        real = plan_real(&scenario)?;
    }
    if selection.explore && real.needs_baseline() {
        // A measurement on the platform would give the same seed different faults each time.
        let simulated = explore::plan_scenario(scenario, file, programs).and_then(generator);
        match simulated.and_then(|simulated| run_baseline(&simulated, file, selection)) {
            Ok((record, events)) => real.set_baseline(&record, events),
            Err(problems) if real.measures_workload() => return Err(problems.into()),
            Err(_) => print_stderr(
                "note: the system cannot be simulated, so peers are derived only from its manifests",
            ),
        }
    }
    Ok(real)
}

/// Reads a scenario, and completes a default scenario by discovery.
pub(crate) fn scenario(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<Scenario, OpenError> {
    let scenario = read(file, selection, programs)?;
    if !scenario.is_generated() {
        return Ok(scenario);
    }
    match DefaultScenario::discover(&planned(file, selection, programs)?, file, programs)? {
        Some(default) => Ok(default.scenario(programs, true)?),
        None => Ok(scenario),
    }
}

/// Adds the harness in a plan's containers to the plan.
pub(crate) fn generator(plan: ScenarioPlan) -> Result<RunGenerator, Diagnostics> {
    let harness =
        TestHarness::discover(&plan).map_err(|errors| plan.secrets.masked_errors(errors))?;
    RunGenerator::new(plan, harness)
}

/// Returns the plan and the seed of the selected run.
pub(crate) fn select(
    generator: &RunGenerator,
    selection: &Selection,
    seed: Option<u64>,
) -> Result<(ScenarioPlan, u64), Diagnostics> {
    let scenario = &generator.base().scenario;
    if selection.explore && !generator.has_budget() {
        let origin = Origin::new(scenario.file.clone(), 0);
        let problem = Diagnostic::at(origin, "nothing to explore: no phase has an `explore`");
        let help = "add the faults and their targets to a phase: `explore: {faults: [kill], services: [NAME]}`";
        return Err(problem.help(help).into());
    }
    let seed = seed.or(scenario.seed).unwrap_or(SEED);
    Ok((generator.plan(seed, selection.explore).map(Cow::into_owned)?, seed))
}

fn read(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<Scenario, Diagnostics> {
    let variant = selection.variant.as_deref();
    crate::record::reject_as_scenario(file)?;
    let mut scenario = programs.open_scenario_with(
        file,
        variant,
        &squall_scenario::file::ComposeSelection {
            files: selection.files.clone(),
            profiles: selection.profiles.clone(),
        },
    )?;
    if let Some(program) = &selection.default_program {
        scenario.system.programs.insert("*".to_owned(), ScenarioProgram::named(0, program));
    }
    for name in &selection.real {
        scenario
            .system
            .programs
            .insert(name.clone(), ScenarioProgram::named(0, squall_container::REAL));
    }
    if let Some(test) = &selection.test {
        let workload = test_workload(test).map_err(Diagnostic::new)?;
        let service = workload.target.value.clone();
        let directory = file.parent().unwrap_or(Path::new(""));
        if scenario.use_test(workload, directory, &programs.source(directory))? {
            print_stderr(format_args!(
                "note: service `{service}` runs only the `--test` command, not its own command"
            ));
        }
    }
    Ok(scenario)
}

/// Runs the scenario without generated faults, and reports if that does not pass.
fn run_baseline(
    generator: &RunGenerator,
    file: &Path,
    selection: &Selection,
) -> Result<(RunRecord, EventCounts), Diagnostics> {
    let plan = generator.plan(BASELINE_SEED, false)?;
    let selection = Selection { explore: false, ..selection.clone() };
    let replay =
        format!("replay: {}", explore::command("run", file, &selection, Some(BASELINE_SEED)));
    let outcome = isolated::run(&BASELINE_LIMITS, || {
        let event_counts = generator.has_failpoints().then(EventCountsSink::default);
        let options = RunOptions { seed: BASELINE_SEED, event_counts, ..RunOptions::default() };
        let record = explore::simulate_with(&plan, &options).map_err(|error| error.to_string())?;
        Ok((record, options.event_counts.map(|sink| sink.lock().clone()).unwrap_or_default()))
    });
    let (record, events) = outcome
        .map_err(|error| error.to_string())
        .and_then(|outcome| outcome.value().map_err(|(what, _)| what)?)
        .map_err(|error| {
            let message = format!("the run without faults has no result: {error}");
            Diagnostic::at(Origin::new(plan.scenario.file.clone(), 0), message).help(&replay)
        })?;
    let summary = &record.summary;
    let (result, checks) = match summary.verdict {
        Verdict::Failed => ("fails", FailedCheck::from_summary(summary)),
        Verdict::Inconclusive if generator.measures_workload() => {
            ("is inconclusive", FailedCheck::inconclusive_in(summary))
        }
        // Checks such as `recovers` are inconclusive without faults.
        Verdict::Passed | Verdict::Inconclusive => return Ok((record, events)),
    };
    let checks: Vec<String> = checks.iter().map(|check| format!(": {check}")).take(1).collect();
    print_stderr(format_args!(
        "note: the scenario {result} even without generated faults{}\n  {replay}",
        checks.concat()
    ));
    Ok((record, events))
}
