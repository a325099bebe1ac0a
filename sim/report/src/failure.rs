//! Explains a failed check that the trace of one request does not explain: a command, a property,
//! a crash or the anomalies of a history.

use serde::Serialize;
use squall_record::{
    ActivityExcerpt, FaultEffects, Invariant, RunRecord, Signature, TimedEvent, ValueTrace,
};

use crate::evidence::{self, LINE_CHARS_MAX};
use crate::time::column;
use crate::{activity, headline, leaders, request_trace, values};
use squall_record::untrusted::one_line;

/// Maximum number of lines of each part of the evidence.
const LINES_MAX: usize = 12;

/// Maximum number of faults in the text.
const FAULTS_MAX: usize = 5;

/// Number of earlier faults for which the activity of their targets is shown.
const ACTIVITY_FAULTS_MAX: usize = 3;

/// A failed check and its possible causes.
#[derive(Debug, Serialize)]
pub struct FailureExplanation<'a> {
    #[serde(skip)]
    record: &'a RunRecord,
    check: &'a Invariant,
    signature: Signature,
    /// The faults before the violation that can have influenced it, in time order.
    earlier_faults: Vec<&'a TimedEvent>,
    /// One trace for each distinct cause of a lost or duplicated value.
    pub value_traces: Vec<&'a ValueTrace>,
}

impl<'a> FailureExplanation<'a> {
    /// Returns `None` if the trace of a request explains the failure.
    pub fn new(record: &'a RunRecord, failure: &Signature) -> Option<Self> {
        let is_about_request = |one: &Invariant| {
            one.property.is_none() && one.anomalies.is_empty() && !one.blames.is_empty()
        };
        let check = failure.invariant(&record.summary).filter(|one| !is_about_request(one))?;
        let (effects, at_us) = (FaultEffects::new(record), record.violation_us(check));
        let example = check.property.as_ref().and_then(|property| property.example.as_ref());
        let service = example.map(|example| effects.pods.service(example.container.as_str()));
        let earlier = effects.faults.iter().filter(|fault| {
            fault.from_us <= at_us && service.is_none_or(|it| effects.influences(fault, it))
        });
        let earlier_faults = earlier.flat_map(|fault| fault.events()).collect();
        let value_traces = values::distinct(record, check);
        Some(Self { record, check, signature: failure.clone(), earlier_faults, value_traces })
    }

    /// Returns the request to trace in addition, if there is a related one and no traced value.
    pub fn request(&self) -> Option<usize> {
        request_trace::check_request(self.record, self.check)
            .filter(|_| self.value_traces.is_empty())
    }

    /// Returns what the targets were doing at the faults of the traced values, or else at the last
    /// earlier faults.
    pub fn activity(&self) -> Vec<ActivityExcerpt> {
        let faults = self.value_traces.iter().flat_map(|value| &value.trace.faults);
        let mut starts_us = Vec::from_iter(faults.map(|fault| fault.from_us));
        if starts_us.is_empty() {
            let last = self.earlier_faults.iter().rev().take(ACTIVITY_FAULTS_MAX);
            starts_us.extend(last.map(|fault| fault.at_us));
        }
        activity::during_faults(self.record, &starts_us)
    }

    pub fn text(&self) -> String {
        let Self { record, check, earlier_faults, value_traces, .. } = self;
        let mut lines = vec![headline::describe_violation(check)];
        let leaders = leaders::around_anomaly(record, check);
        let leaders = (!leaders.is_empty()).then(|| {
            format!(
                "\nLeaders and faults around the conflicting operations:\n  {}\n",
                leaders.join("\n  ")
            )
        });
        if value_traces.iter().any(|value| !value.trace.faults.is_empty()) {
            let traces = value_traces.iter().map(|value| request_trace::text(&value.trace));
            let traces = Vec::from_iter(traces).join("\n");
            return format!("{}\n\n{traces}{}", lines[0], leaders.unwrap_or_default());
        }
        if !headline::includes_detail(check) {
            lines.push(format!("  {}", one_line(&check.detail, LINE_CHARS_MAX)));
        }
        let evidence = evidence::lines(record, check, LINES_MAX);
        lines.extend(evidence.iter().map(|line| format!("  {line}")));
        if let Some(leaders) = leaders {
            return format!("{}\n{leaders}", lines.join("\n"));
        }
        let skipped = earlier_faults.len().saturating_sub(FAULTS_MAX);
        lines.push(match (earlier_faults.len(), skipped) {
            (0, _) => "\nNo earlier fault can have influenced it.".to_owned(),
            (_, 0) => "\nEarlier faults that can have influenced it:".to_owned(),
            (count, _) => format!("\nThe last of {count} faults that can have influenced it:"),
        });
        for TimedEvent { at_us, host, event, .. } in &earlier_faults[skipped..] {
            let fault = one_line(&format!("{host}: {event}"), LINE_CHARS_MAX);
            lines.push(format!("  {}  {fault}", column(*at_us)));
        }
        if self.request().is_some_and(|index| !check.blames.contains(&index)) {
            lines
                .push("\nThe failed request that is closest in time, and may be unrelated:".into());
        }
        lines.join("\n") + "\n"
    }
}
