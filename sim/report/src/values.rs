//! Selects the traces of lost and duplicated values that reports show.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use squall_record::untrusted::one_line;
use squall_record::{Invariant, RunRecord, ValueCause, ValueTrace};

use crate::evidence::LINE_CHARS_MAX;
use crate::explanation::timeline;

/// Returns one trace for each distinct cause of a check's anomalies, the most frequent first.
pub(crate) fn distinct<'a>(record: &'a RunRecord, check: &Invariant) -> Vec<&'a ValueTrace> {
    let all = Vec::from_iter(record.value_traces.iter().filter(|value| {
        let mut anomalies = check.anomalies.iter().filter(|it| it.kind == value.kind);
        anomalies.any(|it| it.writes.is_empty() || it.writes.contains(&value.write))
    }));

    let mut causes = BTreeSet::new();
    let mut firsts = Vec::from_iter(all.iter().copied().filter(|it| causes.insert(&it.cause)));
    firsts.sort_by_key(|ValueTrace { cause, .. }| {
        let count = all.iter().filter(|it| it.cause == *cause).count();
        (*cause == ValueCause::Untraceable, Reverse(count), !cause.is_specific())
    });
    firsts
}

/// Returns the cause, followed by the indented evidence.
pub(crate) fn lines(value: &ValueTrace) -> Vec<String> {
    if value.cause == ValueCause::Untraceable {
        // The note includes the cause.
        return value.notes.iter().map(|note| one_line(note, LINE_CHARS_MAX)).collect();
    }

    let evidence = timeline(value.evidence.clone()).into_iter().chain(value.notes.clone());
    let evidence = evidence.map(|line| format!("  {}", one_line(&line, LINE_CHARS_MAX)));
    [one_line(&value.cause.to_string(), LINE_CHARS_MAX)].into_iter().chain(evidence).collect()
}
