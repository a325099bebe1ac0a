//! Performs one run on Docker, including setup and teardown.

use std::sync::Arc;
use std::time::Duration;

use bollard::Docker;
use itertools::Itertools;
use squall_host::Diagnostics;
use squall_platform_common::{RunOwner, RunStart, run_plan, unless_interrupted};
use squall_record::{PlatformKind, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::{PlannedSystem, ScenarioPlan};

use crate::clean::{self, RunLeftover};
use crate::heartbeat::RunHeartbeat;
use crate::platform::DockerPlatform;
use crate::{preflight, stack};

/// Timeout for daemon requests. A stop request blocks until the container has stopped, which may
/// take ten minutes.
const DAEMON_TIMEOUT_S: u64 = 900;

/// An error that prevented a run on Docker from producing a record.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The local Docker setup does not support some steps. Nothing was started.
    #[error("{0}")]
    Unsupported(Diagnostics),
    #[error(
        "Docker request failed; check that the daemon is running and that you have permission to use it"
    )]
    Daemon(#[from] bollard::errors::Error),
    #[error(transparent)]
    Stack(#[from] stack::StackError),
    /// Some of the run's resources could not be removed.
    #[error("the run left resources behind: {}; run `squall clean` to remove them", .0.iter().format(", "))]
    Leftovers(Vec<RunLeftover>),
    /// The run received Ctrl-C or SIGTERM and removed its resources.
    #[error("interrupted; all resources of the run were removed")]
    Interrupted,
    #[error("cannot run")]
    Io(#[from] std::io::Error),
}

/// Checks that every step of a plan is supported here, without starting anything.
///
/// # Errors
/// Returns a diagnostic for each unsupported step.
pub fn check(plan: &ScenarioPlan) -> Result<(), Diagnostics> {
    Diagnostics::check(preflight::unsupported_steps(plan))
}

/// Runs a plan on Docker: starts its Compose files as a separate project, runs the scenario, and
/// removes everything, even if interrupted. The plan must come from a
/// [`ProgramRegistry`](squall_scenario::ProgramRegistry) for real platforms. Unless it forbids
/// builds, the daemon must have the planned tags of the images that the project builds.
///
/// # Errors
/// Unsupported steps are reported before anything starts.
pub fn run(
    plan: &ScenarioPlan,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, Error> {
    check(plan).map_err(Error::Unsupported)?;
    block_on(run_with_cleanup(plan, options, progress))
}

/// Blocks on a future with a real-time runtime. The public API is synchronous so that the Docker
/// client is not compiled again in the calling crate.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(future)
}

async fn run_with_cleanup(
    plan: &ScenarioPlan,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, Error> {
    let docker = daemon().await?;
    clean::remove_dead(&docker).await?;
    let owner = RunOwner::generate();
    let heartbeat = RunHeartbeat::start(&docker, &owner).await?;

    let mut prepared = None;
    let result = unless_interrupted(async {
        let stack = stack::ComposeStack::prepare(&docker, plan, &owner).await?;
        let stack = prepared.insert(Arc::new(stack));
        // Images are pulled before the clock starts.
        stack.create().await?;
        let begin = |run: &RunStart| {
            stack.notes.iter().for_each(|note| run.journal.add_note(note.clone()));
            let services =
                plan.all_versions().filter_map(PlannedSystem::compose).flat_map(|it| &it.services);
            let services = services.unique_by(|it| &it.name).cloned().collect();
            DockerPlatform::new(
                docker.clone(),
                stack.clone(),
                services,
                &plan.scenario,
                run,
                options.seed,
            )
        };
        let mut record = run_plan(plan, options, progress, PlatformKind::Docker, begin).await;
        record.origin.containers.clone_from(&stack.not_rebuilt);
        Ok::<_, Error>(record)
    });
    let result = result.await?;

    let down = match &prepared {
        Some(stack) => stack.down().await,
        None => Ok(()),
    };
    let removed = clean::remove_directory(&docker, &owner).await;
    drop(heartbeat);
    let left = clean::remove_leftovers(&docker, &owner).await?;
    if !left.is_empty() {
        return Err(Error::Leftovers(left));
    }

    let record = result.ok_or(Error::Interrupted)??;
    down?;
    removed?;
    Ok(record)
}

/// Connects to the daemon at `DOCKER_HOST`, or to the local one.
pub(crate) async fn daemon() -> Result<Docker, bollard::errors::Error> {
    let docker = Docker::connect_with_defaults()?;
    let docker = docker.with_timeout(Duration::from_secs(DAEMON_TIMEOUT_S));
    docker.negotiate_version().await
}
