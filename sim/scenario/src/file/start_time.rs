//! `start_time`: the wall-clock time at which a simulation starts.

use std::ops::RangeInclusive;
use std::time::Duration;

use chrono::{DateTime, Datelike, SecondsFormat, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The simulator represents a time as 63 bits of nanoseconds since 1970.
const YEARS: RangeInclusive<i32> = 1971..=2199;

/// A date such as `2027-03-01`, which means 00:00 UTC, or a time such as `2027-03-01T09:30:00Z`.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub struct StartTime(i64);

impl StartTime {
    /// Truncates a time to seconds. Returns `None` if its year is not supported.
    pub(crate) fn new(time: DateTime<Utc>) -> Option<Self> {
        YEARS.contains(&time.year()).then(|| Self(time.timestamp()))
    }

    /// Returns the time since the Unix epoch.
    pub fn since_epoch(self) -> Duration {
        Duration::from_secs(self.0.unsigned_abs())
    }
}

impl Default for StartTime {
    fn default() -> Self {
        Self(squall_kubernetes::DEFAULT_START_S.cast_signed())
    }
}

impl TryFrom<String> for StartTime {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parse = DateTime::parse_from_rfc3339;
        let time = parse(&text).or_else(|_| parse(&format!("{text}T00:00:00Z")));
        time.ok().and_then(|time| Self::new(time.to_utc())).ok_or_else(|| {
            let (first, last) = YEARS.into_inner();
            format!("`{text}` is not a time from {first} to {last}, such as 2027-03-01 or 2027-03-01T09:30:00Z")
        })
    }
}

impl From<StartTime> for String {
    fn from(time: StartTime) -> Self {
        let time = DateTime::from_timestamp(time.0, 0).unwrap_or_default();
        time.to_rfc3339_opts(SecondsFormat::Secs, true)
    }
}
