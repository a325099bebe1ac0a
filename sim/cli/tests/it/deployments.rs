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
fn accepted_break_covers_only_its_request_and_status() {
    let with = |locations: &str| NGINX.replacen("location", &format!("{locations} location"), 1);
    let old =
        with("location /a { return 200; } location /b { return 200; } location /c { return 404; }");
    let files = [
        ("compose.yaml", NGINX_COMPOSE),
        ("nginx.conf", &with("location /a { return 410; } location /b { return 200; }")),
        ("old/compose.yaml", NGINX_COMPOSE),
        ("old/nginx.conf", &old),
        ("a.curl", "curl localhost:8080/a\ncurl localhost:8080/b\ncurl localhost:8080/c"),
    ];
    let project = &directory_with("deployments-requests", &files);
    let command = "run . --from old --request a.curl";
    let text = run_unwrapped(project, command, 1);
    assert_contains(
        &text,
        &["FAIL upgrade from old GET /a fails", "(410)", "web (new version) responded"],
    );
    assert!(!text.contains("recovery.within"), "{text}");

    let finding = "squall/findings/upgrade-from-old.yaml";
    write(project, finding, &(read(project, finding) + "accepted: removed\n"));
    assert_contains(&run_unwrapped(project, command, 0), &["known", "GET /c: it is new"]);

    edit(project, "nginx.conf", "/b { return 200", "/b { return 410");
    assert_contains(&run_unwrapped(project, command, 1), &["GET /b fails"]);
    write(project, "nginx.conf", &with("location /a { return 500; }"));
    assert_contains(&run_unwrapped(project, command, 1), &["GET /a fails", "(500)"]);
}

#[test]
fn renamed_workload_fails_although_a_worker_has_no_replica() {
    let worker = "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: worker}
spec: {strategy: {type: Recreate}, selector: {matchLabels: {app: worker}},
  template: {metadata: {labels: {app: worker}}, spec: {containers: [{name: a, image: example/web}]}}}";
    let old = format!("{WEB}{worker}")
        .replace("periodSeconds: 1", "periodSeconds: 1, initialDelaySeconds: 5");
    let new = old.replace("example/web", "example/web:2");
    let project =
        &directory_with("deployments-renamed", &[("old/k8s.yaml", &old), ("k8s.yaml", &new)]);
    let command = "run k8s.yaml --use example/web=stub --from old --experiment 'upgrade from old'";
    run(project, command, 0);

    write(project, "k8s.yaml", &new.replacen("{name: web}", "{name: front}", 1));
    assert_contains(
        &run_unwrapped(project, command, 1),
        &["but not in a redeploy", "upgraded: front, web, worker"],
    );
}

/// Returns [`WEB`] as an nginx server with these locations.
fn site(locations: &str) -> String {
    let mounts = "image: nginx\n          volumeMounts: [{name: c, mountPath: /etc/nginx/conf.d}]";
    let web = WEB.replace("image: example/web", mounts);
    let web = web.replace(
        "      containers:",
        "      volumes: [{name: c, configMap: {name: site}}]\n      containers:",
    );
    format!(
        "{web}---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: site}}\ndata:\n  a.conf: |
    server {{ listen 3000; location /health {{ return 200; }} {locations} }}\n"
    )
}

#[test]
fn changed_config_map_restarts_pods_whose_pages_then_get_the_scripts_of_another_version() {
    let page = |script: &str| {
        site(&format!(
            "location / {{ return 404; }} location = / {{ default_type text/html; return 200 '<script src={script}></script>'; }} \
             location {script} {{ default_type text/javascript; return 200 '1'; }}"
        ))
    };
    let files = [("old/k8s.yaml", &*page("/1.js")), ("k8s.yaml", &page("/2.js"))];
    let project = &directory_with("deployments-assets", &files);
    let command = "run k8s.yaml --use web=emulator --from old --experiment 'upgrade from old'";
    assert_contains(&run_unwrapped(project, command, 1), &["a script of GET / fails", "(404)"]);

    write(project, "k8s.yaml", &page("/1.js").replace("'1'", "'2'"));
    run(project, command, 0);
}

#[test]
fn rollback_runs_only_the_rollback_hooks() {
    let hook = |event: &str| {
        format!(
            "---\napiVersion: batch/v1\nkind: Job\nmetadata: {{name: {event}, annotations: {{helm.sh/hook: {event}}}}}
spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: busybox, command: [sleep, '1']}}]}}}}}}\n"
        )
    };
    let old = [WEB, &hook("pre-upgrade"), &hook("post-rollback")].concat();
    let scenario = "scenario: s\nsystem: {kubernetes: k8s.yaml, use: {example/web: stub, busybox: emulator}}
phases: [{phase: a, wait: {within: 1m}, steps: [apply: new]}, {phase: b, wait: {within: 1m}, steps: [apply: {}]}]";
    let new = WEB.replace("example/web", "example/web:2");
    let files = [("k8s.yaml", &*old), ("new/k8s.yaml", &new), ("s.yaml", scenario)];
    let project = &directory_with("deployments-rollback", &files);

    assert_contains(
        &run(project, "run s.yaml --record r.json", 0),
        &["rolled back; hooks: post-rollback"],
    );
    let record = read(project, "r.json");
    assert!(
        record.contains(r#""workload":"post-rollback""#)
            && !record.contains(r#""workload":"pre-upgrade""#)
    );
}

#[test]
fn replicas_of_a_manifest_apply_in_spite_of_an_autoscaler() {
    let autoscaler = "---\napiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: web}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 3, maxReplicas: 5}";
    let scenario = "scenario: s\nsystem: {kubernetes: k8s.yaml, use: {example/web: stub}}
phases: [{phase: a, for: 30s, steps: [{at: 20s, apply: {}}]}]";
    for (replicas, removes_pods) in [("  replicas: 2\n", true), ("", false)] {
        let manifest = WEB.replace("  replicas: 2\n", replicas) + autoscaler;
        let project = &directory_with(
            "deployments-autoscaler",
            &[("k8s.yaml", &manifest), ("s.yaml", scenario)],
        );
        run(project, "run s.yaml --record r.json", 0);
        assert_eq!(read(project, "r.json").contains("Terminating"), removes_pods);
    }
}

#[test]
fn equal_versions_are_inconclusive_unless_their_images_are_built() {
    let project = &directory_with("deployments-equal", &[("old/k8s.yaml", WEB), ("k8s.yaml", WEB)]);
    let command = "run k8s.yaml --use example/web=stub --from old --junit r.xml --html r.html --markdown r.md";
    assert_contains(&run(project, command, 2), &["nothing differs from old", "its own image tag"]);
    assert_contains(&read(project, "r.md"), &["nothing differs from old"]);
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
    edit(project, "nginx.conf", "hello", "goodbye");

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
            "but not in a redeploy",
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

#[test]
#[needs(GUESTS, PYTHON)]
fn migration_at_startup_must_be_repeatable() {
    let compose = |migration: &str| {
        format!(
            "services:\n  web: {{image: example/web, restart: always, init: true, ports: ['8000:8000'], volumes: ['data:/data'], \
             command: [sh, -c, '{migration} /data/v2 && exec /usr/bin/python3 -S -m http.server -d /data']}}\nvolumes: {{data: {{}}}}"
        )
    };
    let old = compose("echo");
    let removed = "services:\n  gone: {image: example/gone, init: true, command: sleep 9999}\n";
    let old = old.replace("services:\n", removed);
    for (migration, status, part) in [("mkdir", 1, "File exists"), ("mkdir -p", 0, "passed")] {
        let files = [("old/compose.yaml", &*old), ("compose.yaml", &compose(migration))];
        let project = &directory_with(&format!("deployments-repeat-{status}"), &files);
        let command =
            "run . --use '*=installed' --from old --experiment 'kill web during the upgrade'";
        assert_contains(&run_unwrapped(project, command, status), &[part]);
    }
}
