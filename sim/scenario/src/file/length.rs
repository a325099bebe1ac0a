//! The length of a phase: a duration, a number of requests, or until a rollout completes.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, InvalidValue};

use super::client::{RequestPace, ScenarioClient};
use super::load::ClientPaces;
use super::values::BoundedInteger;
use super::{Located, ScenarioPhase, StepAction};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub enum PhaseLength {
    For(Duration),
    /// The phase lasts until each active client has sent this many requests and waited its think
    /// time after the last one.
    Requests(u32),
    /// The phase lasts until a rollout completes, like `kubectl rollout status`.
    Rollout {
        of: Located<String>,
        within: Duration,
    },
}

/// Minimum phase duration. Request records have microsecond resolution, and timers fire up to a
/// millisecond late.
const DURATION_MIN: Duration = Duration::from_millis(1);
const DURATION_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// Extra time after a request's timeout within which its outcome is recorded.
pub const TIMEOUT_SLACK: Duration = Duration::from_secs(1);

impl PhaseLength {
    /// Returns the duration of the phase, if it is fixed.
    pub fn fixed(&self) -> Option<Duration> {
        match self {
            Self::For(lasts) => Some(*lasts),
            Self::Requests(_) | Self::Rollout { .. } => None,
        }
    }

    /// Returns the name of the check that the rollout of `target` completes in time.
    pub fn rollout_check_name(target: &str) -> String {
        format!("rollout of {target}")
    }

    /// Returns the maximum duration of the phase, given each client's request rate or think time.
    pub(crate) fn max_duration(
        &self,
        clients: &[ScenarioClient],
        paces: &[Option<RequestPace>],
    ) -> Duration {
        match self {
            Self::For(lasts) => *lasts,
            Self::Rollout { within, .. } => *within,
            Self::Requests(count) => {
                let one = clients.iter().zip(paces).filter_map(|(client, pace)| {
                    let pause = match (*pace)? {
                        RequestPace::Closed { pause } => pause,
                        RequestPace::Open { period } => period,
                    };
                    let tries = client.timeout.saturating_mul(1 + client.retries);
                    Some(tries + TIMEOUT_SLACK + pause)
                });
                let longest = one.max().unwrap_or_default();
                longest.saturating_mul(*count).min(DURATION_MAX)
            }
        }
    }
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

/// Ends the phase when a Kubernetes rollout completes.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(super) struct RawWait {
    /// The workload whose rollout to wait for.
    rollout: Located<String>,
    /// Maximum time to wait for the rollout.
    within: Time,
}

/// The `for`, `requests` and `wait` keys of a phase.
pub(super) type Lengths = (Option<Time>, Option<BoundedInteger<1, 100_000>>, Option<RawWait>);

pub(super) fn one_of(lengths: Lengths) -> Result<PhaseLength, InvalidValue> {
    let (length, lasts) = match lengths {
        (Some(Time(lasts)), None, None) => (PhaseLength::For(lasts), lasts),
        (None, Some(BoundedInteger(count)), None) => return Ok(PhaseLength::Requests(count)),
        (None, None, Some(wait)) => {
            let (of, within) = (wait.rollout, wait.within.0);
            (PhaseLength::Rollout { of, within }, within)
        }
        (None, None, None) => {
            return Err(InvalidValue::new(
                "`for`, `requests` or `wait` is missing",
                "set the length of the phase: `for: 20s`, `requests: 20`, or `wait: {rollout: backend, within: 60s}`",
            ));
        }
        _ => {
            let message = "a phase can have only one of `for`, `requests` and `wait`";
            return Err(InvalidValue::new(message, "remove the others"));
        }
    };
    if !(DURATION_MIN..=DURATION_MAX).contains(&lasts) {
        let message = "a phase must last at least 1 ms and at most 30 days";
        return Err(InvalidValue::new(message, "write for example `for: 20s`"));
    }
    Ok(length)
}

pub(super) fn to_raw(length: &PhaseLength) -> Lengths {
    match length {
        PhaseLength::For(lasts) => (Some(Time(*lasts)), None, None),
        PhaseLength::Requests(count) => (None, Some(BoundedInteger(*count)), None),
        PhaseLength::Rollout { of, within } => {
            let (rollout, within) = (of.clone(), Time(*within));
            (None, None, Some(RawWait { rollout, within }))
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
