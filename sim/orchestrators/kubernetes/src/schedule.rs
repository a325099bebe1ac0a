//! The schedule of a CronJob, on the simulated calendar: a run starts on 2025-01-01 at 00:00 UTC.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};

/// Unix time at which the simulation starts (`squall_engine::Config::epoch`).
pub(crate) const EPOCH_S: u64 = 1_735_689_600;

/// A schedule in the syntax of robfig/cron's `ParseStandard`.
#[derive(Clone, Debug)]
pub(crate) enum CronSchedule {
    Every(Duration),
    Cron(Arc<Cron>),
}

impl CronSchedule {
    /// Parses a schedule without a time zone.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if let Some(interval) = text.strip_prefix("@every ") {
            let seconds = go_duration(interval.trim())?.as_secs();
            return Some(Self::Every(Duration::from_secs(seconds.max(1))));
        }
        // robfig/cron reads `?` as `*`, and `N/STEP` as `N-MAX/STEP`.
        let fields = text.split_whitespace().zip([59, 23, 31, 12, 6]).map(|(field, max)| {
            let ranges = field.split(',').map(|range| match range.split_once('/') {
                Some((first, step)) if first.parse::<u8>().is_ok() => {
                    format!("{first}-{max}/{step}")
                }
                _ => range.replace('?', "*").replace("@midnight", "@daily"),
            });
            ranges.collect::<Vec<_>>().join(",")
        });
        let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed);
        let cron = parser.build().parse(&fields.collect::<Vec<_>>().join(" ")).ok()?;
        Some(Self::Cron(Arc::new(cron)))
    }

    /// Returns the first scheduled time after `after`. Both are relative to the start of the run.
    pub(crate) fn next(&self, after: Duration) -> Option<Duration> {
        match self {
            Self::Every(interval) => after.checked_add(*interval),
            Self::Cron(cron) => {
                let seconds = i64::try_from(EPOCH_S.checked_add(after.as_secs())?).ok()?;
                let after = DateTime::<Utc>::from_timestamp(seconds, 0)?;
                let next = cron.find_next_occurrence(&after, false).ok()?.timestamp();
                Some(Duration::from_secs(u64::try_from(next).ok()?.checked_sub(EPOCH_S)?))
            }
        }
    }
}

/// Parses a duration such as `1h30m` or `500ms`. Returns `None` for more than about 130 years.
pub(crate) fn go_duration(text: &str) -> Option<Duration> {
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let (mut rest, mut seconds) = (text, 0.0);
    loop {
        let (number, tail) = rest.split_at(rest.find(|c| !is_numeric(c))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let units = [("h", 3_600.0), ("m", 60.0), ("s", 1.0), ("ms", 0.001)];
        seconds += number.parse::<f64>().ok()? * units.iter().find(|(name, _)| *name == unit)?.1;
        rest = tail;
        if rest.is_empty() {
            return (seconds <= f64::from(u32::MAX)).then(|| Duration::from_secs_f64(seconds));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules_are_relative_to_the_simulated_calendar() {
        for (text, first_s) in [
            ("* * * * *", Some(60)),
            ("5/20 * ? * *", Some(300)),
            ("0 3 * * thu", Some(27 * 3_600)),
            ("@midnight", Some(86_400)),
            ("@every 1m30s", Some(90)),
            ("0 0 30 2 *", None),
        ] {
            let first = CronSchedule::parse(text).unwrap().next(Duration::ZERO);
            assert_eq!(first.map(|time| time.as_secs()), first_s, "{text}");
        }
        assert!(CronSchedule::parse("@every soon").is_none());
    }
}
