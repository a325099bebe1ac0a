//! Explains a failed check that the trace of one request does not explain: a command, a property,
//! a crash or the anomalies of a history.

use serde::Serialize;
use squall_record::{
    ActivityExcerpt, Invariant, RequestRecord, RunRecord, Signature, TimedEvent, ValueCause,
    ValueTrace,
};

use crate::changes::Changes;
use crate::evidence::LINE_CHARS_MAX;
use crate::explanation::{Explanation, Size, timeline};
use crate::{activity, headline, request_trace, values};

/// Number of faults for which the activity of their targets is shown.
const ACTIVITY_FAULTS_MAX: usize = 3;

/// Maximum number of changes before a traced request.
const CHANGES_MAX: usize = 16;

/// Returns what changed between a request and the previous success of its client, in time order.
pub fn changes_before(record: &RunRecord, request: usize) -> Vec<String> {
    let RequestRecord { client, sent_us, .. } = &record.requests[request];
    let success =
        record.requests[..request].iter().rfind(|it| it.client == *client && !it.has_failed());
    let from_us = success.map_or(0, |it| it.sent_us.min(*sent_us));

    let to_us = record.requests[request].ended_us();
    timeline(Changes::new(record, from_us..to_us, to_us).select(CHANGES_MAX, LINE_CHARS_MAX))
}

/// A failed check, its evidence, and what changed before it.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub struct FailureExplanation<'a> {
    #[serde(skip)]
    record: &'a RunRecord,
    check: &'a Invariant,
    signature: Signature,
    title: String,
    /// The evidence and the changes, as text.
    lines: Vec<String>,
    /// The faults since the last correct operation, those closest to the violation first.
    earlier_faults: Vec<&'a TimedEvent>,
    /// One trace for each distinct cause of a lost or duplicated value.
    pub value_traces: Vec<&'a ValueTrace>,
}

impl<'a> FailureExplanation<'a> {
    /// Returns the check that has this failure, or `None` if the trace of a request explains it.
    pub fn check(record: &'a RunRecord, failure: &Signature) -> Option<&'a Invariant> {
        let check = failure.invariant(&record.summary);
        check.filter(|it| {
            it.property.is_some()
                || !it.anomalies.is_empty()
                || !it.evidence.is_empty()
                || it.blames.is_empty()
        })
    }

    /// Returns `None` if [`Self::check`] does.
    pub fn new(record: &'a RunRecord, failure: &Signature) -> Option<Self> {
        let check = Self::check(record, failure)?;
        let explanation = Explanation::new(record, failure, Size::FULL);
        let faults = explanation.changes.iter().flat_map(|it| it.faults());
        let mut value_traces = values::distinct(record, check);
        value_traces.retain(|it| it.cause != ValueCause::Untraceable);

        Some(Self {
            record,
            check,
            signature: failure.clone(),
            lines: explanation.lines(),
            earlier_faults: faults.flat_map(|fault| fault.events()).collect(),
            title: explanation.title,
            value_traces,
        })
    }

    /// Returns the request to trace in addition, if there is a related one and no traced value.
    pub fn request(&self) -> Option<usize> {
        request_trace::check_request(self.record, self.check)
            .filter(|_| self.value_traces.is_empty())
    }

    /// Returns what the targets of the closest faults were doing.
    pub fn activity(&self) -> Vec<ActivityExcerpt> {
        let closest = self.earlier_faults.iter().take(ACTIVITY_FAULTS_MAX);
        activity::during_faults(self.record, &Vec::from_iter(closest.map(|fault| fault.at_us)))
    }

    pub fn text(&self) -> String {
        let violation = headline::describe_violation(self.check);
        let mut text = format!("{violation}\n");
        if self.title != violation {
            text += &format!("\n{}\n", self.title);
        }
        text.extend(self.lines.iter().map(|line| format!("  {line}\n")));

        for value in &self.value_traces {
            text += &format!("\nThe path of one value: {}", request_trace::text(&value.trace));
        }
        if self.request().is_some_and(|index| !self.check.blames.contains(&index)) {
            text += "\nThe failed request that is closest in time, and may be unrelated:\n";
        }
        text
    }
}
