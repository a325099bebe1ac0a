//! Determines from the `timestamp` attribute of a suite whether a command has run its tests.
//!
//! Simulated clocks start on a fixed date, which reports from outside the simulation do not have. On
//! a real platform, an old report can have the current date.

use chrono::{DateTime, NaiveDateTime, TimeDelta, Utc};
use roxmltree::Node;

use crate::platform::SimulatedClock;

/// The largest offset of a time zone. Many frameworks write the local time without its offset.
const ZONE_OFFSET_MAX: TimeDelta = TimeDelta::hours(14);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The test ran in this simulation.
    Current,
    /// The test is part of an old report or a fixture.
    Stale,
    Unknown,
}

impl Origin {
    /// Returns the origin of a test in the report of a command that has just exited after
    /// `duration_us`.
    pub(super) fn new(test: Node<'_, '_>, clock: Option<SimulatedClock>, duration_us: u64) -> Self {
        let (Some(clock), Some(time)) = (clock, timestamp(test)) else { return Self::Unknown };
        let age = DateTime::<Utc>::from(clock.now) - time;
        let age_max = TimeDelta::microseconds(duration_us as i64) + ZONE_OFFSET_MAX;
        if (-ZONE_OFFSET_MAX..=age_max).contains(&age) {
            Self::Current
        } else if clock.was_skewed {
            Self::Unknown
        } else {
            Self::Stale
        }
    }
}

/// Returns the innermost timestamp, without its fraction and its offset.
fn timestamp(test: Node<'_, '_>) -> Option<DateTime<Utc>> {
    let text = test.ancestors().find_map(|node| node.attribute("timestamp"))?;
    let (time, _) = NaiveDateTime::parse_and_remainder(text, "%Y-%m-%dT%H:%M:%S").ok()?;
    // A suite that did not start can have the zero value of its language's time type.
    Some(time.and_utc()).filter(|time| *time > DateTime::<Utc>::UNIX_EPOCH + ZONE_OFFSET_MAX)
}
