//! Access to the local Docker or Podman engine through its CLI, which handles connection and
//! authentication.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use squall_subprocess::{Probe, Subprocess, SubprocessError, SubprocessOutput};

use crate::ImageError;
use crate::catalogue::digest;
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
    #[serde(default)]
    pub(crate) repo_tags: Option<Vec<String>>,
    #[serde(default)]
    created: Value,
    #[serde(default)]
    config: Value,
    #[serde(default, rename = "RootFS")]
    root_fs: RootFs,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RootFs {
    layers: Option<Vec<String>>,
}

/// The command that starts Compose.
#[derive(Debug)]
pub(crate) struct Compose {
    program: PathBuf,
    args: &'static [&'static str],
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

    /// Returns the tags of a repository, newest image first.
    pub(crate) fn tags(&self, repository: &str) -> Result<Vec<String>, ImageError> {
        let mut command = self.command(&["image", "ls", "--format", "{{.Tag}}", repository]);
        let text = run(&mut command, None, QUERY_TIMEOUT)?.into_text()?;
        Ok(text.lines().map(str::to_owned).collect())
    }

    /// Removes a tag, and its image if that has no other tag. Fails if a container uses the image.
    pub(crate) fn remove(&self, name: &str) -> Result<(), ImageError> {
        let mut command = self.command(&["image", "rm", name]);
        Ok(run(&mut command, None, QUERY_TIMEOUT)?.into_text().map(drop)?)
    }

    /// Returns `docker compose`, or else `docker-compose`, or `None` if neither works.
    pub(crate) fn compose(&self) -> Result<Option<Compose>, SubprocessError> {
        // Compose runs in another directory.
        let program = match self.program.components().count() {
            1 => self.program.clone(),
            _ => std::path::absolute(&self.program).unwrap_or_else(|_| self.program.clone()),
        };
        let mut standalone = program.clone().into_os_string();
        standalone.push("-compose");
        for (program, args) in [(program, &["compose"][..]), (standalone.into(), &[])] {
            if let Probe::Available = Probe::run(Command::new(&program).args(args).arg("version"))?
            {
                return Ok(Some(Compose { program, args }));
            }
        }
        Ok(None)
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(args);
        command
    }
}

impl Compose {
    /// Builds a service of the Compose file `text` in `directory`, with only the variables in `env`.
    pub(crate) fn build(
        &self,
        (text, directory): (&str, &Path),
        project: &str,
        service: &str,
        env: &[(OsString, OsString)],
    ) -> Result<(), ImageError> {
        let mut command = Command::new(&self.program);
        command.args(self.args).args(["-f", "-", "-p", project, "build", "--", service]);
        command.current_dir(directory).env_clear().envs(env.iter().cloned());
        // An attestation has a timestamp, which gives each cached build another ID.
        command.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1");
        Ok(Subprocess::spawn(&mut command, text)?
            .wait(Some(BUILD_TIMEOUT))?
            .into_text()
            .map(drop)?)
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

    /// Returns the digest of each uncompressed layer.
    pub(crate) fn layers(&self) -> &[String] {
        self.root_fs.layers.as_deref().unwrap_or_default()
    }

    /// Returns a digest of the layers and the settings. Unlike the ID of an index, it does not depend on
    /// attestations and signatures.
    pub(crate) fn content_digest(&self) -> Option<String> {
        let content = serde_json::json!([self.layers(), self.config, self.created]);
        (!self.layers().is_empty()).then(|| digest(content.to_string().as_bytes()))
    }

    pub(crate) fn platform(&self) -> String {
        format!("{}/{}", self.os, self.architecture)
    }
}
