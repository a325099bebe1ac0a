//! End-to-end tests of `--explore`, `squall init` and `squall shrink`.

use std::path::PathBuf;
use std::process::Output;

use crate::common::{
    NGINX_COMPOSE, assert_contains, combined, directory_with, edit, err, expect_error,
    expect_status, nginx_directory, out, read, squall, squall_line, unwrapped, write,
};

const SPARE: &str = "  spare: {image: 'nginx:1.27', x-squall: {use: emulator}, volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']}\n";

/// Creates a system with two independent servers, only one of which receives requests.
fn web(name: &str, phases: &str) -> PathBuf {
    let compose = format!("{NGINX_COMPOSE}{SPARE}");
    let head = "scenario: web\nsystem: {compose: docker-compose.yml}\nclients:\n  - {name: load, get: 'http://localhost:8080/', rate: 2/s, timeout: 5s}\n";
    let scenario = format!("{head}phases:\n{phases}");
    nginx_directory(name, &[("docker-compose.yml", &compose), ("scenario.yaml", &scenario)])
}

const EXPLORING: &str = "  - {phase: faults, for: 20s, explore: {services: [web], faults: [kill, pause]}, expect: {success: 100%}}
  - {phase: well, for: 5s}
";

/// Returns the trace hash from a run's output.
fn trace(output: &Output) -> String {
    let text = out(output);
    let after = text.rsplit_once(", trace ").unwrap().1;
    after.split(')').next().unwrap().to_owned()
}

#[test]
fn scenario_printed_by_init_gives_the_same_trace_as_run_with_explore() {
    let directory = web("explore-draw", EXPLORING);
    let plain = expect_status(&directory, "run scenario.yaml --seed 3 -v", 0);
    let explored = expect_status(&directory, "run scenario.yaml --explore --seed 3 -v", 1);
    let replay = "replay: squall run scenario.yaml --explore --seed 3";
    assert!(out(&explored).contains(replay), "{}", out(&explored));
    let generated = expect_status(&directory, "init scenario.yaml --explore --seed 3", 0);
    write(&directory, "generated.yaml", &out(&generated));
    let again = squall(&directory, &["run", "generated.yaml", "-v"]);
    assert_eq!(trace(&again), trace(&explored));
    assert_ne!(trace(&plain), trace(&explored));
    for input in ["./scenario.yaml", "nginx.conf"] {
        let args = ["init", "scenario.yaml", "--explore", "--force", "--output", input];
        assert!(err(&squall(&directory, &args)).contains("is an input"), "{input}");
    }
}

#[test]
fn scenario_printed_by_init_passes_if_its_generated_faults_have_no_effect() {
    let directory = web("explore-ineffective", &EXPLORING.replace("[web]", "[spare]"));
    expect_status(&directory, "run scenario.yaml --explore --seed 3", 0);
    let saved = out(&expect_status(&directory, "init scenario.yaml --explore --seed 3", 0));
    write(&directory, "saved.yaml", &saved);
    expect_status(&directory, "run saved.yaml", 0);
    assert_contains(&saved, &["allow_ineffective_faults: true"]);
}

#[test]
fn shrunk_scenario_allows_ineffective_faults_if_it_has_generated_ones() {
    for (name, success, has_faults) in [("fault", "100%", true), ("no-fault", "'< 1%'", false)] {
        let directory = web(&format!("explore-shrunk-{name}"), &EXPLORING.replace("100%", success));
        let line = "shrink scenario.yaml --explore --seed 3 --max-runs 8 --jobs 1";
        expect_status(&directory, line, 1);
        let text = read(&directory, "scenario-shrunk.yaml");
        assert_eq!(text.contains("allow_ineffective_faults: true"), has_faults, "{text}");
    }
}

#[test]
fn explore_flag_is_rejected_if_no_phase_has_an_explore_section() {
    let directory = web("explore-none", "  - {phase: p, for: 1s}\n");
    for line in ["run scenario.yaml --explore", "shrink scenario.yaml --explore"] {
        expect_error(&directory, line, &["no phase has an `explore`"]);
    }
}

#[test]
fn scenario_printed_by_init_gives_the_same_trace_as_running_the_compose_file() {
    let directory = web("made", "  - {phase: p, for: 1s}\n");
    let default_run = expect_status(&directory, "run docker-compose.yml --seed 1 -v", 0);
    assert_contains(&unwrapped(&out(&default_run)), &["no traffic reached spare", "requests fail"]);

    let generated = squall(&directory, &["init", "docker-compose.yml", "--output", "-"]);
    write(&directory, "kept.yaml", &out(&generated));
    let kept = squall(&directory, &["run", "kept.yaml", "--seed", "1", "-v"]);
    assert_eq!((trace(&default_run), default_run.status), (trace(&kept), kept.status));
}

/// Like `web`, with an additional container that runs `command`.
fn web_with_task(name: &str, command: &str, steps: &str) -> PathBuf {
    let directory = web(
        name,
        &format!("  - {{phase: p, for: 9s, steps: [{steps}], expect: {{requests: '> 0'}}}}\n"),
    );
    let task =
        format!("  task: {{image: busybox, x-squall: {{use: emulator}}, command: '{command}'}}\n");
    write(&directory, "docker-compose.yml", &format!("{NGINX_COMPOSE}{SPARE}{task}"));
    directory
}

#[test]
fn one_shot_container_that_has_exited_does_not_fail_the_run() {
    let directory = web_with_task("finished-made", "echo done", "");
    let text = out(&expect_status(&directory, "run docker-compose.yml --verbose", 0));
    assert!(!text.contains("kill task"), "a finished job is not a target:\n{text}");
}

#[test]
fn fault_on_finished_job_is_inconclusive_and_not_healed() {
    for fault in ["kill", "pause"] {
        let steps = format!("{{at: 3s, {fault}: task, for: 1s}}");
        let directory = web_with_task(&format!("finished-{fault}"), "echo done", &steps);
        let text = out(&expect_status(&directory, "run scenario.yaml --verbose", 2));
        assert!(text.contains("every-step-is-done"), "{text}");
        assert!(!text.contains("task: started") && !text.contains("task: unpaused"), "{text}");
    }
}

#[test]
fn fault_on_a_starting_container_makes_the_run_inconclusive_unless_exploring() {
    // Only `web` has a `container_name`, which equals the name of its host.
    for name in ["web", "spare"] {
        let phases = format!(
            "  - {{phase: it goes, for: 2s, steps: [{{at: 1s, kill: {name}}}]}}
  - phase: it comes, first without a network
    for: 5s
    steps: [{{start: {name}}}, {{at: 20ms, kill: {name}, for: 10ms}}, {{at: 150ms, pause: {name}, for: 100ms}}]
  - {{phase: generated, for: 5s, explore: {{services: [spare], faults: [latency]}}, expect: {{success: 100%}}}}
"
        );
        let directory = web(&format!("{name}-still-starts"), &phases);
        expect_status(&directory, "run scenario.yaml", 2);
        let text = out(&expect_status(&directory, "run scenario.yaml --explore --verbose", 0));
        assert!(
            text.contains(&format!("inconclusive for {name}: it was still starting")),
            "{text}"
        );
    }
}

#[test]
fn kill_of_failed_or_stopped_container_is_inconclusive() {
    let kills = |target: &str| format!("{{at: 3s, kill: {target}}}, {{at: 4s, kill: web}}");
    let stopped = format!("{{at: 1s, stop: spare}}, {}", kills("spare"));
    for (name, steps) in [("finished-failed", kills("task")), ("finished-stopped", stopped)] {
        let directory = web_with_task(name, r#"sh -c "sleep 2; false""#, &steps);
        let scenario = read(&directory, "scenario.yaml");
        let scenario = scenario + "\nexits: {task: allowed}\n";
        write(&directory, "scenario.yaml", &scenario);
        let text = out(&expect_status(&directory, "run scenario.yaml", 2));
        assert!(text.contains("every-step-is-done"), "{text}");
    }
}

#[test]
fn shrink_writes_a_scenario_file_that_reproduces_the_failure() {
    let phases = "  - {phase: before, for: 4s, expect: {success: 100%}}
  - phase: faults
    for: 10s
    steps:
      - {at: 1s, pause: spare, for: 2s}
      - {at: 2.7s, kill: web, for: 3.4s}
      - {at: 5s, loss: {percent: 10%, target: spare}, for: 2s}
    expect: {success: 100%, requests: '> 0'}
  - {phase: after, for: 4s, expect: {success: 100%}}
invariants: [every-request-answered]
";
    let directory = web("explore-shrink", phases);

    let shrunk = expect_status(&directory, "shrink scenario.yaml --seed 5 --jobs 1", 1);
    let output = err(&shrunk);
    assert!(output.contains("fails at seed 5: every-request-answered"), "{output}");
    assert!(output.contains("fails as well: success in \"faults\""), "{output}");
    assert!(output.contains("scenario-shrunk.yaml: fails in the same way"), "{output}");

    let text = read(&directory, "scenario-shrunk.yaml");
    assert!(text.starts_with("# Written by: squall shrink scenario.yaml --seed 5\n"), "{text}");
    let parts = [
        "source: scenario.yaml",
        "seed: 5\n",
        "failures: every-request-answered",
        "exclude: spare",
        "phases:\n  - phase: faults\n",
        "invariants: [every-request-answered]\n",
    ];
    assert_contains(&text, &parts);
    assert!(output.contains("running trials of "), "{output}");
    assert!(output.contains("failure rate: ") && !text.contains("failed: 0"), "{output}{text}");
    assert_contains(&text, &["failed: ", "passed: "]);
    assert_eq!(text.matches("phase: ").count(), 1, "{text}");
    assert!(text.contains("kill: web"), "{text}");
    assert!(!text.contains("pause") && !text.contains("loss"), "{text}");

    let replayed = expect_status(&directory, "run scenario-shrunk.yaml -v", 1);
    assert!(text.contains(&trace(&replayed)), "{text}\n{}", out(&replayed));

    // Once the failure no longer occurs, the run notes that the file's `expected` is outdated.
    edit(&directory, "scenario-shrunk.yaml", "kill: web", "kill: spare");
    edit(&directory, "scenario-shrunk.yaml", "exclude: spare", "startup_timeout: 60s");
    let fixed = expect_status(&directory, "run scenario-shrunk.yaml", 0);
    let note = "`expected.verdict` is failed, but the verdict is passed";
    assert_contains(&unwrapped(&err(&fixed)), &[note]);
}

#[test]
fn passing_scenario_is_not_shrunk() {
    let directory = web("explore-passes", "  - {phase: p, for: 1s, expect: {success: 100%}}\n");
    let output = expect_status(&directory, "shrink scenario.yaml", 0);
    assert_contains(&err(&output), &["passed at seed 1: nothing to shrink"]);
    assert!(!directory.join("scenario-shrunk.yaml").exists());
}

/// A Python server in which two threads sometimes lose an update. Python lists the script's
/// directory, to which the test also writes the shrunk scenario.
const LOST: &str = "
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
total = 0
def work():
    global total
    for _ in range(1000):
        seen = total
        for _ in range(100): pass
        total = seen + 1
threads = [threading.Thread(target=work) for _ in range(2)]
for thread in threads: thread.start()
for thread in threads: thread.join()
class Answer(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if total == 2000 else 500)
        self.end_headers()
HTTPServer(('', 8000), Answer).serve_forever()
";

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "slow: runs real programs for many seconds"]
fn data_race_shrinks_to_the_preemptions_that_it_needs() {
    let compose = "services: {one: {image: python, ports: ['8000:8000']}}";
    let scenario = "scenario: race
system: {compose: docker-compose.yml, use: {one: {run: [python3, lost.py]}}}
clients: [{name: reader, get: 'http://localhost:8000/', think_time: 1s}]
phases: [{phase: all, for: 2s}]
invariants: [no-failed-request]
";
    let files = [("lost.py", LOST), ("docker-compose.yml", compose), ("race.yaml", scenario)];
    let directory = directory_with("explore-race", &files);
    let swept = squall_line(&directory, "sweep race.yaml --seeds 0..40 --until-failure --shrink");
    let output = err(&swept);
    let (_, shrunk) = output.rsplit_once("replay: squall run ").expect(&output);
    let (shrunk, _) = shrunk.split_once(" --expect-trace ").unwrap();
    let text = read(&directory, shrunk);
    let (_, listed) = text.split_once("preemptions: [").unwrap();
    let (listed, _) = listed.split_once(']').unwrap();
    let kept = Vec::from_iter(listed.split(", "));
    assert!(kept.len() <= 2, "{text}");
    let run_with = |preemptions: &str| {
        let lists = [listed, preemptions].map(|list| format!("preemptions: [{list}]"));
        write(&directory, "squall/findings/fewer.yaml", &text.replace(&lists[0], &lists[1]));
        unwrapped(&out(&squall_line(&directory, "run squall/findings/fewer.yaml --verbose")))
    };
    for removed in &kept {
        let others = Vec::from_iter(kept.iter().copied().filter(|it| it != removed)).join(", ");
        assert_contains(&run_with(&others), &["passed: race-shrunk"]);
    }
    assert!(!out(&squall(&directory, &["run", shrunk])).contains("threads were preempted"));
    let replayed = squall(&directory, &["run", shrunk, "--verbose"]);
    assert!(text.contains(&trace(&replayed)), "{text}{}", out(&replayed));
    assert_contains(&out(&replayed), &["500 after", "threads were preempted"]);
    let parts =
        ["PASS no-failed-request", "no thread was preempted", "`preemptions` allows no others"];
    assert_contains(&run_with(""), &parts);
}

#[test]
fn user_defined_fault_gets_its_target_and_is_undone() {
    let fault = "{command: {name: drain, run: 'echo drain $SQUALL_TARGET', undo: UNDO, in: spare}}";
    let phases = |undo: &str| {
        let explore = format!("{{services: web, faults: [{}]}}", fault.replace("UNDO", undo));
        format!("  - {{phase: p, for: 5s, explore: {explore}, expect: {{success: 100%}}}}\n")
    };
    let args = ["run", "scenario.yaml", "--explore", "--logs"];
    let run = squall(&web("command-fault", &phases("'echo resume $SQUALL_TARGET'")), &args);
    let text = combined(&run);
    assert_eq!(run.status.code(), Some(0), "{text}");
    assert!(text.contains("drain web") && text.contains("resume web"), "{text}");
    let run = squall(&web("command-fault-stays", &phases("'false'")), &args);
    assert_eq!(run.status.code(), Some(2), "{}", out(&run));
    assert!(unwrapped(&out(&run)).contains("no success within"), "{}", out(&run));
}

#[test]
fn partition_needs_observed_traffic_between_containers() {
    let phases = "  - {phase: p, for: 9s, explore: {faults: partition}, expect: {success: 100%}}\n";
    let directory = web("observed-peers", phases);
    let generate = || squall(&directory, &["init", "scenario.yaml", "--explore"]);
    let alone = generate();
    assert_contains(&err(&alone), &["`partition` is never generated"]);
    assert!(!out(&alone).contains("steps:"), "{}", out(&alone));
    let request =
        "  - {phase: q, for: 1s, steps: [exec: {target: spare, command: curl -s http://web/}]}\n";
    write(&directory, "scenario.yaml", &(read(&directory, "scenario.yaml") + request));
    let peers = generate();
    assert!(out(&peers).contains("partition: {"), "{}", combined(&peers));
}
