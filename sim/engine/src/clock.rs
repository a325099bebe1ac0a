//! A host's wall and monotonic clocks, with offset and drift relative to the simulation's true
//! time.

use squall_fault::clock::ClockSkew;

/// Maximum clock drift in parts per million. Larger values are clamped.
const DRIFT_PPM_MAX: f64 = 500_000.0;

/// The offset and drift of a host's clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HostClock {
    set_ns: u64,
    /// Offset of the wall clock from true time at `set_ns`, in nanoseconds.
    wall_ahead_ns: i64,
    monotonic_ahead_ns: i64,
    /// Nanoseconds that both clocks gain per true nanosecond since `set_ns`.
    drift: f64,
}

impl HostClock {
    /// A clock without skew.
    pub(crate) const TRUE: Self =
        Self { set_ns: 0, wall_ahead_ns: 0, monotonic_ahead_ns: 0, drift: 0.0 };

    /// Applies `skew`: the wall clock jumps, and the monotonic clock continues from its current
    /// value at the new rate.
    pub(crate) fn set(&mut self, now_ns: u64, skew: ClockSkew) {
        *self = Self {
            set_ns: now_ns,
            wall_ahead_ns: skew.offset_ns,
            monotonic_ahead_ns: self.monotonic_ahead_ns + self.gained_ns(now_ns),
            drift: skew.drift_ppm.clamp(-DRIFT_PPM_MAX, DRIFT_PPM_MAX) / 1e6,
        };
    }

    /// Returns the value of `CLOCK_REALTIME`, saturating at the Unix epoch.
    pub(crate) fn wall_ns(&self, now_ns: u64) -> u64 {
        let ahead_ns = self.wall_ahead_ns.saturating_add(self.gained_ns(now_ns));
        now_ns.saturating_add_signed(ahead_ns)
    }

    /// Returns the value of `CLOCK_MONOTONIC`.
    pub(crate) fn monotonic_ns(&self, now_ns: u64) -> u64 {
        now_ns.saturating_add_signed(self.monotonic_ahead_ns + self.gained_ns(now_ns))
    }

    /// Returns the true time at which the monotonic clock will have advanced by `wait_ns`.
    pub(crate) fn deadline_ns(&self, now_ns: u64, wait_ns: u64) -> u64 {
        if self.drift == 0.0 {
            return now_ns + wait_ns;
        }
        let target_ns = self.monotonic_ns(now_ns) + wait_ns;
        let mut at_ns = now_ns + (wait_ns as f64 / (1.0 + self.drift)) as u64;
        while self.monotonic_ns(at_ns) < target_ns {
            at_ns += 1; // corrects a rounding error of a few nanoseconds
        }
        at_ns
    }

    fn gained_ns(&self, now_ns: u64) -> i64 {
        if self.drift == 0.0 {
            0
        } else {
            ((now_ns - self.set_ns) as f64 * self.drift).floor() as i64
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn monotonic_time_never_goes_back_and_timers_are_never_early(
            skews in prop::collection::vec((any::<i32>(), -600_000.0..600_000.0), 1..5),
            steps in prop::collection::vec(0_u64..100_000_000_000, 1..20),
            wait_ns in 0_u64..100_000_000_000,
        ) {
            let mut clock = HostClock::TRUE;
            let mut now_ns = 1_735_689_600_000_000_000;
            let mut last_ns = clock.monotonic_ns(now_ns);
            for (index, step_ns) in steps.into_iter().enumerate() {
                now_ns += step_ns % 5; // adjacent nanoseconds expose rounding errors
                prop_assert!(clock.monotonic_ns(now_ns) >= last_ns);
                now_ns += step_ns;
                last_ns = clock.monotonic_ns(now_ns);
                let (offset, drift_ppm) = skews[index % skews.len()];
                clock.set(now_ns, ClockSkew { offset_ns: i64::from(offset), drift_ppm });
                prop_assert_eq!(clock.monotonic_ns(now_ns), last_ns, "skew must not move the monotonic clock");
                prop_assert_eq!(clock.wall_ns(now_ns), now_ns.saturating_add_signed(offset.into()));
                let fires_ns = clock.deadline_ns(now_ns, wait_ns);
                let late_ns = clock.monotonic_ns(fires_ns).wrapping_sub(last_ns + wait_ns);
                prop_assert!(late_ns <= 3, "{}", late_ns);
            }
        }
    }
}
