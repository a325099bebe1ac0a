//! The check `services-recover`, and the length of the quiet period that decides it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use squall_record::{HttpResult, Invariant, Name, RequestRecord, RunRecord, micros};
use squall_units::Time;

use super::disturbance::{self, Disturbance, DisturbanceKind};
use super::exits::allow_exits;
use super::frequency::{self, ALWAYS, Class, Counted, Frequency};
use super::run::without_message;
use super::{CheckResult, Control, Controls, Recovery, Rules, Run};
use crate::{seconds, us};

/// Docker's longest restart backoff.
const DOCKER_BACKOFF_MAX: Duration = Duration::from_secs(60);

/// The number of starts of the quiet seconds at which frequencies are compared with the baseline.
const COMPARED_STARTS: u64 = 128;

/// Returns true if a run in progress has something to recover from: a fault, or an exit with an error.
pub fn needs_quiet_period(rules: &Rules, timeline: &RunRecord) -> bool {
    let controls = Controls::default();
    let run = Run::new(rules, timeline, &controls);
    rules.recovery.is_some()
        && (run.first_fault_us.is_some() || run.exits().iter().any(|it| it.is_error()))
}

/// Returns the least time for which a run in progress must continue. `period_us` is its quiet period
/// so far, up to the first pending request. All `requests` of clients must have an outcome.
///
/// The result does not depend on the baseline, so neither does the trace of a run.
pub fn quiet_period_left(
    rules: &Rules,
    timeline: &RunRecord,
    requests: &[RequestRecord],
    period_us: Range<u64>,
) -> Duration {
    let (Some(recovery), controls) = (rules.recovery, Controls::default()) else {
        return Duration::ZERO;
    };
    let run = Run { requests, ..Run::new(rules, timeline, &controls) };
    let period = QuietPeriod::new(&run, recovery, period_us);
    let start_us =
        period.first_quiet_us(period.earliest_us, |it| !it.is_final()).min(period.deadline_us);
    Duration::from_micros(start_us.saturating_add(period.quiet_us).saturating_sub(period.end_us))
}

/// Returns true if a run in progress has been quiet for `recovery.quiet`, without any exemption by the baseline.
pub fn is_quiet(rules: &Rules, so_far: &RunRecord, period_us: Range<u64>) -> bool {
    let controls = Controls::default();
    let run = Run::new(rules, so_far, &controls);
    rules.recovery.is_none_or(|it| QuietPeriod::new(&run, it, period_us).cause(|_| true).is_none())
}

pub(super) fn services_recover(run: &Run<'_>) -> CheckResult {
    let (Some(recovery), Some(period_us)) = (run.rules.recovery, &run.record.quiet_period_us)
    else {
        return CheckResult::Skipped;
    };
    let period = QuietPeriod::new(run, recovery, period_us.clone());
    let is_exit = |it: &Disturbance<'_>| !it.depends_on_baseline();
    if let Some(cause) = period.cause(is_exit) {
        return CheckResult::Failed(vec![period.violation(run, cause)]);
    }
    let baseline = match &run.controls.baseline {
        _ if period.cause(|_| true).is_none() => return CheckResult::Passed,
        None => return CheckResult::Needs(Control::Baseline),
        Some(baseline) => baseline,
    };

    let frequencies = BTreeMap::from_iter(baseline.disturbed.iter().cloned());
    let counts = |it: &Disturbance<'_>| {
        is_exit(it) || it.classes().any(|class| !frequencies.contains_key(&class))
    };
    let violation = match period.cause(counts) {
        Some(cause) => Some(period.violation(run, cause)),
        None => period.excess(run, &frequencies, counts),
    };
    match (violation, period.cause(|it| baseline.broken.contains(it.subject))) {
        (Some(violation), _) => CheckResult::Failed(vec![violation]),
        (None, Some(cause)) => CheckResult::NoAnswer(format!(
            "{}; it does not keep working without faults either",
            period.violation(run, cause).detail
        )),
        (None, None) => CheckResult::Passed,
    }
}

struct QuietPeriod<'a> {
    healed_us: u64,
    end_us: u64,
    quiet_us: u64,
    /// The earliest and the latest time at which the quiet seconds may begin.
    earliest_us: u64,
    deadline_us: u64,
    /// Ordered by start time.
    disturbances: Vec<Disturbance<'a>>,
}

impl<'a> QuietPeriod<'a> {
    fn new(run: &'a Run<'a>, recovery: Recovery, period_us: Range<u64>) -> Self {
        let Range { start: healed_us, end: end_us } = period_us;
        let quiet_us = run.record.quiet_seconds_us.unwrap_or(micros(recovery.quiet()));
        let mut events = run.record.events.iter();
        let last_step = events.rfind(|it| it.event.is_fault_or_heal() && it.at_us <= end_us);
        let earliest_us =
            healed_us.saturating_sub(quiet_us).max(last_step.map_or(0, |it| it.at_us));
        let mut disturbances = disturbance::all(run, earliest_us, end_us);
        // Until its first fault, a run is its own baseline.
        disturbances.retain(|it| {
            let is_as_in_baseline =
                run.first_fault_us.is_none() || (it.is_final() && run.is_before_faults(it.from_us));
            !(it.depends_on_baseline() && is_as_in_baseline)
        });
        let allowed_us = us(recovery.within).saturating_add(backoff_us(run, &period_us));
        let deadline_us = healed_us.saturating_add(allowed_us);
        Self { healed_us, end_us, quiet_us, earliest_us, deadline_us, disturbances }
    }

    /// Returns the latest start of quiet seconds that are in time and complete.
    fn last_start_us(&self) -> u64 {
        self.deadline_us.min(self.end_us.saturating_sub(self.quiet_us))
    }

    /// Returns the start of the first quiet seconds from `start_us`, assuming that nothing happens after the end.
    fn first_quiet_us(&self, mut start_us: u64, counts: impl Fn(&Disturbance<'_>) -> bool) -> u64 {
        for one in self.disturbances.iter().filter(|it| counts(it)) {
            if one.from_us < start_us.saturating_add(self.quiet_us) {
                start_us = start_us.max(one.to_us.min(self.end_us));
            }
        }
        start_us
    }

    /// If the quiet seconds did not begin in time, returns a disturbance that prevented that. Exits
    /// come first and requests last, because the former often cause the latter.
    fn cause(&self, counts: impl Fn(&Disturbance<'_>) -> bool) -> Option<&Disturbance<'a>> {
        let last_us = self.last_start_us();
        if self.first_quiet_us(self.earliest_us, &counts) <= last_us {
            return None;
        }
        self.disturbances.iter().filter(|it| counts(it)).max_by_key(|it| {
            let rank = match it.kind {
                DisturbanceKind::Exit(_) => 2,
                DisturbanceKind::Unready(_) => 1,
                DisturbanceKind::Error(..) | DisturbanceKind::NoRequest => 0,
            };
            (it.to_us > last_us, rank, it.to_us)
        })
    }

    /// Returns a violation if all quiet seconds without a disturbance that `counts` have another one much more often
    /// than the baseline.
    fn excess(
        &self,
        run: &Run<'_>,
        baseline: &BTreeMap<Class, Frequency>,
        counts: impl Fn(&Disturbance<'_>) -> bool,
    ) -> Option<Invariant> {
        let last_us = self.last_start_us();
        let step_us = last_us.saturating_sub(self.earliest_us).div_ceil(COMPARED_STARTS);
        let first = self.first_quiet_us(self.earliest_us, &counts);
        let starts_us = std::iter::successors(Some(first), |start_us| {
            let next_us = last_us.min(start_us + step_us);
            (*start_us < last_us).then(|| self.first_quiet_us(next_us, &counts))
        });

        let mut last = None;
        for start_us in starts_us.take_while(|it| *it <= last_us) {
            let all =
                frequency::measure(run, &self.disturbances, start_us..start_us + self.quiet_us);
            last = Some(frequency::excess(all, baseline)?);
        }

        let (class, now, before) = last?;
        let cause = self.disturbances.iter().filter(|it| it.classes().any(|it| it == class));
        let mut violation = self.violation(run, cause.max_by_key(|it| it.to_us)?);
        let [now, before] = [now, before].map(|it| (100 * it).div_ceil(ALWAYS));
        violation.detail += &match class.1 {
            Counted::Downtime => String::new(),
            Counted::Error(_) => format!(" ({now}% of them, and {before}% without faults)"),
            Counted::AllErrors => format!(" ({now}% have an error, and {before}% without faults)"),
        };
        Some(violation)
    }

    fn violation(&self, run: &Run<'_>, cause: &Disturbance<'_>) -> Invariant {
        let after = |at_us: u64| seconds(at_us.min(self.end_us).saturating_sub(self.healed_us));
        let mut status = None;
        let mut blames = Vec::new();
        let client = Name::from(cause.subject);
        let (host, at_us, detail) = match cause.kind {
            DisturbanceKind::Exit(it) => {
                status = Some(it.exit.status);
                let rest = if it.exit.is_restarted {
                    format!(" again {} after healing", after(it.exit.at_us))
                } else {
                    " and was not restarted".to_owned()
                };
                let container = it.life.container;
                let status = it.exit.status;
                (container, it.exit.at_us, format!("{container} exited with status {status}{rest}"))
            }
            DisturbanceKind::Unready(pod) => {
                let name = &pod.name;
                let status = &pod.status;
                let after = after(cause.to_us);
                let detail =
                    format!("{name} is not ready {after} after healing; its status is `{status}`");
                (pod.host(), cause.to_us.min(self.end_us), detail)
            }
            DisturbanceKind::NoRequest => {
                (&client, self.end_us, format!("{client} sent no request after healing"))
            }
            DisturbanceKind::Error(index, _) => {
                blames.push(index);
                let RequestRecord { sent_us, outcome, .. } = &run.requests[index];
                let after = after(*sent_us);
                let has_others =
                    run.rules.clients.iter().any(|it| it.has_load && it.name != cause.subject);
                let of = if has_others { format!(" of `{client}`") } else { String::new() };
                let detail = format!("requests{of} still fail {after} after healing: {outcome}");
                (&client, *sent_us, detail)
            }
        };

        let result = run.violation((host, at_us), status, cause.subject.to_owned(), detail);
        Invariant { blames, help: run.help(at_us, help(cause)), ..without_message(result) }
    }
}

/// Names the setting that allows a disturbance.
fn help(cause: &Disturbance<'_>) -> String {
    match cause.kind {
        _ if cause.is_final() || !cause.depends_on_baseline() => allow_exits(cause.subject),
        DisturbanceKind::Error(_, HttpResult::Status(status @ 400..500)) => {
            format!("if {status} is a normal response, add it to the client's `ignore_status`")
        }
        _ => "if recovery takes longer on purpose, raise `recovery.within`".to_owned(),
    }
}

/// Returns the longest total time for which a container waited for a restart during the period, up to
/// the longest backoff of its orchestrator.
fn backoff_us(run: &Run<'_>, period_us: &Range<u64>) -> u64 {
    let mut totals_us = BTreeMap::new();
    for life in &run.lives {
        let Some(exit) = life.exit.filter(|it| it.is_restarted) else { continue };
        let is_pod = life.pod.is_some_and(|pod| pod.node.is_some());
        let max_us = us(Time(if is_pod { Recovery::BACKOFF_MAX } else { DOCKER_BACKOFF_MAX }));
        let started_us = run.restart_us(life, exit).min(period_us.end);
        let total_us = totals_us.entry(life.container).or_insert(0);
        *total_us =
            max_us.min(*total_us + started_us.saturating_sub(exit.at_us.max(period_us.start)));
    }
    totals_us.into_values().max().unwrap_or(0)
}
