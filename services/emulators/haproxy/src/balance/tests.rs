use super::*;
use proptest::prelude::*;

const CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 7));

fn slots(weights: &[u32]) -> Vec<ServerSlot> {
    weights
        .iter()
        .map(|weight| ServerSlot { usable: *weight > 0, weight: *weight, ..ServerSlot::default() })
        .collect()
}

fn balancer(balance: BalanceAlgorithm, slots: &mut [ServerSlot]) -> ServerBalancer {
    ServerBalancer::new(balance, false, slots)
}

fn sequence(balancer: &mut ServerBalancer, slots: &[ServerSlot], count: usize) -> String {
    (0..count)
        .map(|_| match balancer.pick(slots, None, CLIENT) {
            Some(index) => char::from(b'a' + u8::try_from(index).unwrap()),
            None => '-',
        })
        .collect()
}

fn set_usable(balancer: &mut ServerBalancer, slots: &mut [ServerSlot], index: usize, usable: bool) {
    let before = slots[index].clone();
    slots[index].usable = usable;
    balancer.changed(index, &before, slots);
}

// The sequences were recorded from HAProxy 2.6.12 with the same weights
// (differential/sequences.py).
#[test]
fn weighted_selection_order_matches_haproxy() {
    for (balance, weights, expected) in SEQUENCES {
        let mut slots = slots(weights);
        let mut balancer = balancer(*balance, &mut slots);
        assert_eq!(
            sequence(&mut balancer, &slots, expected.len()),
            *expected,
            "{balance:?} {weights:?}"
        );
    }
}

const SEQUENCES: &[(BalanceAlgorithm, &[u32], &str)] = &[
    (BalanceAlgorithm::RoundRobin, &[1, 1, 1], "abcabcabcabcabcabcabcabc"),
    (BalanceAlgorithm::StaticRr, &[1, 1, 1], "abcabcabcabcabcabcabcabc"),
    (BalanceAlgorithm::RoundRobin, &[1, 2], "bbabbabbabbabbabbabbabba"),
    (BalanceAlgorithm::StaticRr, &[1, 2], "abbabbabbabbabbabbabbabb"),
    (BalanceAlgorithm::RoundRobin, &[2, 1], "aabaabaabaabaabaabaabaab"),
    (BalanceAlgorithm::RoundRobin, &[3, 1], "aaabaaabaaabaaabaaabaaab"),
    (BalanceAlgorithm::RoundRobin, &[1, 2, 3], "cbcacbcbcacbcbcacbcbcacb"),
    (BalanceAlgorithm::StaticRr, &[1, 2, 3], "acbcbcacbcbcacbcbcacbcbc"),
    (BalanceAlgorithm::RoundRobin, &[5, 3, 2], "abacababacabacababacabac"),
    (BalanceAlgorithm::StaticRr, &[5, 3, 2], "aabacababcaabacababcaaba"),
    (BalanceAlgorithm::RoundRobin, &[10, 1], "aaaaaaaaaabaaaaaaaaaabaa"),
    (BalanceAlgorithm::RoundRobin, &[7, 7, 1], "abababababababcababababa"),
    (BalanceAlgorithm::RoundRobin, &[2, 2, 4, 1], "cacbcacbdcacbcacbdcacbca"),
    (BalanceAlgorithm::StaticRr, &[2, 2, 4, 1], "abccabccdabccabccdabccab"),
];

#[test]
fn recovered_server_rejoins_round_robin() {
    let mut slots = slots(&[1, 1]);
    let mut balancer = balancer(BalanceAlgorithm::RoundRobin, &mut slots);
    assert_eq!(sequence(&mut balancer, &slots, 4), "abab");
    set_usable(&mut balancer, &mut slots, 1, false);
    assert_eq!(sequence(&mut balancer, &slots, 3), "aaa");
    set_usable(&mut balancer, &mut slots, 1, true);
    let after = sequence(&mut balancer, &slots, 20);
    assert_eq!(after.matches('b').count(), 10, "{after}");
}

#[test]
fn retry_picks_the_failed_server_only_if_no_other_is_available() {
    for balance in [
        BalanceAlgorithm::RoundRobin,
        BalanceAlgorithm::StaticRr,
        BalanceAlgorithm::LeastConn,
        BalanceAlgorithm::First,
    ] {
        let mut slots = slots(&[1, 1]);
        let mut balancer = balancer(balance, &mut slots);
        for _ in 0..10 {
            assert_eq!(balancer.pick(&slots, Some(0), CLIENT), Some(1), "{balance:?}");
        }
        set_usable(&mut balancer, &mut slots, 1, false);
        assert_eq!(balancer.pick(&slots, Some(0), CLIENT), Some(0), "{balance:?}");
        set_usable(&mut balancer, &mut slots, 0, false);
        assert_eq!(balancer.pick(&slots, None, CLIENT), None, "{balance:?}");
    }
}

#[test]
fn pick_skips_servers_at_maxconn() {
    for balance in [
        BalanceAlgorithm::RoundRobin,
        BalanceAlgorithm::StaticRr,
        BalanceAlgorithm::First,
        BalanceAlgorithm::LeastConn,
    ] {
        let mut slots = slots(&[1, 1]);
        slots[0].maxconn = Some(1);
        slots[0].served = 1;
        let mut balancer = balancer(balance, &mut slots);
        balancer.load_changed(0, &slots);
        assert_eq!(sequence(&mut balancer, &slots, 4), "bbbb", "{balance:?}");
        slots[1].maxconn = Some(0);
        assert_eq!(balancer.pick(&slots, None, CLIENT), None, "{balance:?}");
    }
}

#[test]
fn backup_servers_are_used_when_no_active_server_is_up() {
    for (all, expected) in [(false, "bbbb"), (true, "bcbc")] {
        let mut slots = slots(&[1, 1, 1]);
        slots[1].backup = true;
        slots[2].backup = true;
        let mut balancer = ServerBalancer::new(BalanceAlgorithm::RoundRobin, all, &mut slots);
        assert_eq!(sequence(&mut balancer, &slots, 2), "aa");
        set_usable(&mut balancer, &mut slots, 0, false);
        assert_eq!(sequence(&mut balancer, &slots, 4), expected);
    }
}

#[test]
fn leastconn_picks_lowest_weighted_load() {
    let mut slots = slots(&[1, 2]);
    let mut balancer = balancer(BalanceAlgorithm::LeastConn, &mut slots);
    let mut counts = [0, 0];
    for _ in 0..30 {
        let index = balancer.pick(&slots, None, CLIENT).unwrap();
        counts[index] += 1;
        slots[index].served += 1;
        balancer.load_changed(index, &slots);
    }
    assert_eq!(counts, [10, 20]);
}

#[test]
fn static_rr_cycles_through_servers_in_a_fixed_order() {
    let mut slots = slots(&[2, 4, 2]);
    let mut balancer = balancer(BalanceAlgorithm::StaticRr, &mut slots);
    let round = sequence(&mut balancer, &slots, 4);
    assert_eq!(round.matches('b').count(), 2, "{round}");
    assert_eq!(sequence(&mut balancer, &slots, 4), round);
}

#[test]
fn source_balancing_picks_the_same_server_until_the_usable_servers_change() {
    let mut slots = slots(&[1, 1, 1]);
    let mut balancer = balancer(BalanceAlgorithm::Source(HashFunction::Plain), &mut slots);
    // 10.0.0.7 is 167772167; modulo 3 that is 2.
    assert_eq!(sequence(&mut balancer, &slots, 5), "ccccc");
    set_usable(&mut balancer, &mut slots, 2, false);
    assert_eq!(sequence(&mut balancer, &slots, 2), "bb");
}

/// Number of rounds that round robin needs to follow the weights again after servers have gone down
/// and up.
const SETTLE_ROUNDS: u32 = 40;

proptest! {
    /// Over full rounds, each server is selected in proportion to its weight, regardless of earlier
    /// flapping.
    #[test]
    fn round_robin_is_fair(
        weights in prop::collection::vec(1_u32..9, 1..6),
        flaps in prop::collection::vec((0_usize..6, any::<bool>(), 0_usize..7), 0..20),
    ) {
        let mut slots = slots(&weights);
        let mut balancer = balancer(BalanceAlgorithm::RoundRobin, &mut slots);
        for (index, usable, picks) in flaps {
            let index = index % slots.len();
            set_usable(&mut balancer, &mut slots, index, usable);
            for _ in 0..picks {
                let picked = balancer.pick(&slots, None, CLIENT);
                prop_assert_eq!(picked.is_some(), slots.iter().any(|slot| slot.usable));
                if let Some(index) = picked {
                    prop_assert!(slots[index].usable);
                }
            }
        }
        for index in 0..slots.len() {
            set_usable(&mut balancer, &mut slots, index, true);
        }
        let total: u32 = weights.iter().sum();
        // As in HAProxy's trees, a recovered server waits for its previous position, which can be
        // several rounds ahead if other servers flapped in the meantime.
        for _ in 0..SETTLE_ROUNDS * total {
            balancer.pick(&slots, None, CLIENT);
        }
        let mut counts = vec![0_u32; slots.len()];
        for _ in 0..20 * total {
            counts[balancer.pick(&slots, None, CLIENT).unwrap()] += 1;
        }
        for (count, weight) in counts.iter().zip(&weights) {
            prop_assert!(count.abs_diff(20 * weight) <= 20, "{:?} for {:?}", counts, weights);
        }
    }
}
