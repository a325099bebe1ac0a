//! `squall sweep`: scenarios by seeds, each run in a process of its own, and what came of them.
//!
//! | module | idea |
//! |---|---|
//! | [`args`] | what can be asked for |
//! | `progress` | how far it is |
//! | `page` | what failed, for a browser |
//! | `print` | results for programs and for people |
//! | `interrupt` | Ctrl-C |
//! | `merge` | `squall merge`: the outputs of several machines |
//!
//! Deliberately absent: how processes are made and watched (`squall_explore::isolated`).

pub(crate) mod args;
pub(crate) mod interrupt;
mod merge;
mod page;
mod print;
pub(crate) mod progress;

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use squall_explore::isolated::ChildLimits;
use squall_explore::sweep::{
    self, FailureAllowance, PlayedRun, SweepGrid, SweepOutcome, SweepSettings, SweepSummary,
    SweepTally, SweepUpdate, SweepVerdict,
};
use squall_host::Diagnostics;
use squall_record::Player;
use squall_story::file::{SystemBeginning, SystemManifests};
use squall_story::{ProgramRegistry, ScenarioPlan, file};

use crate::args::{SHRINK_RUNS, SHRINK_TIME, ShrinkArgs};
use crate::exit::{CommandExit, CommandResult, bad_input, broken, refused, say, unless_closed};
use crate::files::FileMark;
use crate::options::{Chance, Format};
use crate::{each, explore, files, scenarios, shrink};
use args::SweepArgs;
use interrupt::InterruptSignal;
use progress::SweepProgress;

pub(crate) use merge::merge;

/// The most runs that did not pass that are told as they come; all are in the summary.
const TOLD_MAX: u64 = 20;

/// Does what `squall sweep` is asked for.
pub(crate) fn sweep(args: &SweepArgs, programs: &ProgramRegistry) -> CommandResult {
    if let Some(page) = &args.html {
        files::check(page, FileMark(squall_report::page::MARK))?;
    }
    let scenarios = open(args, programs)?;
    // Written line by line, so that what is there survives a sweep that does not end.
    let create = |path: &PathBuf| {
        files::check(path, files::RESULTS)?;
        File::create(path).map_err(|error| {
            let path = path.display();
            bad_input(format_args!("{path}: cannot write the results: {error}"))
        })
    };
    let output = args.output.as_ref().map(create).transpose()?;
    let seeds = args.seeds.range();
    if args.seeds.count() == 1 && *seeds.end() > 1 {
        let seed = seeds.end();
        say(format_args!(
            "note: only seed {seed} is played; `--seeds 0..{seed}` plays {seed} seeds"
        ));
    }
    play_all(args, &scenarios, output, programs).map_err(broken)
}

/// A scenario that can be played, and its file as it was named.
struct Scenario {
    file: String,
    plan: ScenarioPlan,
}

impl Scenario {
    /// Plays it with a seed, in a process that is used for nothing else.
    fn play(&self, seed: u64, explore: bool, programs: &ProgramRegistry) -> PlayedRun {
        match self.plan(seed, explore, programs) {
            Ok(plan) => explore::play(&plan, seed).map(|record| record.summary).into(),
            Err(diagnostics) => PlayedRun::Broken {
                what: "the faults that were drawn cannot be planned".to_owned(),
                text: diagnostics.to_string(),
            },
        }
    }

    /// Its plan, with the faults that the seed draws when it explores.
    fn plan(
        &self,
        seed: u64,
        explore: bool,
        programs: &ProgramRegistry,
    ) -> Result<Cow<'_, ScenarioPlan>, Diagnostics> {
        if explore {
            explore::drawn(&self.plan, Path::new(&self.file), seed, programs).map(Cow::Owned)
        } else {
            Ok(Cow::Borrowed(&self.plan))
        }
    }
}

/// Reads all scenarios, and complains of all that is wrong with them.
fn open(args: &SweepArgs, programs: &ProgramRegistry) -> Result<Vec<Scenario>, CommandExit> {
    // Files, and whether they were named: what is found in a folder may be left out.
    let mut files: Vec<(PathBuf, bool)> = Vec::new();
    for path in &args.paths {
        if !path.is_dir() {
            files.push((path.clone(), true));
            continue;
        }
        let found = scenarios::below(path).map_err(refused)?;
        if found.is_empty() {
            return Err(bad_input(format_args!(
                "{}: no scenario in this folder or below\n    help: `squall list DIR` shows what is found",
                path.display()
            )));
        }
        let found = found.into_iter();
        let found = found.filter(|(path, text)| has_variant(args, path, text));
        files.extend(found.map(|(path, _)| (path, false)));
    }
    let (mut scenarios, mut is_good): (Vec<Scenario>, _) = (Vec::new(), true);
    let mut warned = Vec::new();
    for (path, is_named) in files {
        let file = path.display().to_string();
        if scenarios.iter().any(|scenario| scenario.file == file) {
            continue;
        }
        let plan = match ScenarioPlan::open_as(&path, args.variant.as_deref(), programs) {
            Ok(plan) => plan,
            Err(problems) => {
                refused(problems);
                is_good = false;
                continue;
            }
        };
        if let Some(why) = why_not(args, &plan, is_named) {
            let word = if is_named { "error" } else { "left out" };
            say(format_args!("{word}: {file}: {why}"));
            is_good &= !is_named;
            continue;
        }
        for warning in &plan.outline.warnings {
            // Scenarios share their Compose file.
            if !warned.contains(warning) {
                say(format_args!("warning: {warning}"));
                warned.push(warning.clone());
            }
        }
        if begins_anew(&plan) {
            say(format_args!(
                "note: each run starts the real programs of {file} for the first time. With `begin: warm` in its `system`, \
                 that is done once, and runs take less time"
            ));
        }
        scenarios.push(Scenario { file, plan });
    }
    match (is_good, scenarios.is_empty()) {
        (true, false) => Ok(scenarios),
        (true, true) => Err(bad_input("no scenario is left to sweep")),
        (false, _) => Err(CommandExit::BadInput),
    }
}

/// Whether its runs begin with a first start of real programs, which is much the same each time.
fn begins_anew(plan: &ScenarioPlan) -> bool {
    let system = &plan.scenario.system;
    let mut players = plan.outline.cast.iter().map(|played| played.by);
    system.begin == SystemBeginning::Cold
        && matches!(system.manifests, SystemManifests::Compose(_))
        && players.any(|by| matches!(by, Player::Image | Player::RealProgram))
}

/// Whether a file has the variant that is asked for, if one is.
fn has_variant(args: &SweepArgs, path: &Path, text: &str) -> bool {
    args.variant.as_ref().is_none_or(|wanted| {
        // What cannot be read is told when it is opened.
        let title = file::title(&path.display().to_string().into(), text);
        title.is_ok_and(|title| title.variants.contains(wanted))
    })
}

/// Why a scenario is not for this sweep.
fn why_not(args: &SweepArgs, plan: &ScenarioPlan, is_named: bool) -> Option<&'static str> {
    if args.explore && !explore::has_budget(plan) {
        return Some("no phase has an `explore`, so there is nothing to draw");
    }
    let keeps_failure = plan.scenario.verdict != squall_record::Verdict::Passed;
    (keeps_failure && !is_named)
        .then_some("it keeps a failure of one seed; `squall run` replays it")
}

fn play_all(
    args: &SweepArgs,
    scenarios: &[Scenario],
    output: Option<File>,
    programs: &ProgramRegistry,
) -> Result<CommandExit, Box<dyn std::error::Error>> {
    let settings = SweepSettings {
        jobs: each::jobs(args.jobs),
        limits: ChildLimits { real_time: args.run_time, memory_bytes: args.run_memory << 20 },
        time: args.time,
        until_failure: args.until_failure,
    };
    let grid = SweepGrid { scenarios: u32::try_from(scenarios.len())?, seeds: args.seeds };
    let range = args.shard.of(&grid);
    let planned = u64::try_from(range.end - range.start).unwrap_or(u64::MAX);
    let interrupt = InterruptSignal::new()?;
    let files = scenarios.iter().map(|scenario| &scenario.file);
    let labels = files.map(|file| sweep::label(file, args.variant.as_deref()));
    let mut teller = Teller {
        args,
        output,
        tally: SweepTally::new(labels),
        progress: SweepProgress::new(planned, args.time),
        not_passed: Vec::new(),
        error: None,
    };
    let ended = sweep::run(
        &grid,
        range,
        &settings,
        Some(interrupt.as_fd()),
        |item| scenarios[item.scenario].play(item.seed, args.explore, programs),
        |update| match update {
            SweepUpdate::Outcome(item, ended, wall) => {
                let Scenario { file, plan } = &scenarios[item.scenario];
                let mut outcome =
                    SweepOutcome::of(&plan.scenario.name, file, item.seed, ended, wall);
                outcome.variant.clone_from(&args.variant);
                outcome.explored = args.explore;
                let known = plan.scenario.may_fail.as_ref();
                outcome.may_fail = known.and_then(|known| FailureAllowance::of(known, ended));
                teller.tell(&outcome)
            }
            SweepUpdate::Tick => {
                teller.progress.show(teller.tally.counts());
                ControlFlow::Continue(())
            }
        },
    )?;
    teller.end(planned, ended, scenarios, programs)
}

/// Reduces the first run that showed each failure, beside its file.
fn shrink_all(summary: &SweepSummary, programs: &ProgramRegistry) {
    for failure in &summary.failures {
        let file = PathBuf::from(&failure.file);
        let seed = failure.first_seed;
        let name = explore::file_stem(&failure.scenario, failure.variant.as_deref());
        let name = format!("{name}-seed-{seed}-shrunk.yaml");
        let output = Some(file.with_file_name(name));
        let chance = Chance::new(&failure.variant, seed, failure.explored);
        let args = ShrinkArgs { file, chance, output, budget: SHRINK_RUNS, time: SHRINK_TIME };
        say(format_args!("shrinking: {}", failure.name));
        let _ = shrink::shrink(&args, programs); // it says what came of it
    }
}

/// Passes results on as they come.
struct Teller<'a> {
    args: &'a SweepArgs,
    output: Option<File>,
    tally: SweepTally,
    progress: SweepProgress,
    /// For the page.
    not_passed: Vec<SweepOutcome>,
    error: Option<io::Error>,
}

impl Teller<'_> {
    fn tell(&mut self, outcome: &SweepOutcome) -> ControlFlow<()> {
        self.tally.add(outcome);
        if self.args.html.is_some() && outcome.verdict != SweepVerdict::Passed {
            self.not_passed.push(outcome.clone());
        }
        let counts = *self.tally.counts();
        let is_shown = self.args.format == Format::Text
            && outcome.verdict != SweepVerdict::Passed
            && counts.runs - counts.passed <= TOLD_MAX;
        let result = self.line(&print::line(outcome)).and_then(|()| {
            if is_shown {
                let out = &mut anstream::stdout().lock();
                self.progress.aside(|| print::not_passed(out, outcome))
            } else {
                Ok(())
            }
        });
        self.progress.show(&counts);
        match result {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                // Nobody reads any more, or nothing more can be kept.
                self.error = Some(error);
                ControlFlow::Break(())
            }
        }
    }

    /// Writes a line of JSON to wherever it is wanted.
    fn line(&mut self, line: &str) -> io::Result<()> {
        if let Some(file) = &mut self.output {
            file.write_all(line.as_bytes())?;
        }
        if self.args.format == Format::Json {
            let mut out = io::stdout().lock();
            self.progress.aside(|| out.write_all(line.as_bytes()).and_then(|()| out.flush()))?;
        }
        Ok(())
    }

    fn end(
        mut self,
        planned: u64,
        ended: sweep::SweepEnding,
        scenarios: &[Scenario],
        programs: &ProgramRegistry,
    ) -> Result<CommandExit, Box<dyn std::error::Error>> {
        self.progress.clear();
        let wall = self.progress.elapsed();
        let wall_ms = u64::try_from(wall.as_millis()).unwrap_or(u64::MAX);
        let shard = self.args.shard.to_string();
        let summary = self.tally.summary(shard, planned, ended, wall_ms);
        let result = match self.error.take() {
            Some(error) => Err(error),
            None => self.line(&print::summary_line(&summary)),
        };
        match result {
            // A reader that has seen enough (`squall … | head`).
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                return Ok(print::exit(&summary));
            }
            result => result?,
        }
        if self.args.format == Format::Text {
            let out = &mut anstream::stdout().lock();
            let summary_is_out = print::summary(out, &summary, Some(wall));
            unless_closed(
                summary_is_out
                    .and_then(|()| print::distributions(out, &summary, &self.args.figure)),
            )?;
        }
        if let Some(page) = &self.args.html {
            let page =
                page::write(page, self.args, scenarios, &summary, &self.not_passed, programs);
            if let Err(exit) = page {
                return Ok(exit);
            }
        }
        if self.args.shrink {
            shrink_all(&summary, programs);
        }
        Ok(print::exit(&summary))
    }
}
