//! Schedule: repeats a fault on a cron expression or at an interval.
//!
//! Cron uses the simulated calendar, in which a scenario starts on Wednesday 2025-01-01 at 00:00
//! UTC. As in Chaos Mesh's controller (controllers/schedule), a Schedule fires at the next trigger
//! time after the previous one, skips a trigger if the concurrency policy forbids it, and never
//! fires at creation.

use serde::Deserialize;
use squall_kubernetes::CronSchedule;
use squall_yaml::{BoundedInteger, InvalidValue, Located, MergedFields, scalar};

use crate::document::{DocumentBody, DocumentContext};
use crate::kinds::{self, DocumentSpec};

#[derive(Clone, Debug, PartialEq)]
pub struct ChaosSchedule {
    pub when: CronSchedule,
    pub body: Box<DocumentBody>,
    /// Whether the schedule fires while the previous injection is still active.
    pub overlaps: bool,
    /// Maximum number of concurrently active injections that have no duration.
    pub history_limit: usize,
}

struct ScheduleTrigger(CronSchedule);

scalar!(read ScheduleTrigger, "a schedule", ["@every 30s", "*/5 * * * *"], |text| {
    let text = text.trim();
    text.parse().map(Self).map_err(|reason| {
        let message = format!("invalid schedule `{text}`: {reason}");
        InvalidValue::new(message, "write for example '@every 30s' or '*/5 * * * *'")
    })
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
            when: times.schedule.0,
            body: Box::new(spec.body(context)?),
            overlaps: times.concurrency_policy == Policy::Allow,
            history_limit: times.history_limit.map_or(1, |limit| limit.0 as usize),
        }))
    }
}
