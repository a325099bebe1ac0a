//! Tests which hosts and faults a request trace reports, in a system with a proxy and two servers.

use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use squall_host::launch::LoadFn;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::{RequestTrace, RunRecord};
use squall_scenario::ScenarioPlan;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::time::{sleep, timeout};

use crate::common::{exec, simulate, valid_plan};

/// A web server with one slow route and one failing route.
fn server(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let program = |host: Host, _: Shutdown| async move {
        let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        let slow = || async {
            sleep(Duration::from_secs(10)).await;
            "late"
        };
        let app = Router::new()
            .route("/", get("hello"))
            .route("/broken", get(StatusCode::INTERNAL_SERVER_ERROR))
            .route("/slow", get(slow));
        axum::serve(listener, app).await
    };
    Ok(Program::new(ProgramInfo::default(), program))
}

/// A proxy that forwards each connection to the first server that accepts it within 300 ms. Like
/// nginx, it resolves their names only once.
fn proxy(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let program = |host: Host, _: Shutdown| async move {
        let servers = [host.net.resolve("one").await?, host.net.resolve("two").await?];
        let mut listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        while let Ok((mut client, _)) = listener.accept().await {
            let net = host.net.clone();
            let servers = servers.clone();
            tokio::spawn(async move {
                for addresses in servers {
                    let connecting = net.connect_any(&addresses, 80);
                    let time = Duration::from_millis(300);
                    if let Ok(Ok(mut server)) = timeout(time, connecting).await {
                        let _ = copy_bidirectional(&mut client, &mut server).await;
                        return;
                    }
                }
            });
        }
        Ok::<(), std::io::Error>(())
    };
    Ok(Program::new(ProgramInfo::default(), program))
}

/// A service that sends a failing request to a server, followed by a slow one.
fn pipeline(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let program = |host: Host, _: Shutdown| async move {
        let one = host.net.resolve("one").await?;
        let mut listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        while let Ok((mut client, _)) = listener.accept().await {
            let net = host.net.clone();
            let one = one.clone();
            tokio::spawn(async move {
                let mut buffer = [0; 1024];
                let _ = client.read(&mut buffer).await?;
                let mut server = net.connect_any(&one, 80).await?;
                for path in ["broken", "slow"] {
                    let request = format!("GET /{path} HTTP/1.1\r\nhost: one\r\n\r\n");
                    server.write_all(request.as_bytes()).await?;
                    let _ = server.read(&mut buffer).await?;
                }
                Ok::<(), std::io::Error>(())
            });
        }
        Ok::<(), std::io::Error>(())
    };
    Ok(Program::new(ProgramInfo::default(), program))
}

/// A single-task service that, like an event loop, reads two requests before acting. It forwards
/// the first to `one` and the second to `two`.
fn batch(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let program = |host: Host, _: Shutdown| async move {
        let servers = [host.net.resolve("one").await?, host.net.resolve("two").await?];
        let mut listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        while let Ok((first, _)) = listener.accept().await {
            let mut clients = [first, listener.accept().await?.0];
            let mut heads = [[0; 1024]; 2];
            let mut lengths = [0; 2];
            for at in 0..2 {
                lengths[at] = clients[at].read(&mut heads[at]).await?;
            }
            let connect = |at: usize| host.net.connect_any(&servers[at], 80);
            let (one, two) = futures::join!(connect(0), connect(1));
            for (at, mut server) in [one?, two?].into_iter().enumerate() {
                server.write_all(&heads[at][..lengths[at]]).await?;
                let length = server.read(&mut heads[at]).await?;
                clients[at].write_all(&heads[at][..length]).await?;
            }
        }
        Ok::<(), std::io::Error>(())
    };
    Ok(Program::new(ProgramInfo::default(), program))
}

const COMPOSE: &str = "
services:
  proxy: {image: test/proxy, container_name: proxy, depends_on: [one, two]}
  one: {image: test/server, container_name: one}
  two: {image: test/server, container_name: two}
  pipeline: {image: test/pipeline, container_name: pipeline, depends_on: [one]}
  batch: {image: test/batch, container_name: batch, depends_on: [one, two], ports: ['8080:80']}
";

/// Runs a scenario with one client.
fn run_scenario(test: &str, client: &str, steps: &str) -> (ScenarioPlan, RunRecord) {
    let scenario = format!(
        "scenario: {test}
system: {{compose: docker-compose.yml, use: {{test/proxy: proxy, test/server: server, test/batch: batch, test/pipeline: pipeline}}}}
clients: [{{name: load, timeout: 2s, {client}}}]
phases: [{{phase: all, for: 3s, steps: [{steps}]}}]
recovery: false
"
    );
    let programs: [(&str, LoadFn); 4] =
        [("proxy", proxy), ("server", server), ("batch", batch), ("pipeline", pipeline)];
    let files = [("docker-compose.yml", COMPOSE)];
    let plan = valid_plan(&format!("why-{test}"), &scenario, &files, &programs);
    let record = simulate(&plan, 1);
    (plan, record)
}

/// Runs a client at 10 requests per second and returns the trace of the slowest request.
fn slowest(test: &str, get: &str, steps: &str) -> (RunRecord, RequestTrace) {
    let (plan, record) = run_scenario(test, &format!("get: '{get}', rate: 10/s"), steps);
    let requests = record.requests.iter().enumerate();
    let (slowest, _) = requests.max_by_key(|(_, request)| request.latency_us).unwrap();
    // This fails if observing the run changes it.
    let mut traces =
        squall_inspect::trace_requests(&plan, exec, &record, [slowest, usize::MAX]).unwrap();
    assert_eq!(traces.len(), 1, "there is no request {}", usize::MAX);
    (record, traces.remove(&slowest).unwrap())
}

fn hosts(trace: &RequestTrace) -> Vec<&str> {
    trace.hosts.iter().map(|name| name.as_str()).collect()
}

/// Formats each message with its sender, its receiver and whether it was lost.
fn messages(trace: &RequestTrace) -> Vec<String> {
    let name = |host: usize| trace.hosts[host].as_str();
    let shown = trace.messages.iter().map(|message| {
        let again = if message.is_repeated { " again" } else { "" };
        let lost = if message.arrived_us.is_none() { " lost" } else { "" };
        let from = name(message.from);
        let to = name(message.to);
        format!("{from} > {to}: {}{again}{lost}", message.what)
    });
    shown.collect()
}

#[test]
fn trace_shows_proxy_failover_from_a_killed_server() {
    let (_, trace) = slowest("killed", "http://proxy/", "{at: 1s, kill: one}");
    assert_eq!(hosts(&trace), ["load", "proxy", "one", "two"]);
    assert!(trace.why.contains("proxy called one, which was killed at "), "{}", trace.why);
    assert_eq!(trace.faults.len(), 1);
    assert_eq!((trace.faults[0].what.as_str(), &*trace.faults[0].hosts), ("killed", &[2][..]));
    let expected = [
        "load > proxy: GET /",
        "proxy > one: SYN lost",
        "proxy > two: GET /",
        "two > proxy: HTTP 200",
        "proxy > load: HTTP 200",
    ];
    assert_eq!(messages(&trace), expected);
}

#[test]
fn trace_attributes_failure_to_the_partition() {
    let partition = "{at: 1s, partition: {between: proxy, and: [one, two]}}";
    let (_, trace) = slowest("partition", "http://proxy/", partition);
    assert_eq!(hosts(&trace), ["load", "proxy", "one", "two"]);
    for server in ["proxy called one, which did not respond", "then proxy called two"] {
        assert!(trace.why.contains(server), "{}", trace.why);
    }
    assert!(trace.faults.iter().all(|fault| fault.what.starts_with("partition")));
    assert_eq!(trace.faults.len(), 2);
}

#[test]
fn trace_attributes_failure_to_an_injected_reset() {
    let client = "get: 'http://one/slow', rate: 10/s";
    let (plan, record) = run_scenario("reset", client, "{at: 1s, reset: one}");
    let traces = squall_inspect::trace_requests(&plan, exec, &record, [0]).unwrap();
    let trace = &traces[&0];
    assert_eq!(trace.faults.len(), 1, "{}", trace.why);
    assert!(trace.why.contains(&format!("({} at ", trace.faults[0].what)), "{}", trace.why);
}

#[test]
fn trace_shows_lost_packets_and_retransmissions() {
    let (_, trace) = slowest("loss", "http://one/", "{loss: {percent: 30%, to: one}}");
    let messages = messages(&trace);
    let has = |what: &str| messages.iter().any(|message| message.contains(what));
    assert!(has(" lost") && has(" again"), "{messages:?}");
    assert!(trace.why.contains("load called one"), "{}", trace.why);
    assert!(trace.faults[0].what.starts_with("30% loss"), "{:?}", trace.faults);
}

#[test]
fn trace_omits_unrelated_faults() {
    let (_, trace) = slowest("slow", "http://one/slow", "{at: 1s, kill: two}");
    assert_eq!(hosts(&trace), ["load", "one"]);
    let expected =
        "failed (timeout) after 2.00 s: load called one, which did not respond within 2.00 s";
    assert!(trace.why.ends_with(expected), "{}", trace.why);
    assert_eq!(trace.faults, []);
}

#[test]
fn trace_shows_a_refused_connection() {
    let (_, trace) = slowest("refused", "http://one:81/", "");
    assert!(trace.why.ends_with("load called one, which refused the connection"), "{}", trace.why);
    assert_eq!(messages(&trace), ["load > one: SYN", "one > load: RST"]);
}

/// The proxy is killed while it waits for a server, so the server is not the cause.
#[test]
fn failure_is_attributed_to_the_killed_proxy_rather_than_its_upstream() {
    let (_, trace) = slowest("waiting", "http://proxy/slow", "{at: 1s, kill: proxy}");
    let expected = "load called proxy, which was killed at ";
    assert!(trace.why.contains(expected), "{}", trace.why);
    assert!(!trace.why.contains("called one"), "{}", trace.why);
}

/// A request that is delayed by several seconds must be attributed to the slow call, not to an
/// earlier error that was handled immediately.
#[test]
fn failure_is_attributed_to_a_slow_call_rather_than_a_handled_error() {
    let (_, trace) = slowest("pipeline", "http://pipeline/", "");
    let expected = "pipeline called one, which did not respond within 2.0";
    assert!(trace.why.contains(expected), "{}", trace.why);
    assert!(!trace.why.contains("500"), "{}", trace.why);
}

#[test]
fn unread_response_is_attributed_to_the_paused_caller() {
    let (_, trace) = slowest("frozen", "http://proxy/", "{at: 1s, pause: proxy, for: 1s}");
    let expected = "load called proxy, which was paused at ";
    assert!(trace.why.contains(expected), "{}", trace.why);
    assert!(!trace.why.contains("called one"), "{}", trace.why);
}

#[test]
fn batched_requests_get_separate_traces() {
    let client = "get: 'http://localhost:8080/', users: 2, think_time: 1s";
    let (plan, record) = run_scenario("batch", client, "");
    assert_eq!(record.requests[0].sent_us, record.requests[1].sent_us);
    let traces = squall_inspect::trace_requests(&plan, exec, &record, [0, 1]).unwrap();
    assert_eq!(hosts(&traces[&0]), ["load", "batch", "one"]);
    assert_eq!(hosts(&traces[&1]), ["load", "batch", "two"]);
}
