//! Checks that a test backs each promise in `SECURITY.md`.

use std::collections::BTreeSet;
use std::fs;

use regex::Regex;
use squall_tests::{root, texts};

#[test]
fn every_security_promise_names_tests_that_exist() {
    let definition =
        Regex::new(r"#\[(?:tokio::)?test[^\n]*\n(?: *#[^\n]*\n)* *(?:async )?fn (\w+)").unwrap();
    let mut tests = BTreeSet::new();
    for path in texts(&["rs"]) {
        let text = fs::read_to_string(root().join(path)).unwrap();
        tests.extend(definition.captures_iter(&text).map(|found| found[1].to_owned()));
    }
    let policy = fs::read_to_string(root().join("SECURITY.md")).unwrap();
    let promises = policy.split("\n## ").find(|section| section.starts_with("Promises")).unwrap();
    let rows = promises.lines().filter(|line| line.starts_with("| ") && !line.ends_with("tests |"));
    let rows: Vec<&str> = rows.collect();
    assert!(rows.len() > 10, "{rows:?}");
    for row in rows {
        let names = row.trim_end_matches('|').rsplit('|').next().unwrap();
        for name in names.split(',').map(|name| name.trim().trim_matches('`')) {
            assert!(tests.contains(name), "no test `{name}` for {row}");
        }
    }
}
