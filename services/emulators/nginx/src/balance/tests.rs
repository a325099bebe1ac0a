use squall_host::Origin;

use super::*;
use crate::config::upstream_conf::ServerConf;

fn server(weight: i64) -> ServerConf {
    ServerConf { weight, ..ServerConf::for_tests(&Origin::new("nginx.conf", 1)) }
}

fn group(method: BalanceMethod, servers: &[ServerConf]) -> PeerGroup {
    let mut group = PeerGroup::new(&"backend".into(), &method, &InjectedBugs::default());
    for (at, conf) in servers.iter().enumerate() {
        let ip = IpAddr::from([10, 0, 0, at as u8 + 1]);
        group.set_addresses(at, conf, &[ip]);
    }
    group
}

fn selection(group: &PeerGroup) -> PeerSelection {
    group.begin([192, 168, 7, 9].into(), "key".to_owned())
}

/// Selects a peer and returns the last octet of its address, or 0 if there is none.
fn pick(group: &mut PeerGroup, selection: &mut PeerSelection, now_s: i64) -> u8 {
    match group.pick(selection, now_s).map(|(_, address)| address.ip()) {
        Some(IpAddr::V4(ip)) => ip.octets()[3],
        _ => 0,
    }
}

/// Simulates a request that succeeds on the first try.
fn serve(group: &mut PeerGroup, now_s: i64) -> u8 {
    let mut selection = selection(group);
    let chosen = pick(group, &mut selection, now_s);
    group.release(&mut selection, AttemptOutcome::Done, now_s);
    chosen
}

/// Simulates a request whose first try fails. Returns the two peers tried.
fn fail_once(group: &mut PeerGroup, now_s: i64) -> [u8; 2] {
    let mut selection = selection(group);
    let first = pick(group, &mut selection, now_s);
    group.release(&mut selection, AttemptOutcome::Failed, now_s);
    let second = pick(group, &mut selection, now_s);
    group.release(&mut selection, AttemptOutcome::Done, now_s);
    [first, second]
}

#[test]
fn weights_5_1_1_interleave_as_in_nginx() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(5), server(1), server(1)]);
    let served: Vec<u8> = (0..14).map(|_| serve(&mut group, 0)).collect();
    assert_eq!(served, [1, 1, 2, 1, 3, 1, 1, 1, 1, 2, 1, 3, 1, 1]);
}

#[test]
fn failed_peer_is_skipped_for_fail_timeout_then_probed_once() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(1), server(1)]);
    assert_eq!(fail_once(&mut group, 100), [1, 2]);
    // After exactly 10 s the peer is still unavailable, because nginx compares with "<=".
    for now_s in [100, 105, 110] {
        assert_eq!(serve(&mut group, now_s), 2);
    }
    // At 111 s one request probes the peer, and other requests avoid it until the probe ends. Its
    // effective weight is recovering from zero, so it is not selected first.
    let mut others = Vec::new();
    let mut trial = loop {
        let mut trial = selection(&group);
        if pick(&mut group, &mut trial, 111) == 1 {
            break trial;
        }
        group.release(&mut trial, AttemptOutcome::Done, 111);
        others.push(2);
        assert!(others.len() < 4);
    };
    others.clear();
    for _ in 0..4 {
        others.push(serve(&mut group, 112));
    }
    assert_eq!(others, [2, 2, 2, 2]);
    // The probe succeeds after one second, so the peer is available again.
    group.release(&mut trial, AttemptOutcome::Done, 112);
    let served: Vec<u8> = (0..6).map(|_| serve(&mut group, 112)).collect();
    assert!(served.contains(&1), "{served:?}");
}

#[test]
fn failed_probe_restarts_fail_timeout() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(1), server(1)]);
    assert_eq!(fail_once(&mut group, 0), [1, 2]);
    let mut tried = Vec::new();
    for _ in 0..3 {
        tried.extend(fail_or_serve(&mut group, 11));
    }
    assert_eq!(tried.iter().filter(|chosen| **chosen == 1).count(), 1, "{tried:?}");
    assert_eq!(serve(&mut group, 20), 2);
}

/// Simulates a request for which peer 1 fails and peer 2 succeeds.
fn fail_or_serve(group: &mut PeerGroup, now_s: i64) -> Vec<u8> {
    let mut selection = selection(group);
    let mut tried = Vec::new();
    loop {
        let chosen = pick(group, &mut selection, now_s);
        tried.push(chosen);
        let outcome = if chosen == 1 { AttemptOutcome::Failed } else { AttemptOutcome::Done };
        group.release(&mut selection, outcome, now_s);
        if outcome == AttemptOutcome::Done {
            return tried;
        }
    }
}

#[test]
fn max_fails_failures_within_fail_timeout_make_peer_unavailable() {
    let conf = ServerConf { max_fails: 2, fail_timeout_s: 2, ..server(1) };
    let mut group = group(BalanceMethod::RoundRobin, &[conf, server(1)]);
    assert_eq!(fail_once(&mut group, 0), [1, 2]);
    let tried: Vec<u8> = (0..3).flat_map(|_| fail_or_serve(&mut group, 1)).collect();
    assert_eq!(tried.iter().filter(|chosen| **chosen == 1).count(), 1, "{tried:?}");
    assert_eq!(serve(&mut group, 3), 2, "two failures should make peer 1 unavailable");
}

#[test]
fn single_peer_is_never_marked_unavailable() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(1)]);
    for now_s in 0..3 {
        let mut selection = selection(&group);
        assert_eq!(pick(&mut group, &mut selection, now_s), 1);
        assert!(!group.release(&mut selection, AttemptOutcome::Failed, now_s));
        assert_eq!(selection.tries, 0);
    }
}

#[test]
fn no_peer_is_selected_for_fail_timeout_after_all_peers_have_failed() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(1), server(1)]);
    let mut request = selection(&group);
    for expected in [1, 2] {
        assert_eq!(pick(&mut group, &mut request, 0), expected);
        assert!(group.release(&mut request, AttemptOutcome::Failed, 0));
    }
    assert_eq!(request.tries, 0);
    for now_s in [0, 1, 10] {
        assert_eq!(serve(&mut group, now_s), 0);
    }
    assert_ne!(serve(&mut group, 11), 0);
}

#[test]
fn backups_serve_when_no_primary_is_live() {
    let backup = ServerConf { backup: true, ..server(1) };
    let mut group = group(BalanceMethod::RoundRobin, &[server(1), backup]);
    assert_eq!((serve(&mut group, 0), serve(&mut group, 0)), (1, 1));
    assert_eq!(fail_once(&mut group, 0), [1, 2]);
    assert_eq!(serve(&mut group, 5), 2);
    assert_eq!(serve(&mut group, 11), 1);
}

#[test]
fn down_and_max_conns_peers_are_skipped() {
    let down = ServerConf { down: true, ..server(1) };
    let full = ServerConf { max_conns: 1, ..server(9) };
    let mut group = group(BalanceMethod::RoundRobin, &[down, full, server(1)]);
    let mut held = selection(&group);
    assert_eq!(held.tries, 2);
    assert_eq!(pick(&mut group, &mut held, 0), 2);
    assert_eq!(serve(&mut group, 0), 3);
    group.release(&mut held, AttemptOutcome::Done, 0);
    assert_eq!(serve(&mut group, 0), 2);
}

#[test]
fn retried_403_or_404_does_not_count_as_peer_failure() {
    let mut group = group(BalanceMethod::RoundRobin, &[server(1), server(1)]);
    let mut request = selection(&group);
    assert_eq!(pick(&mut group, &mut request, 0), 1);
    group.release(&mut request, AttemptOutcome::Next, 0);
    assert_eq!(pick(&mut group, &mut request, 0), 2);
    group.release(&mut request, AttemptOutcome::Done, 0);
    assert_eq!((serve(&mut group, 0), serve(&mut group, 0)), (2, 1));
}

#[test]
fn least_conn_picks_lowest_weighted_load() {
    let mut group = group(BalanceMethod::LeastConn, &[server(2), server(1)]);
    let mut held: Vec<PeerSelection> = (0..3).map(|_| selection(&group)).collect();
    let chosen: Vec<u8> = held.iter_mut().map(|s| pick(&mut group, s, 0)).collect();
    assert_eq!(chosen, [1, 2, 1]);
}

#[test]
fn hash_balancing_picks_the_same_peer_unless_that_peer_has_failed() {
    let methods = [
        BalanceMethod::IpHash,
        BalanceMethod::Hash { key: Default::default(), consistent: false },
        BalanceMethod::Hash { key: Default::default(), consistent: true },
    ];
    for method in methods {
        let servers: Vec<ServerConf> = (0..4)
            .map(|at| ServerConf { text: format!("10.0.0.{}:80", at + 1).into(), ..server(1) })
            .collect();
        let mut group = group(method, &servers);
        let first = serve(&mut group, 0);
        assert!((0..5).all(|_| serve(&mut group, 0) == first));
        let [failed, other] = fail_once(&mut group, 0);
        assert_eq!(failed, first);
        assert!(other != first && other != 0);
        assert_eq!(serve(&mut group, 0), other);
        assert_eq!(serve(&mut group, 11), first);
    }
}

#[test]
fn set_addresses_preserves_state_of_existing_peers() {
    let conf = server(1);
    let mut group =
        PeerGroup::new(&"backend".into(), &BalanceMethod::RoundRobin, &InjectedBugs::default());
    let ip = |last: u8| IpAddr::from([10, 0, 0, last]);
    assert!(group.set_addresses(0, &conf, &[ip(1), ip(2)]));
    assert_eq!(fail_once(&mut group, 0), [1, 2]);
    assert!(group.set_addresses(0, &conf, &[ip(3), ip(1)]));
    let served: Vec<u8> = (0..4).map(|_| serve(&mut group, 1)).collect();
    assert_eq!(served, [3, 3, 3, 3], "peer 1 is still unavailable and peer 2 was removed");
    assert!(!group.set_addresses(0, &conf, &[ip(1), ip(3)]));
    assert!(group.set_addresses(0, &conf, &[]));
    assert_eq!(serve(&mut group, 1), 0);
}

#[test]
fn request_is_not_retried_after_peer_set_changes() {
    let conf = server(1);
    let mut group =
        PeerGroup::new(&"backend".into(), &BalanceMethod::RoundRobin, &InjectedBugs::default());
    let ip = |last: u8| IpAddr::from([10, 0, 0, last]);
    group.set_addresses(0, &conf, &[ip(1), ip(2), ip(3)]);
    let mut before = selection(&group);
    assert_eq!(pick(&mut group, &mut before, 0), 1);
    assert!(group.set_addresses(0, &conf, &[ip(2), ip(3)]));
    group.release(&mut before, AttemptOutcome::Failed, 0);
    assert_eq!(pick(&mut group, &mut before, 0), 0);
    assert_eq!(serve(&mut group, 0), 2);
}
