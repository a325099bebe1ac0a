//! Tests that a project can use neither files, variables nor builds that the user has not allowed.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Output;

use tempfile::TempDir;

use crate::common::{assert_contains, combined, command, err, out, unwrapped, write_executable};

const SECRET: &str = "hunter2hunter2";
const PHASES: &str = "phases: [{phase: all, for: 1s}]\n";
const IDLE: &str =
    "services: {a: {image: busybox, x-squall: {use: emulator}, command: [sleep, '100']}}";

/// A container engine without images. It logs the environment and the Compose file of each build.
const ENGINE: &str = r#"#!/bin/sh
case "$*" in
  image*) echo no such image >&2; exit 1;;
  *' build '*) { env; cat; } >>"$HOME/builds";;
esac
"#;

/// A repository in a home directory that has a private key.
struct Project {
    home: PathBuf,
    root: PathBuf,
    _directory: TempDir,
}

impl Project {
    fn new() -> Self {
        // The path of the checkout may contain spaces, which a shebang line and `Self::squall` do not support.
        let directory = tempfile::tempdir_in("/tmp").unwrap();
        let home = directory.path().canonicalize().unwrap();
        let project = Self { root: home.join("src/shop"), home, _directory: directory };
        project.write(".git/config", SECRET);
        project.write("../../.ssh/id", &format!("{SECRET} {SECRET};"));
        project.write("Dockerfile", "FROM acme/base\nCMD [\"server\"]\n");
        project.write("compose.yaml", IDLE);
        project.link("keys", "../../.ssh");
        project
    }

    fn write(&self, path: &str, text: &str) {
        write_executable(&self.root, path, text);
    }

    fn link(&self, path: &str, target: &str) {
        symlink(target, self.root.join(path)).unwrap();
    }

    fn scenario(&self, system: &str, rest: &str) {
        self.write("s.yaml", &format!("scenario: s\nsystem: {{{system}}}\n{rest}"));
    }

    fn squall(&self, args: &str) -> Output {
        let mut squall = command(&self.root, &args.split(' ').collect::<Vec<_>>());
        squall.env("HOME", &self.home).env("TOKEN", SECRET).env("DOCKER_PASSWORD", SECRET);
        squall.env_remove("XDG_CACHE_HOME");
        let engine = self.home.join("docker");
        squall.envs(engine.exists().then_some(("SQUALL_ENGINES", &engine))).output().unwrap()
    }

    #[track_caller]
    fn assert_rejected(&self, args: &str, case: &str) {
        let output = self.squall(args);
        let text = combined(&output);
        assert_eq!(output.status.code(), Some(254), "{case}: {text}");
        assert!(text.contains("pass `--allow-path /") && !text.contains(SECRET), "{case}: {text}");
    }

    /// Installs the fake engine and a service that must be built.
    fn with_build(self) -> Self {
        let compose = "services: {a: {build: ., ports: ['80:80']}}";
        self.write("../../docker", ENGINE);
        self.write("compose.yaml", compose);
        self.scenario("compose: compose.yaml", PHASES);
        self
    }

    /// Returns the environments of the builds so far.
    fn builds(&self) -> Option<String> {
        fs::read_to_string(self.home.join("builds")).ok()
    }
}

#[test]
fn compose_paths_outside_the_project_are_rejected() {
    let project = Project::new();
    project.link("inner", "a/b/c");
    project.write("a/b/c/file", "");
    project.write("a/base.yaml", "services: {b: {image: busybox, volumes: ['../keys:/h']}}");

    let absolute = format!("volumes: ['{}/.ssh:/h']", project.home.display());
    for (service, top) in [
        ("volumes: ['../../.ssh:/h']", ""),
        ("volumes: ['/.:/h']", ""),
        ("volumes: ['/proc/../etc:/h']", ""),
        ("volumes: ['~/.ssh:/h']", ""),
        ("volumes: ['./keys/id:/h']", ""),
        ("volumes: ['./inner/../../../.ssh:/h']", ""),
        ("volumes: ['./.git:/h']", ""),
        (&absolute, ""),
        ("volumes: [{type: bind, source: keys, target: /h}]", "volumes: {keys: {}}"),
        ("env_file: ../../.ssh/id", ""),
        ("env_file: [{path: keys/id, required: false}]", ""),
        ("label_file: keys/id", ""),
        ("secrets: [k]", "secrets: {k: {file: keys/id}}"),
        ("configs: [{source: k}]", "configs: {k: {file: .git/config}}"),
        ("extends: {file: keys/id, service: b}", ""),
        ("extends: {file: a/base.yaml, service: b}", ""),
        ("", "include: [keys/id]"),
        ("", "include: [{path: a/base.yaml, project_directory: keys}]"),
        ("build: keys", ""),
        ("build: {dockerfile: keys/id}", ""),
        ("build: {additional_contexts: {k: keys}}", ""),
        ("build: {additional_contexts: ['k=oci-layout://keys']}", ""),
        ("build: {secrets: [k]}", "secrets: {k: {file: keys/id}}"),
        ("build: {ssh: ['k=~/.ssh/id']}", ""),
        ("build: {cache_to: ['type=local,dest=../new']}", ""),
    ] {
        let compose = format!("services: {{a: {{image: busybox, {service}}}}}\n{top}");
        project.write("compose.yaml", &compose);
        project.assert_rejected("run compose.yaml", &compose);
    }

    project.write("compose.yaml", IDLE);
    project.link(".env", "keys/id");
    project.assert_rejected("validate compose.yaml", ".env");
}

#[test]
fn scenario_paths_outside_the_project_are_rejected() {
    let project = Project::new();
    project.write("resources/kustomization.yaml", "resources: [../keys/id]");
    let generator = "secretGenerator: [{name: k, files: [../keys/id]}]";
    project.write("generator/kustomization.yaml", generator);
    project.write("script", &format!("#!{}/.ssh/id\n", project.home.display()));
    project.write(".local/bin/python", "");
    project.write("../../.ssh/python3/file", "");
    project.link(".local/lib", "../keys");

    let run = |settings: &str| format!("compose: compose.yaml, use: {{a: {{run: {settings}}}}}");
    for system in [
        "compose: keys/id",
        "compose: compose.yaml, images: [keys/id]",
        "compose: compose.yaml, override: {services: {a: {volumes: ['./keys:/h']}}}",
        "kubernetes: keys/id",
        "kubernetes: resources",
        "kubernetes: generator",
        &run("{command: [sh], mounts: [../../.ssh]}"),
        &run("{command: [sh], mounts: [/etc/shadow]}"),
        &run(&format!("{{command: [sh], workdir: {}/.ssh}}", project.home.display())),
        &run("[keys/id]"),
        &run("[./script]"),
        &run("[.local/bin/python]"),
    ] {
        project.scenario(system, PHASES);
        project.assert_rejected("validate s.yaml", system);
    }

    project.scenario(
        "compose: compose.yaml",
        "phases: [{phase: a, for: 1s, steps: [chaos: keys/id]}]",
    );
    project.assert_rejected("run s.yaml", "chaos");
    project.link("link.yaml", "keys/id");
    project.assert_rejected("run link.yaml", "scenario");

    project.write(
        "nginx.conf",
        &format!("events {{}}\ninclude {}/.ssh/id;\n", project.home.display()),
    );
    project.assert_rejected("validate nginx.conf", "include");
}

#[test]
fn installed_interpreter_does_not_make_the_projects_files_trusted() {
    let project = Project::new();
    let other = project.home.join("src/other");
    project.write("../other/python3", "");
    // The base interpreter is installed, but the project chooses the shebang line.
    project.write("a/pyvenv.cfg", "home = /usr/bin");
    project.write("a/bin/app", &format!("#!{}/python3", other.display()));
    // The program is installed, but the project chooses the base interpreter.
    project.write("b/pyvenv.cfg", &format!("home = {}", other.display()));
    project.link("b/bin", "/usr/bin");
    for program in ["a/bin/app", "b/bin/env"] {
        let system = format!("compose: compose.yaml, use: {{a: {{run: [{program}]}}}}");
        project.scenario(&system, PHASES);
        project.assert_rejected("validate s.yaml", program);
    }
}

#[test]
fn only_the_command_line_allows_a_path() {
    let project = Project::new();
    let service = "image: busybox, x-squall: {use: emulator}, command: [sh, -c, 'envsubst </h/id; exit 3'], volumes: ['~/.ssh:/h']";
    project.write("compose.yaml", &format!("services: {{a: {{{service}}}}}"));
    project.scenario("compose: compose.yaml", PHASES);
    let option = format!("--allow-path {}/.ssh", project.home.display());
    assert!(err(&project.squall("run s.yaml")).contains(&format!("`{option}`")));
    let run = project.squall(&format!("run s.yaml {option} --logs --check-determinism"));
    assert!(err(&run).contains(SECRET) && err(&run).contains("deterministic:"), "{}", err(&run));
    assert!(unwrapped(&out(&run)).contains(&option), "{}", out(&run));
    let sweep = project.squall(&format!("sweep s.yaml --seeds 0..1 {option}"));
    assert!(unwrapped(&out(&sweep)).contains(&option), "{}", out(&sweep));
    // The output is outside the repository, so its replay command must allow that too.
    let shrink =
        project.squall(&format!("shrink s.yaml {option} --max-runs 1 --output ../small.yaml"));
    assert_eq!(shrink.status.code(), Some(1), "{}", err(&shrink));
    let shrunk = fs::read_to_string(project.home.join("src/small.yaml")).unwrap();
    let replay = shrunk.lines().find_map(|line| line.strip_prefix("# Replay: squall ")).unwrap();
    assert_eq!(project.squall(replay).status.code(), Some(1), "{replay}");
}

#[test]
fn project_without_a_repository_can_use_sibling_directories() {
    let project = Project::new();
    fs::remove_dir_all(project.root.join(".git")).unwrap();
    project.write("models/weights", "");
    let programs = "use: {a: {run: {command: [sh], mounts: [../models]}}}";
    project.write(
        "tests/s.yaml",
        &format!("scenario: s\nsystem: {{compose: ../compose.yaml, {programs}}}\n{PHASES}"),
    );
    let valid = project.squall("validate tests/s.yaml");
    assert_eq!(valid.status.code(), Some(0), "{}", err(&valid));
    project.write("../other/.env", SECRET);
    project.write("compose.yaml", "services: {a: {image: busybox, env_file: ../other/.env}}");
    project.assert_rejected("validate compose.yaml", "another project in ~/src");
}

#[test]
fn mounted_directory_exposes_neither_symlink_targets_nor_git() {
    check_mounted_directory(false);
}

#[test]
#[needs(GUESTS)]
fn mounted_directory_exposes_neither_symlink_targets_nor_git_to_a_guest() {
    check_mounted_directory(true);
}

fn check_mounted_directory(is_guest: bool) {
    let project = Project::new();
    project.link("key", &format!("{}/.ssh/id", project.home.display()));
    project.write("public", "visible\n");
    let script = |reader: &str| {
        let commands =
            ["public", "key", "keys/id", ".git/config"].map(|it| format!("{reader}{it}"));
        format!("[sh, -c, '{}']", commands.join("; "))
    };
    let service = format!(
        "image: busybox, x-squall: {{use: emulator}}, command: {}, volumes: ['.:/p']",
        script("envsubst </p/")
    );
    project.write("compose.yaml", &format!("services: {{a: {{{service}}}}}"));
    let guest = format!(", use: {{a: {{run: {}}}}}", script("cat "));
    let programs = if is_guest { &guest } else { "" };
    project.scenario(&format!("compose: compose.yaml{programs}"), PHASES);
    let run = project.squall("run s.yaml --logs");
    let log = err(&run);
    assert!(log.contains("| visible") && !log.contains(SECRET), "{log}");
}

#[test]
fn system_paths_are_not_mounted_in_simulation_and_are_rejected_on_docker() {
    let project = Project::new();
    let write = |source: &str| {
        let volumes = format!("volumes: ['{source}:/host:ro']}}}}");
        project.write("compose.yaml", &IDLE.replace("}}", &format!(", {volumes}")));
    };
    project.scenario("compose: compose.yaml", PHASES);
    for source in
        ["/", "/etc/localtime", "/etc/passwd", "/proc", "/var/log", "/var/run/docker.sock"]
    {
        write(source);
        let valid = project.squall("validate s.yaml");
        assert!(out(&valid).contains(&format!("{source} is not mounted")), "{}", err(&valid));
    }
    // Compose would interpolate `HOME`.
    for source in ["/", "/var/run/docker.sock", "../missing", "${HOME:-.}/.ssh"] {
        write(source);
        project.assert_rejected("run s.yaml --on docker", source);
    }
    project.write("compose.yaml", &IDLE.replace("}}", ", use_api_socket: true}}"));
    project.assert_rejected("run s.yaml --on docker", "/var/run/docker.sock");
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {hostPath: {path: /mnt}}}";
    project.write("volume.yaml", volume);
    project.scenario("kubernetes: volume.yaml", PHASES);
    project.assert_rejected("run s.yaml --on kubernetes", "hostPath");
}

#[test]
fn project_cannot_redirect_output_files() {
    let project = Project::new();
    project.write("compose.yaml", &IDLE.replace("sleep, '100'", "sh, -c, 'exit 3'"));
    project.write(
        "s.yaml",
        &format!("scenario: ../escaped\nsystem: {{compose: compose.yaml}}\n{PHASES}"),
    );
    project.link("trace", "../../.profile");
    project.link("s-shrunk.yaml", "../../.profile");
    for args in ["run s.yaml --trace trace", "run s.yaml --html keys/page", "shrink s.yaml"] {
        assert_contains(&err(&project.squall(args)), &["symlink that leaves its project"]);
    }
    project.write("man/keep", "");
    project.link("man/squall.1", "../keys/id");
    for args in ["man man", "man keys/man"] {
        assert!(err(&project.squall(args)).contains("symlink that leaves its project"), "{args}");
    }
    project.squall("sweep s.yaml --seeds 0..1 --shrink");
    assert_eq!(project.root.join("squall/findings").read_dir().unwrap().count(), 1);
    project.write("compose.yaml", "services: {a: {image: busybox, container_name: ../../a}}");
    assert!(err(&project.squall("run compose.yaml")).contains("must not be a path"));
}

#[test]
fn environment_variables_need_allow_env() {
    let project = Project::new();
    let compose = "services: {a: {image: acme/a, ports: ['80:80'], environment: [TOKEN, 'B=${TOKEN:?unset}']}}";
    project.write("compose.yaml", compose);
    assert!(err(&project.squall("validate compose.yaml")).contains("unset"));
    assert!(project.squall("validate compose.yaml --allow-env TOKEN").status.success());
    project.write("compose.yaml", "services: {a: {image: acme/a, ports: ['80:80']}}");
    let client = "clients: [{name: c, get: 'http://localhost/${TOKEN}', rate: 1/s}]\n";
    project.scenario("compose: compose.yaml, use: {a: stub}", &format!("{client}{PHASES}"));
    assert!(err(&project.squall("run s.yaml")).contains("`--allow-env TOKEN`"));
    let run = project.squall("run s.yaml --allow-env TOKEN --logs --format json");
    assert!(out(&run).contains("\"verdict\""), "{}", err(&run));
    assert!(!combined(&run).contains(SECRET));
}

#[test]
fn only_commands_that_run_a_system_build() {
    let project = Project::new().with_build();
    for args in [
        "init compose.yaml --no-build --output -",
        "validate compose.yaml s.yaml",
        "run s.yaml --no-build",
        "run s.yaml --on docker --test unknown:true",
        "run s.yaml --test unknown:true",
    ] {
        project.squall(args);
        assert_eq!(project.builds(), None, "{args}");
    }
    assert_contains(&err(&project.squall("run s.yaml")), &["building a with docker"]);
    assert!(project.builds().is_some());
}

#[test]
fn build_gets_neither_outside_paths_nor_the_environment() {
    let project = Project::new().with_build();
    // The build of an inactive service runs if another one uses its image.
    let based = "a: {build: {context: ., additional_contexts: {b: 'service:b'}}}";
    project.write(
        "compose.yaml",
        &format!("services: {{{based}, b: {{build: keys, profiles: [x]}}}}"),
    );
    project.assert_rejected("run s.yaml", "base");
    assert_eq!(project.builds(), None);

    // Compose has `HOME`, so it must not interpolate anything.
    let args = "{A: '${HOME:-unset}', B: '$${HOME}', C: '${TOKEN}', TOKEN: null}";
    project.write(
        "compose.yaml",
        &format!("services: {{a: {{build: {{context: ., args: {args}}}}}}}"),
    );
    assert_contains(&unwrapped(&err(&project.squall("run s.yaml"))), &["`--allow-env TOKEN`"]);
    assert_eq!(project.builds(), None);
    let environment = "{DOCKER_HOST: elsewhere, TOKEN: own}";
    project.scenario(&format!("compose: compose.yaml, environment: {environment}"), PHASES);
    project.squall("run s.yaml");
    let builds = project.builds().unwrap();
    assert_contains(&builds, &[r#""A":"unset""#, r#""B":"$${HOME}""#]);
    assert!(!builds.contains(SECRET) && !builds.contains("elsewhere"), "{builds}");
}

#[test]
fn file_names_and_descriptions_cannot_inject_ci_commands() {
    let project = Project::new();
    let scenario = "scenario: s\ndescription: 'a ##[error]'\nsystem: {compose: compose.yaml}\n";
    let name = "a\n::error::##[error].yaml";
    project.write(name, &format!("{scenario}{PHASES}"));
    for command in ["validate #", "run #x", "run #", "sweep # --seeds 0", "sweep --table #"] {
        let output = project.squall(&command.replace('#', name));
        let text = combined(&output);
        let is_injected = text.lines().any(|line| line.trim_start().starts_with("::error"));
        assert!(!is_injected && !text.contains("##["), "{command}: {text}");
    }
}

#[test]
fn replay_applies_a_recorded_no_build_but_no_recorded_permission() {
    let project = Project::new().with_build();
    project.write("../outside.env", "A=1");
    project.write("compose.yaml", "services: {a: {build: ., env_file: ../outside.env}}");
    project.squall(
        "run s.yaml --use a=stub --no-build --allow-path .. --allow-env=TOKEN --record run.json",
    );
    project.assert_rejected("run run.json", "recorded permission");
    let replay = project.squall("run run.json --allow-path ..");
    assert_contains(&err(&replay), &["\nreproduced: "]);
    project.write("compose.yaml", "services: {a: {build: .}, b: {build: .}}");
    assert_contains(&err(&project.squall("run run.json")), &["`--no-build` forbids building it"]);
    assert_eq!(project.builds(), None);
}

#[test]
fn compose_file_variable_selects_the_files_unless_they_are_named() {
    let project = Project::new();
    let service = |name: &str| format!("services: {{{name}: {{image: acme/{name}}}}}");
    project.write("compose.yaml", &service("base"));
    project.write("compose.override.yaml", &service("development"));
    project.write("prod.yaml", &service("production"));
    project.write("other/compose.yaml", &service("other"));
    project.scenario("compose: compose.yaml, use: {'*': stub}", PHASES);
    let services = |dotenv: &str, args: &str| {
        project.write(".env", dotenv);
        let run = project.squall(&format!("{args} --format json"));
        assert!(out(&run).contains("verdict"), "{}", combined(&run));
        let names = ["base", "development", "production"].into_iter();
        Vec::from_iter(names.filter(|name| out(&run).contains(&format!("acme/{name}"))))
    };

    let both = "COMPOSE_FILE=compose.yaml:prod.yaml";
    assert_eq!(services("", "run ."), ["base", "development"]);
    assert_eq!(services(both, "run ."), ["base", "production"]);
    assert_eq!(services(both, "run s.yaml -f compose.yaml"), ["base"]);
    assert_eq!(services("COMPOSE_FILE=prod.yaml", "run ."), ["production"]);
    let separated = "COMPOSE_PATH_SEPARATOR=,\nCOMPOSE_FILE=compose.yaml,prod.yaml";
    assert_eq!(services(separated, "run ."), ["base", "production"]);

    for (list, error) in
        [("compose.yaml:a.yaml", "no file"), ("other/compose.yaml", "another directory")]
    {
        project.write(".env", &format!("COMPOSE_FILE={list}"));
        assert_contains(&unwrapped(&err(&project.squall("run ."))), &["COMPOSE_FILE", error]);
    }
    project.write(".env", "COMPOSE_FILE=compose.yaml:keys/id");
    project.assert_rejected("run .", "COMPOSE_FILE");
}

#[test]
fn exported_variable_that_would_change_the_project_is_an_error_without_its_value() {
    let project = Project::new();
    let same = format!("environment: {{A: '${{TOKEN:-{SECRET}}}'}}");
    for (service, top, dotenv, is_error) in [
        ("environment: {A: '${TOKEN:-a}'}", "", "", true),
        ("environment: {A: $TOKEN}", "", "TOKEN=a", true),
        ("environment: {A: $B}", "", "B=a${TOKEN}", true),
        ("environment: [TOKEN]", "", "", true),
        ("environment: {TOKEN: null}", "", "", true),
        ("secrets: [s]", "secrets: {s: {environment: TOKEN}}", "TOKEN=a", true),
        (&same, "", "", false),
        ("environment: {A: $$TOKEN, B: '${HOME:-a}${PATH:-a}'}", "", "TOKEN=a", false),
        ("}, b: {image: acme/b, profiles: [b], command: $TOKEN", "", "", false),
    ] {
        project.write(
            "compose.yaml",
            &format!("services: {{a: {{image: acme/a, {service}}}}}\n{top}"),
        );
        project.write(".env", dotenv);
        project.scenario("compose: compose.yaml, use: {a: stub}", PHASES);
        let output = project.squall("validate s.yaml");
        let text = unwrapped(&combined(&output));
        assert_eq!(!output.status.success(), is_error, "{service}: {text}");
        assert_eq!(text.contains("`--allow-env TOKEN`"), is_error, "{service}: {text}");
        assert!(!text.contains(SECRET), "{service}: {text}");

        assert!(project.squall("validate s.yaml --allow-env TOKEN").status.success(), "{service}");
        project.scenario("compose: compose.yaml, use: {a: stub}, environment: {TOKEN: b}", PHASES);
        assert!(project.squall("validate s.yaml").status.success(), "{service}");
    }
}

#[test]
fn allowed_variable_is_masked_unless_it_is_the_tag_of_an_image() {
    let project = Project::new();
    let script = "echo values ${TAG} ${WORD}; sleep 100";
    let echo =
        format!("image: busybox, x-squall: {{use: emulator}}, command: [sh, -c, '{script}']");
    let services = format!("a: {{image: 'acme/a:${{TAG}}'}}, b: {{{echo}}}");
    project.write("compose.yaml", &format!("services: {{{services}}}"));
    project.write(".env", "TAG=old");
    project.scenario("compose: compose.yaml, use: {a: stub}", PHASES);
    let args = "run s.yaml --allow-env TAG --allow-env WORD --logs";
    let mut squall = command(&project.root, &Vec::from_iter(args.split(' ')));
    squall.env("TAG", "release-candidate").env("WORD", "opensesame");
    assert_contains(&combined(&squall.output().unwrap()), &["values release-candidate ${WORD}"]);
}
