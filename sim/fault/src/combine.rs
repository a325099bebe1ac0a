//! Individual link and host faults, and how concurrent faults combine.
//!
//! Each link and host has a list of active faults. [`link`] and [`machine`] fold such a list into
//! one state, so healing one fault leaves the others in effect. Out of scope: when faults start and
//! end.

use std::fmt;
use std::time::Duration;

use crate::clock::ClockSkew;
use crate::cpu::CpuLoad;
use crate::link::{
    GilbertElliott, JitterDistribution, LinkRate, PacketLoss, PacketProbability, PacketReorder,
};
use crate::{Link, RuleHit, disk, dns, http};

macro_rules! kinds {
    ($($(#[$doc:meta])+ $kind:ident = $name:literal,)+) => {
        /// The kind of a link or host fault, named after its scenario step.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])+ $kind,)+
        }

        impl Kind {
            /// All fault kinds.
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$kind),+];

            /// Returns the name of this kind in scenario files.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)+
                }
            }
        }
    };
}

kinds! {
    /// A link drops all packets.
    Partition = "partition",
    /// A link delays packets.
    Latency = "latency",
    /// A link loses packets.
    Loss = "loss",
    /// A link duplicates packets.
    Duplicate = "duplicate",
    /// A link corrupts packets.
    Corrupt = "corrupt",
    /// A link reorders packets.
    Reorder = "reorder",
    /// A link has limited bandwidth.
    Rate = "rate",
    /// A host is under CPU stress.
    Stress = "stress",
    /// A disk is slow, full or failing.
    Disk = "disk",
    /// A host's clock is skewed.
    Clock = "clock",
    /// HTTP messages are delayed, modified or aborted.
    Http = "http",
    /// DNS lookups fail or return random addresses.
    Dns = "dns",
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LinkDelay {
    pub latency: Duration,
    pub jitter: Duration,
    pub distribution: JitterDistribution,
    /// Correlation between the jitter of consecutive packets, from 0 to 1.
    pub correlation: f64,
}

impl LinkDelay {
    pub const fn steady(latency: Duration) -> Self {
        Self {
            latency,
            jitter: Duration::ZERO,
            distribution: JitterDistribution::Above,
            correlation: 0.0,
        }
    }
}

/// A fault on one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum LinkFault {
    Cut,
    /// Replaces the link's latency. If several are active, the latest wins.
    Latency(LinkDelay),
    /// Adds latency, like an additional netem qdisc. Concurrent delays are summed.
    Delay(LinkDelay),
    /// Adds packet loss to any existing loss.
    Loss(PacketLoss),
    Duplicate(PacketProbability),
    Corrupt(PacketProbability),
    Reorder(PacketReorder),
    /// Limits bandwidth. If several are active, the lowest limit wins.
    Rate(LinkRate),
}

impl LinkFault {
    pub fn kind(&self) -> Kind {
        match self {
            Self::Cut => Kind::Partition,
            Self::Latency(_) | Self::Delay(_) => Kind::Latency,
            Self::Loss(_) => Kind::Loss,
            Self::Duplicate(_) => Kind::Duplicate,
            Self::Corrupt(_) => Kind::Corrupt,
            Self::Reorder(_) => Kind::Reorder,
            Self::Rate(_) => Kind::Rate,
        }
    }
}

/// A fault on a host.
#[derive(Clone, Debug, PartialEq)]
pub enum MachineFault {
    Stress(Vec<CpuLoad>),
    Disk(Vec<disk::DiskRule>),
    Clock(ClockSkew),
    /// Affects inbound HTTP requests and their responses.
    Http(Vec<http::HttpRule>),
    Dns(Vec<dns::DnsRule>),
}

impl MachineFault {
    pub fn kind(&self) -> Kind {
        match self {
            Self::Stress(_) => Kind::Stress,
            Self::Disk(_) => Kind::Disk,
            Self::Clock(_) => Kind::Clock,
            Self::Http(_) => Kind::Http,
            Self::Dns(_) => Kind::Dns,
        }
    }

    /// Returns the same fault with each rule marked as not yet matched.
    #[must_use]
    pub fn with_hits_reset(mut self) -> Self {
        match &mut self {
            Self::Stress(_) | Self::Clock(_) => {}
            Self::Disk(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
            Self::Http(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
            Self::Dns(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
        }
        self
    }

    /// Returns the reason why the fault was ineffective, if none of its rules matched anything.
    pub fn ineffective_reason(&self) -> Option<&'static str> {
        let has_met = match self {
            Self::Stress(_) | Self::Clock(_) => true,
            Self::Disk(rules) => rules.iter().any(|rule| rule.hit.is_set()),
            Self::Http(rules) => rules.iter().any(|rule| rule.hit.is_set()),
            Self::Dns(rules) => rules.iter().any(|rule| rule.hit.is_set()),
        };
        (!has_met).then_some(match self {
            Self::Http(_) => "received no HTTP request that matches the fault",
            Self::Dns(_) => "made no DNS lookup that matches the fault",
            _ => "made no disk operation that matches the fault",
        })
    }

    /// Returns a fault of the same kind that has no effect.
    #[must_use]
    pub fn healed(&self) -> Self {
        match self {
            Self::Stress(_) => Self::Stress(Vec::new()),
            Self::Disk(_) => Self::Disk(Vec::new()),
            Self::Clock(_) => Self::Clock(ClockSkew::default()),
            Self::Http(_) => Self::Http(Vec::new()),
            Self::Dns(_) => Self::Dns(Vec::new()),
        }
    }
}

/// Applies `faults` to the link `normal`, in the order in which they started. `Latency` faults are
/// applied first, so that they do not overwrite a `Delay`.
pub fn link<'a>(normal: Link, faults: impl Iterator<Item = &'a LinkFault> + Clone) -> Link {
    let mut link = normal;
    for fault in faults.clone() {
        if let LinkFault::Latency(delay) = fault {
            link.latency = delay.latency;
            link.jitter = delay.jitter;
            link.distribution = delay.distribution;
            link.jitter_correlation = delay.correlation;
        }
    }
    for fault in faults {
        match fault {
            LinkFault::Cut => link.is_cut = true,
            LinkFault::Latency(_) => {}
            LinkFault::Delay(delay) => {
                link.latency += delay.latency;
                // A single sample models all jitter: the widths add up, and the latest distribution
                // wins.
                if !delay.jitter.is_zero() {
                    link.jitter += delay.jitter;
                    link.distribution = delay.distribution;
                    link.jitter_correlation = delay.correlation;
                }
            }
            LinkFault::Loss(loss) => link.loss = both_losses(link.loss, *loss),
            LinkFault::Duplicate(chance) => link.duplicate = either(link.duplicate, *chance),
            LinkFault::Corrupt(chance) => link.corrupt = either(link.corrupt, *chance),
            LinkFault::Reorder(reorder) => {
                link.reorder = PacketReorder {
                    chance: either(link.reorder.chance, reorder.chance),
                    gap: reorder.gap,
                }
            }
            LinkFault::Rate(rate) => {
                let is_wider = |other: &LinkRate| other.bytes_per_second < rate.bytes_per_second;
                link.rate = link.rate.filter(is_wider).or(Some(*rate));
            }
        }
    }
    link
}

/// Returns the probability that either event occurs, with the larger of the two correlations.
fn either(a: PacketProbability, b: PacketProbability) -> PacketProbability {
    PacketProbability {
        probability: either_probability(a.probability, b.probability),
        correlation: a.correlation.max(b.correlation),
    }
}

fn either_probability(a: f64, b: f64) -> f64 {
    // 1 - (1-a)(1-b) would be inexact when one probability is 0.
    a + b - a * b
}

/// Combines two loss models. Random loss is added to both states of a burst model. Two burst models
/// would need four states, so the later one wins.
fn both_losses(a: PacketLoss, b: PacketLoss) -> PacketLoss {
    match (a, b) {
        (PacketLoss::Random(a), PacketLoss::Random(b)) => PacketLoss::Random(either(a, b)),
        (PacketLoss::GilbertElliott(bursts), PacketLoss::Random(chance))
        | (PacketLoss::Random(chance), PacketLoss::GilbertElliott(bursts)) => {
            let with = |loss| either_probability(loss, chance.probability);
            PacketLoss::GilbertElliott(GilbertElliott {
                loss_when_bad: with(bursts.loss_when_bad),
                loss_when_good: with(bursts.loss_when_good),
                ..bursts
            })
        }
        (PacketLoss::GilbertElliott(_), PacketLoss::GilbertElliott(_)) => b,
    }
}

/// Combines all of a host's faults that have the same kind as `like`.
pub fn machine<'a>(
    like: &MachineFault,
    faults: impl Iterator<Item = &'a MachineFault>,
) -> MachineFault {
    let mut all = like.healed();
    for fault in faults {
        match (&mut all, fault) {
            (MachineFault::Stress(all), MachineFault::Stress(more)) => all.extend(more),
            (MachineFault::Disk(all), MachineFault::Disk(more)) => all.extend_from_slice(more),
            (MachineFault::Http(all), MachineFault::Http(more)) => all.extend_from_slice(more),
            (MachineFault::Dns(all), MachineFault::Dns(more)) => all.extend_from_slice(more),
            (MachineFault::Clock(all), MachineFault::Clock(more)) => {
                all.offset_ns = all.offset_ns.saturating_add(more.offset_ns);
                all.drift_ppm += more.drift_ppm;
            }
            // A fault of another kind. The variants are listed so that a new one causes a compile
            // error.
            (
                MachineFault::Stress(_)
                | MachineFault::Disk(_)
                | MachineFault::Clock(_)
                | MachineFault::Http(_)
                | MachineFault::Dns(_),
                _,
            ) => {}
        }
    }
    all
}

/// Formats a probability as a percentage, without floating-point noise.
struct Percent(f64);

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", (self.0 * 1e8).round() / 1e6)
    }
}

impl fmt::Display for LinkDelay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} + {:?}", self.latency, self.jitter)
    }
}

impl fmt::Display for LinkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cut => f.write_str("partition"),
            Self::Latency(delay) => write!(f, "latency {delay}"),
            Self::Delay(delay) => write!(f, "delay {delay}"),
            Self::Loss(PacketLoss::Random(chance)) => {
                write!(f, "{} loss", Percent(chance.probability))
            }
            Self::Loss(PacketLoss::GilbertElliott(bursts)) => write!(
                f,
                "loss in bursts of {}, {} of the time",
                Percent(bursts.loss_when_bad),
                Percent(bursts.to_bad / (bursts.to_bad + bursts.to_good).max(f64::MIN_POSITIVE))
            ),
            Self::Duplicate(chance) => write!(f, "{} duplicates", Percent(chance.probability)),
            Self::Corrupt(chance) => write!(f, "{} corruption", Percent(chance.probability)),
            Self::Reorder(reorder) => {
                write!(f, "{} out of order", Percent(reorder.chance.probability))
            }
            Self::Rate(rate) => write!(f, "{} bytes per second", rate.bytes_per_second),
        }
    }
}

impl fmt::Display for MachineFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = vec![self.kind().name().to_owned()];
        let some = |probability| (probability < 1.0).then(|| format!("({})", Percent(probability)));
        match self {
            Self::Stress(stressors) => {
                let loops = stressors.iter();
                words.extend(loops.map(|one| format!("{} x {}", one.workers, Percent(one.load))));
            }
            Self::Disk(rules) => {
                for rule in rules {
                    words.push(match rule.effect {
                        disk::DiskEffect::Delay(delay) => format!("{delay:?} slower"),
                        disk::DiskEffect::Errno(errno) => format!("fails with error {errno}"),
                        disk::DiskEffect::Corrupt { .. } => "corrupts reads and writes".to_owned(),
                    });
                    words.extend(some(rule.probability));
                }
            }
            Self::Clock(ClockSkew { offset_ns, drift_ppm }) => {
                let sign = if *offset_ns < 0 { '-' } else { '+' };
                let offset = Duration::from_nanos(offset_ns.unsigned_abs());
                words.extend((*offset_ns != 0).then(|| format!("{sign}{offset:?}")));
                words.extend((*drift_ppm != 0.0).then(|| format!("drifts {drift_ppm} ppm")));
            }
            Self::Http(rules) => {
                for rule in rules {
                    words.extend(rule.matches.method.clone());
                    words.extend(rule.matches.path.clone());
                    let port = rule.port.map(|port| format!("on port {port}:"));
                    words.push(port.unwrap_or_else(|| "on every port:".to_owned()));
                    let (effect, nothing) = (&rule.effect, http::MessageParts::default());
                    words.extend(effect.abort.then(|| "aborted".to_owned()));
                    words.extend(effect.delay.map(|delay| format!("{delay:?} later")));
                    words.extend(effect.respond.map(|status| format!("answered {status}")));
                    words.extend((effect.replace != nothing).then(|| "replaced".to_owned()));
                    words.extend((effect.patch != nothing).then(|| "patched".to_owned()));
                    words.extend(some(rule.probability));
                }
            }
            Self::Dns(rules) => {
                for rule in rules {
                    let does = match rule.effect {
                        dns::DnsEffect::Error => "fails",
                        dns::DnsEffect::Random => "returns random addresses",
                    };
                    words.push(if rule.patterns.is_empty() {
                        does.to_owned()
                    } else {
                        format!("{does} for {}", rule.patterns.join(", "))
                    });
                }
            }
        }
        f.write_str(&words.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn delay(latency_ms: u64, jitter_ms: u64) -> LinkDelay {
        LinkDelay {
            latency: ms(latency_ms),
            jitter: ms(jitter_ms),
            distribution: JitterDistribution::Uniform,
            correlation: 0.0,
        }
    }

    #[test]
    fn delay_faults_add_to_the_latency_set_by_a_latency_fault() {
        let normal = Link::default();
        let faults = [
            LinkFault::Delay(delay(10, 1)),
            LinkFault::Latency(delay(50, 0)),
            LinkFault::Delay(delay(5, 2)),
        ];
        let all = link(normal, faults.iter());
        assert_eq!((all.latency, all.jitter), (ms(65), ms(3)));
        let rest = link(normal, faults[1..].iter());
        assert_eq!((rest.latency, rest.jitter), (ms(55), ms(2)));
        assert_eq!(link(normal, [].iter()), normal);
    }

    #[test]
    fn loss_probabilities_combine_as_independent_events() {
        let loss = |p| LinkFault::Loss(PacketLoss::independent(p));
        let quarter = loss(0.25);
        assert_eq!(link(Link::default(), [quarter].iter()).loss, PacketLoss::independent(0.25));
        let both = link(Link::default(), [quarter, loss(0.5)].iter());
        assert_eq!(both.loss, PacketLoss::independent(0.625));
        let bursts =
            GilbertElliott { to_bad: 0.01, to_good: 0.1, loss_when_bad: 0.5, loss_when_good: 0.0 };
        let burst = LinkFault::Loss(PacketLoss::GilbertElliott(bursts));
        let mixed = link(Link::default(), [quarter, burst].iter());
        let PacketLoss::GilbertElliott(mixed) = mixed.loss else { panic!("{mixed:?}") };
        assert_eq!((mixed.loss_when_bad, mixed.loss_when_good), (0.625, 0.25));
    }

    #[test]
    fn lowest_bandwidth_limit_wins() {
        let rate = |bytes_per_second| LinkRate { bytes_per_second, burst_bytes: 1, queue_bytes: 1 };
        for order in [[10, 20], [20, 10]] {
            let faults = order.map(|bytes| LinkFault::Rate(rate(bytes)));
            assert_eq!(link(Link::default(), faults.iter()).rate, Some(rate(10)));
        }
    }

    #[test]
    fn overlapping_clock_skews_are_summed_and_cpu_loads_are_combined() {
        let skew = |offset_ns| MachineFault::Clock(ClockSkew { offset_ns, drift_ppm: 1.0 });
        let one = |workers| MachineFault::Stress(vec![CpuLoad { workers, load: 1.0 }]);
        let all = [skew(5), one(1), skew(-7), one(2)];
        assert_eq!(
            machine(&skew(0), all.iter()),
            MachineFault::Clock(ClockSkew { offset_ns: -2, drift_ppm: 2.0 })
        );
        let MachineFault::Stress(stress) = machine(&one(3), all.iter()) else {
            panic!("no stress")
        };
        assert_eq!(stress.len(), 2);
        let names = MachineFault::Dns(vec![]);
        assert_eq!(machine(&names, all.iter()), names);
    }
}
