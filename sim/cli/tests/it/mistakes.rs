//! Ordinary mistakes in scenario files and on the command line, and the source excerpts in errors.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{NGINX, assert_contains, combined, directory, read, squall, unwrapped, write};

/// The parts of a valid scenario, and the text before each.
const PARTS: [(&str, &str, &str); 7] = [
    ("", "", "scenario: shop"),
    ("system", "system:\n  ", "compose: docker-compose.yml"),
    ("client", "clients:\n  - ", "name: load\nget: http://localhost:8080/\nrate: 5/s"),
    ("phase", "phases:\n  - ", "phase: one\nfor: 3s"),
    ("step", "    steps:\n      - ", "{at: 1s, kill: api-1}"),
    ("expect", "    expect:\n      ", "requests: '>= 1'"),
    ("top", "", ""),
];

/// Returns a scenario in which `input` replaces a part, or follows it if the name ends with `+`.
fn scenario(part: &str, input: &str) -> String {
    let parts = PARTS.map(|(name, prefix, default)| {
        let text = match part.strip_prefix(name).filter(|_| !name.is_empty()) {
            Some("") => input.to_owned(),
            Some("+") => format!("{default}\n{input}"),
            _ => default.to_owned(),
        };
        let indent = " ".repeat(prefix.lines().last().map_or(0, str::len));
        format!("{prefix}{}\n", text.replace('\n', &format!("\n{indent}")))
    });
    parts.concat()
}

/// Creates a copy of the tutorial's project with a valid scenario, `s.yaml`.
fn project(name: &str) -> PathBuf {
    let project = directory(name);
    let tutorial = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/tutorials/failover");
    for file in ["docker-compose.yml", "nginx.conf"] {
        fs::copy(tutorial.join(file), project.join(file)).unwrap();
    }
    fs::create_dir(project.join(".git")).unwrap();
    write(&project, "s.yaml", &scenario("", ""));
    project
}

/// Runs a command line without quotes. Returns the exit status, and stderr followed by stdout.
fn run(project: &Path, line: &str) -> (i32, String) {
    let output = squall(project, &Vec::from_iter(line.split_whitespace()));
    (output.status.code().unwrap(), combined(&output))
}

/// Returns the text above the first carets.
fn underlined(output: &str) -> Option<String> {
    let lines = Vec::from_iter(output.lines());
    let pair = lines.windows(2).find(|pair| pair[1].contains('|') && pair[1].ends_with('^'))?;
    let columns = pair[0].chars().zip(pair[1].chars());
    Some(columns.filter(|(_, mark)| *mark == '^').map(|(char, _)| char).collect())
}

/// Runs a row of `mistakes.txt`, and returns a description of the result if it is wrong. `file` is
/// the name for its scenario.
fn check_row(project: &Path, file: &str, row: &str) -> Option<String> {
    let columns = Vec::from_iter(row.split(" => "));
    let (part, input) = columns[0].split_once(' ').unwrap();
    let input = input.replace("\\n", "\n").replace("\\t", "\t");
    let (status, output) = if part == "squall" {
        run(project, &input)
    } else {
        let text = if part == "file" { input } else { scenario(part, &input) };
        write(project, file, &text);
        run(project, &format!("validate {file}"))
    };
    let (expected_status, text) =
        columns[1].strip_prefix("ok").map_or((254, columns[1]), |text| (0, text));
    let has_carets = columns.get(2).is_none_or(|text| underlined(&output).as_deref() == Some(text));
    let is_expected =
        status == expected_status && unwrapped(&output).contains(text.trim()) && has_carets;
    (!is_expected).then(|| format!("{row}\nexit status {status}\n{output}"))
}

#[test]
fn each_mistake_is_accepted_or_explained() {
    const THREADS: usize = 4;
    let project = &project("mistakes");
    run(project, "run s.yaml --record run.json");
    for file in ["prod.yml", "app/a.prod.yml", "app/deploy/docker-compose.yml"] {
        write(project, file, "services: {}\n");
    }
    write(project, "sub/named.yaml", &scenario("", "").replace("shop", "api-dies"));
    let rows = include_str!("mistakes.txt").lines();
    let rows = rows.filter(|row| !row.is_empty() && !row.starts_with('#'));
    std::thread::scope(|scope| {
        for index in 0..THREADS {
            let rows = rows.clone().skip(index).step_by(THREADS);
            // The file is hidden, so that the directory still selects `s.yaml`.
            let file = format!(".m{index}.yaml");
            scope.spawn(move || {
                let failures =
                    Vec::from_iter(rows.filter_map(|row| check_row(project, &file, row)));
                assert!(failures.is_empty(), "{}", failures.join("\n"));
            });
        }
    });
}

#[test]
fn shorthands_select_the_intended_links_and_bounds() {
    let project = project("shorthands");
    let text =
        scenario("step", "partition: [api-1, db]").replace("requests: '>= 1'", "success: 1%");
    let slow =
        "  - {phase: slow, for: 2s, steps: [latency: 100ms], expect: {latency: {p95: 100ms}}}\n";
    let text = text.replace("rate: 5/s", "rate: 5/s\n    timeout: 5s") + slow;
    write(&project, "s.yaml", &text);
    let (status, output) = run(&project, "run s.yaml --verbose");
    assert_eq!(status, 1, "{output}");
    let parts = ["api-1 and db", "PASS success", ">= 1%", "FAIL latency p95", "<= 100ms"];
    assert_contains(&unwrapped(&output), &parts);
}

#[test]
fn compose_files_and_profiles_select_the_system_and_are_replayed() {
    let project = directory("selection");
    let web =
        "{image: nginx, x-squall: {use: emulator}, volumes: ['./nginx.conf:/etc/nginx/nginx.conf']";
    write(&project, "nginx.conf", NGINX);
    let compose = format!("services:\n  web: {web}}}\n  extra: {web}, profiles: [ci]}}\n");
    write(&project, "compose.yaml", &compose);
    write(&project, "compose.override.yaml", &format!("services:\n  dev: {web}}}\n"));
    write(&project, "prod.yml", "services:\n  web: {ports: ['8080:80']}\n");
    let logs = |line: &str| {
        let (status, output) = run(&project, line);
        assert_ne!(status, 254, "{line}: {output}");
        ["web", "extra", "dev"].map(|name| output.contains(&format!("selection-{name}-1 |")))
    };
    assert_eq!(logs("run --logs compose.yaml"), [true, false, true]);
    assert_eq!(logs("run --logs dev"), [false, false, true]);
    assert_eq!(logs("--profile ci -f compose.yaml run --logs"), [true, true, false]);

    let text = scenario("step", "stop: extra").replace("docker-compose.yml", "compose.yaml");
    write(&project, "s.yaml", &text.replace("'>= 1'", "0"));
    let options = "s.yaml -f prod.yml --profile ci";
    for command in ["run --record run.json", "run --seeds 1 --output sweep.jsonl"] {
        let (status, output) = run(&project, &format!("{command} {options}"));
        assert_eq!(status, 1, "{output}");
        assert!(unwrapped(&output).contains(&format!("squall run {options} --seed 1")), "{output}");
    }
    for command in ["run --logs run.json", "run sweep.jsonl --seed 1"] {
        let (_, output) = run(&project, command);
        assert!(output.contains("\nreproduced: failed"), "{output}");
    }
    assert_eq!(run(&project, "why run.json").0, 0);
    for record in ["run.json", "sweep.jsonl --seed 1"] {
        let (status, output) = run(&project, &format!("shrink {record} --max-runs 0 --force"));
        assert_eq!(status, 1, "{output}");
        assert!(output.starts_with("replaying: ") && !output.contains("differs"), "{output}");
        let header = format!("squall shrink {options} --seed 1");
        assert_contains(&read(&project, "s-shrunk.yaml"), &[&header]);
    }
    assert_contains(&run(&project, "run .").1, &["note: using ./s.yaml"]);
    write(&project, "nginx.conf", &NGINX.replace("hello", "changed"));
    for line in ["why run.json", "why run.json --causality"] {
        let (status, output) = run(&project, line);
        assert_eq!(status, 3, "{output}");
        assert!(output.contains("not reproduced: ") && output.contains("nginx.conf"), "{output}");
    }
    assert_contains(
        &run(&project, "shrink run.json --max-runs 0 --force").1,
        &["differs", "nginx.conf"],
    );
}

#[test]
fn excerpts_mark_the_offending_text_and_contain_no_secrets() {
    let project = project("excerpts");
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec:\n  containers: [{name: a, imag: b}]\n";
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata: {a: hunter2x, b: [c]}\n";
    write(&project, ".env", "DB_PASSWORD=hunter2x\n");
    for (file, text, line, carets) in [
        ("c.yml", "services:\n  a: {image: b, prots: [80]}\n", 2, Some("prots")),
        ("c.yml", "services:\n  a: {image: b} # \u{1b}]0;x\u{7}\n", 2, Some("\u{fffd}")),
        ("c.yml", "services:\n  a: {command: x hunter2x, imag: b}\n", 2, Some("imag")),
        ("c.yml", "services:\n  a: {environment: {TOKEN: hunter3x, A: [}}\n", 2, None),
        ("k.yaml", pod, 5, Some("imag")),
        ("k.yaml", secret, 4, None),
        ("n.conf", &NGINX.replace("listen", "lisen"), 4, Some("lisen")),
    ] {
        write(&project, file, text);
        let (status, output) = run(&project, &format!("validate {file}"));
        assert_eq!(status, 254, "{output}");
        assert!(output.starts_with(&format!("error: {file}:{line}: ")), "{output}");
        assert!(carets.is_none() || underlined(&output).as_deref() == carets, "{output}");
        assert!(!output.contains("hunter") && !output.contains(['\u{1b}', '\u{7}']), "{output}");
    }

    write(&project, ".env", "A=1\nB='hunter2x\n");
    let (_, output) = run(&project, "validate s.yaml");
    assert!(output.contains(".env:2: ") && !output.contains("hunter"), "{output}");

    let outside = directory("excerpts-outside").join("private.conf");
    fs::write(&outside, "hunter2x;\n").unwrap();
    write(&project, "n.conf", &format!("events {{}}\ninclude \"{}\";\n", outside.display()));
    let (_, output) = run(&project, "validate n.conf");
    assert!(output.contains("private.conf:1: ") && !output.contains("hunter"), "{output}");
}
