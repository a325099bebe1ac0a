//! Properties of one direction of a network link, in the terms of tc-netem(8) and tc-tbf(8).

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq)]
pub struct Link {
    /// Whether all IP packets are silently dropped, as with `iptables -j DROP`. ARP is not
    /// affected.
    pub is_cut: bool,
    pub latency: Duration,
    /// Random variation of `latency`; see [`JitterDistribution`]. The resulting delay is never
    /// negative.
    pub jitter: Duration,
    pub distribution: JitterDistribution,
    /// Correlation between the jitter of consecutive packets, from 0 to 1.
    pub jitter_correlation: f64,
    pub loss: PacketProbability,
    /// Loss in bursts, in addition to `loss`. [`Link::loss_in_bursts`] combines the two.
    pub burst_loss: Option<GilbertElliott>,
    /// Probability that a packet is duplicated. TCP discards the copy; UDP does not.
    pub duplicate: PacketProbability,
    /// Probability that a packet has a bit error. The receiver drops it because the checksum fails.
    pub corrupt: PacketProbability,
    /// Probability that a packet overtakes earlier ones.
    pub reorder: PacketReorder,
    /// Bandwidth limit; `None` for unlimited.
    pub rate: Option<LinkRate>,
    /// Size of the largest IP packet that is not fragmented, in bytes.
    pub mtu: u16,
}

pub const MTU: u16 = 1_500;

impl Default for Link {
    /// Returns a link between two containers on the same bridge.
    fn default() -> Self {
        Self {
            is_cut: false,
            latency: Duration::from_micros(100),
            jitter: Duration::ZERO,
            distribution: JitterDistribution::Above,
            jitter_correlation: 0.0,
            loss: PacketProbability::NEVER,
            burst_loss: None,
            duplicate: PacketProbability::NEVER,
            corrupt: PacketProbability::NEVER,
            reorder: PacketReorder::NONE,
            rate: None,
            mtu: MTU,
        }
    }
}

impl Link {
    /// Returns the model of all loss on the link, if it has bursts. netem has one loss model at a time, so `loss` is added to
    /// both states, without its correlation.
    pub fn loss_in_bursts(&self) -> Option<GilbertElliott> {
        let bursts = self.burst_loss?;
        let with_random = |loss| either_probability(loss, self.loss.probability);
        Some(GilbertElliott {
            loss_when_bad: with_random(bursts.loss_when_bad),
            loss_when_good: with_random(bursts.loss_when_good),
            ..bursts
        })
    }
}

/// The trace hash of a run covers this text, so `burst_loss` appears only if it is set.
impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            is_cut,
            latency,
            jitter,
            distribution,
            jitter_correlation,
            loss,
            burst_loss,
            duplicate,
            corrupt,
            reorder,
            rate,
            mtu,
        } = self;
        let mut out = f.debug_struct("Link");
        out.field("is_cut", is_cut)
            .field("latency", latency)
            .field("jitter", jitter)
            .field("distribution", distribution)
            .field("jitter_correlation", jitter_correlation)
            .field("loss", loss);
        if let Some(bursts) = burst_loss {
            out.field("burst_loss", bursts);
        }
        out.field("duplicate", duplicate)
            .field("corrupt", corrupt)
            .field("reorder", reorder)
            .field("rate", rate)
            .field("mtu", mtu)
            .finish()
    }
}

/// The distribution of jitter, named as in netem.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum JitterDistribution {
    /// Uniform between the latency and the latency plus `jitter`, without reordering packets. This
    /// models queueing and has no netem equivalent.
    #[default]
    Above,
    /// Uniform within `jitter` on both sides of the latency. This is netem's default.
    Uniform,
    /// Normal, with `jitter` as the standard deviation.
    Normal,
    /// Pareto, with a long tail of high latencies.
    Pareto,
    /// A mix of 25% normal and 75% Pareto.
    ParetoNormal,
}

/// The probability of a per-packet event, optionally correlated with the previous packet.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PacketProbability {
    /// Probability of the event, from 0 to 1.
    pub probability: f64,
    /// Correlation between consecutive random samples, from 0 to 1.
    pub correlation: f64,
}

impl PacketProbability {
    pub const NEVER: Self = Self::independent(0.0);

    pub const fn independent(probability: f64) -> Self {
        Self { probability, correlation: 0.0 }
    }
}

/// Returns the probability that at least one of two independent events occurs.
pub(crate) fn either_probability(a: f64, b: f64) -> f64 {
    // 1 - (1-a)(1-b) would be inexact when one probability is 0.
    a + b - a * b
}

/// The Gilbert-Elliott loss model (netem's `gemodel p r 1-h 1-k`): a good and a bad state, each with its own loss rate. All
/// probabilities are from 0 to 1.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GilbertElliott {
    /// Per-packet probability of moving from the good state to the bad state.
    pub to_bad: f64,
    /// Per-packet probability of moving from the bad state to the good state.
    pub to_good: f64,
    /// Loss probability in the bad state.
    pub loss_when_bad: f64,
    /// Loss probability in the good state.
    pub loss_when_good: f64,
}

impl GilbertElliott {
    /// Returns the long-run fraction of packets that are sent in the bad state.
    pub fn bad_fraction(&self) -> f64 {
        self.to_bad / (self.to_bad + self.to_good).max(f64::MIN_POSITIVE)
    }

    /// Returns the long-run fraction of packets that are lost.
    pub fn mean_loss(&self) -> f64 {
        let bad = self.bad_fraction();
        bad * self.loss_when_bad + (1.0 - bad) * self.loss_when_good
    }
}

/// Packet reordering: selected packets are sent immediately, ahead of earlier packets that are
/// still delayed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PacketReorder {
    pub chance: PacketProbability,
    /// Only every Nth packet can be reordered. 0 and 1 mean every packet.
    pub gap: u32,
}

impl PacketReorder {
    pub const NONE: Self = Self { chance: PacketProbability::NEVER, gap: 0 };
}

/// A bandwidth limit: a token bucket with a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LinkRate {
    pub bytes_per_second: u64,
    /// Bucket size: the bytes that can be sent at once after an idle period.
    pub burst_bytes: u64,
    /// Queue size. Packets that do not fit are dropped.
    pub queue_bytes: u64,
}

impl LinkRate {
    /// Returns a limit whose bucket holds 4 ms of traffic and at least 15 kB, and whose queue holds 100 ms and at least 64 KiB.
    pub fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            burst_bytes: (bytes_per_second / 250).max(15_000),
            queue_bytes: (bytes_per_second / 10).max(65_536),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_text_of_a_link_without_bursts_is_stable_for_the_trace_hash() {
        let never = "PacketProbability { probability: 0.0, correlation: 0.0 }";
        let expected = format!(
            "Link {{ is_cut: false, latency: 100µs, jitter: 0ns, distribution: Above, jitter_correlation: 0.0, \
             loss: {never}, duplicate: {never}, corrupt: {never}, \
             reorder: PacketReorder {{ chance: {never}, gap: 0 }}, rate: None, mtu: 1500 }}"
        );
        assert_eq!(format!("{:?}", Link::default()), expected);
    }
}
