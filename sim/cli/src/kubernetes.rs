//! `--on kubernetes`: runs a scenario on a Kubernetes cluster.

use std::sync::Arc;

use squall_platform_kubernetes::{ClusterContext, Error};
use squall_record::RunRecord;
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::{ScenarioPlan, Secrets};

use crate::exit::{CommandExit, bad_input, print_masked_error, print_stderr, reject_input};

pub(crate) fn run(
    plan: &ScenarioPlan,
    context: Option<&str>,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, CommandExit> {
    let context = ClusterContext::choose(context).map_err(bad_input)?;
    print_stderr(format_args!(
        "note: on the cluster `{}`; images that its nodes lack are loaded first, which can take minutes",
        context.name()
    ));
    squall_platform_kubernetes::run(plan, &context, options, progress)
        .map_err(|error| report_error(error, &plan.secrets))
}

fn report_error(error: Error, secrets: &Secrets) -> CommandExit {
    if let Error::Unsupported(problems) = error {
        return reject_input(secrets.masked_errors(problems));
    }
    print_masked_error(&error, secrets);
    match error {
        Error::Unsupported(_) | Error::Cluster(_) => CommandExit::BadInput,
        Error::Interrupted => CommandExit::Inconclusive,
        Error::Leftovers(_) | Error::Io(_) => CommandExit::SimulatorError,
    }
}
