//! Tries each selecting option with each command, and with the library.
//!
//! A valid value must work. An invalid one must be rejected, which shows that the option is not ignored.

use std::path::{Path, PathBuf};

use squall::{Failure, Test};
use squall_record::Selection;

use crate::common::{NGINX, combined, nginx_directory, read, squall_line, unwrapped, write};

const SCENARIO: &str = "scenario: web
system: {compose: docker-compose.yml, use: {web: emulator}}
experiments: default
clients: [{name: user, get: 'http://localhost:8080/', rate: 1/s}]
variants: {other: {description: Another one.}}
";

/// The commands, each with the status that it has on this project.
const COMMANDS: [(&str, &[i32]); 8] = [
    ("run s.yaml", &[0, 2]),
    ("sweep s.yaml --seeds 0..1", &[0, 2]),
    ("shrink s.yaml", &[0, 2]),
    ("why s.yaml --trace-request 0", &[0, 2]),
    ("inspect s.yaml --pcap run.pcap", &[0, 2]),
    ("init s.yaml --expand --output -", &[0]),
    ("compare --configs nginx.conf new.conf s.yaml --seeds 0..11", &[0]),
    ("validate s.yaml", &[0]),
];

const NEED_DISCOVERY: &[(&str, &str)] = &[("validate", "depend on a discovery run")];

struct Row {
    valid: &'static str,
    /// An invalid value, and a part of its error.
    invalid: Option<(&'static str, &'static str)>,
    /// The commands that reject the valid value, each with a part of the reason.
    rejected: &'static [(&'static str, &'static str)],
    /// Creates a test with the valid or the invalid value. A scenario key replaces the options that have one.
    library: Option<fn(&Path, bool) -> Test>,
}

fn rows() -> [Row; 13] {
    // A new option needs a row.
    let Selection {
        variant: _,
        implementations: _,
        explore: _,
        from: _,
        experiments: _,
        setup: _,
        test: _,
        requests: _,
        files: _,
        profiles: _,
        branch: _,
        shift_steps: _,
        call_fault: _,
    } = Selection::default();
    let row = |valid, invalid, part| Row {
        valid,
        invalid: Some((invalid, part)),
        rejected: &[],
        library: None,
    };
    let flag = |valid, rejected| Row { valid, invalid: None, rejected, library: None };

    [
        Row {
            library: Some(|project, is_valid| {
                Test::from_variant(project.join("s.yaml"), if is_valid { "other" } else { "nope" })
            }),
            ..row("--variant other", "--variant nope", "no variant `nope`")
        },
        Row {
            library: Some(|project, is_valid| {
                let name = if is_valid { "web" } else { "nope" };
                test(project).use_implementation(name, "emulator").clone()
            }),
            ..row("--use web=emulator", "--use nope=emulator", "nope")
        },
        Row {
            library: Some(|project, is_valid| {
                let old = project.join("old").display().to_string();
                test(project).upgrade_from(if is_valid { &old } else { "nope" }).clone()
            }),
            ..row("--from old", "--from nope", "the version `nope`")
        },
        Row {
            library: Some(|project, is_valid| {
                test(project).experiment(if is_valid { "kill web" } else { "nope" }).clone()
            }),
            rejected: NEED_DISCOVERY,
            ..row("--experiment 'kill web'", "--experiment nope", "no experiment `nope`")
        },
        Row {
            library: Some(|project, is_valid| {
                test(project)
                    .request(if is_valid { "curl localhost:8080/" } else { "nope" })
                    .clone()
            }),
            ..row("--request 'curl localhost:8080/'", "--request nope", "expected a curl command")
        },
        Row {
            library: Some(|project, is_valid| {
                let setup =
                    format!("setup: [{{service: {}, command: 'true'}}], use:", web(is_valid));
                edited(project, "use:", &setup)
            }),
            ..row("--setup 'web: true'", "--setup 'nope: true'", "nope")
        },
        Row {
            library: Some(|project, is_valid| {
                let key = format!("workload: {{service: {}, command: 'true'}}", web(is_valid));
                edited(project, "clients:", &format!("{key}\nclients:"))
            }),
            ..row("--test 'web: true'", "--test 'nope: true'", "nope")
        },
        Row {
            library: Some(|project, is_valid| {
                let file = if is_valid { "more.yml" } else { "nope.yml" };
                edited(project, "docker-compose.yml", &format!("[docker-compose.yml, {file}]"))
            }),
            ..row("-f more.yml", "-f nope.yml", "nope.yml")
        },
        Row {
            library: Some(|project, is_valid| {
                let profile = if is_valid { "extra" } else { "broken" };
                edited(project, ".yml,", &format!(".yml, profiles: [{profile}],"))
            }),
            ..row("--profile extra", "--profile broken", "nope")
        },
        Row {
            rejected: NEED_DISCOVERY,
            ..row(
                "--call-fault 'response-lost web web GET /'",
                "--call-fault 'response-lost nope web GET /'",
                "nope",
            )
        },
        flag(
            "--explore",
            &[("compare", "needs the same faults on both sides"), ("validate", "does not accept")],
        ),
        flag("--branch 1s:3", &[("shrink", "cannot be saved"), ("init", "cannot be saved")]),
        flag("--shift-steps", &[]),
    ]
}

fn web(is_valid: bool) -> &'static str {
    if is_valid { "web" } else { "nope" }
}

fn test(project: &Path) -> Test {
    Test::from_file(project.join("s.yaml"))
}

fn edited(project: &Path, from: &str, to: &str) -> Test {
    write(project, "edited.yaml", &SCENARIO.replace(from, to));
    Test::from_file(project.join("edited.yaml"))
}

fn project(name: &str) -> PathBuf {
    let project = nginx_directory(
        &format!("options-{name}"),
        &[
            ("s.yaml", SCENARIO),
            ("more.yml", "services: {web: {environment: {MORE: '1'}}}"),
            ("new.conf", &NGINX.replace("hello", "hi")),
            ("old/nginx.conf", &NGINX.replace("hello", "old")),
        ],
    );
    let compose = read(&project, "docker-compose.yml");
    write(&project, "old/docker-compose.yml", &compose);
    let others = "  extra: {image: nginx, x-squall: {use: skipped}, profiles: [extra]}
  broken: {image: nginx, x-squall: {use: nope}, profiles: [broken]}\n";
    write(&project, "docker-compose.yml", &(compose + others));
    project
}

fn run(project: &Path, command: &str, option: &str) -> (i32, String) {
    let output = squall_line(project, &format!("{command} {option}"));
    (output.status.code().unwrap(), unwrapped(&combined(&output)))
}

#[test]
fn each_option_works_with_each_command_or_is_rejected_with_its_reason() {
    let project = project("commands");
    let mut errors = Vec::new();
    for Row { valid, invalid, rejected, .. } in rows() {
        for (command, statuses) in COMMANDS {
            let rejection = rejected.iter().find(|(name, _)| command.starts_with(name));
            let cases = match rejection {
                Some((_, reason)) => vec![(valid, Some(*reason))],
                None => [(valid, None)]
                    .into_iter()
                    .chain(invalid.map(|it| (it.0, Some(it.1))))
                    .collect(),
            };
            for (option, error) in cases {
                let (status, text) = run(&project, command, option);
                let is_right = match error {
                    Some(part) => status == 254 && text.contains(part),
                    None => statuses.contains(&status),
                };
                if !is_right {
                    errors.push(format!("{command} {option}: status {status}: {text:.300}"));
                }
            }
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn each_option_that_the_library_has_works_or_is_rejected() {
    let project = project("library");
    for Row { valid, invalid, library, .. } in rows() {
        let (Some(library), Some((_, part))) = (library, invalid) else { continue };
        library(&project, true).try_run().unwrap_or_else(|failure| panic!("{valid}: {failure}"));
        match library(&project, false).try_run() {
            Err(Failure::Input(errors)) if errors.to_string().contains(part) => {}
            other => panic!("{valid}: {:?}", other.map(|it| it.summary.verdict)),
        }
    }
}
