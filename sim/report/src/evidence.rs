//! The evidence for a check that did not pass, as plain text: a property's first violation, where
//! values were lost, the operations involved and their dependency cycle. All returned text is free
//! of control characters.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_record::{Dependency, Invariant, Property, RequestRecord, RunRecord};

use crate::time::{clock, column, span};
use crate::{operation, values};
use squall_record::untrusted::one_line;

/// Number of lines of each part of the evidence in a verbose report.
pub(crate) const LINES_MAX: usize = 100;

/// Maximum length of a line, in characters.
pub(crate) const LINE_CHARS_MAX: usize = 400;

/// Maximum length of JSON details that are shown on one line.
const COMPACT_MAX: usize = 100;

/// Maximum length of an operation's label in a list.
const LABEL_MAX: usize = 160;

/// Returns the evidence for a check: its traced values, and at most `lines_max` lines of output, of operations
/// and of dependencies each.
pub(crate) fn lines(record: &RunRecord, check: &Invariant, lines_max: usize) -> Vec<String> {
    if check.passed == Some(true) {
        return Vec::new();
    }

    let mut lines = Vec::from_iter(check.evidence.iter().map(|it| one_line(it, LINE_CHARS_MAX)));
    if let Some(property) = &check.property {
        lines.extend(origin(property).into_iter().chain(output(property, lines_max)));
    }
    lines.extend(values::distinct(record, check).into_iter().flat_map(values::lines));
    lines.extend(operations(record, check, lines_max));
    lines
}

/// Returns the [`details`] of a property with a prefix, which keeps program output from imitating the report
/// or a CI workflow command.
pub(crate) fn output(property: &Property, lines_max: usize) -> Vec<String> {
    details(property, lines_max).iter().map(|line| format!("│ {line}")).collect()
}

/// Returns the operations of a violation, and the dependencies between them.
pub(crate) fn operations(record: &RunRecord, check: &Invariant, lines_max: usize) -> Vec<String> {
    let operations = involved(record, check);
    let shown = operations.iter().take(lines_max).map(|(index, one)| {
        let source = if one.is_reported() {
            operation::process(one)
        } else {
            record.origin.describe_request(one).to_owned()
        };
        (name(check, *index), source, *one)
    });
    let shown = Vec::from_iter(shown);
    let name_width = shown.iter().map(|(name, ..)| name.len()).max().unwrap_or(0);
    let source_width = shown.iter().map(|(_, it, _)| it.chars().count()).max().unwrap_or(0);

    let mut lines = Vec::from_iter(shown.into_iter().map(|(name, source, one)| {
        format!("{name:name_width$}  {source:source_width$}  {}  {}", interval(one), label(one))
    }));
    lines.extend(omitted(operations.len(), lines_max, "operations"));
    lines.extend(check.cycle.iter().take(lines_max).map(|edge| dependency(check, edge)));
    lines.extend(omitted(check.cycle.len(), lines_max, "dependencies"));
    lines
}

/// Returns the time, container and source location of a property's example:
/// `at 12.345 s in api, app.py:31`.
pub(crate) fn origin(property: &Property) -> Option<String> {
    let example = property.example.as_ref();
    let example = example.map(|one| format!("at {} in {}", clock(one.at_us), one.container));
    let text = match (example, &property.location) {
        (Some(example), Some(location)) => format!("{example}, {location}"),
        (Some(example), None) => example,
        (None, location) => format!("declared in {}", location.as_ref()?),
    };
    Some(one_line(&text, LINE_CHARS_MAX))
}

/// Returns the details of a property's example: the last lines of a text, or the first lines of
/// any other JSON value.
pub(crate) fn details(property: &Property, lines_max: usize) -> Vec<String> {
    let Some(example) = property.example.as_ref().filter(|_| lines_max > 0) else {
        return Vec::new();
    };
    let clean = |line: &str| one_line(&line.replace('\t', "    "), LINE_CHARS_MAX);
    match &example.details {
        Value::Null => Vec::new(),
        Value::Object(fields) if fields.is_empty() => Vec::new(),
        Value::String(text) => {
            let all: Vec<&str> = text.trim_end().lines().collect();
            let skipped = all.len().saturating_sub(lines_max);
            let note = (skipped > 0).then(|| format!("… {skipped} earlier lines"));
            note.into_iter().chain(all[skipped..].iter().map(|line| clean(line))).collect()
        }
        json => {
            let compact = json.to_string();
            let pretty = format!("{json:#}");
            let count = pretty.lines().count();
            if compact.len() <= COMPACT_MAX
                || (count > lines_max && compact.len() <= LINE_CHARS_MAX)
            {
                return vec![clean(&compact)];
            }
            let shown = pretty.lines().take(lines_max).map(clean);
            shown.chain(omitted(count, lines_max, "lines")).collect()
        }
    }
}

/// Returns the requests that a failed check involves, with their indices: the transactions of its
/// cycle in order, or else the blamed requests in send order.
///
/// A single HTTP request is omitted, because its trace is more informative than a list.
pub(crate) fn involved<'a>(
    record: &'a RunRecord,
    check: &Invariant,
) -> Vec<(usize, &'a RequestRecord)> {
    let mut indices = transactions(check);
    if indices.is_empty() {
        indices.clone_from(&check.blames);
        indices.sort_unstable();
        indices.dedup();
    }
    let all = indices.into_iter().filter_map(|index| Some((index, record.requests.get(index)?)));
    let all: Vec<_> = all.filter(|_| check.passed == Some(false)).collect();
    match all[..] {
        [(_, one)] if one.operation.is_none() => Vec::new(),
        _ => all,
    }
}

/// Returns the name of a request in a violation: `T1` for a transaction in the cycle, otherwise its
/// index, `[812]`.
pub(crate) fn name(check: &Invariant, index: usize) -> String {
    match transactions(check).iter().position(|one| *one == index) {
        Some(position) => format!("T{}", position + 1),
        None => format!("[{index}]"),
    }
}

/// Returns an operation's label, or the result of any other request.
pub(crate) fn label(request: &RequestRecord) -> String {
    match (&request.operation, request.value) {
        (Some(one), _) => {
            let node = one.node.as_ref().map(|node| format!(" on {node}"));
            let error = one.error.as_ref().map(|error| format!(" ({error})"));
            let context: String = node.into_iter().chain(error).collect();
            operation::label(one, LABEL_MAX) + &one_line(&context, LABEL_MAX)
        }
        (None, Some(value)) => format!("{} → {value}", request.outcome),
        (None, None) => request.outcome.to_string(),
    }
}

/// Returns the invocation time and duration of a request: `12.345 s +2.0 ms`.
pub(crate) fn interval(request: &RequestRecord) -> String {
    let from_us = operation::invoked_us(request);
    format!("{} +{:8}", column(from_us), span(request.ended_us() - from_us))
}

/// Formats an edge of the cycle: `T1 ─rw→ T2: read [1] of key 4, before 3 was appended`.
pub(crate) fn dependency(check: &Invariant, edge: &Dependency) -> String {
    let from = name(check, edge.from);
    let to = name(check, edge.to);
    one_line(&format!("{from} ─{}→ {to}: {}", edge.kind, edge.reason), LINE_CHARS_MAX)
}

/// Returns the transactions in a dependency cycle, as request indices in order of first appearance.
fn transactions(check: &Invariant) -> Vec<usize> {
    let mut seen = BTreeSet::new();
    let indices = check.cycle.iter().flat_map(|edge| [edge.from, edge.to]);
    indices.filter(|index| seen.insert(*index)).collect()
}

fn omitted(count: usize, shown: usize, noun: &str) -> Option<String> {
    (shown > 0 && count > shown).then(|| format!("… {} more {noun}", count - shown))
}
