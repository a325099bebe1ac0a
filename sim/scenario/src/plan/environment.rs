//! Resolves the environment variables that clients use.
//!
//! `system.environment` overrides `.env`, as it does for Compose files, so that the clients and the
//! system get the same values. The process environment supplies the remaining variables, but only
//! those that the user allows: a client sends them to the project's own programs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use squall_container::FileSource;
use squall_container::values::env_file;
use squall_host::{Diagnostic, Origin};
use squall_yaml::FileProblems;

use crate::file::client::ClientEnvironment;
use crate::file::{Scenario, SystemManifests};

pub(super) fn resolve(
    scenario: &mut Scenario,
    directory: &Path,
    source: &FileSource,
    allowed: &[String],
    problems: &mut FileProblems,
) {
    let path = dotenv_path(scenario, directory);
    for client in &mut scenario.clients {
        let names = client.environment_names();
        if names.is_empty() {
            continue;
        }
        let Some(mut defined) =
            problems.take(read_dotenv(&path, source, &scenario.system.environment))
        else {
            return;
        };
        defined.extend(scenario.system.environment.clone());
        let values = names.into_iter().filter_map(|name| {
            // A test that has no project files is the user's own code.
            let is_allowed = allowed.contains(&name) || !source.is_confined();
            let inherited = || std::env::var(&name).ok().filter(|_| is_allowed);
            let value = defined.remove(&name).or_else(inherited);
            if value.is_none() {
                let message = format!("the environment variable `{name}` is not set");
                let help = format!(
                    "add it to {}, or export it and pass `--allow-env {name}`",
                    path.display()
                );
                problems.add_with_help(client.name.line, message, help);
            }
            Some((name, value?))
        });
        client.environment = ClientEnvironment::new(values.collect());
    }
}

/// Returns the path of `.env`: next to the first Compose file, or else next to the scenario.
pub(super) fn dotenv_path(scenario: &Scenario, directory: &Path) -> PathBuf {
    let compose = match &scenario.system.manifests {
        SystemManifests::Compose(files) => files.first(),
        SystemManifests::Kubernetes(_) => None,
    };
    let project = compose.and_then(|file| Path::new(&file.value).parent());
    directory.join(project.unwrap_or(Path::new(""))).join(".env")
}

fn read_dotenv(
    path: &Path,
    source: &FileSource,
    outer: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, Diagnostic> {
    if !path.is_file() {
        return Ok(BTreeMap::new());
    }
    let error =
        |line, message| Diagnostic::at(Origin::new(path.display().to_string(), line), message);
    let text = source.read_text(&path.to_string_lossy()).map_err(|why| error(0, why))?;
    env_file(&text, outer).map_err(|(line, message)| error(line, message))
}
