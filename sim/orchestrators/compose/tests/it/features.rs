//! How Compose Specification syntax translates into a plan.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use squall_compose::plan::{ComposePlan, ContainerPlan};
use squall_compose::{self as compose, ComposeOptions, ComposeRestartPolicy, DependencyCondition};
use squall_container::FileSource;
use squall_host::Diagnostics;

use crate::common;

fn plan(text: &str) -> ComposePlan {
    let programs = [("app*", "worker")];
    common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}\n{text}"))
}

/// Plans a project whose only service has `keys`, and returns its first container.
fn plan_service(keys: &str) -> ContainerPlan {
    let keys: String = keys.lines().map(|line| format!("    {line}\n")).collect();
    plan(&format!("services:\n  s:\n{keys}")).containers.remove(0)
}

fn args(keys: &str) -> Vec<String> {
    plan_service(keys).launch.args
}

#[test]
fn command_is_appended_to_entrypoint() {
    assert_eq!(args("image: postgres"), [""; 0]);
    assert_eq!(args("image: haproxy"), ["-f", "/usr/local/etc/haproxy/haproxy.cfg"]);
    assert_eq!(args("image: nginx\ncommand: nginx -c /x.conf"), ["-c", "/x.conf"]);
    assert_eq!(args("image: nginx\ncommand: [nginx, -g, 'daemon off;']"), ["-g", "daemon off;"]);
    assert_eq!(
        args("image: postgres\ncommand: [-c, max_connections=5]"),
        ["-c", "max_connections=5"]
    );
    assert_eq!(
        args("image: nginx\nentrypoint: /docker-entrypoint.sh nginx\ncommand: [-c, /x]"),
        ["-c", "/x"]
    );
    assert_eq!(args("image: app\nentrypoint: [squall-service, worker]\ncommand: -v"), ["-v"]);
    assert_eq!(args("image: app\nentrypoint: []\ncommand: []"), [""; 0]);
    // The original program's command is not passed to a substitute program.
    let text = "services:\n  s:\n    image: app:1\n    command: python app.py\n";
    let plan = plan(text);
    assert_eq!(plan.containers[0].launch.args, [""; 0]);
    let (what, origin) = &plan.ignored[0];
    assert_eq!(origin.line, 4);
    assert!(
        what.contains(
            "command: the container's command `python app.py` is not run: Squall runs the program `worker` instead"
        ),
        "{what}"
    );
}

#[test]
fn wrapper_script_runs_unmodified_in_shell() {
    let service =
        |command: &str| plan_service(&format!("image: nginx\ncommand: {command}")).service;
    let script = "[sh, -c, 'probe && exec nginx']";
    let service_of_script = service(script);
    assert_eq!(service_of_script.implementation.program(), "shell");
    assert_eq!(service_of_script.launch.args, ["sh", "-c", "probe && exec nginx"]);
    assert_eq!(service("[nginx, -c, /x]").implementation.program(), "nginx");
}

#[test]
fn unsupported_postgres_healthcheck_is_replaced_by_pg_isready() {
    let text = "services:\n  s:\n    image: postgres\n    healthcheck: {test: /check.sh}\n    \
                configs: [{source: c, target: /check.sh}]\nconfigs: {c: {content: \"x=$$(psql) && probe\\n\"}}\n";
    let plan = plan(text);
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test, ["pg_isready"]);
    assert!(plan.ignored[0].0.contains("`/check.sh` is replaced by `pg_isready`"));
}

#[test]
fn stub_exposes_the_same_port_as_the_official_image_it_replaces() {
    let text = "services:\n  s: {image: 'redis:7'}\n";
    let plan =
        common::plan_text(text, &[("redis", "worker")]).unwrap_or_else(|error| panic!("{error}"));
    let exposed = plan.services[0].exposed.iter().map(|port| port.value);
    assert_eq!(exposed.collect::<Vec<_>>(), [6379]);
}

#[test]
fn mounted_script_is_inlined_into_container_command() {
    let text = |check: &str| {
        format!(
            "services:\n  s:\n    image: nginx\n    command: /start.sh a\n    healthcheck: {{test: /check.sh || exit 1}}\n    \
            configs: [{{source: start, target: /start.sh}}, {{source: check, target: /check.sh}}]\nconfigs:\n  \
            start: {{content: \"#!/bin/sh\\nprobe\\nexec nginx\\n\"}}\n  check: {{content: \"#!/bin/sh\\n{check}\\n\"}}\n"
        )
    };
    let container = plan(&text("curl localhost")).containers.remove(0);
    assert_eq!(container.service.implementation.program(), "shell");
    let script = ["sh", "-c", "#!/bin/sh\nprobe\nexec nginx\n", "/start.sh", "a"];
    assert_eq!(container.launch.args, script);
    let check = container.service.healthcheck.clone().unwrap().value;
    assert_eq!(check.test[2..], ["#!/bin/sh\ncurl localhost\n", "/check.sh"]);
    let error = common::plan_text(&text("mysqladmin ping"), &[]).unwrap_err();
    let error = error.to_string();
    assert!(error.contains("unsupported command `/check.sh`"), "{error}");
}

/// Plans a project in `directory` whose only service has `keys`.
fn plan_in(directory: &Path, keys: &str) -> Result<ComposePlan, Diagnostics> {
    let source = FileSource::with_substitute(Path::new("."), directory).unwrap();
    let options = ComposeOptions { source, ..ComposeOptions::default() };
    let text = format!("services:\n  s: {{{keys}}}\n");
    let project = compose::read_text("compose.yml", &text, &BTreeMap::new(), &options).unwrap();
    common::plan_project(&project, &[])
}

/// Plans a service whose build context contains `files`, and returns its container.
fn plan_built_service(files: &[(&str, &str)], key: &str) -> ContainerPlan {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    plan_in(directory.path(), &format!("{key}build: .")).unwrap().containers.remove(0)
}

#[test]
fn script_named_in_cmd_is_found_however_the_dockerfile_copies_it() {
    for copy in [
        "COPY run.sh /app/",
        "COPY *.sh /app/",
        "COPY ./r?n.* /app/",
        "COPY . /app",
        "COPY <<run.sh /app/\n#!/bin/sh\nprobe\nrun.sh",
    ] {
        let file = format!("FROM nginx\n{copy}\nRUN chmod +x /app/run.sh\nCMD [\"/app/run.sh\"]\n");
        let container =
            plan_built_service(&[("Dockerfile", &file), ("run.sh", "#!/bin/sh\nprobe\n")], "");
        let script = ["sh", "-c", "#!/bin/sh\nprobe\n", "/app/run.sh"];
        assert_eq!(container.launch.args, script, "{copy}");
    }
}

#[test]
fn empty_entrypoint_keeps_image_command() {
    let file = "FROM nginx\nCMD [\"nginx\", \"-c\", \"/x\"]\n";
    let container = plan_built_service(&[("Dockerfile", file)], "entrypoint: [], ");
    assert_eq!(container.launch.args, ["-c", "/x"]);
}

#[test]
fn bind_mounted_file_is_readable_in_built_container() {
    let files = [("Dockerfile", "FROM nginx\n"), ("conf", "x")];
    let container = plan_built_service(&files, "volumes: ['./conf:/conf'], ");
    assert_eq!(&*container.launch.files.read("/conf").unwrap().content, "x");
}

#[test]
fn command_takes_precedence_over_image_when_selecting_the_program() {
    let container = plan_service("image: postgres\ncommand: [haproxy, -f, /x]");
    assert_eq!(container.service.implementation.program(), "haproxy");
    assert_eq!(container.launch.args, ["-f", "/x"]);
    let script = plan_service(
        "image: postgres\ncommand: sh -c 'sleep 8 && exec docker-entrypoint.sh postgres'",
    );
    assert_eq!(script.service.implementation.program(), "shell");
}

#[test]
fn official_image_provides_default_files() {
    let files = |keys: &str| plan_service(keys).launch.files;
    let bare = files("image: nginx");
    for path in ["/etc/nginx/conf.d/default.conf", "/usr/share/nginx/html/index.html"] {
        assert!(bare.read(path).is_ok(), "{path}");
    }
    // A mount hides the directory's contents. Docker creates a missing source directory.
    let hidden = files("image: nginx\nvolumes: ['./conf:/etc/nginx/conf.d']");
    assert_eq!(hidden.list("/etc/nginx/conf.d"), [""; 0]);
    // The image's entrypoint renders templates.
    let keys = "image: nginx\nenvironment: {PORT: 81}\nconfigs: [{source: t, target: /etc/nginx/templates/a.conf.template}]";
    let text = format!(
        "services:\n  s:\n{}configs: {{t: {{content: 'listen $${{PORT}};'}}}}\n",
        keys.lines().map(|line| format!("    {line}\n")).collect::<String>()
    );
    let container = plan(&text).containers.remove(0);
    let rendered = container.launch.files.read("/etc/nginx/conf.d/a.conf").unwrap();
    assert_eq!(&*rendered.content, "listen 81;");
}

#[test]
fn unsupported_healthcheck_counts_as_passing_for_stubbed_service() {
    let text = "services:\n  s:\n    image: app\n    healthcheck: {test: [CMD, redis-cli, ping]}\n";
    let plan = plan(text);
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test, ["true"]);
    assert!(
        plan.ignored[0]
            .0
            .contains("`redis-cli ping` is not run; the check passes while worker is running"),
        "{:?}",
        plan.ignored
    );
}

#[test]
fn stub_for_a_one_shot_service_exits_instead_of_serving() {
    let text = "services:\n  api: {image: mine, depends_on: {job: {condition: service_completed_successfully}}}\n  job: {image: mine, command: [migrate, up]}\n";
    let programs = [("mine", "stub")];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}"));
    let program = |name: &str| {
        let mut services = plan.services.iter();
        let service = services.find(|service| service.name == name).unwrap();
        (service.implementation.program(), service.launch.args.len())
    };
    assert_eq!((program("api"), program("job")), (("stub", 0), ("shell", 1)));
}

#[test]
fn environment_accepts_map_and_list() {
    let keys =
        "image: nginx\nenvironment:\n  A: 1\n  B: true\n  C: 1.50\n  D: text\n  E:\n  x-F: 1\n";
    let map = plan_service(keys).launch.env;
    let list = plan_service("image: nginx\nenvironment: [A=1, B=true, C=1.5, D=text, E, x-F=1]")
        .launch
        .env;
    assert_eq!(map, list);
    assert_eq!((map["A"].as_str(), map["C"].as_str()), ("1", "1.5"));
    assert!(!map.contains_key("E"));
    assert_eq!(map["x-F"], "1");
}

#[test]
fn hostname_is_a_container_dns_name() {
    let plan = common::plan_text("services: {a: {image: nginx, hostname: web1}}", &[]);
    let names = &plan.unwrap().containers[0].names;
    assert!(names.iter().any(|name| name == "web1"), "{names:?}");
}

#[test]
fn extra_cmd_shell_arguments_are_passed_to_shell() {
    let text =
        "services: {a: {image: postgres, healthcheck: {test: [CMD-SHELL, pg_isready, -U, x]}}}";
    let plan = common::plan_text(text, &[]).unwrap_or_else(|error| panic!("{error}"));
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test.join(" "), "sh -c pg_isready -U x");
}

#[test]
fn inferred_ports_of_host_network_services_do_not_conflict() {
    let service = "{image: mine/api, network_mode: host}";
    let text = format!("services: {{a: {service}, b: {service}}}");
    let plan = common::plan_text(&text, &[("mine/api", "stub")]);
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let ports = plan.services.iter().map(|service| {
        let exposed = &service.launch.topology.exposed;
        exposed.last().map(|(port, _)| *port)
    });
    assert_eq!(ports.collect::<Vec<_>>(), [Some(8080), Some(8081)]);
}

#[test]
fn restart_policies_are_parsed() {
    for (keys, restart) in [
        ("", ComposeRestartPolicy::No),
        ("restart: \"no\"", ComposeRestartPolicy::No),
        ("restart: no", ComposeRestartPolicy::No),
        ("restart: always", ComposeRestartPolicy::Always),
        ("restart: unless-stopped", ComposeRestartPolicy::UnlessStopped),
        ("restart: on-failure", ComposeRestartPolicy::OnFailure { retries_max: None }),
        ("restart: on-failure:3", ComposeRestartPolicy::OnFailure { retries_max: Some(3) }),
        ("deploy: {restart_policy: {condition: any, delay: 5s}}", ComposeRestartPolicy::Always),
        ("deploy: {restart_policy: {condition: none}}", ComposeRestartPolicy::No),
        (
            "deploy: {restart_policy: {condition: on-failure, max_attempts: 2}}",
            ComposeRestartPolicy::OnFailure { retries_max: Some(2) },
        ),
        ("restart: always\ndeploy: {restart_policy: {condition: none}}", ComposeRestartPolicy::No),
    ] {
        let container = plan_service(&format!("image: nginx\n{keys}"));
        assert_eq!(container.service.restart, restart, "{keys}");
    }
}

#[test]
fn healthchecks_are_parsed() {
    let test = |keys: &str| {
        let container = plan_service(&format!("image: nginx\nhealthcheck: {{{keys}}}"));
        container.service.healthcheck.clone().map(|check| check.value)
    };
    let check = test("test: [CMD, curl, x]").unwrap();
    assert_eq!(check.test, ["curl", "x"]);
    assert_eq!(
        (check.interval, check.timeout, check.retries, check.start_period, check.start_interval),
        (
            Duration::from_secs(30),
            Duration::from_secs(30),
            3,
            Duration::ZERO,
            Duration::from_secs(5)
        )
    );
    assert_eq!(test("test: curl x || exit 1").unwrap().test, ["sh", "-c", "curl x || exit 1"]);
    assert_eq!(test("test: [CMD-SHELL, curl x]").unwrap().test, ["sh", "-c", "curl x"]);
    assert_eq!(test("test: [NONE]"), None);
    assert_eq!(test("disable: true"), None);
    // Without `test`, only the image's health check applies, and this image has none.
    assert_eq!(test("interval: 5s, retries: 3"), None);
    let check = test("test: curl, interval: 1m30s, retries: '5', start_interval: 1s").unwrap();
    assert_eq!((check.interval, check.retries), (Duration::from_secs(90), 5));
}

#[test]
fn resource_limits_and_stop_grace_are_parsed() {
    let container =
        plan_service("image: nginx\ncpus: 1.5\nmem_limit: 64m\nstop_grace_period: 2m\nhostname: h");
    assert_eq!(container.service.cpu_limit, Some(1.5));
    assert_eq!(container.launch.memory_limit_bytes, Some(64 << 20));
    assert_eq!(container.launch.cpu_limit_millis, Some(1_500));
    assert_eq!(container.service.stop_grace, Duration::from_secs(120));
    assert_eq!(
        (container.hostname.as_str(), container.launch.env["HOSTNAME"].as_str()),
        ("h", "h")
    );
    let container = plan_service("image: nginx\ndeploy: {resources: {limits: {cpus: '0.25'}}}");
    assert_eq!(container.service.cpu_limit, Some(0.25));
    assert_eq!(container.service.stop_grace, Duration::from_secs(10));
}

#[test]
fn depends_on_accepts_list_and_map() {
    let plan = plan(
        "services:\n  a: {image: nginx, depends_on: [c]}\n  b: {image: nginx, depends_on: {c: {condition: service_completed_successfully, restart: true}, gone: {condition: service_started, required: false}}}\n  c: {image: nginx}\n",
    );
    let names: Vec<&str> = plan.containers.iter().map(|c| c.service.name.as_str()).collect();
    assert_eq!(names, ["c", "a", "b"]);
    assert_eq!(plan.services[0].depends_on[0].value.condition, DependencyCondition::Started);
    assert_eq!(
        plan.services[1].depends_on[0].value.condition,
        DependencyCondition::CompletedSuccessfully
    );
}

#[test]
fn links_add_dependency_and_alias() {
    let plan = plan(
        "services:\n  web: {image: nginx, network_mode: bridge, links: [\"db:database\", api]}\n  api: {image: nginx, network_mode: bridge}\n  db: {image: nginx, network_mode: bridge}\n",
    );
    let seen: Vec<(String, &[String])> = plan
        .containers
        .iter()
        .map(|container| (container.address.to_string(), &container.names[1..]))
        .collect();
    assert_eq!(
        seen,
        [
            ("172.17.0.2".to_owned(), &["db".to_owned(), "database".to_owned()][..]),
            ("172.17.0.3".to_owned(), &["api".to_owned()]),
            ("172.17.0.4".to_owned(), &["web".to_owned()]),
        ]
    );
}

#[test]
fn networks_assign_names_and_addresses() {
    let plan = plan(
        "name: p\nservices:\n  a: {image: nginx, networks: [front, back]}\n  b:\n    image: nginx\n    networks:\n      back: {aliases: [bee, b], ipv4_address: 192.168.7.9}\n  c: {image: nginx, deploy: {replicas: 2}}\n  d: {image: nginx, network_mode: host}\nnetworks:\n  front:\n  back: {ipam: {config: [{subnet: 192.168.7.0/28}]}}\n",
    );
    let seen: Vec<(String, Vec<String>)> =
        plan.containers.iter().map(|c| (c.address.to_string(), c.names.clone())).collect();
    let names = |list: &[&str]| list.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>();
    assert_eq!(
        seen,
        [
            ("172.18.0.2".to_owned(), names(&["p-a-1", "a"])),
            ("192.168.7.9".to_owned(), names(&["p-b-1", "b", "bee"])),
            ("172.19.0.2".to_owned(), names(&["p-c-1", "c"])),
            ("172.19.0.3".to_owned(), names(&["p-c-2", "c"])),
            ("172.18.0.1".to_owned(), names(&[])),
        ]
    );
}

#[test]
fn unspecified_host_ports_are_allocated() {
    let container =
        plan_service("image: nginx\nports: ['80', '127.0.0.1::81', 9000-9001:90-91, '53:53/udp']");
    let ports: Vec<String> =
        container.published.iter().map(|p| format!("{} {} {}", p.host, p.port, p.udp)).collect();
    assert_eq!(
        ports,
        [
            "0.0.0.0:32768 80 false",
            "127.0.0.1:32769 81 false",
            "0.0.0.0:9000 90 false",
            "0.0.0.0:9001 91 false",
            "0.0.0.0:53 53 true"
        ]
    );
}

#[test]
fn ignored_keys_are_accepted_and_listed() {
    let plan = plan(
        "services:\n  s:\n    image: nginx\n    labels: [a=b]\n    logging: {driver: none}\n    user: root\n    ulimits: {nofile: 1}\n    cap_add: [ALL]\n    dns: 1.1.1.1\n    expose: ['80']\n    init: true\n    x-anything: {a: [b]}\nx-top: 1\n",
    );
    let keys: Vec<&str> = plan.ignored.iter().map(|(what, _)| what.as_str()).collect();
    assert_eq!(keys, ["dns", "cap_add", "user", "ulimits", "init"]);
    assert!(plan.ignored.iter().all(|(_, origin)| origin.line > 3));
}

#[test]
fn unset_variable_is_a_warning() {
    let plan = plan("services:\n  s:\n    image: nginx\n    hostname: h${NONE}\n");
    assert_eq!(
        plan.warnings[0].to_string(),
        "demo/docker-compose.yml:4: services.s.hostname: the variable NONE has no value; using an empty string"
    );
    assert_eq!(plan.containers[0].hostname, "h");
}

#[test]
fn bind_mounts_from_outside_the_project_are_ignored_and_listed() {
    let plan = plan(
        "services:\n  a:\n    image: nginx\n    volumes:\n      - /var/run/docker.sock:/var/run/docker.sock\n      - /etc/localtime:/etc/localtime:ro\n      - ~/data:/data\n      - /etc/machine-id:/etc/machine-id:ro\n",
    );
    let reported: Vec<u32> = plan.ignored.iter().map(|(_, origin)| origin.line).collect();
    assert_eq!(reported, [5, 6, 7, 8], "{:?}", plan.ignored);
}

#[test]
fn scenario_can_run_the_real_program_instead_of_an_emulator() {
    let text = "services: {one: {image: mine/proxy}}";
    let programs = [("mine/proxy", "nginx"), ("nginx", squall_container::INSTALLED)];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}"));
    let service = &plan.containers[0].service;
    assert_eq!(service.implementation.program(), squall_container::RUN);
    assert_eq!(service.launch.args, ["nginx", "-g", "daemon off;"]);
}

#[test]
fn container_that_cannot_start_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::create_dir(directory.path().join("conf")).unwrap();
    std::fs::write(directory.path().join("conf/x.conf"), "events {}\n").unwrap();
    std::fs::write(directory.path().join("run.sh"), "#!/bin/sh\nprobe\n").unwrap();
    let planned = |keys: &str| plan_in(directory.path(), keys);
    for (keys, expected) in [
        (
            "image: nginx, volumes: ['./conf:/etc/nginx/nginx.conf']",
            "cannot mount a directory on the file",
        ),
        ("image: nginx, volumes: ['./conf/x.conf:/etc/nginx/conf.d']", "/etc/nginx/conf.d/x.conf"),
    ] {
        let output = planned(keys).unwrap_err().to_string();
        assert!(output.contains(expected), "{keys}: {output}");
    }
    let private = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(directory.path().join("run.sh"), private).unwrap();
    for (target, has_warning) in [("/etc/nginx/x", false), ("/usr/share/nginx/html/x", true)] {
        let plan = planned(&format!("image: nginx, volumes: ['./run.sh:{target}']")).unwrap();
        assert_eq!(
            plan.warnings.iter().any(|it| it.message.contains("readable only by its owner")),
            has_warning
        );
    }
    let plan = planned("image: nginx, volumes: ['./conf:/etc/nginx']").unwrap();
    let files = &plan.containers[0].launch.files;
    assert!(files.covers("/etc/nginx/mime.types") && files.read("/etc/nginx/nginx.conf").is_err());
}
