use super::*;
use crate::check::schedule::{self, ServerProbe};
use crate::check::status::{CheckOutcome, CheckStatus};
use crate::testing;

/// A probe that returns one scripted result per health check.
struct ScriptedProbe {
    results: std::collections::VecDeque<bool>,
    begun: Instant,
    at_ms: Arc<Mutex<Vec<u128>>>,
}

impl ServerProbe for ScriptedProbe {
    async fn probe(&mut self, _: SocketAddr) -> CheckOutcome {
        self.at_ms.lock().push(self.begun.elapsed().as_millis());
        let Some(passed) = self.results.pop_front() else {
            return std::future::pending().await;
        };
        let (status, duration) = if passed {
            (CheckStatus::Layer4Ok, Duration::from_millis(1))
        } else {
            (CheckStatus::Layer4Timeout, Duration::from_millis(2_000))
        };
        tokio::time::sleep(duration).await;
        CheckOutcome { status, code: 0, info: String::new(), duration }
    }
}

/// Runs health checks with the scripted `results`. Returns the start time of each check and the
/// log.
async fn run_checks(options: &str, results: &[bool]) -> (Vec<u128>, Vec<String>) {
    let text = format!(
        "backend postgres_back\n log global\n server slave1 10.0.0.1:5432\n \
         server slave2 10.0.0.2:5432 check {options}\n"
    );
    let (backend, lines) = testing::backend(&text);
    let at_ms = Arc::default();
    let script = ScriptedProbe {
        results: results.iter().copied().collect(),
        begun: Instant::now(),
        at_ms: Arc::clone(&at_ms),
    };
    let checks = schedule::run(backend, 1, Duration::ZERO, script);
    let _ = tokio::time::timeout(Duration::from_secs(600), checks).await;
    let at_ms = at_ms.lock().clone();
    (at_ms, lines.log())
}

#[tokio::test(start_paused = true)]
async fn three_check_timeouts_mark_server_down_and_log_it() {
    let (at_ms, log) = run_checks("", &[true, false, false, false]).await;
    assert_eq!(at_ms, [0, 2_001, 6_001, 10_001, 14_001]);
    assert_eq!(
        log,
        ["Server postgres_back/slave2 is DOWN, reason: Layer4 timeout, check duration: 2000ms. \
          1 active and 0 backup servers left. 0 sessions active, 0 requeued, 0 remaining in queue."]
    );
}

#[tokio::test(start_paused = true)]
async fn checks_use_fastinter_in_transition_and_downinter_when_down() {
    let options = "inter 3s fastinter 1s downinter 5s fall 2 rise 2";
    let (at_ms, log) = run_checks(options, &[true, false, false, false, true, true]).await;
    // The first result marks the server fully up. Then: going down, down, down, going up, up.
    assert_eq!(at_ms, [0, 3_001, 6_001, 13_001, 20_001, 21_002, 24_003]);
    assert_eq!(log.len(), 2, "{log:?}");
    assert_eq!(
        log[1],
        "Server postgres_back/slave2 is UP, reason: Layer4 check passed, check duration: 1ms. \
         2 active and 0 backup servers online. 0 sessions requeued, 0 total in queue."
    );
}

#[tokio::test(start_paused = true)]
async fn last_server_down_logs_no_server_available() {
    let (backend, lines) =
        testing::backend("backend b\n log global\n server s 10.0.0.1:1 check backup\n");
    let _ = backend.begin_check(0);
    let outcome = CheckOutcome {
        status: CheckStatus::Layer7Response,
        code: 0,
        info: "a \"b\"\n<c>".to_owned(),
        duration: Duration::ZERO,
    };
    backend.finish_check(0, outcome);
    assert_eq!(
        lines.log(),
        [
            "Backup Server b/s is DOWN, reason: Layer7 invalid response, \
             info: \"a <22>b<22><0A><3C>c<3E>\", check duration: 0ms. 0 active and 0 backup \
             servers left. 0 sessions active, 0 requeued, 0 remaining in queue.",
            "backend b has no server available!",
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn slowstart_ramps_up_weight_and_maxconn() {
    let (backend, _) = testing::backend(
        "backend b\n server s 10.0.0.1:1 check rise 1 slowstart 10s maxconn 100\n",
    );
    let outcome =
        |status| CheckOutcome { status, code: 0, info: String::new(), duration: Duration::ZERO };
    let _ = backend.begin_check(0);
    backend.finish_check(0, outcome(CheckStatus::Layer4Connection));
    backend.finish_check(0, outcome(CheckStatus::Layer4Ok));
    let slot = || backend.lock().slots[0].clone();
    assert_eq!((slot().effective, slot().maxconn), (1, Some(1)));
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(backend.warm_up());
    assert_eq!((slot().effective, slot().maxconn), (9, Some(51)));
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(!backend.warm_up());
    assert_eq!((slot().effective, slot().maxconn), (16, Some(100)));
}

#[tokio::test(start_paused = true)]
async fn dns_changes_move_server_in_and_out_of_maintenance() {
    let (backend, lines) =
        testing::backend("backend b\n log global\n server s db:5432\n server t 10.0.0.1:1\n");
    backend.start_unresolved(0);
    assert_eq!(backend.lock().usable_counts(), (1, 0));
    assert_eq!(backend.lock().servers[0].counters.downs, 1);
    backend.set_address(0, Some([10, 0, 0, 3].into()), "", "k8s/ns");
    backend.set_address(0, Some([10, 0, 0, 3].into()), "", "k8s/ns");
    assert_eq!(backend.lock().usable_counts(), (2, 0));
    backend.set_address(0, None, "No IP for server ", "");
    backend.set_address(0, None, "No IP for server ", "");
    assert_eq!(
        lines.log(),
        [
            "b/s changed its IP from (none) to 10.0.0.3 by k8s/ns.",
            "Server b/s ('db') is UP/READY (resolves again).",
            "Server b/s administratively READY thanks to valid DNS answer.",
            "Server b/s is going DOWN for maintenance (No IP for server ). 1 active and 0 backup \
             servers left. 0 sessions active, 0 requeued, 0 remaining in queue.",
        ]
    );
}

#[tokio::test]
async fn queued_session_that_is_cancelled_releases_its_connection_slot() {
    let (backend, _) = testing::backend("backend b\n server s 10.0.0.1:1 maxconn 1\n");
    let client = IpAddr::from([10, 0, 0, 9]);
    let ServerAssignment::Assigned(first) = backend.assign(None, None, client) else {
        panic!("the first session should get a slot");
    };
    let ServerAssignment::Queued(second) = backend.assign(None, None, client) else {
        panic!("the second session should be queued");
    };
    // The slot is granted to the second session, which never claims it.
    drop(first);
    assert_eq!(backend.lock().slots[0].served, 1);
    drop(second);
    assert_eq!(backend.lock().slots[0].served, 0);
    assert!(matches!(backend.assign(None, None, client), ServerAssignment::Assigned(_)));
}
