//! `squall shrink`: a failing run, reduced to the smallest scenario that fails in the same way, and
//! written as a file that replays.

use std::io::Write;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::{Deserialize, Serialize};
use squall_explore::isolated::{self, ChildLimits};
use squall_explore::shrink::{ShrinkGoal, ShrinkStatistics, ShrunkScenario, shrink as search};
use squall_explore::{Breach, SystemFacts};
use squall_record::Verdict;
use squall_stage::RunError;
use squall_story::file::Located;
use squall_story::file::write::write;
use squall_story::{ProgramRegistry, Scenario, ScenarioPlan};

use crate::args::ShrinkArgs;
use crate::exit::{CommandExit, CommandResult, complain, refused, say};
use crate::options::Chance;
use crate::{explore, files};

/// How often the search says how far it is, in runs.
const SAY_EVERY: u64 = 25;

/// How a run ended, as far as a search needs to know it.
#[derive(Serialize, Deserialize)]
struct Ended {
    verdict: Verdict,
    breaches: Vec<Breach>,
    /// Empty if the testbed broke.
    trace_hash: String,
}

/// Does what `squall shrink` is asked for.
pub(crate) fn shrink(args: &ShrinkArgs, programs: &ProgramRegistry) -> CommandResult {
    let path = args.output.clone().unwrap_or_else(|| beside(args));
    files::check(&path, files::SHRUNK)?;
    let (plan, seed) = explore::open(&args.file, &args.chance, programs)?;
    let first = play(&plan, seed);
    let Some((breach, others)) = first.breaches.split_first() else {
        let verdict = first.verdict.as_str();
        say(format_args!("{verdict} at seed {seed}: nothing to shrink"));
        return Ok(first.verdict.into());
    };
    say(format_args!("fails at seed {seed}: {breach}"));
    if !others.is_empty() {
        let others: Vec<String> = others.iter().map(Breach::to_string).collect();
        say(format_args!("fails as well: {}", others.join(", ")));
    }
    let facts = SystemFacts::of(&plan);
    let goal = ShrinkGoal { breach, facts: &facts, runs_max: args.budget };
    let began = Instant::now();
    // What the file says of its end would tie the search to what it names.
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.fails.clear();
    scenario.may_fail = None;
    scenario.seed = Some(seed);
    let played = |plan: &ScenarioPlan| play(plan, plan.scenario.seed.unwrap_or(seed));
    let shrunk = search(
        &scenario,
        &goal,
        &mut |candidate| {
            // What cannot be planned is not a failure.
            let plan = explore::of(candidate.clone(), &args.file, programs);
            plan.map_or(Vec::new(), |plan| played(&plan).breaches)
        },
        &mut |statistics| {
            if statistics.runs.is_multiple_of(SAY_EVERY) {
                say(format_args!("  {}", after(statistics)));
            }
            if began.elapsed() > args.time {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        },
    );
    let smallest = explore::of(shrunk.scenario.clone(), &args.file, programs).map_err(refused)?;
    // Real programs can see in their folder that there is a new file, so it has to be there from here on.
    files::write(&path, |out| writeln!(out, "{}", files::SHRUNK.0))?;
    finish(args, &shrunk, breach, seed, &played(&smallest), programs)
}

fn after(statistics: &ShrinkStatistics) -> String {
    format!("after {} runs: {}", statistics.runs, statistics.size)
}

/// Writes the file, and plays it once more: it must be the same run.
fn finish(
    args: &ShrinkArgs,
    shrunk: &ShrunkScenario,
    breach: &Breach,
    seed: u64,
    smallest: &Ended,
    programs: &ProgramRegistry,
) -> CommandResult {
    let statistics = &shrunk.statistics;
    let trace_hash = &smallest.trace_hash;
    say(after(statistics));
    if !statistics.is_finished {
        say("ended by the budget; `--budget` and `--time` give it more");
    }
    let path = args.output.clone().unwrap_or_else(|| beside(args));
    let shown = path.display();
    let mut scenario = shrunk.scenario.clone();
    let variant = args.chance.variant.as_deref();
    scenario.about =
        Some(format!("What is left of {} at seed {seed}: {breach} does not hold.", scenario.name));
    scenario.name = explore::file_stem(&scenario.name, variant) + "-shrunk";
    scenario.verdict = Verdict::Failed;
    // A testbed that breaks is not a judgement that a file could name.
    let judged = smallest.breaches.iter().filter(|_| !trace_hash.is_empty());
    let fails = judged.map(|breach| Located { line: 0, value: breach.to_string() });
    scenario.fails = fails.collect();
    for named in scenario.system.manifests.paths_mut() {
        named.value = named_from(&named.value, &args.file, &path);
    }
    let replay = explore::command("run", &path, &Chance::default());
    let comment = format!(
        "Written by: {}\nWhat fails: {breach}\nBefore: {}\nAfter {} runs: {}\n\
         Replay: {replay}\nTrace when this was written: {trace_hash}",
        explore::command("shrink", &args.file, &args.chance.at(seed)),
        statistics.size_before,
        statistics.runs,
        statistics.size,
    );
    let text = write(&scenario, &comment);
    files::write(&path, |out| out.write_all(text.as_bytes()))?;
    let written = ScenarioPlan::open(&path, programs).map_err(refused)?;
    let again = play(&written, scenario.seed.unwrap_or(seed));
    if again.trace_hash != *trace_hash || !again.breaches.contains(breach) {
        say(format_args!(
            "error: {shown} does not replay: its trace is {}, and was {trace_hash}",
            again.trace_hash
        ));
        return Err(CommandExit::BrokenTestbed);
    }
    say(format_args!(
        "{shown}: fails in the same way, replayed to the same trace {trace_hash}\n  replay: {replay}"
    ));
    Ok(CommandExit::Failed)
}

/// Plays a plan once, in a process of its own. A run that hangs or dies is a failure like any other:
/// it can be shrunk, too.
fn play(plan: &ScenarioPlan, seed: u64) -> Ended {
    let ended = isolated::run(&ChildLimits::default(), || match explore::play(plan, seed) {
        Ok(record) => Ended {
            verdict: record.summary.verdict,
            breaches: Breach::all_of(&record.summary),
            trace_hash: record.summary.trace_hash,
        },
        Err(RunError::Broken { what, .. }) => Ended::broken(what),
        Err(error) => Ended::nothing(&error),
    });
    match ended.map(isolated::ChildOutcome::value) {
        Ok(Ok(ended)) => ended,
        Ok(Err((what, said))) => {
            if !said.is_empty() {
                say(said.trim_end());
            }
            Ended::broken(what)
        }
        Err(error) => Ended::nothing(&error),
    }
}

impl Ended {
    fn broken(what: String) -> Self {
        Self {
            verdict: Verdict::Failed,
            breaches: vec![Breach { what: format!("the testbed breaks: {what}"), phase: None }],
            trace_hash: String::new(),
        }
    }

    /// It could not be played, which is said.
    fn nothing(error: &dyn std::error::Error) -> Self {
        complain(error);
        Self { verdict: Verdict::Unknown, breaches: Vec::new(), trace_hash: String::new() }
    }
}

/// `a/b.yaml` becomes `a/b-shrunk.yaml`, its variant c `a/b-c-shrunk.yaml`.
fn beside(args: &ShrinkArgs) -> PathBuf {
    let stem = args.file.file_stem().unwrap_or_default().to_string_lossy();
    let variant = args.chance.variant.iter().map(|name| format!("-{name}"));
    let variant: String = variant.collect();
    let name = format!("{stem}{variant}-shrunk.yaml");
    args.file.with_file_name(name)
}

/// A path of the scenario, as the written file has to name it.
fn named_from(named: &str, from: &Path, to: &Path) -> String {
    let folder = |file: &Path| file.parent().unwrap_or(Path::new("")).to_owned();
    if folder(from) == folder(to) {
        return named.to_owned();
    }
    let path = folder(from).join(named);
    let path = std::path::absolute(&path).unwrap_or(path);
    path.display().to_string()
}
