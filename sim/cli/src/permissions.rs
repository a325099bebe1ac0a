//! The options that permit a project to use more than its own files: `--allow-path`, `--allow-env`,
//! `--allow-external`, `--allow-writes`, `--no-build` and `--pull`.

use std::path::{Path, PathBuf};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use squall_container::PullPolicy;
use squall_host::Diagnostic;
use squall_record::{Invocation, option_words};
use squall_scenario::ProjectPermissions;
use squall_testbed::images;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Permissions")]
pub(crate) struct PermissionArgs {
    /// Let the project use this file or directory although it is outside the project (repeatable)
    #[arg(long, global = true, value_name = "PATH")]
    allow_path: Vec<PathBuf>,
    /// Let Compose files, clients and `secrets` use this environment variable (repeatable)
    #[arg(long, global = true, value_name = "NAME")]
    allow_env: Vec<String>,
    /// Let a run on Docker or Kubernetes use and modify this existing volume, network or other
    /// resource (repeatable)
    #[arg(long, global = true, value_name = "NAME")]
    allow_external: Vec<String>,
    /// Let a generated scenario send writes to Docker or Kubernetes
    #[arg(long, global = true)]
    allow_writes: bool,
    /// Never build the project's Dockerfiles
    #[arg(long, global = true)]
    no_build: bool,
    /// When to pull images, except on a Kubernetes cluster. Default: `SQUALL_PULL`, or as the
    /// manifests specify, or `never` with `--no-build`
    #[arg(long, global = true, value_name = "WHEN", value_parser = pull_parser())]
    pull: Option<PullPolicy>,
}

fn pull_parser() -> impl TypedValueParser<Value = PullPolicy> {
    PossibleValuesParser::new(PullPolicy::ALL.map(PullPolicy::as_str)).map(|name| {
        PullPolicy::ALL.into_iter().find(|policy| policy.as_str() == name).unwrap_or_default()
    })
}

impl PermissionArgs {
    /// Returns this process's name and these options, for the commands that repeat its runs.
    pub(crate) fn invocation(&self) -> Invocation {
        let path = std::env::args_os().next().map(PathBuf::from);
        let name = path.as_deref().and_then(Path::file_name);
        let paths = self.allow_path.iter().map(|path| ("--allow-path", path.display().to_string()));
        let variables = self.allow_env.iter().map(|name| ("--allow-env", name.clone()));
        let external = self.allow_external.iter().map(|name| ("--allow-external", name.clone()));
        let grants = paths.chain(variables).chain(external);
        let grants = grants.flat_map(|(name, value)| option_words(name, &value));
        Invocation {
            program: name.map_or("squall".into(), |name| name.to_string_lossy().into_owned()),
            grants: grants.chain(self.allow_writes.then(|| "--allow-writes".to_owned())).collect(),
            no_build: self.no_build,
            allows_pulls: self.pull.map(|policy| policy != PullPolicy::Never),
        }
    }

    /// Adds the restrictions of a recorded command line.
    pub(crate) fn restrict(&mut self, recorded: &Invocation) {
        self.no_build |= recorded.no_build;
        if recorded.allows_pulls == Some(false) {
            self.pull.get_or_insert(PullPolicy::Never);
        }
    }

    /// Fails if `SQUALL_PULL` applies and is invalid.
    pub(crate) fn into_permissions(self) -> Result<ProjectPermissions, Diagnostic> {
        Ok(ProjectPermissions {
            paths: self.allow_path,
            variables: self.allow_env,
            forbids_builds: self.no_build,
            allows_writes: self.allow_writes,
            external: self.allow_external,
            pull: if self.pull.is_some() { self.pull } else { images::pull_policy_from_env()? },
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::args::CliArgs;

    #[test]
    fn writes_need_a_permission_that_a_replay_repeats() {
        for grants in [&[][..], &["--allow-writes"]] {
            let args = CliArgs::parse_from([&["squall", "schema"], grants].concat()).permissions;
            assert_eq!(args.invocation().grants, grants);
            assert_eq!(args.into_permissions().unwrap().allows_writes, !grants.is_empty());
        }
    }

    #[test]
    fn external_resources_need_a_permission_that_a_replay_repeats() {
        let args =
            CliArgs::parse_from(["squall", "schema", "--allow-external", "data"]).permissions;
        assert_eq!(args.invocation().grants, ["--allow-external", "data"]);
        assert_eq!(args.into_permissions().unwrap().external, ["data"]);
    }
}
