//! Applies `system.computation` to the guests of a run, and describes the long computations that it
//! does not declare.
//!
//! The descriptions depend on real CPU time, so they bypass the trace and the journal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_engine::Control;
use squall_guest::{ComputationKind, ComputationOptions, DeclaredTime, LongComputation};
use squall_host::Mutex;
use squall_record::untrusted::plain_text;
use squall_runner::event_counts::{line_matches, shape};
use squall_scenario::ScenarioPlan;
use squall_scenario::file::DeclaredComputation;
use squall_scenario::units::text::duration;

/// Clones share the reported computations.
#[derive(Clone, Default)]
pub(crate) struct Computations {
    declared: BTreeMap<String, Vec<DeclaredComputation>>,
    /// The longest computation of each service, and the virtual time at which it was reported.
    longest: Arc<Mutex<BTreeMap<String, (LongComputation, Duration)>>>,
}

impl Computations {
    pub(crate) fn new(plan: &ScenarioPlan) -> Self {
        let declared = plan.scenario.system.computation.iter();
        let declared = declared.map(|(service, all)| (service.clone(), all.value.clone()));
        Self { declared: declared.collect(), longest: Arc::default() }
    }

    /// Returns the options for a guest of a service.
    pub(crate) fn options(&self, service: &str, control: &Control) -> ComputationOptions {
        let declared = self.declared.get(service).cloned();
        let declared = declared
            .map(|all| Arc::new(move |line: &str| declared_time(&all, line)) as DeclaredTime);
        let (service, control, longest) =
            (service.to_owned(), control.clone(), self.longest.clone());
        let report = Arc::new(move |new: LongComputation| {
            let rank = |it: &LongComputation| (it.kind == ComputationKind::Endless, it.cpu_time);
            let mut longest = longest.lock();
            if longest.get(&service).is_none_or(|(old, _)| rank(old) < rank(&new)) {
                longest.insert(service.clone(), (new, control.now()));
            }
        });
        ComputationOptions { declared, report, ..ComputationOptions::default() }
    }

    /// Returns the notes for the verdict line.
    pub(crate) fn notes(&self, plan: &ScenarioPlan) -> Vec<String> {
        let mut notes = Vec::new();
        for (service, (mut computation, at)) in std::mem::take(&mut *self.longest.lock()) {
            // A pattern may keep only a part of a secret, which could not be masked afterwards.
            if let ComputationKind::AfterLine { line, .. } = &mut computation.kind {
                *line = plan.secrets.masked(line);
            }
            notes.push(describe(&service, &computation, at));
        }
        notes
    }
}

/// Returns the time of the first declaration that matches a line.
fn declared_time(all: &[DeclaredComputation], line: &str) -> Duration {
    let plain = plain_text(line);
    let matches = |pattern: &str| line_matches(pattern, line) || line_matches(pattern, &plain);
    all.iter().find(|one| matches(&one.after)).map_or(Duration::ZERO, |one| one.takes.0)
}

fn describe(service: &str, computation: &LongComputation, at: Duration) -> String {
    let LongComputation { program, cpu_time, place, kind } = computation;
    let place = place.clone().unwrap_or_else(|| format!("`{program}`"));
    let (time, at_s) = (approximate(*cpu_time), at.as_secs_f64());
    let declare = "log a line before it, and declare it in `system.computation`";
    let mut when = format!("at {at_s:.3} s");
    let advice = match kind {
        ComputationKind::Endless => return format!("{service} was looping in {place} {when}"),
        ComputationKind::AfterLine { line, time } => {
            let pattern = shape(plain_text(line).trim());
            when = format!("after the log line `{pattern}`");
            let (after, takes) = (serde_json::Value::from(pattern), approximate(*time));
            format!(
                "add `computation: {{{service}: [{{after: {after}, takes: {takes}}}]}}` under `system`"
            )
        }
        ComputationKind::Startup(charged) => {
            let total = approximate(*cpu_time + *charged);
            format!("add `startup: {{{service}: {total}}}` under `system`, or {declare}")
        }
        ComputationKind::Request => format!(
            "if every request costs that much, set `cpu_per_request: {time}` in `system.use.{service}.run`; \
             otherwise {declare}"
        ),
        ComputationKind::Other => declare.to_owned(),
    };
    format!(
        "{service} computed for about {time} {when} (in {place}), but took no virtual time for it; {advice}"
    )
}

/// Formats a time with two significant digits.
fn approximate(time: Duration) -> String {
    let time_ms = (time.as_millis() as u64).max(1);
    let unit_ms = 10_u64.pow(time_ms.ilog10().saturating_sub(1));
    duration(Duration::from_millis((time_ms + unit_ms / 2) / unit_ms * unit_ms))
}

#[cfg(test)]
mod tests {
    use squall_scenario::units::Time;

    use super::*;

    #[test]
    fn note_has_the_place_and_a_declaration_that_matches_the_line() {
        let (line, time) = ("\u{1b}[1mjob\u{1b}[0m 17 starts", Duration::from_millis(2_970));
        let computation = LongComputation {
            program: "node".to_owned(),
            cpu_time: time,
            place: Some("`hash` of node".to_owned()),
            kind: ComputationKind::AfterLine { line: line.to_owned(), time },
        };
        assert_eq!(
            describe("worker", &computation, Duration::ZERO),
            "worker computed for about 3s after the log line `job * starts` (in `hash` of node), \
             but took no virtual time for it; \
             add `computation: {worker: [{after: \"job * starts\", takes: 3s}]}` under `system`"
        );
        let all = [DeclaredComputation { after: "job * starts".to_owned(), takes: Time(time) }];
        assert_eq!(declared_time(&all, line), time);
        assert_eq!(declared_time(&all, "job 17 ends"), Duration::ZERO);
    }
}
