//! `squall run`: runs a scenario and prints its report.

mod experiments;
mod live;
mod log_filter;
mod partial_log;
mod single;
pub(crate) mod status;

use std::io::{self, Write};
use std::time::Instant;

use squall_record::untrusted::printable;
use squall_record::{PlatformKind, Replay, RunRecord, Selection, Verdict};
use squall_report::json;
use squall_report::text::Verbosity;
use squall_scenario::{Scenario, ScenarioPlan};
use squall_testbed::{NoWorkingRequest, OpenError, RequestHint, Target, Testbed, UnchangedRelease};
use squall_view::output::OutputFormat;

use crate::args::RunArgs;
use crate::context::Context;
use crate::determinism::SecondRun;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, print_stderr, reject_input,
    simulator_error,
};
use crate::options::Format;
use crate::{files, origin, replay};
use log_filter::LogFilter;

/// Runs `squall run`.
pub(crate) fn run(args: &mut RunArgs, context: &Context) -> CommandResult {
    let file = &args.run.file.path;
    let output = args.output;
    let started = Instant::now();
    if let Some(note) = &args.run.file.note {
        output.print_note(note);
    }
    args.reports.check(args.record.as_deref())?;
    if let Some(trace) = &args.trace {
        files::check(trace, OutputFormat::TRACE)?;
    }
    let target = match args.on {
        PlatformKind::Simulation => Target::Simulation,
        _ if args.execution.max_time.is_some() => {
            return Err(bad_input("`--max-time` requires the simulation"));
        }
        _ if args.check_determinism || args.trace.is_some() || args.expect_trace.is_some() => {
            let why = "`--check-determinism`, `--expect-trace` and `--trace` require the simulation, because real runs are not deterministic";
            return Err(bad_input(why));
        }
        PlatformKind::Docker if !cfg!(feature = "docker") => {
            return Err(bad_input(crate::platform::NO_DOCKER));
        }
        PlatformKind::Docker | PlatformKind::Kubernetes => Target::Real,
    };
    let open = || {
        let project = context.read_for(file, &args.run.selection, target)?;
        match project.unchanged_release()? {
            Some(unchanged) => Err(OpenError::Unchanged(unchanged)),
            None => Testbed::open(project),
        }
    };
    let testbed = match open() {
        Err(OpenError::Unchanged(unchanged)) => return report_unchanged(args, &unchanged),
        Err(OpenError::NoWorkingRequest(run)) => return report_discovery_run(args, context, *run),
        testbed => testbed.map_err(context.reject(file))?,
    };
    let testbed = replay::select_experiments(&mut args.run, testbed);
    let run = testbed.plan(args.run.seed).map_err(reject_input)?;
    let plan = &run.plan;
    let seed = run.seed;
    print_plan_notes(args, &testbed, plan);
    let fingerprint = replay::check_fingerprint(args, plan);
    print_hint(args, testbed.request_hint());
    if !plan.scenario.experiments().is_empty() && !needs_one_run(args, plan) {
        return experiments::run(args, context, &testbed, &fingerprint, started);
    }

    let mut replay = args.run.replay(&context.invocation, Some(seed));
    plan.secrets.mask(&mut replay.selection);
    let second = args.check_determinism.then(|| SecondRun::start(&replay));
    let second = second.transpose().map_err(simulator_error)?;
    let trace = second.as_ref().map(SecondRun::first_trace).or(args.trace.clone());
    let (record, printed) = single::run(args, context, &run, &replay, trace, &fingerprint)?;
    finish(args, &record, second, printed)?;
    note_unexpected_result(args, &plan.scenario, &record);
    Ok(record.summary.verdict.into())
}

/// Prints the warnings of a plan, and notes about what the run does not test.
fn print_plan_notes(args: &RunArgs, testbed: &Testbed, plan: &ScenarioPlan) {
    let output = args.output;
    let system_warnings = match args.on {
        PlatformKind::Simulation => plan.outline.warnings.as_slice(),
        // These warnings are about emulation, which real platforms do not use.
        PlatformKind::Docker | PlatformKind::Kubernetes => &[],
    };
    for warning in system_warnings.iter().chain(&plan.warnings) {
        output.print_note(format_args!("warning: {warning}"));
    }
    if args.run.selection.explore {
        testbed.notes().iter().for_each(|note| output.print_note(format_args!("note: {note}")));
    } else if testbed.written().is_starter && args.run.selection.test.is_some() {
        output.print_note(
            "note: `--test` injects no faults; to run the command in each default experiment, \
             pass the same options to `squall init`, and run the scenario that it writes",
        );
    } else if testbed.has_budget() && args.run.selection.call_fault.is_none() {
        // Default phases have no line in the file.
        let mut phases = plan.scenario.phases.iter();
        let has_key = phases.any(|phase| phase.explore.is_some() && phase.name.line > 0);
        output.print_note(if has_key {
            "note: `explore` in this file has no effect without `--explore`"
        } else {
            "note: this run has no generated faults; add `--explore` to generate some"
        });
    }
    if plan.rules().lacks_workload {
        output.print_note(
            "note: no service publishes a port for HTTP, so only the containers' exits are checked; \
             run your tests with `--test 'SERVICE: COMMAND'`",
        );
    }
}

/// Returns true if the experiments cannot be executed as separate runs.
fn needs_one_run(args: &RunArgs, plan: &ScenarioPlan) -> bool {
    let selection = &args.run.selection;
    args.trace.is_some()
        || args.expect_trace.is_some()
        || args.run.expected.is_some()
        || (!selection.experiments.is_empty() && !args.keep_going)
        || selection.branch.is_some()
        || selection.shift_steps
        || plan.scenario.finding.is_some()
}

/// Writes the files of a run whose report has been `printed`, and compares it with the second or the
/// expected run.
fn finish(
    args: &RunArgs,
    record: &RunRecord,
    second: Option<SecondRun>,
    printed: io::Result<()>,
) -> Result<(), CommandExit> {
    // The second run must not see the files.
    let compared = second.map(|it| it.compare(&record.summary, args.trace.as_deref()));
    write_files(args, record, &[])?;
    check_stdout(printed)?;
    compared.transpose()?;
    replay::check_run(args, record)
}

fn write_files(
    args: &RunArgs,
    record: &RunRecord,
    others: &[&RunRecord],
) -> Result<(), CommandExit> {
    if let Some(file) = &args.record {
        files::write(file, |out| json::record(out, record))?;
    }
    args.reports.write(record, others)
}

/// Points out an outdated `expected`, for example after the failure has been fixed.
fn note_unexpected_result(
    args: &RunArgs,
    scenario: &Scenario,
    RunRecord { summary, .. }: &RunRecord,
) {
    let is_declared_run = args.run.seed.is_none() && !args.run.selection.explore;
    let mismatch = scenario.expected_mismatch(summary);
    let Some(mismatch) =
        mismatch.filter(|_| is_declared_run && scenario.verdict != Verdict::Passed)
    else {
        return;
    };

    args.output.print_note(format_args!("note: {}: {mismatch}", args.run.file.path.display()));
    if summary.verdict == Verdict::Passed && scenario.seed.is_some() {
        let source = scenario.finding.as_ref().map(|finding| finding.source.as_str());
        args.output.print_note(format_args!(
            "help: one passing replay does not show a fix, because any edit can change the \
             timing; repeat the `squall sweep` of {} that found the failure",
            source.unwrap_or("the original scenario")
        ));
    }
}

/// Shows the options that add writes.
fn print_hint(args: &RunArgs, hint: Option<RequestHint>) {
    let is_shown =
        args.on == PlatformKind::Simulation && args.output.verbosity() != Verbosity::Quiet;
    let Some(RequestHint { test_service }) = hint.filter(|_| is_shown) else { return };
    let tests = test_service.unwrap_or("SERVICE".to_owned());
    print_stderr(format_args!(
        "help: test writes with --request 'curl -d BODY URL', or with your tests: `squall init --test '{tests}: CMD'`"
    ));
}

/// Returns the command that saves the default scenario of the selected system.
fn init_command(replay: &Replay) -> String {
    let selection = Selection { explore: false, branch: None, ..replay.selection.for_sweep() };
    Replay { selection, seed: None, ..replay.clone() }.command("init") + " --expand"
}

fn report_unchanged(args: &RunArgs, unchanged: &UnchangedRelease) -> CommandResult {
    let mut record = unchanged.record();
    record.origin.build = Some(origin::build_info());
    let printed = match args.format {
        Format::Json => json::write(&mut io::stdout().lock(), &record),
        Format::Text => writeln!(
            io::stdout(),
            "{}: {}",
            record.verdict().as_str(),
            printable(&unchanged.to_string())
        ),
    };
    write_files(args, &record, &[])?;
    check_stdout(printed)?;
    Ok(if unchanged.is_certain { CommandExit::Passed } else { CommandExit::Inconclusive })
}

/// Reports and checks a discovery run in which no request worked, in place of the scenario's run.
fn report_discovery_run(
    args: &RunArgs,
    context: &Context,
    NoWorkingRequest { mut record, plan, .. }: NoWorkingRequest,
) -> CommandResult {
    let mut replay = args.run.replay(&context.invocation, args.run.seed);
    plan.secrets.mask(&mut replay.selection);
    let init = init_command(&replay);
    if args.on == PlatformKind::Simulation {
        record.origin.fingerprint = replay::check_fingerprint(args, &plan);
    }
    record.origin.build = Some(origin::build_info());
    if args.trace.is_some() {
        args.output.print_note("note: `--trace` does not record the events of a discovery run");
    }
    // The trace files are empty, but the results include the trace hashes.
    let second = args.check_determinism.then(|| SecondRun::start(&replay));
    record.origin.replay = Some(replay);

    let printed = match args.format {
        Format::Json => json::write(&mut io::stdout().lock(), &record),
        Format::Text => args.output.report().record(&record),
    };
    if let Some(names) = &args.logs {
        LogFilter::new(names, &plan).map_err(reject_input)?.print(&record.log);
    }

    let mut help = "help: no fault was injected; `--logs` prints all logs".to_owned();
    // The saved scenario would have none of the examples.
    let has_examples = plan.scenario.default_experiments.iter().any(|it| !it.requests.is_empty());
    if args.run.selection.requests.is_empty() && !has_examples {
        help += &format!(", and `{init}` writes a scenario in which you can set the requests");
    } else {
        help += ", and `clients` or a `workload` in a scenario can replace the examples";
    }
    args.output.print_note(help);

    finish(args, &record, second.transpose().map_err(simulator_error)?, printed)?;
    Ok(CommandExit::Inconclusive)
}
