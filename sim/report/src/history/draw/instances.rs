//! Parses the reads and writes that instances of the counter service log.
//!
//! A line is `{"counter":1,"op":"read","value":12}` or `{"counter":1,"op":"wrote","value":13}`;
//! other keys are ignored. An instance logs it after the store has responded, and the record
//! supplies the host and time. A write of 13 and the same instance's latest unmatched read of 12
//! form one bar.
//!
//! Out of scope: the order in the store, where two writes may have been applied the other way
//! round.

use std::collections::BTreeMap;

use serde::Deserialize;
use squall_record::Log;

use super::{BarEnd, HistoryBar};

/// A counter read or write that a service instance logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InstanceStep {
    /// Time of the log line, in microseconds since the start of the run.
    pub(super) at_us: u64,
    pub(super) host: String,
    pub(super) is_write: bool,
    pub(super) value: i64,
    /// For a write: the previously written value and the host that wrote it.
    pub(super) previous: Option<(i64, String)>,
}

impl InstanceStep {
    /// Returns true if the value written is not greater than the previous value, which means that
    /// an increment was lost.
    pub(super) fn loses_increment(&self) -> bool {
        let previous = self.previous.as_ref();
        previous.is_some_and(|(value, _)| *value >= self.value)
    }
}

#[derive(Deserialize)]
struct Line {
    counter: u32,
    op: Op,
    value: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Op {
    Read,
    Wrote,
}

/// Returns all logged reads and writes, in log order.
pub(super) fn steps(log: &Log) -> Vec<InstanceStep> {
    let mut last = None;
    let lines = log.lines.iter();
    let steps = lines.filter_map(|line| {
        let is_candidate = line.text.contains("\"counter\"");
        let output: Line = is_candidate.then(|| serde_json::from_str(&line.text).ok())??;
        if output.counter != 1 {
            return None;
        }
        let is_write = output.op == Op::Wrote;
        let host = line.host.to_string();
        let previous = if is_write { last.replace((output.value, host.clone())) } else { None };
        Some(InstanceStep { at_us: line.at_us, host, is_write, value: output.value, previous })
    });
    steps.collect()
}

/// Returns the diagram bars of each service instance. Highlights each write that lost an increment,
/// and the write that it overwrote.
pub(super) fn bars(steps: &[InstanceStep]) -> BTreeMap<&str, Vec<HistoryBar>> {
    let mut lanes: BTreeMap<&str, Vec<HistoryBar>> = BTreeMap::new();
    // Lane indices of the reads not yet matched with a write, by instance and value.
    let mut reads: BTreeMap<(&str, i64), Vec<usize>> = BTreeMap::new();
    let mut last_write = None;
    for step in steps {
        let host = step.host.as_str();
        let lane = lanes.entry(host).or_default();
        let read =
            if step.is_write { reads.get_mut(&(host, step.value.saturating_sub(1))) } else { None };
        let index = match read.and_then(Vec::pop) {
            Some(index) => {
                let bar = &mut lane[index];
                bar.to_us = step.at_us;
                bar.end = BarEnd::Known;
                bar.label = format!("{}→{}", step.value.saturating_sub(1), step.value);
                index
            }
            None => {
                lane.push(unmatched_bar(step));
                lane.len() - 1
            }
        };
        if !step.is_write {
            reads.entry((host, step.value)).or_default().push(index);
            continue;
        }
        lane[index].is_marked = step.loses_increment();
        let before = last_write.replace((host, index));
        if let Some((host, index)) = before.filter(|_| step.loses_increment())
            && let Some(lane) = lanes.get_mut(host)
        {
            lane[index].is_marked = true;
        }
    }
    lanes
}

/// Returns a zero-length diagram bar for a read or write that is not part of a read-write pair.
fn unmatched_bar(step: &InstanceStep) -> HistoryBar {
    let word = if step.is_write { "wrote" } else { "read" };
    HistoryBar {
        from_us: step.at_us,
        to_us: step.at_us,
        end: BarEnd::Instant,
        label: format!("{word} {}", step.value),
        is_marked: false,
    }
}
