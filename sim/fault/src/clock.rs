//! Clock skew of a host.

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ClockSkew {
    /// Offset added to the wall clock, in nanoseconds. May be negative. The monotonic clock does
    /// not jump.
    pub offset_ns: i64,
    /// Oscillator error in parts per million; positive is fast. It affects the wall clock, the
    /// monotonic clock and timers.
    pub drift_ppm: f64,
}
