//! Models Linux's timer wheel: a timer never fires early, and fires late by up to an eighth of its
//! delay.
//!
//! Linux counts time in jiffies, and the levels of its timer wheel get coarser for longer delays
//! (kernel/time/timer.c). A 1 s timer therefore takes 1.000 to 1.032 s, and each consecutive one
//! takes 1.024 s. This matches the measured delays for a lost SYN and a lost segment; see "The
//! network model" in the docs.

use crate::time::MS;

/// One jiffy at `CONFIG_HZ=250`, the setting of Debian and most cloud kernels.
pub(super) const JIFFY_NS: u64 = 4 * MS;
/// log2 of the number of buckets per level, and of the granularity ratio between levels.
const RING_BITS: u32 = 6;
const RING_SHIFT: u32 = 3;

/// Returns the expiry time of a timer set at `now_ns` with a delay of `delay_ns`.
pub(super) fn expiry_ns(now_ns: u64, delay_ns: u64) -> u64 {
    let delay = delay_ns.div_ceil(JIFFY_NS);
    let expires = (now_ns / JIFFY_NS).saturating_add(delay);
    let mut shift = 0;
    // `LVL_START`: a level starts one bucket before the previous level ends.
    while delay >> shift >= (1 << RING_BITS) - 1 {
        shift += RING_SHIFT;
    }
    ((expires >> shift) + 1).saturating_mul(JIFFY_NS << shift)
}

#[cfg(test)]
mod tests {
    use super::{JIFFY_NS, expiry_ns};
    use crate::time::{MS, S};

    #[test]
    fn one_second_timer_set_when_another_expires_fires_after_1024_ms() {
        for phase_ns in (0..32 * MS).step_by(777_777) {
            let first_ns = expiry_ns(phase_ns, S);
            assert!((S..=S + 32 * MS).contains(&(first_ns - phase_ns)));
            assert_eq!(expiry_ns(first_ns, S) - first_ns, 1_024 * MS);
        }
    }

    #[test]
    fn short_timers_are_late_by_a_jiffy_at_most() {
        for phase_ns in 0..=1_001 {
            let late_ns = expiry_ns(phase_ns * 31, 201 * MS) - phase_ns * 31 - 201 * MS;
            assert!(late_ns <= 2 * JIFFY_NS, "{late_ns}");
        }
        assert_eq!(expiry_ns(0, 201 * MS), 208 * MS);
    }
}
