//! Checks that output quoted in the book matches a real run.

use std::fs;

use squall_report::request_trace;
use squall_tests::{plan, root, run_seed};

#[test]
#[ignore = "slow: simulates a failover twice; use a release build"]
fn request_trace_shown_in_the_docs_matches_the_actual_output() {
    let plan = plan(&root().join("scenarios/weather-patroni/kill-leader.yaml")).unwrap();
    let record = run_seed(&plan, 1).unwrap();
    let failed = record.requests.iter().position(|sample| !sample.is_ok());
    let followed =
        squall_platform_simulated::trace_requests(&plan, squall_service::exec, &record, failed)
            .unwrap();
    let text = request_trace::text(followed.values().next().unwrap());
    let book = fs::read_to_string(root().join("docs/src/why.md")).unwrap();
    // Ignore digits: which member is the leader, and exactly when it is killed, depend on the
    // random streams.
    let strip_digits = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    assert!(
        strip_digits(&book).contains(&strip_digits(&text)),
        "docs/src/why.md does not contain this output:\n{text}"
    );
}
