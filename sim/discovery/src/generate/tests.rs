//! Tests the choices of [`generate`] on saved results of discovery, without a simulation.

use std::time::Duration;

use squall_scenario::file::explore::ExploreFault;
use squall_scenario::file::write::write;
use squall_scenario::file::{LoadChange, ScenarioPhase, StepAction};
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};

use super::*;

const COMPOSE: &str = "services:
  api: {image: example/api, ports: ['8080:80'], restart: always}
  db: {image: postgres, volumes: ['data:/var/lib/postgresql/data']}
  tests: {image: example/api, command: [sleep, infinity]}
volumes: {data: {}}";

/// `api` and `worker` are independent, and so are `db` and `cache`.
const CHECKED: &str =
    "x-check: &check {image: example/api, restart: always, healthcheck: {test: 'true'}}
services:
  api: {<<: *check, ports: ['8080:80'], depends_on: [cache]}
  worker: {<<: *check, command: work, depends_on: [cache]}
  db: {<<: *check, image: postgres}
  cache: {<<: *check, image: redis}";

const MANIFESTS: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 2
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec: {containers: [{name: api, image: example/api}]}
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec: {selector: {app: api}, ports: [{port: 80}]}";

/// Discovery with an example that writes to `api`, which stores the values in `db`.
const WRITES: &str = include_str!("writes.json");

/// A command of 2 s that calls `api`, which calls `db` 1.5 s after its start.
const COMMAND: &str = include_str!("command.json");

const SIMULATION: Goal = Goal { is_simulated: true, explores: false };
const REAL: Goal = Goal { is_simulated: false, explores: false };

const HEAD: &str = "scenario: s\nsystem: {compose: compose.yaml}\nexperiments: default\n";
const WORKLOAD: &str = "workload: {service: tests, command: pytest}\n";
const CLIENT: &str = "clients: [{name: buyer, post: 'http://localhost:8080/', think_time: 1s}]\n";

/// Plans a scenario in a project that also has `old`, an earlier version.
fn plan_with(text: &str, change: impl FnOnce(Scenario) -> Scenario) -> ScenarioPlan {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    std::fs::create_dir(path.join("old")).unwrap();
    let old = COMPOSE.replacen("example/api", "example/api:1", 1);
    let shared = COMPOSE
        .replace("volumes: ['", "volumes: ['code:/app', '")
        .replace("infinity]", "infinity], volumes: ['code:/app']")
        .replace("{data: {}}", "{data: {}, code: {}}");
    for (file, text) in [
        ("compose.yaml", COMPOSE),
        ("old/compose.yaml", &old),
        ("shared.yaml", &shared),
        ("checked.yaml", CHECKED),
        ("app.yaml", MANIFESTS),
    ] {
        std::fs::write(path.join(file), text).unwrap();
    }
    let scenario = change(Scenario::read("s.yaml".into(), text).unwrap());
    ScenarioPlan::new(scenario, path, &ProgramRegistry::for_real_platform()).unwrap()
}

fn plan(text: &str) -> ScenarioPlan {
    plan_with(text, |scenario| scenario)
}

fn probes(saved: &str) -> Probes {
    Probes { discovery: Some(serde_json::from_str(saved).unwrap()), upgrade: None }
}

/// Returns the generated scenario, after checking that a file can express it.
fn generated(plan: &ScenarioPlan, probes: &Probes, goal: Goal) -> Scenario {
    let scenario = generate(plan, probes, goal).unwrap().scenario;
    let text = write(&scenario, "");
    let read = Scenario::read("s.yaml".into(), &text).unwrap_or_else(|it| panic!("{it}\n{text}"));
    assert_eq!(write(&read, ""), text);
    scenario
}

fn phase<'a>(scenario: &'a Scenario, name: &str) -> &'a ScenarioPhase {
    let found = scenario.phases.iter().find(|it| it.name.value == name);
    found.unwrap_or_else(|| panic!("no `{name}` in {:?}", scenario.experiments()))
}

#[test]
fn known_writes_get_the_experiments_of_their_datastore_first() {
    let scenario = generated(&plan(HEAD), &probes(WRITES), SIMULATION);
    assert_eq!(
        scenario.experiments(),
        [
            "no faults",
            "no faults, 4 concurrent writers",
            "kill db",
            "power loss of db",
            "replace db",
            "kill api",
            "partition api from db",
            "lose a response from db to api",
            "lose a request from api to db",
            "kill db before it responds",
            "kill api while it calls db",
            "redeploy api",
            "restart api without db",
            "clients hang up",
            "db hangs for 2 min",
            "db down for 4 min",
        ]
    );
    assert_eq!((scenario.negative_control, scenario.default_experiments), (None, None));
}

#[test]
fn independent_services_are_killed_together_and_can_be_selected_alone() {
    let head = HEAD.replace("compose.yaml", "checked.yaml");
    assert_eq!(generated(&plan(&head), &probes(WRITES), SIMULATION).groups(), []);
    let calls = r#"[["api", "db"], ["api", "cache"], ["worker", "cache"]]"#;
    let [writes, command] = [WRITES, COMMAND].map(|saved| {
        let mut probes = probes(saved);
        probes.discovery.as_mut().unwrap().calls = serde_json::from_str(calls).unwrap();
        probes
    });
    let scenario = generated(&plan(&head), &writes, SIMULATION);
    let names = Vec::from_iter(scenario.groups().into_iter().map(|it| it.name));
    assert_eq!(names, ["kill db, cache", "kill api, worker"]);

    for (name, step) in [
        ("kill api, worker", "kill: [api, worker]"),
        ("kill api", "kill: api"),
        // They have a common caller.
        ("kill db, cache", "{at: 6.7s, for: 5s, kill: cache}"),
    ] {
        let mut selected = scenario.clone();
        selected.select_experiments(&[name.to_owned()]);
        assert_eq!(selected.experiments(), [name]);
        assert!(write(&selected, "").contains(step), "{}", write(&selected, ""));
    }

    assert_eq!(generated(&plan(&head), &writes, REAL).groups(), []);
    let with_command = plan(&format!("{head}workload: {{service: api, command: pytest}}"));
    assert_eq!(generated(&with_command, &command, SIMULATION).groups(), []);
}

#[test]
fn kills_follow_a_backlog_only_if_a_service_may_consume_a_queue() {
    let plan = plan(&HEAD.replace("compose.yaml", "checked.yaml"));
    let times_ms = |calls: &str, goal: Goal| {
        let mut probes = probes(WRITES);
        probes.discovery.as_mut().unwrap().calls = serde_json::from_str(calls).unwrap();
        let scenario = generated(&plan, &probes, goal);
        Vec::from_iter(phase(&scenario, "kill worker").steps.iter().map(|it| it.at.as_millis()))
    };

    let queue = r#"[["api", "cache"], ["worker", "cache"]]"#;
    assert_eq!(times_ms(queue, SIMULATION), [150, 300, 660, 700, 700]);
    // Without permission, there are no writers.
    assert_eq!(times_ms(queue, REAL), [700]);
    for calls in [
        r#"[["api", "db"], ["worker", "cache"]]"#,
        r#"[["api", "worker"], ["api", "cache"], ["worker", "cache"]]"#,
    ] {
        assert_eq!(times_ms(calls, SIMULATION), [660, 700, 700], "{calls}");
    }
}

#[test]
fn outage_skips_only_the_health_checks_of_services_that_it_cannot_affect() {
    let plan = plan(&HEAD.replace("compose.yaml", "checked.yaml"));
    let scenario = generated(&plan, &probes(WRITES), SIMULATION);
    let skipped = |name| squall_scenario::file::texts(&phase(&scenario, name).skip_healthchecks);
    assert_eq!(skipped("db hangs for 2 min"), ["worker", "cache"]);
    assert!(skipped("db, cache down for 4 min").is_empty());
    assert!(skipped("kill db").is_empty());
}

#[test]
fn real_platform_gets_writes_only_with_permission_and_no_simulated_faults() {
    let mut plan = plan(HEAD);
    let reads = generated(&plan, &probes(WRITES), REAL);
    assert!(reads.clients.iter().flat_map(|it| it.requests()).all(|it| it.method.is_safe()));
    assert!(reads.unchecked_requests[0].reason.contains("--allow-writes"));

    plan.permissions.allows_writes = true;
    let names = generated(&plan, &probes(WRITES), REAL).experiments().join(", ");
    assert!(names.contains("concurrent writers") && names.contains("replace db"), "{names}");
    for omitted in ["power loss", "lose a", "hang", "down for"] {
        assert!(!names.contains(omitted), "{names}");
    }
}

#[test]
fn real_cluster_gets_no_drain_and_no_internal_url() {
    let text = "scenario: s\nsystem: {kubernetes: app.yaml}\nexperiments: default";
    let internal =
        r#"{"requests": [{"url": "http://api:80/", "is_redirect": false, "services": []}]}"#;
    let error = generate(&plan(text), &probes(internal), REAL).unwrap_err();
    assert!(error.to_string().contains("cannot reach api"), "{error}");

    let plan = plan(&format!("{text}\nworkload: {{service: api, command: pytest}}"));
    for is_simulated in [true, false] {
        let scenario = generated(&plan, &probes("{}"), Goal { is_simulated, explores: false });
        assert_eq!(scenario.experiments().iter().any(|it| it.contains("drain")), is_simulated);
        // Without requests, an expectation would have no answer.
        assert!(scenario.phases.iter().all(|it| it.expect.is_empty()));

        let explored = generated(&plan, &probes("{}"), Goal { is_simulated, explores: true });
        let kinds = explored.budgets().next().unwrap().kinds();
        assert_eq!(kinds.contains(&ExploreFault::Drain), is_simulated);
    }
}

#[test]
fn every_experiment_repeats_the_command_and_none_targets_its_service() {
    let scenario = generated(&plan(&format!("{HEAD}{WORKLOAD}")), &probes(COMMAND), SIMULATION);
    assert!(phase(&scenario, "workload").length.workload().is_some());
    for name in scenario.experiments() {
        assert!(!name.contains("tests"), "{name}");
        let commands = phase(&scenario, &name).commands();
        assert_eq!(commands.filter(|it| it.every.is_some()).count(), 1, "{name}");
    }

    let pause = |name| phase(&scenario, name).commands().next().unwrap().every.unwrap().0;
    assert_eq!([pause("kill db"), pause("db down for 4 min")], [1, 16].map(Duration::from_secs));
}

#[test]
fn fault_occurs_while_its_target_handles_the_command() {
    let scenario = generated(&plan(&format!("{HEAD}{WORKLOAD}")), &probes(COMMAND), SIMULATION);
    for (name, peak_ms) in [("kill api", 100), ("kill db", 1_500), ("partition api from db", 1_500)]
    {
        let [command, fault] = &phase(&scenario, name).steps[..] else { panic!("{name}") };
        assert_eq!(fault.at - command.at, Duration::from_millis(peak_ms), "{name}");
    }
}

#[test]
fn power_loss_is_omitted_only_if_all_data_is_on_a_shared_volume() {
    let plan = plan(&format!("{}{WORKLOAD}", HEAD.replace("compose.yaml", "shared.yaml")));
    for (files, is_generated) in
        [("[]", true), (r#"["/app/a", "/var/b"]"#, true), (r#"["/app/a"]"#, false)]
    {
        let probes = probes(&COMMAND.replace(r#"{"db": []}"#, &format!(r#"{{"db": {files}}}"#)));
        let names = generated(&plan, &probes, SIMULATION).experiments();
        assert_eq!(names.iter().any(|it| it == "power loss of db"), is_generated, "{files}");
    }
}

#[test]
fn own_phases_clients_and_settings_are_kept() {
    let rest = "negative_control: []
phases:
  - {phase: seed, for: 2s}
  - {experiment: kill db, for: 9s, steps: [{at: 1s, kill: db, for: 8s}]}";
    let plan = plan(&format!("{HEAD}{CLIENT}{rest}"));
    let scenario = generated(&plan, &probes(COMMAND), SIMULATION);

    let buyer = |change| [("buyer".to_owned(), change)];
    assert_eq!(phase(&scenario, "warm-up").load, buyer(LoadChange::Off));
    assert_eq!(phase(&scenario, "seed").load, buyer(LoadChange::On));
    assert_eq!(scenario.phases.last(), plan.scenario.phases.last());
    // A burst, the kill, and the end of the burst.
    assert_eq!(phase(&scenario, "kill db (2)").steps.len(), 3);
    assert_eq!(scenario.negative_control, Some(Vec::new()));
}

#[test]
fn experiments_keep_the_load_that_the_own_phases_leave() {
    let generated = |load: &str, goal| {
        let phases =
            format!("phases: [{{phase: a, for: 1s}}, {{phase: b, for: 1s, load: {load}}}]");
        generated(&plan(&format!("{HEAD}{CLIENT}{phases}")), &probes(COMMAND), goal)
    };
    let off = generated("off", SIMULATION);
    assert!(off.steps().all(|it| it.action.fault().is_some()));
    assert!(off.phases.iter().all(|it| !it.is_experiment || it.load.is_empty()));
    assert_eq!(phase(&off, "no faults").expect, []);

    let slow = generated("3s", SIMULATION);
    let restored = StepAction::Load(phase(&slow, "b").load.clone());
    assert_eq!(phase(&slow, "kill db").steps.last().unwrap().action, restored);
    assert_eq!(phase(&generated("3s", REAL), "kill db").steps.len(), 1, "no burst");
}

#[test]
fn clients_that_verify_no_writes_must_need_the_datastore() {
    for rest in ["", WORKLOAD] {
        let plan = plan(&format!("{HEAD}{CLIENT}{rest}"));
        let scenario = generated(&plan, &probes(COMMAND), SIMULATION);
        assert_eq!(scenario.negative_control, Some(vec!["db".to_owned().into()]));
    }
}

#[test]
fn own_client_cannot_have_the_name_of_a_derived_one() {
    let plan = plan(&format!("{HEAD}{}", CLIENT.replace("buyer", "load")));
    let error = generate(&plan, &probes(WRITES), SIMULATION).unwrap_err();
    assert!(error.to_string().contains("s.yaml:4: a client of the examples"), "{error}");
}

#[test]
fn exploration_keeps_the_command_and_replaces_the_faults() {
    let goal = Goal { explores: true, ..SIMULATION };
    let scenario = generated(&plan(&format!("{HEAD}{WORKLOAD}")), &probes(COMMAND), goal);
    let names = Vec::from_iter(scenario.phases.iter().map(|it| it.name.as_str()));
    assert_eq!(names, ["warm-up", "workload", "no faults", "random faults"]);
    assert!(scenario.steps().all(|it| it.action.is_repeated_command()));
    assert_eq!(scenario.steps().count(), 1);
}

#[test]
fn upgrade_replaces_the_experiments_and_repeats_the_command() {
    let text = format!("{}{WORKLOAD}", HEAD.replace("yaml}", "yaml, version: old}"));
    let old = plan(&text);
    let mut probes = probes(COMMAND);
    let preparation = Upgrade::preparation(generated(&old, &probes, SIMULATION));
    let plan = plan_with(&text, |_| preparation);
    probes.upgrade = Some(plan);

    let scenario = generated(&old, &probes, SIMULATION);
    assert_eq!(scenario.experiments(), ["upgrade from old", "roll back to old"]);
    assert_eq!(scenario.steps().filter(|it| it.action.is_repeated_command()).count(), 2);
    assert_eq!(scenario.next_version, None);
}
