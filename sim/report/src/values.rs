//! Selects the traces of lost and duplicated values that reports show.

use squall_record::{FaultInterval, Invariant, RunRecord, ValueTrace};

use crate::evidence::LINE_CHARS_MAX;
use crate::request_trace::describe_fault;
use squall_record::untrusted::one_line;

/// Returns one trace for each distinct cause of a check's anomalies, those with a fault first.
pub(crate) fn distinct<'a>(record: &'a RunRecord, check: &Invariant) -> Vec<&'a ValueTrace> {
    let mut all = Vec::from_iter(record.value_traces.iter().filter(|value| {
        check.anomalies.iter().any(|it| it.kind == value.kind && it.writes.contains(&value.write))
    }));
    all.sort_by_key(|value| (value.faults.is_empty(), value.kind, value.faults.clone()));
    all.dedup_by_key(|value| (value.kind, value.faults.clone()));
    all
}

/// Returns the first value that was lost or duplicated at a hop that this fault affected.
pub(crate) fn affected_by<'a>(
    record: &'a RunRecord,
    fault: &FaultInterval<'_>,
) -> Option<&'a ValueTrace> {
    record.value_traces.iter().find(|value| {
        let mut events = value.faults.iter().filter_map(|index| record.events.get(*index));
        events.any(|event| fault.events().any(|other| other == event))
    })
}

/// Returns the line that names the value and the hop: `"order7" was lost in worker`.
pub(crate) fn summary(value: &ValueTrace) -> String {
    one_line(value.trace.why.lines().next().unwrap_or_default(), LINE_CHARS_MAX)
}

/// Returns the summary, followed by the indented evidence and faults.
pub(crate) fn lines(value: &ValueTrace) -> Vec<String> {
    let trace = &value.trace;
    let faults =
        trace.faults.iter().map(|fault| format!("fault: {}", describe_fault(trace, fault)));
    let details = trace.why.lines().skip(1).map(str::to_owned).chain(faults);
    let details = details.map(|line| format!("  {}", one_line(&line, LINE_CHARS_MAX)));
    std::iter::once(summary(value)).chain(details).collect()
}
