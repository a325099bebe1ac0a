//! Selects the traces of lost and duplicated values that reports show.

use std::collections::BTreeSet;

use squall_record::{Invariant, RunRecord, ValueTrace};

use crate::evidence::LINE_CHARS_MAX;
use squall_record::untrusted::one_line;

/// Returns one trace for each distinct cause of a check's anomalies, first those with a fault. A host
/// that has stopped processing values is the only cause, because it explains all later ones.
pub(crate) fn distinct<'a>(record: &'a RunRecord, check: &Invariant) -> Vec<&'a ValueTrace> {
    let mut all = Vec::from_iter(record.value_traces.iter().filter(|value| {
        check.anomalies.iter().any(|it| it.kind == value.kind && it.writes.contains(&value.write))
    }));
    if let Some(stopped) =
        all.iter().filter(|it| it.stopped_host.is_some()).max_by_key(|it| it.write)
    {
        return vec![stopped];
    }
    all.sort_by_key(|it| (it.faults.is_empty(), it.trace.messages.is_empty()));
    let mut titles = BTreeSet::new();
    all.retain(|value| titles.insert(value.trace.why.lines().next()));
    all
}

/// Returns the cause, followed by the indented evidence.
pub(crate) fn lines(value: &ValueTrace) -> Vec<String> {
    let lines = value.trace.why.lines().enumerate();
    lines
        .map(|(index, line)| {
            if index == 0 { "" } else { "  " }.to_owned() + &one_line(line, LINE_CHARS_MAX)
        })
        .collect()
}
