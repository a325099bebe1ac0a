//! Tests that `squall report` and `squall run` write the same report files.

use crate::common::{directory_with, expect_error, expect_status, out, read, squall, write};
use crate::files::{SCENARIO, system};

#[test]
fn report_command_reproduces_the_output_of_a_run_from_its_saved_record() {
    let directory = system("report");
    write(&directory, "steady.yaml", SCENARIO);
    let options = "--html run.html --junit junit.xml --markdown run.md --perfetto trace.json";
    let files = ["run.html", "junit.xml", "run.md", "trace.json"];
    let run = expect_status(&directory, &format!("run steady.yaml --record run.json {options}"), 0);
    let first = files.map(|file| read(&directory, file));
    assert!(first[0].contains("squall run steady.yaml --seed 1"));

    for file in files {
        std::fs::remove_file(directory.join(file)).unwrap();
    }
    assert_eq!(out(&expect_status(&directory, &format!("report run.json {options}"), 0)), "");
    for (file, first) in files.iter().zip(first) {
        assert!(read(&directory, file) == first, "{file} differs");
    }

    // Without an output option, `squall report` prints the text report.
    assert_eq!(out(&squall(&directory, &["report", "run.json"])), out(&run));
    let text = out(&squall(&directory, &["report", "run.json", "--verbose"]));
    assert!(text.contains("======= calm ========"), "{text}");
    assert!(text.contains("passed: steady"), "{text}");

    let parts = ["there is no directory no/such"];
    expect_error(&directory, "run steady.yaml --junit no/such/junit.xml", &parts);

    let parts = ["no/such/run.html: cannot write"];
    expect_error(&directory, "report run.json --html no/such/run.html", &parts);
}

#[test]
fn unreadable_record_is_rejected_with_help() {
    let files = [("old.json", r#"{"summary": {}}"#), ("truncated.json", r#"{"summary": {"#)];
    let directory = directory_with("report-unreadable", &files);
    expect_error(&directory, "report old.json", &["missing field", "writes one"]);
    expect_error(&directory, "report truncated.json", &["the file is truncated"]);
}
