//! Access to the local Docker or Podman engine through its CLI, which handles connection and
//! authentication.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::Deserialize;
use squall_subprocess::{Probe, Subprocess, SubprocessError, SubprocessOutput};

use crate::ImageError;
use crate::name::is_digest;

const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
const SAVE_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const PULL_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);
const BUILD_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

#[derive(Debug)]
pub(crate) struct Engine {
    program: PathBuf,
}

/// The output of `docker image inspect` or `podman image inspect`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct EngineImage {
    id: String,
    #[serde(default)]
    architecture: String,
    #[serde(default)]
    os: String,
    #[serde(default)]
    pub(crate) size: u64,
}

impl Engine {
    /// Returns the first of these programs whose `version` command succeeds.
    pub(crate) fn first(programs: &[PathBuf]) -> Result<Option<Self>, SubprocessError> {
        for program in programs {
            let engine = Self { program: program.clone() };
            match Probe::run(&mut engine.command(&["version"]))? {
                Probe::Available => return Ok(Some(engine)),
                // `docker version` fails if the daemon is unreachable.
                Probe::NotInstalled | Probe::Failed(_) => {}
            }
        }
        Ok(None)
    }

    pub(crate) fn name(&self) -> &str {
        self.program.file_name().and_then(|name| name.to_str()).unwrap_or("the engine")
    }

    pub(crate) fn image(&self, name: &str) -> Result<Option<EngineImage>, ImageError> {
        let mut command = self.command(&["image", "inspect", "--format", "{{json .}}", name]);
        let result = run(&mut command, None, QUERY_TIMEOUT)?;
        let errors = result.stderr.to_lowercase();
        if ["no such image", "image not known"].iter().any(|error| errors.contains(error)) {
            return Ok(None);
        }
        let text = result.into_text()?;
        let failed = |reason| ImageError::Program {
            command: format!("{} image inspect {name}", self.name()),
            reason: format!("cannot parse its output: {reason}"),
        };
        let image: EngineImage =
            serde_json::from_str(&text).map_err(|error| failed(error.to_string()))?;
        if !is_digest(&image.digest()) {
            return Err(failed(format!("{:?} is not a digest", image.id)));
        }
        Ok(Some(image))
    }

    /// Saves an image to an archive. The image is selected by name, because not every container
    /// engine accepts the `Id` that it reports.
    pub(crate) fn save(&self, name: &str, archive: &File) -> Result<(), ImageError> {
        let mut command = self.command(&["save", name]);
        let archive = archive.try_clone().map_err(|error| ImageError::Program {
            command: format!("{} save {name}", self.name()),
            reason: error.to_string(),
        })?;
        Ok(run(&mut command, Some(archive), SAVE_TIMEOUT)?.into_text().map(drop)?)
    }

    /// Pulls an image. On a terminal, the engine draws its own progress bars.
    pub(crate) fn pull(&self, name: &str, platform: &str) -> Result<(), ImageError> {
        let mut command = self.command(&["pull", "--platform", platform, name]);
        let terminal = io::stderr().as_fd().try_clone_to_owned().ok().map(File::from);
        let terminal = terminal.filter(File::is_terminal);
        Ok(run(&mut command, terminal, PULL_TIMEOUT)?.into_text().map(drop)?)
    }

    pub(crate) fn build(
        &self,
        files: &[PathBuf],
        project: &str,
        service: &str,
        env: &[(OsString, OsString)],
    ) -> Result<(), ImageError> {
        let mut command = self.compose_project(files, project, env)?;
        command.args(["build", service]);
        Ok(run(&mut command, None, BUILD_TIMEOUT)?.into_text().map(drop)?)
    }

    /// Returns the Compose files as a build reads them: merged and interpolated.
    pub(crate) fn merged_files(
        &self,
        files: &[PathBuf],
        project: &str,
        env: &[(OsString, OsString)],
    ) -> Result<String, ImageError> {
        let mut command = self.compose_project(files, project, env)?;
        command.arg("config");
        Ok(run(&mut command, None, QUERY_TIMEOUT)?.into_text()?)
    }

    /// Returns a Compose command for all services of a project, with only the variables in `env`.
    fn compose_project(
        &self,
        files: &[PathBuf],
        project: &str,
        env: &[(OsString, OsString)],
    ) -> Result<Command, ImageError> {
        let mut command = self.compose()?;
        command.env_clear().envs(env.iter().cloned()).env("COMPOSE_PROFILES", "*");
        for file in files {
            command.arg("-f").arg(file);
        }
        command.args(["-p", project]);
        Ok(command)
    }

    /// Returns the Compose command: `docker compose`, or else `docker-compose`.
    fn compose(&self) -> Result<Command, ImageError> {
        let mut standalone = self.program.clone().into_os_string();
        standalone.push("-compose");
        let mut reasons = Vec::new();
        for (program, args) in [(self.program.as_os_str(), &["compose"][..]), (&standalone, &[])] {
            let compose = || {
                let mut command = Command::new(program);
                command.args(args);
                command
            };
            reasons.push(match Probe::run(compose().arg("version"))? {
                Probe::Available => return Ok(compose()),
                Probe::NotInstalled => format!("`{}` is not installed", program.to_string_lossy()),
                Probe::Failed(error) => error.to_string(),
            });
        }
        Err(ImageError::Program {
            command: format!("{} compose", self.name()),
            reason: reasons.join("; "),
        })
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(args);
        command
    }
}

/// Runs a command to completion. Its stdout goes to `output` if given, and is captured otherwise.
fn run(
    command: &mut Command,
    output: Option<File>,
    timeout: Duration,
) -> Result<SubprocessOutput, ImageError> {
    let process = match output {
        Some(file) => Subprocess::spawn_with(command, Stdio::null(), file.into()),
        None => Subprocess::spawn(command, ""),
    };
    Ok(process?.wait(Some(timeout))?)
}

impl EngineImage {
    /// Returns the image ID. Depending on the engine's image store, it is the digest of the config,
    /// the manifest or the index.
    pub(crate) fn digest(&self) -> String {
        // Podman omits the algorithm prefix.
        format!("sha256:{}", self.id.trim_start_matches("sha256:"))
    }

    pub(crate) fn platform(&self) -> String {
        format!("{}/{}", self.os, self.architecture)
    }
}
