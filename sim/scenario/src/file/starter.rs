//! Generates the default scenario for a Compose file: a client requests a published port while each
//! service is killed in turn. Without such a port, or with a workload or a test harness, the
//! scenario has no client and a single phase.
//!
//! The output is ordinary scenario text, so later stages need no special case. `squall init` prints
//! it. Out of scope: Kubernetes manifests, which do not identify an entry point for requests.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::{self as compose, ComposeOptions, ComposeProject, ComposeService};
use squall_container::images::ImageKind;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{YamlValue, nearest, parse};

use super::{
    ExecStep, ExploreBudget, FIRST_KEY, PhaseLength, Scenario, ScenarioPhase, ScenarioStep,
    StepAction, WORKLOAD_TIMEOUT, is_scenario,
};
use crate::servers::may_be_one_shot;
use crate::units::Time;

/// Words in the names of services that run tests.
const TEST_WORDS: [&str; 6] = ["test", "tests", "tester", "e2e", "pytest", "k6"];

/// Well-known ports of protocols other than HTTP.
const NOT_HTTP: [u16; 10] = [21, 22, 25, 3306, 5432, 5672, 6379, 9092, 11211, 27017];

/// Returns the listening ports of host-network services, by service name. The ports are only in the
/// services' own config files.
pub type HostPortLookup<'a> =
    &'a dyn Fn(&ComposeProject) -> Result<Vec<(String, u16)>, Diagnostics>;

impl Scenario {
    /// Replaces the clients, phases and invariants of a default scenario with one phase in which
    /// `--explore` may inject any fault.
    pub fn use_single_phase(&mut self, description: &str, name: &str, length: PhaseLength) {
        let explore = Some(ExploreBudget { max_concurrent: 2, ..ExploreBudget::default() });
        self.phases = vec![ScenarioPhase { explore, ..ScenarioPhase::new(name, length) }];
        self.description = Some(description.to_owned());
        self.clients.clear();
        self.invariants.clear();
    }

    /// Returns true if a phase has a workload, or a top-level workload runs alongside the phases.
    pub fn has_workload(&self) -> bool {
        self.phases.iter().any(|phase| phase.length.workload().is_some())
            || self.exec_commands().any(ExecStep::is_top_level_workload)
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
            let exec = ExecStep { within: Some(Time(WORKLOAD_TIMEOUT)), ..workload };
            let action = StepAction::Exec(exec);
            first
                .steps
                .insert(0, ScenarioStep { line: 0, at: Duration::ZERO, action, duration: None });
        }
    }
}

impl ExecStep {
    /// Returns true if this step is what a top-level `workload` next to `phases` becomes.
    pub fn is_top_level_workload(&self) -> bool {
        self.within.is_some() && self.driver.is_none()
    }
}

/// Returns the default scenario text if `text` is a Compose file, an error if it is a Kubernetes
/// manifest, and `None` otherwise.
pub(super) fn default_scenario(
    source: &squall_container::FileSource,
    path: &Path,
    text: &str,
    on_host: HostPortLookup<'_>,
) -> Option<Result<String, Diagnostics>> {
    if is_scenario(text) {
        return None;
    }
    let file: Arc<str> = path.display().to_string().into();
    if text.lines().any(|line| line.starts_with("apiVersion:")) {
        let message =
            "cannot generate a scenario from a Kubernetes manifest: it defines no clients";
        let help = format!(
            "write a scenario next to it, with `system: {{kubernetes: {}}}` and clients",
            path.file_name().unwrap_or_default().display()
        );
        return Some(Err(file_error(file, message, &help)));
    }
    let root = parse(&file, text).ok()?;
    let YamlValue::Map(entries) = &root.value else {
        return None;
    };
    let name = path.file_name().unwrap_or_default();
    let is_usual = compose::DEFAULT_FILE_NAMES.iter().any(|usual| name == *usual);
    let has_services = |text: &str| nearest(text, &["services"]).is_some();
    if !is_usual && !entries.iter().any(|(key, _)| has_services(&key.text)) {
        return None;
    }
    let options = ComposeOptions { source: source.clone(), ..ComposeOptions::default() };
    let project = compose::read(&file, &options);
    Some(project.and_then(|project| scenario(path, &project, on_host)))
}

fn scenario(
    path: &Path,
    project: &ComposeProject,
    on_host: HostPortLookup<'_>,
) -> Result<String, Diagnostics> {
    let mut listens: Vec<(String, u16)> = published(project).collect();
    if project.services.iter().any(|service| service.host_network) {
        let is_http = |(_, port): &(String, u16)| !NOT_HTTP.contains(port);
        listens.extend(on_host(project)?.into_iter().filter(is_http));
    }
    let name = &project.name;
    let compose = path.file_name().unwrap_or_default().display();
    let Some((asked, port)) = entry(project, listens) else {
        return Ok(format!(
            "{FIRST_KEY}: '{name}'
description: The system runs without a client, because no service publishes a port for HTTP.
system:
  compose: '{compose}'
phases:
  - {{phase: run, for: 60s, explore: {{max_concurrent: 2}}}}
"
        ));
    };
    let is_job = |service: &&ComposeService| service.is_job_among(&project.services);
    let programs = project.services.iter().map(ComposeService::image_kind);
    let programs: Vec<Option<ImageKind>> = programs.collect();
    let mut answers = String::new();
    // The stub that replaces the user's services reports its own id and its database in each
    // response.
    if programs.contains(&None) {
        answers.push_str("    backend: $.backend_id\n");
        if programs.contains(&Some(ImageKind::Emulated("postgres"))) {
            answers.push_str("    database: $.postgres_ip\n");
        }
    }
    // Auxiliary tools are skipped, unless the client sends its requests to one.
    let is_idle = |service: &&ComposeService| is_tool(service) && service.name != asked;
    // Killing a test suite would hide its exit status.
    let is_test = |service: &&ComposeService| {
        service.name.split(['-', '_', '.']).any(|word| TEST_WORDS.contains(&word))
            && may_be_one_shot(service, project.services.iter())
    };
    let stay = project.services.iter();
    let stay = stay.filter(|service| !is_job(service) && !is_idle(service) && !is_test(service));
    let asks_tool = project.services.iter().any(|it| is_tool(it) && it.name == asked);
    let real = if asks_tool { format!("  real: ['{asked}']\n") } else { String::new() };
    // Kill between two requests. A request in flight would fail at once and reveal the failure
    // early.
    let phases: String = stay
        .map(|ComposeService { name, replicas, .. }| {
            // Kill only one replica, so that the others can take over.
            let one = if replicas.value > 1 { &format!("{name}-1") } else { name };
            format!(
                "  - phase: without {one}
    for: 25s
    steps:
      - {{at: 5050ms, kill: '{one}', for: 9950ms}}
  - phase: {one} is back
    for: 5s
    expect: {{success: 100%}}
"
            )
        })
        .collect();
    Ok(format!(
        "{FIRST_KEY}: '{name}'
description: |
  Each service is killed for 10 s, one after the other, while a client requests `/`.
  Requests may fail meanwhile. They must succeed again 10 s after the service restarts.
system:
  compose: '{compose}'
{real}clients:
  - name: load
    get: http://localhost:{port}/
    rate: 10/s
    expect: {{status: 200-399}}
{answers}phases:
  - phase: it starts
    for: 10s
  - phase: all is well
    for: 5s
    expect: {{success: 100%}}
{phases}invariants:
  - recovers
"
    ))
}

fn file_error(file: Arc<str>, message: &str, help: &str) -> Diagnostics {
    let problem = Diagnostic::at(Origin::new(file, 0), message);
    problem.help(help).into()
}

/// Returns each published HTTP port with the name of its service.
fn published(project: &ComposeProject) -> impl Iterator<Item = (String, u16)> {
    project.services.iter().flat_map(|service| {
        let ports = service.ports.iter().map(|port| &port.value);
        let http = ports.filter(|port| !port.udp && !NOT_HTTP.contains(&port.target));
        http.filter_map(|port| Some((service.name.clone(), port.published?)))
    })
}

/// Chooses the service and port to which the generated client sends requests. Prefers services that
/// are not auxiliary tools, then services that no other service depends on.
fn entry(project: &ComposeProject, listens: Vec<(String, u16)>) -> Option<(String, u16)> {
    let rank = |name: &String| {
        let service = project.services.iter().find(|service| service.name == *name)?;
        Some((is_tool(service), is_needed(project, service)))
    };
    listens.into_iter().min_by_key(|(name, _)| rank(name))
}

fn is_tool(service: &ComposeService) -> bool {
    service.image_kind() == Some(ImageKind::Tool)
}

/// Returns true if another service lists `service` in `depends_on`.
fn is_needed(project: &ComposeProject, service: &ComposeService) -> bool {
    let mut needed = project.services.iter().flat_map(|other| &other.depends_on);
    needed.any(|dependency| dependency.value.service == service.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(services: &str) -> Result<Scenario, Diagnostics> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker-compose.yml");
        std::fs::write(&path, format!("name: shop\nservices:\n{services}")).unwrap();
        Scenario::open(&path)
    }

    #[test]
    fn default_scenario_kills_each_service_and_sends_requests_to_the_front_proxy() {
        let scenario = made(
            "  db: {image: postgres, ports: ['5432:5432']}
  migrate: {image: shop, depends_on: [db]}
  api:
    image: shop
    ports: ['8080:8080']
    depends_on: {migrate: {condition: service_completed_successfully}}
  proxy: {image: nginx, ports: ['81:80'], depends_on: [api]}
  e2e-tests: {image: shop}
",
        );
        let scenario = scenario.unwrap();
        assert!(scenario.is_generated());
        let phases = scenario.phases.iter().map(|phase| phase.name.as_str());
        let phases: Vec<&str> = phases.collect();
        let expected = [
            "it starts",
            "all is well",
            "without db",
            "db is back",
            "without api",
            "api is back",
            "without proxy",
            "proxy is back",
        ];
        assert_eq!(phases, expected);
        let shown = format!("{:?}", scenario.clients);
        assert!(shown.contains("81"), "{shown}");
    }

    #[test]
    fn default_scenario_kills_only_one_of_several_replicas() {
        let scenario = made(
            "  api: {image: shop, ports: ['80'], scale: 2}\n  proxy: {image: nginx, ports: ['80:80']}\n",
        );
        let shown = format!("{:?}", scenario.unwrap().phases);
        assert!(shown.contains("without api-1") && shown.contains("without proxy\""), "{shown}");
    }

    #[test]
    fn requests_go_to_the_listening_port_of_a_proxy_on_the_host_network() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker-compose.yml");
        let services = "  db: {image: postgres, network_mode: host}
  api: {image: shop, network_mode: host, depends_on: [db]}
  proxy: {image: nginx, network_mode: host, depends_on: [api]}
";
        std::fs::write(&path, format!("services:\n{services}")).unwrap();
        let listens = [("db", 5432), ("api", 8081), ("proxy", 9999)];
        let listens = listens.map(|(name, port)| (name.to_owned(), port));
        let scenario =
            Scenario::open_as(&path, None, &Default::default(), &|_| Ok(listens.to_vec())).unwrap();
        let shown = format!("{:?}", scenario.clients);
        assert!(shown.contains("9999"), "{shown}");
    }

    #[test]
    fn admin_ui_receives_the_requests_only_if_no_other_service_publishes_a_port() {
        let shown = |scenario: Scenario| format!("{scenario:?}");
        let tool = "  admin: {image: adminer, ports: ['8081:8080']}\n";
        let beside =
            shown(made(&format!("{tool}  api: {{image: shop, ports: ['82:80']}}\n")).unwrap());
        assert!(beside.contains("82") && !beside.contains("without admin"), "{beside}");
        let alone = shown(made(&format!("{tool}  db: {{image: postgres}}\n")).unwrap());
        assert!(alone.contains("8081") && alone.contains("without admin"), "{alone}");
    }

    #[test]
    fn misspelled_services_key_is_reported_as_compose_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("shop.yaml");
        std::fs::write(&path, "service:\n  db: {image: postgres}\n").unwrap();
        let errors = Scenario::open(&path).unwrap_err().to_string();
        assert!(errors.contains("did you mean `services`?"), "{errors}");
        assert!(!errors.contains("scenario"), "{errors}");
    }

    #[test]
    fn default_scenario_extracts_response_fields_only_from_stubs() {
        let of = |services: &str| format!("{:?}", made(services).unwrap().clients);
        let proxy = "  proxy: {image: nginx, ports: ['80:80']}\n";
        assert!(!of(proxy).contains("backend_id"));
        let own = format!("{proxy}  api: {{build: .}}\n");
        assert!(of(&own).contains("backend_id") && !of(&own).contains("postgres_ip"));
        assert!(of(&format!("{own}  db: {{image: postgres}}\n")).contains("postgres_ip"));
    }

    #[test]
    fn compose_file_without_http_port_runs_without_a_client() {
        let scenario = made("  db: {image: postgres, ports: ['5432:5432']}\n").unwrap();
        assert!(scenario.clients.is_empty() && scenario.phases.len() == 1);
        assert!(scenario.phases[0].steps.is_empty());
    }
}
