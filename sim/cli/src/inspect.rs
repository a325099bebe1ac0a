//! `squall inspect`: replays a run, and shows its state without changing it.

mod guests;
mod moment;
mod shell;

use std::fs::File;
use std::io::{self, Seek};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::ArgGroup;
use squall_inspect::{Inspection, InspectionRequest};
use squall_record::untrusted::printable;
use squall_record::{PlatformKind, RunRecord, Signature};
use squall_testbed::PlannedRun;
use squall_view::output::OutputFormat;

use crate::args::{FailureArg, SelectedRun};
use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, print_stderr, reject_input, setup_error, simulator_error,
};
use crate::options::Format;
use crate::replay::ExpectedRun;
use crate::run::status::StatusLine;
use crate::{files, record, replay};
use guests::GuestQuery;
use moment::Moment;

/// Arguments of `squall inspect`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = EXAMPLES,
    mut_arg("file", |arg| arg.help("A record from `squall run --record`, results from `squall sweep --output`, or a scenario file")),
    group(ArgGroup::new("action").args(["stacks", "core", "pcap", "shell"]).required(true).multiple(true)),
    group(ArgGroup::new("timed").args(["stacks", "core", "shell"]).multiple(true)),
)]
pub(crate) struct InspectArgs {
    #[command(flatten)]
    pub(crate) run: SelectedRun,
    /// The virtual time: `25.5s`, `failure` or `failure-2s` [default: `failure`; for a
    /// shell, the start of the first phase]
    #[arg(long, value_name = "TIME", requires = "timed")]
    at: Option<Moment>,
    #[command(flatten)]
    failure: FailureArg,
    /// Print the native stacks of all threads of all guests
    #[arg(long)]
    stacks: bool,
    /// Write a core file of each process in this service or container, without masking secrets, and
    /// print the debugger commands
    #[arg(long, value_name = "CONTAINER")]
    core: Option<String>,
    /// Write all packets of the run to this pcapng file, without masking secrets
    #[arg(long, value_name = "FILE")]
    pcap: Option<PathBuf>,
    /// Open a shell on the simulated host of this service, container or client. This changes the run
    #[arg(long, value_name = "HOST", conflicts_with_all = ["stacks", "core", "pcap", "format"])]
    shell: Option<String>,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    /// FILE, if it is the record of one run of this release.
    #[arg(skip)]
    pub(crate) record: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  squall inspect run.json --at failure-2s --stacks
  squall inspect run.json --failure test_refund --stacks
  squall inspect run.json --at 7.1s --core api
  squall inspect run.json --pcap run.pcapng
  squall inspect run.json --at 7.1s --shell db
  echo 'curl -s http://nginx/' | squall inspect FILE --shell api

In a shell, virtual time is paused while you type and advances while a command blocks.

Exit status: 0, 2 if there is nothing to inspect, or 3 if the run is not reproduced. With a shell,
the status of `squall run`";

/// Runs `squall inspect`.
pub(crate) fn inspect(args: &mut InspectArgs, context: &Context) -> CommandResult {
    if let Some(file) = &args.pcap {
        files::check(file, OutputFormat::CAPTURE)?;
    }
    let (_, run) = context.plan(&mut args.run)?;
    for host in args.shell.iter().chain(&args.core) {
        run.plan.check_host(host).map_err(reject_input)?;
    }
    let fingerprint = replay::compare_fingerprint(&args.run, &run.plan);
    let reads_guests = args.stacks || args.core.is_some();
    let selects_failure = args.failure.failure.is_some();
    let is_at_failure = reads_guests || (selects_failure && args.shell.is_some());
    let moment = args.at.or(is_at_failure.then_some(Moment::BeforeFailure(Duration::ZERO)));
    let is_relative = matches!(moment, Some(Moment::BeforeFailure(_)));
    if selects_failure && !is_relative {
        return Err(bad_input(
            "`--failure` has no effect here; it selects the time of `--at failure`",
        ));
    }
    let needs_original = is_relative || (args.run.expected.is_none() && args.shell.is_none());
    let original = needs_original.then(|| args.original(&run, context)).transpose()?;
    let failure_us = original.as_ref().map_or(Ok(None), |record| args.failure_us(record))?;
    let at = moment.map(|moment| moment.resolve(failure_us)).transpose()?;
    if let Some(host) = &args.shell {
        return shell::run(&run, host, at);
    }

    // Outputs are temporary until the run has been verified.
    let capture = args.pcap.as_ref().map(|_| tempfile::tempfile());
    let capture = capture.transpose().map_err(setup_error)?;
    let query = at
        .filter(|_| reads_guests)
        .map(|at| GuestQuery::new(args, at, original.as_ref()))
        .transpose()?;
    let request = InspectionRequest {
        guests: query.as_ref().map(GuestQuery::request),
        capture: capture.as_ref().map(File::try_clone).transpose().map_err(setup_error)?,
    };
    let inspection = observe(&run, request)?;
    let original = original.map(|record| ExpectedRun::new(record.summary, fingerprint.clone()));
    if let Some(expected) = args.run.expected.as_ref().or(original.as_ref()) {
        let mut replay = args.run.replay(&context.invocation, Some(run.seed));
        run.plan.secrets.mask(&mut replay.selection);
        expected.check(&replay, &inspection.record.summary, &fingerprint)?;
    }
    if let (Some(file), Some(capture)) = (&args.pcap, capture) {
        save_capture(file, inspection.capture.map(|()| capture))?;
    }
    if let Some(query) = query {
        query.print(inspection.guests, &inspection.record)?;
    }
    Ok(CommandExit::Passed)
}

impl InspectArgs {
    /// Returns the time of the selected failure. Prints any error.
    fn failure_us(&self, record: &RunRecord) -> Result<Option<u64>, CommandExit> {
        let failure = self.failure.select(&Signature::all(&record.summary))?;
        Ok(record.failure_us(failure.as_ref()))
    }

    /// Returns the record of the run without inspection: FILE, or else a new one.
    fn original(&self, run: &PlannedRun, context: &Context) -> Result<RunRecord, CommandExit> {
        match &self.record {
            Some(file) => record::read(file, &context.invocation),
            None => run.simulate().map_err(simulator_error),
        }
    }
}

/// Simulates the run with a status line.
fn observe(run: &PlannedRun, request: InspectionRequest) -> Result<Inspection, CommandExit> {
    let phases = run.plan.scenario.phases.iter().map(|phase| printable(&phase.name.value));
    let status = Arc::new(StatusLine::start(phases.collect(), PlatformKind::Simulation));
    let inspection = run.inspect(request, status.clone());
    status.finish();
    inspection.map_err(simulator_error)
}

fn save_capture(file: &Path, capture: io::Result<File>) -> Result<(), CommandExit> {
    files::write(file, |out| {
        let mut capture = capture?;
        capture.rewind()?;
        io::copy(&mut capture, out).map(drop)
    })?;
    let file = file.display();
    print_stderr(format_args!("warning: {file} is not masked, and may contain secrets"));
    Ok(())
}
