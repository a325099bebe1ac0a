//! `squall sweep`: runs scenarios with many seeds, each run in its own process, and reports the
//! results.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | [`cluster`] | `--cluster`: executes the runs on Kubernetes |
//! | `progress` | progress output |
//! | `page` | the HTML report |
//! | `junit` | JUnit XML |
//! | `print` | text and JSON output |
//! | `properties` | the table of properties |
//! | `replay` | repeats a sample of the runs |
//! | `merge` | `squall sweep --merge`: combines the outputs of shards |
//! | `table` | `--table` and `--update`: one row per scenario or variant |
//!
//! Out of scope: managing the child processes (`squall_explore::isolated`).

pub(crate) mod args;
pub(crate) mod cluster;
pub(crate) mod junit;
mod merge;
mod page;
mod print;
pub(crate) mod progress;
mod properties;
mod replay;
mod table;

use std::fs::File;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use squall_record::untrusted::printable;
use squall_record::{Implementation, ReplacedContainers};
use squall_scenario::file::{StartMode, SystemManifests};
use squall_scenario::{ProgramRegistry, ScenarioPlan, file};
use squall_sweep::{
    ChildRunResult, FailureAllowance, ReplaySample, SampledReplays, SweepGrid, SweepOutcome,
    SweepSettings, SweepSummary, SweepTally, SweepUpdate,
};
use squall_testbed::fingerprint::{self, Fingerprint};
use squall_testbed::{OpenError, Selection, Testbed};
use squall_view::output::OutputFormat;

use crate::args::{SHRINK_RUNS, SHRINK_TIME, ShrinkArgs};
use crate::excerpt::reject_project;
use crate::exit::{
    CommandExit, CommandResult, bad_input, ignore_broken_pipe, print_stderr, reject_input,
    simulator_error,
};
use crate::interrupt::InterruptSignal;
use crate::options::Format;
use crate::text_stdout::TextStdout;
use crate::{files, open, origin, parallel, scenarios, shrink};
use args::SweepArgs;
use cluster::{ClusterSweep, ImageTable};
use progress::SweepProgress;

pub(crate) use merge::merge;

/// Maximum number of non-passing runs printed as they arrive. The summary counts all of them.
const PRINTED_MAX: u64 = 20;

/// Runs `squall sweep`.
pub(crate) fn sweep(args: &SweepArgs, programs: &ProgramRegistry) -> CommandResult {
    if let Some(file) = &args.update {
        return table::update(file, args, programs);
    }
    if args.check {
        return Err(bad_input(
            "`--check` requires `--update FILE`\n    help: `squall validate FILE` checks a scenario",
        ));
    }
    if let Some(format) = args.table {
        return table::run(args, format, programs);
    }
    if let Some(images) = &args.cluster.serve {
        return cluster::serve(args, images, programs);
    }
    if let Some(page) = &args.html {
        files::check(page, OutputFormat::HTML)?;
    }
    if let Some(path) = &args.junit {
        files::check(path, OutputFormat::JUNIT)?;
    }
    let images = ImageTable::default();
    let recording = args.cluster.context.as_ref().map(|_| images.recording(programs));
    let programs = recording.as_ref().unwrap_or(programs);
    let mut scenarios = open(args, programs)?;
    // Write results line by line, so that they survive if the sweep is killed.
    let create = |path: &PathBuf| {
        files::check(path, OutputFormat::SWEEP_RESULTS)?;
        File::create(path).map_err(|error| {
            let path = path.display();
            bad_input(format_args!("{path}: cannot write the results: {error}"))
        })
    };
    let output = args.output.as_ref().map(create).transpose()?;
    if let Some(seed) = args.seeds.filter(|seeds| seeds.count() == 1 && *seeds.range().end() > 1) {
        print_stderr(format_args!(
            "note: running only seed {seed}; use `--seeds 0..{seed}` for {seed} seeds"
        ));
    }
    let cluster = ClusterSweep::start(args, &mut scenarios, &images)?;
    run_all(args, &scenarios, output, cluster, programs).map_err(simulator_error)
}

/// A planned scenario and its path as given on the command line.
struct Scenario {
    file: String,
    selection: Selection,
    testbed: Testbed,
    /// Empty if no output of the sweep includes it.
    fingerprint: Fingerprint,
}

/// Opens all scenarios and prints all their errors.
fn open(args: &SweepArgs, programs: &ProgramRegistry) -> Result<Vec<Scenario>, CommandExit> {
    let is_table = args.table.is_some();
    // Each file, and whether it was named explicitly. Files found in a directory may be skipped.
    let mut files: Vec<(PathBuf, bool)> = Vec::new();
    for path in &args.paths {
        if !path.is_dir() {
            files.push((path.clone(), true));
            continue;
        }
        let found = scenarios::find_in(path).map_err(reject_input)?;
        if let Ok(Some(system)) = scenarios::system_file(path)
            && found.iter().all(|(path, _)| scenarios::is_shrunk(path))
        {
            files.push((system, true));
            continue;
        }
        if found.is_empty() {
            return Err(bad_input(format_args!(
                "{}: no scenario in this directory or below\n    help: `squall list DIR` shows what is found",
                path.display()
            )));
        }
        let found = found.into_iter();
        let found = found.filter(|(path, text)| has_variant(args, path, text));
        files.extend(found.map(|(path, _)| (path, false)));
    }
    let (mut scenarios, mut is_good): (Vec<Scenario>, _) = (Vec::new(), true);
    let mut warned = Vec::new();
    let selected = files.into_iter().flat_map(|(path, is_named)| {
        let all =
            if is_table { table::selections(args, &path) } else { vec![args.selection.clone()] };
        all.into_iter().map(move |selection| (path.clone(), is_named, selection))
    });
    for (path, is_named, selection) in selected {
        let file = path.display().to_string();
        if scenarios.iter().any(|other| other.file == file && other.selection == selection) {
            continue;
        }
        let testbed = match open::simulated(&path, &selection, programs) {
            Ok(testbed) => testbed,
            Err(OpenError::Invalid(problems)) => {
                reject_project(&path, programs)(problems);
                is_good = false;
                continue;
            }
            Err(error) => return Err(open::reject(&path, programs)(error)),
        };
        if is_table {
            // A table includes expected failures, and prints no warnings.
            scenarios.push(Scenario { file, selection, testbed, fingerprint: Fingerprint::new() });
            continue;
        }
        let plan = testbed.base();
        if let Some(why) = exclusion_reason(args, &testbed, is_named) {
            let word = if is_named { "error" } else { "skipped" };
            print_stderr(format_args!("{word}: {file}: {why}"));
            is_good &= !is_named;
            continue;
        }
        for warning in plan.outline.warnings.iter().chain(&plan.warnings) {
            // Scenarios often share a Compose file, so print each warning once.
            if !warned.contains(warning) {
                print_stderr(format_args!("warning: {warning}"));
                warned.push(warning.clone());
            }
        }
        testbed.notes().iter().for_each(|note| print_stderr(format_args!("note: {note}")));
        if has_cold_start(plan) {
            print_stderr(format_args!(
                "note: every run of {file} starts its guests from scratch. Set `start: warm` under `system` to do \
                 that once and speed up the runs"
            ));
        }
        let is_saved =
            args.output.is_some() || args.format == Format::Json || args.cluster.is_used();
        let fingerprint =
            if is_saved { fingerprint::compute(plan, crate::VERSION) } else { Fingerprint::new() };
        scenarios.push(Scenario { file, selection, testbed, fingerprint });
    }
    match (is_good, scenarios.is_empty()) {
        (true, false) => Ok(scenarios),
        (true, true) => Err(bad_input("no scenario is left to sweep")),
        (false, _) => Err(CommandExit::BadInput),
    }
}

/// Returns true if every run starts its guests from scratch, which `start: warm` would avoid.
fn has_cold_start(plan: &ScenarioPlan) -> bool {
    let system = &plan.scenario.system;
    let mut implementations =
        plan.outline.containers.iter().map(|resolved| resolved.implementation);
    system.start == StartMode::Cold
        && matches!(system.manifests, SystemManifests::Compose(_))
        && implementations
            .any(|by| matches!(by, Implementation::Image | Implementation::RealProgram))
}

/// Returns true if the file has the requested variant, or if no variant was requested.
fn has_variant(args: &SweepArgs, path: &Path, text: &str) -> bool {
    args.selection.variant.as_ref().is_none_or(|wanted| {
        // A file that cannot be parsed counts as not having the variant.
        let title = file::title(&path.display().to_string().into(), text);
        title.is_ok_and(|title| title.variants.contains(wanted))
    })
}

/// Returns the reason to exclude a scenario from this sweep, if any.
fn exclusion_reason(args: &SweepArgs, testbed: &Testbed, is_named: bool) -> Option<&'static str> {
    if args.selection.explore && !testbed.has_budget() {
        return Some("no phase has an `explore`, so there are no faults to generate");
    }
    let keeps_failure = testbed.base().scenario.verdict != squall_record::Verdict::Passed;
    (keeps_failure && !is_named)
        .then_some("it reproduces an expected failure of one seed; use `squall run`")
}

fn run_all(
    args: &SweepArgs,
    scenarios: &[Scenario],
    output: Option<File>,
    cluster: Option<ClusterSweep>,
    programs: &ProgramRegistry,
) -> Result<CommandExit, Box<dyn std::error::Error>> {
    let settings = SweepSettings {
        jobs: parallel::jobs(args.jobs),
        limits: args.limits(),
        time: args.max_time,
        until_failure: args.until_failure,
    };
    let grid =
        SweepGrid { scenarios: u32::try_from(scenarios.len())?, seeds: args.seeds_or_default() };
    let range = args.shard.run_range(&grid);
    let planned = u64::try_from(range.end - range.start).unwrap_or(u64::MAX);
    let interrupt = InterruptSignal::new()?;
    let files = scenarios.iter().map(|scenario| &scenario.file);
    let labels = files.map(|file| squall_sweep::label(file, args.selection.variant.as_deref()));
    let mut teller = Reporter {
        args,
        output,
        tally: SweepTally::new(labels),
        progress: SweepProgress::new(planned, args.max_time),
        not_passed: Vec::new(),
        sample: ReplaySample::new(args.replay_sample),
        error: None,
    };
    let execute = |item: &squall_sweep::SweepRun| {
        ChildRunResult::simulate(&scenarios[item.scenario].testbed, item.seed)
    };
    let on_update = |update: SweepUpdate<'_>| match update {
        SweepUpdate::Outcome(item, ended, wall) => {
            let Scenario { file, testbed, .. } = &scenarios[item.scenario];
            let plan = testbed.base();
            let mut outcome =
                SweepOutcome::new(&printable(&plan.scenario.name), file, item.seed, ended, wall);
            outcome.selection.clone_from(&args.selection);
            outcome.containers = ReplacedContainers::new(&plan.outline.containers);
            // A child that crashed reports its raw output.
            outcome.findings.iter_mut().for_each(|one| plan.secrets.mask(&mut one.text));
            let known = plan.scenario.allow_failure.as_ref();
            outcome.allow_failure = known.and_then(|known| FailureAllowance::for_run(known, ended));
            teller.report(&outcome)
        }
        SweepUpdate::Tick => {
            teller.progress.show(teller.tally.counts());
            ControlFlow::Continue(())
        }
    };
    let (ended, replays) = match cluster {
        None => (
            squall_sweep::run(
                &grid,
                range,
                &settings,
                Some(interrupt.as_fd()),
                execute,
                on_update,
            )?,
            None,
        ),
        Some(mut cluster) => {
            let ended = cluster.run(&grid, range, &settings, on_update);
            teller.progress.clear();
            cluster.finish(ended, args, scenarios, &teller.sample)
        }
    };
    interrupt.release();
    teller.end(planned, ended, replays, scenarios, programs)
}

/// Shrinks the first run of each distinct failure, and writes the result next to its scenario.
fn shrink_all(sweep: &SweepArgs, summary: &SweepSummary, programs: &ProgramRegistry) {
    for failure in &summary.failures {
        let (file, seed) = (Path::new(&failure.file), failure.first_seed);
        let name = origin::file_stem(&failure.scenario, failure.selection.variant.as_deref());
        let name = format!("{name}-seed-{seed}-shrunk.yaml");
        let output = Some(file.with_file_name(name));
        let args = ShrinkArgs {
            file: file.to_owned(),
            selection: failure.selection.clone(),
            seed: Some(seed),
            output,
            max_runs: SHRINK_RUNS,
            max_time: SHRINK_TIME,
            jobs: sweep.jobs,
            run_timeout: sweep.run_timeout,
        };
        print_stderr(format_args!("shrinking: {}", failure.name));
        // It prints its own result.
        if shrink::shrink(&args, programs) == Err(shrink::INTERRUPTED) {
            return;
        }
    }
}

/// Aggregates and prints outcomes as they arrive.
struct Reporter<'a> {
    args: &'a SweepArgs,
    output: Option<File>,
    tally: SweepTally,
    progress: SweepProgress,
    /// The outcomes that did not pass, for the HTML report.
    not_passed: Vec<SweepOutcome>,
    sample: ReplaySample,
    error: Option<io::Error>,
}

impl Reporter<'_> {
    fn report(&mut self, outcome: &SweepOutcome) -> ControlFlow<()> {
        self.tally.add(outcome);
        self.sample.add(outcome);
        if self.args.html.is_some() && !outcome.verdict.has_passed_checks() {
            self.not_passed.push(outcome.clone());
        }
        let counts = *self.tally.counts();
        let is_shown = self.args.format == Format::Text
            && !outcome.verdict.has_passed_checks()
            && counts.not_passed() <= PRINTED_MAX;
        let result = self.line(&print::line(outcome)).and_then(|()| {
            if is_shown {
                let out = &mut TextStdout::default();
                self.progress.suspend(|| print::not_passed(out, outcome))
            } else {
                Ok(())
            }
        });
        self.progress.show(&counts);
        match result {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                // Stop the sweep, because its output is closed or cannot be written.
                self.error = Some(error);
                ControlFlow::Break(())
            }
        }
    }

    /// Writes a line of JSON to `--output`, and to stdout with `--format json`.
    fn line(&mut self, line: &str) -> io::Result<()> {
        if let Some(file) = &mut self.output {
            file.write_all(line.as_bytes())?;
        }
        if self.args.format == Format::Json {
            let mut out = io::stdout().lock();
            self.progress.suspend(|| out.write_all(line.as_bytes()).and_then(|()| out.flush()))?;
        }
        Ok(())
    }

    /// Writes the summary and the reports. Without `replays`, repeats the sampled runs locally.
    fn end(
        mut self,
        planned: u64,
        ended: squall_sweep::SweepEnding,
        replays: Option<SampledReplays>,
        scenarios: &[Scenario],
        programs: &ProgramRegistry,
    ) -> Result<CommandExit, Box<dyn std::error::Error>> {
        self.progress.clear();
        let wall = self.progress.elapsed();
        let wall_ms = u64::try_from(wall.as_millis()).unwrap_or(u64::MAX);
        let shard = self.args.shard.to_string();
        let mut summary = self.tally.summary(shard, planned, ended, wall_ms);
        for Scenario { file, fingerprint, .. } in scenarios {
            let label = squall_sweep::label(file, self.args.selection.variant.as_deref());
            summary.fingerprints.insert(label, fingerprint.clone());
        }
        if ended != squall_sweep::SweepEnding::Interrupted {
            match replays.map_or_else(|| replay::run(self.args, scenarios, self.sample.runs()), Ok)
            {
                Ok(replays) => summary.replays = replays,
                Err(_) => summary.ended = squall_sweep::SweepEnding::Interrupted,
            }
        }
        let result = match self.error.take() {
            Some(error) => Err(error),
            None => self.line(&print::summary_line(&summary)),
        };
        match result {
            // The reader closed the pipe, as in `squall … | head`.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                return Ok(print::exit(&summary));
            }
            result => result?,
        }
        if self.args.format == Format::Text {
            let out = &mut TextStdout::default();
            let summary_is_out = print::summary(out, &summary, Some(wall));
            ignore_broken_pipe(
                summary_is_out
                    .and_then(|()| print::distributions(out, &summary, &self.args.metric)),
            )?;
        }
        if let Some(path) = &self.args.junit
            && let Err(exit) = files::write(path, |out| junit::write(out, &summary))
        {
            return Ok(exit);
        }
        if let Some(page) = &self.args.html {
            let page = page::write(page, self.args, scenarios, &summary, &self.not_passed);
            if let Err(exit) = page {
                return Ok(exit);
            }
        }
        if self.args.shrink && ended != squall_sweep::SweepEnding::Interrupted {
            shrink_all(self.args, &summary, programs);
        }
        Ok(print::exit(&summary))
    }
}
