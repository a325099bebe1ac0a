//! `squall run` for a scenario with experiments: prints each result as it arrives, then the findings.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::time::Instant;

use squall_record::{Replay, RunRecord, Selection, Signature, Verdict};
use squall_report::text::Verbosity;
use squall_report::{failure, json, page};
use squall_scenario::Scenario;
use squall_scenario::file::relocate::relocate;
use squall_scenario::file::write::write;
use squall_sweep::SweepScenario;
use squall_sweep::experiments::{
    self, ExperimentResults, ExperimentRun, ExperimentSettings, RunSelection,
};
use squall_sweep::finding::Finding;
use squall_testbed::Testbed;
use squall_testbed::fingerprint::Fingerprint;
use squall_view::output::OutputFormat;

use crate::args::RunArgs;
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, simulator_error};
use crate::options::Format;
use crate::sweep::findings;
use crate::{files, origin};

/// Runs all experiments. `started` is the start of the command.
pub(super) fn run(
    args: &RunArgs,
    context: &Context,
    testbed: &Testbed,
    fingerprint: &Fingerprint,
    started: Instant,
) -> CommandResult {
    let (plan, mut report) = (testbed.base(), args.output.report());
    let names = plan.scenario.experiments();
    let is_listed = args.format == Format::Text && args.output.verbosity() != Verbosity::Quiet;
    let mut printed = Ok(());
    if is_listed {
        let description = plan.scenario.description.as_ref().map(|it| plan.secrets.masked(it));
        printed = report.experiments_head(
            &plan.scenario.name,
            plan.outline.members.len(),
            description.as_deref(),
        );
    }
    let settings = ExperimentSettings {
        seed: args.run.seed.unwrap_or(testbed.default_seed()),
        records_exchanges: args.record.is_some() || args.reports.need_traces(),
    };
    let results = experiments::run(&context.executor()?, testbed, settings, |ended, is_known| {
        if is_listed && printed.is_ok() {
            printed = report.experiment(ended, &names, is_known);
        }
    });
    let mut results = results.map_err(simulator_error)?;
    let replay = |run: &RunSelection| {
        let selection =
            Selection { experiments: run.experiments.clone(), ..args.run.selection.clone() };
        context.invocation.replay(&args.run.file.path, &selection, Some(run.seed))
    };
    if results.is_interrupted {
        args.output.print_note("interrupted");
    }
    for (run, error) in &results.errors {
        print_stderr(format_args!("error: {error}\n  replay: {}", replay(run).command("run")));
    }
    if !results.errors.is_empty() && results.verdict != Verdict::Failed {
        return Err(CommandExit::SimulatorError);
    }
    let mut causes = BTreeSet::new();
    results.findings.retain(|it| causes.insert(failure::cause(&it.record)));
    for ExperimentRun { selection, record } in
        results.findings.iter_mut().chain(&mut results.series)
    {
        record.origin.replay = Some(replay(selection));
        record.origin.fingerprint.clone_from(fingerprint);
        record.origin.build = Some(origin::build_info());
    }
    let mut combined = combine(testbed, &results);
    if results.series.is_empty() {
        let all = RunSelection { experiments: Vec::new(), seed: settings.seed };
        (combined.summary.seed, combined.origin.replay) = (all.seed, Some(replay(&all)));
    }
    let findings = Vec::from_iter(results.findings.iter().map(|finding| {
        let mut record = finding.record.clone();
        record.origin.replay = save(args, context, testbed, finding).or(record.origin.replay);
        record
    }));
    let printed = check_stdout(printed.and_then(|()| match args.format {
        Format::Json => json::write(&mut io::stdout().lock(), &combined),
        Format::Text if !is_listed => report.record(&combined),
        Format::Text => {
            if args.output.verbosity() == Verbosity::Verbose {
                report.record(&combined)?;
            }
            report.experiments_conclusion(&combined, &findings, names.len(), started.elapsed())
        }
    }));
    if let Some(filter) = &args.logs {
        super::LogFilter::new(filter, plan).iter().for_each(|filter| filter.print(&combined.log));
    }
    if let Some(shown) = results.findings.iter().chain(&results.series).next()
        && args.reports.need_traces()
        && !results.is_interrupted
    {
        let run = shown.selection.plan(testbed).map_err(simulator_error)?;
        combined.request_traces =
            run.trace_requests(&combined, page::notable(&combined)).map_err(simulator_error)?;
    }
    if let Some(file) = &args.record {
        files::write(file, |out| json::record(out, &combined))?;
    }
    args.reports.write(&combined)?;
    printed?;
    Ok(results.verdict.into())
}

/// Returns the record of the first finding, or else of the first series, with the results and the scope of
/// all experiments.
fn combine(testbed: &Testbed, results: &ExperimentResults) -> RunRecord {
    let first = results.findings.iter().chain(&results.series).next();
    let mut record = first.map(|it| it.record.clone()).unwrap_or_default();
    let summary = &mut record.summary;
    summary.scenario.clone_from(&testbed.base().scenario.name);
    (summary.verdict, summary.experiments) = (results.verdict, results.experiments.clone());
    for other in results.series.iter().map(|it| &it.record.summary) {
        summary.scope.extend(&other.scope);
        for (all, more) in [
            (&mut summary.exits, &other.exits),
            (&mut summary.nondeterminism, &other.nondeterminism),
        ] {
            all.extend(Vec::from_iter(more.iter().filter(|it| !all.contains(it)).cloned()));
        }
    }
    record
}

/// Saves the scenario of a finding, and returns the command that runs it. Returns `None` if the file
/// would contain credentials, or cannot be written.
fn save(
    args: &RunArgs,
    context: &Context,
    testbed: &Testbed,
    finding: &ExperimentRun,
) -> Option<Replay> {
    let (file, selection) = (&args.run.file.path, &args.run.selection);
    if testbed.has_example_credentials()
        || selection.requests.iter().any(|it| it.masked != it.value)
    {
        return None;
    }
    let (summary, run) = (&finding.record.summary, finding.selection.plan(testbed).ok()?);
    let name = summary.experiments.last().map_or("startup", |it| &it.name);
    let base = &testbed.base().scenario;
    let name = if base.is_generated() { name.to_owned() } else { format!("{} {name}", base.name) };
    let path = findings::directory(file).ok()?.join(file_name(&name));
    let source = SweepScenario {
        file: file.display().to_string(),
        selection: selection.clone(),
        testbed: testbed.clone(),
        fingerprint: Fingerprint::new(),
    };
    let mut scenario = Scenario::clone(&run.plan.scenario);
    scenario.seed = Some(run.seed);
    let signature = Signature::all(summary).into_iter().next()?;
    scenario.finding = Some(Finding::unmeasured(&source, &signature));
    relocate(&mut scenario, file, &path);
    let command = finding.record.origin.replay.as_ref()?.command("run");
    let text =
        write(&scenario, &format!("Written by: {command}\nFailed check: {}", signature.check));
    if testbed.base().secrets.masked(&text) != text
        && (selection.test.is_some() || !selection.setup.is_empty())
    {
        return None;
    }
    files::check(&path, OutputFormat::SHRUNK_SCENARIO).ok()?;
    files::write(&path, |out| out.write_all(text.as_bytes())).ok()?;
    Some(context.saved_scenario_replay(file, path.strip_prefix(Path::new(".")).unwrap_or(&path)))
}

/// Returns `kill-db.yaml` for `kill db`.
fn file_name(experiment: &str) -> String {
    let words = experiment.split(|char: char| !char.is_alphanumeric()).filter(|it| !it.is_empty());
    let stem = Vec::from_iter(words).join("-");
    format!("{}.yaml", &stem[..stem.floor_char_boundary(200)])
}
