//! Tests that `squall report` and `squall run` write the same report files.

use crate::common::{assert_contains, err, expect_status, out, squall, write};
use crate::files::{SCENARIO, system};

#[test]
fn report_command_reproduces_the_output_of_a_run_from_its_saved_record() {
    let directory = system("report");
    write(&directory, "steady.yaml", SCENARIO);
    let files = [
        ("--html", "run.html"),
        ("--junit", "junit.xml"),
        ("--markdown", "run.md"),
        ("--perfetto", "trace.json"),
    ];
    let mut args = vec!["run", "steady.yaml", "--record", "run.json"];
    let all = files.map(|(flag, file)| [flag, file]);
    args.extend(all.as_flattened());
    let run = squall(&directory, &args);
    assert_eq!(run.status.code(), Some(0), "{}", err(&run));
    let read = |file: &str| std::fs::read_to_string(directory.join(file)).unwrap();
    let first = files.map(|(_, file)| read(file));
    assert!(first[0].contains("squall run steady.yaml --seed 1"));

    for (_, file) in files {
        std::fs::remove_file(directory.join(file)).unwrap();
    }
    let mut args = vec!["report", "run.json"];
    args.extend(all.as_flattened());
    let report = squall(&directory, &args);
    assert_eq!(report.status.code(), Some(0), "{}", err(&report));
    assert_eq!(out(&report), "");
    for ((_, file), first) in files.iter().zip(first) {
        assert!(read(file) == first, "{file} differs");
    }

    // Without an output option, `squall report` prints the text report.
    assert_eq!(out(&squall(&directory, &["report", "run.json"])), out(&run));
    let text = out(&squall(&directory, &["report", "run.json", "--verbose"]));
    assert!(text.contains("======= calm ========"), "{text}");
    assert!(text.contains("passed: steady"), "{text}");

    let too_late = expect_status(&directory, "run steady.yaml --junit no/such/junit.xml", 254);
    assert_eq!(out(&too_late), "", "the scenario must not run");
    assert_contains(&err(&too_late), &["there is no directory no/such"]);

    let nowhere = expect_status(&directory, "report run.json --html no/such/run.html", 254);
    assert_contains(&err(&nowhere), &["no/such/run.html: cannot write"]);
}
