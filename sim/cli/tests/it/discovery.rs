//! End-to-end tests of the default scenario: discovery, its failure reports, and `squall init`.

use std::path::PathBuf;

use crate::common::{
    assert_contains, directory_with, edit, err, expect_status, out, out_json, read, squall,
    unwrapped, write,
};
use crate::why::orders;

const WEB: &str = "web: {image: nginx, x-squall: {use: emulator}, ports: ['80:80'], depends_on: [api], \
                   volumes: ['./nginx.conf:/etc/nginx/nginx.conf']}";

/// Creates a project with these services, and these `server` blocks in `nginx.conf`.
fn project(name: &str, services: &str, servers: &str) -> PathBuf {
    let compose = format!("services: {{{services}}}");
    let config = format!("events {{}}\nhttp {{ {servers} }}");
    let files = [("compose.yaml", &*compose), ("nginx.conf", &config)];
    directory_with(&format!("discovery-{name}"), &files)
}

#[test]
fn init_selects_the_routed_health_check_path_that_reaches_the_most_services() {
    let services = format!(
        "{WEB}, db: {{image: postgres, x-squall: {{use: emulator}}, environment: {{POSTGRES_PASSWORD: hunter2x}}}}, api: {{
          image: shop, x-squall: {{use: stub}}, environment: {{PORT: 3000, DATABASE_URL: 'postgres://postgres:hunter2x@db'}},
          labels: {{traefik.http.routers.api.rule: 'Host(`api.test`)'}},
          healthcheck: {{test: 'curl -f localhost:3000/deep', interval: 1s}}}}"
    );
    let servers = "server { listen 80; location / { return 200; } }
        server { listen 80; server_name api.test;
            location / { return 404; } location /deep { proxy_pass http://api:3000; } }";
    let project = project("routed", &services, servers);
    expect_status(&project, "init --expand", 0);
    let text = read(&project, "scenario.yaml");
    let parts = [
        "- name: load get: http://localhost/deep headers: {host: api.test}",
        "reaches web, api, db.",
        "kill: db",
        // Only the traffic shows this dependency.
        "experiment: partition api from db",
        "recreate: api",
    ];
    assert_contains(&unwrapped(&text), &parts);
    assert!(!text.contains("load-2") && !text.contains("hunter2x"), "{text}");
    expect_status(&project, "validate scenario.yaml", 0);

    write(&project, "scenario.yaml", "scenario: edited");
    assert_contains(&unwrapped(&err(&squall(&project, &["init"]))), &["already exists", "--force"]);
    assert_eq!(read(&project, "scenario.yaml"), "scenario: edited");
    squall(&project, &["init", "--expand", "--force"]);
    assert_eq!(read(&project, "scenario.yaml"), text);
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn only_the_service_that_stores_writes_loses_power_and_its_anonymous_volume() {
    let project = orders("datastore", "none", &["api"]);
    edit(&project, "compose.yaml", "'data:/data'", "");
    expect_status(&project, "init --expand", 0);
    let text = unwrapped(&read(&project, "scenario.yaml"));
    let parts = [
        "experiment: no faults, 4 concurrent writers",
        "RPUSH orders during POST /orders",
        "reset: call",
        "kill: peer",
        "power_off: redis",
        "discard_unsynced: all",
        "wipe: redis",
        "restart: api",
    ];
    assert_contains(&text, &parts);
    assert!(!text.contains("LRANGE") && !text.contains("LLEN"), "{text}");
    assert!(!text.contains("power_off: api") && !text.contains("replace api"), "{text}");
    expect_status(&project, "validate scenario.yaml", 0);
}

#[test]
fn run_stops_before_the_experiments_if_no_request_needs_the_datastore() {
    // Only its command shows that the second image is a datastore.
    let services = WEB.replace("depends_on: [api], ", "")
        + ", store: {image: corp/store, command: postgres, x-squall: {use: postgres}, \
           environment: {POSTGRES_PASSWORD: hunter2x}}";
    let project = project("static", &services, "server { listen 80; location / { return 200; } }");

    let text = unwrapped(&out(&expect_status(&project, "run .", 2)));
    assert_contains(
        &text,
        &["also works without store", "--request", "http://localhost:80 (web): GET /"],
    );
    assert!(!text.contains("kill"), "{text}");

    expect_status(&project, "init --expand", 2);
    assert_contains(
        &read(&project, "scenario.yaml"),
        &["experiment: kill store", "negative_control"],
    );

    expect_status(&project, "init --force", 0);
    expect_status(&project, "run .", 2);
    write(&project, "scenario.yaml", &(read(&project, "scenario.yaml") + "negative_control: []"));
    expect_status(&project, "run . --experiment 'kill store'", 0);
}

#[test]
fn warm_up_covers_a_server_that_starts_slowly() {
    let services = "api: {image: nginx, x-squall: {use: emulator}, ports: ['80:80'], \
                    command: [sh, -c, \"sleep 20; exec nginx -g 'daemon off;'\"]}";
    let init = squall(&project("slow", services, ""), &["init", "--expand", "--output", "-"]);
    let text = unwrapped(&out(&init));
    let (_, rest) = text.split_once("phase: warm-up, for: ").expect(&text);
    let seconds: u64 = rest.split('s').next().unwrap().parse().unwrap();
    assert!((21..60).contains(&seconds), "{text}{}", err(&init));
}

#[test]
#[needs(GUESTS, CURL, NGINX)]
fn service_that_starts_before_its_dependency_is_delayed_and_reported() {
    let services =
        "cache: {image: nginx, x-squall: {use: emulator}, command: [sh, -c, \"sleep 3; exec nginx -g 'daemon off;'\"]},
        api: {image: nginx, x-squall: {use: installed}, ports: ['80:80'], command: [sh, -c,
            \"curl -s cache || { echo refused; exit 1; }; exec nginx -g 'daemon off;'\"]}";
    let init = expect_status(&project("race", services, ""), "init --expand --output -", 0);
    assert_contains(&unwrapped(&out(&init)), &["Startup race: api failed", "api: 8s"]);
}

#[test]
fn system_in_which_only_the_health_check_works_is_inconclusive() {
    let servers =
        "server { listen 80; location / { return 500; } location /health { return 200; } }";
    let project = project("only-health", &WEB.replace("depends_on: [api], ", ""), servers);
    let run = expect_status(&project, "run .", 2);
    assert_contains(&unwrapped(&out(&run)), &["only `/` or health checks succeeded", "status 500"]);
}

#[test]
fn discovery_run_without_a_working_request_is_checked_like_any_run() {
    let servers = "server { listen 80; location / { return 500; } }";
    let project = project("replayed", &WEB.replace("depends_on: [api], ", ""), servers);
    let check = |line, status, parts: &[&str]| {
        assert_contains(&err(&expect_status(&project, line, status)), parts);
    };
    check("run . --check-determinism --record run.json", 2, &["\ndeterministic: "]);
    check("run run.json", 2, &["\nreproduced: inconclusive"]);
    check("run . --expect-trace 00000000", 3, &["not reproduced: "]);
    edit(&project, "nginx.conf", "return 500", "return 503 unavailable");
    check("run run.json", 3, &["not reproduced: ", "nginx.conf"]);
}

#[test]
fn system_without_a_working_request_is_inconclusive_and_gets_no_faults() {
    let services = format!(
        "{WEB}, api: {{image: shop, x-squall: {{use: stub}}, environment: {{PORT: 3000}}}}"
    );
    let servers = "server { listen 80; location / { proxy_pass http://api:4000; } }";
    let project = project("wrong-port", &services, servers);
    let cause = ["no request succeeded", "http://localhost:80/: status 502"];
    let run = expect_status(&project, "run . --seed 7", 2);
    assert_contains(&unwrapped(&out(&run)), &cause);
    let text = out(&run);
    assert!(text.contains("nothing listens on port 4000") && !text.contains("kill "), "{text}");
    let sweep = expect_status(&project, "sweep .", 2);
    assert_contains(&unwrapped(&err(&sweep)), &cause);
    expect_status(&project, "validate .", 0);

    let scenario = "scenario: s\nsystem: {compose: compose.yaml}
clients: [{name: load, get: 'http://localhost/', rate: 2/s}]
phases: [{phase: p, for: 6s, steps: [{at: 3s, kill: web}], expect: {requests: '> 0'}}]";
    write(&project, "s.yaml", scenario);
    let text = out(&squall(&project, &["run", "s.yaml", "--verbose"]));
    assert_contains(
        &unwrapped(&text),
        &["already failing before it", "every request of `GET /` failed before the first"],
    );
    assert!(!text.contains("was down"), "{text}");
}

#[test]
fn default_scenario_lists_a_dead_service_behind_a_static_page() {
    let servers = "server { listen 80; location / { return 200; } }";
    for (name, script, part) in [
        ("exits", "sleep 2; exit 1", "api-1 exited with status 1"),
        (
            "never-listens",
            "sleep 1; sleep 9999",
            "limits: no write was sent; no traffic reached api",
        ),
    ] {
        let services = format!(
            "{WEB}, api: {{image: busybox, x-squall: {{use: emulator}}, expose: [3000], command: [sh, -c, '{script}']}}"
        );
        let run = squall(&project(name, &services, servers), &["run", "."]);
        assert_contains(&unwrapped(&out(&run)), &[part]);
    }
}

#[test]
fn crash_loop_is_reported_with_its_masked_error() {
    let services = "api: {image: busybox, x-squall: {use: emulator}, ports: ['80:80'], restart: always, \
        environment: {DB_PASSWORD: hunter2x}, command: [sh, -c, \
        'sleep 1; echo KeyError: $$DB_PASSWORD; echo; echo a; echo b; echo c; exit 3']}";
    let run = expect_status(&project("crash", services, ""), "run . --format json", 2);
    assert_contains(
        &unwrapped(&out(&run)),
        &["did not start", "with status 3", "KeyError: ${DB_PASSWORD}"],
    );
    let summary = out_json(&run);
    assert!(summary["virtual_ms"].as_u64().unwrap() < 100_000, "before the timeout: {summary}");
}

/// A Deployment with two replicas behind an Ingress.
const SHOP: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 2
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
        - name: api
          image: shop
          env: [{name: PORT, value: '3000'}]
          readinessProbe: {tcpSocket: {port: 3000}, periodSeconds: 1}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: api}, ports: [{port: 3000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules:
    - host: shop.test
      http:
        paths: [{path: /v1, pathType: Prefix, backend: {service: {name: shop, port: {number: 3000}}}}]
";

#[test]
fn kubernetes_manifest_is_tested_through_its_ingress() {
    let directory = directory_with("discovery-kubernetes", &[("shop.yaml", SHOP)]);
    let run = expect_status(&directory, "run shop.yaml --use api=stub --verbose", 0);
    let parts = [
        "/v1 (Host: shop.test) reaches ingress-nginx-controller, api.",
        "ok kill api-1",
        "ok redeploy api",
        "ok drain the node of api-1",
    ];
    assert_contains(&unwrapped(&out(&run)), &parts);
}

#[test]
fn planned_operations_fail_without_a_pre_stop_hook_and_with_a_strict_budget() {
    let manifest = SHOP.replace("{preStop: {sleep: {seconds: 5}}}", "{}")
        + "---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: strict}
spec: {minAvailable: 2, selector: {matchLabels: {app: api}}}
";
    let directory = directory_with("discovery-operations", &[("shop.yaml", &manifest)]);
    let run = expect_status(&directory, "run shop.yaml --use api=stub --keep-going", 1);
    let parts = [
        "FAIL redeploy api downtime was",
        "began to terminate, and was still sent requests",
        "preStop",
        "does not end: PodDisruptionBudget strict forbids evicting",
    ];
    assert_contains(&unwrapped(&out(&run)), &parts);
}

#[test]
fn operations_that_cannot_end_on_the_simulated_cluster_are_omitted() {
    let affinity = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
                    [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: api}}}]}}";
    let spread = SHOP
        .replace("replicas: 2", "replicas: 3")
        .replace("      containers:", &format!("      {affinity}\n      containers:"));
    let standalone = format!(
        "{SHOP}---\n{{apiVersion: v1, kind: Pod, metadata: {{name: tool}}, spec: {{containers: [{{name: api, image: shop}}]}}}}"
    );

    for (name, manifest, present, absent) in [
        ("spread", spread, "drain:", "rollout_restart:"),
        ("standalone", standalone, "rollout_restart:", "drain:"),
    ] {
        let directory = directory_with(&format!("discovery-{name}"), &[("shop.yaml", &manifest)]);
        let text = out(&expect_status(
            &directory,
            "init --expand shop.yaml --use shop=stub --output -",
            0,
        ));
        assert!(text.contains(present) && !text.contains(absent), "{text}");
    }
}

#[test]
fn drain_waits_for_a_long_grace_period() {
    let manifest = SHOP.replace("seconds: 5", "seconds: 250").replace(
        "      containers:",
        "      terminationGracePeriodSeconds: 300\n      containers:",
    );
    let directory = directory_with("discovery-grace", &[("shop.yaml", &manifest)]);
    let arguments =
        ["run", "shop.yaml", "--use", "api=stub", "--experiment", "drain the node of api-1"];
    assert_contains(&out(&squall(&directory, &arguments)), &["passed:"]);
}

#[test]
fn generated_faults_may_target_pods_that_are_being_replaced() {
    let directory = directory_with("discovery-replaced", &[("shop.yaml", SHOP)]);
    let sweep = "sweep shop.yaml --use api=stub --explore --seeds 0..10";
    let text = out(&expect_status(&directory, sweep, 0));
    assert!(!text.contains("inconclusive"), "{text}");
}

#[test]
fn stateful_set_is_rolled_and_its_pods_are_deleted() {
    let manifest = SHOP
        .replace("Deployment", "StatefulSet")
        .replace("replicas: 2", "replicas: 2\n  serviceName: shop");
    let directory = directory_with("discovery-stateful-set", &[("shop.yaml", &manifest)]);
    let run = expect_status(&directory, "run shop.yaml --use api=stub", 0);
    assert_contains(&unwrapped(&out(&run)), &["ok redeploy api", "ok delete all pods of api"]);
}

#[test]
fn chart_that_starts_only_without_the_order_of_its_hooks_fails() {
    let manifest = format!(
        "{SHOP}---
apiVersion: batch/v1
kind: Job
metadata: {{name: migrate, annotations: {{helm.sh/hook: pre-install}}}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{{name: migrate, image: busybox, command: [sh, -c, 'until nc -z shop 3000; do sleep 1; done']}}]
"
    );
    let directory = directory_with("discovery-hook", &[("shop.yaml", &manifest)]);
    let run = expect_status(&directory, "run shop.yaml --use api=stub --use migrate=emulator", 1);
    assert_contains(&unwrapped(&out(&run)), &["the pre-install hook migrate has not completed"]);
}
