//! Tests simulated HTTP and DNS faults as clients and services observe them.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request as AxumRequest;
use axum::routing::any;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::Request;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use squall_container::HostManager;
use squall_container::hosts::{HostConfig, HostId, HostSignal, ResolverOptions};
use squall_engine::{Config, Control, run};
use squall_fault::http::{HttpEffect, HttpMatch, HttpRule, MessageParts, MessageSide};
use squall_fault::{HostFault, dns};
use squall_host::{Host, ProcessSpec, Program, ProgramInfo};
use squall_runner::platform::Platform;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, sleep};

use crate::platform::{PlatformOptions, SimulatedPlatform};

/// Echoes the request's method, target, headers and body as JSON.
async fn echo(request: AxumRequest) -> axum::Json<Value> {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, 1 << 20).await.unwrap();
    let headers: BTreeMap<String, String> = head
        .headers
        .iter()
        .map(|(name, value)| (name.to_string(), value.to_str().unwrap().to_owned()))
        .collect();
    axum::Json(json!({
        "method": head.method.as_str(),
        "target": head.uri.to_string(),
        "headers": headers,
        "body": String::from_utf8_lossy(&body),
    }))
}

fn start_service(platform: &SimulatedPlatform, host: HostId) {
    let program = Program::new(ProgramInfo::default(), |host: Host, _| async move {
        let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        axum::serve(listener, Router::new().fallback(any(echo))).await
    });
    platform.start(host, &program, &ProcessSpec::default());
}

fn exec(
    _: &Host,
    _: &BTreeMap<String, String>,
    _: &[String],
) -> BoxFuture<'static, squall_host::command::CommandOutput> {
    Box::pin(async { squall_host::command::CommandOutput::status(0) })
}

struct Fixture {
    platform: SimulatedPlatform,
    control: Control,
    service: HostId,
    client: HostId,
}

const SERVICE: SocketAddr = SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1)), 80);

/// Runs `test` in a simulation with one service and one client.
fn simulate<T, F, Fut>(seed: u64, test: F) -> T
where
    T: Send + 'static,
    F: FnOnce(Fixture) -> Fut + Send + 'static,
    Fut: Future<Output = T> + Send + 'static,
{
    let config = Config { seed, ..Config::default() };
    let outcome = run(config, async move |control: Control| {
        let options = PlatformOptions { seed, ..PlatformOptions::default() };
        let platform = SimulatedPlatform::new(control.clone(), exec, Arc::default(), options);
        let service = platform.add_host(HostConfig {
            place: Default::default(),
            name: "service".to_owned(),
            address: "10.0.0.1".parse().unwrap(),
            cpu_limit: None,
            resolver: ResolverOptions::default(),
            volumes: None,
        });
        start_service(&platform, service);
        let client = platform.add_client("client");
        control.start(client, |_, _| Box::pin(std::future::pending()));
        sleep(Duration::from_millis(1)).await;
        test(Fixture { platform, control, service, client }).await
    });
    outcome.unwrap().value
}

impl Fixture {
    /// Runs a task on the client's host.
    async fn client<T: Send + 'static>(
        &self,
        task: impl FnOnce(Host) -> BoxFuture<'static, T> + Send + 'static,
    ) -> T {
        let done = self.control.exec(self.client, task);
        done.await.unwrap()
    }

    async fn open(&self) -> Connection {
        let opened = self.client(|host| Box::pin(async move { open(&host).await.unwrap() }));
        Connection(opened.await)
    }

    /// Connects without sending anything, and returns the failing operation and its errno.
    async fn fails(&self) -> (&'static str, Option<i32>) {
        let task = |host: Host| -> BoxFuture<'static, _> {
            Box::pin(async move {
                let mut stream = match host.net.connect(SERVICE).await {
                    Ok(stream) => stream,
                    Err(error) => return ("connect", error.raw_os_error()),
                };
                let read = stream.read_u8().await;
                ("read", read.err().and_then(|error| error.raw_os_error()))
            })
        };
        self.client(task).await
    }

    /// Sends one request on a new connection.
    async fn get(&self, target: &str) -> Result<TestResponse, String> {
        let request = Request::get(target).body(String::new()).unwrap();
        self.open().await.send(request).await
    }

    fn set(&self, rules: Vec<HttpRule>) {
        self.platform.set_fault(self.service, HostFault::Http(rules));
    }
}

async fn open(host: &Host) -> std::io::Result<SendRequest<Full<Bytes>>> {
    let stream = host.net.connect(SERVICE).await?;
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (sender, link) = handshake.map_err(std::io::Error::other)?;
    tokio::spawn(link);
    Ok(sender)
}

struct Connection(SendRequest<Full<Bytes>>);

#[derive(Debug)]
struct TestResponse {
    status: u16,
    headers: http::HeaderMap,
    body: String,
    elapsed: Duration,
}

impl TestResponse {
    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }
}

impl Connection {
    async fn send(&mut self, request: Request<String>) -> Result<TestResponse, String> {
        let start = Instant::now();
        let request = request.map(|body| Full::new(Bytes::from(body)));
        let sent = async {
            self.0.ready().await?;
            let response = self.0.send_request(request).await?;
            let (head, body) = response.into_parts();
            let body = body.collect().await?.to_bytes();
            Ok::<_, hyper::Error>(TestResponse {
                status: head.status.as_u16(),
                headers: head.headers,
                body: String::from_utf8_lossy(&body).into_owned(),
                elapsed: start.elapsed(),
            })
        };
        sent.await.map_err(|error| format!("{error:?}"))
    }

    async fn get(&mut self, target: &str) -> Result<TestResponse, String> {
        let request = Request::get(target).body(String::new()).unwrap();
        self.send(request).await
    }
}

fn rule(side: MessageSide, effect: HttpEffect) -> HttpRule {
    HttpRule {
        port: Some(80),
        side,
        matches: HttpMatch::default(),
        unless: Vec::new(),
        probability: 1.0,
        effect,
        hit: Default::default(),
    }
}

fn respond(status: u16) -> HttpEffect {
    HttpEffect { respond: Some(status), ..HttpEffect::default() }
}

fn delay(delay: Duration) -> HttpEffect {
    HttpEffect { delay: Some(delay), ..HttpEffect::default() }
}

#[test]
fn http_faults_can_replace_delay_or_abort_a_response() {
    simulate(1, async |fixture: Fixture| {
        assert_eq!(fixture.get("/").await.unwrap().status, 200);
        let mut not_found = rule(MessageSide::Request, respond(503));
        not_found.matches.path = Some("/down/*".to_owned());
        let mut slow = rule(MessageSide::Response, delay(Duration::from_secs(3)));
        slow.matches.path = Some("/slow".to_owned());
        let mut cut = rule(MessageSide::Request, HttpEffect::default());
        cut.effect.abort = true;
        cut.matches.method = Some("DELETE".to_owned());
        fixture.set(vec![not_found, slow, cut]);

        let down = fixture.get("/down/x").await.unwrap();
        assert_eq!((down.status, down.body.as_str()), (503, "fault filter abort"));
        let quick = fixture.get("/quick").await.unwrap();
        assert_eq!(quick.json()["target"], "/quick");
        assert!(quick.elapsed < Duration::from_millis(5), "{:?}", quick.elapsed);
        let slow = fixture.get("/slow").await.unwrap();
        assert_eq!(slow.elapsed.as_secs(), 3);
        let delete = Request::delete("/").body(String::new()).unwrap();
        let error = fixture.open().await.send(delete).await.unwrap_err();
        assert!(error.contains("IncompleteMessage"), "{error}");
    });
}

#[test]
fn http_fault_affects_only_new_connections_and_stops_when_removed() {
    simulate(1, async |fixture: Fixture| {
        let mut before = fixture.open().await;
        assert_eq!(before.get("/").await.unwrap().status, 200);
        fixture.set(vec![rule(MessageSide::Request, respond(503))]);
        assert_eq!(before.get("/").await.unwrap().status, 200);
        let mut during = fixture.open().await;
        assert_eq!(during.get("/").await.unwrap().status, 503);
        fixture.set(vec![]);
        assert_eq!(during.get("/").await.unwrap().status, 200);
        assert_eq!(before.get("/").await.unwrap().status, 200);
        assert_eq!(fixture.get("/").await.unwrap().status, 200);
        fixture.set(vec![rule(MessageSide::Request, respond(418))]);
        assert_eq!(fixture.get("/").await.unwrap().status, 418);
        assert_eq!(before.get("/").await.unwrap().status, 200);
    });
}

#[test]
fn http_fault_does_not_affect_other_ports_or_local_connections() {
    simulate(1, async |fixture: Fixture| {
        let mut other = rule(MessageSide::Request, respond(503));
        other.port = Some(81);
        fixture.set(vec![other, rule(MessageSide::Response, HttpEffect::default())]);
        assert_eq!(fixture.get("/").await.unwrap().status, 200);
        fixture.set(vec![rule(MessageSide::Request, respond(503))]);
        let inside = fixture.control.exec(fixture.service, |host| {
            Box::pin(async move { Connection(open(&host).await.unwrap()).get("/").await })
        });
        assert_eq!(inside.await.unwrap().unwrap().status, 200);
    });
}

#[test]
fn http_rules_rewrite_requests_and_responses() {
    simulate(1, async |fixture: Fixture| {
        let owned = |name: &str, value: &str| vec![(name.to_owned(), value.to_owned())];
        let mut request = rule(MessageSide::Request, HttpEffect::default());
        request.effect.replace.path = Some("/b".to_owned());
        request.effect.replace.method = Some("PUT".to_owned());
        request.effect.replace.body = Some(b"{\"a\":1,\"b\":2}".to_vec());
        request.effect.patch = MessageParts {
            queries: owned("q", "7"),
            headers: owned("x-added", "yes"),
            body: Some(b"{\"b\":null,\"c\":3}".to_vec()),
            ..MessageParts::default()
        };
        let mut response = rule(MessageSide::Response, HttpEffect::default());
        response.matches.status = Some(200);
        response.effect.replace.status = Some(203);
        response.effect.patch = MessageParts {
            headers: owned("x-back", "too"),
            body: Some(b"{\"headers\":null,\"more\":true}".to_vec()),
            ..MessageParts::default()
        };
        fixture.set(vec![request, response]);
        let mut connection = fixture.open().await;
        for _ in 0..2 {
            let sent = Request::post("/a?p=1").header("host", "service");
            let sent = sent.body("ignored".to_owned()).unwrap();
            let response = connection.send(sent).await.unwrap();
            assert_eq!(response.status, 203);
            assert_eq!(response.headers["x-back"], "too");
            let expected = json!({
                "method": "PUT", "target": "/b?p=1&q=7", "body": "{\"a\":1,\"c\":3}", "more": true,
            });
            assert_eq!(response.json(), expected);
        }
    });
}

#[test]
fn killing_a_service_resets_connections_and_http_faults_apply_after_restart() {
    simulate(1, async |fixture: Fixture| {
        fixture.set(vec![rule(MessageSide::Response, delay(Duration::from_secs(1)))]);
        let mut open = fixture.open().await;
        assert_eq!(open.get("/").await.unwrap().elapsed.as_secs(), 1);
        let mut idle = fixture.open().await;
        idle.get("/").await.unwrap();
        let waiting = tokio::spawn(async move {
            let start = Instant::now();
            (open.get("/").await, start.elapsed())
        });
        sleep(Duration::from_millis(500)).await;
        fixture.platform.signal(fixture.service, HostSignal::Kill);
        sleep(Duration::from_millis(2)).await;
        assert!(idle.0.is_closed(), "the connection is closed immediately");
        // The service has already responded; the interceptor is still delaying the response.
        assert_eq!(waiting.await.unwrap().0.unwrap().status, 200);

        let start = Instant::now();
        let error = fixture.get("/").await.unwrap_err();
        assert!(error.contains("ConnectionReset") || error.contains("reset"), "{error}");
        assert!(start.elapsed() < Duration::from_millis(5));
        assert_eq!(fixture.fails().await, ("read", Some(104)), "reset");
        let rules = vec![rule(MessageSide::Response, delay(Duration::from_secs(1)))];
        fixture.set(vec![]);
        assert_eq!(fixture.fails().await, ("connect", Some(111)), "refused");
        fixture.set(rules);

        start_service(&fixture.platform, fixture.service);
        sleep(Duration::from_millis(1)).await;
        assert_eq!(fixture.get("/").await.unwrap().elapsed.as_secs(), 1);

        // A paused service does not respond, but does not refuse connections either.
        fixture.platform.signal(fixture.service, HostSignal::Stop);
        let paused = tokio::time::timeout(Duration::from_secs(20), fixture.get("/")).await;
        assert!(paused.is_err(), "{paused:?}");
        fixture.platform.signal(fixture.service, HostSignal::Continue);

        // The rules survive the removal of the container's network, and a power cycle.
        fixture.platform.signal(fixture.service, HostSignal::Kill);
        sleep(Duration::from_millis(1)).await;
        fixture.platform.plug(fixture.service, false);
        sleep(Duration::from_millis(1)).await;
        fixture.platform.plug(fixture.service, true);
        start_service(&fixture.platform, fixture.service);
        sleep(Duration::from_millis(1)).await;
        assert_eq!(fixture.get("/").await.unwrap().elapsed.as_secs(), 1);
        fixture.platform.set_power(fixture.service, false);
        sleep(Duration::from_millis(1)).await;
        fixture.platform.set_power(fixture.service, true);
        start_service(&fixture.platform, fixture.service);
        sleep(Duration::from_millis(1)).await;
        assert_eq!(fixture.get("/").await.unwrap().elapsed.as_secs(), 1);
    });
}

#[test]
fn seed_determines_which_requests_a_probabilistic_http_fault_affects() {
    let failed_requests = |seed| {
        simulate(seed, async |fixture: Fixture| {
            let mut some = rule(MessageSide::Request, respond(503));
            some.probability = 0.3;
            fixture.set(vec![some]);
            let mut connection = fixture.open().await;
            let mut failed = Vec::new();
            for number in 0..200 {
                if connection.get("/").await.unwrap().status == 503 {
                    failed.push(number);
                }
            }
            failed
        })
    };
    let failed = failed_requests(7);
    assert!((40..80).contains(&failed.len()), "{}", failed.len());
    assert_eq!(failed, failed_requests(7));
    assert_ne!(failed, failed_requests(8));
}

#[test]
fn patching_an_oversized_body_closes_the_connection() {
    simulate(1, async |fixture: Fixture| {
        let mut patched = rule(MessageSide::Request, HttpEffect::default());
        patched.effect.patch.body = Some(b"{}".to_vec());
        fixture.set(vec![patched]);
        let body = "x".repeat((16 << 20) + 1);
        let sent = Request::post("/").body(body).unwrap();
        fixture.open().await.send(sent).await.unwrap_err();
        let no_json = Request::post("/").body("no JSON".to_owned()).unwrap();
        let response = fixture.open().await.send(no_json).await.unwrap();
        assert_eq!(response.json()["body"], "no JSON");
    });
}

#[test]
fn dns_fault_affects_only_its_host() {
    let (error, random, again, other, healed) = simulate(1, async |fixture: Fixture| {
        fixture.platform.set_name("db", vec![[10, 0, 0, 9].into()]);
        let other = fixture.platform.add_client("other");
        fixture.control.start(other, |_, _| Box::pin(std::future::pending()));
        let resolve = async || {
            let task = |host: Host| -> BoxFuture<'static, _> {
                Box::pin(
                    async move { host.net.resolve("db").await.map_err(|error| error.to_string()) },
                )
            };
            fixture.client(task).await
        };
        let rules = |effect| {
            vec![dns::DnsRule { patterns: vec!["d*".to_owned()], effect, hit: Default::default() }]
        };
        fixture.platform.set_fault(fixture.client, HostFault::Dns(rules(dns::DnsEffect::Error)));
        let error = resolve().await.unwrap_err();
        fixture.platform.set_fault(fixture.client, HostFault::Dns(rules(dns::DnsEffect::Random)));
        let random = (resolve().await.unwrap(), resolve().await.unwrap());
        fixture.platform.set_fault(fixture.client, HostFault::Dns(rules(dns::DnsEffect::Random)));
        let again = (resolve().await.unwrap(), resolve().await.unwrap());
        let task = |host: Host| -> BoxFuture<'static, _> {
            Box::pin(async move { host.net.resolve("db").await.unwrap() })
        };
        let other = fixture.control.exec(other, task).await.unwrap();
        fixture.platform.set_fault(fixture.client, HostFault::Dns(vec![]));
        (error, random, again, other, resolve().await.unwrap())
    });
    assert!(error.contains("Temporary failure"), "{error}");
    assert_eq!((random.0.len(), random.1.len()), (1, 1));
    assert_ne!(random.0, random.1);
    assert_eq!(random, again, "the same rule yields the same random addresses");
    let actual: Vec<IpAddr> = vec![[10, 0, 0, 9].into()];
    assert_eq!((other, healed), (actual.clone(), actual));
}
