//! `--explore` and `squall draw`: the faults that a seed draws within a scenario's budgets. And how a scenario is opened
//! and played by all commands.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_explore::SystemFacts;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{Made, Replay, RunRecord, Verdict};
use squall_report::page;
use squall_stage::{RunError, RunOptions};
use squall_story::file::ScenarioProgram;
use squall_story::file::write::write;
use squall_story::{ProgramRegistry, Scenario, ScenarioPlan};

use crate::args::DrawArgs;
use crate::exit::{CommandExit, CommandResult, refused, written};
use crate::options::Chance;

/// The seed of a scenario that names none.
pub(crate) const SEED: u64 = 1;

/// Does what `squall draw` is asked for.
pub(crate) fn draw(args: &DrawArgs, programs: &ProgramRegistry) -> CommandResult {
    let mut chance = Chance::new(&args.variant, args.seed, false);
    let (mut plan, seed) = open(&args.file, &chance, programs)?;
    chance.explore = has_budget(&plan);
    if chance.explore {
        plan = drawn(&plan, &args.file, seed, programs).map_err(refused)?;
    }
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.seed = Some(seed);
    // What the file says of its own end is not said of these faults.
    scenario.verdict = Verdict::Passed;
    scenario.fails.clear();
    scenario.may_fail = None;
    let file = args.file.display();
    let command = command("run", &args.file, &chance);
    let from = if chance.explore {
        format!("Drawn by seed {seed} from {file}")
    } else {
        format!("From {file}")
    };
    let comment = format!("{from}: the same run as\n{command}");
    let text = write(&scenario, &comment);
    written(std::io::stdout().lock().write_all(text.as_bytes()))?;
    Ok(CommandExit::Passed)
}

/// Plans the scenario of a file, with the faults that the seed draws when it explores; and the seed. Says what is wrong.
pub(crate) fn open(
    file: &Path,
    chance: &Chance,
    programs: &ProgramRegistry,
) -> Result<(ScenarioPlan, u64), CommandExit> {
    try_to_open(file, chance, programs).map_err(refused)
}

fn try_to_open(
    file: &Path,
    chance: &Chance,
    programs: &ProgramRegistry,
) -> Result<(ScenarioPlan, u64), Diagnostics> {
    let mut scenario =
        Scenario::open_as(file, chance.variant.as_deref(), &|project| programs.on_host(project))?;
    if let Some(program) = &chance.program {
        let others = ScenarioProgram::named(0, program);
        scenario.system.programs.insert("*".to_owned(), others);
    }
    let plan = of(scenario, file, programs)?;
    let seed = chance.seed.or(plan.scenario.seed).unwrap_or(SEED);
    if !chance.explore {
        return Ok((plan, seed));
    }
    if !has_budget(&plan) {
        let origin = Origin::new(plan.scenario.file.clone(), 0);
        let problem = Diagnostic::at(origin, "nothing to explore: no phase has an `explore`");
        let help = "say in a phase which faults may befall whom: `explore: {faults: [kill], services: [NAME]}`";
        return Err(problem.help(help).into());
    }
    Ok((drawn(&plan, file, seed, programs)?, seed))
}

/// Whether a seed may draw faults in one of its phases.
pub(crate) fn has_budget(plan: &ScenarioPlan) -> bool {
    let mut phases = plan.scenario.phases.iter();
    phases.any(|phase| phase.explore.is_some())
}

/// Plans a scenario with the faults that a seed draws.
pub(crate) fn drawn(
    plan: &ScenarioPlan,
    file: &Path,
    seed: u64,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let scenario = squall_explore::draw(&plan.scenario, &SystemFacts::of(plan), seed);
    Ok(ScenarioPlan { may_miss: true, ..of(scenario, file, programs)? })
}

/// Plans a scenario as if it stood in a file.
pub(crate) fn of(
    scenario: Scenario,
    file: &Path,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let folder = file.parent().unwrap_or(Path::new(""));
    ScenarioPlan::of(scenario, folder, programs)
}

/// Plays a plan in the simulation, and prints nothing.
pub(crate) fn play(plan: &ScenarioPlan, seed: u64) -> Result<RunRecord, RunError> {
    let options = RunOptions { seed, trace: None };
    squall_simulated::run(plan, squall_node::exec, &options, Arc::new(()))
}

/// Plays a plan for a page: with who played whom, how it is played again, and the ways of the requests that are worth a look.
pub(crate) fn play_in_full(
    plan: &ScenarioPlan,
    seed: u64,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let mut record = play(plan, seed)?;
    record.origin.replay = replay;
    record.origin.cast = squall_simulated::with_versions(&plan.outline.cast);
    record.origin.made = Some(made());
    let requests = page::notable(&record);
    record.journeys = squall_simulated::follow(plan, squall_node::exec, &record, requests)?;
    Ok(record)
}

/// By which Squall a run is made, and when.
pub(crate) fn made() -> Made {
    let date = chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now());
    Made {
        squall: env!("SQUALL_VERSION").to_owned(),
        date: date.format("%Y-%m-%d %H:%M UTC").to_string(),
    }
}

/// A scenario's name for a file: a variant has it in parentheses.
pub(crate) fn file_stem(name: &str, variant: Option<&str>) -> String {
    match variant {
        Some(variant) => name.replace(&format!(" ({variant})"), &format!("-{variant}")),
        None => name.to_owned(),
    }
}

/// The command that does something with the same run.
pub(crate) fn command(what: &str, file: &Path, chance: &Chance) -> String {
    replay(file, chance).command(what)
}

/// How the same run is played again.
pub(crate) fn replay(file: &Path, chance: &Chance) -> Replay {
    let file = file.display().to_string();
    let file = if file.contains(char::is_whitespace) { format!("'{file}'") } else { file };
    // The name by which this process was called: `squall`, or that of somebody's own command.
    let path = std::env::args_os().next().map(PathBuf::from);
    let name = path.as_deref().and_then(Path::file_name);
    Replay {
        program: name.map_or("squall".into(), |name| name.to_string_lossy().into_owned()),
        arguments: [vec![file], options(chance)].concat().join(" "),
    }
}

/// The options that say the same again.
pub(crate) fn options(chance: &Chance) -> Vec<String> {
    let mut options = Vec::new();
    if let Some(program) = &chance.program {
        options.extend(["--program".to_owned(), program.clone()]);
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
