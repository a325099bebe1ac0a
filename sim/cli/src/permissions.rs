//! The options that permit a project to use more than its own files: `--allow-path`, `--allow-env`,
//! `--allow-writes`, `--no-build` and `--pull`.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use squall_container::PullPolicy;
use squall_scenario::ProjectPermissions;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Permissions")]
pub(crate) struct PermissionArgs {
    /// Let the project use this file or directory although it is outside the project (repeatable)
    #[arg(long, global = true, value_name = "PATH")]
    allow_path: Vec<PathBuf>,
    /// Let the scenario's clients send this environment variable (repeatable)
    #[arg(long, global = true, value_name = "NAME")]
    allow_env: Vec<String>,
    /// Let a generated scenario send writes to Docker or Kubernetes
    #[arg(long, global = true)]
    allow_writes: bool,
    /// Never build the project's Dockerfiles
    #[arg(long, global = true)]
    pub(crate) no_build: bool,
    /// When to pull images, except on a Kubernetes cluster. Default: as the manifests specify, or
    /// `never` with `--no-build`
    #[arg(long, global = true, env = "SQUALL_PULL", value_name = "WHEN", value_parser = pull_parser())]
    pub(crate) pull: Option<PullPolicy>,
}

fn pull_parser() -> impl TypedValueParser<Value = PullPolicy> {
    PossibleValuesParser::new(PullPolicy::ALL.map(PullPolicy::as_str)).map(|name| {
        PullPolicy::ALL.into_iter().find(|policy| policy.as_str() == name).unwrap_or_default()
    })
}

impl From<PermissionArgs> for ProjectPermissions {
    fn from(args: PermissionArgs) -> Self {
        Self {
            paths: args.allow_path,
            variables: args.allow_env,
            forbids_builds: args.no_build,
            allows_writes: args.allow_writes,
            pull: args.pull,
        }
    }
}

/// Returns these options as this process received them, for commands that repeat one of its runs.
pub(crate) fn options() -> Vec<String> {
    let args = std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned());
    let mut args = args.take_while(|arg| arg != "--");
    let mut options = Vec::new();
    while let Some(arg) = args.next() {
        let name = arg.split('=').next().unwrap_or_default();
        if name == "--allow-writes" {
            options.push(arg);
        } else if ["--allow-path", "--allow-env", "--no-build"].contains(&name) {
            let has_separate_value = name == arg && name != "--no-build";
            options.push(arg);
            options.extend(has_separate_value.then(|| args.next()).flatten());
        } else if name == "--pull" {
            let value = arg.strip_prefix("--pull=").map(str::to_owned).or_else(|| args.next());
            // A repeated run needs the same images, although their tags may have moved.
            let value = if value.as_deref() == Some("never") { "never" } else { "missing" };
            options.push(format!("--pull={value}"));
        }
    }
    options
}
