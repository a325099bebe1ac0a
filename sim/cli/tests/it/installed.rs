//! Tests that an installed program behaves like an image: mounts, users, commands and signals.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use crate::common::{combined, command, directory_with, read, run_unwrapped, squall, write};

/// Runs `scenario.yaml`, asserts its exit status, and returns the logs and the report.
#[track_caller]
fn run(directory: &Path, status: i32) -> String {
    run_unwrapped(directory, "run scenario.yaml --logs --verbose", status)
}

fn assert_in_order(text: &str, expected: &[&str]) {
    expected.iter().fold(text, |rest, part| {
        rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in\n{text}")).1
    });
}

#[test]
#[needs(GUESTS)]
fn bind_mounts_keep_binaries_large_files_modes_and_symlinks() {
    let compose = r#"services:
  box:
    image: example/box
    command: [say, ready]
    volumes: [./files/echo:/usr/local/bin/say]
  tests:
    image: example/tests
    command: [sleep, infinity]
    volumes: [./files:/files]
"#;
    let scenario = r#"scenario: binds
system: {compose: docker-compose.yml, use: {box: installed, tests: installed}}
phases:
  - phase: check
    for: 1s
    steps:
      - exec: {target: tests, command: 'cd /files && ./echo $(stat -c "%s %a" large) $(readlink link) $(cat .hidden/note)'}
"#;
    let files = [
        ("docker-compose.yml", compose),
        ("scenario.yaml", scenario),
        ("files/.hidden/note", "hidden"),
    ];
    let directory = directory_with("installed-binds", &files);
    fs::copy("/bin/echo", directory.join("files/echo")).unwrap();
    let large = fs::File::create(directory.join("files/large")).unwrap();
    large.set_len(5 << 20).unwrap();
    large.set_permissions(fs::Permissions::from_mode(0o640)).unwrap();
    symlink("large", directory.join("files/link")).unwrap();
    let text = run(&directory, 0);
    assert!(text.contains("| ready") && text.contains("5242880 640 large hidden"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn restart_keeps_all_changes_and_recreate_keeps_those_in_bind_mounts() {
    let compose = r#"services:
  box:
    build: .
    command: [sh, -c, 'echo state: $$(cat /note /data/a /data/b /copied /removed 2>&-; ls /etc/passwd 2>&-) .; exec sleep 999']
    stop_signal: SIGKILL
    volumes: [./note:/note, ./data:/data]
"#;
    let scenario = "scenario: restarts
system: {compose: docker-compose.yml, use: {box: installed}}
phases:
  - phase: change
    for: 8s
    steps:
      - exec: {target: box, command: 'echo new | tee /note /copied && cp /note /data/a && rm /data/b /removed /etc/passwd'}
      - exec: {target: box, command: [rm, /note], status: 1}
      - {at: 1s, restart: box}
      - {at: 4s, recreate: box}
";
    let files = [
        ("docker-compose.yml", compose),
        ("scenario.yaml", scenario),
        ("Dockerfile", "FROM example/base\nCOPY note /copied\nCOPY note /removed\n"),
        ("note", "old\n"),
        ("data/a", "a\n"),
        ("data/b", "b\n"),
    ];
    let directory = directory_with("installed-restarts", &files);
    let text = run(&directory, 0);
    assert!(text.contains("cannot remove '/note': Device or resource busy"), "{text}");
    let states = [
        "state: old a b old old /etc/passwd .",
        "state: new new new .",
        "state: new new old old /etc/passwd .",
    ];
    assert_in_order(&text, &states);
    assert_eq!(read(&directory, "note"), "old\n");
}

#[test]
#[needs(GUESTS)]
fn user_read_only_root_health_check_and_shared_mounts_apply_without_an_image() {
    let compose = r#"services:
  writer:
    image: example/box
    user: '1234:56'
    read_only: true
    command: [sh, -c, 'sleep 2; id -G > /data/id; touch /etc/new /new 2>&1 | wc -l >> /data/id; exec sleep 999']
    volumes: [data:/data]
    healthcheck: {test: 'test $$(id -u) = 1234 && test -s /data/id', interval: 1s}
  first:
    image: example/box
    command: [sh, -c, 'cat /data/id /shared/own > /shared/id; exec sleep 999']
    volumes: [data:/data, ./shared:/shared, ./own:/shared/own]
    depends_on: {writer: {condition: service_healthy}}
  second:
    image: example/box
    command: [sh, -c, 'until test -s /shared/id; do sleep 1; done; echo read: $$(cat /shared/*); exec sleep 999']
    volumes: [./shared:/shared]
volumes: {data: {}}
"#;
    let scenario = "scenario: users
system: {compose: docker-compose.yml, use: {example/box: installed}}
phases: [{phase: run, for: 2s}]
";
    let files = [
        ("docker-compose.yml", compose),
        ("scenario.yaml", scenario),
        ("shared/a", "a\n"),
        ("own", "own\n"),
    ];
    let text = run(&directory_with("installed-users", &files), 0);
    assert!(text.contains("read: a 56 2 own") && !text.contains("healthcheck:"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn build_context_and_mounts_are_both_in_the_working_directory() {
    let compose = "services:
  box:
    build: app
    command: [sh, -c, 'echo files: $$(cat code data/a) in $$(pwd); exec sleep 999']
    volumes: [./data:/app/data]
";
    let scenario = "scenario: context
system: {compose: docker-compose.yml, use: {box: installed}}
phases: [{phase: run, for: 1s}]
";
    let files = [
        ("docker-compose.yml", compose),
        ("scenario.yaml", scenario),
        ("app/Dockerfile", "FROM example/base\nWORKDIR /app\nCOPY . .\n"),
        ("app/code", "code\n"),
        ("data/a", "a\n"),
    ];
    let text = run(&directory_with("installed-context", &files), 0);
    assert!(text.contains("files: code a in /app"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn pod_gets_its_user_probe_hook_and_signal_without_an_image() {
    let manifest = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {a: b}
---
apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  securityContext: {runAsUser: 1234}
  volumes: [{name: settings, configMap: {name: settings}}]
  containers:
    - name: box
      image: example/box
      command: [sh, -c, 'trap "echo reloaded as \$(cat /tmp/hook)" HUP; while :; do sleep 1; done']
      volumeMounts: [{name: settings, mountPath: /settings}]
      lifecycle: {postStart: {exec: {command: [sh, -c, 'id -u > /tmp/hook']}}}
      readinessProbe: {exec: {command: [sh, -c, 'grep -q " /settings ro," /proc/self/mountinfo']}, periodSeconds: 1}
"#;
    let scenario = "scenario: pod
system: {kubernetes: pod.yaml, use: {box: installed}}
phases: [{phase: run, for: 3s, steps: [signal: {box: HUP}]}]
";
    let files = [("pod.yaml", manifest), ("scenario.yaml", scenario)];
    let text = run(&directory_with("installed-pod", &files), 0);
    assert!(text.contains("reloaded as 1234"), "{text}");
}

fn nginx_project(name: &str, system: &str, phases: &str) -> PathBuf {
    let config = |body: &str| {
        format!("events {{}}\nhttp {{ server {{ listen 80; return 200 {body}; }} }}\n")
    };
    let compose = "services:
  proxy: {image: nginx, ports: ['8080:80'], volumes: ['./one:/etc/nginx/nginx.conf', './next:/next']}
";
    let scenario = format!(
        "scenario: reload
system: {{compose: docker-compose.yml, {system}}}
clients: [{{name: visitors, get: 'http://localhost:8080/', rate: 20/s}}]
invariants: [no-failed-request]
phases:{phases}"
    );
    let [one, two, three] = ["one", "two", "three"].map(config);
    let files = [
        ("docker-compose.yml", compose),
        ("scenario.yaml", &scenario),
        ("one", &one),
        ("next/two", &two),
        ("next/three", &three),
    ];
    directory_with(name, &files)
}

#[test]
#[needs(GUESTS, CURL, NGINX)]
fn nginx_reloads_by_signal_and_by_command_without_a_failed_request() {
    let phases = "
  - phase: reload
    for: 4s
    steps:
      - exec: {target: proxy, command: cp /next/two /etc/nginx/nginx.conf}
      - {at: 500ms, exec: {target: proxy, command: 'curl -s localhost | grep one'}}
      - {at: 1s, signal: {target: proxy, signal: SIGHUP}}
      - {at: 1500ms, exec: {target: proxy, command: 'curl -s localhost | grep two'}}
      - {at: 2s, exec: {target: proxy, command: 'cp /next/three /etc/nginx/nginx.conf && nginx -s reload'}}
      - {at: 3s, exec: {target: proxy, command: 'curl -s localhost | grep three'}}
";
    let text = run(&nginx_project("installed-reload", "use: {proxy: installed}", phases), 0);
    assert!(text.contains("received SIGHUP"), "{text}");
}

#[test]
fn emulator_reports_a_reload_a_fast_shutdown_or_a_changed_configuration_as_unsupported() {
    for step in [
        "signal: {proxy: SIGHUP}",
        "signal: {proxy: SIGTERM}",
        "exec: {target: proxy, command: rm /etc/nginx/nginx.conf}",
    ] {
        let phases = format!(" [{{phase: reload, for: 1s, steps: [{step}]}}]");
        let directory = nginx_project("installed-emulated", "use: {proxy: emulator}", &phases);
        let output = squall(&directory, &["run", "scenario.yaml", "--format", "json"]);
        let text = combined(&output);
        assert!(text.contains("set `use: {proxy: image}`"), "{text}");
        assert!(text.contains("inconclusive") && !output.status.success(), "{text}");
    }
}

#[test]
#[needs(GUESTS)]
fn exit_is_expected_only_after_a_termination_signal() {
    let compose = "services:
  box: {image: example/box, command: [sh, -c, 'trap \"exit 3\" HUP TERM; while :; do sleep 1; done']}
  api: {image: example/api, ports: ['8080:80']}
";
    for (step, status) in [("{target: [box, api], signal: TERM}", 0), ("{box: 1}", 1)] {
        let scenario = format!(
            "scenario: exits
system: {{compose: docker-compose.yml, use: {{box: installed, api: stub}}}}
clients: [{{name: visitors, get: 'http://localhost:8080/', rate: 5/s}}]
phases: [{{phase: signal, for: 4s, steps: [{{at: 1s, signal: {step}}}]}}]
"
        );
        let files = [("docker-compose.yml", compose), ("scenario.yaml", &scenario)];
        let text = run(&directory_with("installed-exits", &files), status);
        assert!(text.contains("exited with status 3"), "{text}");
        assert_eq!(text.contains("exited with status 0"), status == 0, "{text}");
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn paths_next_to_the_scenario_directory_work_without_a_git_repository() {
    let scenario = "scenario: siblings
system:
  compose: docker-compose.yml
  use: {app: {run: {command: [../venv/bin/python, -u, app.py], mounts: [../models]}}}
phases: [{phase: run, for: 1s}]
";
    let script = "import os, sys, time
print(sys.prefix, open('../models/words').read(), sorted(os.listdir('..')))
time.sleep(99)
";
    // The target directory is inside this repository, so use the system's temporary directory.
    let root = tempfile::tempdir().unwrap();
    let files = [
        ("app/docker-compose.yml", "services: {app: {image: example/app}}"),
        ("app/scenario.yaml", scenario),
        ("app/app.py", script),
        ("models/words", "words"),
        ("secret", ""),
    ];
    files.iter().for_each(|(file, text)| write(root.path(), file, text));
    let mut venv = std::process::Command::new("/usr/bin/python3");
    venv.args(["-m", "venv", "--without-pip"]).arg(root.path().join("venv"));
    assert!(venv.status().unwrap().success());
    let text = run(&root.path().join("app"), 0);
    assert!(text.contains("/project/venv words ['app', 'models', 'venv']"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn init_lets_the_stop_signal_terminate_a_program_without_a_handler() {
    let compose = "services:
  box: {image: example/box, command: [sleep, infinity], init: true}
";
    let scenario = "scenario: init
system: {compose: docker-compose.yml, use: {box: installed}}
phases:
  - phase: restart
    for: 4s
    steps:
      - exec: {target: box, command: [sh, -c, '! grep -q squall.init /proc/1/environ']}
      - {at: 1s, restart: box}
";
    let files = [("docker-compose.yml", compose), ("scenario.yaml", scenario)];
    let text = run(&directory_with("installed-init", &files), 0);
    assert!(text.contains("143") && !text.contains("grace period expired"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn stop_signal_terminates_the_shell_of_a_simple_command_only_under_an_init_process() {
    let scenario = "
scenario: stop
system: {compose: docker-compose.yml, use: {box: installed}}
phases: [{phase: stop, for: 4s, steps: [{at: 1s, stop: box}]}]
";
    for (init, status) in [(false, 137), (true, 143)] {
        let compose = format!(
            "services:\n  box: {{image: 'python:3.11', init: {init}, stop_grace_period: 1s, \
             command: [sh, -c, 'sleep 99']}}\n"
        );
        let files = [("docker-compose.yml", compose.as_str()), ("scenario.yaml", scenario)];
        let project = directory_with(&format!("installed-shell-init-{init}"), &files);
        let text = run(&project, 0);
        assert!(text.contains(&format!("exited with status {status}")), "{text}");
        assert_eq!(text.contains("grace period expired"), !init, "{text}");
    }
}

#[test]
#[needs(GUESTS, NGINX)]
fn nginx_logs_to_stdout_and_stderr() {
    let phases = "
  - phase: reload
    for: 1s
    steps:
      - exec: {target: proxy, command: 'test $(readlink /var/log/nginx/error.log) = /dev/stderr'}
";
    let text = run(&nginx_project("installed-logs", "use: {proxy: installed}", phases), 0);
    assert!(text.contains("\"GET / HTTP/1.1\" 200"), "{text}");
}

const FPM_CONF: &str = "[global]
daemonize = no
error_log = /proc/self/fd/2
[www]
user = www-data
listen = 9000
pm = static
pm.max_children = 1
";

#[test]
#[needs(GUESTS, NGINX, PHP_FPM)]
#[ignore = "needs PHP-FPM"]
fn nginx_has_its_own_fastcgi_params_and_php_fpm_stops_gracefully() {
    let programs = fs::read_dir("/usr/sbin").unwrap().map(|entry| entry.unwrap().file_name());
    let mut programs = programs.filter_map(|name| name.into_string().ok());
    let fpm = programs.find(|name| name.starts_with("php-fpm")).unwrap();
    let compose = format!(
        "services:
  web: {{image: 'nginx:1.22', ports: ['8080:80'], volumes: ['./site.conf:/etc/nginx/conf.d/default.conf'], depends_on: [php]}}
  php: {{image: 'php:8.2-fpm', command: [{fpm}, -y, /site/fpm.conf], volumes: ['.:/site']}}"
    );
    let site = "server { listen 80; location / { fastcgi_pass php:9000; include fastcgi_params; \
        fastcgi_param SCRIPT_FILENAME /site/index.php; } }";
    let scenario = "scenario: fastcgi
system: {compose: docker-compose.yml, use: {'*': installed}}
clients: [{name: u, get: 'http://localhost:8080/', rate: 2/s}]
phases:
  - {phase: warm-up, for: 1s}
  - {phase: serve, for: 1s, expect: {success: 100%}}
  - {phase: stop, for: 1s, steps: [stop: php]}
";
    let files = [
        ("docker-compose.yml", &*compose),
        ("scenario.yaml", scenario),
        ("site.conf", site),
        ("fpm.conf", FPM_CONF),
        ("index.php", "<?php http_response_code(500);"),
    ];
    let text = run(&directory_with("installed-fastcgi", &files), 1);
    assert!(text.contains("expected 100%: 0.0%") && text.contains("HTTP/1.1\" 500"), "{text}");
    assert!(text.contains("Finishing") && !text.contains("Terminating"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn active_virtual_environment_precedes_the_system_python() {
    let compose = "services:
  app: {image: 'python:3.11', command: [python3, -c, 'import sys, time; assert sys.prefix != sys.base_prefix; time.sleep(99)']}
  tests: {image: 'python:3.11', command: [sleep, infinity]}";
    let scenario = "scenario: venv
system: {compose: docker-compose.yml, use: {python: installed}}
negative_control: []
workload: {service: tests, command: [python3, -c, 'import sys; assert sys.prefix != sys.base_prefix']}";
    let directory = directory_with(
        "installed-venv",
        &[("docker-compose.yml", compose), ("scenario.yaml", scenario)],
    );
    let mut venv = std::process::Command::new("/usr/bin/python3");
    venv.args(["-m", "venv", "--without-pip"]).arg(directory.join(".venv"));
    assert!(venv.status().unwrap().success());
    let path = format!("{}/.venv/bin:{}", directory.display(), std::env::var("PATH").unwrap());
    let output = command(&directory, &["run", "scenario.yaml"]).env("PATH", path).output().unwrap();
    assert!(output.status.success(), "{}", combined(&output));
}

#[test]
#[needs(GUESTS)]
fn empty_shared_bind_mount_keeps_the_mode_that_an_earlier_container_set() {
    let compose = "services:
  init: {image: box, command: chmod 751 /data, volumes: [./data:/data]}
  app:
    image: box
    command: sh -c 'echo mode $$(stat -c %a /data); sleep 9'
    volumes: [./data:/data]
    depends_on: {init: {condition: service_completed_successfully}}";
    let scenario = "scenario: x
system: {compose: compose.yaml, use: {box: installed}}
phases: [{phase: all, for: 1s}]";
    let files = [("compose.yaml", compose), ("scenario.yaml", scenario)];
    let directory = directory_with("installed-empty", &files);
    fs::create_dir(directory.join("data")).unwrap();
    assert_in_order(&run(&directory, 0), &["mode 751"]);
}
