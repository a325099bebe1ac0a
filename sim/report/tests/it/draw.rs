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

fn sample(client: &str, sent_us: u64, latency_us: u64, value: Option<i64>) -> RequestRecord {
    RequestRecord {
        value,
        ..RequestRecord::new(client.into(), sent_us, latency_us, HttpResult::Status(200))
    }
}

fn line(at_us: u64, host: &str, op: &str, value: i64) -> Line {
    Line::new(at_us, host, format!(r#"{{"counter":1,"op":"{op}","value":{value},"other":true}}"#))
}

fn record(samples: Vec<RequestRecord>, lines: Vec<Line>, blames: Vec<usize>) -> RunRecord {
    let broken = Invariant {
        name: "linearizable".to_owned(),
        passed: Some(false),
        detail: "2 increments answered 13, sent at 12.340 s and 12.341 s".to_owned(),
        blames,
        ..Invariant::default()
    };
    let mut record =
        RunRecord { requests: samples, log: Log { lines, dropped: 0 }, ..empty_record() };
    record.summary.invariants.push(broken);
    record
}

/// Returns the history of `lock-early-release`: two instances read 12, and both write 13.
fn lost_update() -> RunRecord {
    let mut samples = vec![
        sample("increments", 12_300_000, 20_000, Some(12)),
        sample("increments", 12_340_000, 30_000, Some(13)),
        sample("increments", 12_341_000, 37_000, Some(13)),
        sample("fetches", 12_375_000, 3_000, Some(13)),
        sample("increments", 12_372_000, 14_000, None),
        sample("increments", 12_380_000, 60_000, None),
        sample("increments", 13_000_000, 60_000, Some(14)),
    ];
    samples[4].outcome = HttpResult::Status(503);
    samples[5].outcome = HttpResult::Failure(Failure::Timeout);
    let lines = vec![
        line(12_318_000, "counter-0", "wrote", 12),
        line(12_350_000, "counter-1", "read", 12),
        line(12_355_000, "counter-2", "read", 12),
        line(12_369_000, "counter-1", "wrote", 13),
        line(12_377_000, "counter-2", "wrote", 13),
        line(12_377_500, "counter-0", "read", 13),
        Line::new(12_360_000, "counter-0", "a line with \"counter\" that is not JSON"),
    ];
    let mut record = record(samples, lines, vec![1, 2]);
    record.events.push(TimedEvent::new(12_352_000, "etcd0", ProcessAction::Pause.into()));
    record
}

fn render(record: &RunRecord, clients: &[&str], around_us: Option<u64>) -> (String, String) {
    let clients: Vec<String> = clients.iter().map(|name| (*name).to_owned()).collect();
    let stretch = DiagramWindow::select(record, &clients, around_us).unwrap();
    let drawing = draw(record, &clients, stretch);
    (written(|out| text::write(&drawing, out)), written(|out| svg::write(&drawing, out)))
}

#[test]
fn diagram_shows_lost_update() {
    let (letters, _) = render(&lost_update(), &[], None);
    let expected = include_str!("draw.expected");
    assert_eq!(letters, expected, "\n{letters}");
}

#[test]
fn diagram_is_centred_on_given_time() {
    let (letters, _) = render(&lost_update(), &["fetches"], Some(13_000_000));
    assert!(letters.starts_with("around 13.000 s\n"), "{letters}");
    assert!(letters.contains("├─"), "{letters}");
    assert!(!letters.contains("increments"), "{letters}");
}

#[test]
fn diagram_without_violation_shows_first_requests() {
    let mut record = lost_update();
    record.summary.invariants[0].passed = Some(true);
    let (letters, _) = render(&record, &["increments"], None);
    assert!(
        letters.starts_with("no invariant violation lists a request; showing the first requests\n"),
        "{letters}"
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
    let (_, picture) = render(&record, &[], None);
    assert!(picture.contains(">13!</text>"), "{picture}");
    assert!(picture.contains(">12→13!</text>"), "{picture}");
    assert!(picture.contains("etcd0 &lt;paused&gt; &amp; &quot;more&quot;"));
    assert!(picture.contains("stroke-dasharray"), "the indeterminate request is dashed");
}

#[test]
fn crowded_diagram_keeps_violating_requests_and_counts_those_it_omits() {
    let mut samples: Vec<RequestRecord> =
        (0..200).map(|at| sample("increments", 1000 + at, 500, Some(at as i64))).collect();
    samples.push(sample("increments", 1100, 500, Some(7)));
    let (letters, _) = render(&record(samples, vec![], vec![7, 200]), &[], None);
    assert!(letters.contains(" more\n"), "{letters}");
    assert_eq!(letters.matches("7!").count(), 3, "two bars and the legend:\n{letters}");
}

fn samples() -> impl Strategy<Value = Vec<RequestRecord>> {
    let outcome = prop_oneof![
        Just(HttpResult::Status(200)),
        Just(HttpResult::Status(503)),
        Just(HttpResult::Failure(Failure::Timeout))
    ];
    let one = (0..3_u8, any::<u64>(), 0..100_000_000_u64, option::of(any::<i64>()), outcome);
    let one = one.prop_map(|(client, sent_us, latency_us, value, outcome)| RequestRecord {
        outcome,
        ..sample(&format!("client{client}"), sent_us >> (client * 20), latency_us, value)
    });
    vec(one, 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Text lines fit a terminal, and all text in the SVG is escaped.
    #[test]
    fn diagram_of_any_run_fits_the_width_limit_and_has_balanced_svg_tags(
        samples in samples(),
        lines in vec((any::<u64>(), 0..3_u8, any::<bool>(), any::<i64>()), 0..20),
        blames in vec(0..50_usize, 0..3),
        around_us in option::of(any::<u64>()),
    ) {
        let lines = lines.into_iter().map(|(at_us, host, is_write, value)| {
            let op = if is_write { "wrote" } else { "read" };
            line(at_us, &format!("a-very-long-name-of-a-pod-{host}"), op, value)
        });
        let record = record(samples, lines.collect(), blames);
        if DiagramWindow::select(&record, &[], around_us).is_some() {
            let (letters, picture) = render(&record, &[], around_us);
            let lanes = letters.lines().skip(1).take_while(|line| !line.starts_with("├─7"));
            for line in lanes {
                prop_assert!(line.chars().count() <= 106, "{}", line);
            }
            prop_assert_eq!(picture.matches('<').count(), picture.matches('>').count());
        }
    }
}
