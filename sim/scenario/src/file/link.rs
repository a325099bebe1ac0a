//! Link properties, as written in `network`, `links` and network fault steps.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::link::{
    GilbertElliott, JitterDistribution, Link, LinkRate, PacketProbability, PacketReorder,
};
use squall_fault::network::combine;
use squall_fault::{LinkDelay, LinkFault};
use squall_yaml::{Either, InvalidValue};

use super::step::Links;
use super::values::{BoundedInteger, is_default, long, non_default};
use crate::units::{Bandwidth, Bytes, Share, Time};

/// Default link latency, typical of a switch with a few metres of cable or of a bridge on one host.
const LATENCY: Duration = Duration::from_micros(200);

/// An override of `network` for some links, in the absence of faults.
#[derive(Clone, Debug, PartialEq)]
pub struct LinkBaseline {
    pub line: u32,
    pub links: Links,
    /// Properties of these links. Unspecified properties come from `network`.
    pub link: Link,
}

/// Returns the default properties of a link.
pub fn network() -> Link {
    Link { latency: LATENCY, ..Link::default() }
}

/// Properties of a link in the absence of faults. In `links`, omitted keys are inherited from
/// `network`.
#[derive(Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct RawLink {
    /// One-way packet latency. Default in `network`: 200us.
    latency: Option<Time>,
    /// Random variation of the latency. Default in `network`: 0.
    jitter: Option<Time>,
    /// Distribution of the jitter. Default in `network`: `above`.
    distribution: Option<JitterDistribution>,
    /// Correlation between the jitter of consecutive packets. Default in `network`: 0%.
    correlation: Option<Share>,
    /// Packet loss: a percentage, or a mapping for correlated or bursty loss. Default in `network`: 0%.
    loss: Option<Either<Share, RawLoss>>,
    /// Bandwidth limit, such as `10mbit`, or a mapping with the sizes of its bucket and queue. Default in `network`: unlimited.
    rate: Option<Either<Bandwidth, RawRate>>,
    /// Maximum IP packet size, in bytes. Default in `network`: 1500.
    mtu: Option<BoundedInteger<68, 65_535>>,
}

impl RawLink {
    /// Returns `base` with the specified properties overridden.
    pub(super) fn apply_to(self, base: Link) -> Result<Link, InvalidValue> {
        let base = match self.loss {
            Some(loss) => {
                let lossless = Link { loss: PacketProbability::NEVER, burst_loss: None, ..base };
                let loss = long::<_, _, RawLoss>(loss).into_fault()?;
                combine(lossless, [loss].iter())
            }
            None => base,
        };
        Ok(Link {
            latency: self.latency.map_or(base.latency, |time| time.0),
            jitter: self.jitter.map_or(base.jitter, |time| time.0),
            distribution: self.distribution.unwrap_or(base.distribution),
            jitter_correlation: self.correlation.map_or(base.jitter_correlation, |value| value.0),
            rate: self.rate.map(long).or(base.rate),
            mtu: self.mtu.map_or(base.mtu, |mtu| mtu.0 as u16),
            ..base
        })
    }

    /// Returns the properties in which `link` differs from `base`.
    pub(super) fn from_diff(link: &Link, base: &Link) -> Self {
        let correlation = (base.jitter_correlation, link.jitter_correlation);
        Self {
            latency: non_default(base.latency, link.latency, Time),
            jitter: non_default(base.jitter, link.jitter, Time),
            distribution: non_default(base.distribution, link.distribution, |is| is),
            correlation: non_default(correlation.0, correlation.1, Share),
            loss: non_default(RawLoss::of_link(base), RawLoss::of_link(link), Either::Right),
            rate: link.rate.filter(|_| link.rate != base.rate).map(shortest_rate),
            mtu: non_default(base.mtu, link.mtu, |mtu| BoundedInteger(mtu.into())),
        }
    }
}

/// Returns only the bandwidth if the bucket and the queue have their default sizes.
fn shortest_rate(rate: LinkRate) -> Either<Bandwidth, RawRate> {
    if rate == LinkRate::new(rate.bytes_per_second) {
        Either::Left(Bandwidth(rate.bytes_per_second))
    } else {
        Either::Right(rate.into())
    }
}

/// Parameters of a `latency` step.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct RawLatency {
    /// One-way packet latency while the fault is active.
    delay: Time,
    /// Random variation of the delay. Default: 0.
    #[serde(default, skip_serializing_if = "is_default")]
    jitter: Time,
    /// Distribution of the jitter. Default: `above`.
    distribution: Option<JitterDistribution>,
    /// Correlation between the jitter of consecutive packets. Default: 0%.
    #[serde(default, skip_serializing_if = "is_default")]
    correlation: Share,
}

impl From<Time> for RawLatency {
    fn from(delay: Time) -> Self {
        Self { delay, jitter: Time::default(), distribution: None, correlation: Share::default() }
    }
}

impl From<RawLatency> for LinkDelay {
    fn from(form: RawLatency) -> Self {
        Self {
            latency: form.delay.0,
            jitter: form.jitter.0,
            distribution: form.distribution.unwrap_or_default(),
            correlation: form.correlation.0,
        }
    }
}

impl From<LinkDelay> for RawLatency {
    fn from(delay: LinkDelay) -> Self {
        Self {
            delay: Time(delay.latency),
            jitter: Time(delay.jitter),
            distribution: non_default(JitterDistribution::default(), delay.distribution, |is| is),
            correlation: Share(delay.correlation),
        }
    }
}

/// The probability that a packet is affected.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct RawProbability {
    /// Percentage of packets that are affected.
    percent: Share,
    /// Correlation with the outcome for the previous packet. As in netem, it lowers the actual rate if `percent` is below 50%.
    /// Default: 0%.
    #[serde(default, skip_serializing_if = "is_default")]
    correlation: Share,
}

impl From<RawProbability> for PacketProbability {
    fn from(form: RawProbability) -> Self {
        Self { probability: form.percent.0, correlation: form.correlation.0 }
    }
}

impl From<PacketProbability> for RawProbability {
    fn from(chance: PacketProbability) -> Self {
        Self { percent: Share(chance.probability), correlation: Share(chance.correlation) }
    }
}

/// Packet loss, either random or in bursts.
#[derive(Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct RawLoss {
    /// Percentage of packets that are lost. Set either `percent` or `bursts`.
    percent: Option<Share>,
    /// Correlation with the outcome for the previous packet. As in netem, it lowers the actual rate if `percent` is below 50%.
    /// Default: 0%.
    #[serde(skip_serializing_if = "is_default")]
    correlation: Share,
    /// Bursty loss (Gilbert-Elliott model). Alternative to `percent` and `correlation`.
    bursts: Option<RawBursts>,
}

/// Gilbert-Elliott loss model: the link alternates between a good and a bad state.
#[derive(PartialEq, Deserialize, Serialize, JsonSchema)]
struct RawBursts {
    /// Per-packet probability of moving from the good state to the bad state.
    to_bad: Share,
    /// Per-packet probability of moving from the bad state to the good state.
    to_good: Share,
    /// Packet loss in the bad state. Default: 100%.
    loss_when_bad: Option<Share>,
    /// Packet loss in the good state. Default: 0%.
    loss_when_good: Option<Share>,
}

impl RawLoss {
    pub(super) fn into_fault(self) -> Result<LinkFault, InvalidValue> {
        match (self.percent, self.bursts) {
            (Some(percent), None) => Ok(LinkFault::Loss(
                RawProbability { percent, correlation: self.correlation }.into(),
            )),
            (None, Some(_)) if !is_default(&self.correlation) => Err(InvalidValue::new(
                "`correlation` does not apply to `bursts`",
                "remove it; `to_good` sets the length of a burst",
            )),
            (None, Some(bursts)) => Ok(LinkFault::BurstLoss(GilbertElliott {
                to_bad: bursts.to_bad.0,
                to_good: bursts.to_good.0,
                // These are netem's defaults.
                loss_when_bad: bursts.loss_when_bad.map_or(1.0, |share| share.0),
                loss_when_good: bursts.loss_when_good.map_or(0.0, |share| share.0),
            })),
            _ => Err(InvalidValue::new(
                "`loss` needs exactly one of `percent` and `bursts`",
                "write `percent: 25%`, or `bursts: {to_bad: 1%, to_good: 10%}`",
            )),
        }
    }

    fn of_link(link: &Link) -> Self {
        link.loss_in_bursts().map_or_else(|| link.loss.into(), Self::from)
    }
}

impl From<Share> for RawLoss {
    fn from(percent: Share) -> Self {
        Self { percent: Some(percent), ..Self::default() }
    }
}

impl From<PacketProbability> for RawLoss {
    fn from(chance: PacketProbability) -> Self {
        Self { correlation: Share(chance.correlation), ..Share(chance.probability).into() }
    }
}

impl From<GilbertElliott> for RawLoss {
    fn from(model: GilbertElliott) -> Self {
        let bursts = RawBursts {
            to_bad: Share(model.to_bad),
            to_good: Share(model.to_good),
            loss_when_bad: non_default(1.0, model.loss_when_bad, Share),
            loss_when_good: non_default(0.0, model.loss_when_good, Share),
        };
        Self { bursts: Some(bursts), ..Self::default() }
    }
}

/// Packet reordering: some packets skip the link's delay and overtake earlier ones.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct RawReorder {
    /// Percentage of packets that are reordered.
    percent: Share,
    /// Correlation with the outcome for the previous packet. Default: 0%.
    #[serde(default, skip_serializing_if = "is_default")]
    correlation: Share,
    /// Reorder at most one in N packets. Default: no limit.
    #[serde(default, skip_serializing_if = "is_default")]
    gap: u32,
}

impl From<RawReorder> for PacketReorder {
    fn from(form: RawReorder) -> Self {
        Self {
            chance: PacketProbability {
                probability: form.percent.0,
                correlation: form.correlation.0,
            },
            gap: form.gap,
        }
    }
}

impl From<PacketReorder> for RawReorder {
    fn from(reorder: PacketReorder) -> Self {
        Self {
            percent: Share(reorder.chance.probability),
            correlation: Share(reorder.chance.correlation),
            gap: reorder.gap,
        }
    }
}

/// A bandwidth limit (token bucket).
#[derive(PartialEq, Deserialize, Serialize, JsonSchema)]
pub(super) struct RawRate {
    /// Sustained bandwidth, such as `10mbit` or `2MB/s`.
    rate: Bandwidth,
    /// Size of the token bucket. Default: 4ms of traffic, and at least 15kB (ten packets).
    burst: Option<Bytes>,
    /// Size of the queue; packets that do not fit are dropped. Default: 100ms of traffic, and at
    /// least 64KiB.
    queue: Option<Bytes>,
}

impl From<Bandwidth> for RawRate {
    fn from(rate: Bandwidth) -> Self {
        Self { rate, burst: None, queue: None }
    }
}

impl From<RawRate> for LinkRate {
    fn from(form: RawRate) -> Self {
        let default = Self::new(form.rate.0);
        Self {
            burst_bytes: form.burst.map_or(default.burst_bytes, |it| it.0),
            queue_bytes: form.queue.map_or(default.queue_bytes, |it| it.0),
            ..default
        }
    }
}

impl From<LinkRate> for RawRate {
    fn from(rate: LinkRate) -> Self {
        let default = LinkRate::new(rate.bytes_per_second);
        Self {
            rate: Bandwidth(rate.bytes_per_second),
            burst: non_default(default.burst_bytes, rate.burst_bytes, Bytes),
            queue: non_default(default.queue_bytes, rate.queue_bytes, Bytes),
        }
    }
}
