//! Tests that the failures of one command are distinguished, by its output or by its JUnit XML.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::{assert_contains, directory_with, isolated, read, run, run_unwrapped, write};
use crate::workloads::Run;

/// Creates a project whose workload runs `command` with the local machine's programs.
fn project(name: &str, command: &str, file: (&str, &str)) -> PathBuf {
    let scenario = format!(
        "scenario: x
system: {{compose: compose.yaml, use: {{tests: {{run: [sleep, infinity]}}}}}}
workload: {{service: tests, command: {command:?}}}\n"
    );
    let compose = "services: {tests: {image: example/tests}}";
    let files = [("compose.yaml", compose), ("x.yaml", scenario.as_str()), file];
    directory_with(&format!("signatures-{name}"), &files)
}

/// Returns the signatures of a sweep that fails.
fn sweep(project: &Path, seeds: u32) -> Vec<String> {
    let line = format!("sweep x.yaml --seeds 0..{seeds} --output s.json --junit s.xml");
    run(project, &line, 1);
    let last: Value =
        serde_json::from_str(read(project, "s.json").lines().last().unwrap()).unwrap();
    let failures = last["summary"]["failures"].as_array().unwrap().iter();
    failures.map(|it| it["signature"]["text"].as_str().unwrap().to_owned()).collect()
}

#[test]
#[needs(GUESTS)]
fn command_that_fails_in_two_ways_gives_two_findings_whatever_their_ids() {
    let script = r#"id=$(od -An -N8 -tx8 /dev/urandom | tr 0-9a-f g-v)
case $(( $(od -An -N1 -tu1 /dev/urandom) % 2 )) in
0) echo "FAILED test_refund: order $id refunded twice" ;;
1) echo "FAILED test_order: order $id lost" ;;
esac
echo "1 failed"; exit 1"#;
    let project = project("two-failures", "sh t.sh", ("t.sh", script));
    let signatures = sweep(&project, 24);
    let expected = ["test_order: order * lost", "test_refund: order * refunded twice"];
    let expected = expected.map(|end| format!("sh t.sh exits with 0: status 1: FAILED {end}"));
    assert_eq!(signatures, expected);
    for file in ["s.json", "s.xml"] {
        assert_contains(&read(&project, file), &["exited with status 1: FAILED test_order: order"]);
    }

    let summary = run(&project, "sweep --merge s.json", 1);
    let shrink = summary.lines().find_map(|line| line.trim().strip_prefix("shrink: squall "));
    run(&project, &format!("{} --max-runs 1", shrink.unwrap()), 1);
    assert_contains(&read(&project, "x-shrunk.yaml"), &[expected[0].as_str()]);
    assert!(!run(&project, "run x-shrunk.yaml", 1).contains("`expected.failures` is"));
    write(&project, "t.sh", "echo FAILED test_login: denied; exit 1");
    assert_contains(&run(&project, "run x-shrunk.yaml", 1), &["`expected.failures` is"]);
}

#[test]
#[needs(GUESTS, PYTEST)]
fn two_bugs_in_a_pytest_suite_give_two_findings() {
    let tests = "import random, string
id = ''.join(random.choices(string.ascii_lowercase, k=8))
def test_login(): pass
def test_refund():
    raise ValueError('order %s refunded twice' % id)
def test_order():
    assert [id] == []\n";
    let command = "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 /usr/bin/python3 -m pytest --junitxml=out/report.xml || true";
    let signatures = sweep(&project("pytest", command, ("test_a.py", tests)), 2);
    let expected = [
        "test test_a::test_order: assert [id] == []",
        "test test_a::test_refund: raise ValueError('order %s refunded twice' % id)",
    ];
    assert_eq!(signatures, expected);
}

#[test]
#[needs(GUESTS, NODE)]
fn two_bugs_in_a_node_suite_give_two_findings() {
    let tests = "const test = require('node:test'), id = require('crypto').randomUUID();
test('login', () => {});
test('refund', () => { throw new Error(`order ${id} refunded twice`) });
test('order', () => { throw new Error(`order ${id} lost`) });";
    let command = "node --test-reporter=junit a.test.js";
    let signatures = sweep(&project("node", command, ("a.test.js", tests)), 2);
    assert_eq!(signatures, ["test order: order * lost", "test refund: order * refunded twice"]);

    let tests = "const { describe, it } = require('node:test');
describe('shop', () => {
  it('refund', () => { throw new Error('refunded twice') });
  for (let i = 0; i < 10; i++) it('login', () => {});
});";
    let tap = project("tap", "node --test-reporter=tap a.test.js", ("a.test.js", tests));
    assert_contains(&sweep(&tap, 1)[0], &["not ok * - refund error: 'refunded twice'"]);
}

#[test]
#[needs(GUESTS)]
fn crashes_in_different_functions_are_different_findings() {
    let source = r#"#include <stdlib.h>
#include <string.h>
char *none;
int parse(void) { return *none; }
int measure(void) { return strlen(none); }
int check(void) { abort(); }
int main(int count, char **words) { return count == 1 ? parse() : count == 2 ? measure() : check(); }"#;
    let project = project("crash-sites", "./a; ./a 1; ./a; ./a 1 2; true", ("a.c", source));
    assert!(isolated("cc", &project).args(["-o", "a", "a.c"]).status().unwrap().success());
    let signatures = sweep(&project, 1);
    let expected = [("SIGABRT", "check"), ("SIGSEGV", "measure"), ("SIGSEGV", "parse")];
    let expected =
        expected.map(|(signal, site)| format!("no-crash: {signal} of a in tests at {site}"));
    assert_eq!(signatures, expected);
}

#[test]
#[needs(GUESTS)]
fn abort_is_allowed_only_after_disk_errors() {
    let source = r#"#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
int main(void) { int log = creat("/log", 0600); sleep(2); write(log, "a", 1); sleep(2); abort(); }"#;
    let project = project("abort", "true", ("a.c", source));
    assert!(isolated("cc", &project).args(["-o", "a", "a.c"]).status().unwrap().success());
    let crashed = "crashed with SIGABRT at `main`";
    let allowed = "after a disk fault";
    let init = "./a";
    let child = "sh, -c, './a; sleep 9'";
    for (command, fault, status, expected) in [
        (init, "", 1, crashed),
        (init, "slow: 20ms", 1, crashed),
        (init, "errors: EIO", 0, allowed),
        (child, "errors: EIO, operations: [append]", 0, allowed),
        (child, "full: true", 0, allowed),
        (child, "errors: EIO, operations: [sync]", 1, crashed),
    ] {
        let step = format!("{{at: 1s, for: 2s, disk: {{{fault}, target: tests}}}}");
        let steps = if fault.is_empty() { "" } else { &step };
        let scenario = format!(
            "scenario: x
system: {{compose: compose.yaml, use: {{tests: {{run: [{command}]}}}}}}
recovery: false
phases: [{{phase: a, for: 9s, steps: [{steps}]}}]"
        );
        write(&project, "x.yaml", &scenario);
        let text = run_unwrapped(&project, "run x.yaml", status);
        assert_contains(&text, &[expected]);
    }
}

#[test]
#[needs(GUESTS)]
fn commands_agree_on_the_default_failure_and_can_select_another() {
    let case = |name: &str| format!("<testcase name='{name}'><failure message='no'/></testcase>");
    let xml = format!("<testsuite>{}{}</testsuite>", case("order"), case("refund"));
    let project = project("selection", "cat r.xml; exit 1", ("r.xml", xml.as_str()));
    let text = run_unwrapped(&project, "sweep x.yaml --seeds 0..1", 1);
    assert_eq!(text.matches("--failure").count(), 1, "{text}");
    assert_contains(&text, &["--failure 'test refund: no'"]);
    for (option, failure) in [("", "test order: no"), ("--failure refund", "test refund: no")] {
        assert_contains(&run(&project, &format!("why x.yaml {option}"), 0), &[failure]);
        let text = run(&project, &format!("shrink x.yaml --max-runs 0 --force {option}"), 1);
        assert_contains(&text, &[&format!("fails at seed 1: {failure}")]);
    }
    assert_contains(&run(&project, "why x.yaml --failure login", 254), &["test refund: no"]);
}

#[test]
#[needs(GUESTS)]
fn failed_test_overrides_the_exit_status_regardless_of_its_date() {
    let passed = "<testsuite><testcase name='a'/></testsuite>";
    let fail = "sed 's,/>,><error/></testcase>,' junit.xml > t; mv t new.xml";
    let dated =
        |date: &str| format!("{fail}; sed -i \"s/<testsuite/& timestamp='{date}'/\" new.xml");
    for (command, status, part) in [
        ("cp junit.xml new.xml", 0, "test a"),
        ("touch junit.xml empty.xml", 0, "passed"),
        (fail, 1, "FAIL test a"),
        (format!("{fail}; exit 1").as_str(), 1, "FAIL test a"),
        (format!("{fail}; rm new.xml").as_str(), 0, "passed"),
        (dated("2023-05-06T07:08:09").as_str(), 1, "FAIL test a"),
    ] {
        let project = project("report", command, ("junit.xml", passed));
        let text = run_unwrapped(&project, "run x.yaml", status);
        assert_contains(&text, &[part]);
    }
}

#[test]
#[needs(GUESTS)]
fn eventually_property_is_retried_while_a_test_fails() {
    let script = r#"[ -e /tmp/ready ] || failure='<failure/>'; touch /tmp/ready
echo "<testsuite timestamp='$(date +%FT%T)'><testcase name='a'>$failure</testcase></testsuite>""#;
    let project = project("retried", "sh -c true", ("t.sh", script));
    let property = "properties: [{eventually: ready, service: tests, command: sh t.sh}]\n";
    write(&project, "x.yaml", &(read(&project, "x.yaml") + property));
    let text = run_unwrapped(&project, "run x.yaml", 0);
    assert_contains(&text, &["held after 1."]);
}

#[test]
#[needs(GUESTS)]
fn test_that_fails_after_healing_precedes_one_that_fails_during_a_fault() {
    let services = "  web: {image: nginx, x-squall: {use: emulator}}\n  spare: {image: nginx, x-squall: {use: emulator}}
  tests: {image: example/tests, command: [sleep, infinity], volumes: [./http:/usr/local/bin/http]}\n";
    let case = |name: &str, seconds: u32| {
        format!("<testcase name='{name}' time='{seconds}'><failure message='no'/></testcase>")
    };
    let xml = format!("<testsuite>{}{}{}</testsuite>", case("a", 5), case("b", 10), case("c", 5));
    let get = "http get web 1";
    let script = format!("{get}; sleep 20; {get}; echo \"{xml}\" > /tmp/r.xml; exit 1");
    let scenario = format!(
        "phases: [{{phase: all, workload: {{service: tests, command: [sh, -c, {script:?}]}}, \
         steps: [{{at: 2s, kill: web, for: 8s}}, {{at: 12s, kill: spare}}]}}]"
    );
    let run = Run::new("healing", services, &scenario, &[]);
    assert_contains(run.expect("failed", "test a")["detail"].as_str().unwrap(), &["during `web"]);
    let mut checks = run.0["invariants"].as_array().unwrap().iter();
    let first = checks.find(|check| check["passed"] == false).unwrap();
    assert_eq!([&first["name"], &first["detail"]], ["test b", "after healing: no"]);
}

#[test]
#[needs(GUESTS, PYTEST)]
fn verdict_says_that_an_accepted_test_has_ended_the_command() {
    let tests = "def test_a():\n    assert False\n\ndef test_b():\n    pass\n";
    let command = "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 /usr/bin/python3 -m pytest --junitxml=r.xml";
    let project = project("exit-first", command, ("test_x.py", tests));
    let finding = "squall/findings/a.yaml";
    write(&project, finding, "");
    run(&project, &format!("shrink x.yaml --max-runs 0 --output {finding}"), 1);
    write(&project, finding, &(read(&project, finding) + "accepted: it is a known bug\n"));

    let unrun = "the tests after the accepted failure";
    assert!(!run_unwrapped(&project, "run x.yaml", 0).contains(unrun));
    write(&project, "pytest.ini", "[pytest]\naddopts = -x\n");
    for line in ["run x.yaml", "run x.yaml --quiet"] {
        assert_contains(&run_unwrapped(&project, line, 0), &["passed: ", unrun]);
    }
}
