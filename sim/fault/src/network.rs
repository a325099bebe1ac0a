//! Faults on a network link, and how concurrent ones combine.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::link::{
    GilbertElliott, JitterDistribution, LinkRate, PacketProbability, PacketReorder,
    either_probability,
};
use crate::{Kind, Link, Percent};

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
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
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LinkFault {
    Cut,
    /// Replaces the link's latency. If several are active, the latest wins.
    Latency(LinkDelay),
    /// Adds latency, like an additional netem qdisc. Concurrent delays are summed.
    Delay(LinkDelay),
    /// Adds packet loss to any existing loss.
    Loss(PacketProbability),
    /// Adds packet loss in bursts to any random loss. If several are active, the latest wins.
    BurstLoss(GilbertElliott),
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
            Self::Loss(_) | Self::BurstLoss(_) => Kind::Loss,
            Self::Duplicate(_) => Kind::Duplicate,
            Self::Corrupt(_) => Kind::Corrupt,
            Self::Reorder(_) => Kind::Reorder,
            Self::Rate(_) => Kind::Rate,
        }
    }

    /// Returns the value that shrinking minimizes: loss in thousandths, or delay in milliseconds.
    pub(crate) fn strength(&self) -> u128 {
        match self {
            Self::Loss(chance) => (chance.probability * 1000.0).round() as u128,
            Self::Latency(delay) => (delay.latency + delay.jitter).as_millis(),
            _ => 0,
        }
    }

    /// Returns weaker versions of the fault. `shorter` returns the candidates for a duration.
    pub(crate) fn weaker(&self, shorter: fn(Duration) -> Vec<Duration>) -> Vec<Self> {
        match *self {
            Self::Loss(chance) => {
                let percents = [1, 2, 5, 10, 15, 20, 25, 30, 40, 50, 60, 70, 80, 90].map(f64::from);
                let lower = percents.into_iter().map(|percent| percent / 100.0);
                let lower = lower.filter(|lower| *lower < chance.probability);
                lower.map(|lower| Self::Loss(PacketProbability::independent(lower))).collect()
            }
            Self::Latency(delay) => {
                let steady = Some(LinkDelay::steady(delay.latency)).filter(|it| *it != delay);
                let shorter = shorter(delay.latency).into_iter();
                let shorter = shorter.map(|latency| LinkDelay { latency, ..delay });
                steady.into_iter().chain(shorter).map(Self::Latency).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Applies `faults` to the link `baseline`, in the order in which they started. `Latency` faults are
/// applied first, so that they do not overwrite a `Delay`.
pub fn combine<'a>(baseline: Link, faults: impl Iterator<Item = &'a LinkFault> + Clone) -> Link {
    let mut link = baseline;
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
            LinkFault::Loss(loss) => link.loss = either(link.loss, *loss),
            LinkFault::BurstLoss(bursts) => link.burst_loss = Some(*bursts),
            LinkFault::Duplicate(chance) => link.duplicate = either(link.duplicate, *chance),
            LinkFault::Corrupt(chance) => link.corrupt = either(link.corrupt, *chance),
            LinkFault::Reorder(reorder) => {
                link.reorder = PacketReorder {
                    chance: either(link.reorder.chance, reorder.chance),
                    gap: reorder.gap,
                }
            }
            LinkFault::Rate(rate) => {
                let is_lower = |other: &LinkRate| other.bytes_per_second < rate.bytes_per_second;
                link.rate = link.rate.filter(is_lower).or(Some(*rate));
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
            Self::Loss(chance) => {
                write!(f, "{} loss", Percent(chance.probability))
            }
            Self::BurstLoss(bursts) => write!(
                f,
                "loss in bursts of {}, {} of the time",
                Percent(bursts.loss_when_bad),
                Percent(bursts.bad_fraction())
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
        let baseline = Link::default();
        let faults = [
            LinkFault::Delay(delay(10, 1)),
            LinkFault::Latency(delay(50, 0)),
            LinkFault::Delay(delay(5, 2)),
        ];
        let all = combine(baseline, faults.iter());
        assert_eq!((all.latency, all.jitter), (ms(65), ms(3)));
        let rest = combine(baseline, faults[1..].iter());
        assert_eq!((rest.latency, rest.jitter), (ms(55), ms(2)));
        assert_eq!(combine(baseline, [].iter()), baseline);
    }

    #[test]
    fn loss_probabilities_combine_as_independent_events() {
        let loss = |p| LinkFault::Loss(PacketProbability::independent(p));
        let quarter = loss(0.25);
        assert_eq!(
            combine(Link::default(), [quarter].iter()).loss,
            PacketProbability::independent(0.25)
        );
        let both = combine(Link::default(), [quarter, loss(0.5)].iter());
        assert_eq!(both.loss, PacketProbability::independent(0.625));
    }

    #[test]
    fn random_loss_is_added_to_both_states_of_the_latest_burst_model() {
        let bursts =
            GilbertElliott { to_bad: 0.01, to_good: 0.1, loss_when_bad: 0.5, loss_when_good: 0.0 };
        let faults = [
            LinkFault::BurstLoss(GilbertElliott { to_bad: 0.9, ..bursts }),
            LinkFault::Loss(PacketProbability::independent(0.25)),
            LinkFault::BurstLoss(bursts),
        ];
        let expected = GilbertElliott { loss_when_bad: 0.625, loss_when_good: 0.25, ..bursts };
        assert_eq!(combine(Link::default(), faults.iter()).loss_in_bursts(), Some(expected));
        assert_eq!(faults[0].kind(), faults[1].kind());
    }

    #[test]
    fn lowest_bandwidth_limit_wins() {
        let rate = |bytes_per_second| LinkRate { bytes_per_second, burst_bytes: 1, queue_bytes: 1 };
        for order in [[10, 20], [20, 10]] {
            let faults = order.map(|bytes| LinkFault::Rate(rate(bytes)));
            assert_eq!(combine(Link::default(), faults.iter()).rate, Some(rate(10)));
        }
    }
}
