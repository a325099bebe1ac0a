//! `squall inspect`: replays a run, and shows its state without changing it.

mod moment;
mod shell;

use std::path::PathBuf;

use squall_record::RunRecord;
use squall_testbed::PlannedRun;

use crate::args::SelectedRun;
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, reject_input, simulator_error};
use crate::permissions::PermissionArgs;
use crate::{record, replay};
use moment::Moment;

/// Arguments of `squall inspect`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = EXAMPLES,
    mut_arg("file", |arg| arg.help("A record from `squall run --record`, results from `squall sweep --output`, or a scenario file")),
)]
pub(crate) struct InspectArgs {
    #[command(flatten)]
    pub(crate) run: SelectedRun,
    /// The virtual time: `25s`, `00:25.5`, `failure` or `failure-2s` [default: the start of the
    /// first phase]
    #[arg(long, value_name = "TIME")]
    at: Option<Moment>,
    /// Open a shell on the simulated host of this service, container or client. This changes the run
    #[arg(long, value_name = "HOST")]
    shell: String,
    /// FILE, if it is the record of one run.
    #[arg(skip)]
    record: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  squall inspect run.json --at 7.1s --shell db
  echo 'curl -s http://nginx/' | squall inspect FILE --shell api

In a shell, virtual time is paused while you type and advances while a command blocks.";

/// Runs `squall inspect`.
pub(crate) fn inspect(args: &InspectArgs, context: &Context) -> CommandResult {
    let (_, run) = context.plan(&args.run)?;
    run.plan.check_host(&args.shell).map_err(reject_input)?;
    replay::compare_fingerprint(&args.run, &run.plan);
    let needs_original = matches!(args.at, Some(Moment::BeforeFailure(_)));
    let original = needs_original.then(|| args.original(&run, context)).transpose()?;
    let at = args.at.map(|moment| moment.resolve(original.as_ref())).transpose()?;
    shell::run(&run, &args.shell, at)
}

impl InspectArgs {
    /// If FILE is a record, replaces it with the recorded scenario and options. Prints any error.
    pub(crate) fn resolve_record(
        &mut self,
        permissions: &mut PermissionArgs,
    ) -> Result<(), CommandExit> {
        let file = self.run.file.path.clone();
        if record::is_record(&file) {
            self.run = replay::open(&self.run, None, permissions)?;
            self.record = record::is_single_run(&file).then_some(file);
        }
        Ok(())
    }

    /// Returns the record of the run without inspection: FILE, or else a new one.
    fn original(&self, run: &PlannedRun, context: &Context) -> Result<RunRecord, CommandExit> {
        match &self.record {
            Some(file) => record::read(file, &context.invocation),
            None => run.simulate().map_err(simulator_error),
        }
    }
}
