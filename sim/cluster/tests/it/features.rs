//! Spellings of the Compose Specification and what they come to in the plan.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use squall_cluster::FileSource;
use squall_cluster::compose::{self, ComposeOptions, ComposeRestartPolicy, DependencyCondition};
use squall_cluster::plan::{ComposePlan, ContainerPlan};

use crate::common;

fn plan(text: &str) -> ComposePlan {
    let programs = [("app*", "worker")];
    common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}\n{text}"))
}

/// The first container of a project with one service, from the service's keys.
fn one(keys: &str) -> ContainerPlan {
    let keys: String = keys.lines().map(|line| format!("    {line}\n")).collect();
    plan(&format!("services:\n  s:\n{keys}")).containers.remove(0)
}

fn args(keys: &str) -> Vec<String> {
    one(keys).launch.args
}

#[test]
fn a_command_follows_its_entry_point() {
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
    assert_eq!(args("image: app\nentrypoint: [squall-node, worker]\ncommand: -v"), ["-v"]);
    assert_eq!(args("image: app\nentrypoint: []\ncommand: []"), [""; 0]);
    // A command for another program is none for the one that plays it.
    let text = "services:\n  s:\n    image: app:1\n    command: python app.py\n";
    let plan = plan(text);
    assert_eq!(plan.containers[0].launch.args, [""; 0]);
    let (what, origin) = &plan.without_effect[0];
    assert_eq!(origin.line, 4);
    assert!(what.contains("command: `python app.py` is not run, since worker plays it"), "{what}");
}

#[test]
fn a_script_that_becomes_the_images_program_is_run_as_it_is() {
    let service = |command: &str| one(&format!("image: nginx\ncommand: {command}")).service;
    let script = "[sh, -c, 'probe && exec nginx']";
    let service_of_script = service(script);
    assert_eq!(service_of_script.program, "shell");
    assert_eq!(service_of_script.launch.args, ["sh", "-c", "probe && exec nginx"]);
    assert_eq!(service("[nginx, -c, /x]").program, "nginx");
}

#[test]
fn a_check_of_postgresql_that_cannot_be_run_becomes_pg_isready() {
    let text = "services:\n  s:\n    image: postgres\n    healthcheck: {test: /check.sh}\n    \
                configs: [{source: c, target: /check.sh}]\nconfigs: {c: {content: \"x=$$(psql) && probe\\n\"}}\n";
    let plan = plan(text);
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test, ["pg_isready"]);
    assert!(plan.without_effect[0].0.contains("`/check.sh` is not run"));
}

#[test]
fn a_stand_in_has_the_port_of_the_official_image() {
    let text = "services:\n  s: {image: 'redis:7'}\n";
    let plan =
        common::plan_text(text, &[("redis", "worker")]).unwrap_or_else(|bad| panic!("{bad}"));
    let exposed = plan.services[0].exposed.iter().map(|port| port.value);
    assert_eq!(exposed.collect::<Vec<_>>(), [6379]);
}

#[test]
fn a_mounted_script_is_run_with_its_text() {
    let text = |check: &str| {
        format!(
            "services:\n  s:\n    image: nginx\n    command: /start.sh a\n    healthcheck: {{test: /check.sh || exit 1}}\n    \
            configs: [{{source: start, target: /start.sh}}, {{source: check, target: /check.sh}}]\nconfigs:\n  \
            start: {{content: \"#!/bin/sh\\nprobe\\nexec nginx\\n\"}}\n  check: {{content: \"#!/bin/sh\\n{check}\\n\"}}\n"
        )
    };
    let container = plan(&text("curl localhost")).containers.remove(0);
    assert_eq!(container.service.program, "shell");
    let script = ["sh", "-c", "#!/bin/sh\nprobe\nexec nginx\n", "/start.sh", "a"];
    assert_eq!(container.launch.args, script);
    let check = container.service.healthcheck.clone().unwrap().value;
    assert_eq!(check.test[2..], ["#!/bin/sh\ncurl localhost\n", "/check.sh"]);
    let bad = common::plan_text(&text("mysqladmin ping"), &[]).unwrap_err();
    let bad = bad.to_string();
    assert!(bad.contains("no program here can run `/check.sh`"), "{bad}");
}

/// The container of a service that is built from files in the current folder.
fn built(files: &[(&str, &str)], key: &str) -> ContainerPlan {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let options = ComposeOptions {
        source: FileSource::with(Path::new("."), folder.path()).unwrap(),
        ..ComposeOptions::default()
    };
    let text = format!("services:\n  s:\n    build: .\n    {key}\n");
    let project = compose::read_text("compose.yml", &text, &BTreeMap::new(), &options).unwrap();
    let plan = common::plan_project(&project, &[]);
    plan.unwrap_or_else(|d| panic!("{d}")).containers.remove(0)
}

#[test]
fn a_script_of_an_image_is_found_however_it_is_copied() {
    for copy in [
        "COPY run.sh /app/",
        "COPY *.sh /app/",
        "COPY ./r?n.* /app/",
        "COPY . /app",
        "COPY <<run.sh /app/\n#!/bin/sh\nprobe\nrun.sh",
    ] {
        let file = format!("FROM nginx\n{copy}\nRUN chmod +x /app/run.sh\nCMD [\"/app/run.sh\"]\n");
        let container = built(&[("Dockerfile", &file), ("run.sh", "#!/bin/sh\nprobe\n")], "");
        let script = ["sh", "-c", "#!/bin/sh\nprobe\n", "/app/run.sh"];
        assert_eq!(container.launch.args, script, "{copy}");
    }
}

#[test]
fn an_empty_entry_point_leaves_the_command_of_the_image() {
    let file = "FROM nginx\nCMD [\"nginx\", \"-c\", \"/x\"]\n";
    let container = built(&[("Dockerfile", file)], "entrypoint: []");
    assert_eq!(container.launch.args, ["-c", "/x"]);
}

#[test]
fn a_file_that_only_another_version_has_is_mounted() {
    let files = [("Dockerfile", "FROM nginx\n"), ("conf", "x")];
    let container = built(&files, "volumes: ['./conf:/conf']");
    assert_eq!(&*container.launch.files.read("/conf").unwrap().content, "x");
}

#[test]
fn the_command_decides_what_is_played_not_the_image() {
    let container = one("image: postgres\ncommand: [haproxy, -f, /x]");
    assert_eq!(container.service.program, "haproxy");
    assert_eq!(container.launch.args, ["-f", "/x"]);
    let script =
        one("image: postgres\ncommand: sh -c 'sleep 8 && exec docker-entrypoint.sh postgres'");
    assert_eq!(script.service.program, "shell");
}

#[test]
fn an_official_image_brings_its_files() {
    let files = |keys: &str| one(keys).launch.files;
    let bare = files("image: nginx");
    for path in ["/etc/nginx/conf.d/default.conf", "/usr/share/nginx/html/index.html"] {
        assert!(bare.read(path).is_ok(), "{path}");
    }
    // What is mounted over a folder hides what was there; Docker makes a folder that is not there.
    let hidden = files("image: nginx\nvolumes: ['./conf:/etc/nginx/conf.d']");
    assert_eq!(hidden.list("/etc/nginx/conf.d"), [""; 0]);
    // Its entry point fills templates.
    let keys = "image: nginx\nenvironment: {PORT: 81}\nconfigs: [{source: t, target: /etc/nginx/templates/a.conf.template}]";
    let text = format!(
        "services:\n  s:\n{}configs: {{t: {{content: 'listen $${{PORT}};'}}}}\n",
        keys.lines().map(|line| format!("    {line}\n")).collect::<String>()
    );
    let container = plan(&text).containers.remove(0);
    let filled = container.launch.files.read("/etc/nginx/conf.d/a.conf").unwrap();
    assert_eq!(&*filled.content, "listen 81;");
}

#[test]
fn a_check_that_only_the_image_can_run_passes_while_a_stand_in_runs() {
    let text = "services:\n  s:\n    image: app\n    healthcheck: {test: [CMD, redis-cli, ping]}\n";
    let plan = plan(text);
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test, ["true"]);
    assert!(
        plan.without_effect[0]
            .0
            .contains("`redis-cli ping` is not run; it passes while worker runs"),
        "{:?}",
        plan.without_effect
    );
}

#[test]
fn a_job_that_a_stand_in_plays_ends() {
    let text = "services:\n  api: {image: mine, depends_on: {job: {condition: service_completed_successfully}}}\n  job: {image: mine, command: [migrate, up]}\n";
    let programs = [("mine", "app")];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}"));
    let played = |name: &str| {
        let mut services = plan.services.iter();
        let service = services.find(|service| service.name == name).unwrap();
        (service.program.as_str(), service.launch.args.len())
    };
    assert_eq!((played("api"), played("job")), (("app", 0), ("shell", 1)));
}

#[test]
fn the_environment_has_two_spellings() {
    let keys =
        "image: nginx\nenvironment:\n  A: 1\n  B: true\n  C: 1.50\n  D: text\n  E:\n  x-F: 1\n";
    let map = one(keys).launch.env;
    let list = one("image: nginx\nenvironment: [A=1, B=true, C=1.5, D=text, E, x-F=1]").launch.env;
    assert_eq!(map, list);
    assert_eq!((map["A"].as_str(), map["C"].as_str()), ("1", "1.5"));
    assert!(!map.contains_key("E"));
    assert_eq!(map["x-F"], "1");
}

#[test]
fn a_hostname_is_a_name_of_its_container() {
    let plan = common::plan_text("services: {a: {image: nginx, hostname: web1}}", &[]);
    let names = &plan.unwrap().containers[0].names;
    assert!(names.iter().any(|name| name == "web1"), "{names:?}");
}

#[test]
fn what_follows_the_line_of_a_shell_is_for_the_shell() {
    let text =
        "services: {a: {image: postgres, healthcheck: {test: [CMD-SHELL, pg_isready, -U, x]}}}";
    let plan = common::plan_text(text, &[]).unwrap_or_else(|bad| panic!("{bad}"));
    let check = plan.services[0].healthcheck.as_ref().unwrap();
    assert_eq!(check.value.test.join(" "), "sh -c pg_isready -U x");
}

#[test]
fn a_guess_about_a_port_of_the_host_refuses_no_file() {
    let service = "{image: mine/api, network_mode: host}";
    let text = format!("services: {{a: {service}, b: {service}}}");
    let plan = common::plan_text(&text, &[("mine/api", "app")]);
    let plan = plan.unwrap_or_else(|bad| panic!("{bad}"));
    let ports = plan.services.iter().map(|service| {
        let exposed = &service.launch.around.exposed;
        exposed.last().map(|(port, _)| *port)
    });
    assert_eq!(ports.collect::<Vec<_>>(), [Some(8080), Some(8081)]);
}

#[test]
fn restart_policies() {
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
        let container = one(&format!("image: nginx\n{keys}"));
        assert_eq!(container.service.restart, restart, "{keys}");
    }
}

#[test]
fn healthchecks() {
    let test = |keys: &str| {
        let container = one(&format!("image: nginx\nhealthcheck: {{{keys}}}"));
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
    // Without a command there is only what the image has: here nothing.
    assert_eq!(test("interval: 5s, retries: 3"), None);
    let check = test("test: curl, interval: 1m30s, retries: '5', start_interval: 1s").unwrap();
    assert_eq!((check.interval, check.retries), (Duration::from_secs(90), 5));
}

#[test]
fn resources_and_stops() {
    let container =
        one("image: nginx\ncpus: 1.5\nmem_limit: 64m\nstop_grace_period: 2m\nhostname: h");
    assert_eq!(container.service.cpu_limit, Some(1.5));
    assert_eq!(container.launch.memory_limit_bytes, Some(64 << 20));
    assert_eq!(container.service.stop_grace, Duration::from_secs(120));
    assert_eq!(
        (container.hostname.as_str(), container.launch.env["HOSTNAME"].as_str()),
        ("h", "h")
    );
    let container = one("image: nginx\ndeploy: {resources: {limits: {cpus: '0.25'}}}");
    assert_eq!(container.service.cpu_limit, Some(0.25));
    assert_eq!(container.service.stop_grace, Duration::from_secs(10));
}

#[test]
fn dependencies_have_two_spellings() {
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
fn links_are_dependencies_with_a_name() {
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
fn networks_give_names_and_addresses() {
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
fn open_host_ports_are_given_out() {
    let container =
        one("image: nginx\nports: ['80', '127.0.0.1::81', 9000-9001:90-91, '53:53/udp']");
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
fn what_has_no_effect_is_accepted_everywhere() {
    let plan = plan(
        "services:\n  s:\n    image: nginx\n    labels: [a=b]\n    logging: {driver: none}\n    user: root\n    ulimits: {nofile: 1}\n    cap_add: [ALL]\n    dns: 1.1.1.1\n    expose: ['80']\n    init: true\n    x-anything: {a: [b]}\nx-top: 1\n",
    );
    let keys: Vec<&str> = plan.without_effect.iter().map(|(what, _)| what.as_str()).collect();
    assert_eq!(keys, ["logging", "ulimits", "dns", "init", "cap_add", "user"]);
    assert!(plan.without_effect.iter().all(|(_, origin)| origin.line > 3));
}

#[test]
fn a_variable_without_a_value_is_a_warning() {
    let plan = plan("services:\n  s:\n    image: nginx\n    hostname: h${NONE}\n");
    assert_eq!(
        plan.warnings[0].to_string(),
        "lab/docker-compose.yml:4: services.s.hostname: the variable NONE has no value; it becomes an empty string"
    );
    assert_eq!(plan.containers[0].hostname, "h");
}

#[test]
fn what_is_the_machines_own_is_told_and_not_mounted() {
    let plan = plan(
        "services:\n  a:\n    image: nginx\n    volumes:\n      - /var/run/docker.sock:/var/run/docker.sock\n      - /etc/localtime:/etc/localtime:ro\n      - ~/data:/data\n",
    );
    let told: Vec<u32> = plan.without_effect.iter().map(|(_, origin)| origin.line).collect();
    assert_eq!(told, [5, 6, 7], "{:?}", plan.without_effect);
}

#[test]
fn the_real_program_takes_the_place_of_a_double_that_a_scenario_names() {
    let text = "services: {one: {image: mine/proxy}}";
    let programs = [("mine/proxy", "nginx"), ("nginx", squall_cluster::REAL)];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}"));
    let service = &plan.containers[0].service;
    assert_eq!(service.program, squall_cluster::REAL);
    assert_eq!(service.launch.args, ["nginx", "-g", "daemon off;"]);
}

#[test]
fn what_no_container_starts_with_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("conf")).unwrap();
    std::fs::write(folder.path().join("conf/x.conf"), "events {}\n").unwrap();
    std::fs::write(folder.path().join("run.sh"), "#!/bin/sh\nprobe\n").unwrap();
    std::fs::write(folder.path().join(".dockerignore"), "*.sh\n").unwrap();
    std::fs::write(folder.path().join("Dockerfile"), "FROM nginx\nCOPY run.sh /\n").unwrap();
    let options = || ComposeOptions {
        source: FileSource::with(Path::new("."), folder.path()).unwrap(),
        ..ComposeOptions::default()
    };
    let planned = |keys: &str| {
        let text = format!("services:\n  s: {{{keys}}}\n");
        let project = compose::read_text("compose.yml", &text, &BTreeMap::new(), &options());
        common::plan_project(&project.unwrap(), &[]).map_err(|bad| bad.to_string())
    };
    for (keys, expected) in [
        ("image: nginx, volumes: ['./conf:/etc/nginx/nginx.conf']", "a folder is mounted on it"),
        ("image: nginx, volumes: ['./conf/x.conf:/etc/nginx/conf.d']", "/etc/nginx/conf.d/x.conf"),
        ("image: nginx, volumes: ['./run.sh:/run.sh'], command: /run.sh", "permission denied"),
        (
            "image: nginx, volumes: ['.:/app'], working_dir: /app, command: ./run.sh",
            "permission denied",
        ),
        ("image: 'nginx:alpine', command: bash -c nginx", "no `bash`"),
        ("build: .", "`*.sh` in .dockerignore leaves it out"),
        ("image: postgres, volumes: ['./conf:/var/lib/postgresql/data']", "since version 18"),
    ] {
        let said = planned(keys).unwrap_err();
        assert!(said.contains(expected), "{keys}: {said}");
    }
    let private = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(folder.path().join("run.sh"), private).unwrap();
    for (target, is_doubted) in [("/etc/nginx/x", false), ("/usr/share/nginx/html/x", true)] {
        let plan = planned(&format!("image: nginx, volumes: ['./run.sh:{target}']")).unwrap();
        assert_eq!(
            plan.warnings.iter().any(|it| it.message.contains("only its owner")),
            is_doubted
        );
    }
    let plan = planned("image: nginx, volumes: ['./conf:/etc/nginx']").unwrap();
    let files = &plan.containers[0].launch.files;
    assert!(files.covers("/etc/nginx/mime.types") && files.read("/etc/nginx/nginx.conf").is_err());
}
