//! Explains a failed check that the trace of one request does not explain: a command, a property,
//! a crash or the anomalies of a history.

use serde::Serialize;
use squall_record::{FaultEffects, Invariant, RunRecord, TimedEvent, ValueTrace, Verdict};

use crate::evidence::{self, LINE_CHARS_MAX};
use crate::time::clock;
use crate::untrusted::one_line;
use crate::{headline, request_trace, values};

/// Maximum number of lines of each part of the evidence.
const LINES_MAX: usize = 12;

/// Maximum number of faults in the text.
const FAULTS_MAX: usize = 5;

/// A failed check and its possible causes.
#[derive(Debug, Serialize)]
pub struct FailureExplanation<'a> {
    #[serde(skip)]
    record: &'a RunRecord,
    check: &'a Invariant,
    /// The faults before the violation that can have influenced it, in time order.
    earlier_faults: Vec<&'a TimedEvent>,
    /// One trace for each distinct cause of a lost or duplicated value.
    pub value_traces: Vec<&'a ValueTrace>,
}

impl<'a> FailureExplanation<'a> {
    /// Explains the first such check, if one failed. Lost and duplicated values take precedence.
    pub fn new(record: &'a RunRecord) -> Option<Self> {
        let failed = record.summary.invariants.iter().filter(|one| {
            let is_about_request =
                one.property.is_none() && one.anomalies.is_empty() && !one.blames.is_empty();
            one.passed == Some(false) && !is_about_request
        });
        let check = failed.min_by_key(|one| values::distinct(record, one).is_empty());
        let check = check.filter(|_| record.summary.verdict == Verdict::Failed)?;
        let example = check.property.as_ref().and_then(|property| property.example.as_ref());
        let blamed = check.blames.iter().filter_map(|index| record.requests.get(*index));
        let at_us = example.map(|one| one.at_us).or_else(|| blamed.map(|one| one.ended_us()).max());
        let FaultEffects { faults, pods, .. } = FaultEffects::new(record);
        let earlier = faults.iter().filter(|fault| at_us.is_none_or(|us| fault.from_us <= us));
        let earlier = earlier.flat_map(|fault| fault.events()).filter(|fault| {
            example.filter(|_| !fault.targets.is_empty()).is_none_or(|example| {
                let influenced = record.influenced(&pods, &fault.targets, fault.at_us);
                influenced.contains(pods.service(example.container.as_str()))
            })
        });
        let (earlier_faults, value_traces) = (earlier.collect(), values::distinct(record, check));
        Some(Self { record, check, earlier_faults, value_traces })
    }

    pub fn text(&self) -> String {
        let Self { record, check, earlier_faults, value_traces } = self;
        let mut lines = vec![headline::describe_violation(check)];
        if !value_traces.is_empty() {
            let traces = value_traces.iter().map(|value| request_trace::text(&value.trace));
            return format!("{}\n\n{}", lines[0], Vec::from_iter(traces).join("\n"));
        }
        if !headline::includes_detail(check) {
            lines.push(format!("  {}", one_line(&check.detail, LINE_CHARS_MAX)));
        }
        let evidence = evidence::lines(record, check, LINES_MAX);
        lines.extend(evidence.iter().map(|line| format!("  {line}")));
        let skipped = earlier_faults.len().saturating_sub(FAULTS_MAX);
        lines.push(match (earlier_faults.len(), skipped) {
            (0, _) => "\nNo earlier fault can have influenced it.".to_owned(),
            (_, 0) => "\nEarlier faults that can have influenced it:".to_owned(),
            (count, _) => format!("\nThe last of {count} faults that can have influenced it:"),
        });
        for TimedEvent { at_us, host, event, .. } in &earlier_faults[skipped..] {
            let fault = one_line(&format!("{host}: {event}"), LINE_CHARS_MAX);
            lines.push(format!("  {}  {fault}", clock(*at_us)));
        }
        lines.join("\n") + "\n"
    }
}
