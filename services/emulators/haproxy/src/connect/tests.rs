//! Tests of retry and redispatch timing, in virtual time.
//!
//! The timings with `EHOSTUNREACH` after about three seconds were observed with HAProxy 2.6.12 and
//! an unassigned address in a network namespace (differential/unreachable.py).

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::*;
use crate::check::status::{CheckOutcome, CheckStatus};
use crate::testing;

/// The scripted result of connecting to an address.
#[derive(Clone, Copy, Debug)]
enum DialBehavior {
    Accepts,
    RefusesImmediately,
    FailsAfter(u64),
    /// Refuses connections until the given second, then accepts them.
    AcceptsFrom(u64),
    Silent,
}

/// A stub network with servers `10.0.0.1` and `10.0.0.2`. Records each attempt as (second, server).
struct StubDialer {
    answers: BTreeMap<u8, DialBehavior>,
    begun: Instant,
    attempts: Mutex<Vec<(u64, u8)>>,
}

impl StubDialer {
    fn new(answers: &[(u8, DialBehavior)]) -> Self {
        Self {
            answers: answers.iter().copied().collect(),
            begun: Instant::now(),
            attempts: Mutex::default(),
        }
    }

    fn attempts(&self) -> Vec<(u64, u8)> {
        self.attempts.lock().unwrap().clone()
    }
}

impl ServerDialer for StubDialer {
    type Stream = u8;

    async fn dial(&self, to: SocketAddr) -> io::Result<u8> {
        let IpAddr::V4(ip) = to.ip() else { unreachable!() };
        let server = ip.octets()[3];
        let second = self.begun.elapsed().as_secs();
        self.attempts.lock().unwrap().push((second, server));
        match self.answers[&server] {
            DialBehavior::Accepts => {
                tokio::time::sleep(Duration::from_millis(1)).await;
                Ok(server)
            }
            DialBehavior::RefusesImmediately => Err(io::ErrorKind::ConnectionRefused.into()),
            DialBehavior::FailsAfter(seconds) => {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                Err(io::ErrorKind::HostUnreachable.into())
            }
            DialBehavior::AcceptsFrom(from) => {
                tokio::time::sleep(Duration::from_millis(1)).await;
                let accepts = second >= from;
                accepts.then_some(server).ok_or_else(|| io::ErrorKind::ConnectionRefused.into())
            }
            DialBehavior::Silent => std::future::pending().await,
        }
    }
}

/// A stub client that optionally disconnects when a timer expires.
struct StubClient(Option<Pin<Box<Sleep>>>);

impl WaitingClient for StubClient {
    fn poll_gone(&mut self, _: bool, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.0 {
            Some(timer) => timer.as_mut().poll(cx),
            None => Poll::Pending,
        }
    }
}

const CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 100));
/// A client address that hashes to the first of two servers.
const CLIENT_HASHED_TO_FIRST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 100));

fn backend(lines: &str, servers: usize) -> Arc<Backend> {
    let mut text = format!("backend db\n timeout connect 10s\n {lines}\n");
    for server in 1..=servers {
        text.push_str(&format!(" server s{server} 10.0.0.{server}:5432 check\n"));
    }
    testing::backend(&text).0
}

struct ConnectResult {
    attempts: Vec<(u64, u8)>,
    served_by: Option<u8>,
    seconds: u64,
    progress: ConnectProgress,
}

async fn run(backend: &Arc<Backend>, answers: &[(u8, DialBehavior)]) -> ConnectResult {
    let fake = StubDialer::new(answers);
    let begun = Instant::now();
    let mut progress = ConnectProgress::begin(CLIENT_HASHED_TO_FIRST);
    let connected = connect(None, backend, &fake, &mut StubClient(None), &mut progress).await;
    ConnectResult {
        attempts: fake.attempts(),
        served_by: connected.map(|connected| connected.stream),
        seconds: begun.elapsed().as_secs(),
        progress,
    }
}

fn mark_down(backend: &Backend, index: usize) {
    backend.begin_check(index);
    backend.finish_check(
        index,
        CheckOutcome {
            status: CheckStatus::Layer4Timeout,
            code: 0,
            info: String::new(),
            duration: Duration::from_millis(2_003),
        },
    );
}

// With several active servers and a non-hash algorithm, every retry is redispatched
// (stream_choose_redispatch, include/haproxy/stream.h), and back_handle_st_cer adds no delay.
#[tokio::test(start_paused = true)]
async fn roundrobin_redispatches_without_delay() {
    let backend = backend("option redispatch", 2);
    let seen = run(&backend, &[(1, DialBehavior::FailsAfter(3)), (2, DialBehavior::Accepts)]).await;
    assert_eq!(seen.attempts, [(0, 1), (3, 2)]);
    assert_eq!((seen.served_by, seen.seconds), (Some(2), 3));
    assert_eq!((seen.progress.retries, seen.progress.redispatched), (1, true));
    assert!(seen.progress.termination.is_normal());
}

// While the server is marked up, the hash selects it again, even on the last retry
// (map_get_server_hash cannot avoid a server). Each retry waits one second, except the last, which
// is nominally a redispatch: 3 + 1 + 3 + 1 + 3 + 3 s.
#[tokio::test(start_paused = true)]
async fn source_balancing_retries_same_server_until_it_is_marked_down() {
    let backend = backend("option redispatch\n balance source", 2);
    let seen = run(&backend, &[(1, DialBehavior::FailsAfter(3)), (2, DialBehavior::Accepts)]).await;
    assert_eq!(seen.attempts, [(0, 1), (4, 1), (8, 1), (11, 1)]);
    assert_eq!((seen.served_by, seen.seconds), (None, 14));
    assert_eq!((seen.progress.retries, seen.progress.redispatched), (3, false));
}

// An unanswered attempt ends at `timeout connect`. No delay follows a timeout, because only a
// connection error sets must_tar (back_handle_st_cer).
#[tokio::test(start_paused = true)]
async fn connect_timeout_is_retried_without_delay() {
    let backend = backend("option redispatch", 2);
    let seen = run(&backend, &[(1, DialBehavior::Silent), (2, DialBehavior::Accepts)]).await;
    assert_eq!(seen.attempts, [(0, 1), (10, 2)]);
    assert_eq!((seen.served_by, seen.seconds), (Some(2), 10));
}

// With any algorithm, the next retry leaves a server that is down. With one active server left
// (srv_act <= 1), the retry is delayed even though it is redispatched.
#[tokio::test(start_paused = true)]
async fn server_marked_down_during_connect_is_redispatched_after_delay() {
    let backend = backend("option redispatch\n balance source", 2);
    let marking = {
        let backend = backend.clone();
        async move {
            tokio::time::sleep(Duration::from_secs(2)).await;
            mark_down(&backend, 0);
            std::future::pending::<()>().await
        }
    };
    let answers = [(1, DialBehavior::FailsAfter(3)), (2, DialBehavior::Accepts)];
    let seen = tokio::select! {
        seen = run(&backend, &answers) => seen,
        () = marking => unreachable!("this future never completes"),
    };
    assert_eq!(seen.attempts, [(0, 1), (4, 2)]);
    assert_eq!((seen.progress.retries, seen.progress.redispatched), (1, true));
}

// A session between retries still belongs to its server, even if that is down. It connects and is
// then shut down (differential/compare.py, "retrying while …").
#[tokio::test(start_paused = true)]
async fn shutdown_sessions_option_kills_a_retrying_session_when_its_server_goes_down() {
    for (option, ends) in [("", false), ("on-marked-down shutdown-sessions", true)] {
        let backend = backend(&format!("default-server {option}"), 1);
        let marking = async {
            tokio::time::sleep(Duration::from_millis(500)).await;
            mark_down(&backend, 0);
            std::future::pending::<()>().await
        };
        let fake = StubDialer::new(&[(1, DialBehavior::AcceptsFrom(1))]);
        let mut progress = ConnectProgress::begin(CLIENT);
        let mut client = StubClient(None);
        let connected = tokio::select! {
            connected = connect(None, &backend, &fake, &mut client, &mut progress) => connected,
            () = marking => unreachable!("this future never completes"),
        };
        assert_eq!(fake.attempts(), [(0, 1), (1, 1)]);
        assert_eq!(connected.unwrap().kill.has_fired(), ends, "{option}");
    }
}

// Without `option redispatch`, a session stays on its server even if that is down: four attempts
// with delays.
#[tokio::test(start_paused = true)]
async fn without_redispatch_all_attempts_go_to_the_same_server() {
    let backend = backend("", 2);
    let seen = run(&backend, &[(1, DialBehavior::FailsAfter(3)), (2, DialBehavior::Accepts)]).await;
    assert_eq!(seen.attempts, [(0, 1), (4, 1), (8, 1), (12, 1)]);
    assert_eq!((seen.served_by, seen.seconds), (None, 15));
    assert_eq!(seen.progress.termination.to_string(), "SC");
    assert_eq!((seen.progress.retries, seen.progress.redispatched), (3, false));
}

// An immediate error from connect_server is retried without delay (back_try_conn_req).
#[tokio::test(start_paused = true)]
async fn immediate_connect_error_is_retried_without_delay() {
    let backend = backend("", 1);
    let seen = run(&backend, &[(1, DialBehavior::RefusesImmediately)]).await;
    assert_eq!(seen.attempts, [(0, 1); 4]);
    assert_eq!(seen.seconds, 0);
    assert_eq!(seen.progress.termination.to_string(), "SC");
}

#[tokio::test(start_paused = true)]
async fn retry_delay_is_capped_by_connect_timeout() {
    let text = "backend db\n timeout connect 200ms\n retries 1\n server s1 10.0.0.1:5432\n";
    let backend = testing::backend(text).0;
    let begun = Instant::now();
    let seen = run(&backend, &[(1, DialBehavior::FailsAfter(0))]).await;
    assert_eq!(seen.attempts.len(), 2);
    assert!(begun.elapsed() < Duration::from_millis(250), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn unresponsive_server_ends_session_with_connect_timeout() {
    let backend = backend("retries 1", 1);
    let seen = run(&backend, &[(1, DialBehavior::Silent)]).await;
    assert_eq!(seen.attempts, [(0, 1), (10, 1)]);
    assert_eq!(seen.progress.termination.to_string(), "sC");
}

#[tokio::test(start_paused = true)]
async fn client_disconnect_aborts_connection_attempt() {
    let backend = backend("", 1);
    let fake = StubDialer::new(&[(1, DialBehavior::Silent)]);
    let begun = Instant::now();
    let mut progress = ConnectProgress::begin(CLIENT);
    let mut client = StubClient(Some(Box::pin(tokio::time::sleep(Duration::from_secs(4)))));
    let connected = connect(None, &backend, &fake, &mut client, &mut progress).await;
    assert!(connected.is_none());
    assert_eq!(progress.termination.to_string(), "CC");
    assert_eq!(begun.elapsed().as_secs(), 4);
    assert_eq!(backend.lock().slots[0].served, 0);
}

#[tokio::test(start_paused = true)]
async fn sessions_queue_when_server_is_at_maxconn() {
    let text = "backend db\n timeout queue 5s\n server s1 10.0.0.1:5432 maxconn 1\n";
    let backend = testing::backend(text).0;
    let fake = Arc::new(StubDialer::new(&[(1, DialBehavior::Accepts)]));
    let go = |backend: Arc<Backend>, fake: Arc<StubDialer>, hold: u64| {
        tokio::spawn(async move {
            let mut progress = ConnectProgress::begin(CLIENT);
            let mut client = StubClient(None);
            let got = connect(None, &backend, &*fake, &mut client, &mut progress).await;
            tokio::time::sleep(Duration::from_secs(hold)).await;
            (got.is_some(), progress)
        })
    };
    let first = go(backend.clone(), fake.clone(), 2);
    tokio::time::sleep(Duration::from_millis(10)).await;
    let second = go(backend.clone(), fake.clone(), 100);
    tokio::time::sleep(Duration::from_millis(10)).await;
    let third = go(backend.clone(), fake.clone(), 0);

    assert!(first.await.unwrap().0);
    let (got, progress) = third.await.unwrap();
    assert!(!got);
    assert_eq!(progress.termination.to_string(), "sQ");
    assert_eq!(progress.backend_queue, 2);
    let (got, progress) = second.await.unwrap();
    assert!(got);
    assert_eq!(progress.queued.unwrap().as_secs(), 1);
    let inner = backend.lock();
    assert_eq!((inner.slots[0].served, inner.queue.waiters.len()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn session_fails_immediately_when_no_server_is_up() {
    let backend = backend("", 1);
    mark_down(&backend, 0);
    let seen = run(&backend, &[(1, DialBehavior::Accepts)]).await;
    assert!(seen.attempts.is_empty());
    assert_eq!(seen.progress.termination.to_string(), "SC");
    assert_eq!((seen.progress.server, seen.progress.queued), (None, None));
}

#[test]
fn redispatch_happens_on_the_last_or_every_nth_retry_as_configured() {
    let due = |interval| {
        (1..=6).filter(|retry| is_redispatch_due(interval, *retry, 6)).collect::<Vec<_>>()
    };
    assert_eq!(due(-1), [6]);
    assert_eq!(due(1), [1, 2, 3, 4, 5, 6]);
    assert_eq!(due(3), [3, 6]);
    assert_eq!(due(-6), [1, 2, 3, 4, 5, 6]);
}
