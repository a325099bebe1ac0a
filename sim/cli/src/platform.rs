//! `--on docker` and `--on kubernetes`: runs a scenario on a real platform.

use std::sync::Arc;

use squall_record::{PlatformKind, RunRecord, option_words};
use squall_runner::{ProgressListener, RunOptions};
use squall_testbed::{PlannedRun, PlatformError, RealPlatform};

use crate::exit::{
    CommandExit, bad_input, print_error, print_stderr, reject_input, setup_error, simulator_error,
};

pub(crate) const NO_DOCKER: &str =
    "this build has no Docker support; `cargo squall` builds with all features";

/// Executes a run. `context` is the value of `--context`. Also returns the options that select the same
/// platform, whatever the current context is. Prints any error.
pub(crate) fn run(
    run: &PlannedRun,
    (kind, context): (PlatformKind, Option<&str>),
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<(RunRecord, Vec<String>), CommandExit> {
    let platform = RealPlatform::new(kind, context).map_err(bad_input)?;
    let platform = platform.ok_or_else(|| bad_input(NO_DOCKER))?;

    let words = match &platform {
        RealPlatform::Kubernetes(context) => {
            print_stderr(format_args!(
                "note: on the cluster `{}`; images that its nodes lack are loaded first, which can take minutes",
                context.name()
            ));
            [option_words("--on", "kubernetes"), option_words("--context", context.name())].concat()
        }
        #[allow(unreachable_patterns, reason = "Docker is an optional feature")]
        _ => {
            platform.check(&run.plan).map_err(report_error)?;
            print_stderr(if run.plan.permissions.forbids_builds {
                "note: images are pulled first, which can take minutes"
            } else {
                "note: images are pulled or built first, which can take minutes; `--no-build` prevents builds"
            });
            option_words("--on", "docker")
        }
    };

    let record = run.run_on(&platform, options, progress, |record| record);
    Ok((record.map_err(report_error)?, words))
}

fn report_error(error: PlatformError) -> CommandExit {
    match error {
        PlatformError::Unsupported(problems) => reject_input(problems),
        PlatformError::Unavailable(_) => setup_error(error),
        PlatformError::Internal(_) => simulator_error(error),
        PlatformError::Interrupted => {
            print_error(&error);
            CommandExit::Inconclusive
        }
    }
}
