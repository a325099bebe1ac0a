//! Prepares the service in which a workload runs, like `docker compose run SERVICE COMMAND`.

use std::path::Path;

use squall_compose::{ComposeProject, ComposeService};
use squall_container::{ChosenProgram, FileSource};
use squall_host::{Diagnostic, Diagnostics};
use squall_yaml::{YamlKey, YamlNode, YamlValue};

use super::cluster;
use crate::file::test_template::SETUP_PHASE_PREFIX;
use crate::file::{ExecStep, Scenario, SystemManifests};
use crate::servers::{command_line, has_test_name, is_idle, may_be_one_shot};

/// The profile that is added to the inactive services that the workload needs.
const PROFILE: &str = "squall-test";

impl Scenario {
    /// Makes `workload` the scenario's workload, and enables its service if a profile disables it.
    /// If that service is not a server, replaces its command with one that keeps the container
    /// running, and returns true.
    pub fn use_test(
        &mut self,
        workload: ExecStep,
        directory: &Path,
        source: &FileSource,
    ) -> Result<bool, Diagnostics> {
        let name = workload.target.value.clone();
        self.set_workload(workload);
        // Planning would report an unknown name only after it has built the images.
        if let SystemManifests::Compose(_) = &self.system.manifests {
            let project = cluster::project(&self.system, self, directory, source)
                .map_err(|errors| self.masked(errors, directory, source))?;
            let services = project.services.iter().chain(&project.inactive);
            let names: Vec<&str> = services.clone().map(|service| &*service.name).collect();
            let mut containers = services.filter_map(|service| service.container_name.as_ref());
            // The name can also be a role, or a container such as `shop-api-1`.
            let is_known = names
                .iter()
                .any(|service| name == *service || name.contains(&format!("{service}-")))
                || containers.any(|container| container.value == name)
                || self.roles.iter().any(|role| role.name.value == name);
            if !is_known {
                let message = format!("no service `{name}` exists in the system under test");
                let error = self.diagnostic(0, message);
                return Err(error.help(squall_yaml::suggestion(&name, &names)).into());
            }
        }
        self.prepare_service(name, directory, source, |_, _| true)
            .map_err(|errors| self.masked(errors, directory, source))
    }

    /// Returns the Compose services whose own command appears to run tests, and whether each is
    /// active. Such a service is named like a test suite, or its command starts like `test`.
    pub fn test_services(
        &self,
        test: &[String],
        directory: &Path,
        source: &FileSource,
    ) -> Vec<(String, bool)> {
        let SystemManifests::Compose(_) = &self.system.manifests else { return Vec::new() };
        let project = cluster::project(&self.system, self, directory, source);
        let Ok(ComposeProject { services, inactive, .. }) = &project else { return Vec::new() };
        let tests = services.iter().chain(inactive).enumerate().filter(|(_, service)| {
            let line = command_line(service);
            let length = line.len().min(test.len());
            (has_test_name(service) || (length > 0 && line[..length] == test[..length]))
                && may_be_one_shot(service, services.iter())
        });
        tests.map(|(index, service)| (service.name.clone(), index < services.len())).collect()
    }

    fn masked(&self, errors: Diagnostics, directory: &Path, source: &FileSource) -> Diagnostics {
        let manifest = super::ManifestSource::In(directory, source);
        crate::Secrets::collect(self, manifest, &[]).masked_errors(errors)
    }

    /// Prepares the services of the scenario's own workloads like [`Scenario::use_test`], but
    /// replaces a command only if it appears to be a test: a service without ports may also be a
    /// worker. Returns a warning for each replaced command.
    pub(super) fn prepare_workloads(
        &mut self,
        directory: &Path,
        source: &FileSource,
    ) -> Vec<Diagnostic> {
        let mut workloads: Vec<ExecStep> = self.workloads().cloned().collect();
        workloads.dedup_by(|a, b| a.target.value == b.target.value && a.command == b.command);
        if let Some(workload) =
            self.generated_workload.as_ref().filter(|it| !it.is_node(&it.service))
            && workload.library_client.is_none()
        {
            // A service without a command would run that of its image, such as `python3`, and exit.
            let has_no_command = |service: &ComposeService, _| command_line(service).is_empty();
            let name = workload.service.value.clone();
            // Planning reports errors in the Compose files.
            let _ = self.prepare_service(name, directory, source, has_no_command);
        }

        let mut warnings = Vec::new();
        for ExecStep { target, command, .. } in workloads {
            // A generated `first` command relies on the service's own command, as does the signal
            // that setup is complete.
            let setup =
                self.phases.iter().filter(|phase| phase.name.value.starts_with(SETUP_PHASE_PREFIX));
            let mut first = setup.filter_map(|phase| phase.length.workload());
            let program = self.system.implementations.get(&target.value);
            let is_needed = first.any(|exec| exec.command == command)
                || self.antithesis.wait_for_setup == Some(true)
                || program.is_some_and(|one| {
                    one.settings.is_some() || !ChosenProgram::from(one.name.as_str()).is_real()
                });

            let is_test = |service: &ComposeService, is_inactive: bool| {
                let line = command_line(service);
                let text = line.join(" ");
                let mut mounts = service.mounts.iter().map(|mount| &mount.value.target);
                let keeps_running = is_idle(&line)
                    || ["sleep inf", "tail -f"].iter().any(|idle| text.contains(idle))
                    || mounts.any(|path| path.starts_with("/opt/antithesis"));
                !is_needed
                    && !keeps_running
                    && (has_test_name(service) || is_inactive || line == command)
            };

            // Planning reports errors in the Compose files.
            if let Ok(true) = self.prepare_service(target.value.clone(), directory, source, is_test)
            {
                let name = &target.value;
                let message =
                    format!("service `{name}` runs only the workload, not its own command");
                warnings.push(self.diagnostic(target.line, message));
            }
        }
        warnings
    }

    /// Enables the service `name`. If it is not a server and `may_replace`, given the service and
    /// whether it was inactive, accepts it, replaces its
    /// command and returns true.
    fn prepare_service(
        &mut self,
        name: String,
        directory: &Path,
        source: &FileSource,
        may_replace: impl FnOnce(&ComposeService, bool) -> bool,
    ) -> Result<bool, Diagnostics> {
        let SystemManifests::Compose(_) = &self.system.manifests else {
            return Ok(false);
        };
        let project = cluster::project(&self.system, self, directory, source)?;
        let mut all = project.services.iter().chain(&project.inactive);
        // Planning reports an unknown name.
        let Some(service) = all.find(|service| service.name == name) else {
            return Ok(false);
        };
        let inactive = inactive_dependencies(&project, service);
        for service in &inactive {
            self.override_service(&service.name, "profiles", list(PROFILE));
        }
        if !inactive.is_empty() {
            self.system.profiles.push(PROFILE.to_owned());
        }
        if !may_be_one_shot(service, project.services.iter())
            || !may_replace(service, !inactive.is_empty())
        {
            return Ok(false);
        }
        self.override_service(&name, "entrypoint", list("sleep"));
        self.override_service(&name, "command", list("infinity"));
        let disabled = vec![(key("disable"), node(YamlValue::Bool(true)))];
        self.override_service(&name, "healthcheck", YamlValue::Map(disabled));
        Ok(true)
    }

    /// Sets a key of a service in `system.override`.
    fn override_service(&mut self, service: &str, setting: &str, value: YamlValue) {
        let root = self.system.over.get_or_insert(node(YamlValue::Null));
        if let Some(entry) = ["services", service, setting].into_iter().try_fold(root, entry) {
            entry.value = value;
        }
    }
}

/// Returns the inactive services among `service` and its transitive dependencies.
fn inactive_dependencies<'a>(
    project: &'a ComposeProject,
    service: &'a ComposeService,
) -> Vec<&'a ComposeService> {
    let mut found: Vec<&ComposeService> = Vec::new();
    let mut pending = vec![&service.name];
    while let Some(name) = pending.pop() {
        let service = project.inactive.iter().find(|service| service.name == *name);
        if let Some(service) = service.filter(|_| found.iter().all(|known| known.name != *name)) {
            found.push(service);
            let required = service.depends_on.iter().filter(|one| one.value.required);
            pending.extend(required.map(|dependency| &dependency.value.service));
        }
    }
    found
}

/// Returns the value of `name` in a mapping, inserting it if it is missing. Returns `None` if
/// `parent` is neither a mapping nor null.
fn entry<'a>(parent: &'a mut YamlNode, name: &str) -> Option<&'a mut YamlNode> {
    if parent.value == YamlValue::Null {
        parent.value = YamlValue::Map(Vec::new());
    }
    let YamlValue::Map(entries) = &mut parent.value else {
        return None;
    };
    if entries.iter().all(|(key, _)| key.text != name) {
        entries.push((key(name), node(YamlValue::Null)));
    }
    entries.iter_mut().find(|(key, _)| key.text == name).map(|(_, value)| value)
}

fn list(item: &str) -> YamlValue {
    YamlValue::List(vec![node(YamlValue::Text(item.to_owned()))])
}

fn node(value: YamlValue) -> YamlNode {
    YamlNode { line: 1, value }
}

fn key(text: &str) -> YamlKey {
    YamlKey { line: 1, text: text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PlannedSystem, ProgramRegistry, ScenarioPlan};

    #[test]
    fn service_chosen_to_run_tests_is_kept_idle_unless_it_is_a_server() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("compose.yaml");
        let compose = "services:
  api: {image: shop, command: serve, ports: ['80:80']}
  mock: {image: mock, profiles: [ci]}
  debug: {image: debug, profiles: [ci]}
  tests: {image: shop, command: pytest, profiles: [ci], depends_on: [mock]}";
        std::fs::write(&path, compose).unwrap();
        let commands = |target: &str| {
            let mut scenario = Scenario::open_as(&path, None, &Default::default()).unwrap();
            let workload = ExecStep::new(target.to_owned().into(), vec!["true".to_owned()]);
            scenario.use_test(workload, directory.path(), &FileSource::default()).unwrap();
            assert!(scenario.clients.is_empty() && scenario.phases[0].length.workload().is_some());
            let programs = ProgramRegistry::for_real_platform();
            let plan = ScenarioPlan::new(scenario, directory.path(), &programs).unwrap();
            let PlannedSystem::Compose(system) = plan.cluster else { unreachable!() };
            let services = system.services.iter().map(|service| {
                let words = service.entrypoint.iter().chain(&service.command);
                let words: Vec<String> = words.flat_map(|words| words.value.clone()).collect();
                format!("{}: {}", service.name, words.join(" "))
            });
            services.collect::<Vec<_>>()
        };
        assert_eq!(commands("tests"), ["api: serve", "mock: ", "tests: sleep infinity"]);
        assert_eq!(commands("api"), ["api: serve"]);
    }
}
