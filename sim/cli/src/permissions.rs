//! The options that permit a project to use more than its own files: `--allow-path`, `--allow-env`
//! and `--no-build`.

use std::path::PathBuf;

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
    /// Never build the project's Dockerfiles
    #[arg(long, global = true)]
    pub(crate) no_build: bool,
}

impl From<PermissionArgs> for ProjectPermissions {
    fn from(args: PermissionArgs) -> Self {
        Self { paths: args.allow_path, variables: args.allow_env, forbids_builds: args.no_build }
    }
}

/// Returns these options as this process received them, for commands that repeat one of its runs.
pub(crate) fn options() -> Vec<String> {
    let args = std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned());
    let mut args = args.take_while(|arg| arg != "--");
    let mut options = Vec::new();
    while let Some(arg) = args.next() {
        let name = arg.split('=').next().unwrap_or_default();
        if ["--allow-path", "--allow-env", "--no-build"].contains(&name) {
            let has_separate_value = name == arg && name != "--no-build";
            options.push(arg);
            options.extend(has_separate_value.then(|| args.next()).flatten());
        }
    }
    options
}
