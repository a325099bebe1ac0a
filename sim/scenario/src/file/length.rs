//! The length of a phase: a duration, a number of requests, or until a rollout, a workload or the trials of a write end.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, InvalidValue};

use super::client::{RequestPace, ScenarioClient};
use super::load::ClientPaces;
use super::step::exec::RawWorkload;
use super::values::BoundedInteger;
use super::{ExecStep, Located, ScenarioPhase, StepAction, WORKLOAD_TIMEOUT};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub enum PhaseLength {
    For(Duration),
    /// The phase lasts until each active client has sent this many requests and waited its think
    /// time after the last one.
    Requests(u32),
    /// The phase lasts until a rollout completes, like `kubectl rollout status`. Without a target, it is that of
    /// the whole system.
    Rollout {
        target: Option<Located<String>>,
        within: Duration,
    },
    /// The phase lasts until this command exits.
    Workload(ExecStep),
    /// The phase lasts until the trials of this write have ended. No client sends other load.
    Write(Located<String>),
}

/// Minimum phase duration. Request records have microsecond resolution, and timers fire up to a
/// millisecond late.
const DURATION_MIN: Duration = Duration::from_millis(1);
const DURATION_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// The lag of a write with status 202, which does not specify when the write is applied. Queues commonly deliver a
/// job again after up to an hour. A run waits that long only if an effect is missing.
pub const QUEUED_LAG: Duration = Duration::from_mins(70);

/// The time within which the trials of a write end.
pub const TRIALS_MAX: Duration = Duration::from_hours(8);

/// Extra time after a request's timeout within which its outcome is recorded.
pub const TIMEOUT_SLACK: Duration = Duration::from_secs(1);

impl PhaseLength {
    /// Returns the duration of the phase, if it is fixed.
    pub fn fixed(&self) -> Option<Duration> {
        match self {
            Self::For(duration) => Some(*duration),
            Self::Requests(_) | Self::Rollout { .. } | Self::Workload(_) | Self::Write(_) => None,
        }
    }

    /// Returns the command that ends the phase, if any.
    pub fn workload(&self) -> Option<&ExecStep> {
        match self {
            Self::Workload(exec) => Some(exec),
            _ => None,
        }
    }

    /// Returns the write whose trials the phase makes, if any.
    pub fn write(&self) -> Option<&Located<String>> {
        match self {
            Self::Write(name) => Some(name),
            _ => None,
        }
    }

    /// Returns the name of the check that the rollout of `target` completes in time.
    pub fn rollout_check_name(target: Option<&Located<String>>) -> String {
        target.map_or_else(|| "rollout".to_owned(), |it| format!("rollout of {}", it.value))
    }

    /// Returns the maximum duration of the phase, given each client's request rate or think time.
    pub(crate) fn max_duration(
        &self,
        clients: &[ScenarioClient],
        paces: &[Option<RequestPace>],
    ) -> Duration {
        match self {
            Self::For(duration) => *duration,
            Self::Rollout { within, .. } => *within,
            Self::Workload(exec) => exec.within.map_or(WORKLOAD_TIMEOUT, |time| time.0),
            Self::Write(_) => TRIALS_MAX,
            Self::Requests(count) => {
                let one = clients.iter().zip(paces).filter_map(|(client, pace)| {
                    let pause = match (*pace)? {
                        RequestPace::Closed { pause } => pause,
                        RequestPace::Open { period } => period,
                    };
                    Some(client.max_iteration_duration().saturating_add(TIMEOUT_SLACK + pause))
                });
                let longest = one.max().unwrap_or_default();
                longest.saturating_mul(*count).min(DURATION_MAX)
            }
        }
    }
}

/// Formats the duration of a scenario, which is an upper bound unless `is_fixed`.
pub fn describe_total(max_duration: Duration, is_fixed: bool) -> String {
    let duration = crate::units::text::duration(max_duration);
    if is_fixed { duration } else { format!("at most {duration}") }
}

/// Returns the maximum duration of each phase.
pub(crate) fn max_durations(clients: &[ScenarioClient], phases: &[ScenarioPhase]) -> Vec<Duration> {
    let mut paces = ClientPaces::new(clients);
    phases
        .iter()
        .map(|phase| {
            paces.enter(phase);
            let longest = phase.length.max_duration(clients, &paces.now);
            paces.leave(phase);
            longest
        })
        .collect()
}

/// Ends the phase when a rollout completes. Each `apply` of the phase waits for the rollout of the previous one.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct RawWait {
    /// The workload whose rollout to wait for. Default: the whole system.
    rollout: Option<Located<String>>,
    /// Maximum time to wait for the rollout.
    within: Time,
}

/// The `for`, `requests`, `wait` and `workload` keys of a phase.
pub(super) type Lengths =
    (Option<Time>, Option<BoundedInteger<1, 100_000>>, Option<RawWait>, Option<RawWorkload>);

pub(super) fn one_of(lengths: Lengths) -> Result<PhaseLength, InvalidValue> {
    let (length, duration) = match lengths {
        (Some(Time(duration)), None, None, None) => (PhaseLength::For(duration), duration),
        (None, Some(BoundedInteger(count)), None, None) => return Ok(PhaseLength::Requests(count)),
        (None, None, Some(wait), None) => {
            let target = wait.rollout;
            let within = wait.within.0;
            (PhaseLength::Rollout { target, within }, within)
        }
        (None, None, None, Some(workload)) => {
            let length = PhaseLength::Workload(workload.into());
            let within = length.max_duration(&[], &[]);
            (length, within)
        }
        (Some(_), None, None, Some(_)) => {
            let message = "a phase with a `workload` ends with it, so it cannot have `for`";
            let help = "remove `for`, or limit the workload: `workload: {…, within: 5m}`";
            return Err(InvalidValue::new(message, help));
        }
        (None, None, None, None) => {
            return Err(InvalidValue::new(
                "the phase has no length: `for`, `requests`, `wait` or `workload` is missing",
                "set the length of the phase: `for: 20s`, `requests: 20`, or `workload: {service: tests, command: pytest}`",
            ));
        }
        _ => {
            let message = "a phase can have only one of `for`, `requests`, `wait` and `workload`";
            return Err(InvalidValue::new(message, "remove the others"));
        }
    };
    if !(DURATION_MIN..=DURATION_MAX).contains(&duration) {
        let message = "a phase must last at least 1 ms and at most 30 days";
        return Err(InvalidValue::new(message, "write for example `for: 20s`"));
    }
    Ok(length)
}

pub(super) fn to_raw(length: &PhaseLength) -> Lengths {
    match length {
        PhaseLength::For(duration) => (Some(Time(*duration)), None, None, None),
        PhaseLength::Requests(count) => (None, Some(BoundedInteger(*count)), None, None),
        PhaseLength::Workload(exec) => (None, None, None, Some(exec.clone().into())),
        PhaseLength::Write(_) => (None, None, None, None),
        PhaseLength::Rollout { target, within } => {
            let rollout = target.clone();
            let within = Time(*within);
            (None, None, Some(RawWait { rollout, within }), None)
        }
    }
}

/// Validates phases that end after N requests: at least one client is active, all active clients
/// are closed-loop, and no step changes the load.
pub(super) fn check(
    clients: &[ScenarioClient],
    phases: &[ScenarioPhase],
    problems: &mut FileProblems,
) {
    let mut paces = ClientPaces::new(clients);
    for phase in phases {
        paces.enter(phase);
        if let PhaseLength::Requests(_) = phase.length {
            check_requests(phase, clients, &paces.now, problems);
        }
        paces.leave(phase);
    }
}

fn check_requests(
    phase: &ScenarioPhase,
    clients: &[ScenarioClient],
    paces: &[Option<RequestPace>],
    problems: &mut FileProblems,
) {
    let line = phase.name.line;
    for (client, pace) in clients.iter().zip(paces) {
        if let Some(RequestPace::Open { .. }) = pace {
            let name = &client.name.value;
            let error = InvalidValue::new(
                format!(
                    "a phase with `requests` needs closed-loop clients, but `{name}` has a `rate`"
                ),
                format!(
                    "give it a pause, as in `think_time: 300ms` or `load: {{{name}: 300ms}}`, or \
                     `load: {{{name}: off}}`"
                ),
            );
            problems.add(line, error);
        }
    }
    if paces.iter().all(Option::is_none) {
        let message = "the phase has `requests`, but no client is active";
        problems.add_with_help(line, message, "write `load: on`, or `for: 20s`");
    }
    for step in &phase.steps {
        if matches!(step.action, StepAction::Load(_)) {
            let message = "a step cannot change the load in a phase with `requests`";
            let help = "set it for the whole phase: `load: 300ms` next to `requests`";
            problems.add_with_help(step.line, message, help);
        }
    }
}
