//! `squall generate` and `--explore`, plus the helpers that all commands use to run a scenario.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_explore::RunGenerator;
use squall_host::Diagnostics;
use squall_record::{BuildInfo, Replay, RunRecord, Verdict};
use squall_report::page;
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::write::write;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};
use squall_sweep::ChildRunResult;
use squall_testbed::Selection;

use crate::args::GenerateArgs;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input};
use crate::open;

/// The default seed.
pub(crate) const SEED: u64 = 1;

/// Runs `squall generate`.
pub(crate) fn generate(args: &GenerateArgs, programs: &ProgramRegistry) -> CommandResult {
    let mut selection = Selection { explore: true, ..args.selection.clone() };
    let generator = open::simulated(&args.file, &selection, programs)
        .map_err(|error| error.print(&args.file, programs))?;
    selection.explore = generator.has_budget() || generator.harness().templates.is_empty();
    let (plan, seed) =
        open::select(&generator, &selection, Some(args.seed)).map_err(reject_input)?;
    generator.notes().iter().for_each(|note| print_stderr(format_args!("note: {note}")));
    print_scenario(&args.file, &selection, &plan, seed)
}

/// Prints a standalone scenario that reproduces the selected run.
fn print_scenario(
    path: &Path,
    selection: &Selection,
    plan: &ScenarioPlan,
    seed: u64,
) -> CommandResult {
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.seed = Some(seed);
    // The file's `expected` and `allow_failure` do not apply to generated faults.
    scenario.verdict = Verdict::Passed;
    scenario.expected_failures.clear();
    scenario.allow_failure = None;
    let file = path.display();
    let command = command("run", path, selection, Some(seed));
    let from = if selection.explore {
        format!("Generated with seed {seed} from {file}")
    } else {
        format!("From {file}")
    };
    let comment = format!("{from}: the same run as\n{command}");
    let text = write(&scenario, &squall_record::untrusted::printable(&comment));
    check_stdout(std::io::stdout().lock().write_all(text.as_bytes()))?;
    Ok(CommandExit::Passed)
}

/// Returns the plan and the seed of the selected run in the simulation. Prints any errors.
pub(crate) fn open(
    file: &Path,
    selection: &Selection,
    seed: Option<u64>,
    programs: &ProgramRegistry,
) -> Result<(ScenarioPlan, u64), CommandExit> {
    let generator =
        open::simulated(file, selection, programs).map_err(|error| error.print(file, programs))?;
    open::select(&generator, selection, seed).map_err(reject_input)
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
    simulate_with(plan, &RunOptions { seed, ..RunOptions::default() })
}

pub(crate) fn simulate_with(
    plan: &ScenarioPlan,
    options: &RunOptions,
) -> Result<RunRecord, RunError> {
    let mut record =
        squall_platform_simulated::run(plan, squall_service::exec, options, Arc::new(()))?;
    plan.add_unmet_commands(&mut record.summary);
    Ok(record)
}

/// Generates the run of one seed and runs it in the simulation.
pub(crate) fn simulate_seed(
    generator: &RunGenerator,
    seed: u64,
    explore: bool,
) -> Result<RunRecord, Box<ChildRunResult>> {
    let plan = generator.plan(seed, explore).map_err(|error| ChildRunResult::SimulatorError {
        what: "cannot plan the generated steps".to_owned(),
        text: error.to_string(),
    })?;
    simulate(&plan, seed).map_err(|error| Box::new(Err(error).into()))
}

/// Reduces the result of [`simulate_seed`] to what a child process returns.
pub(crate) fn child_result(result: Result<RunRecord, Box<ChildRunResult>>) -> ChildRunResult {
    result.map_or_else(|error| *error, |record| ChildRunResult::Completed(record.summary))
}

/// Runs a plan for an HTML report, adding the container implementations, the replay command,
/// headers and bodies, and traces of the notable requests.
pub(crate) fn simulate_with_traces(
    plan: &ScenarioPlan,
    seed: u64,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let options = RunOptions { seed, records_exchanges: true, ..RunOptions::default() };
    let mut record = simulate_with(plan, &options)?;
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
    let stem = match variant {
        Some(variant) => name.replace(&format!(" ({variant})"), &format!("-{variant}")),
        None => name.to_owned(),
    };
    // The project chooses the name, so it must not select a directory.
    stem.replace('/', "-")
}

/// Returns the `squall` command line that runs the subcommand `what` with this file and run
/// selection.
pub(crate) fn command(what: &str, file: &Path, selection: &Selection, seed: Option<u64>) -> String {
    replay(file, selection, seed).command(what)
}

/// Returns the program and arguments that reproduce this run.
pub(crate) fn replay(file: &Path, selection: &Selection, seed: Option<u64>) -> Replay {
    let words = std::iter::once(file.display().to_string()).chain(options(selection, seed));
    // Use `argv[0]`, which is `squall` or the name of a custom binary.
    let path = std::env::args_os().next().map(PathBuf::from);
    let name = path.as_deref().and_then(Path::file_name);
    Replay {
        program: name.map_or("squall".into(), |name| name.to_string_lossy().into_owned()),
        arguments: words.map(quote).collect::<Vec<_>>().join(" "),
    }
}

/// Quotes a word for a POSIX shell, if necessary.
pub(crate) fn quote(word: String) -> String {
    if word.chars().all(|char| char.is_alphanumeric() || "%+,-./:=@_".contains(char)) {
        return word;
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Converts a run selection back to command-line options.
pub(crate) fn options(selection: &Selection, seed: Option<u64>) -> Vec<String> {
    let mut options = selection.to_args();
    if let Some(seed) = seed {
        options.extend(["--seed".to_owned(), seed.to_string()]);
    }
    options.extend(crate::permissions::options());
    options
}
