//! Tests of the terminal report.

use std::collections::BTreeMap;

use squall_record::{
    Event, Expectation, Experiment, Failure, Fault, HttpResult, IgnoredSetting, Invariant,
    KubectlVerb, Latency, Phase, PlatformKind, ProcessAction, RequestRecord, RunRecord, Summary,
    THE_SYSTEM_STARTS, TimedEvent, Verdict,
};
use squall_report::text::{TextReport, Verbosity};

use crate::common::{terminal, verbose_summary, written};

fn request(sent_ms: u64, latency_ms: u64, status: Option<u16>, number: usize) -> RequestRecord {
    let served = |names: [&str; 2]| status.map(|_| names[number % 2].into());
    let outcome = status.map_or(HttpResult::Failure(Failure::Timeout), HttpResult::Status);
    RequestRecord {
        backend: served(["backend1", "backend2"]),
        database: served(["postgres-slave1", "postgres-slave2"]),
        ..RequestRecord::new("load".into(), sent_ms * 1000, latency_ms * 1000, outcome)
    }
}

pub(crate) fn record() -> RunRecord {
    let mut requests: Vec<RequestRecord> =
        (0..6_usize).map(|n| request(5000 + 500 * n as u64, 2, Some(200), n)).collect();
    requests[3].latency_us = 1_250_000;
    requests.push(request(8000, 3000, None, 0));

    let count = |pairs: &[(&str, u64)]| -> BTreeMap<String, u64> {
        pairs.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
    };
    let expectation = |what: &str, expected: &str, actual: &str, passed| Expectation {
        what: what.to_owned(),
        expected: expected.to_owned(),
        actual: actual.to_owned(),
        passed,
    };

    let phases = vec![
        Phase {
            name: "one database is gone".to_owned(),
            from_ms: 5000,
            to_ms: 10_000,
            requests: 7,
            ok: 6,
            failed: 1,
            by_status: count(&[("200", 6), ("timeout", 1)]),
            by_backend: count(&[("backend1", 3), ("backend2", 3)]),
            by_database: count(&[("postgres-slave1", 3), ("postgres-slave2", 3)]),
            latency_ms: Some(Latency { p50: 2.0, p90: 1250.0, p99: 1250.0, max: 1250.0 }),
            max_latency_ms: 3000.0,
            expectations: vec![
                expectation("success", "100%", "85.7%", Some(false)),
                expectation("max latency", "< 5s", "3.000 s", Some(true)),
            ],
            ..Phase::default()
        },
        Phase {
            name: "silence".to_owned(),
            from_ms: 10_000,
            to_ms: 12_000,
            expectations: vec![expectation("success", "100%", "nothing to count", None)],
            ..Phase::default()
        },
    ];

    RunRecord {
        summary: Summary {
            scenario: "kill-follower".to_owned(),
            seed: 7,
            verdict: Verdict::Failed,
            virtual_ms: 12_000,
            wall_ms: 31,
            events: 4321,
            trace_hash: "00c0ffee".to_owned(),
            phases,
            ignored: vec![
                ignored_setting(3, "logging"),
                ignored_setting(7, "logging"),
                ignored_setting(8, "ulimits"),
                ignored_setting(5, "mem_limit: no program runs out of memory here"),
                ignored_setting(9, "mem_limit: no program runs out of memory here"),
            ],
            notes: vec!["http delay 1s: nginx got no HTTP request that it concerns".to_owned()],
            invariants: vec![Invariant {
                name: "every-request-answered".to_owned(),
                passed: Some(false),
                detail: "1 of 7 not answered".to_owned(),
                ..Invariant::default()
            }],
            ..Summary::default()
        },
        requests,
        events: vec![TimedEvent::new(6_000_000, "postgres-slave2", ProcessAction::Kill.into())],
        ..RunRecord::default()
    }
}

fn ignored_setting(line: u32, what: &str) -> IgnoredSetting {
    IgnoredSetting { file: "docker-compose.yml".to_owned(), line, what: what.to_owned() }
}

#[test]
fn ignored_setting_of_a_whole_file_has_no_line_number() {
    let mut record = record();
    record.summary.ignored = vec![ignored_setting(0, "logging"), ignored_setting(0, "a: why")];
    let text = verbose_summary(&record);
    assert!(text.contains("compose.yml: logging\n    a: why (docker-compose.yml)\n"), "{text}");
}

#[test]
fn text_report_has_colours_and_matches_snapshot() {
    let record = record();
    let mut text = TextReport::new(Vec::new());
    text.head("kill-follower", Some("One of two databases dies."), 7).unwrap();
    text.up(5000).unwrap();
    for view in record.views() {
        text.phase(&view).unwrap();
    }
    text.summary(&record).unwrap();
    text.note("replay", "squall run kill-follower.yaml --seed 7").unwrap();
    let styled = String::from_utf8(text.into_inner()).unwrap();
    assert!(styled.contains("\u{1b}[31m"), "{styled}");
    let plain = anstream::adapter::strip_str(&styled).to_string();
    assert_eq!(plain, include_str!("text.expected"), "\n{plain}");
}

fn one_screen(record: &RunRecord) -> String {
    terminal(record, Verbosity::Normal)
}

#[test]
fn long_lists_show_the_failed_checks_and_the_last_faults() {
    let mut record = record();
    let failed = record.summary.invariants[0].clone();
    let passed = |n| Invariant { name: format!("ok-{n}"), passed: Some(true), ..failed.clone() };
    record.summary.invariants.splice(0..0, (0..20).map(passed));
    // The only failing request is sent at 8 s.
    let fault = |n: u64| {
        TimedEvent::new(
            7_900_000 + n * 1000,
            "a",
            Event::Fault { fault: Fault::Command(String::new()), description: format!("f{n}") },
        )
    };
    record.events = (0..30).map(fault).collect();
    let text = one_screen(&record);
    assert!(text.lines().count() <= 20, "{text}");
    assert!(text.contains("a: f29") && !text.contains("a: f20"), "{text}");
    let checks = text.split("\n\n").nth(2).unwrap();
    let marks: Vec<_> = checks.lines().filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(marks[..4], ["FAIL", "FAIL", "INCONCLUSIVE", "PASS"], "{text}");
}

#[test]
fn pass_row_covers_only_the_expectations_that_were_met() {
    let pass_row = |record: &RunRecord| {
        let text = one_screen(record);
        let row = text.lines().find(|line| line.contains("PASS")).unwrap();
        Vec::from_iter(row.split_whitespace()).join(" ")
    };
    let mut record = record();
    assert_eq!(pass_row(&record), "PASS max latency in \"one database is gone\" 3.000 s");
    let expectations = record.summary.phases.iter_mut().flat_map(|phase| &mut phase.expectations);
    expectations.for_each(|expectation| expectation.passed = Some(true));
    assert!(pass_row(&record).starts_with("PASS 3 checks success in "));
}

#[test]
fn request_that_counts_in_a_later_phase_is_reported() {
    let mut record = record();
    record.summary.phases[0].moved.to_later.insert(6);
    record.summary.phases[1].moved.from_earlier.insert(6);
    let text = terminal(&record, Verbosity::Verbose);
    let line = "request 6: in flight during a step; counted in \"silence\"";
    assert!(text.contains(line), "{text}");
}

#[test]
fn inconclusive_headline_gives_the_reason() {
    let mut record = record();
    record.summary.verdict = Verdict::Inconclusive;
    record.summary.invariants.clear();
    record.summary.phases.remove(0);
    let headline = "kill-follower: cannot evaluate success in \"silence\" (nothing to count)";
    let text = terminal(&record, Verbosity::Quiet);
    assert!(text.contains(headline), "{text}");
}

#[test]
fn headline_of_a_failed_startup_gives_the_cause() {
    let mut record = record();
    let name = THE_SYSTEM_STARTS.to_owned();
    let detail = "db exited".to_owned();
    record.summary.invariants =
        vec![Invariant { name, passed: Some(false), detail, ..Invariant::default() }];
    let text = terminal(&record, Verbosity::Quiet);
    assert!(text.contains("failed: kill-follower: the-system-starts: db exited"), "{text}");
}

#[test]
fn outage_is_measured_until_the_step_that_reverses_its_fault() {
    // The only failing request is sent after 6.5 s.
    let reported = |steps: &[(u64, Event)]| {
        let mut record = record();
        record.requests = vec![request(6_100, 2, Some(200), 0), request(7_000, 2, None, 1)];
        let step =
            |(at_ms, event): &(u64, Event)| TimedEvent::new(at_ms * 1000, "a", event.clone());
        record.events = steps.iter().map(step).collect();
        verbose_summary(&record)
    };
    let drain = reported(&[
        (5_000, KubectlVerb::Drain.into()),
        (6_500, KubectlVerb::Uncordon.into()),
        (6_600, Fault::PowerOff.into()),
        (8_000, Fault::PowerOn.into()),
    ]);
    assert!(drain.contains("no request fails, the slowest takes 2.0 ms"), "{drain}");
    let kill = reported(&[
        (5_000, ProcessAction::Kill.into()),
        (6_500, Event::Ran("ls".to_owned())),
        (8_000, ProcessAction::Start.into()),
    ]);
    assert!(kill.contains("without a   50% of the requests fail\n"), "{kill}");
}

#[test]
fn json_report_is_one_object_with_verdict() {
    let text = written(|out| squall_report::json::write(out, &record()));
    let json: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json["verdict"], "failed");
    assert_eq!(json["phases"][0]["by_status"]["timeout"], 1);
    assert_eq!(json["phases"][1]["latency_ms"], serde_json::Value::Null);
    assert!(text.ends_with('\n'));
}

#[test]
fn experiments_on_a_real_platform_name_the_requests_that_are_not_sent() {
    let mut record = record();
    record.summary.platform = PlatformKind::Docker;
    record.summary.experiments.push(Experiment { name: "upgrade".into(), ..Default::default() });
    record.origin.description = Some("Reads with GET /.\nNot sent: GET /old.\n\nDetails.".into());

    let text = written(|out| TextReport::new(out).results(&record));
    assert!(text.contains("Not sent: GET /old.") && !text.contains("Details."), "{text}");
}
