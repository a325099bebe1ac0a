//! Proptest strategies for faults and link overrides.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use squall_fault::clock::ClockSkew;
use squall_fault::cpu::CpuLoad;
use squall_fault::disk::{self, ByteFilling};
use squall_fault::http::{self, HttpMatch, MessageParts, MessageSide};
use squall_fault::link::{
    GilbertElliott, JitterDistribution, LinkRate, PacketProbability, PacketReorder,
};
use squall_fault::{HostFault, Link, LinkDelay, LinkFault, dns};
use squall_scenario::file::LinkBaseline;
use squall_scenario::file::link::network;
use squall_scenario::file::step::ERRORS;

use super::{action, fraction, millis};

const DISTRIBUTIONS: [JitterDistribution; 5] = [
    JitterDistribution::Above,
    JitterDistribution::Uniform,
    JitterDistribution::Normal,
    JitterDistribution::Pareto,
    JitterDistribution::ParetoNormal,
];

pub(super) fn link_fault() -> impl Strategy<Value = LinkFault> {
    prop_oneof![
        Just(LinkFault::Cut),
        delay().prop_map(LinkFault::Latency),
        chance().prop_map(LinkFault::Loss),
        bursts().prop_map(LinkFault::BurstLoss),
        chance().prop_map(LinkFault::Duplicate),
        chance().prop_map(LinkFault::Corrupt),
        reorder().prop_map(LinkFault::Reorder),
        rate().prop_map(LinkFault::Rate),
    ]
}

pub(super) fn host_fault() -> impl Strategy<Value = HostFault> {
    let stress = (1..9_u32, fraction()).prop_map(|(workers, load)| CpuLoad { workers, load });
    let ppm = prop_oneof![Just(0.0), (-1000..1000_i32).prop_map(f64::from)];
    let clock = (any::<i32>(), ppm)
        .prop_map(|(ms, drift_ppm)| ClockSkew { offset_ns: i64::from(ms) * 1_000_000, drift_ppm });
    prop_oneof![
        stress.prop_map(|one| HostFault::Stress(vec![one])),
        disk().prop_map(|one| HostFault::Disk(vec![one])),
        clock.prop_map(HostFault::Clock),
        http().prop_map(|one| HostFault::Http(vec![one])),
        dns().prop_map(|one| HostFault::Dns(vec![one])),
    ]
}

/// Generates a link with non-default properties.
pub(super) fn network_link() -> impl Strategy<Value = Link> {
    let shape = select(DISTRIBUTIONS.to_vec());
    let delay = (millis(0..100), millis(0..3), shape, fraction());
    let loss = prop_oneof![
        chance().prop_map(|chance| (chance, None)),
        bursts().prop_map(|bursts| (PacketProbability::NEVER, Some(bursts))),
    ];
    (delay, loss, option::of(rate()), 68..9_000_u16).prop_map(
        |((latency, jitter, distribution, correlation), (loss, burst_loss), rate, mtu)| Link {
            latency,
            jitter,
            distribution,
            jitter_correlation: correlation,
            loss,
            burst_loss,
            rate,
            mtu,
            ..network()
        },
    )
}

pub(super) fn link_baseline() -> impl Strategy<Value = LinkBaseline> {
    (action::links(), network_link()).prop_map(|(links, link)| LinkBaseline {
        line: 0,
        links,
        link,
    })
}

fn delay() -> impl Strategy<Value = LinkDelay> {
    let shape = select(DISTRIBUTIONS.to_vec());
    (millis(0..999), millis(0..99), shape, fraction()).prop_map(
        |(latency, jitter, distribution, correlation)| LinkDelay {
            latency,
            jitter,
            distribution,
            correlation,
        },
    )
}

fn chance() -> impl Strategy<Value = PacketProbability> {
    (fraction(), prop_oneof![Just(0.0), fraction()])
        .prop_map(|(probability, correlation)| PacketProbability { probability, correlation })
}

fn bursts() -> impl Strategy<Value = GilbertElliott> {
    (fraction(), fraction(), fraction(), fraction()).prop_map(
        |(to_bad, to_good, loss_when_bad, loss_when_good)| GilbertElliott {
            to_bad,
            to_good,
            loss_when_bad,
            loss_when_good,
        },
    )
}

fn reorder() -> impl Strategy<Value = PacketReorder> {
    (chance(), 0..9_u32).prop_map(|(chance, gap)| PacketReorder { chance, gap })
}

fn rate() -> impl Strategy<Value = LinkRate> {
    let bytes = || prop_oneof![1..2_000_000_u64, (1..99_u64).prop_map(|mb| mb * 125_000)];
    (bytes(), bytes(), bytes()).prop_map(|(bytes_per_second, burst_bytes, queue_bytes)| LinkRate {
        bytes_per_second,
        burst_bytes,
        queue_bytes,
    })
}

fn disk() -> impl Strategy<Value = disk::DiskRule> {
    let filling = select(vec![ByteFilling::Zero, ByteFilling::Random]);
    let error = (filling, 1..9_u32, 1..99_u32);
    let effect = prop_oneof![
        millis(0..999).prop_map(disk::DiskEffect::Delay),
        select(ERRORS.to_vec()).prop_map(|(_, number)| disk::DiskEffect::Errno(number)),
        error.prop_map(|(filling, occurrences_max, length_max)| disk::DiskEffect::Corrupt {
            filling,
            occurrences_max,
            length_max,
        }),
    ];
    let operations = vec(select(disk::DiskOperation::ALL.to_vec()), 0..3);
    let path = option::of("/[a-z]{1,5}/[*]{1,2}");
    (path, operations, fraction(), effect).prop_map(|(path, operations, probability, effect)| {
        disk::DiskRule { path, operations, probability, effect, hit: Default::default() }
    })
}

fn pairs() -> impl Strategy<Value = Vec<(String, String)>> {
    vec(("[a-z]{1,5}", "[a-z0-9 :%]{0,6}[a-z0-9]"), 0..2)
}

fn parts() -> impl Strategy<Value = MessageParts> {
    let body = option::of("[ -~]{1,9}");
    let texts = (option::of("/[a-z]{1,5}"), option::of("[A-Z]{3,5}"), body);
    (texts, pairs(), pairs()).prop_map(|((path, method, body), queries, headers)| MessageParts {
        path,
        method,
        status: None,
        body: body.map(String::into_bytes),
        queries,
        headers,
    })
}

fn http() -> impl Strategy<Value = http::HttpRule> {
    let matches = (option::of("/[a-z*]{1,5}"), option::of("[A-Z]{3,5}"));
    let effect = (any::<bool>(), option::of(millis(0..999)), parts(), parts());
    let rule = (1..u16::MAX, any::<bool>(), fraction(), 100..599_u16);
    (rule, matches, pairs(), pairs(), effect).prop_map(
        |((port, is_response, probability, status), (path, method), first, second, effect)| {
            let (abort, delay, mut replace, mut patch) = effect;
            (patch.path, patch.method) = (None, None);
            if is_response {
                (replace.path, replace.method, replace.status) = (None, None, Some(status));
                (replace.queries, patch.queries) = Default::default();
            }
            http::HttpRule {
                port: Some(port),
                side: if is_response { MessageSide::Response } else { MessageSide::Request },
                matches: HttpMatch {
                    path,
                    method,
                    status: is_response.then_some(status),
                    request_headers: first,
                    response_headers: if is_response { second } else { Vec::new() },
                    parts: Vec::new(),
                },
                unless: Vec::new(),
                probability,
                effect: http::HttpEffect {
                    abort,
                    delay,
                    respond: (!is_response).then_some(status),
                    replace,
                    patch,
                },
                hit: Default::default(),
            }
        },
    )
}

fn dns() -> impl Strategy<Value = dns::DnsRule> {
    let effect = select(vec![dns::DnsEffect::Error, dns::DnsEffect::Random]);
    let patterns = vec("[a-z]{1,5}[*]?", 0..3);
    (patterns, effect).prop_map(|(patterns, effect)| dns::DnsRule {
        patterns,
        effect,
        hit: Default::default(),
    })
}
