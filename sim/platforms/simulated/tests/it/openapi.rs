//! Default scenarios for APIs with an OpenAPI document: real bugs are found, and nothing else is
//! reported.

mod fake_api;

use squall_discovery::{DiscoveryOutcome, Examples, Goal, Probes, discover, generate};
use squall_record::Verdict;
use squall_scenario::file::write::write;

use crate::common::{exec, serialized_plan, simulate};
use fake_api::PASSWORD;

/// Runs the default scenario of the API in `mode`. Returns the verdict and the detail of `set`, or
/// the reason why discovery stopped.
fn run(mode: &str) -> (Verdict, String) {
    let directory = tempfile::tempdir().unwrap();
    let compose = format!(
        "services: {{api: {{image: test/api, ports: ['8080:80'], environment: {{MODE: {mode}, API_KEY: {PASSWORD}}}}}}}"
    );
    std::fs::write(directory.path().join("compose.yaml"), compose).unwrap();
    std::fs::write(
        directory.path().join(".env"),
        format!("ADMIN_USER=ann\nADMIN_PASSWORD={PASSWORD}"),
    )
    .unwrap();

    let plan = |text: &str| {
        let plan = serialized_plan(directory.path(), text, &[("api", fake_api::load)]);
        plan.unwrap_or_else(|error| panic!("{error}\n{text}"))
    };
    let system = plan(
        "scenario: x\nsystem: {compose: compose.yaml, use: {test/api: api}}\nexperiments: default",
    );

    let (sender, reports) = std::sync::mpsc::channel();
    let report = move |_, activity: &str| drop(sender.send(activity.to_owned()));
    let variables = system.client_variables(directory.path());
    let outcome = discover(&system, variables, Examples::default(), exec, report).unwrap();
    let reports = Vec::from_iter(reports.try_iter());
    assert!(reports[0].starts_with("starting the system, 0 s"), "{reports:?}");
    assert!(reports.iter().any(|it| it.starts_with("verifying writes")), "{reports:?}");

    let discovery = match outcome {
        DiscoveryOutcome::Found(discovery) => discovery,
        DiscoveryOutcome::NoWorkingRequest(record) => {
            return (record.summary.verdict, record.summary.unsupported.concat());
        }
    };
    let probes = Probes { discovery: Some(*discovery), upgrade: None };
    let generated = |plan: &_, is_simulated| {
        let goal = Goal { is_simulated, explores: false };
        write(&generate(plan, &probes, goal).unwrap().scenario, "")
    };
    let text = generated(&system, true);
    assert!(!text.contains(PASSWORD) && text.contains("- set:"), "{text}");

    let real = |allows_writes| {
        let mut system = system.clone();
        system.permissions.allows_writes = allows_writes;
        generated(&system, false)
    };
    let reads = real(false);
    assert!(!reads.contains("name: write-") && !reads.contains("concurrent"), "{reads}");
    assert!(real(true).contains("name: write-"), "{}", real(true));
    assert!(real(true).contains("concurrent") && !real(true).contains("hang up"), "{}", real(true));
    assert!(!text.contains("power_off"), "the data is only in memory: {text}");

    let record = simulate(&plan(&text), 1);
    let summary = record.summary;
    let (set, others): (Vec<_>, Vec<_>) =
        summary.invariants.into_iter().partition(|one| one.name == "set");
    assert!(others.iter().all(|one| one.passed != Some(false)), "{mode}: {others:?}");
    (summary.verdict, set.into_iter().next().unwrap().detail)
}

fn assert_results(verdict: Verdict, cases: &[(&str, &str)]) {
    for (mode, detail) in cases {
        let result = run(mode);
        assert!(result.0 == verdict && result.1.contains(detail), "{mode}: {result:?}");
    }
}

#[test]
fn correct_apis_pass_despite_expired_sessions_pages_caches_and_rate_limits() {
    assert_results(
        Verdict::Passed,
        &[
            ("limit skip 502", "the client's own retries duplicated"),
            ("signup page cache", "acknowledged elements were read"),
            ("key limit cursor error-200 quota", "acknowledged elements were read"),
        ],
    );
}

#[test]
fn lost_and_duplicated_writes_fail_the_run() {
    assert_results(
        Verdict::Failed,
        &[
            ("limit page write-behind", " lost: "),
            ("basic by-id write-behind", " lost: "),
            ("key limit skip race", " lost: "),
            ("limit skip repeat", "the client sent it once, so the system repeated the write"),
        ],
    );
}

#[test]
fn reads_that_may_be_incomplete_are_inconclusive() {
    assert_results(
        Verdict::Inconclusive,
        &[("latest", "may be truncated"), ("key limit skip unstable", "an item is on two pages")],
    );
}

#[test]
fn writes_that_are_lost_or_duplicated_without_faults_stop_discovery() {
    assert_results(
        Verdict::Inconclusive,
        &[
            ("key limit skip twice", "listed more than once"),
            ("key limit skip drop", "is not listed"),
        ],
    );
}
