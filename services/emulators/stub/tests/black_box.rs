//! Tests the stub over real sockets, against the PostgreSQL emulator.

#![allow(clippy::unwrap_used)]

#[path = "../../../emulators/postgres/tests/it/support/mod.rs"]
mod pg;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Method, Request};
use serde_json::Value;
use squall_clients::http::call;
use squall_host::launch::SourceFile;
use squall_host::{Host, ProcessSpec, Shutdown, Trigger};
use squall_testing::free_address;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Timeout for every wait, generous enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

fn launch(env: &[(&str, &str)], settings: &str) -> ProcessSpec {
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    ProcessSpec {
        env: env.iter().map(pair).collect(),
        settings: (!settings.is_empty())
            .then(|| SourceFile { shown_as: "first-try.yaml".into(), content: settings.into() }),
        ..ProcessSpec::default()
    }
}

/// Starts the stub.
async fn service(host: &Host, env: &[(&str, &str)], settings: &str) -> (SocketAddr, Trigger) {
    start(host, launch(env, settings)).await
}

async fn start(host: &Host, mut launch: ProcessSpec) -> (SocketAddr, Trigger) {
    let address = free_address();
    let own = [("PORT", address.port().to_string()), ("HOSTNAME", "api-1".to_owned())];
    launch.env.extend(own.map(|(name, value)| (name.to_owned(), value)));
    let loaded = squall_stub::load(&launch).unwrap();
    let (stop, shutdown) = Shutdown::new();
    tokio::spawn(loaded.start(host.clone(), shutdown));
    let listens = async {
        while host.net.connect(address).await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, listens).await.unwrap();
    (address, stop)
}

async fn send_request(
    host: &Host,
    method: Method,
    address: SocketAddr,
    path: &str,
) -> (u16, Value) {
    let mut request = Request::new(Bytes::new());
    *request.method_mut() = method;
    *request.uri_mut() = format!("http://{address}{path}").parse().unwrap();
    let answer = call(&host.net, request, 1 << 20, TIMEOUT).await.unwrap();
    let body = serde_json::from_slice(answer.body()).unwrap();
    (answer.status().as_u16(), body)
}

#[tokio::test]
async fn stub_creates_its_table_and_counts_writes() {
    let host = Host::real();
    let database = pg::start(&[]).await;
    let port = database.address.port();
    let url = format!("postgres://postgres:postgres@127.0.0.1:{port}/postgres?sslmode=disable");
    let (api, _api) = service(&host, &[("ORDERS_DB", &url)], "{request: {writes: 2}}").await;
    let (status, body) = send_request(&host, Method::GET, api, "/orders/7?x=1").await;
    assert_eq!((status, &body["users"]), (200, &0.into()), "{body}");
    assert_eq!((&body["backend_id"], &body["postgres_ip"]), (&"api-1".into(), &"127.0.0.1".into()));
    for id in [1, 3] {
        let (status, body) = send_request(&host, Method::PUT, api, "/orders").await;
        assert_eq!((status, &body["id"]), (200, &id.into()), "{body}");
    }
    assert_eq!(send_request(&host, Method::GET, api, "/").await.1["users"], 2);
}

#[tokio::test]
async fn stub_creates_missing_database_only_if_container_command_creates_it() {
    let host = Host::real();
    let database = pg::start(&[]).await;
    let port = database.address.port();
    let url = format!("postgres://postgres:postgres@127.0.0.1:{port}/not_yet");
    let env = [("DATABASE_URL", &*url)];
    let (api, _api) = service(&host, &env, "").await;
    assert_eq!(send_request(&host, Method::POST, api, "/").await.0, 500);
    let mut prepared = launch(&env, "");
    let topology = Arc::make_mut(&mut prepared.topology);
    topology.commands = vec!["bin/wait-for db:5432 -- bin/rails db:prepare".to_owned()];
    let (prepared, _prepared) = start(&host, prepared).await;
    assert_eq!(send_request(&host, Method::POST, prepared, "/").await.0, 200);
    assert_eq!(send_request(&host, Method::POST, api, "/").await.0, 200);
}

#[tokio::test]
async fn requests_succeed_if_no_database_is_configured_and_fail_if_it_is_unreachable() {
    let (host, log) = pg::test_host(&Default::default());
    let (api, _api) = service(&host, &[], "").await;
    let (status, body) = send_request(&host, Method::POST, api, "/").await;
    assert_eq!((status, body.get("postgres_ip")), (200, None));
    let dead = [("DATABASE_URL", "postgres://x:y@127.0.0.1:1/z")];
    let (api, _api) = service(&host, &dead, "{retries: 1}").await;
    let (status, body) = send_request(&host, Method::GET, api, "/").await;
    assert_eq!(status, 500, "{body}");
    assert!(body["error"].as_str().unwrap().contains("cannot connect"), "{body}");
    assert_eq!(log.text().matches("retrying: ").count(), 1, "{}", log.text());
    assert_eq!(send_request(&host, Method::GET, api, "/actuator/health").await.0, 200);
}

#[test]
fn port_setting_overrides_the_environment() {
    let loaded = squall_stub::load(&launch(&[("PORT", "81")], "{port: 82}")).unwrap();
    assert_eq!(Vec::from_iter(loaded.info.listens.iter().map(|(at, _)| at.port())), [82]);
}

#[tokio::test]
async fn request_uses_the_configured_database_query_count_and_duration() {
    let host = Host::real();
    let database = pg::start(&[]).await;
    let url = format!("postgres://postgres:postgres@{}/postgres", database.address);
    let settings = format!("{{database: '{url}', request: {{reads: 0, duration: 100ms}}}}");
    let (api, _api) = service(&host, &[], &settings).await;
    let start = Instant::now();
    let (status, body) = send_request(&host, Method::GET, api, "/").await;
    assert!(start.elapsed() >= Duration::from_millis(100));
    assert_eq!((status, body.get("postgres_ip")), (200, None));
    assert_eq!(send_request(&host, Method::POST, api, "/").await.1["postgres_ip"], "127.0.0.1");
}

#[tokio::test]
async fn request_fails_if_no_connection_is_available_within_the_pool_timeout() {
    let host = Host::real();
    let url = format!("postgres://x:y@127.0.0.1:{}/z", server(&host, None));
    let (api, _api) = service(&host, &[("DATABASE_URL", &url)], "{pool: {wait: 20ms}}").await;
    let (_, body) = send_request(&host, Method::GET, api, "/").await;
    assert!(body["error"].as_str().unwrap().contains("available within 20ms"), "{body}");
}

#[test]
fn invalid_stub_settings_are_reported_with_their_line_in_the_scenario_file() {
    let settings = "\n\n{prot: 80, pool: {size: 0},\n database: mysql://x, retries: often}";
    let problems = squall_stub::load(&launch(&[], settings)).unwrap_err().to_string();
    for part in [
        "first-try.yaml:3: prot: unknown key\n    help: did you mean `port`?",
        "first-try.yaml:3: the pool size must be at least 1",
        "first-try.yaml:4: invalid PostgreSQL address `mysql://x`",
        "first-try.yaml:4: retries: expected a whole number",
    ] {
        assert!(problems.contains(part), "{problems}");
    }
}

/// Starts a proxy that sends new connections to the port in `leader` and leaves existing
/// connections open.
fn proxy(host: &Host, leader: Arc<AtomicU16>) -> u16 {
    let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap()).unwrap();
    let port = listener.local_addr().unwrap().port();
    let net = host.net.clone();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let server = net.connect(SocketAddr::from(([127, 0, 0, 1], leader.load(Relaxed))));
            let mut server = server.await.unwrap();
            tokio::spawn(async move {
                let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            });
        }
    });
    port
}

#[tokio::test]
async fn concurrent_first_writes_share_one_table() {
    let host = Host::real();
    let database = pg::start(&[]).await;
    let port = database.address.port();
    let url = format!("postgres://postgres:postgres@127.0.0.1:{port}/postgres");
    let env = [("DATABASE_URL", &*url)];
    let (one, _one) = service(&host, &env, "").await;
    let (other, _other) = service(&host, &env, "").await;
    let asked = tokio::join!(
        send_request(&host, Method::POST, one, "/"),
        send_request(&host, Method::POST, other, "/")
    );
    assert_eq!((asked.0.0, asked.1.0), (200, 200), "{asked:?}");
    assert_eq!(send_request(&host, Method::GET, one, "/").await.1["users"], 2);
}

/// Starts a server that sends a fixed response to every request, or never responds if it is `None`.
fn server(host: &Host, description: Option<&'static [u8]>) -> u16 {
    let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap()).unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut clients = Vec::new();
        while let Ok((mut client, _)) = listener.accept().await {
            if let Some(description) = description {
                let _ = client.read(&mut [0; 64]).await;
                let _ = client.write_all(description).await;
            } else {
                clients.push(client);
            }
        }
    });
    port
}

#[tokio::test]
async fn request_fails_when_any_dependency_is_unavailable() {
    let host = Host::real();
    let well = server(&host, Some(b"+PONG\r\n"));
    let frozen = server(&host, None);
    let strict = server(&host, Some(b"-WRONGPASS invalid username-password pair\r\n"));
    let full = server(&host, Some(b"-ERR max number of clients reached\r\n"));
    for (address, expected) in [
        (format!("redis://127.0.0.1:{well}"), None),
        (format!("redis://127.0.0.1:{full}"), Some("max number of clients")),
        (format!("redis://:wrong@127.0.0.1:{strict}"), Some("WRONGPASS")),
        (format!("redis://127.0.0.1:{frozen}"), Some("did not respond within")),
        // There is no probe for plain TCP, so connecting is enough.
        (format!("tcp://127.0.0.1:{frozen}"), None),
        ("tcp://127.0.0.1:1".to_owned(), Some("refused")),
    ] {
        let limit = match expected {
            Some("did not respond within") => ", timeout: 100ms",
            _ => "",
        };
        let settings = format!("{{calls: ['{address}']{limit}}}");
        let (api, _api) = service(&host, &[], &settings).await;
        let (status, body) = send_request(&host, Method::GET, api, "/").await;
        assert_eq!(
            status,
            if expected.is_some() { 502 } else { 200 },
            "{address} {expected:?}: {body}"
        );
        let output = body["error"].as_str().unwrap_or_default();
        assert!(output.contains(expected.unwrap_or_default()), "{output}");
        assert!(!output.contains(":wrong"), "{output}");
    }
}

#[tokio::test]
async fn stub_emulating_node_postgres_crashes_when_an_idle_connection_is_lost() {
    let host = Host::real();
    for (settings, ends) in [
        ("{pool: node-postgres}", true),
        ("{pool: {like: node-postgres, crashes: false}}", false),
        ("{pool: hikaricp}", false),
    ] {
        let database = pg::start(&[]).await;
        let port = database.address.port();
        let url = format!("postgres://postgres:postgres@127.0.0.1:{port}/postgres");
        let address = free_address();
        let env = [("DATABASE_URL", &*url), ("PORT", &address.port().to_string())];
        let loaded = squall_stub::load(&launch(&env, settings)).unwrap();
        let (_stop, shutdown) = Shutdown::new();
        let running = tokio::spawn(loaded.start(host.clone(), shutdown));
        let deadline = Instant::now() + TIMEOUT;
        while host.net.connect(address).await.is_err() {
            assert!(!running.is_finished(), "{settings}: {:?}", running.await);
            assert!(Instant::now() < deadline, "{settings}: the stub is not listening");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(send_request(&host, Method::GET, address, "/").await.0, 200);
        database.kill().await;
        if ends {
            let ended = tokio::time::timeout(TIMEOUT, running).await.unwrap();
            let why = ended.unwrap().unwrap_err().to_string();
            assert!(why.contains("`error` event has no handler"), "{why}");
        } else {
            let deadline = Instant::now() + TIMEOUT;
            while send_request(&host, Method::GET, address, "/").await.0 == 200 {
                assert!(Instant::now() < deadline, "{settings}: requests still succeed");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            assert!(!running.is_finished(), "{settings}");
        }
    }
}

#[tokio::test]
async fn connection_to_read_only_server_stays_pooled_until_driver_discards_it() {
    let host = Host::real();
    let standby = pg::start(&["-c", "default_transaction_read_only=on"]).await;
    let primary = pg::start(&[]).await;
    for (settings, is_fixed) in [
        ("{pool: hikaricp}", false),
        ("{pool: {check: SELECT 1, check_after: 0s}}", false),
        ("{pool: {check: CREATE TABLE IF NOT EXISTS probe (n int), check_after: 0s}}", true),
        ("{pool: {max_age: 0s}}", true),
        ("{pool: {max_idle: 0s}}", true),
        ("{pool: {like: node-postgres}}", true),
        ("{pool: node-postgres}", true),
        ("{pool: none}", true),
    ] {
        let leader = Arc::new(AtomicU16::new(standby.address.port()));
        let port = proxy(&host, leader.clone());
        let url = format!("postgres://postgres:postgres@127.0.0.1:{port}/postgres");
        let (api, _api) = service(&host, &[("DATABASE_URL", &url)], settings).await;
        let (status, body) = send_request(&host, Method::POST, api, "/orders").await;
        assert_eq!(status, 500, "{settings}: {body}");
        assert!(body["error"].as_str().unwrap().contains("25006"), "{body}");
        leader.store(primary.address.port(), Relaxed);
        let (status, body) = send_request(&host, Method::POST, api, "/orders").await;
        assert_eq!(status == 200, is_fixed, "{settings}: {body}");
    }
}
