//! Tests the load client against a real HTTP server on the local machine.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use axum::extract::connect_info::Connected;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::serve::IncomingStream;
use squall_host::net::TcpListener;
use squall_host::{Host, Shutdown};
use squall_record::{Failure, HttpResult, RequestRecord};
use squall_scenario::file::{RequestPace, Scenario};
use squall_scenario::timeline::{ClientSchedule, PaceStretch};
use squall_workload::client;
use squall_workload::recorder::Recorder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

fn listen() -> (TcpListener, SocketAddr) {
    let listener = Host::real().net.listen("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

fn serve(app: Router) -> SocketAddr {
    let (listener, address) = listen();
    let app = app.into_make_service_with_connect_info::<Peer>();
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    address
}

/// Starts a server that writes `response` to each connection, and then closes it.
fn serve_bytes(response: &'static [u8]) -> SocketAddr {
    let (mut listener, address) = listen();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            // The request is read first, so that closing sends FIN and not RST.
            let _ = stream.read(&mut [0; 1024]).await.unwrap();
            stream.write_all(response).await.unwrap();
        }
    });
    address
}

/// Starts a server and returns its address and connection counter.
fn server() -> (SocketAddr, Arc<AtomicUsize>) {
    let connections = Arc::new(AtomicUsize::new(0));
    let seen = connections.clone();
    let peers = Arc::new(std::sync::Mutex::new(std::collections::BTreeSet::new()));
    let app = Router::new()
        .route(
            "/data",
            get(move |ConnectInfo(peer): ConnectInfo<Peer>, headers: HeaderMap| async move {
                assert_eq!(headers["user-agent"], "squall");
                if peers.lock().unwrap().insert(peer.0) {
                    seen.fetch_add(1, Ordering::SeqCst);
                }
                (
                    [("x-upstream", "10.0.0.9:80, 10.0.0.2:5000")],
                    r#"{"backend_id":"backend1","db":[{"ip":"10.0.0.1"}]}"#,
                )
            }),
        )
        .route("/slow", get(|| async { tokio::time::sleep(Duration::from_secs(600)).await }))
        .route("/huge", get(|| async { vec![b'x'; 2 << 20] }))
        .route(
            "/echo",
            post(|headers: HeaderMap, body: String| async move {
                let is_expected = body == "hello"
                    && headers["x-a"] == "b"
                    && headers["host"].to_str().unwrap().starts_with("127.0.0.1:");
                if is_expected { StatusCode::CREATED } else { StatusCode::BAD_REQUEST }
            }),
        );
    (serve(app), connections)
}

#[derive(Clone, Copy)]
struct Peer(SocketAddr);

impl Connected<IncomingStream<'_, TcpListener>> for Peer {
    fn connect_info(stream: IncomingStream<'_, TcpListener>) -> Self {
        Self(*stream.remote_addr())
    }
}

/// Runs a client with these YAML fields for 100 ms and returns its requests.
async fn run_client(fields: &str) -> Vec<RequestRecord> {
    run_schedule(fields, |pace| {
        ClientSchedule::Stretches(vec![PaceStretch {
            from: Duration::ZERO,
            to: Duration::from_millis(100),
            pace,
        }])
    })
    .await
}

/// Runs a client with these YAML fields on the given schedule.
async fn run_schedule(
    fields: &str,
    schedule: impl FnOnce(RequestPace) -> ClientSchedule,
) -> Vec<RequestRecord> {
    let text = format!(
        "scenario: x\nsystem: {{compose: c}}\nclients: [{{name: load, {fields}}}]\nphases: [{{phase: p, for: 1s}}]"
    );
    let scenario = Scenario::read("x.yaml".into(), &text).unwrap();
    let client = &scenario.clients[0];
    let service = |name: &str| {
        Some(format!("service{}", name.parse::<std::net::Ipv4Addr>().ok()?.octets()[3]))
    };
    let recorder = Recorder::new(Duration::from_secs(7), Arc::new(service));
    let schedule = schedule(client.pace);
    let sessions = client::ClientSessions::default();
    let shift = client::ClientShift::default();
    let program =
        client::program(client, &schedule, shift, recorder.scenario_start(), &recorder, &sessions);
    let run = program.start(Host::real(), Shutdown::never());
    tokio::time::timeout(Duration::from_secs(30), run).await.unwrap().unwrap();
    recorder.take()
}

#[tokio::test]
async fn open_loop_client_records_which_backend_responded() {
    let (address, connections) = server();
    let requests = run_client(&format!(
        "get: 'http://{address}/data', rate: 100/s, backend: $.backend_id, database: '$.db[0].ip'"
    ))
    .await;
    // This test uses the real clock, and requests that are due after the interval are not sent.
    assert!((1..=10).contains(&requests.len()), "{}", requests.len());
    for record in &requests {
        assert_eq!(record.outcome, HttpResult::Status(200));
        assert_eq!(record.backend.as_ref().unwrap().as_str(), "backend1");
        assert_eq!(record.database.as_ref().unwrap().as_str(), "service1");
        assert!(record.sent_us >= 7_000_000);
    }
    // Without keep-alive, each request uses a new connection.
    assert_eq!(connections.load(Ordering::SeqCst), requests.len());
}

#[tokio::test]
async fn closed_loop_waits_for_responses_and_reuses_its_connection() {
    let (address, connections) = server();
    let requests = run_client(&format!(
        "get: 'http://{address}/data', think_time: 10ms, keep_alive: true, backend: {{header: x-upstream}}"
    ))
    .await;
    assert!((2..=10).contains(&requests.len()), "{}", requests.len());
    assert_eq!(requests[0].backend.as_ref().unwrap().as_str(), "service2");
    for pair in requests.windows(2) {
        assert!(pair[1].sent_us >= pair[0].ended_us() + 9_000);
    }
    assert_eq!(connections.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn each_virtual_user_sends_its_own_requests_concurrently() {
    let (address, _) = server();
    let requests =
        run_client(&format!("get: 'http://{address}/data', think_time: 1s, users: 3")).await;
    assert_eq!(requests.len(), 3);
}

#[tokio::test]
async fn headers_and_body_are_sent() {
    let (address, _) = server();
    let requests = run_client(&format!(
        "post: 'http://{address}/echo', headers: {{x-a: b}}, body: hello, think_time: 1s"
    ))
    .await;
    assert_eq!(requests[0].outcome, HttpResult::Status(201));
    assert!(requests[0].is_ok());
}

#[tokio::test]
async fn timeout_and_refused_connection_are_recorded_as_different_failures() {
    let (address, _) = server();
    let first = async |fields: String| run_client(&fields).await[0].outcome;
    let slow = first(format!("get: 'http://{address}/slow', think_time: 1s, timeout: 50ms")).await;
    assert_eq!(slow, HttpResult::Failure(Failure::Timeout));
    let huge = first(format!("get: 'http://{address}/huge', think_time: 1s")).await;
    assert_eq!(huge, HttpResult::Status(200));
    let missing = first(format!("get: 'http://{address}/nothing', think_time: 1s")).await;
    assert_eq!(missing, HttpResult::Status(404));
    let free = squall_testing::free_address();
    let refused = first(format!("get: 'http://{free}/', think_time: 1s")).await;
    assert_eq!(refused, HttpResult::Failure(Failure::Refused));
}

#[tokio::test]
async fn closed_or_malformed_response_is_a_failure() {
    let respond = async |bytes: &'static [u8]| {
        let address = serve_bytes(bytes);
        run_client(&format!("get: 'http://{address}/', think_time: 1s")).await[0].outcome
    };
    assert_eq!(respond(b"").await, HttpResult::Failure(Failure::Closed));
    assert_eq!(respond(b"SSH-2.0-OpenSSH\r\n\r\n").await, HttpResult::Failure(Failure::Malformed));
    let cut = respond(b"HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nhalf").await;
    assert_eq!(cut, HttpResult::Failure(Failure::Closed));
}

#[tokio::test]
async fn response_above_a_limit_is_too_large() {
    let body = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat((64 << 20) + 1));
    let head = format!("HTTP/1.1 200 OK\r\n{}\r\n", "a: b\r\n".repeat(101));
    for response in [body, head] {
        let address = serve_bytes(response.leak().as_bytes());
        let requests = run_client(&format!("get: 'http://{address}/', think_time: 1s")).await;
        assert_eq!(requests[0].outcome, HttpResult::Failure(Failure::TooLarge));
    }
}

#[tokio::test]
async fn idle_connection_closed_by_server_is_not_a_request_failure() {
    let address = serve_bytes(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
    let requests =
        run_client(&format!("get: 'http://{address}/', think_time: 20ms, keep_alive: true")).await;
    assert!(requests.len() > 1);
    assert!(requests.iter().all(RequestRecord::is_ok), "{requests:?}");
}

#[tokio::test(start_paused = true)]
async fn open_loop_does_not_wait_for_responses() {
    let (address, _) = server();
    let requests =
        run_client(&format!("get: 'http://{address}/slow', rate: 100/s, timeout: 1s")).await;
    assert_eq!(requests.len(), 10);
    let last = requests.last().unwrap();
    assert!(last.sent_us - requests[0].sent_us < 1_000_000);
    assert!(requests.iter().all(|s| s.outcome == HttpResult::Failure(Failure::Timeout)));
}

/// Sends `count` requests to a server that echoes the path, headers and body, and returns them.
async fn sent(count: u32, fields: &str) -> Vec<RequestRecord> {
    let app = Router::new().fallback(
        |request: axum::http::Uri, headers: HeaderMap, body: String| async move {
            let header = headers.get("idempotency-key");
            let header = header.map_or("", |value| value.to_str().unwrap());
            let kind = headers.get("content-type");
            let kind = kind.map_or("", |value| value.to_str().unwrap());
            format!("{request} {header} {kind} {body}")
        },
    );
    let address = serve(app);
    let schedule = |_| ClientSchedule::Requests { count, pause: Duration::ZERO };
    run_schedule(&fields.replace("ADDRESS", &address.to_string()), schedule).await
}

fn text(name: &Option<squall_record::Name>) -> &str {
    name.as_ref().unwrap().as_str()
}

#[tokio::test]
async fn generated_values_are_sent_and_recorded() {
    let requests = sent(200,
        "post: 'http://ADDRESS/x/${n}?k=${who}', headers: {content-type: application/json, \
         idempotency-key: 'key-${key}'}, body: '{\"n\":${n},\"dollar\":\"${dollar}{n}\"}', think_time: 1ms, \
         keep_body: true, generate: {n: 3..5, who: [alice, bob], key: -1..1, dollar: ['$']}",
    )
    .await;
    let mut numbers = Vec::new();
    let mut names = Vec::new();
    let mut keys = Vec::new();
    for record in &requests {
        let request: serde_json::Value = serde_json::from_str(text(&record.request)).unwrap();
        let n = request["n"].as_i64().unwrap();
        // Substitution is single-pass: a generated `$` does not start another placeholder.
        assert_eq!(request["dollar"], "${n}");
        let respond = text(&record.body);
        let (path, rest) = respond.split_once(" key-").unwrap();
        let who = path.strip_prefix(&format!("/x/{n}?k=")).unwrap();
        let (key, rest) = rest.split_once(' ').unwrap();
        assert_eq!(rest, format!("application/json {}", text(&record.request)));
        numbers.push(n);
        names.push(who.to_owned());
        keys.push(key.parse::<i64>().unwrap());
    }
    for seen in [&mut numbers, &mut keys] {
        seen.sort_unstable();
        seen.dedup();
    }
    assert_eq!(numbers, [3, 4, 5]);
    assert_eq!((keys.first(), keys.last()), (Some(&-1), Some(&1)));
    names.sort_unstable();
    names.dedup();
    assert_eq!(names, ["alice", "bob"]);
}

#[tokio::test]
async fn distinct_request_variables_get_different_values_in_all_combinations() {
    let requests = sent(200,
        "get: 'http://ADDRESS/${a}/${b}/${c}', think_time: 1ms, generate: {a: 1..3, b: 1..2, c: 1..3}, distinct: [c, a]",
    )
    .await;
    // Without a body, the path is stored instead.
    let mut pairs = std::collections::BTreeSet::new();
    for record in &requests {
        let all: Vec<&str> = text(&record.request)[1..].split('/').collect();
        assert_ne!(all[0], all[2]);
        pairs.insert((all[0], all[1], all[2]));
    }
    assert_eq!(pairs.len(), 3 * 2 * 2, "{} requests", requests.len());
}

#[tokio::test]
async fn request_text_is_not_recorded_if_it_has_no_generated_values() {
    let requests =
        sent(1, "post: 'http://ADDRESS/x', body: a$b, think_time: 1s, keep_body: true").await;
    assert_eq!(requests[0].request, None);
    assert_eq!(text(&requests[0].body), "/x   a$b");
}

#[tokio::test]
async fn response_body_is_stored_whole_or_not_at_all() {
    let stored_length = async |length: usize| {
        let page = format!("[\n{}]", " ".repeat(length - 3));
        let app = Router::new().fallback(move || async move { page });
        let address = serve(app);
        let requests =
            run_client(&format!("get: 'http://{address}/', think_time: 1s, keep_body: true")).await;
        assert!(requests[0].is_ok());
        requests[0].body.as_ref().map(|body| body.as_str().len())
    };
    assert_eq!(stored_length(64 << 10).await, Some(64 << 10));
    assert_eq!(stored_length((64 << 10) + 1).await, None);
}

#[tokio::test]
async fn value_is_extracted_from_a_prometheus_metric() {
    let requests = sent(
        1,
        "post: 'http://ADDRESS/', think_time: 1s, value: {metric: calls_total}, \
         body: \"\\ncalls_total{to='a'} 40\\ncalls_total 2\\ncalls 7\\n\"",
    )
    .await;
    assert_eq!(requests[0].value, Some(42));
}

#[tokio::test]
async fn value_is_extracted_with_a_regex() {
    let sent = sent(
        1,
        "post: 'http://ADDRESS/', think_time: 1s, value: {matches: 'count value = ([0-9]+)'}, \
         generate: {n: 17..17}, body: '{\"content\":\"count value = ${n}\"}'",
    );
    assert_eq!(sent.await[0].value, Some(17));
}

#[tokio::test]
async fn failed_request_is_retried_and_each_attempt_recorded() {
    let address = squall_testing::free_address();
    let requests =
        run_client(&format!("get: 'http://{address}/', think_time: 1s, retries: 2")).await;
    let refused = HttpResult::Failure(Failure::Refused);
    let outcomes: Vec<HttpResult> = requests.iter().map(|record| record.outcome).collect();
    assert_eq!(outcomes, [refused; 3]);
    let (address, _) = server();
    let served =
        run_client(&format!("get: 'http://{address}/data', think_time: 1s, retries: 2")).await;
    assert_eq!(served.len(), 1);
}
