//! `squall sweep`: runs scenarios with many seeds, each run in its own process, and reports the
//! results.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | `cluster` | `--cluster` |
//! | `findings` | tries the saved findings, and saves new ones |
//! | `page` | the HTML report |
//! | `merge` | `squall sweep --merge`: combines the outputs of shards |
//! | `table` | `--table`: one row per scenario or variant |
//!
//! Out of scope: executing the runs (`squall_sweep`), and formatting (`squall_report::sweep`).

pub(crate) mod args;
mod cluster;
mod findings;
mod merge;
mod page;
mod table;

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use squall_host::Diagnostic;
use squall_record::Versioned;
use squall_record::calls::{CallInventory, CallScope};
use squall_record::sweep::{
    SampledReplays, SweepEnding, SweepOutcome, SweepSummary, SweepTally, SweepVerdict,
};
use squall_record::{Implementation, RunRecord};
use squall_report::sweep::{SweepReport, write_calls, write_outcome};
use squall_scenario::file::{StartMode, SystemManifests};
use squall_scenario::{ScenarioPlan, file};
use squall_sweep::cluster::{ClusterPool, ClusterSweep, ImageTable};
use squall_sweep::seeds::{self, SeedPool};
use squall_sweep::{Executor, Pool, ReplaySample, Stop, SweepGrid, SweepScenario, repeat};
use squall_testbed::fingerprint::{self, Fingerprint};
use squall_testbed::{OpenError, Target, Testbed};
use squall_view::output::{OutputFormat, mark_as_output};

use crate::context::Context;
use crate::excerpt::reject_project;
use crate::exit::{
    CommandExit, CommandResult, bad_input, ignore_broken_pipe, print_stderr, reject_input, stopped,
};
use crate::options::Format;
use crate::text_stdout::TextStdout;
use crate::{files, scenarios};
use args::SweepArgs;
use findings::SweepFindings;
use table::Table;

pub(crate) use merge::merge;

/// Maximum number of non-passing runs printed as they arrive. The summary counts all of them.
const PRINTED_MAX: u64 = 20;

/// The fraction of `--max-time` for the seeds. The rest is for the repeated runs.
const SEEDS_SHARE: f64 = 0.9;

/// The fraction of `--max-time` after which a failure ends the seeds of a sweep with `--shrink`.
const SEEDS_SHARE_BEFORE_SHRINKING: f64 = 0.5;

/// Runs `squall sweep`.
pub(crate) fn sweep(args: &SweepArgs, context: &Context) -> CommandResult {
    if let Some(table) = Table::select(args) {
        return table::run(args, table, context);
    }
    if let Some(images) = &args.cluster.serve {
        return cluster::serve(args, images, context);
    }

    if let Some(page) = &args.html {
        files::check(page, OutputFormat::HTML)?;
    }
    if let Some(path) = &args.junit {
        files::check(path, OutputFormat::JUNIT)?;
    }

    let images = ImageTable::default();
    let recording = args.cluster.context.as_ref().map(|_| images.recording(&context.programs));
    let context = &recording.map_or_else(|| context.clone(), |it| context.with_programs(it));
    let mut scenarios = open(args, None, context)?;

    // Write results line by line, so that they survive if the sweep is killed.
    let create = |path: &PathBuf| {
        files::check(path, OutputFormat::SWEEP_RESULTS)?;
        File::create(path).inspect(|file| mark_as_output(file)).map_err(|error| {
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

    let name = args.cluster.context.as_deref().unwrap_or_default();
    let on_cluster = |error: String| bad_input(format_args!("cluster `{name}`: {error}"));
    let cluster = cluster::options(args, &scenarios, context)
        .map(|options| ClusterSweep::prepare(options, &scenarios, &images));
    let cluster = cluster.transpose().map_err(on_cluster)?;

    let calls = args.each_call.map(|scope| find_calls(&scenarios, scope)).transpose();
    let calls = calls
        .map_err(|exit| if context.is_past_deadline() { stopped(Stop::Time) } else { exit })?;
    let faults = calls.iter().flat_map(CallInventory::faults);
    let call_faults = Vec::from_iter(faults.map(|fault| scenarios[0].with_call_fault(fault)));
    let findings = SweepFindings::try_saved(args, &scenarios, &call_faults, context)?;
    if calls.is_some() {
        scenarios = call_faults;
    } else {
        scenarios = scenarios.into_iter().flat_map(SweepScenario::split_at_accepted).collect();
    }

    if !scenarios.iter().any(SweepScenario::schedules_faults) {
        let has_budget = scenarios.iter().any(|it| it.testbed.has_budget());
        print_stderr(format_args!(
            "note: this sweep schedules no faults, because no step is a fault; to generate some, {}pass `--explore`",
            if has_budget { "" } else { "add `explore: {}` to a phase and " }
        ));
    }

    // From here on, a signal must not prevent the removal of the children or the Job.
    let executor = context.executor()?;
    let pool = cluster.map(|cluster| {
        let pool = cluster.start(&mut scenarios, &executor).map_err(on_cluster)?;
        pool.ok_or_else(|| stopped(Stop::Interrupt))
    });
    let pool = pool.transpose()?;

    let mut sweep = SweepRunner::new(args, context, &scenarios, output);
    sweep.calls = calls;
    let result = if args.until_failure && pool.is_none() && findings.failures().next().is_some() {
        (SweepEnding::Failure, SampledReplays::default())
    } else {
        sweep.run(pool, &executor)
    };
    drop(executor);
    findings.failures().for_each(|outcome| sweep.add_trial(outcome));
    sweep.end(result, &findings)
}

/// Opens all scenarios and prints all their errors.
fn open(
    args: &SweepArgs,
    table: Option<Table>,
    context: &Context,
) -> Result<Vec<SweepScenario>, CommandExit> {
    let target = if args.cluster.context.is_some() { Target::Workers } else { Target::Simulation };
    let files = find_files(args)?;
    let mut scenarios: Vec<SweepScenario> = Vec::new();
    let mut is_valid = true;
    let mut warned = Vec::new();
    let mut rejected = Vec::new();

    let selected = files.into_iter().flat_map(|(path, is_named)| {
        let all = match table {
            Some(table) => table.selections(&args.selection, &path),
            None => vec![args.selection.clone()],
        };
        all.into_iter().map(move |selection| (path.clone(), is_named, selection))
    });
    for (path, is_named, selection) in selected {
        let file = path.display().to_string();
        if scenarios
            .iter()
            .any(|other| other.file == file && other.selection.variant == selection.variant)
        {
            continue;
        }

        let testbed = match context.open(&path, &selection, target) {
            Ok(testbed) => testbed,
            // An error without a file is in the options, and would recur for every scenario.
            Err(OpenError::Invalid(problems))
                if problems.0.iter().any(|it| it.origin.is_some())
                    && !context.is_past_deadline() =>
            {
                // The variants of a file usually have the same errors.
                if !rejected.contains(&problems) {
                    reject_project(&path, &context.programs)(problems.clone());
                    rejected.push(problems);
                }
                is_valid = false;
                continue;
            }
            Err(error) => return Err(context.reject(&path)(error)),
        };

        let plan = testbed.base();
        // A table includes expected failures.
        if let Some(why) = exclusion_reason(args, &testbed, is_named || table.is_some()) {
            let word = if is_named { "error" } else { "skipped" };
            print_stderr(format_args!("{word}: {file}: {why}"));
            is_valid &= !is_named;
            continue;
        }

        // Otherwise each run would report an invalid option as an error of the simulator.
        if !selection.experiments.is_empty() || selection.call_fault.is_some() {
            testbed.plan(None).map_err(reject_input)?;
        }

        print_notes(table.is_none(), &file, &testbed, &mut warned);
        let is_saved =
            args.output.is_some() || args.format == Format::Json || args.cluster.is_used();
        let fingerprint =
            if is_saved { fingerprint::compute(plan, crate::VERSION) } else { Fingerprint::new() };
        scenarios
            .push(SweepScenario { fingerprint, ..SweepScenario::new(&path, &selection, testbed) });
    }

    match (is_valid, scenarios.is_empty()) {
        (true, false) => Ok(scenarios),
        (true, true) => Err(bad_input("no scenario is left to sweep")),
        (false, _) => Err(CommandExit::BadInput),
    }
}

/// Returns each file, and whether it was named explicitly. Files found in a directory may be skipped.
fn find_files(args: &SweepArgs) -> Result<Vec<(PathBuf, bool)>, CommandExit> {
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
            let help = scenarios::suggest_files(path, "sweep");
            return Err(bad_input(format_args!(
                "{}: no scenario in this directory or below\n    help: {}",
                path.display(),
                help.as_deref()
                    .unwrap_or("name a scenario, a Compose file or Kubernetes manifests")
            )));
        }
        let found = found.into_iter();
        let found = found.filter(|(path, text)| has_variant(args, path, text));
        files.extend(found.map(|(path, _)| (path, false)));
    }
    Ok(files)
}

/// Prints a scenario's notes, and those of its warnings that are not yet in `warned`.
fn print_notes(is_search: bool, file: &str, testbed: &Testbed, warned: &mut Vec<Diagnostic>) {
    let plan = testbed.base();
    for warning in plan.outline.warnings.iter().chain(&plan.warnings) {
        // Scenarios often share a Compose file, so print each warning once.
        if !warned.contains(warning) {
            print_stderr(format_args!("warning: {warning}"));
            warned.push(warning.clone());
        }
    }
    testbed.notes().iter().for_each(|note| print_stderr(format_args!("note: {note}")));
    if is_search && has_cold_start(plan) {
        print_stderr(format_args!(
            "note: every run of {file} starts its guests from scratch. Set `start: warm` under `system` to do \
             that once and speed up the runs"
        ));
    }
}

/// Finds the calls for `--each-call`. Prints any error.
fn find_calls(scenarios: &[SweepScenario], scope: CallScope) -> Result<CallInventory, CommandExit> {
    let [scenario] = scenarios else {
        return Err(bad_input(format_args!(
            "`--each-call` needs one scenario, but {} were found\n    help: name its file",
            scenarios.len()
        )));
    };
    scenario.testbed.find_calls(scope).map_err(|error| {
        print_stderr(format_args!("{}: {}", error.verdict.as_str(), error.message));
        CommandExit::from(error.verdict)
    })
}

/// Returns true if every run starts its guests from scratch, which `start: warm` would avoid.
fn has_cold_start(plan: &ScenarioPlan) -> bool {
    let system = &plan.scenario.system;
    let mut implementations =
        plan.outline.containers.iter().map(|resolved| resolved.implementation);
    system.start == StartMode::Cold
        && matches!(system.manifests, SystemManifests::Compose(_))
        && implementations
            .any(|it| matches!(it, Implementation::Image | Implementation::RealProgram))
}

/// Returns true if the file has the requested variant, or if no variant was requested.
fn has_variant(args: &SweepArgs, path: &Path, text: &str) -> bool {
    args.selection.variant.as_ref().is_none_or(|wanted| {
        // A file that cannot be parsed may have the variant. Opening it reports the error.
        let title = file::title(&path.display().to_string().into(), text);
        title.ok().is_none_or(|title| title.variants.contains(wanted))
    })
}

/// Returns the reason to exclude a scenario from this sweep, if any.
fn exclusion_reason(args: &SweepArgs, testbed: &Testbed, is_named: bool) -> Option<&'static str> {
    if args.selection.explore && !testbed.has_budget() {
        return Some("no phase has an `explore`, so there are no faults to generate");
    }
    let expects_failure = testbed.base().scenario.verdict != squall_record::Verdict::Passed;
    (expects_failure && !is_named).then_some(
        "it reproduces an expected failure of one seed; pass the file as an argument, or use `squall run`",
    )
}

fn run_count(range: &Range<u128>) -> u64 {
    u64::try_from(range.end - range.start).unwrap_or(u64::MAX)
}

/// Executes a sweep, and aggregates and prints the outcomes as they arrive.
struct SweepRunner<'a> {
    args: &'a SweepArgs,
    context: &'a Context,
    scenarios: &'a [SweepScenario],
    grid: SweepGrid,
    /// The numbers of this shard's runs.
    range: Range<u128>,
    output: Option<File>,
    tally: SweepTally,
    /// The calls of `--each-call`, with the verdicts so far.
    calls: Option<CallInventory>,
    /// The outcomes that did not pass, for the HTML report.
    not_passed: Vec<SweepOutcome>,
    sample: ReplaySample,
    error: Option<io::Error>,
    /// The real time of the runs, without the repeated ones.
    wall: Duration,
}

/// How a sweep ended, and the results of its repeated runs.
type SweepResult = (SweepEnding, SampledReplays);

impl<'a> SweepRunner<'a> {
    fn new(
        args: &'a SweepArgs,
        context: &'a Context,
        scenarios: &'a [SweepScenario],
        output: Option<File>,
    ) -> Self {
        let count = u32::try_from(scenarios.len()).expect("the scenarios fit in memory");
        let grid = SweepGrid { scenarios: count, seeds: args.seeds_or_default() };
        let range = args.shard.run_range(&grid);
        Self {
            args,
            context,
            scenarios,
            output,
            tally: SweepTally::new(scenarios.iter().map(SweepScenario::label)),
            calls: None,
            not_passed: Vec::new(),
            sample: ReplaySample::new(args.replay_sample),
            error: None,
            wall: Duration::ZERO,
            grid,
            range,
        }
    }

    /// Executes the sweep locally or on a cluster. A backend's error is printed and interrupts it.
    fn run(&mut self, cluster: Option<ClusterPool>, executor: &Executor) -> SweepResult {
        let mut local = seeds::local_pool(executor, self.scenarios);
        let help = cluster.as_ref().map(|_| "\n    help: repeat the command to resume the sweep");
        let result = match cluster {
            None => self.run_in(&mut local, executor),
            Some(mut cluster) => {
                let result = self.run_in(&mut Pool::new(executor, &mut cluster), executor);
                if !matches!(result, Err(Stop::Error(_))) {
                    cluster.finish();
                }
                result.inspect(|_| self.check_local_replay(&mut local))
            }
        };

        result.unwrap_or_else(|stop| {
            if let Stop::Error(error) = stop {
                print_stderr(format_args!("error: {error}{}", help.unwrap_or_default()));
            }
            (SweepEnding::Interrupted, SampledReplays::default())
        })
    }

    /// Executes the runs in `pool`, and then repeats the sampled ones.
    fn run_in(
        &mut self,
        pool: &mut SeedPool<'_>,
        executor: &Executor,
    ) -> Result<SweepResult, Stop> {
        let args = self.args;
        let grid = self.grid;
        let start = Instant::now();
        let shrinking = executor.with_share(SEEDS_SHARE_BEFORE_SHRINKING).deadline;
        let must_shrink = || args.shrink && shrinking.is_some_and(|at| Instant::now() >= at);
        let runs = self.range.clone().map(|number| grid.item(number));
        let mut ended = SweepEnding::Complete;

        pool.deadline = executor.with_share(SEEDS_SHARE).deadline;
        let result = seeds::run(pool, self.scenarios, runs, |outcome| {
            let verdict = outcome.verdict;
            ended = match self.report(&outcome) {
                // The output is closed or cannot be written.
                Err(error) => {
                    self.error = Some(error);
                    SweepEnding::Interrupted
                }
                _ if args.until_failure
                    && (verdict == SweepVerdict::Failed || verdict.is_simulator_error()) =>
                {
                    SweepEnding::Failure
                }
                _ if self.tally.counts().failed > 0 && must_shrink() => SweepEnding::Time,
                _ => return ControlFlow::Continue(()),
            };
            ControlFlow::Break(())
        });
        self.wall = start.elapsed();
        match result {
            Ok(()) if ended == SweepEnding::Interrupted => return Err(Stop::Interrupt),
            Err(Stop::Time) => ended = ended.max(SweepEnding::Time),
            result => result?,
        }

        pool.deadline = executor.deadline;
        let replays = repeat(pool, self.scenarios, self.sample.runs())?;
        if self.context.is_past_deadline() && replays.runs < self.sample.runs().len() as u64 {
            print_stderr("note: `--max-time` ended the repeated runs that detect nondeterminism");
        }
        Ok((ended, replays))
    }

    /// Repeats one run of each scenario on the local machine, and warns if the result differs from
    /// the cluster's. This detects differences that fingerprints do not cover, such as libraries.
    fn check_local_replay(&self, pool: &mut SeedPool<'_>) {
        let first_run = |it: &SweepScenario| self.sample.runs().iter().find(|run| it.has_run(run));
        let runs = Vec::from_iter(self.scenarios.iter().filter_map(first_run).cloned());
        let replays = repeat(pool, self.scenarios, &runs);
        let replays = replays.inspect_err(|error| print_stderr(format_args!("warning: {error}")));
        for run in replays.unwrap_or_default().diverged {
            print_stderr(format_args!(
                "warning: {} with seed {}: {} on the cluster, but {} on this machine, so replay \
                 commands and the HTML report may show other runs\n    help: check that the worker \
                 image has the same programs and libraries",
                run.file, run.seed, run.first, run.second
            ));
        }
    }

    fn report(&mut self, outcome: &SweepOutcome) -> io::Result<()> {
        self.tally.add(outcome);
        self.sample.add(outcome);
        if let Some(calls) = &mut self.calls {
            calls.add(outcome);
        }
        if self.args.html.is_some() && !outcome.verdict.has_passed_checks() {
            self.not_passed.push(outcome.clone());
        }
        let is_shown = self.args.format == Format::Text
            && self.calls.is_none()
            && !outcome.verdict.has_passed_checks()
            && self.tally.counts().not_passed() <= PRINTED_MAX;
        self.line(&format!("{}\n", serde_json::json!(Versioned::new(outcome))))?;
        if is_shown {
            self.context.frontend.show_status(None);
            write_outcome(&mut TextStdout::default(), outcome)?;
        }
        Ok(())
    }

    /// Adds a run in which a saved finding failed, unless the sweep has seen all of its failures.
    fn add_trial(&mut self, outcome: &SweepOutcome) {
        if self.tally.has_failures_of(outcome) {
            return;
        }
        self.tally.add(outcome);
        self.not_passed.push(outcome.clone());
        // `--output` must get the failure even if stdout is closed.
        let result = self.line(&format!("{}\n", serde_json::json!(Versioned::new(outcome))));
        if self.error.as_ref().is_none_or(|error| error.kind() == io::ErrorKind::BrokenPipe) {
            self.error = result.err().or(self.error.take());
        }
    }

    /// Writes a line of JSON to `--output`, and to stdout with `--format json`.
    fn line(&mut self, line: &str) -> io::Result<()> {
        if let Some(file) = &mut self.output {
            file.write_all(line.as_bytes())?;
        }
        if self.args.format == Format::Json {
            let mut out = io::stdout().lock();
            if out.is_terminal() {
                self.context.frontend.show_status(None);
            }
            out.write_all(line.as_bytes()).and_then(|()| out.flush())?;
        }
        Ok(())
    }

    /// Writes the summary and the reports. Only then saves the new findings and updates both, so
    /// that no result is lost if the process is killed while it shrinks.
    fn end(mut self, (ended, replays): SweepResult, findings: &SweepFindings) -> CommandResult {
        let context = self.context;
        let scenarios = self.scenarios;
        let wall = self.wall;
        let shard = self.args.shard.to_string();
        let wall_ms = u64::try_from(wall.as_millis()).unwrap_or(u64::MAX);
        let mut summary = SweepSummary {
            seeds: self.grid.seeds.to_string(),
            fingerprints: scenarios.iter().map(|it| (it.label(), it.fingerprint.clone())).collect(),
            has_no_scheduled_faults: self.calls.is_none()
                && !scenarios.iter().any(SweepScenario::schedules_faults)
                && findings.failures().next().is_none(),
            replays,
            calls: self.calls.take(),
            ..self.tally.summary(shard, run_count(&self.range), ended, wall_ms)
        };
        summary.findings = findings.statuses(self.args, &summary);
        summary.findings.iter_mut().for_each(|finding| self.tally.count_if_known(finding));

        let all = Vec::from_iter(scenarios.iter().chain(findings.scenarios()));
        let report = SweepReport { summary: &summary, invocation: &context.invocation };
        // A failed write of the results must not prevent the reports.
        let mut printed = ignore_broken_pipe(self.error.take().map_or(Ok(()), Err))
            .and_then(|()| ignore_broken_pipe(self.line(&report.json_line())));
        let is_text = self.args.format == Format::Text;
        if is_text {
            let out = &mut TextStdout::default();
            if let Some(calls) = &summary.calls {
                printed =
                    printed.and(ignore_broken_pipe(write_calls(out, calls, self.args.verbose)));
            }
            printed = printed.and(ignore_broken_pipe(report.write_results(out)));
        }

        let repeated =
            self.args.html.as_ref().map(|_| page::repeat(context, &all, report, &self.not_passed));
        let repeated = repeated.unwrap_or_default();
        let mut written = self.write_reports(report, &repeated);

        let mut updated = summary.clone();
        let is_written = printed.is_ok() && written.is_ok();
        if self.args.shrink && ended != SweepEnding::Interrupted && is_written {
            updated.findings = findings.save((self.args, context), &all, &summary);
        }
        let report = SweepReport { summary: &updated, ..report };
        if updated.findings != summary.findings {
            printed = printed.and(ignore_broken_pipe(self.line(&report.json_line())));
            written = self.write_reports(report, &repeated);
        }

        if is_text {
            let out = &mut TextStdout::default();
            let concluded = report.write_conclusion(out, Some(wall), &self.args.metric);
            printed = printed.and(ignore_broken_pipe(concluded));
        }
        printed.map_err(|error| bad_input(format_args!("cannot write the results: {error}")))?;
        written.map(|()| summary.verdict().into())
    }

    /// Writes the JUnit and HTML reports. Prints any error.
    fn write_reports(
        &self,
        report: SweepReport<'_>,
        repeated: &[(usize, RunRecord)],
    ) -> Result<(), CommandExit> {
        if let Some(path) = &self.args.junit {
            files::write(path, |out| report.write_junit(out))?;
        }
        let Some(path) = &self.args.html else { return Ok(()) };
        page::write(path, self.args, report, &self.not_passed, repeated)
    }
}
