//! Distinguishes servers from services that only run tests or other commands.
//!
//! Manifests do not declare this, so the result is a heuristic. It selects only defaults: the
//! targets of generated faults, and whether a workload replaces a service's command.

use squall_compose::{ComposeRestartPolicy, ComposeService, HealthcheckSetting};
use squall_container::images::{self, ImageKind};

use crate::{PlannedSystem, ScenarioPlan};

/// Words in the names of test services. `sut` is the name that Docker Hub's automated tests use.
const TEST_WORDS: [&str; 7] = ["test", "tests", "tester", "e2e", "pytest", "smoke", "sut"];

/// Well-known ports of protocols other than HTTP.
const NOT_HTTP: [u16; 15] =
    [21, 22, 25, 53, 1025, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 9092, 11211, 27017];

/// Returns false for the well-known port of another protocol.
pub fn may_be_http(port: u16) -> bool {
    !NOT_HTTP.contains(&port)
}

impl ScenarioPlan {
    /// Returns true if the service or workload `name` appears to accept connections.
    pub fn is_server(&self, name: &str) -> bool {
        match &self.cluster {
            PlannedSystem::Compose(system) => {
                let all = system.services.iter().map(|service| service.as_written());
                let mut services = system.services.iter().filter(|service| service.name == name);
                services.any(|one| !is_idle(&one.launch.args) && is_server(one, all.clone()))
            }
            PlannedSystem::Kubernetes(system, _) => {
                let mut workloads =
                    system.workloads.iter().filter(|workload| workload.name == name);
                workloads.any(|workload| {
                    let template = &workload.template;
                    let mut services = system.services.iter();
                    let is_selected =
                        services.any(|it| it.selects_pod(&workload.namespace, &template.labels));
                    let mut active = template.containers.iter().filter(|one| !is_idle(&one.args));
                    active.any(|container| is_selected || !container.ports.is_empty())
                })
            }
        }
    }

    /// Returns true if the containers of the service or workload `name` only keep running.
    pub fn is_idle(&self, name: &str) -> bool {
        match &self.cluster {
            PlannedSystem::Compose(system) => {
                system.services.iter().any(|it| it.name == name && is_idle(&it.launch.args))
            }
            PlannedSystem::Kubernetes(system, _) => system.workloads.iter().any(|it| {
                it.name == name && it.template.containers.iter().all(|one| is_idle(&one.args))
            }),
        }
    }

    /// Returns true if the Compose service `name` is named like a test suite and may exit.
    pub fn is_test_suite(&self, name: &str) -> bool {
        let mut words = name.split(['-', '_', '.']);
        words.any(|word| TEST_WORDS.contains(&word) || word == "k6") && self.may_be_one_shot(name)
    }

    /// Returns true if the Compose service `name` may exit on its own, like a test suite.
    pub fn may_be_one_shot(&self, name: &str) -> bool {
        let PlannedSystem::Compose(system) = &self.cluster else {
            return false;
        };
        let all = system.services.iter().map(|service| service.as_written());
        all.clone().any(|service| service.name == name && may_be_one_shot(service, all.clone()))
    }
}

/// Returns true if the service is not a server and is not restarted when it exits.
pub(crate) fn may_be_one_shot<'a>(
    service: &ComposeService,
    all: impl Iterator<Item = &'a ComposeService>,
) -> bool {
    service.restart == ComposeRestartPolicy::No && !is_server(service, all)
}

/// Returns true if a word in the service's name suggests a test suite.
pub(crate) fn has_test_name(service: &ComposeService) -> bool {
    service.name.split(['-', '_', '.']).any(|word| TEST_WORDS.contains(&word))
}

/// Returns the service's `entrypoint` followed by its `command`.
pub(crate) fn command_line(service: &ComposeService) -> Vec<String> {
    let parts = service.entrypoint.iter().chain(&service.command);
    parts.flat_map(|words| words.value.clone()).collect()
}

/// Returns true if the service has a port, a health check or a well-known server image, or if
/// another service refers to it.
fn is_server<'a>(service: &ComposeService, all: impl Iterator<Item = &'a ComposeService>) -> bool {
    let known = service.image.as_ref().and_then(|image| images::known(&image.value));
    let mut others = all.filter(|other| other.name != service.name);
    !service.ports.is_empty()
        || !service.exposed.is_empty()
        || matches!(service.healthcheck, HealthcheckSetting::Given(_))
        || known.is_some_and(|image| {
            image.port.is_some() || matches!(image.kind, ImageKind::Emulated(_) | ImageKind::Tool)
        })
        || others.any(|other| refers_to(other, &service.name))
}

/// Returns true if the service depends on `name` or has its address in its environment or command.
fn refers_to(service: &ComposeService, name: &str) -> bool {
    let forms = [format!("//{name}"), format!("@{name}"), format!("{name}:")];
    let has_address = |text: &String| forms.iter().any(|form| text.contains(form));
    let is_address = |(key, value): (&String, &String)| {
        has_address(value) || (key.contains("HOST") && value == name)
    };
    service.depends_on.iter().any(|dependency| dependency.value.service == name)
        || service.environment.iter().any(is_address)
        || service.command.iter().flat_map(|command| &command.value).any(has_address)
}

/// Returns true if the command only keeps its container running.
pub(crate) fn is_idle(args: &[String]) -> bool {
    let line = match args {
        [_, option, script] if option == "-c" => script.clone(),
        args => args.join(" "),
    };
    let words: Vec<&str> = line.split_whitespace().collect();
    let is_plain =
        line.chars().all(|c| c.is_alphanumeric() || c.is_whitespace() || "/.-".contains(c));
    match words.as_slice() {
        _ if !is_plain || line.trim().contains('\n') => false,
        [program, _] => images::file_name(program) == "sleep",
        [program, "-f", "/dev/null"] => images::file_name(program) == "tail",
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use crate::{ProgramRegistry, ScenarioPlan};

    #[test]
    fn workload_is_a_server_only_if_a_service_in_its_namespace_selects_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("app.yaml");
        for (namespace, is_server) in [("default", true), ("other", false)] {
            let manifests = format!(
                "apiVersion: v1
kind: Pod
metadata: {{name: worker, labels: {{app: worker}}}}
spec: {{containers: [{{name: worker, image: acme/worker, command: [work]}}]}}
---
apiVersion: v1
kind: Service
metadata: {{name: api, namespace: {namespace}}}
spec: {{selector: {{app: worker}}, ports: [{{port: 80}}]}}"
            );
            std::fs::write(&path, manifests).unwrap();
            let plan = ScenarioPlan::open(&path, &ProgramRegistry::for_real_platform()).unwrap();
            assert_eq!(plan.is_server("worker"), is_server, "{namespace}");
        }
    }
}
