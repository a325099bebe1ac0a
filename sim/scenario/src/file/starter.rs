//! The scenario of a Compose file or of Kubernetes manifests before anything has run: the system,
//! no client and a single phase.
//!
//! Out of scope: clients and faults, which `squall-discovery` adds after it has found requests that
//! work.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::{self as compose, ComposeOptions};
use squall_host::Diagnostics;
use squall_yaml::{YamlValue, nearest};

use super::phase::workload_step;
use super::{
    ExecStep, ExploreBudget, KubernetesManifests, PhaseLength, Scenario, ScenarioPhase, StepAction,
    SystemManifests, is_scenario,
};

/// How long a system runs if it gets no load.
const DURATION: Duration = Duration::from_secs(60);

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

    /// Has the effect of a top-level `workload`, and replaces the scenario's first workload and its repetitions, if any.
    pub(crate) fn set_workload(&mut self, workload: ExecStep) {
        if let Some(default) = &mut self.default_experiments {
            self.generated_workload = None;
            default.workload = Some(match default.workload.take() {
                Some(old) => old.with_command_of(&workload),
                None => workload,
            });
            return;
        }
        if self.is_starter {
            // Without a file, there is no other way to let the test request a power loss.
            self.system.tracks_writes = true;
            let description = "A test runs against the system.";
            return self.use_single_phase(description, "workload", PhaseLength::Workload(workload));
        }
        let first = self.workloads().next().cloned();
        for step in self.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
            if let StepAction::Exec(exec) = &mut step.action
                && exec.every.is_some()
                && first.as_ref().is_some_and(|it| {
                    it.target.value == exec.target.value && it.command == exec.command
                })
            {
                *exec = exec.with_command_of(&workload);
            }
        }
        if first.is_some_and(|it| it.every.is_some()) {
            return;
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
    /// Returns `other`, repeated and limited as this command is.
    fn with_command_of(&self, other: &Self) -> Self {
        let Self { every, within, tolerates_faults, .. } = *self;
        Self { every, within, tolerates_faults, ..other.clone() }
    }

    /// Returns true if this step is what a top-level `workload` next to `phases` becomes.
    pub fn is_top_level_workload(&self) -> bool {
        self.within.is_some() && self.driver.is_none() && self.every.is_none()
    }
}

/// Returns the starter scenario if `text`, the contents of `path`, is a Compose file or a Kubernetes manifest.
pub(super) fn read(
    options: &ComposeOptions,
    path: &Path,
    text: &str,
    variant: Option<&str>,
) -> Option<Result<Scenario, Diagnostics>> {
    if is_scenario(text) {
        return None;
    }
    let file: Arc<str> = path.display().to_string().into();
    let last = path.components().next_back()?;
    let paths = vec![last.as_os_str().to_string_lossy().into_owned().into()];

    let (name, manifests) = if text.lines().any(|line| line.starts_with("apiVersion:")) {
        let manifests = KubernetesManifests { paths, ..KubernetesManifests::default() };
        (Ok(kubernetes_name(path)), SystemManifests::Kubernetes(Box::new(manifests)))
    } else if is_compose_file(path, text) {
        (compose::read(&file, options).map(|it| it.name), SystemManifests::Compose(paths))
    } else {
        return None;
    };

    Some(name.and_then(|name| {
        let mut scenario = Scenario::new(file, name.trim(), manifests);
        if let Some(variant) = variant {
            let error = scenario.diagnostic(0, format!("manifests have no variant `{variant}`"));
            return Err(error.help("name a scenario file that has `variants`").into());
        }
        scenario.is_starter = true;
        scenario.use_single_phase(
            "The system runs without a client, because no service publishes a port for HTTP.",
            "run",
            PhaseLength::For(DURATION),
        );
        Ok(scenario)
    }))
}

/// Returns true if the file has a default name, or a key that resembles `services`.
fn is_compose_file(path: &Path, text: &str) -> bool {
    let Ok(YamlValue::Map(entries)) = compose::parse_yaml("", text).map(|root| root.value) else {
        return false;
    };
    let name = path.file_name().unwrap_or_default();
    compose::DEFAULT_FILE_NAMES.iter().any(|default| name == *default)
        || entries.iter().any(|(key, _)| nearest(&key.text, &["services"]).is_some())
}

/// Returns the name of the file or directory that has the manifests.
fn kubernetes_name(path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_default();
    let directory = absolute.parent().filter(|_| squall_kubernetes::represents_directory(path));
    let name = directory.map_or(absolute.file_stem(), Path::file_name);
    name.unwrap_or("manifests".as_ref()).to_string_lossy().into_owned()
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
            assert!(scenario.is_starter && scenario.clients.is_empty(), "{name}");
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
