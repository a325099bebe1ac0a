//! `squall run`: runs a scenario and prints its report.

mod experiments;
mod live;
mod log_filter;
mod partial_log;
pub(crate) mod status;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use squall_record::untrusted::printable;
use squall_record::{PlatformKind, Replay, RunRecord, Selection, Signature, Verdict};
use squall_report::failure::FailureExplanation;
use squall_report::text::{self, Verbosity};
use squall_report::{json, page, request_trace};
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_testbed::fingerprint::Fingerprint;
use squall_testbed::{OpenError, PlannedRun, RequestHint, Testbed};
use squall_view::output::OutputFormat;

use crate::args::RunArgs;
use crate::context::Context;
use crate::excerpt::reject_project;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, print_error, print_stderr, reject_input,
    setup_error,
};
use crate::interrupt::OnSignal;
use crate::options::Format;
use crate::{determinism, files, origin, platform, replay};
use live::{Header, LiveReport};
use log_filter::LogFilter;
use partial_log::PartialLog;
use status::StatusLine;

/// Runs `squall run`.
pub(crate) fn run(args: &RunArgs, context: &Context) -> CommandResult {
    let (file, output, started) = (&args.run.file.path, args.output, Instant::now());
    if let Some(note) = &args.run.file.note {
        output.print_note(note);
    }
    args.reports.check(args.record.as_deref())?;
    if let Some(trace) = &args.trace {
        files::check(trace, OutputFormat::TRACE)?;
    }
    let mut base = None;
    let testbed = match args.on {
        PlatformKind::Simulation => {
            let project = context.project(file, &args.run.selection);
            let project = project.map_err(reject_project(file, &context.programs))?;
            base = project.needs_discovery().then(|| project.base().clone());
            Testbed::open(project)
        }
        _ if args.check_determinism || args.trace.is_some() || args.expect_trace.is_some() => {
            let why = "`--check-determinism`, `--expect-trace` and `--trace` require the simulation, because real runs are not deterministic";
            return Err(bad_input(why));
        }
        PlatformKind::Docker | PlatformKind::Kubernetes => context.real(file, &args.run.selection),
    };
    let testbed = match testbed {
        Err(OpenError::NoWorkingRequest(record)) => {
            let fingerprint = base.map(|plan| replay::check_fingerprint(args, &plan));
            return check_discovery_run(args, context, *record, &fingerprint.unwrap_or_default());
        }
        testbed => testbed.map_err(context.reject(file))?,
    };
    let run = testbed.plan(args.run.seed).map_err(reject_input)?;
    let (plan, seed) = (&run.plan, run.seed);
    let system_warnings = match args.on {
        PlatformKind::Simulation => plan.outline.warnings.as_slice(),
        // These warnings are about emulation, which real platforms do not use.
        PlatformKind::Docker | PlatformKind::Kubernetes => &[],
    };
    for warning in system_warnings.iter().chain(&plan.warnings) {
        output.print_note(format_args!("warning: {warning}"));
    }
    let is_generated = plan.scenario.is_generated();
    if args.run.selection.explore {
        testbed.notes().iter().for_each(|note| output.print_note(format_args!("note: {note}")));
    } else if testbed.has_budget() && args.run.selection.call_fault.is_none() {
        // Default phases have no line in the file.
        let mut phases = plan.scenario.phases.iter();
        let has_key = phases.any(|phase| phase.explore.is_some() && phase.name.line > 0);
        output.print_note(if is_generated || !has_key {
            "note: this run has no generated faults; add `--explore` to generate some"
        } else {
            "note: `explore` in this file has no effect without `--explore`"
        });
    }
    if is_generated && plan.scenario.clients.is_empty() && !plan.provides_sdk() {
        output.print_note(
            "note: no service publishes a port for HTTP, so only the containers' exits are checked; \
             run your tests with `--test 'SERVICE: COMMAND'`",
        );
    }
    let fingerprint = replay::check_fingerprint(args, plan);
    print_hint(args, testbed.request_hint());
    let selection = &args.run.selection;
    let needs_one_run = args.on != PlatformKind::Simulation
        || args.check_determinism
        || args.trace.is_some()
        || args.expect_trace.is_some()
        || args.run.expected.is_some()
        || !selection.experiments.is_empty()
        || selection.branch.is_some()
        || selection.shift_steps
        || plan.scenario.finding.is_some();
    if plan.scenario.experiments().len() > 1 && !needs_one_run {
        args.logs
            .iter()
            .try_for_each(|names| LogFilter::new(names, plan).map(drop))
            .map_err(reject_input)?;
        return experiments::run(args, context, &testbed, &fingerprint, started);
    }
    let replay = args.run.replay(&context.invocation, Some(seed));
    let run =
        |trace, wait: &mut dyn FnMut()| run_once(args, &run, &replay, trace, &fingerprint, wait);
    if args.check_determinism {
        return run_twice(args, &replay, &fingerprint, |trace, wait| run(Some(trace), wait));
    }
    let summary = run(args.trace.clone(), &mut || {})?.summary;
    replay::check_run(args, &replay, &summary, &fingerprint)?;
    // Point out an outdated `expected`, for example after the failure has been fixed.
    let is_declared_run = args.run.seed.is_none() && !args.run.selection.explore;
    if is_declared_run
        && plan.scenario.verdict != Verdict::Passed
        && let Some(mismatch) = plan.scenario.expected_mismatch(&summary)
    {
        let file = file.display();
        output.print_note(format_args!("note: {file}: {mismatch}"));
        if summary.verdict == Verdict::Passed && plan.scenario.seed.is_some() {
            let source = plan.scenario.finding.as_ref().map(|finding| finding.source.as_str());
            output.print_note(format_args!(
                "help: one passing replay does not show a fix, because any edit can change the \
                 timing; repeat the `squall sweep` of {} that found the failure",
                source.unwrap_or("the original scenario")
            ));
        }
    }
    Ok(summary.verdict.into())
}

/// Calls [`determinism::run`], and also compares the run with the expected one.
fn run_twice(
    args: &RunArgs,
    replay: &Replay,
    fingerprint: &Fingerprint,
    run: impl FnOnce(PathBuf, &mut dyn FnMut()) -> Result<RunRecord, CommandExit>,
) -> CommandResult {
    let mut checked = Ok(());
    let exit = determinism::run(args, replay, |trace, wait| {
        let record = run(trace, wait)?;
        checked = replay::check_run(args, replay, &record.summary, fingerprint);
        Ok(record)
    })?;
    checked.map(|()| exit)
}

/// Shows the options that add writes.
fn print_hint(args: &RunArgs, hint: Option<RequestHint>) {
    let is_shown =
        args.on == PlatformKind::Simulation && args.output.verbosity() != Verbosity::Quiet;
    let Some(RequestHint { origin, test_service }) = hint.filter(|_| is_shown) else { return };
    let tests = test_service.unwrap_or("SERVICE".to_owned());
    print_stderr(format_args!(
        "help: test writes with --request 'curl -d BODY {origin}/PATH' or --test '{tests}: CMD' and `$SQUALL step`"
    ));
}

/// Returns the command that saves the default scenario of the selected system.
fn init_command(args: &RunArgs, context: &Context) -> String {
    let selection = Selection { explore: false, branch: None, ..args.run.selection.for_sweep() };
    context.invocation.replay(&args.run.file.path, &selection, None).command("init")
}

/// Reports and checks a discovery run in which no request worked, in place of the scenario's run.
fn check_discovery_run(
    args: &RunArgs,
    context: &Context,
    mut record: RunRecord,
    fingerprint: &Fingerprint,
) -> CommandResult {
    let replay = args.run.replay(&context.invocation, args.run.seed);
    record.origin.replay = Some(replay.clone());
    record.origin.fingerprint.clone_from(fingerprint);
    record.origin.build = Some(origin::build_info());
    if args.trace.is_some() {
        args.output.print_note("note: `--trace` does not record the events of a discovery run");
    }
    if args.check_determinism {
        // The trace files are empty, but the results include the trace hashes.
        return run_twice(args, &replay, fingerprint, |_, wait| {
            print_discovery_run(args, context, record, wait)
        });
    }
    let record = print_discovery_run(args, context, record, &mut || {})?;
    replay::check_run(args, &replay, &record.summary, fingerprint)?;
    Ok(CommandExit::Inconclusive)
}

fn print_discovery_run(
    args: &RunArgs,
    context: &Context,
    record: RunRecord,
    before_writing: &mut dyn FnMut(),
) -> Result<RunRecord, CommandExit> {
    let printed = check_stdout(match args.format {
        Format::Json => json::write(&mut io::stdout().lock(), &record),
        Format::Text => args.output.report().record(&record),
    });
    if let Some(names) = &args.logs {
        let planned = context.project(&args.run.file.path, &args.run.selection);
        let filter = planned.and_then(|planned| LogFilter::new(names, planned.base()));
        filter.map_err(reject_input)?.print(&record.log);
    }
    let mut help = "help: no fault was injected; `--logs` prints all logs".to_owned();
    // The saved scenario would have none of the examples.
    if args.run.selection.requests.is_empty() {
        let init = init_command(args, context);
        help += &format!(", and `{init}` writes a scenario in which you can set the requests");
    } else {
        help += ", and `--test 'SERVICE: SCRIPT'` runs your own checks, with faults from `$SQUALL step`";
    }
    args.output.print_note(help);
    before_writing();
    if let Some(file) = &args.record {
        files::write(file, |out| json::record(out, &record))?;
    }
    args.reports.write(&record)?;
    printed.map(|()| record)
}

/// Runs a plan once and prints its report.
fn run_once(
    args: &RunArgs,
    run: &PlannedRun,
    replay: &Replay,
    trace: Option<PathBuf>,
    fingerprint: &Fingerprint,
    before_writing: &mut dyn FnMut(),
) -> Result<RunRecord, CommandExit> {
    let (plan, seed) = (&run.plan, run.seed);
    let records_exchanges = args.record.is_some() || args.reports.need_traces();
    let options =
        RunOptions { trace, records_exchanges, records_guest_requests: true, ..run.options() };
    let platform = args.on;
    let is_simulated = platform == PlatformKind::Simulation;
    let mut containers = Vec::new();
    if is_simulated {
        containers = squall_platform_simulated::with_versions(&plan.outline.containers);
    }
    let logs = args.logs.as_ref().map(|names| LogFilter::new(names, plan));
    let logs = logs.transpose().map_err(reject_input)?;
    let scenario = &plan.scenario;
    let verbosity = (args.format == Format::Text).then(|| args.output.verbosity());
    let live = (verbosity == Some(Verbosity::Verbose)).then(|| {
        let header = Header {
            title: printable(&text::title(&scenario.name, platform)),
            description: scenario.description.as_ref().map(|text| plan.secrets.masked(text)),
            seed,
            containers: containers.clone(),
        };
        Arc::new(LiveReport::new(args.output.report(), header, plan.secrets.clone()))
    });
    let status = (verbosity == Some(Verbosity::Normal)).then(|| {
        let phases = scenario.phases.iter().map(|phase| printable(&phase.name.value));
        Arc::new(StatusLine::start(phases.collect(), platform))
    });
    let progress: Arc<dyn ProgressListener> = match (&live, &status) {
        (Some(live), _) => live.clone(),
        (_, Some(status)) => status.clone(),
        (None, None) => Arc::new(()),
    };
    let partial_log =
        logs.clone().map(|logs| PartialLog::new(progress.clone(), plan.secrets.clone(), logs));
    let progress = partial_log.clone().map_or(progress, |log| log);
    let print_partial_log = || partial_log.iter().for_each(|log| log.print());
    // Real platforms handle signals themselves, because they must remove their resources.
    let on_signal = (is_simulated && (status.is_some() || partial_log.is_some())).then(|| {
        let (status, log, secrets) = (status.clone(), partial_log.clone(), plan.secrets.clone());
        OnSignal::new(move || {
            let known = status.map(|it| secrets.masked(&it.interrupt()));
            log.iter().for_each(|log| log.print());
            known.into_iter().for_each(print_stderr);
        })
    });
    let on_signal = on_signal.transpose().map_err(setup_error)?;
    let finish_status = || status.iter().for_each(|status| status.finish());
    let report_error = |error: RunError| {
        finish_status();
        print_partial_log();
        print_error(&error);
        match error {
            RunError::Simulator { .. } => {
                print_stderr(format_args!("  replay: {}", replay.command("run")));
                CommandExit::SimulatorError
            }
            RunError::Trace { .. } => CommandExit::BadInput,
        }
    };
    let (mut record, run_options) = if is_simulated {
        (run.simulate_with(&options, progress, None).map_err(report_error)?, Vec::new())
    } else {
        platform::run(run, (platform, args.context.as_deref()), &options, progress)
            .inspect_err(|_| print_partial_log())?
    };
    drop(on_signal);
    finish_status();
    record.origin.replay = Some(Replay { run_options, ..replay.clone() });
    if is_simulated {
        record.origin.containers = containers;
    }
    record.origin.fingerprint.clone_from(fingerprint);
    record.origin.build = Some(origin::build_info());
    let mut text = args.output.report();
    let is_brief = verbosity == Some(Verbosity::Normal);
    let results = if is_brief { text.results(&record) } else { Ok(()) };
    let is_shown = verbosity != Some(Verbosity::Quiet) || records_exchanges;
    if is_simulated && is_shown && record.anomalous_writes().next().is_some() {
        let status = status
            .is_some()
            .then(|| StatusLine::with_text("replaying the run to trace the values"));
        let (untraced, output, format) = (record.clone(), args.output, args.format);
        let on_signal = OnSignal::new(move || {
            // The process is about to end, so an error cannot be reported.
            drop(match format {
                Format::Json => json::write(&mut io::stdout().lock(), &untraced),
                Format::Text if is_brief => output.report().conclusion(&untraced, None),
                Format::Text => output.report().record(&untraced),
            });
        });
        origin::add_value_traces(run, &mut record);
        drop(on_signal);
        status.iter().for_each(StatusLine::finish);
    }
    let failure = Signature::all(&record.summary).into_iter().next();
    let why_options = match failure.and_then(|it| FailureExplanation::new(&record, &it)) {
        Some(_) => Some(String::new()),
        None => {
            request_trace::suggested_request(&record).map(|it| format!(" --trace-request {it}"))
        }
    };
    let why_options = why_options.filter(|_| is_simulated && verbosity != Some(Verbosity::Quiet));
    let why = why_options.map(|options| replay.command("why") + &options);
    let printed = check_stdout(match (args.format, &live) {
        (Format::Json, _) => json::write(&mut io::stdout().lock(), &record),
        (Format::Text, Some(live)) => live.finish(|text| {
            text.summary(&record)?;
            text.footer(&record)?;
            why.map_or(Ok(()), |why| text.note("why", &why))
        }),
        (Format::Text, None) if is_brief => {
            results.and_then(|()| text.conclusion(&record, why.as_deref()))
        }
        (Format::Text, None) => text.record(&record),
    });
    logs.iter().for_each(|logs| logs.print(&record.log));
    if is_simulated && args.reports.need_traces() {
        record.request_traces =
            run.trace_requests(&record, page::notable(&record)).map_err(report_error)?;
    }
    before_writing();
    if let Some(file) = &args.record {
        files::write(file, |out| json::record(out, &record))?;
    }
    args.reports.write(&record)?;
    printed?;
    Ok(record)
}
