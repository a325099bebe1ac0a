//! `--on docker` and `--on kubernetes`: runs a scenario on a real platform.

use std::sync::Arc;

use squall_record::{PlatformKind, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::ScenarioPlan;
use squall_testbed::{PlannedRun, PlatformError, RealPlatform};

use crate::exit::{
    CommandExit, bad_input, print_error, print_stderr, reject_input, setup_error, simulator_error,
};

pub(crate) const NO_DOCKER: &str =
    "this build has no Docker support; `cargo squall` builds with all features";

/// Returns the platform for a plan, and notes what precedes its runs. `context` is the value of `--context`. Prints
/// any error.
pub(crate) fn select(
    plan: &ScenarioPlan,
    kind: PlatformKind,
    context: Option<&str>,
) -> Result<RealPlatform, CommandExit> {
    let platform = RealPlatform::new(kind, context).map_err(bad_input)?;
    let platform = platform.ok_or_else(|| bad_input(NO_DOCKER))?;

    match &platform {
        RealPlatform::Kubernetes(context) => print_stderr(format_args!(
            "note: on the cluster `{}`; images that its nodes lack are loaded first, which can take minutes",
            context.name()
        )),
        #[allow(unreachable_patterns, reason = "Docker is an optional feature")]
        _ => {
            platform.check(plan).map_err(report_error)?;
            print_stderr(if plan.permissions.forbids_builds {
                "note: images are pulled first, which can take minutes"
            } else {
                "note: images are pulled or built first, which can take minutes; `--no-build` prevents builds"
            });
        }
    }
    Ok(platform)
}

/// Executes a run. Also returns [`RealPlatform::options`]. Prints any error.
pub(crate) fn run(
    run: &PlannedRun,
    (kind, context): (PlatformKind, Option<&str>),
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<(RunRecord, Vec<String>), CommandExit> {
    let platform = select(&run.plan, kind, context)?;
    let record = run.run_on(&platform, options, progress, |record| record);
    Ok((record.map_err(report_error)?, platform.options()))
}

pub(crate) fn report_error(error: PlatformError) -> CommandExit {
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
