//! Selects the operations to which an anomalous write is compared.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_record::{Anomaly, AnomalyKind, Event, Operation, Outcome, RequestRecord, RunRecord};

use super::needle::plain;

/// Maximum number of concurrent writes that are traced.
const CONCURRENT_MAX: usize = 6;

/// Operations are indices into the record's `requests`.
pub(super) struct RelatedOperations {
    pub(super) kind: AnomalyKind,
    pub(super) write: usize,
    /// The previous and the next write without the anomaly.
    pub(super) earlier: Option<usize>,
    later: Option<usize>,
    /// The acknowledged writes that overlap the anomalous one.
    pub(super) concurrent: Vec<usize>,
    /// The first read that has a later value, after the last one that has this value. Otherwise the last read.
    pub(super) wrong_read: Option<usize>,
    /// The last read, if a client sent it. A program that reports a read may have the store itself.
    pub(super) last_read: Option<usize>,
}

impl RelatedOperations {
    pub(super) fn new(record: &RunRecord, anomaly: &Anomaly, index: usize) -> Option<Self> {
        let write = record.requests.get(index)?.operation.as_deref()?;
        let all = record.requests.iter().enumerate();
        let all = all.filter_map(|(index, request)| Some((index, request.operation.as_deref()?)));
        let (mut writes, reads): (Vec<_>, Vec<_>) = all
            .filter(|(other, one)| {
                *other != index && one.outcome == Outcome::Ok && one.key == write.key
            })
            .partition(|(_, one)| one.f == write.f);

        let is_later = |one: &Operation| Some(one.invoke_index) > write.complete_index;
        let is_earlier = |one: &Operation| one.complete_index < Some(write.invoke_index);
        let concurrent = writes.iter().filter(|(_, one)| !is_later(one) && !is_earlier(one));
        let concurrent = concurrent.map(|(index, _)| *index).take(CONCURRENT_MAX).collect();

        let value = plain(write.argument());
        let later = writes.iter().filter(|(_, one)| is_later(one));
        let later = BTreeSet::from_iter(later.map(|(_, one)| plain(one.argument())));
        let lacking = reads.rsplit(|(_, read)| values(read).any(|it| it == value)).next()?;
        let mut lacking = lacking.iter().filter(|(_, read)| is_later(read));
        let first = lacking.clone().find(|(_, read)| values(read).any(|it| later.contains(&it)));
        let last_read = lacking
            .next_back()
            .map(|(index, _)| *index)
            .filter(|_| anomaly.kind == AnomalyKind::Lost);

        writes.retain(|(other, _)| !anomaly.writes.contains(other));
        if anomaly.kind == AnomalyKind::Unfinished {
            // The checker has ignored later writes, and those of other clients.
            let end = record.events.iter().find(|it| it.event == Event::ScenarioEnded);
            writes.retain(|(other, one)| {
                end.is_none_or(|end| record.requests[*other].ended_us() <= end.at_us)
                    && one.source == write.source
            });
        } else {
            let (lists, singles): (Vec<_>, Vec<_>) =
                reads.iter().map(|(_, read)| *read).partition(|read| read.output.is_array());
            let last_lists = BTreeMap::from_iter(lists.into_iter().map(|it| (&it.source, it)));
            let read =
                BTreeSet::from_iter(last_lists.into_values().chain(singles).flat_map(values));
            writes.retain(|(_, one)| read.contains(&plain(one.argument())));
        }

        Some(Self {
            kind: anomaly.kind,
            write: index,
            earlier: writes.iter().rfind(|(_, one)| is_earlier(one)).map(|(index, _)| *index),
            later: writes.iter().find(|(_, one)| is_later(one)).map(|(index, _)| *index),
            concurrent,
            wrong_read: last_read.map(|last| first.map_or(last, |(index, _)| *index)),
            last_read: last_read.filter(|index| !record.requests[*index].is_reported()),
        })
    }

    /// Returns a write without the anomaly. Its trail shows which hops are visible, and where a value
    /// normally goes.
    pub(super) fn control(&self) -> Option<usize> {
        self.later.or(self.earlier)
    }

    pub(super) fn writes(&self) -> impl Iterator<Item = usize> {
        let others = self.earlier.into_iter().chain(self.later).chain(self.concurrent.clone());
        others.chain([self.write])
    }

    /// Returns the period from the last correct write to the wrong read, or else to the end of the run.
    pub(super) fn period_us(&self, record: &RunRecord) -> Range<u64> {
        let end = self.wrong_read.map(|index| record.requests[index].ended_us());
        let sent_us = record.requests[self.earlier.unwrap_or(self.write)].sent_us;
        sent_us..end.or(record.ended_us).unwrap_or(u64::MAX)
    }
}

/// Returns true if a write like `write`, to any key, was acknowledged before `at_us`, and read after it.
pub(super) fn has_surviving_write(
    requests: &[RequestRecord],
    write: &Operation,
    at_us: u64,
) -> bool {
    let mut written = BTreeSet::new();
    let mut reads = Vec::new();
    for request in requests {
        let operation = request.operation.as_deref().filter(|it| it.outcome == Outcome::Ok);
        let Some(operation) = operation else { continue };
        if request.ended_us() < at_us
            && (&operation.source, &operation.f) == (&write.source, &write.f)
        {
            written.insert((plain(&operation.key), plain(operation.argument())));
        } else if operation.invoked_us > at_us {
            reads.push(operation);
        }
    }

    reads.iter().any(|read| values(read).any(|it| written.contains(&(plain(&read.key), it))))
}

/// Returns the values that a read has returned.
fn values(read: &Operation) -> impl Iterator<Item = String> {
    read.output
        .as_array()
        .map_or(std::slice::from_ref(&read.output), Vec::as_slice)
        .iter()
        .map(plain)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use squall_record::HttpResult;

    use super::*;

    fn request(at_us: u64, key: &str, input: Value, output: Value) -> RequestRecord {
        let operation = json!({
            "source": "load", "process": "p", "f": "f", "key": key, "input": input, "output": output,
            "outcome": "ok", "invoked_us": at_us, "invoke_index": at_us,
        });
        RequestRecord {
            operation: Some(serde_json::from_value(operation).unwrap()),
            ..RequestRecord::new("load".into(), at_us, 1, HttpResult::Status(200))
        }
    }

    #[test]
    fn write_survives_if_a_later_read_of_its_key_has_it() {
        let survives = |read_us, key, output| {
            let write = |key, value| request(1, key, json!(value), Value::Null);
            let read = request(read_us, key, Value::Null, output);
            let all = [write("a", 1), write("b", 2), read];
            has_surviving_write(&all, all[0].operation.as_ref().unwrap(), 10)
        };

        assert!(survives(20, "b", json!([2])) && survives(20, "a", json!(1)));
        assert!(!survives(20, "a", json!([2])) && !survives(5, "b", json!([2])));
    }
}
