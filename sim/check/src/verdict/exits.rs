//! The check `no-unexpected-exit`, and the list of the exits that do not fail a run.

use std::collections::BTreeMap;

use squall_record::experiment::ServiceExits;
use squall_record::log::without_timestamp;
use squall_record::untrusted::one_line;
use squall_record::{Invariant, RunRecord, Terminator};

use super::run::{Exit, without_message};
use super::{CheckResult, Control, Controls, ExitRule, Rules, Run, crashes};
use crate::seconds;
use crate::symptom::last_output;

/// A container that has run for this long has started successfully, as for Docker's restart policy.
const STARTED_US: u64 = 10_000_000;

/// Maximum length of the output in the list of exits, in characters.
const OUTPUT_CHARS_MAX: usize = 120;

pub(super) fn no_unexpected_exit(run: &Run<'_>) -> CheckResult {
    if !run.has_started() {
        return CheckResult::Skipped;
    }
    let mut result = CheckResult::Passed;
    for one in run.exits() {
        let Exit { life, exit, rule } = one;
        let service = run.service(life.container);
        let why = match (rule, &run.controls.baseline) {
            (Some(ExitRule::Never), _) if life.terminator == Some(Terminator::Probe) => {
                ", because its probe failed"
            }
            (Some(ExitRule::Never), _) => ", although no step stopped it",
            _ if !one.is_error_after_start() => continue,
            _ if run.is_before_faults(exit.at_us) => " without any fault",
            (_, Some(baseline)) if baseline.exiting_services.contains(service) => {
                ", and also exits with an error without any fault"
            }
            (_, Some(_)) => continue,
            (_, None) => {
                result = CheckResult::Needs(Control::Baseline);
                continue;
            }
        };
        let class = format!("status {} in {service}", exit.status);
        let detail = format!("{} exited with status {}{why}", life.container, exit.status);
        let failed = run.violation((life.container, exit.at_us), Some(exit.status), class, detail);
        let help = run.help(exit.at_us, allow_exits(service)).filter(|_| rule.is_none());
        let failed = Invariant { help, ..failed };
        // The log has an error message only if the process terminated itself.
        let has_message = (1..128).contains(&exit.status);
        return CheckResult::Failed(vec![if has_message {
            failed
        } else {
            without_message(failed)
        }]);
    }
    result
}

/// Returns the help for a failure that the exit of `service` causes.
pub(super) fn allow_exits(service: &str) -> String {
    format!("if {service} exits on purpose, set `exits: {{{service}: allowed}}`")
}

/// Describes the last exit or tolerated crash of each service that `results` do not report.
pub(super) fn list(run: &Run<'_>, results: &[Invariant]) -> Vec<String> {
    // A service that is not a job may have ended its startup by mistake, also with status 0.
    let is_early =
        |it: &Exit<'_>| it.exit.at_us - it.life.started_us < STARTED_US && !it.is_of_job(run);
    let errors =
        run.exits().into_iter().filter(|it| it.exit.status != 0 || it.is_error() || is_early(it));
    let errors = errors.map(|Exit { life, exit, .. }| {
        let stopped = if exit.is_restarted { "" } else { " and was not restarted" };
        let text = format!("{} exited with status {}{stopped}", life.container, exit.status);
        ((exit.at_us, life.container), text)
    });
    let crashes = crashes::all(run).filter(|it| it.follows_disk_fault);
    let crashes =
        crashes.map(|it| ((it.event.at_us, &it.event.host), it.describe() + " after a disk fault"));
    let mut by_service: BTreeMap<_, (usize, _, _, _)> = BTreeMap::new();
    for ((at_us, container), text) in BTreeMap::from_iter(errors.chain(crashes)) {
        let count = by_service.get(run.service(container)).map_or(1, |(count, ..)| count + 1);
        by_service.insert(run.service(container), (count, at_us, container, text));
    }
    for example in results.iter().filter_map(|it| it.property.as_ref()?.example.as_ref()) {
        by_service.remove(run.pods.service(example.container.as_str()));
    }
    let texts = by_service.into_values().map(|(count, at_us, container, mut text)| {
        text += &format!(" at {}", seconds(at_us));
        text.extend((count > 1).then(|| format!(", the last of {count} exits")));
        let output = one_line(
            without_timestamp(&last_output(run.record, container, at_us).1),
            OUTPUT_CHARS_MAX,
        );
        if output.is_empty() { text } else { format!("{text}: {output}") }
    });
    texts.collect()
}

/// Returns the exits of a run in progress that no step has caused since `from_us`.
pub(crate) fn since(rules: &Rules, so_far: &RunRecord, from_us: u64) -> Vec<ServiceExits> {
    let controls = Controls::default();
    let run = Run::new(rules, so_far, &controls);
    let is_completion = |it: &Exit<'_>| {
        it.exit.status == 0 && (it.is_of_job(&run) || it.rule == Some(ExitRule::Allowed))
    };

    let mut by_service = BTreeMap::<&str, (usize, i32)>::new();
    for one in run.exits().iter().filter(|it| it.exit.at_us >= from_us && !is_completion(it)) {
        let entry = by_service.entry(run.service(one.life.container)).or_default();
        *entry = (entry.0 + 1, one.exit.status);
    }
    let all = by_service.into_iter();
    all.map(|(name, (count, status))| ServiceExits { service: name.to_owned(), count, status })
        .collect()
}

impl Exit<'_> {
    fn is_of_job(&self, run: &Run<'_>) -> bool {
        // Kubernetes lets only the pods of jobs finish.
        self.life.pod.is_some_and(|pod| pod.node.is_some() && pod.is_final)
            || run.rules.jobs.iter().any(|job| job == run.service(self.life.container))
    }

    /// Returns true for a status other than 0 or a kill by a probe, unless `exits` allows it.
    pub(super) fn is_error(&self) -> bool {
        (self.exit.status != 0 || self.life.terminator == Some(Terminator::Probe))
            && self.rule != Some(ExitRule::Allowed)
    }

    /// Returns true for an error after a successful start. Crashes and OOM kills have their own checks.
    pub(super) fn is_error_after_start(&self) -> bool {
        self.is_error()
            && self.exit.at_us - self.life.started_us >= STARTED_US
            && crashes::signal(self.exit.status).is_none()
            && self.life.terminator != Some(Terminator::OomKiller)
    }
}
