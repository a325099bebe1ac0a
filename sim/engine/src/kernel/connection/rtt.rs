//! Estimates the round-trip time and the retransmission timeout: RFC 6298 with Linux's bounds
//! (net/ipv4/tcp_input.c, `tcp_rtt_estimator`, `__tcp_set_rto`).
//!
//! Every ACK is a sample, even for a retransmitted segment, because it echoes the send time of the
//! segment that triggered it (RFC 7323).

use crate::time::{MS, S};

/// The retransmission timeout before the first RTT sample (`TCP_TIMEOUT_INIT`).
const INITIAL_NS: u64 = S;
/// `TCP_RTO_MIN`. Linux applies it to the variance term, not the sum, so the timeout is at least
/// one RTT plus 200 ms.
pub(super) const RTO_MIN_NS: u64 = 200 * MS;
/// The maximum retransmission timeout (`TCP_RTO_MAX`).
pub(super) const RTO_MAX_NS: u64 = 120 * S;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RttEstimate {
    /// The smoothed RTT, or 0 before the first sample.
    smoothed_ns: u64,
    variation_ns: u64,
    /// The minimum RTT seen, or 0 before the first sample.
    pub(super) min_ns: u64,
}

impl RttEstimate {
    pub(super) fn sample(&mut self, rtt_ns: u64) {
        let rtt_ns = rtt_ns.max(1);
        if self.smoothed_ns == 0 {
            *self = Self { smoothed_ns: rtt_ns, variation_ns: rtt_ns / 2, min_ns: rtt_ns };
            return;
        }
        let error_ns = self.smoothed_ns.abs_diff(rtt_ns);
        self.variation_ns = self.variation_ns - self.variation_ns / 4 + error_ns / 4;
        self.smoothed_ns = self.smoothed_ns - self.smoothed_ns / 8 + rtt_ns / 8;
        self.min_ns = self.min_ns.min(rtt_ns);
    }

    /// Returns the smoothed RTT, or `None` before the first sample.
    pub(super) fn smoothed_ns(self) -> Option<u64> {
        (self.smoothed_ns > 0).then_some(self.smoothed_ns)
    }

    /// Returns the retransmission timeout, before backoff.
    pub(super) fn timeout_ns(self) -> u64 {
        match self.smoothed_ns() {
            None => INITIAL_NS,
            Some(smoothed_ns) => {
                smoothed_ns.saturating_add((4 * self.variation_ns).max(RTO_MIN_NS)).min(RTO_MAX_NS)
            }
        }
    }
}

/// Returns the total duration of `retries` retransmissions with exponential backoff from
/// `RTO_MIN_NS`. This is how Linux interprets `tcp_retries2` (`tcp_model_timeout`): 924.6 s for 15.
pub(super) const fn total_retry_ns(retries: u32) -> u64 {
    const DOUBLINGS: u32 = (RTO_MAX_NS / RTO_MIN_NS).ilog2();
    if retries <= DOUBLINGS {
        ((2 << retries) - 1) * RTO_MIN_NS
    } else {
        ((2 << DOUBLINGS) - 1) * RTO_MIN_NS + (retries - DOUBLINGS) as u64 * RTO_MAX_NS
    }
}

#[cfg(test)]
mod tests {
    use super::{RttEstimate, total_retry_ns};
    use crate::time::{MS, S};

    #[test]
    fn rto_is_at_least_rtt_plus_200_ms() {
        let mut rtt = RttEstimate::default();
        assert_eq!(rtt.timeout_ns(), S);
        for _ in 0..50 {
            rtt.sample(40 * MS);
        }
        let timeout_ms = rtt.timeout_ns() / MS;
        assert!((239..=240).contains(&timeout_ms), "{timeout_ms}");
        for sample in 0..200 {
            rtt.sample(if sample % 2 == 0 { 100 * MS } else { 500 * MS });
        }
        assert!(rtt.timeout_ns() > 900 * MS, "it grows with the variation");
        assert_eq!(rtt.min_ns, 40 * MS);
    }

    #[test]
    fn total_retry_time_matches_ip_sysctl_documentation() {
        assert_eq!(total_retry_ns(15), 924_600 * MS);
        assert_eq!(total_retry_ns(8), 102_200 * MS);
    }
}
