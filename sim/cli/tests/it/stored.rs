//! Opens the files that each release has stored. `tests/stored/README.md` describes them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use squall_record::FORMAT;

use crate::common::{
    assert_contains, directory, edit, expect_error, expect_status, out_json, read, run,
    run_unwrapped, write,
};

fn corpus() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/stored")
}

/// Returns a copy of a project in each format.
fn copies(test: &str, project: &str) -> impl Iterator<Item = (u32, PathBuf)> {
    (1..=FORMAT).map(move |format| {
        let copy = directory(&format!("stored-{test}-{format}-{project}"));
        let source = corpus().join(format!("{format}/{project}/."));
        let status = Command::new("cp").arg("-R").args([&source, &copy]).status().unwrap();
        assert!(status.success(), "format {format} has no corpus");
        write(&copy, ".squall-root", "");
        (format, copy)
    })
}

/// Returns the path of the only finding of a project.
fn finding(project: &Path) -> String {
    let files = Vec::from_iter(fs::read_dir(project.join("squall/findings")).unwrap().flatten());
    let [file] = &files[..] else { panic!("{files:?}") };
    format!("squall/findings/{}", file.file_name().display())
}

#[test]
fn every_record_has_all_reports_with_its_facts() {
    for (name, file, facts) in [
        ("proxy", "faults.json", &["20% loss: gateway and primary", "passed: "][..]),
        ("proxy", "failed.json", &["no-failed-request", "failed: "]),
        ("store", "lost.json", &["FAIL redeploy notes", "the client got 200 for \"squall1\""]),
        ("slow", "run.json", &["slow "]),
        ("cluster", "run.json", &["site image set to example/site:2"]),
        ("guest", "crash.json", &["SIGSEGV", "failed: "]),
        ("rust", "test.json", &["failed: "]),
    ] {
        for (format, project) in copies(file, name) {
            let [brief, verbose] = ["", " --verbose"]
                .map(|option| run_unwrapped(&project, &format!("report {file}{option}"), 0));
            let text = brief + &verbose;
            assert_contains(&text, facts);
            let own: &[&str] = match (format, name, file) {
                (1, "slow", _) => &["slow kill app-2 requests wait up to 5.1 s"],
                (1, "store", _) => &["notes loses its data", "help: keep the data in a named"],
                (1, _, "faults.json") => &["loss in bursts of 90%, 20% of the time"],
                _ => &[],
            };
            assert_contains(&text, own);

            let reports = "--html r.html --junit r.xml --markdown r.md --perfetto p.json";
            run(&project, &format!("report {file} {reports}"), 0);
            // The guest crashes before the first phase, which leaves nothing to compare.
            run(&project, &format!("compare {file} {file}"), (name == "guest").into());
        }
    }
}

#[test]
fn every_record_is_repeated_with_its_verdict() {
    for (name, file, status) in [
        ("proxy", "faults.json", 0),
        ("proxy", "failed.json", 1),
        ("proxy", "sweep.jsonl --seed 1", 1),
        ("slow", "run.json", 0),
        ("cluster", "run.json", 0),
    ] {
        for (_, project) in copies("repeated", name) {
            assert_contains(&run(&project, &format!("run {file}"), status), &["with "]);
        }
    }
    for (_, project) in copies("repeated", "store") {
        assert_contains(&run(&project, "why lost.json", 0), &["acknowledged writes were lost"]);
    }
}

#[test]
#[needs(GUESTS)]
fn record_of_a_guest_is_inspected_at_its_failure() {
    for (_, project) in copies("inspected", "guest") {
        let text = run(&project, "inspect crash.json --stacks", 0);
        assert_contains(&text, &["--use worker=installed", "worker"]);
    }
}

#[test]
#[needs(GUESTS)]
fn finding_with_the_alias_real_can_be_updated() {
    let (_, project) = copies("alias", "guest").nth(1).unwrap();
    let file = "squall/findings/a.yaml";
    write(&project, file, "");
    run(
        &project,
        &format!("shrink crash.yaml --use worker=installed --max-runs 0 --output {file}"),
        1,
    );
    edit(&project, file, &format!("  format: {FORMAT}\n"), "");
    edit(&project, file, "worker: installed", "worker: real");

    run(&project, "sweep crash.yaml --use worker=installed --seeds 0..1 --shrink", 1);
    assert_contains(&read(&project, file), &["failed: 10", "worker: installed"]);
}

#[test]
fn another_trace_continues_only_for_another_release_and_the_same_failure() {
    let (_, project) = copies("trace", "proxy").next().unwrap();
    for (line, status) in [("run", 1), ("why", 0), ("inspect --pcap a.pcapng", 0)] {
        let text = run(&project, &format!("{line} failed.json"), status);
        assert_contains(&text, &["failed in the same way with another trace", "Squall 0.2.0"]);
    }
    let record = read(&project, "failed.json");
    write(&project, "other.json", &record.replace("no-failed-request", "no-server-error"));
    assert_contains(&run(&project, "run other.json", 3), &["not reproduced", "changed from 0.2.0"]);

    run(&project, "run outage.yaml --explore --seed 1 --record new.json", 1);
    edit(&project, "new.json", "\"trace_hash\":\"", "\"trace_hash\":\"0");
    run(&project, "run new.json", 3);
}

#[test]
fn findings_are_ongoing_and_their_files_are_unchanged() {
    for (name, command, status) in [
        ("proxy", "sweep outage.yaml --explore --seeds 0..3 --shrink", "ONGOING"),
        ("ledger", "sweep payments.yaml --explore --seeds 0..4 --shrink", "ONGOING"),
        ("store", "run compose.yaml --request example.curl", "ongoing: "),
    ] {
        for (_, project) in copies("ongoing", name) {
            let file = finding(&project);
            let before = read(&project, &file);
            run(&project, &format!("validate {file}"), 0);
            let text = run(&project, command, 1);
            assert!(text.contains(status) && !text.contains("NEW"), "{text}");
            assert_eq!(read(&project, &finding(&project)), before);
        }
    }
}

#[test]
fn saved_failure_rate_verifies_a_fix_unless_the_scenario_or_the_options_have_changed() {
    const CHANGED: &str = "the scenario or the options have changed";
    for (_, project) in copies("fixed", "proxy") {
        let servers = "server primary:5000; server backup:5000;";
        edit(&project, "nginx.conf", "server primary:5000;", servers);
        let sweep = "sweep outage.yaml --explore --seeds 0..8";
        assert_contains(&run(&project, sweep, 0), &["FIXED"]);
        edit(&project, "outage.yaml", "clients:", "network: {latency: 1ms}\nclients:");
        assert_contains(&run_unwrapped(&project, sweep, 0), &["UNSEEN", CHANGED]);
    }
    for (_, project) in copies("fixed", "store") {
        let volume = "    volumes: ['data:/notes']\nvolumes: {data: {}}\n";
        write(&project, "compose.yaml", &(read(&project, "compose.yaml") + volume));
        let sweep = "sweep compose.yaml --experiment 'redeploy notes' --seeds 0..1 --request";
        let text = run_unwrapped(&project, &format!("{sweep} example.curl"), 0);
        assert_contains(&text, &["0 of 6 runs; 113 more are needed"]);

        fs::rename(project.join("example.curl"), project.join("other.curl")).unwrap();
        let text = run_unwrapped(&project, &format!("{sweep} other.curl"), 0);
        assert_contains(&text, &[CHANGED, "then: --request example.curl"]);
    }
}

#[test]
fn old_acceptance_gets_its_size_once_and_keeps_the_rest_of_the_file() {
    for (_, project) in copies("accepted", "store").take(2) {
        let file = finding(&project);
        let added = "accepted: it is a cache # ticket 12\n";
        write(&project, &file, &(read(&project, &file) + added));
        let command = "run compose.yaml --request example.curl --experiment 'redeploy notes'";
        assert_contains(&run(&project, command, 0), &["added `size: any`", "known"]);

        let text = read(&project, &file);
        assert_contains(&text, &["# Written by", &format!("format: {FORMAT}"), "size: any", added]);
        assert!(!run(&project, command, 0).contains("size"));
        assert_eq!(read(&project, &file), text);
    }
}

#[test]
fn shrunk_finding_without_a_size_gets_that_of_its_original_seed() {
    let (_, project) = copies("accepted-shrunk", "store").next().unwrap();
    let file = finding(&project);
    let options = "compose.yaml --request example.curl --experiment 'redeploy notes'";
    run(&project, &format!("shrink {options} --max-runs 0 --force --output {file}"), 1);
    edit(&project, &file, "  size: any\n", "");
    edit(&project, &file, "warm-up, for: 3s", "warm-up, for: 100ms");
    write(&project, &file, &(read(&project, &file) + "accepted: it is a cache\n"));
    assert_contains(&run(&project, &format!("run {options}"), 0), &["added `size: any`"]);
}

#[test]
fn sweep_results_are_merged_and_replaced() {
    for (_, project) in copies("merged", "proxy") {
        let json = out_json(&expect_status(&project, "sweep --merge sweep.jsonl --format json", 1));
        assert_eq!([&json["summary"]["failed"], &json["format"]], [3, FORMAT]);
        run(&project, "sweep outage.yaml --explore --seeds 0..1 --output sweep.jsonl", 1);
        run(&project, "run outage.yaml --record failed.json", 0);
    }
}

#[test]
fn files_of_a_newer_or_a_too_old_release_are_errors() {
    let (_, project) = copies("newer", "proxy").last().unwrap();
    let file = finding(&project);
    for (name, key) in
        [("failed.json", "\"format\":"), ("sweep.jsonl", "\"format\":"), (&file, "format: ")]
    {
        edit(&project, name, &format!("{key}{FORMAT}"), &format!("{key}{}", FORMAT + 1));
    }
    let run_finding = format!("run {file}");
    for line in [
        "report failed.json",
        "why failed.json",
        "run sweep.jsonl --seed 1",
        "sweep --merge sweep.jsonl",
        &run_finding,
        "run outage.yaml",
    ] {
        expect_error(&project, line, &["a newer release of Squall wrote it", "upgrade Squall"]);
    }

    let (_, project) = copies("older", "proxy").next().unwrap();
    edit(&project, "failed.json", "\"0.2.0 (", "\"0.1.0 (");
    expect_error(&project, "report failed.json", &["too old to migrate"]);
}
