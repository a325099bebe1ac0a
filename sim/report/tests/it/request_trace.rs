//! Tests of request trace rendering, using a request to a killed server.

use squall_record::RequestTrace;
use squall_record::request_trace::{FaultHit, Message, TraceNote};
use squall_report::request_trace::{svg, text};

fn message(from: usize, to: usize, sent_us: u64, arrived_us: Option<u64>, what: &str) -> Message {
    Message { from, to, sent_us, arrived_us, what: what.to_owned(), is_repeated: false }
}

fn example_trace() -> RequestTrace {
    let syn = message(1, 2, 13_000_400, None, "SYN");
    let again = Message { sent_us: 14_000_400, is_repeated: true, ..syn.clone() };
    RequestTrace {
        why: "Request 812 got 504 after 3.001 s: nginx called \"backend2\", which was killed at 12.000 s"
            .to_owned(),
        hosts: vec!["load".into(), "nginx".into(), "backend2".into()],
        messages: vec![
            message(0, 1, 13_000_000, Some(13_000_200), "GET /data?a=1&b=<2>"),
            syn,
            again,
            message(1, 0, 16_000_400, Some(16_000_600), "HTTP 504"),
        ],
        notes: vec![TraceNote {
            host: 1,
            at_us: 16_000_400,
            what: "connect timed out".to_owned(),
        }],
        faults: vec![FaultHit {
            what: "killed".to_owned(),
            hosts: vec![2],
            from_us: 12_000_000,
            to_us: None,
        }],
    }
}

#[test]
fn request_trace_text_starts_with_the_cause_of_the_failure() {
    let expected = "\
Request 812 got 504 after 3.001 s: nginx called \"backend2\", which was killed at 12.000 s

fault  backend2: killed, 00:12.0000

  00:13.0000  load → nginx      GET /data?a=1&b=<2>
  00:13.0004  nginx → backend2  SYN: lost
  00:14.0004  nginx → backend2  SYN again: lost
  00:16.0004  nginx             connect timed out
  00:16.0004  nginx → load      HTTP 504
";
    assert_eq!(text(&example_trace()), expected);
}

#[test]
fn svg_draws_a_lane_for_each_host_and_a_cross_for_each_lost_message() {
    let svg = svg(&example_trace());
    let count = |what: &str| svg.matches(what).count();
    assert_eq!(count("<line class=\"quiet\""), 3, "lanes");
    assert_eq!(count("<path class=\"bad\""), 2, "losses");
    assert_eq!(count("<path d="), 2, "arrivals");
    assert!(svg.contains("GET /data?a=1&amp;b=&lt;2&gt;"), "{svg}");
    assert!(svg.contains("⋮ 2.00 s"), "{svg}");
}
