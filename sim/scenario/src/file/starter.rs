//! The scenario of a Compose file or of Kubernetes manifests before anything has run: the system,
//! no client and a single phase.
//!
//! Out of scope: clients and faults, which `squall-discovery` adds after it has found requests that
//! work.

use std::path::Path;
use std::sync::Arc;

use squall_compose::{self as compose, ComposeOptions, ComposeProject};
use squall_host::Diagnostics;
use squall_yaml::{YamlValue, nearest};

use super::phase::workload_step;
use super::{
    ExecStep, ExploreBudget, FIRST_KEY, PhaseLength, Scenario, ScenarioPhase, StepAction,
    is_scenario,
};

impl Scenario {
    /// Replaces the clients, phases and invariants of a default scenario with one phase in which
    /// `--explore` may inject any fault.
    pub fn use_single_phase(&mut self, description: &str, name: &str, length: PhaseLength) {
        let explore = Some(ExploreBudget::default());
        self.phases = vec![ScenarioPhase { explore, ..ScenarioPhase::new(name, length) }];
        self.description = Some(description.to_owned());
        self.clients.clear();
        self.invariants.clear();
    }

    /// Has the effect of a top-level `workload`, and replaces the scenario's first workload, if any.
    pub(crate) fn set_workload(&mut self, workload: ExecStep) {
        if self.is_generated() {
            let description = "A test runs against the system.";
            return self.use_single_phase(description, "workload", PhaseLength::Workload(workload));
        }
        let mut phases = self.phases.iter_mut();
        if let Some(phase) = phases.find(|phase| phase.length.workload().is_some()) {
            let within = phase.length.workload().and_then(|exec| exec.within);
            phase.length = PhaseLength::Workload(ExecStep { within, ..workload });
        } else if let Some(first) = self.phases.first_mut() {
            first.steps.retain(
                |step| !matches!(&step.action, StepAction::Exec(exec) if exec.is_top_level_workload()),
            );
            first.steps.insert(0, workload_step(workload));
        }
    }
}

impl ExecStep {
    /// Returns true if this step is what a top-level `workload` next to `phases` becomes.
    pub fn is_top_level_workload(&self) -> bool {
        self.within.is_some() && self.driver.is_none()
    }
}

/// Returns the default scenario text if `text` is a Compose file or a Kubernetes manifest.
pub(super) fn default_scenario(
    options: &ComposeOptions,
    path: &Path,
    text: &str,
) -> Option<Result<String, Diagnostics>> {
    if is_scenario(text) {
        return None;
    }
    if text.lines().any(|line| line.starts_with("apiVersion:")) {
        return Some(Ok(kubernetes_scenario(path)));
    }
    let file: Arc<str> = path.display().to_string().into();
    let root = compose::parse_yaml(&file, text).ok()?;
    let YamlValue::Map(entries) = &root.value else {
        return None;
    };
    let name = path.file_name().unwrap_or_default();
    let has_default_name = compose::DEFAULT_FILE_NAMES.iter().any(|default| name == *default);
    let has_services = |text: &str| nearest(text, &["services"]).is_some();
    if !has_default_name && !entries.iter().any(|(key, _)| has_services(&key.text)) {
        return None;
    }
    Some(compose::read(&file, options).map(|project| compose_scenario(path, &project)))
}

/// Returns the default scenario text for the manifests in a file or directory.
fn kubernetes_scenario(path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_default();
    let directory = absolute.parent().filter(|_| squall_kubernetes::represents_directory(path));
    let name = directory.map_or(absolute.file_stem(), Path::file_name);
    let name = name.unwrap_or("manifests".as_ref()).to_string_lossy();
    scenario(&name, &format!("  kubernetes: {}\n", quote(&last_component(path))))
}

/// Returns `path` relative to its parent.
pub(super) fn last_component(path: &Path) -> String {
    let last = path.components().next_back();
    last.map(|last| last.as_os_str().to_string_lossy().into_owned()).unwrap_or_default()
}

fn compose_scenario(path: &Path, project: &ComposeProject) -> String {
    scenario(&project.name, &format!("  compose: {}\n", quote(&last_component(path))))
}

fn scenario(name: &str, system: &str) -> String {
    let name = quote(name);
    format!(
        "{FIRST_KEY}: {name}
description: The system runs without a client, because no service publishes a port for HTTP.
system:
{system}phases:
  - {{phase: run, for: 60s, explore: {{}}}}
"
    )
}

fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(name: &str, text: &str) -> Result<Scenario, Diagnostics> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(name);
        std::fs::write(&path, text).unwrap();
        Scenario::open_as(&path, None, &Default::default())
    }

    #[test]
    fn compose_file_and_manifest_get_a_scenario_without_clients_and_steps() {
        let manifest = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";
        for (name, text) in
            [("compose.yml", "services: {db: {image: postgres}}"), ("it's.yaml", manifest)]
        {
            let scenario = open(name, text).unwrap();
            assert!(scenario.is_generated() && scenario.clients.is_empty(), "{name}");
            assert!(scenario.phases.len() == 1 && scenario.phases[0].steps.is_empty(), "{name}");
        }
    }

    #[test]
    fn misspelled_services_key_is_reported_as_compose_error() {
        let errors = open("shop.yaml", "service:\n  db: {image: postgres}\n").unwrap_err();
        let errors = errors.to_string();
        assert!(errors.contains("did you mean `services`?"), "{errors}");
        assert!(!errors.contains("scenario"), "{errors}");
    }
}
