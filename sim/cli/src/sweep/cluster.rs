//! `squall sweep --cluster`: the options, and the arguments of the workers.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use squall_sweep::SweepScenario;
use squall_sweep::cluster::{self, ClusterOptions, IMAGE_TABLE, ImageTable};

use super::args::SweepArgs;
use crate::args::child_options;
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, setup_error, simulator_error};
use crate::options::ExecutionArgs;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Kubernetes")]
pub(crate) struct ClusterArgs {
    /// Execute the runs in a Job, in the namespace of this kubectl context. If the command is
    /// killed, repeat it to resume the sweep
    #[arg(long = "cluster", value_name = "CONTEXT")]
    pub(super) context: Option<String>,
    /// Number of pods. Each requests one CPU and `--memory-limit` per parallel run (`--jobs`),
    /// by default 2048 MiB and one run
    #[arg(long, value_name = "N", default_value_t = 4, requires = "context", value_parser = clap::value_parser!(u16).range(1..=200))]
    workers: u16,
    /// The pods' image. It needs sh, coreutils, flock, gzip, GNU tar, and any installed programs that
    /// the system uses
    #[arg(
        long,
        value_name = "IMAGE",
        default_value = "docker.io/library/debian:12-slim",
        requires = "context"
    )]
    worker_image: String,
    /// Runs as a worker, with the image table in this file.
    #[arg(long, hide = true, conflicts_with = "context")]
    pub(super) serve: Option<PathBuf>,
}

impl ClusterArgs {
    /// Returns true in the client and in the workers of a cluster sweep.
    pub(crate) fn is_used(&self) -> bool {
        self.context.is_some() || self.serve.is_some()
    }

    /// Lowers the default memory limit, because a pod requests all of it.
    pub(crate) fn defaults(&self, execution: ExecutionArgs) -> ExecutionArgs {
        ExecutionArgs { memory_limit: execution.memory_limit.or(Some(2048)), ..execution }
    }
}

/// Returns `None` without `--cluster`.
pub(super) fn options(
    args: &SweepArgs,
    scenarios: &[SweepScenario],
    context: &Context,
) -> Option<ClusterOptions> {
    let settings = context.frontend.child_settings();
    let mut worker_args = vec![
        "sweep".to_owned(),
        format!("--serve={IMAGE_TABLE}"),
        format!("--run-timeout={}ms", settings.real_time.as_millis().max(1)),
        format!("--memory-limit={}", settings.memory_bytes >> 20),
    ];
    worker_args.extend(child_options(&context.invocation, &args.selection, None));
    worker_args.push("--".to_owned());
    worker_args.extend(scenarios.iter().map(|scenario| scenario.file.clone()));
    Some(ClusterOptions {
        context: args.cluster.context.clone()?,
        workers: args.cluster.workers,
        image: args.cluster.worker_image.clone(),
        jobs: context.jobs.unwrap_or(NonZeroUsize::MIN),
        worker_args,
        frontend: context.frontend.clone(),
    })
}

/// Runs a worker. `images` is the file of the client's [`ImageTable`].
pub(super) fn serve(args: &SweepArgs, images: &Path, context: &Context) -> CommandResult {
    let programs = ImageTable::read(images).map_err(setup_error)?.replaying(&context.programs);
    let context = context.with_programs(programs);
    let settings = context.frontend.child_settings();
    let scenarios = super::open(args, None, &context)?.into_iter();
    let scenarios = Vec::from_iter(scenarios.flat_map(SweepScenario::split_at_accepted));
    cluster::serve(&scenarios, settings).map_err(simulator_error)?;
    Ok(CommandExit::Passed)
}
