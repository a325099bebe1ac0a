//! `squall init`, `squall generate` and `--explore`, plus the helpers that all commands use to open
//! and run a scenario.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_explore::SystemLayout;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{BuildInfo, Replay, RunRecord, Verdict};
use squall_report::page;
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::ScenarioProgram;
use squall_scenario::file::write::write;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};

use crate::args::GenerateArgs;
use crate::exit::{CommandExit, CommandResult, check_stdout, reject_input};
use crate::options::RunSelection;

/// The default seed.
pub(crate) const SEED: u64 = 1;

/// Runs `squall generate`.
pub(crate) fn generate(args: &GenerateArgs, programs: &ProgramRegistry) -> CommandResult {
    print_scenario(&args.file, &RunSelection::new(&args.variant, args.seed, true), programs)
}

/// Runs `squall init`.
pub(crate) fn init(file: &Path, programs: &ProgramRegistry) -> CommandResult {
    print_scenario(file, &RunSelection::new(&None, SEED, false), programs)
}

/// Prints a standalone scenario that reproduces the selected run.
fn print_scenario(path: &Path, chance: &RunSelection, programs: &ProgramRegistry) -> CommandResult {
    let (plan, seed) = open(path, chance, programs)?;
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.seed = Some(seed);
    // The file's `expected` and `allow_failure` do not apply to generated faults.
    scenario.verdict = Verdict::Passed;
    scenario.expected_failures.clear();
    scenario.allow_failure = None;
    let file = path.display();
    let command = command("run", path, chance);
    let from = if chance.explore {
        format!("Generated with seed {seed} from {file}")
    } else {
        format!("From {file}")
    };
    let comment = format!("{from}: the same run as\n{command}");
    let text = write(&scenario, &comment);
    check_stdout(std::io::stdout().lock().write_all(text.as_bytes()))?;
    Ok(CommandExit::Passed)
}

/// Plans a scenario file, generating faults if `--explore` is set, and returns the plan and the
/// seed. Prints any errors.
pub(crate) fn open(
    file: &Path,
    chance: &RunSelection,
    programs: &ProgramRegistry,
) -> Result<(ScenarioPlan, u64), CommandExit> {
    try_to_open(file, chance, programs).map_err(reject_input)
}

fn try_to_open(
    file: &Path,
    chance: &RunSelection,
    programs: &ProgramRegistry,
) -> Result<(ScenarioPlan, u64), Diagnostics> {
    let mut scenario =
        Scenario::open_as(file, chance.variant.as_deref(), &programs.invariants, &|project| {
            programs.host_network_ports(project)
        })?;
    if let Some(program) = &chance.default_program {
        let others = ScenarioProgram::named(0, program);
        scenario.system.programs.insert("*".to_owned(), others);
    }
    let plan = plan_scenario(scenario, file, programs)?;
    let seed = chance.seed.or(plan.scenario.seed).unwrap_or(SEED);
    if !chance.explore {
        return Ok((plan, seed));
    }
    if !has_budget(&plan) {
        let origin = Origin::new(plan.scenario.file.clone(), 0);
        let problem = Diagnostic::at(origin, "nothing to explore: no phase has an `explore`");
        let help = "add the faults and their targets to a phase: `explore: {faults: [kill], services: [NAME]}`";
        return Err(problem.help(help).into());
    }
    Ok((with_generated_faults(&plan, file, seed, programs)?, seed))
}

/// Returns true if any phase has an `explore` section, which limits the faults to generate.
pub(crate) fn has_budget(plan: &ScenarioPlan) -> bool {
    let mut phases = plan.scenario.phases.iter();
    phases.any(|phase| phase.explore.is_some())
}

/// Plans a scenario with the faults generated from `seed`.
pub(crate) fn with_generated_faults(
    plan: &ScenarioPlan,
    file: &Path,
    seed: u64,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let scenario = squall_explore::generate(&plan.scenario, &SystemLayout::from_plan(plan), seed);
    Ok(ScenarioPlan { allow_ineffective_faults: true, ..plan_scenario(scenario, file, programs)? })
}

/// Plans a scenario, resolving its paths relative to `file`.
pub(crate) fn plan_scenario(
    scenario: Scenario,
    file: &Path,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let directory = file.parent().unwrap_or(Path::new(""));
    ScenarioPlan::new(scenario, directory, programs)
}

/// Runs a plan in the simulation without printing anything.
pub(crate) fn simulate(plan: &ScenarioPlan, seed: u64) -> Result<RunRecord, RunError> {
    let options = RunOptions { seed, trace: None };
    squall_platform_simulated::run(plan, squall_service::exec, &options, Arc::new(()))
}

/// Runs a plan for an HTML report, adding the container implementations, the replay command and
/// traces of the notable requests.
pub(crate) fn simulate_with_traces(
    plan: &ScenarioPlan,
    seed: u64,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let mut record = simulate(plan, seed)?;
    record.origin.replay = replay;
    record.origin.containers = squall_platform_simulated::with_versions(&plan.outline.containers);
    record.origin.build = Some(build_info());
    let requests = page::notable(&record);
    record.request_traces =
        squall_platform_simulated::trace_requests(plan, squall_service::exec, &record, requests)?;
    Ok(record)
}

/// Returns the Squall version and the current date.
pub(crate) fn build_info() -> BuildInfo {
    let date = chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now());
    BuildInfo {
        squall: env!("SQUALL_VERSION").to_owned(),
        date: date.format("%Y-%m-%d %H:%M UTC").to_string(),
    }
}

/// Converts a scenario name to a file stem: `web (kvstore)` becomes `web-kvstore`.
pub(crate) fn file_stem(name: &str, variant: Option<&str>) -> String {
    match variant {
        Some(variant) => name.replace(&format!(" ({variant})"), &format!("-{variant}")),
        None => name.to_owned(),
    }
}

/// Returns the `squall` command line that runs the subcommand `what` with this file and run
/// selection.
pub(crate) fn command(what: &str, file: &Path, chance: &RunSelection) -> String {
    replay(file, chance).command(what)
}

/// Returns the program and arguments that reproduce this run.
pub(crate) fn replay(file: &Path, chance: &RunSelection) -> Replay {
    let file = file.display().to_string();
    let file = if file.contains(char::is_whitespace) { format!("'{file}'") } else { file };
    // Use `argv[0]`, which is `squall` or the name of a custom binary.
    let path = std::env::args_os().next().map(PathBuf::from);
    let name = path.as_deref().and_then(Path::file_name);
    Replay {
        program: name.map_or("squall".into(), |name| name.to_string_lossy().into_owned()),
        arguments: [vec![file], options(chance)].concat().join(" "),
    }
}

/// Converts a run selection back to command-line options.
pub(crate) fn options(chance: &RunSelection) -> Vec<String> {
    let mut options = Vec::new();
    if let Some(program) = &chance.default_program {
        options.extend(["--default-program".to_owned(), program.clone()]);
    }
    if let Some(variant) = &chance.variant {
        options.extend(["--variant".to_owned(), variant.clone()]);
    }
    if chance.explore {
        options.push("--explore".to_owned());
    }
    if let Some(seed) = chance.seed {
        options.extend(["--seed".to_owned(), seed.to_string()]);
    }
    options
}
