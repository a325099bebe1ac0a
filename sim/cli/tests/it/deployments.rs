//! The step `apply` and the option `--from`. `tests/real/deployments.py` compares them with Docker and a cluster.

use std::path::Path;

use crate::common::{
    NGINX, NGINX_COMPOSE, assert_contains, directory_with, edit, expect_error, expect_status,
    isolated, nginx_directory, out, out_json, read, run, run_unwrapped, write,
};
use crate::images::save;

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: example/web
          readinessProbe: {httpGet: {path: /health, port: 3000}, periodSeconds: 1}
          lifecycle: {preStop: {sleep: {seconds: 3}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 3000, nodePort: 30080}]}
";

/// Returns a scenario that applies the directory `new` under load.
fn upgrade(system: &str, port: u16) -> String {
    format!(
        "scenario: s\nsystem: {system}\nclients: [{{name: load, get: 'http://localhost:{port}/', rate: 4/s}}]
phases:
  - {{phase: warm-up, for: 2s, load: off}}
  - {{phase: upgrade, wait: {{within: 60s}}, load: on, steps: [apply: new]}}
  - {{phase: upgraded, for: 5s}}
invariants: [no-failed-request]\n"
    )
}

fn git(project: &Path, line: &str) -> String {
    let mut git = isolated("git", project);
    let output = git
        .args(["-c", "user.name=a", "-c", "user.email=a@example.com"])
        .args(line.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    out(&output)
}

#[test]
fn only_a_changed_container_is_replaced() {
    let scenario = upgrade("{compose: compose.yaml}", 8080);
    let files = [
        ("compose.yaml", NGINX_COMPOSE),
        ("nginx.conf", NGINX),
        ("new/compose.yaml", NGINX_COMPOSE),
        ("new/nginx.conf", NGINX),
    ];
    let project = &directory_with("deployments-compose", &files);
    write(project, "s.yaml", &scenario);
    run(project, "run s.yaml", 0);

    edit(project, "new/nginx.conf", "200", "500");
    assert_contains(&run_unwrapped(project, "run s.yaml", 1), &["web upgraded to new", "500"]);
}

#[test]
fn hook_that_a_service_selects_fails_an_upgrade() {
    let hook = "---\napiVersion: batch/v1\nkind: Job\nmetadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade}}
spec: {template: {metadata: {labels: {app: migrate}}, spec: {restartPolicy: Never, containers: [{name: a, image: busybox, command: [sleep, '5']}]}}}";
    let new = WEB.replace("example/web", "example/web:2") + hook;
    let scenario =
        upgrade("{kubernetes: k8s.yaml, use: {example/web: stub, migrate: emulator}}", 30080);
    let project = &directory_with(
        "deployments-hook",
        &[("k8s.yaml", WEB), ("new/k8s.yaml", &new), ("s.yaml", &scenario)],
    );
    run(project, "run s.yaml", 0);

    edit(project, "new/k8s.yaml", "app: migrate", "app: web");
    assert_contains(&run(project, "run s.yaml", 1), &["no-failed-request", "refused"]);
}

#[test]
fn immutable_field_and_unknown_version_are_errors() {
    let scenario = upgrade("{kubernetes: k8s.yaml, use: {example/web: stub}}", 30080);
    let new = WEB.replace("app: web", "app: other");
    let project = &directory_with(
        "deployments-errors",
        &[("k8s.yaml", WEB), ("new/k8s.yaml", &new), ("s.yaml", &scenario)],
    );
    expect_error(project, "run s.yaml", &["new/k8s.yaml:6", "spec.selector is immutable"]);

    edit(project, "s.yaml", "apply: new", "apply: 1.10");
    expect_error(project, "run s.yaml", &["s.yaml:6", "quote"]);

    edit(project, "s.yaml", "apply: 1.10", "apply: missing");
    expect_error(project, "run s.yaml", &["s.yaml:6", "`missing` is not a directory"]);
}

#[test]
fn upgrade_from_a_git_revision_changes_no_tracked_file() {
    let project = &nginx_directory("deployments-git", &[]);
    for line in ["init --quiet", "add .", "commit --quiet --message=first", "tag v1"] {
        git(project, line);
    }
    edit(project, "nginx.conf", "hello", "goodbye");
    let before = (git(project, "status --short --untracked-files=no"), read(project, "nginx.conf"));

    let text = run(project, "run . --from v1", 0);
    assert!(!text.contains("No container differs"), "{text}");
    assert_contains(&text, &["ok    upgrade from v1", "ok    roll back to v1"]);
    assert_eq!(
        (git(project, "status --short --untracked-files=no"), read(project, "nginx.conf")),
        before
    );
}

#[test]
fn finding_and_record_have_the_commit_of_a_git_revision() {
    let scenario = "scenario: s
system: {compose: docker-compose.yml, version: HEAD}
clients: [{name: load, get: 'http://localhost:8080/', rate: 2/s}]
phases:
  - {experiment: back, for: 6s, steps: [{apply: .}, {at: 3s, apply: HEAD}], expect: {success: 100%}}
  - {experiment: calm, for: 1s}";
    let project = &nginx_directory("deployments-commit", &[("s.yaml", scenario)]);
    for line in ["init --quiet", "add .", "commit --quiet --message=first"] {
        git(project, line);
    }
    let commit = git(project, "rev-parse HEAD");
    edit(project, "nginx.conf", "200", "500");
    let json = out_json(&expect_status(project, "run s.yaml --format json --record r.json", 1));
    run(project, "shrink s.yaml --experiment back --max-runs 3", 1);
    assert_eq!(read(project, "squall/findings/s-back.yaml").matches(commit.trim()).count(), 2);
    assert_contains(&read(project, "s-shrunk.yaml"), &[commit.trim()]);

    git(project, "commit --quiet --all --message=second");
    let trace = json["run"]["trace_hash"].as_str().unwrap();
    run(project, &format!("run squall/findings/s-back.yaml --expect-trace {trace}"), 1);
    assert_contains(&run(project, "run r.json", 1), &["reproduced: failed"]);
}

#[test]
fn request_that_the_new_version_breaks_is_named_and_fails_if_it_is_the_only_one() {
    let admin =
        NGINX_COMPOSE.replace("services:\n", "").replace("web", "admin").replace("8080", "8081");
    let files = [
        ("compose.yaml", NGINX_COMPOSE),
        ("nginx.conf", NGINX),
        ("old/compose.yaml", &format!("{NGINX_COMPOSE}{admin}")),
        ("old/nginx.conf", NGINX),
    ];
    let project = &directory_with("deployments-requests", &files);
    assert_contains(
        &run_unwrapped(project, "run . --from old --use admin=emulator", 0),
        &["fails with the new version", "refused"],
    );

    edit(project, "nginx.conf", "200", "404");
    assert_contains(&run(project, "run . --from old", 1), &["FAIL  upgrade from old"]);
}

#[test]
fn server_error_of_the_new_version_is_not_a_removed_request() {
    let admin =
        NGINX_COMPOSE.replace("services:\n", "").replace("web", "admin").replace("8080", "8081");
    let compose = format!("{NGINX_COMPOSE}{}", admin.replace("./nginx.conf", "./admin.conf"));
    let files = [
        ("compose.yaml", &*compose),
        ("nginx.conf", NGINX),
        ("admin.conf", &NGINX.replace("200", "500")),
        ("old/compose.yaml", &compose),
        ("old/nginx.conf", NGINX),
        ("old/admin.conf", NGINX),
    ];
    let project = &directory_with("deployments-server-error", &files);

    let text = run(project, "run . --from old --use admin=emulator", 1);
    assert_contains(&text, &["FAIL  upgrade from old", "500"]);
}

#[test]
fn init_saves_the_upgrade_with_the_load_of_the_first_fault() {
    let scenario = "scenario: s\nsystem: {compose: docker-compose.yml}\nclients: [{name: load, get: 'http://localhost:8080/', rate: 4/s}]
phases: [{phase: a, for: 2s, load: off}, {phase: b, for: 9s, load: 7/s, steps: [kill: web], explore: {}}]";
    let files = [
        ("s.yaml", scenario),
        ("old/compose.yaml", NGINX_COMPOSE),
        ("old/nginx.conf", NGINX),
        ("tests/.keep", ""),
    ];
    let project = &nginx_directory("deployments-init", &files);

    let text = run(project, "init s.yaml --from old --seed 1", 0);
    assert_contains(&text, &["version: old", "7/s", "upgrade from old"]);
    assert!(!text.contains("kill"), "{text}");
    assert_contains(
        &run(project, "init s.yaml --from old --explore --seed 1", 0),
        &["kill", "apply: ."],
    );

    run(project, "init . --from old --output tests/s.yaml", 0);
    assert_contains(&read(project, "tests/s.yaml"), &["version: ../old", "apply: ../old"]);
}

#[test]
fn replicated_workload_must_not_fail_during_a_rollout() {
    // Only the rollback stops pods that lack the hook.
    let new = WEB
        .replace("lifecycle: {preStop: {sleep: {seconds: 3}}}", "")
        .replace("example/web", "example/web:2");
    let project = &directory_with("deployments-from", &[("old/k8s.yaml", WEB), ("k8s.yaml", &new)]);
    let text = run(project, "run k8s.yaml --use example/web=stub --from old", 1);
    assert_contains(
        &text,
        &[
            "ok    upgrade from old",
            "FAIL  roll back to old",
            "downtime",
            "both versions run as the same substitute",
        ],
    );
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn guests_get_the_mounted_files_of_their_version_and_keep_what_they_wrote() {
    let service = "{image: acme/web:1, entrypoint: [sh, /shared/main.sh], user: root, healthcheck: {disable: true}, stop_grace_period: 1s, \
                   volumes: ['./shared:/shared', './single:/single']}";
    let compose = format!("services: {{a: {service}, b: {service}}}");
    let script = "echo files: $(cat /single /shared/word /shared/removed /shared/written 2>/dev/null); sleep 1; echo data >/shared/written; sleep 99";
    let scenario =
        "scenario: s\nsystem: {compose: compose.yaml, images: [web.tar]}\nrecovery: false
phases: [{phase: a, for: 8s, steps: [{at: 2s, apply: new}]}]";
    let project = &directory_with(
        "deployments-mounts",
        &[("s.yaml", scenario), ("shared/removed", "gone\n")],
    );
    save(&project.join("web.tar"));
    for (directory, word) in [(".", "old\n"), ("new", "new\n")] {
        for (file, text) in [
            ("compose.yaml", &*compose),
            ("shared/main.sh", script),
            ("shared/word", word),
            ("single", word),
        ] {
            write(project, &format!("{directory}/{file}"), text);
        }
    }

    let text = run(project, "run s.yaml --logs", 0);
    assert_eq!(
        (text.matches("files: old old gone").count(), text.matches("files: new new data").count()),
        (2, 2),
        "{text}"
    );
}
