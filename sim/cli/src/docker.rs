//! `--on docker`: runs a scenario on Docker.

use std::sync::Arc;

use squall_platform_common::CleanupReport;
use squall_platform_docker::Error;
use squall_record::RunRecord;
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::Secrets;
use squall_testbed::PlannedRun;

use crate::exit::{CommandExit, print_masked_error, print_stderr, reject_input};

pub(crate) fn run(
    run: &PlannedRun,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, CommandExit> {
    let plan = &run.plan;
    squall_platform_docker::check(plan)
        .map_err(|errors| reject_input(plan.secrets.masked_errors(errors)))?;
    print_stderr(if plan.permissions.forbids_builds {
        "note: images are pulled first, which can take minutes"
    } else {
        "note: images are pulled or built first, which can take minutes; `--no-build` prevents builds"
    });
    run.run_on_docker(options, progress).map_err(|error| report_error(error, &plan.secrets))
}

/// Removes resources left behind by killed runs. The error is a user-facing message.
pub(crate) fn clean() -> Result<CleanupReport, String> {
    squall_platform_docker::clean().map_err(|error| error.to_string())
}

fn report_error(error: Error, secrets: &Secrets) -> CommandExit {
    print_masked_error(&error, secrets);
    match error {
        Error::Unsupported(_) | Error::Stack(_) | Error::Daemon(_) => CommandExit::BadInput,
        Error::Interrupted => CommandExit::Inconclusive,
        Error::Leftovers(_) | Error::Io(_) => CommandExit::SimulatorError,
    }
}
