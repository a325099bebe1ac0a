//! Clock skew of a host.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ClockSkew {
    /// Offset added to the wall clock, in nanoseconds. May be negative. The monotonic clock does
    /// not jump.
    pub offset_ns: i64,
    /// Oscillator error in parts per million; positive is fast. It affects the wall clock, the
    /// monotonic clock and timers.
    pub drift_ppm: f64,
}

impl ClockSkew {
    /// Returns the magnitude of the offset.
    pub(crate) fn offset(self) -> Duration {
        Duration::from_nanos(self.offset_ns.unsigned_abs())
    }

    /// Returns this skew with smaller offsets in the same direction.
    pub(crate) fn weaker(self, shorter: impl Fn(Duration) -> Vec<Duration>) -> Vec<Self> {
        let offsets = shorter(self.offset()).into_iter();
        let offsets_ns = offsets.map(|offset| offset.as_nanos() as i64 * self.offset_ns.signum());
        offsets_ns.map(|offset_ns| Self { offset_ns, ..self }).collect()
    }
}

impl fmt::Display for ClockSkew {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.offset_ns < 0 { '-' } else { '+' };
        let offset = (self.offset_ns != 0).then(|| format!("{sign}{:?}", self.offset()));
        let drift = (self.drift_ppm != 0.0).then(|| format!("drifts {} ppm", self.drift_ppm));
        f.write_str(&Vec::from_iter(offset.into_iter().chain(drift)).join(" "))
    }
}
