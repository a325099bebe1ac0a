//! A rate limiter: a token bucket with a bounded queue, like tc-tbf(8).
//!
//! The only state is the time at which the bucket is empty. Tokens accrue at the link's rate, so
//! this determines the token count at any other time. A time in the future means that bytes are
//! queued, and the next packet leaves once its own tokens have accrued. There is no per-packet
//! state.

use squall_fault::link::LinkRate;

use crate::time::{S, transfer_ns};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LinkBucket {
    empty_ns: u64,
}

impl LinkBucket {
    /// Returns when a packet of `bytes` leaves the bucket, or `None` if the queue is full (tail
    /// drop). A packet larger than the burst size waits for its tokens, whereas tbf would drop it.
    pub(super) fn pass(&mut self, rate: LinkRate, bytes: u64, now_ns: u64) -> Option<u64> {
        let full_ns = now_ns.saturating_sub(transfer_ns(rate.burst_bytes, rate.bytes_per_second));
        let empty_ns = self.empty_ns.max(full_ns);
        let passed_ns = empty_ns.saturating_add(transfer_ns(bytes, rate.bytes_per_second));
        let waiting = bytes_in(rate, empty_ns.saturating_sub(now_ns));
        if passed_ns > now_ns && waiting.saturating_add(bytes) > rate.queue_bytes.max(bytes) {
            return None;
        }
        self.empty_ns = passed_ns;
        Some(passed_ns.max(now_ns))
    }
}

fn bytes_in(rate: LinkRate, time_ns: u64) -> u64 {
    let bytes = u128::from(time_ns) * u128::from(rate.bytes_per_second) / u128::from(S);
    u64::try_from(bytes).unwrap_or(u64::MAX)
}
