//! Tests the status of saved findings after edits to the system and the scenario.

use std::path::{Path, PathBuf};

use crate::common::{
    assert_contains, directory_with, expect_status, out, read, run, run_guests, unwrapped, write,
};

const SCENARIO: &str = "scenario: x
system: {compose: compose.yaml, use: {tests: {run: [sleep, infinity]}}}
workload: {service: tests, command: sh t.sh}
";

/// Fails with three of four seeds.
const BUGGY: &str =
    "[ $(od -An -N1 -tu1 /dev/urandom) -lt 64 ] || { echo FAILED order lost; exit 1; }";

/// Returns a project with one saved finding, or `None` if this machine cannot run guests.
fn project(name: &str) -> Option<PathBuf> {
    let compose = "services: {tests: {image: example/tests}}";
    let files = [("compose.yaml", compose), ("x.yaml", SCENARIO), ("t.sh", BUGGY)];
    let project = directory_with(name, &files);
    let text = run_guests(&project, "sweep x.yaml --until-failure --shrink --html s.html", 1)?;
    assert_contains(&text, &["NEW", "saved as squall/findings/"]);
    assert_contains(&read(&project, "s.html"), &["<h2>Findings</h2>", "order lost"]);
    Some(project)
}

/// Returns the statuses and reasons of a sweep's findings.
fn statuses(project: &Path, seeds: &str, status: i32) -> String {
    let line = format!("sweep . --seeds {seeds} --until-failure --format json");
    let text = out(&expect_status(project, &line, status));
    let last: serde_json::Value = serde_json::from_str(text.lines().last().unwrap()).unwrap();
    let findings = last["summary"]["findings"].as_array().unwrap().iter();
    let texts = findings.flat_map(|it| [&it["status"], &it["reason"]]).filter_map(|it| it.as_str());
    Vec::from_iter(texts).join(", ")
}

#[test]
fn finding_is_fixed_only_after_enough_passing_runs() {
    let Some(project) = project("findings-fixed") else { return };
    let file = project.join("squall/findings").read_dir().unwrap().next().unwrap().unwrap();
    let replay = format!("run squall/findings/{}", file.file_name().to_str().unwrap());
    run(&project, &replay, 1);
    // The trials do not depend on the seeds of the sweep.
    assert_eq!(statuses(&project, "500..501", 1), "ongoing");

    write(&project, "t.sh", "true");
    assert_contains(&unwrapped(&run(&project, &replay, 0)), &["does not show a fix"]);
    assert_contains(&statuses(&project, "0..2", 0), &["unseen", "more are needed"]);
    assert_eq!(statuses(&project, "0..30", 0), "fixed");
}

#[test]
fn finding_is_not_fixed_by_another_message_or_another_check() {
    let Some(project) = project("findings-stale") else { return };
    write(&project, "t.sh", &BUGGY.replace("lost", "missing"));
    assert_contains(&statuses(&project, "0..10", 1), &["new, unseen, the check now fails as"]);

    write(&project, "x.yaml", &SCENARIO.replace("sh t.sh", "sh -c true"));
    assert_contains(&statuses(&project, "0..2", 0), &["unseen", "have changed"]);
}
