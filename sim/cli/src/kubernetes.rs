//! `--on kubernetes`: runs a scenario on a Kubernetes cluster.

use std::sync::Arc;

use squall_platform_kubernetes::{ClusterContext, Error};
use squall_record::{RunRecord, option_words};
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::Secrets;
use squall_testbed::PlannedRun;

use crate::exit::{CommandExit, bad_input, print_masked_error, print_stderr, reject_input};

/// Selects the kubectl context from the value of `--context`. Prints any error.
pub(crate) fn context(named: Option<&str>) -> Result<ClusterContext, CommandExit> {
    ClusterContext::choose(named).map_err(bad_input)
}

/// Returns the options that repeat a run on the same cluster, whatever the current context is.
pub(crate) fn replay_options(context: &ClusterContext) -> Vec<String> {
    [option_words("--on", "kubernetes"), option_words("--context", context.name())].concat()
}

pub(crate) fn run(
    run: &PlannedRun,
    context: &ClusterContext,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, CommandExit> {
    print_stderr(format_args!(
        "note: on the cluster `{}`; images that its nodes lack are loaded first, which can take minutes",
        context.name()
    ));
    run.run_on_kubernetes(context, options, progress)
        .map_err(|error| report_error(error, &run.plan.secrets))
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
