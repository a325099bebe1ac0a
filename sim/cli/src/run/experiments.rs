//! `squall run` for a scenario with experiments: prints each result as it arrives, then the findings.

use std::io;
use std::time::Instant;

use squall_record::{PlatformKind, RunRecord, Verdict};
use squall_report::text::{self, Verbosity};
use squall_report::{json, page};
use squall_sweep::experiments::{self, ExperimentResults, ExperimentSettings, Schedule};
use squall_sweep::{Stop, SweepScenario};
use squall_testbed::Testbed;
use squall_testbed::fingerprint::Fingerprint;

use super::LogFilter;
use crate::args::RunArgs;
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input, stopped};
use crate::options::Format;
use crate::{determinism, origin, platform};

/// Runs the experiments. `started` is the start of the command.
pub(super) fn run(
    args: &RunArgs,
    context: &Context,
    testbed: &Testbed,
    fingerprint: &Fingerprint,
    started: Instant,
) -> CommandResult {
    let plan = testbed.base();
    let mut report = args.output.report();
    let logs = args.logs.as_ref().map(|names| LogFilter::new(names, plan));
    let logs = logs.transpose().map_err(reject_input)?;
    let source = SweepScenario::new(&args.run.file.path, &args.run.selection, testbed.clone());
    let names = Schedule::new(&source, args.on == PlatformKind::Simulation).names;
    let mut real = None;
    if args.on != PlatformKind::Simulation {
        real = Some(platform::select(plan, args.on, args.context.as_deref())?);
    }
    let is_listed = args.format == Format::Text && args.output.verbosity() != Verbosity::Quiet;

    let mut printed = Ok(());
    if is_listed {
        let description = plan.scenario.description.as_ref().map(|it| plan.secrets.masked(it));
        let containers = plan.outline.members.len();
        let title = text::title(&plan.scenario.name, args.on);
        printed = report.experiments_head(&title, containers, description.as_deref());
    }

    let seed = args.run.seed.unwrap_or(testbed.default_seed());
    let settings = ExperimentSettings {
        keeps_going: args.keep_going,
        records_exchanges: args.record.is_some() || args.reports.need_traces(),
        traced_requests: if args.reports.need_traces() { page::notable } else { |_| Vec::new() },
        platform: real.as_ref(),
        ..ExperimentSettings::new(seed, &context.invocation)
    };
    let results =
        experiments::run(&context.executor()?, &source, settings, &mut |ended, is_repeated| {
            if is_listed && printed.is_ok() {
                printed = report.experiment(ended, &names, is_repeated);
            }
        });

    let ExperimentResults { set, findings, series, errors, stop, platform_error } = results;
    if let Some(error) = platform_error.filter(|_| findings.is_empty()) {
        return Err(platform::report_error(error));
    }
    for (replay, error) in &errors {
        print_stderr(format_args!("error: {error}\n  replay: {}", replay.command("run")));
    }
    let has_error = !errors.is_empty() || matches!(stop, Some(Stop::Error(_)));
    let is_complete = stop.map(stopped).is_none();
    if has_error && set.verdict != Verdict::Failed {
        return Err(CommandExit::SimulatorError);
    }

    // The reports have the details of one run.
    let runs = Vec::from_iter(findings.iter().map(|(record, _)| record).chain(&series));
    let mut shown = runs.first().map_or_else(RunRecord::default, |record| (*record).clone());
    (shown.summary.scenario, shown.experiment_set) = (set.scenario.clone(), Some(set.clone()));
    origin::add_build(&mut shown, plan, fingerprint);

    let printed = check_stdout(printed.and_then(|()| match args.format {
        Format::Json => json::write(&mut io::stdout().lock(), &shown),
        Format::Text if !is_listed => report.record(&shown),
        Format::Text => {
            if args.output.verbosity() == Verbosity::Verbose {
                report.record(&shown)?;
            }
            report.experiments_conclusion(&set, &shown, &findings, started.elapsed(), !is_complete)
        }
    }));
    logs.iter().for_each(|logs| logs.print(&shown.log));

    super::write_files(args, &shown, runs.get(1..).unwrap_or_default())?;
    printed?;
    if args.check_determinism && is_complete {
        determinism::check_all(&runs, &context.executor()?)?;
    }
    Ok(set.verdict.into())
}
