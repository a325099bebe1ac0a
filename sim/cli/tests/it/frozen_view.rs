//! Tests that runs see neither Squall's output nor later changes to the project.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use crate::common::{combined, command, directory, run, squall, write};
use crate::images::save;

const SERVICE: &str = "{image: 'acme/web:1', entrypoint: [sh, -c, 'ls -lAR /app; cat /app/src/a /b; sleep 9'], \
    healthcheck: {disable: true}, volumes: ['.:/app', './b:/b']}";

/// The requests fail, so that there is a failure to replay and to shrink.
const SCENARIO: &str = "scenario: s
system: {compose: compose.yaml, images: [../web.tar]}
clients: [{name: load, get: 'http://one:8000/', rate: 1/s}]
phases: [{phase: a, for: 2s, steps: [{at: 1s, kill: one}], expect: {success: 100%}}]
";

/// Creates a project whose services list it. Two services share a copy of the directory, whereas
/// one gets an overlay.
fn project(name: &str, services: &[&str]) -> PathBuf {
    let root = directory(name);
    save(&root.join("web.tar"));
    let project = root.join("shop");
    let services = services.iter().map(|name| format!("  {name}: {SERVICE}\n"));
    let compose = format!("services:\n{}", String::from_iter(services));
    for (path, text) in [
        ("compose.yaml", &*compose),
        ("s.yaml", SCENARIO),
        ("b", "original b\n"),
        ("src/a", "original a\n"),
        ("src/author.py", "# Written by: Alice\n"),
        ("src/.git/config", ""),
        ("../.git/HEAD", ""),
    ] {
        write(&project, path, text);
    }
    project
}

fn check_outputs_are_hidden(project: &Path) {
    let mut first = command(project, &["run", "s.yaml", "--record=run.json", "--format=json"]);
    first.stdout(File::create(project.join("summary.json")).unwrap());
    assert_eq!(first.status().unwrap().code(), Some(1));
    let reports = "--html src/r.html --junit r.xml --markdown r.md --perfetto r.perfetto";
    run(project, &format!("run s.yaml --trace src/trace --check-determinism {reports}"), 1);
    run(project, "why run.json --svg why.svg", 0);
    run(project, "sweep s.yaml --seeds 1 --output src/sweep.jsonl", 1);
    run(project, "init s.yaml --seed 1 --output seed.yaml", 0);
    let shrunk = run(project, "shrink s.yaml --max-runs 0", 1);
    let printed = shrunk.lines().find_map(|line| line.strip_prefix("  replay: squall ")).unwrap();
    assert!(run(project, printed, 1).contains("reproduced: trace "));
    let replay = run(project, "run run.json --logs", 1);
    assert!(replay.contains("\nreproduced: ") && !replay.contains("warning"), "{replay}");
    assert!(replay.contains("author.py") && !replay.contains(".git"), "{replay}");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn outputs_are_hidden_and_a_replay_names_other_files() {
    let project = project("view-overlay", &["one"]);
    check_outputs_are_hidden(&project);
    write(&project, "src/__init__.py", "");
    fs::create_dir(project.join("data")).unwrap();
    write(&project, "src/a", "another a\n");
    let text = run(&project, "run run.json", 3);
    let names = "  directory data is new\n  file src/__init__.py is new\n  file src/a changed\n";
    assert!(text.contains(names), "{text}");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn test_command_that_lists_the_project_replays_and_shrinks() {
    let project = project("view-test", &["one"]);
    write(
        &project,
        "s.yaml",
        "scenario: s\nsystem: {compose: compose.yaml, images: [../web.tar]}\n",
    );
    let test = "one: sh -c 'ls -lAR /app; exit 1'";
    let first = squall(&project, &["run", ".", "--test", test, "--record", "run.json"]);
    assert_eq!(first.status.code(), Some(1), "{}", combined(&first));
    assert!(run(&project, "run run.json", 1).contains("\nreproduced: "));
    let shrunk = combined(&squall(&project, &["shrink", ".", "--test", test, "--max-runs", "0"]));
    let printed = shrunk.lines().find_map(|line| line.strip_prefix("  replay: squall "));
    assert!(run(&project, printed.expect(&shrunk), 1).contains("reproduced: trace "));
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn outputs_are_hidden_next_to_dependencies_and_in_shared_mounts() {
    for services in [&["one"][..], &["one", "two"]] {
        let project = project("view-live", services);
        fs::create_dir(project.join("node_modules")).unwrap();
        write(&project, "node_modules/left-pad", "");
        let args = ["run", "s.yaml", "--record=run.json", "--junit=src/r.xml"];
        let log = File::create(project.join("src/log")).unwrap();
        assert_eq!(command(&project, &args).stdout(log).status().unwrap().code(), Some(1));
        let replay = run(&project, "run run.json --logs", 1);
        assert!(replay.contains("\nreproduced: ") && replay.contains("left-pad"), "{replay}");
        write(&project, "src/log", "the user's data");
        assert!(run(&project, "run run.json", 3).contains("file src/log is new"));
    }
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn edits_during_a_sweep_do_not_affect_it() {
    let project = project("view-sweep", &["one"]);
    let args =
        ["sweep", "s.yaml", "--seeds=0..4", "--jobs=1", "--replay-sample=100%", "--format=json"];
    let mut sweep = command(&project, &args).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(sweep.stdout.take().unwrap()).lines();
    lines.next().unwrap().unwrap();
    write(&project, "b", "another b\n");
    fs::remove_file(project.join("src/a")).unwrap();
    write(&project, "new", "");
    // The first run is repeated after all others.
    let summary: serde_json::Value = serde_json::from_str(&lines.last().unwrap().unwrap()).unwrap();
    sweep.wait().unwrap();
    assert_eq!(summary["summary"]["replays"], serde_json::json!({"runs": 4, "diverged": []}));
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn containers_share_their_changes_to_dependencies_until_a_power_loss() {
    let project = project("view-shared", &[]);
    write(&project, "node_modules/large", "");
    write(&project, "node_modules/old", "original\n");
    let service = |name: &str, script: &str| {
        format!(
            "  {name}: {{image: 'acme/web:1', entrypoint: [sh, -c, 'cd /app; {script}; sleep 99'], \
             user: root, healthcheck: {{disable: true}}, volumes: ['.:/app']}}\n"
        )
    };
    let writer = "[ -e done ] || { sleep 2; echo edited >node_modules/old; rm node_modules/large; \
                  mv src lib; touch done; sync; sleep 2; echo unsynced >node_modules/new; }";
    let reader = "while :; do echo sees $(cat node_modules/old) $(ls node_modules) $(ls -d src lib 2>&-); \
                  sleep 1; done";
    let compose = format!("services:\n{}{}", service("one", writer), service("two", reader));
    write(&project, "compose.yaml", &compose.replace('$', "$$"));
    let scenario = "scenario: s
system: {compose: compose.yaml, images: [../web.tar], discard_unsynced: all}
recovery: {quiet: 2s}
phases: [{phase: a, for: 11s, steps: [{at: 7s, power_off: [one, two], for: 1s}]}]";
    write(&project, "s.yaml", scenario);

    let text = run(&project, "run s.yaml --logs --check-determinism", 0);
    let mut seen = Vec::from_iter(text.lines().filter_map(|it| Some(it.split_once("sees ")?.1)));
    seen.dedup();
    assert_eq!(
        seen,
        ["original large old src", "edited old lib", "edited new old lib", "edited old lib"],
        "{text}"
    );
    assert_eq!(fs::read_to_string(project.join("node_modules/old")).unwrap(), "original\n");

    write(&project, "node_modules/unchanged", "");
    write(&project, "s.yaml", &scenario.replace("all}", "all, start: warm}"));
    let text = run(&project, "run s.yaml --logs", 0);
    let last = text.lines().rfind(|line| line.contains("sees "));
    assert!(last.is_some_and(|line| line.contains("unchanged")), "{text}");
}
