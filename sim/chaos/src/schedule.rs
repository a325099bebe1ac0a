//! Schedule: repeats a fault on a cron expression or at an interval.
//!
//! Cron uses the simulated calendar, in which a scenario starts on Wednesday 2025-01-01 at 00:00
//! UTC. As in Chaos Mesh's controller (controllers/schedule), a Schedule fires at the next trigger
//! time after the previous one, skips a trigger if the concurrency policy forbids it, and never
//! fires at creation.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use serde::Deserialize;
use squall_yaml::{BoundedInteger, InvalidValue, Located, MergedFields, scalar};

use crate::document::{DocumentBody, DocumentContext};
use crate::kinds::{self, DocumentSpec};
use crate::quantity::GoDuration;

/// Unix time at which the simulation starts (`squall_engine::Config::epoch`).
const EPOCH_S: i64 = 1_735_689_600;

/// The minimum interval of robfig/cron, which rounds to whole seconds.
const EVERY_MIN: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq)]
pub struct ChaosSchedule {
    pub when: ScheduleTrigger,
    pub body: Box<DocumentBody>,
    /// Whether the schedule fires while the previous injection is still active.
    pub overlaps: bool,
    /// Maximum number of concurrently active injections that have no duration.
    pub history_limit: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ScheduleTrigger {
    Every(Duration),
    Cron(Arc<Cron>),
}

impl ScheduleTrigger {
    /// Returns the next trigger time after `after`, or `None` if there is none. Times are relative
    /// to the start of the scenario.
    pub fn next(&self, after: Duration) -> Option<Duration> {
        match self {
            Self::Every(interval) => after.checked_add(*interval),
            Self::Cron(cron) => {
                let seconds = i64::try_from(after.as_secs()).ok()?;
                let after = DateTime::<Utc>::from_timestamp(EPOCH_S.checked_add(seconds)?, 0)?;
                let next = cron.find_next_occurrence(&after, false).ok()?;
                let seconds = u64::try_from(next.timestamp() - EPOCH_S).ok()?;
                Some(Duration::from_secs(seconds))
            }
        }
    }
}

// Accepts five cron fields, `@every 30s`, or an alias such as `@hourly`.
scalar!(read ScheduleTrigger, "a schedule", ["@every 30s", "*/5 * * * *"], |text| {
    let text = text.trim();
    let wrong = |why: &str| {
        let message = format!("invalid schedule `{text}`: {why}");
        InvalidValue::new(message, "write for example '@every 30s' or '*/5 * * * *'")
    };
    if let Some(interval) = text.strip_prefix("@every ") {
        let interval: Result<GoDuration, InvalidValue> = interval.trim().parse();
        let GoDuration(interval) = interval.map_err(|bad| wrong(&bad.message))?;
        let whole = Duration::from_secs(interval.as_secs());
        return Ok(Self::Every(whole.max(EVERY_MIN)));
    }
    if !text.starts_with('@') && text.split_whitespace().count() != 5 {
        return Err(wrong("expected five fields (minute, hour, day, month, weekday)"));
    }
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed);
    let cron = parser.build().parse(text).map_err(|error| wrong(&error.to_string()))?;
    Ok(Self::Cron(Arc::new(cron)))
});

/// The spec of a Schedule: its timing, and one fault or Workflow.
pub(crate) type ScheduleSpec = MergedFields<Times, Option<kinds::Spec>>;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Times {
    schedule: ScheduleTrigger,
    #[serde(rename = "type")]
    kind: Located<String>,
    #[serde(default)]
    concurrency_policy: Policy,
    history_limit: Option<BoundedInteger<1, 1_000_000>>,
    /// Ignored, because the simulated controller is never late.
    #[serde(rename = "startingDeadlineSeconds")]
    _starting_deadline_s: Option<u64>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Policy {
    #[default]
    Forbid,
    Allow,
}

impl DocumentSpec for ScheduleSpec {
    fn body(self, _: &'static str, context: &mut DocumentContext) -> Option<DocumentBody> {
        let times = self.common;
        let spec = kinds::spec_for_type(&times.kind, self.own, context)?;
        Some(DocumentBody::Schedule(ChaosSchedule {
            when: times.schedule,
            body: Box::new(spec.body(context)?),
            overlaps: times.concurrency_policy == Policy::Allow,
            history_limit: times.history_limit.map_or(1, |limit| limit.0 as usize),
        }))
    }
}
