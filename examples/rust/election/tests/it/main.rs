//! Checks that a deposed leader never acts after its successor.

use election::Clock;
use squall::fault::{all_links, partition};
use squall::strategies::{Budget, config, faults, for_all, try_for_all};
use squall::{Failure, Run, Test, secs};

fn election(clock: Clock) -> Test {
    let mut test = Test::new("leader election");
    let cluster = "etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380";
    for name in ["etcd1", "etcd2", "etcd3"] {
        test.use_implementation(name, "emulator");
        test.image(name, "quay.io/coreos/etcd:v3.5.16")
            .env("ETCD_NAME", name)
            .env("ETCD_INITIAL_CLUSTER", cluster)
            .env("ETCD_LISTEN_CLIENT_URLS", "http://0.0.0.0:2379")
            .env("ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:2380")
            .env("ETCD_ADVERTISE_CLIENT_URLS", &format!("http://{name}:2379"))
            .env("ETCD_INITIAL_ADVERTISE_PEER_URLS", &format!("http://{name}:2380"));
    }
    test.service("node", move |host, shutdown| election::run(clock, host, shutdown)).replicas(2);
    test.check("terms never decrease", |run| {
        let terms = terms(run);
        assert!(!terms.is_empty(), "no leader was elected");
        if let Some(pair) = terms.windows(2).find(|pair| pair[1] < pair[0]) {
            panic!("the leader of term {} acted after that of term {}", pair[1], pair[0]);
        }
    });
    test.seeds(0);
    test
}

/// Returns the term of each action, in the order of virtual time.
fn terms(run: &Run) -> Vec<u64> {
    let lines = run.record.log.lines.iter();
    lines.filter_map(|line| line.text.strip_prefix("leading in term ")?.parse().ok()).collect()
}

#[test]
fn partitioned_leader_steps_down() {
    let mut test = election(Clock::Monotonic);
    test.fault(partition(all_links("node-1")).at(secs(5)).lasting(secs(6)));
    test.fault(partition(all_links("node-2")).at(secs(15)).lasting(secs(6)));
    test.check("the leader changes", |run| assert_ne!(terms(run).first(), terms(run).last()));
    test.run();
}

fn budget() -> Budget {
    Budget::new(["node"], secs(15)).with("model: [network, clock_skew]")
}

#[test]
fn monotonic_clock_is_safe() {
    for_all(config(3, 1), faults(budget()), |faults| {
        let mut test = election(Clock::Monotonic);
        test.faults(faults);
        test
    });
}

#[test]
fn clock_jump_during_a_lease_is_found_and_shrunk() {
    // The failure is expected, so it is not saved in `proptest-regressions`.
    let mut config = config(50, 1);
    config.failure_persistence = None;
    let found = try_for_all(config, faults(budget()), |faults| {
        let mut test = election(Clock::Wall);
        test.faults(faults);
        test
    });
    let Err(Failure::Seed(failed)) = found else { panic!("{found:?}") };
    println!("{failed}");
    assert!(failed.to_string().contains("acted after that of term"), "{failed}");
    assert!(matches!(&failed.faults[..], [one] if one.to_string().contains("clock")), "{failed}");

    let mut test = election(Clock::Monotonic);
    test.faults(failed.faults).seeds(failed.seed).run();
}
