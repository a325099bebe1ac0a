//! Exploring and shrinking as their users meet them: what is drawn is what runs, what is shrunk
//! replays.

use std::path::PathBuf;
use std::process::Output;

use squall_testing::has_program;

use crate::common::{NGINX, err, folder, had_real_programs, out, squall};

/// Two servers that know nothing of each other, one of which is asked.
fn web(name: &str, phases: &str) -> PathBuf {
    let folder = folder(name);
    let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
    write("nginx.conf", NGINX);
    write(
        "docker-compose.yml",
        "services:\n  web:\n    image: nginx:1.27\n    container_name: web\n    ports: ['8080:80']\n    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']\n  spare:\n    image: nginx:1.27\n    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']\n",
    );
    let head = "scenario: web\nsystem: {compose: docker-compose.yml}\nclients:\n  - {name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 5s}\n";
    write("scenario.yaml", &format!("{head}phases:\n{phases}"));
    folder
}

const EXPLORING: &str = "  - {phase: faults, for: 20s, explore: {services: [web], faults: [kill, pause]}, expect: {success: 100%}}
  - {phase: well, for: 5s}
";

/// The words after `trace` at the end of a run.
fn trace(output: &Output) -> String {
    let text = out(output);
    let after = text.rsplit_once("trace ").unwrap().1;
    after.split(')').next().unwrap().to_owned()
}

#[test]
fn what_is_drawn_is_what_an_exploring_run_plays() {
    let folder = web("explore-draw", EXPLORING);
    let plain = squall(&folder, &["run", "scenario.yaml", "--seed", "3"]);
    assert_eq!(plain.status.code(), Some(0), "{}", out(&plain));
    let explored = squall(&folder, &["run", "scenario.yaml", "--explore", "--seed", "3"]);
    assert_eq!(explored.status.code(), Some(1), "{}", out(&explored));
    let replay = "replay: squall run scenario.yaml --explore --seed 3";
    assert!(out(&explored).contains(replay), "{}", out(&explored));
    let drawn = squall(&folder, &["draw", "scenario.yaml", "--seed", "3"]);
    assert_eq!(drawn.status.code(), Some(0), "{}", err(&drawn));
    std::fs::write(folder.join("drawn.yaml"), out(&drawn)).unwrap();
    let again = squall(&folder, &["run", "drawn.yaml"]);
    assert_eq!(trace(&again), trace(&explored));
    assert_ne!(trace(&plain), trace(&explored));
}

#[test]
fn without_a_budget_there_is_nothing_to_explore() {
    let folder = web("explore-none", "  - {phase: p, for: 1s}\n");
    for args in
        [&["run", "scenario.yaml", "--explore"][..], &["shrink", "scenario.yaml", "--explore"]]
    {
        let output = squall(&folder, args);
        assert_eq!(output.status.code(), Some(254), "{args:?}");
        assert!(err(&output).contains("no phase has an `explore`"), "{}", err(&output));
    }
}

#[test]
fn a_compose_file_needs_no_scenario_and_the_one_that_is_made_can_be_kept() {
    let folder = web("made", "  - {phase: p, for: 1s}\n");
    let made = squall(&folder, &["run", "docker-compose.yml", "--seed", "1"]);
    let text = out(&made);
    assert_eq!(made.status.code(), Some(0), "{text}");
    let missed = "without web     100% of the requests fail, all is well ";
    assert!(text.contains(missed), "{text}");
    assert!(text.contains("without spare   nobody asked it"), "{text}");

    let drawn = squall(&folder, &["draw", "docker-compose.yml"]);
    std::fs::write(folder.join("kept.yaml"), out(&drawn)).unwrap();
    let kept = squall(&folder, &["run", "kept.yaml", "--seed", "1"]);
    assert_eq!(trace(&made), trace(&kept));
}

/// The two servers, and a container that runs this command.
fn web_with_task(name: &str, command: &str, steps: &str) -> PathBuf {
    let folder = web(
        name,
        &format!("  - {{phase: p, for: 9s, steps: [{steps}], expect: {{requests: '> 0'}}}}\n"),
    );
    let compose = folder.join("docker-compose.yml");
    let servers = std::fs::read_to_string(&compose).unwrap();
    let task = format!("  task: {{image: busybox, command: '{command}'}}\n");
    std::fs::write(compose, servers + &task).unwrap();
    folder
}

#[test]
fn a_container_that_has_done_its_work_leaves_the_verdict_to_the_others() {
    let folder = web_with_task("finished-made", "echo done", "");
    let made = squall(&folder, &["run", "docker-compose.yml"]);
    let text = out(&made);
    assert_eq!(made.status.code(), Some(0), "{text}");
    assert!(text.contains("nothing shown of task: it had ended by itself"), "{text}");
    assert!(!text.contains("task: started"), "its work is done once:\n{text}");
}

#[test]
fn a_server_that_ends_with_status_0_has_not_done_its_work() {
    if !has_program("python3") {
        return;
    }
    let folder =
        web_with_task("finished-server", "true", "{at: 3s, kill: task}, {at: 4s, kill: web}");
    std::fs::write(folder.join("ends.py"), "import socket\nsocket.create_server(('', 5000))\n")
        .unwrap();
    let file = folder.join("scenario.yaml");
    let real = ".yml, programs: {task: {run: [python3, ends.py]}}}";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(".yml}", real)).unwrap();
    let run = squall(&folder, &["run", "scenario.yaml"]);
    if !had_real_programs(&run) {
        return;
    }
    let text = out(&run);
    assert_eq!(run.status.code(), Some(2), "{text}");
    assert!(text.contains("every-step-is-done") && text.contains("kill task"), "{text}");
}

#[test]
fn a_fault_that_comes_too_late_shows_nothing_and_is_not_undone() {
    for fault in ["kill", "pause"] {
        let steps = format!("{{at: 3s, {fault}: task, for: 1s}}");
        let folder = web_with_task(&format!("finished-{fault}"), "echo done", &steps);
        let run = squall(&folder, &["run", "scenario.yaml"]);
        let text = out(&run);
        assert_eq!(run.status.code(), Some(2), "{text}");
        assert!(text.contains("faults-are-noticed"), "{text}");
        assert!(!text.contains("task: started") && !text.contains("task: unpaused"), "{text}");
    }
}

#[test]
fn a_container_that_still_starts_may_be_missed_only_where_faults_are_drawn() {
    let phases = "  - {phase: it goes, for: 2s, steps: [{at: 1s, kill: web}]}
  - phase: it comes, first without a network
    for: 5s
    steps: [{start: web}, {at: 20ms, kill: web, for: 10ms}, {at: 150ms, pause: web, for: 100ms}]
  - {phase: drawn, for: 5s, explore: {services: [spare], faults: [latency]}, expect: {success: 100%}}
";
    let folder = web("still-starts", phases);
    let by_hand = squall(&folder, &["run", "scenario.yaml"]);
    assert_eq!(by_hand.status.code(), Some(2), "{}", out(&by_hand));
    let drawn = squall(&folder, &["run", "scenario.yaml", "--explore"]);
    let text = out(&drawn);
    assert_eq!(drawn.status.code(), Some(0), "{text}");
    assert!(text.contains("nothing shown of web: it was still starting"), "{text}");
}

#[test]
fn a_kill_of_who_has_failed_or_was_stopped_is_still_a_step_that_is_not_done() {
    let kills = |whom: &str| format!("{{at: 3s, kill: {whom}}}, {{at: 4s, kill: web}}");
    let stopped = format!("{{at: 1s, stop: spare}}, {}", kills("spare"));
    for (name, steps) in [("finished-failed", kills("task")), ("finished-stopped", stopped)] {
        let run = squall(
            &web_with_task(name, r#"sh -c "sleep 2; false""#, &steps),
            &["run", "scenario.yaml"],
        );
        let text = out(&run);
        assert_eq!(run.status.code(), Some(2), "{text}");
        assert!(text.contains("every-step-is-done"), "{text}");
    }
}

#[test]
fn a_failure_is_shrunk_to_a_file_that_replays() {
    let phases = "  - {phase: before, for: 4s, expect: {success: 100%}}
  - phase: faults
    for: 10s
    steps:
      - {at: 1s, pause: spare, for: 2s}
      - {at: 2.7s, kill: web, for: 3.4s}
      - {at: 5s, loss: {percent: 10%, of: spare}, for: 2s}
    expect: {success: 100%, requests: '> 0'}
  - {phase: after, for: 4s, expect: {success: 100%}}
invariants: [every-request-answered]
";
    let folder = web("explore-shrink", phases);
    let shrunk = squall(&folder, &["shrink", "scenario.yaml", "--seed", "5"]);
    assert_eq!(shrunk.status.code(), Some(1), "{}", err(&shrunk));
    let said = err(&shrunk);
    assert!(said.contains("fails at seed 5: every-request-answered"), "{said}");
    assert!(said.contains("fails as well: success in \"faults\""), "{said}");
    assert!(said.contains("scenario-shrunk.yaml: fails in the same way"), "{said}");
    let text = std::fs::read_to_string(folder.join("scenario-shrunk.yaml")).unwrap();
    assert!(text.starts_with("# Written by: squall shrink scenario.yaml --seed 5\n"), "{text}");
    for part in [
        "seed: 5\nfails: every-request-answered\n",
        "without: spare",
        "phases:\n  - phase: faults\n",
        "invariants: [every-request-answered]\n",
    ] {
        assert!(text.contains(part), "{part:?} in\n{text}");
    }
    assert_eq!(text.matches("phase: ").count(), 1, "{text}");
    assert!(text.contains("kill: web"), "{text}");
    assert!(!text.contains("pause") && !text.contains("loss"), "{text}");
    let replayed = squall(&folder, &["run", "scenario-shrunk.yaml"]);
    assert_eq!(replayed.status.code(), Some(1), "{}", out(&replayed));
    assert!(text.contains(&trace(&replayed)), "{text}\n{}", out(&replayed));
    // Cured: the file that keeps the failure is out of date, and is said to be.
    std::fs::write(
        folder.join("scenario-shrunk.yaml"),
        text.replace("kill: web", "kill: spare").replace("without: spare", "up_within: 60s"),
    )
    .unwrap();
    let cured = squall(&folder, &["run", "scenario-shrunk.yaml"]);
    assert_eq!(cured.status.code(), Some(2), "{}", out(&cured));
    assert!(
        err(&cured).contains("says `verdict: failed`, and the verdict is: unknown"),
        "{}",
        err(&cured)
    );
}

#[test]
fn what_passes_is_not_shrunk() {
    let folder = web("explore-passes", "  - {phase: p, for: 1s, expect: {success: 100%}}\n");
    let output = squall(&folder, &["shrink", "scenario.yaml"]);
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    assert!(err(&output).contains("passed at seed 1: nothing to shrink"), "{}", err(&output));
    assert!(!folder.join("scenario-shrunk.yaml").exists());
}

/// Two threads lose an update now and then. Python looks into its folder, where the new scenario will be.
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
fn a_race_is_shrunk_to_the_threads_that_stand_aside() {
    if !has_program("python3") {
        return;
    }
    let folder = folder("explore-race");
    let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
    write("lost.py", LOST);
    write("docker-compose.yml", "services: {one: {image: python, ports: ['8000:8000']}}");
    write(
        "race.yaml",
        "scenario: race
system: {compose: docker-compose.yml, programs: {one: {run: [python3, lost.py]}}}
clients: [{name: reader, get: 'http://localhost:8000/', every: 1s}]
phases: [{phase: all, for: 2s}]
invariants: [no-failed-request]
",
    );
    let swept =
        squall(&folder, &["sweep", "race.yaml", "--seeds", "0..20", "--until-failure", "--shrink"]);
    if !had_real_programs(&swept) {
        return;
    }
    let said = err(&swept);
    let (_, shrunk) = said.rsplit_once("replay: squall run ").expect(&said);
    let shrunk = shrunk.trim();
    let text = std::fs::read_to_string(folder.join(shrunk)).unwrap();
    let (_, switches) = text.split_once("switches: [").unwrap();
    let (switches, _) = switches.split_once(']').unwrap();
    assert_eq!(switches.split(',').count(), 1, "{text}");
    let replayed = squall(&folder, &["run", shrunk]);
    assert!(text.contains(&trace(&replayed)), "{text}{}", out(&replayed));
    for told in ["500 after", "loses the processor while it computes, which was once in"] {
        assert!(out(&replayed).contains(told), "{}", out(&replayed));
    }
    write("none.yaml", &text.replace(&format!("switches: [{switches}]"), "switches: []"));
    let none = out(&squall(&folder, &["run", "none.yaml"]));
    for told in
        ["holds   no-failed-request", "which was never in", "`switches` allows no other places"]
    {
        assert!(none.contains(told), "{none}");
    }
}
