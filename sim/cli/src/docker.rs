//! `--on docker`: runs a scenario on Docker.

use std::sync::Arc;

use squall_platform_common::CleanupReport;
use squall_platform_docker::Error;
use squall_record::RunRecord;
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::ScenarioPlan;

use crate::exit::{CommandExit, print_error, print_stderr, reject_input};

pub(crate) fn run(
    plan: &ScenarioPlan,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, CommandExit> {
    squall_platform_docker::check(plan).map_err(reject_input)?;
    print_stderr("note: images are pulled or built first, which can take minutes");
    squall_platform_docker::run(plan, options, progress).map_err(stopped)
}

/// Removes resources left behind by killed runs. The error is a user-facing message.
pub(crate) fn clean() -> Result<CleanupReport, String> {
    squall_platform_docker::clean().map_err(|error| error.to_string())
}

fn stopped(error: Error) -> CommandExit {
    print_error(&error);
    match error {
        Error::Unsupported(_) | Error::Stack(_) | Error::Daemon(_) => CommandExit::BadInput,
        Error::Interrupted => CommandExit::Inconclusive,
        Error::Leftovers(_) | Error::Io(_) => CommandExit::SimulatorError,
    }
}
