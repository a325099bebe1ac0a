//! Tests of the report files, using a record whose strings all contain markup.

use serde_json::Value;
use squall_record::{
    BuildInfo, ContainerInfo, Event, Fault, Implementation, Invocation, RunRecord, Verdict,
};
use squall_report::text::TextReport;
use squall_report::{json, junit, markdown, page, perfetto};

use crate::common::written;

const HOSTILE: &str = "</script><img src=x onerror=\"alert('1')\"> & | `a` \u{1b}[31m";

fn hostile() -> RunRecord {
    let mut record = crate::text::record();
    let summary = &mut record.summary;
    summary.scenario = HOSTILE.to_owned();
    summary.phases[0].name = HOSTILE.to_owned();
    summary.phases[0].expectations[0].actual = HOSTILE.to_owned();
    summary.invariants[0].detail = HOSTILE.to_owned();
    summary.ignored[0].what = HOSTILE.to_owned();
    summary.notes[0] = HOSTILE.to_owned();
    record.requests[0].backend = Some(HOSTILE.into());
    record.requests[6].request = Some(HOSTILE.into());
    record.events[0].event =
        Event::Fault { fault: Fault::Command(String::new()), description: HOSTILE.to_owned() };
    record.origin.description = Some(HOSTILE.to_owned());
    record.origin.replay =
        Some(Invocation { program: "squall".to_owned(), ..Invocation::default() }.replay(
            "a<b>.yaml",
            &Default::default(),
            Some(7),
        ));
    record
}

#[test]
fn every_report_format_shows_the_date_and_how_each_container_was_run() {
    let mut record = crate::text::record();
    record.origin.containers = vec![ContainerInfo {
        not_rebuilt: false,
        name: "cache".to_owned(),
        image: Some("redis:7".to_owned()),
        implementation: Implementation::RealProgram,
        program: "/usr/bin/redis-server".to_owned(),
        version: Some("7.0.15".to_owned()),
        assumed: vec!["it computes nothing".to_owned()],
    }];
    record.origin.build =
        Some(BuildInfo { squall: "0.1.0".to_owned(), date: "2026-12-24 18:00 UTC".to_owned() });
    for report in [
        written(|out| TextReport::new(out).record(&record)),
        written(|out| page::write(out, &record)),
        written(|out| markdown::write(out, &record)),
        written(|out| junit::write(out, &record)),
    ] {
        for part in [
            "cache",
            "the real redis-server 7.0.15",
            "computes nothing",
            "2026-12-24 18:00 UTC",
            "0.1.0",
        ] {
            assert!(report.contains(part), "no `{part}` in {report}");
        }
    }
    let report: Value = serde_json::from_str(&written(|out| json::write(out, &record))).unwrap();
    assert_eq!(report["containers"][0]["implementation"], "real-program");
    assert_eq!(report["squall"], "0.1.0");
}

#[test]
fn html_page_escapes_all_record_text() {
    let page = written(|out| page::write(out, &hostile()));
    assert!(!page.contains("<img"));
    assert_eq!(page.matches("</script>").count(), 4);
    let (_, rest) = page.split_once("class=\"data\">").unwrap();
    let data: Value = serde_json::from_str(rest.split_once("</script>").unwrap().0).unwrap();
    assert_eq!(data["phases"][0]["what"], HOSTILE);
    assert_eq!(data["details"]["6"]["request"], HOSTILE);
    assert_eq!(data["ok"].as_array().unwrap().len(), 6);
    assert_eq!(data["failed"].as_array().unwrap().len(), 1);
    assert_eq!(data["why"], "squall why 'a<b>.yaml' --seed 7");
}

#[test]
fn html_report_of_a_docker_run_does_not_suggest_the_why_command() {
    let mut record = hostile();
    record.summary.platform = squall_record::PlatformKind::Docker;
    assert!(written(|out| page::write(out, &record)).contains("\"why\":null"));
}

#[test]
fn junit_has_one_case_per_check() {
    let xml = written(|out| junit::write(out, &hostile()));
    let document = roxmltree::Document::parse(&xml).unwrap();
    let all = |name| document.descendants().filter(move |node| node.has_tag_name(name));
    let names: Vec<_> = all("testcase").map(|node| node.attribute("name")).collect();
    let expected = ["success", "max latency", "success", "every-request-answered"];
    assert_eq!(names, expected.map(Some));
    let root = document.root_element();
    assert_eq!(root.attribute("tests"), Some("4"));
    assert_eq!(root.attribute("failures"), Some("2"));
    // An inconclusive check counts as an error.
    assert_eq!(root.attribute("errors"), Some("1"));
    let failure = all("failure").next().unwrap();
    assert!(failure.text().unwrap().contains("squall run 'a<b>.yaml' --seed 7"));
}

#[test]
fn junit_reports_error_for_run_without_checks() {
    let mut record = crate::text::record();
    record.summary.phases.clear();
    record.summary.invariants.clear();
    record.summary.verdict = Verdict::Inconclusive;
    let xml = written(|out| junit::write(out, &record));
    let document = roxmltree::Document::parse(&xml).unwrap();
    assert_eq!(document.root_element().attribute("errors"), Some("1"));
}

#[test]
fn perfetto_trace_has_one_track_per_host_and_no_overlapping_slices() {
    let trace: Value =
        serde_json::from_str(&written(|out| perfetto::write(out, &hostile()))).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let of = |ph: &'static str| events.iter().filter(move |event| event["ph"] == ph);
    let lanes: Vec<&str> = of("M").map(|one| one["args"]["name"].as_str().unwrap()).collect();
    for lane in ["faults", "load", "backend2", "postgres-slave2"] {
        assert_eq!(lanes.iter().filter(|name| **name == lane).count(), 1, "{lane}");
    }
    assert!(of("i").any(|one| one["name"] == HOSTILE && one["cat"] == "fault"));
    let slices: Vec<[u64; 4]> = of("X")
        .map(|one| ["pid", "tid", "ts", "dur"].map(|key| one[key].as_u64().unwrap()))
        .collect();
    for [pid, tid, from, length] in &slices {
        assert_ne!(pid, tid, "the viewer takes that row for the lane's main one");
        let crossed = slices.iter().filter(|[p, t, start, _]| {
            (p, t) == (pid, tid) && start > from && *start < from + length
        });
        assert_eq!(crossed.count(), 0);
    }
}

#[test]
fn markdown_lists_failed_checks_first() {
    let text = written(|out| markdown::write(out, &hostile()));
    let lines: Vec<&str> = text.lines().skip(1).collect();
    assert!(
        lines[0].starts_with("### ❌")
            && lines[0]
                .ends_with("failed: every-request-answered is violated; 1 more failed check"),
        "{text}"
    );
    assert!(lines[2].starts_with("- **success** in "), "{text}");
    assert!(!text.contains("<img") || text.contains("\\<img"), "{text}");
    let table: Vec<&&str> = lines.iter().filter(|line| line.starts_with('|')).collect();
    assert_eq!(table.len(), 4, "{text}");
    for row in table {
        assert_eq!(row.replace("\\|", "").matches('|').count(), 8, "{row}");
    }
    assert!(
        text.ends_with("```sh\nsquall run 'a<b>.yaml' --seed 7 --expect-trace 00c0ffee\n```\n"),
        "{text}"
    );
}
