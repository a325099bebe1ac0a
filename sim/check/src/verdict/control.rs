//! The controls of a scenario, and the checks `system-serves` and `checks-can-fail`.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::{Invariant, PropertyKind, RunRecord, Summary};

use super::baseline::Ending;
use super::deployment::DeploymentImpact;
use super::frequency::{Class, Frequency};
use super::{CheckResult, CheckRow, Rules, Run, crashes, is_decided_here, truncation, unsupported};

/// The shortest time limit of a command in the negative control.
const COMMAND_TIMEOUT_MIN: Duration = Duration::from_secs(8);

/// The longest delay of the negative control. The load of a client may begin long after the startup.
const DELAY_MAX: Duration = Duration::from_secs(128);

/// A run of the scenario without faults, to which the verdict compares a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// Its quiet period lasts for `recovery.within` at the reduced load, and `recovery.quiet` at the full load.
    Baseline,
    /// The services in [`Rules::negative_control`] are stopped before the first phase.
    Negative {
        /// The time until then, in which services without a health check complete their startup.
        delay: Duration,
        /// A command that is still running after this time does not pass.
        command_timeout: Duration,
    },
    /// One user of each client that adds elements to a set adds this many. The final reads follow.
    Writes { count: u32 },
    /// The deployments remain, but replace their containers with those of the first version.
    Redeploy,
}

/// The results of the controls that have run.
#[derive(Clone, Debug, Default)]
pub struct Controls {
    pub baseline: Option<ControlResult>,
    pub negative: Option<ControlResult>,
    pub writes: Option<ControlResult>,
    pub redeploy: Option<ControlResult>,
}

/// What a verdict needs from the record of a control.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlResult {
    /// The services with an error exit after a successful start.
    pub(super) exiting_services: BTreeSet<String>,
    /// The services that were not ready, and each client's kinds of errors, at the end.
    pub(super) disturbed: Vec<(Class, Frequency)>,
    /// The clients that had succeeded and mostly failed in the last quiet seconds, and the services with a container
    /// that had been ready and never was in them.
    pub(super) broken: BTreeSet<String>,
    serves: bool,
    /// Whether it has a declared check, and all of them passed.
    pub passes: bool,
    /// See [`truncation::longest_reads`].
    pub(super) longest_reads: Vec<u32>,
    pub(super) deployment: DeploymentImpact,
    /// The properties that were not satisfied or not reached.
    unmet: BTreeSet<String>,
    /// The rejected syscalls, if the system worked in spite of them.
    pub(super) tolerated_syscalls: BTreeSet<String>,
    /// An overloaded machine or unsupported behaviour, if that may explain its exits and errors.
    pub(super) interference: Option<String>,
}

impl ControlResult {
    /// Summarizes the record of a control. It must not have a verdict.
    pub fn new(rules: &Rules, record: &RunRecord) -> Self {
        let controls = Controls::default();
        let run = Run::new(rules, record, &controls);
        let summary = &record.summary;
        let exits = run.exits();
        let exiting = exits.iter().filter(|it| it.is_error_after_start());
        let ending = Ending::new(&run);
        let disturbed = ending.as_ref().map(Ending::frequencies).unwrap_or_default();
        let works = works(&run);
        let results = declared_results(summary);
        let syscalls = record.rejected_syscalls.iter().filter(|_| works);
        let has_errors = !disturbed.is_empty() || exiting.clone().next().is_some();
        let interference = record.overload.as_ref().or(summary.unsupported.first());
        Self {
            interference: interference.filter(|_| has_errors).cloned(),
            exiting_services: exiting.map(|it| run.service(it.life.container).to_owned()).collect(),
            disturbed,
            broken: ending.as_ref().map(Ending::broken).unwrap_or_default(),
            serves: serves(&run),
            passes: !results.is_empty() && results.iter().all(|it| *it == Some(true)),
            longest_reads: truncation::longest_reads(summary),
            deployment: DeploymentImpact::new(&run),
            unmet: summary.unmet.iter().map(|it| it.name.clone()).collect(),
            tolerated_syscalls: syscalls.map(|it| unsupported::identity(&run, it)).collect(),
        }
    }
}

pub(super) fn system_serves(run: &Run<'_>) -> CheckResult {
    let no_answer = |why: &str| CheckResult::NoAnswer(why.to_owned());
    match &run.controls.baseline {
        _ if !run.has_started() => CheckResult::Skipped,
        _ if run.rules.lacks_workload => no_answer(
            "no service publishes a port for HTTP; add `ports` to one, or run your tests with \
             `--test 'SERVICE: COMMAND'`",
        ),
        _ if serves(run) => CheckResult::Skipped,
        Some(baseline) if baseline.serves => CheckResult::Skipped,
        None if run.first_fault_us.is_some() => CheckResult::Needs(Control::Baseline),
        _ => no_answer("no request succeeds, even without faults"),
    }
}

pub(super) fn checks_can_fail(run: &Run<'_>) -> CheckResult {
    let services = &run.rules.negative_control;
    let mut passed = run.record.summary.invariants.iter().filter(|it| it.passed == Some(true));
    match &run.controls.negative {
        _ if services.is_empty() => CheckResult::Skipped,
        None => CheckResult::Needs(Control::Negative {
            delay: doubled(startup_us(run)).min(DELAY_MAX),
            command_timeout: doubled(duration_us(run.record)).max(COMMAND_TIMEOUT_MIN),
        }),
        Some(control) if control.passes && !passed.any(|it| control.unmet.contains(&it.name)) => {
            CheckResult::NoAnswer(format!("the checks also pass without {}", services.join(", ")))
        }
        Some(_) => CheckResult::Skipped,
    }
}

/// Returns twice a time of a run. It is rounded up to a power of two, so that most seeds share a control.
fn doubled(time_us: u64) -> Duration {
    Duration::from_secs((2 * time_us).div_ceil(1_000_000).next_power_of_two())
}

fn first_phase_us(record: &RunRecord) -> u64 {
    record.summary.phases.first().map_or(0, |phase| phase.from_ms * 1_000)
}

/// Returns the time that the services took to listen, or the clients to get their first success.
fn startup_us(run: &Run<'_>) -> u64 {
    let listening_ms = run.record.summary.startups.values().filter_map(|it| it.listening_ms);
    let successes = run.rules.clients.iter().filter(|it| it.has_load).filter_map(|client| {
        run.requests.iter().find(|it| it.client.as_str() == client.name && it.is_ok())
    });
    let waits_us = successes.map(|it| it.ended_us().saturating_sub(first_phase_us(run.record)));
    waits_us.chain(listening_ms.map(|time_ms| time_ms * 1_000)).max().unwrap_or(0)
}

/// Returns the duration of a run without its startup and quiet period.
fn duration_us(record: &RunRecord) -> u64 {
    let quiet_us = record.quiet_period_us.as_ref().map_or(0, |it| it.end - it.start);
    record.ended_us.unwrap_or(0).saturating_sub(first_phase_us(record) + quiet_us)
}

/// Returns true if the system started, and a request of a client succeeded or none was sent.
pub(super) fn serves(run: &Run<'_>) -> bool {
    let mut sent = run.requests.iter().filter(|it| !it.is_reported()).peekable();
    run.has_started() && (sent.peek().is_none() || sent.any(|it| !run.is_error(it)))
}

/// Returns true if the system started, nothing crashed, no container exited with an error, no command
/// failed, and a request or operation succeeded. If the run has none, no check may have failed.
pub(super) fn works(run: &Run<'_>) -> bool {
    let results = run.record.summary.invariants.iter();
    let mut failed = results.filter(|it| it.passed == Some(false) && !is_decided_here(it));
    let is_command =
        |it: &Invariant| it.property.as_ref().is_some_and(|it| it.kind == PropertyKind::Command);
    let has_success = match run.requests {
        [] => failed.next().is_none(),
        all => all.iter().any(|it| !run.is_error(it)) && !failed.any(is_command),
    };
    has_success
        && run.has_started()
        && crashes::all(run).next().is_none()
        && run.exits().iter().all(|it| !it.is_error())
}

/// Returns the results of the checks that the scenario declares.
fn declared_results(summary: &Summary) -> Vec<Option<bool>> {
    let expectations = summary.phases.iter().flat_map(|phase| &phase.expectations);
    let others = summary.invariants.iter().filter(|it| CheckRow::of(it).is_none());
    expectations.map(|it| it.passed).chain(others.map(|it| it.passed)).collect()
}
