//! Statistical tests of link behaviour over many packets, with a fixed seed.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use squall_fault::link::{
    GilbertElliott, JitterDistribution, Link, LinkRate, PacketProbability, PacketReorder,
};

use super::sampling::quantile;
use super::{LinkTraffic, NetworkLinks, PacketOutcome};
use crate::HostId;
use crate::kernel::packet::{Packet, PacketBody};
use crate::time::{MS, S};

const SENDER: HostId = HostId(1);
const RECEIVER: HostId = HostId(2);
const HEADERS: usize = 28;

fn datagram(length: usize) -> Packet {
    let address: SocketAddr = "10.0.0.1:1".parse().unwrap();
    let body = PacketBody::Udp { data: Bytes::from(vec![0; length]), is_connected: false };
    Packet { source: address, target: address, body }
}

fn network(link: Link) -> NetworkLinks {
    let mut network = NetworkLinks::new(7, Link::default(), LinkTraffic::default());
    network.set(SENDER, RECEIVER, link);
    network
}

/// Returns the outcomes of `count` 100-byte packets sent 1 ms apart.
fn outcomes(link: Link, count: u64) -> Vec<PacketOutcome> {
    let mut network = network(link);
    let packet = datagram(100 - HEADERS);
    (0..count).map(|index| network.transmit(SENDER, RECEIVER, &packet, S + index * MS)).collect()
}

fn fraction(outcomes: &[PacketOutcome], of: impl Fn(&PacketOutcome) -> bool) -> f64 {
    outcomes.iter().filter(|outcome| of(outcome)).count() as f64 / outcomes.len() as f64
}

/// Returns the delays of the delivered packets, in milliseconds.
fn delays(outcomes: &[PacketOutcome]) -> Vec<f64> {
    let delay = |(index, outcome): (usize, &PacketOutcome)| match outcome {
        PacketOutcome::Arrives { at_ns } => Some((*at_ns - S) as f64 / MS as f64 - index as f64),
        _ => None,
    };
    outcomes.iter().enumerate().filter_map(delay).collect()
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

fn deviation(values: &[f64]) -> f64 {
    let mean = mean(values);
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    (squares / values.len() as f64).sqrt()
}

fn is_lost(outcome: &PacketOutcome) -> bool {
    *outcome == PacketOutcome::Lost
}

#[test]
fn independent_loss_and_corruption_match_their_probability() {
    for probability in [0.01, 0.25, 0.5] {
        let loss = Link { loss: PacketProbability::independent(probability), ..Link::default() };
        let corrupt =
            Link { corrupt: PacketProbability::independent(probability), ..Link::default() };
        for link in [loss, corrupt] {
            let lost = fraction(&outcomes(link, 40_000), is_lost);
            assert!((lost - probability).abs() < 0.01, "{lost}");
        }
    }
}

#[test]
fn correlated_packet_losses_occur_in_bursts() {
    let runs = |correlation| {
        let chance = PacketProbability { probability: 0.3, correlation };
        let link = Link { loss: chance, ..Link::default() };
        let outcomes = outcomes(link, 40_000);
        let after_loss: Vec<PacketOutcome> =
            outcomes.windows(2).filter(|pair| is_lost(&pair[0])).map(|pair| pair[1]).collect();
        fraction(&after_loss, is_lost) / fraction(&outcomes, is_lost)
    };
    assert!((runs(0.0) - 1.0).abs() < 0.05, "{}", runs(0.0));
    assert!(runs(0.7) > 1.5, "{}", runs(0.7));
}

#[test]
fn gilbert_elliott_loss_is_bursty() {
    let model =
        GilbertElliott { to_bad: 0.02, to_good: 0.25, loss_when_bad: 1.0, loss_when_good: 0.0 };
    let link = Link { burst_loss: Some(model), ..Link::default() };
    let outcomes = outcomes(link, 100_000);
    let lost = fraction(&outcomes, is_lost);
    // Expect a loss rate of p / (p + r) and a mean burst length of 1 / r.
    assert!((lost - 0.02 / 0.27).abs() < 0.01, "{lost}");
    let bursts = outcomes.windows(2).filter(|pair| is_lost(&pair[0]) && !is_lost(&pair[1])).count();
    let length = lost * outcomes.len() as f64 / bursts as f64;
    assert!((length - 4.0).abs() < 0.3, "{length}");
}

#[test]
fn duplicated_packets_are_delivered_twice() {
    let link = Link { duplicate: PacketProbability::independent(0.2), ..Link::default() };
    let outcomes = outcomes(link, 20_000);
    let twice = fraction(&outcomes, |outcome| matches!(outcome, PacketOutcome::Duplicated { .. }));
    assert!((twice - 0.2).abs() < 0.01, "{twice}");
    assert_eq!(fraction(&outcomes, is_lost), 0.0);
}

#[test]
fn jitter_distributions_match_netem() {
    let sample = |distribution| {
        let link = Link {
            latency: Duration::from_millis(100),
            jitter: Duration::from_millis(10),
            distribution,
            ..Link::default()
        };
        delays(&outcomes(link, 40_000))
    };
    let uniform = sample(JitterDistribution::Uniform);
    assert!((mean(&uniform) - 100.0).abs() < 0.2 && (deviation(&uniform) - 5.77).abs() < 0.2);
    let normal = sample(JitterDistribution::Normal);
    assert!((mean(&normal) - 100.0).abs() < 0.3 && (deviation(&normal) - 10.0).abs() < 0.3);
    // iproute2's tables are clipped at four sigmas, so the Pareto mean is slightly low.
    for distribution in [JitterDistribution::Pareto, JitterDistribution::ParetoNormal] {
        let tailed = sample(distribution);
        assert!((mean(&tailed) - 100.0).abs() < 1.0, "{}", mean(&tailed));
        let above = tailed.iter().filter(|delay| **delay > 120.0).count();
        assert!(above > 1_000, "a long tail: {above}");
    }
}

#[test]
fn quantiles_agree_with_iproute2s_tables() {
    // From /usr/lib/x86_64-linux-gnu/tc/*.dist of iproute2 6.1: 4,096 entries, 8,192 for one sigma.
    let at = |distribution, index: f64| quantile(distribution, index / 4_096.0) * 8_192.0;
    let table = [
        (JitterDistribution::Pareto, 0.0, -5_461.0),
        (JitterDistribution::Pareto, 2_048.0, -2_622.0),
        (JitterDistribution::Pareto, 3_686.0, 7_141.0),
        (JitterDistribution::Normal, 2_048.0, 0.0),
        (JitterDistribution::Normal, 3_446.0, 8_192.0),
        (JitterDistribution::ParetoNormal, 2_048.0, -1_966.0),
    ];
    for (distribution, index, value) in table {
        let actual = at(distribution, index);
        assert!((actual - value).abs() < 16.0, "{distribution:?} {index}: {actual}, {value}");
    }
    assert_eq!(quantile(JitterDistribution::Pareto, 1.0 - 1e-12), 32_767.0 / 8_192.0);
}

#[test]
fn correlated_jitter_changes_slowly() {
    let link = |jitter_correlation| Link {
        latency: Duration::from_millis(100),
        jitter: Duration::from_millis(10),
        distribution: JitterDistribution::Uniform,
        jitter_correlation,
        ..Link::default()
    };
    let steps = |correlation| {
        let delays = delays(&outcomes(link(correlation), 10_000));
        let steps: Vec<f64> = delays.windows(2).map(|two| (two[0] - two[1]).abs()).collect();
        mean(&steps) / deviation(&delays)
    };
    assert!(steps(0.9) < steps(0.0) / 2.0);
}

#[test]
fn reorder_gap_of_five_reorders_every_fifth_packet() {
    let link = Link {
        latency: Duration::from_millis(10),
        reorder: PacketReorder { chance: PacketProbability::independent(1.0), gap: 5 },
        ..Link::default()
    };
    let early: Vec<usize> = delays(&outcomes(link, 20))
        .iter()
        .enumerate()
        .filter(|(_, delay)| **delay < 1.0)
        .map(|(index, _)| index)
        .collect();
    assert_eq!(early, [4, 9, 14, 19]);
}

#[test]
fn rate_limit_drops_packets_when_its_queue_is_full() {
    let rate = LinkRate { bytes_per_second: 114_000, burst_bytes: 1_140, queue_bytes: 5_700 };
    let link = Link { latency: Duration::ZERO, rate: Some(rate), ..Link::default() };
    // One 114-byte frame per millisecond exactly matches the rate.
    let at_rate = outcomes(link, 5_000);
    assert_eq!(fraction(&at_rate, is_lost), 0.0);
    assert!(mean(&delays(&at_rate)) < 0.01, "no packet is queued");
    // Of 100 simultaneous packets, 10 fit in the burst, 50 are queued and the rest are dropped.
    let mut network = network(link);
    let packet = datagram(100 - HEADERS);
    let burst: Vec<PacketOutcome> =
        (0..100).map(|_| network.transmit(SENDER, RECEIVER, &packet, S)).collect();
    assert_eq!(burst.iter().filter(|outcome| !is_lost(outcome)).count(), 60);
    assert_eq!(burst[9], PacketOutcome::Arrives { at_ns: S });
    assert_eq!(burst[59], PacketOutcome::Arrives { at_ns: S + 50 * MS });
    // Setting the same parameters again does not reset the queue.
    network.set(SENDER, RECEIVER, link);
    assert_eq!(network.transmit(SENDER, RECEIVER, &packet, S), PacketOutcome::Lost);
}

#[test]
fn fragmented_datagram_is_lost_if_any_fragment_is() {
    let link = Link { loss: PacketProbability::independent(0.1), ..Link::default() };
    let mut network = network(link);
    let packet = datagram(6_000); // five fragments
    let outcomes: Vec<PacketOutcome> =
        (0..20_000).map(|index| network.transmit(SENDER, RECEIVER, &packet, index * MS)).collect();
    let lost = fraction(&outcomes, is_lost);
    assert!((lost - (1.0 - 0.9_f64.powi(5))).abs() < 0.02, "{lost}");
}

#[test]
fn default_link_with_jitter_keeps_packets_in_order_for_each_host_pair() {
    let default_link = Link { jitter: Duration::from_millis(5), ..Link::default() };
    let mut network = NetworkLinks::new(1, default_link, LinkTraffic::default());
    let packet = datagram(10);
    let mut last = [0, 0];
    for now_ns in (0..200).map(|step| step * MS / 10) {
        for (pair, to) in [HostId(2), HostId(3)].into_iter().enumerate() {
            let PacketOutcome::Arrives { at_ns } = network.transmit(SENDER, to, &packet, now_ns)
            else {
                panic!("this link has no loss");
            };
            assert!(at_ns >= last[pair], "jitter of this kind keeps the order");
            last[pair] = at_ns;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Throughput never exceeds the burst plus the rate, and packets stay in order.
    #[test]
    fn token_bucket_never_exceeds_its_rate(
        bytes_per_second in 1_000_u64..10_000_000,
        burst_bytes in 1_500_u64..100_000,
        queue_bytes in 1_500_u64..1_000_000,
        packets in prop::collection::vec((0_u64..20_000_000, 0_usize..1_400), 1..200),
    ) {
        let rate = LinkRate { bytes_per_second, burst_bytes, queue_bytes };
        let mut network = network(Link { rate: Some(rate), latency: Duration::ZERO, ..Link::default() });
        let mut now_ns = 0;
        let mut last_ns = 0;
        let mut passed = 0;
        for (wait_ns, length) in packets {
            now_ns += wait_ns;
            if let PacketOutcome::Arrives { at_ns } = network.transmit(SENDER, RECEIVER, &datagram(length), now_ns) {
                prop_assert!(at_ns >= now_ns && at_ns >= last_ns);
                last_ns = at_ns;
                passed += length as u64 + 42;
                let allowed = burst_bytes as u128 + u128::from(at_ns) * u128::from(bytes_per_second) / u128::from(S);
                prop_assert!(u128::from(passed) <= allowed + 1_500, "{passed} of {allowed}");
            }
        }
    }
}
