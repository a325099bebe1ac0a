//! Tests of history diagrams.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use squall_record::{
    Event, Failure, Fault, HttpResult, Invariant, Line, Log, ProcessAction, RequestRecord,
    RunRecord, TimedEvent,
};
use squall_report::history::draw::{DiagramWindow, draw, svg, text};

use crate::common::{empty_record, written};

fn request(client: &str, sent_us: u64, latency_us: u64, value: Option<i64>) -> RequestRecord {
    RequestRecord {
        value,
        ..RequestRecord::new(client.into(), sent_us, latency_us, HttpResult::Status(200))
    }
}

fn line(at_us: u64, host: &str, op: &str, value: i64) -> Line {
    Line::new(at_us, host, format!(r#"{{"counter":1,"op":"{op}","value":{value},"other":true}}"#))
}

fn record(requests: Vec<RequestRecord>, lines: Vec<Line>, blames: Vec<usize>) -> RunRecord {
    let failed = Invariant {
        name: "linearizable".to_owned(),
        passed: Some(false),
        detail: "2 increments answered 13, sent at 12.340 s and 12.341 s".to_owned(),
        blames,
        ..Invariant::default()
    };
    let mut record = RunRecord { requests, log: Log { lines, dropped: 0 }, ..empty_record() };
    record.summary.invariants.push(failed);
    record
}

/// Returns the history of `lock-early-release`: two instances read 12, and both write 13.
fn lost_update() -> RunRecord {
    let mut requests = vec![
        request("increments", 12_300_000, 20_000, Some(12)),
        request("increments", 12_340_000, 30_000, Some(13)),
        request("increments", 12_341_000, 37_000, Some(13)),
        request("fetches", 12_375_000, 3_000, Some(13)),
        request("increments", 12_372_000, 14_000, None),
        request("increments", 12_380_000, 60_000, None),
        request("increments", 13_000_000, 60_000, Some(14)),
    ];
    requests[4].outcome = HttpResult::Status(503);
    requests[5].outcome = HttpResult::Failure(Failure::Timeout);
    let lines = vec![
        line(12_318_000, "counter-0", "wrote", 12),
        line(12_350_000, "counter-1", "read", 12),
        line(12_355_000, "counter-2", "read", 12),
        line(12_369_000, "counter-1", "wrote", 13),
        line(12_377_000, "counter-2", "wrote", 13),
        line(12_377_500, "counter-0", "read", 13),
        Line::new(12_360_000, "counter-0", "a line with \"counter\" that is not JSON"),
    ];
    let mut record = record(requests, lines, vec![1, 2]);
    record.events.push(TimedEvent::new(12_352_000, "etcd0", ProcessAction::Pause.into()));
    record
}

fn render(record: &RunRecord, clients: &[&str], around_us: Option<u64>) -> (String, String) {
    let clients: Vec<String> = clients.iter().map(|name| (*name).to_owned()).collect();
    let window = DiagramWindow::select(record, &clients, around_us).unwrap();
    let drawing = draw(record, &clients, window);
    (written(|out| text::write(&drawing, out)), written(|out| svg::write(&drawing, out)))
}

#[test]
fn diagram_shows_lost_update() {
    let (diagram, _) = render(&lost_update(), &[], None);
    let expected = include_str!("draw.expected");
    assert_eq!(diagram, expected, "\n{diagram}");
}

#[test]
fn diagram_is_centred_on_given_time() {
    let (diagram, _) = render(&lost_update(), &["fetches"], Some(13_000_000));
    assert!(diagram.starts_with("around 13.000 s\n"), "{diagram}");
    assert!(diagram.contains("├─"), "{diagram}");
    assert!(!diagram.contains("increments"), "{diagram}");
}

#[test]
fn diagram_without_violation_shows_first_requests() {
    let mut record = lost_update();
    record.summary.invariants[0].passed = Some(true);
    let (diagram, _) = render(&record, &["increments"], None);
    assert!(
        diagram.starts_with("no failed check lists a request; showing the first requests\n"),
        "{diagram}"
    );
    record.requests.clear();
    assert_eq!(DiagramWindow::select(&record, &[], None), None);
}

#[test]
fn svg_marks_violations_and_escapes_labels() {
    let mut record = lost_update();
    record.events[0].event = Event::Fault {
        fault: Fault::Command(String::new()),
        description: "<paused> & \"more\"".to_owned(),
    };
    let (_, image) = render(&record, &[], None);
    assert!(image.contains(">13!</text>"), "{image}");
    assert!(image.contains(">12→13!</text>"), "{image}");
    assert!(image.contains("etcd0 &lt;paused&gt; &amp; &quot;more&quot;"));
    assert!(image.contains("stroke-dasharray"), "the indeterminate request is dashed");
}

#[test]
fn crowded_diagram_keeps_violating_requests_and_counts_those_it_omits() {
    let mut requests: Vec<RequestRecord> =
        (0..200).map(|at| request("increments", 1000 + at, 500, Some(at as i64))).collect();
    requests.push(request("increments", 1100, 500, Some(7)));
    let (diagram, _) = render(&record(requests, vec![], vec![7, 200]), &[], None);
    assert!(diagram.contains(" more\n"), "{diagram}");
    assert_eq!(diagram.matches("7!").count(), 3, "two bars and the legend:\n{diagram}");
}

fn requests() -> impl Strategy<Value = Vec<RequestRecord>> {
    let outcome = prop_oneof![
        Just(HttpResult::Status(200)),
        Just(HttpResult::Status(503)),
        Just(HttpResult::Failure(Failure::Timeout))
    ];
    let one = (0..3_u8, any::<u64>(), 0..100_000_000_u64, option::of(any::<i64>()), outcome);
    let one = one.prop_map(|(client, sent_us, latency_us, value, outcome)| RequestRecord {
        outcome,
        ..request(&format!("client{client}"), sent_us >> (client * 20), latency_us, value)
    });
    vec(one, 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Text lines fit a terminal, and all text in the SVG is escaped.
    #[test]
    fn diagram_of_any_run_fits_the_width_limit_and_has_balanced_svg_tags(
        requests in requests(),
        lines in vec((any::<u64>(), 0..3_u8, any::<bool>(), any::<i64>()), 0..20),
        blames in vec(0..50_usize, 0..3),
        around_us in option::of(any::<u64>()),
    ) {
        let lines = lines.into_iter().map(|(at_us, host, is_write, value)| {
            let op = if is_write { "wrote" } else { "read" };
            line(at_us, &format!("a-very-long-name-of-a-pod-{host}"), op, value)
        });
        let record = record(requests, lines.collect(), blames);
        if DiagramWindow::select(&record, &[], around_us).is_some() {
            let (diagram, image) = render(&record, &[], around_us);
            let lanes = diagram.lines().skip(1).take_while(|line| !line.starts_with("├─7"));
            for line in lanes {
                prop_assert!(line.chars().count() <= 106, "{}", line);
            }
            prop_assert_eq!(image.matches('<').count(), image.matches('>').count());
        }
    }
}
