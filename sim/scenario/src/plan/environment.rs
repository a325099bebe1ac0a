//! Resolves the environment variables that clients and commands use.
//!
//! `system.environment` overrides the variables of the process environment that the user allows, and
//! both override `.env`. Compose files have the same order, so that the clients and the system get
//! the same values. The containers' variables follow, and last the values that Squall has itself
//! replaced with variables.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use squall_container::FileSource;
use squall_container::values::env_file;
use squall_host::{Diagnostic, Origin};
use squall_yaml::FileProblems;

use super::{PlannedSystem, ScenarioPlan};
use crate::file::Scenario;
use crate::file::client::ClientEnvironment;

pub(super) fn resolve(
    scenario: &mut Scenario,
    directory: &Path,
    source: &FileSource,
    containers: &BTreeMap<String, String>,
    problems: &mut FileProblems,
) {
    let path = dotenv_path(scenario, directory);
    let is_unused = scenario.clients.iter().all(|client| client.environment_names().is_empty());
    if is_unused && scenario.secrets.is_empty() {
        return;
    }
    let outer = outer_variables(scenario, source);
    let Some(mut defined) = problems.take(read_dotenv(&path, source, &outer)) else { return };
    defined.extend(outer);

    let file = scenario.file.clone();
    let supplied = scenario.supplied.clone();
    let mut lookup = |name: String, first_line: u32| {
        // A test that has no project files is the user's own code.
        let inherited = || std::env::var(&name).ok().filter(|_| !source.is_confined());
        let value = defined.get(&name).cloned().or_else(inherited);
        let value = value.or_else(|| containers.get(&name).cloned());
        let value = value.or_else(|| supplied.get(&name).map(str::to_owned));
        if value.is_none() {
            let message = format!("the environment variable `{name}` is not set");
            let help =
                format!("add it to {}, or export it and pass `--allow-env {name}`", path.display());
            let line = find_use(&file, source, first_line, &name);
            problems.add_with_help(line.unwrap_or(first_line), message, help);
        }
        Some((name, value?))
    };

    for client in &mut scenario.clients {
        let names = client.environment_names().into_iter();
        let values = names.filter_map(|name| lookup(name, client.name.line));
        client.environment = ClientEnvironment::new(values.collect());
    }

    let secrets = scenario.secrets.iter().filter_map(|name| lookup(name.value.clone(), name.line));
    let secrets = BTreeMap::from_iter(secrets);
    for word in scenario.commands_mut().into_iter().flat_map(|(_, words)| words) {
        for (name, value) in &secrets {
            *word = word.replace(&format!("${{{name}}}"), value);
        }
    }
    scenario.supplied.extend(secrets);
}

/// Returns the variables that override `.env`.
fn outer_variables(scenario: &Scenario, source: &FileSource) -> BTreeMap<String, String> {
    source.variables().clone().into_iter().chain(scenario.system.environment.clone()).collect()
}

impl ScenarioPlan {
    /// Returns the variables of the project in `directory` that a client can use.
    pub fn client_variables(&self, directory: &Path) -> BTreeMap<String, String> {
        let path = dotenv_path(&self.scenario, directory);
        let source = self.permissions.source(directory);
        let outer = outer_variables(&self.scenario, &source);
        let mut variables = self.cluster.variables();
        variables.extend(read_dotenv(&path, &source, &outer).unwrap_or_default());
        variables.extend(outer);
        variables
    }
}

impl PlannedSystem {
    /// Returns the variables that the manifests set. Of several values, the last one wins.
    pub(super) fn variables(&self) -> BTreeMap<String, String> {
        match self {
            Self::Compose(plan) => {
                plan.services.iter().flat_map(|service| service.environment.clone()).collect()
            }
            Self::Kubernetes(plan, _) => {
                let containers = plan.workloads.iter().flat_map(|one| &one.template.containers);
                let variables = containers.flat_map(|container| &container.env);
                let values = variables
                    .filter_map(|(name, value)| Some((name.clone(), value.text()?.to_owned())));
                values.collect()
            }
        }
    }
}

/// Returns the first line of `file`, from `first_line` on, that uses a variable. Parsed headers and
/// bodies have no line numbers.
fn find_use(file: &str, source: &FileSource, first_line: u32, name: &str) -> Option<u32> {
    let text = source.read_text(file).ok()?;
    let reference = format!("${{{name}}}");
    let mut lines = (1..).zip(text.lines());
    lines.find(|(number, line)| *number >= first_line && line.contains(&reference)).map(|it| it.0)
}

/// Returns the path of `.env`: next to the first Compose file, or else next to the scenario.
pub(super) fn dotenv_path(scenario: &Scenario, directory: &Path) -> PathBuf {
    directory.join(scenario.system.manifests.project_directory()).join(".env")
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
