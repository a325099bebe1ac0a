//! Selects the writes to which an anomalous write is compared.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{Anomaly, AnomalyKind, Event, Operation, Outcome, RunRecord};

use super::needle::plain;

/// Maximum number of concurrent writes that are traced.
const CONCURRENT_MAX: usize = 6;

/// Writes are indices into the record's `requests`.
pub(super) struct RelatedWrites {
    /// A similar write without the anomaly: the next one, or else the previous one. Its trail shows
    /// which hops are visible, and where a value normally goes.
    pub(super) control: Option<usize>,
    /// The acknowledged writes that overlap the anomalous one.
    pub(super) concurrent: Vec<usize>,
    /// Whether the system has stopped processing writes: all later ones have the anomaly too, including
    /// some that follow the last fault.
    pub(super) has_stopped: bool,
}

impl RelatedWrites {
    pub(super) fn new(
        record: &RunRecord,
        anomaly: &Anomaly,
        index: usize,
        write: &Operation,
    ) -> Self {
        let all = record.requests.iter().enumerate();
        let all = all.filter_map(|(index, request)| Some((index, request.operation.as_deref()?)));
        let (mut writes, reads): (Vec<_>, Vec<_>) = all
            .filter(|(other, one)| {
                *other != index && one.outcome == Outcome::Ok && one.key == write.key
            })
            .partition(|(_, one)| one.f == write.f);
        let concurrent = writes.iter().filter(|(_, one)| {
            Some(one.invoke_index) < write.complete_index
                && Some(write.invoke_index) < one.complete_index
        });
        let concurrent = concurrent.map(|(index, _)| *index).take(CONCURRENT_MAX).collect();
        if anomaly.kind == AnomalyKind::Unfinished {
            // The checker has ignored later writes, and those of other clients.
            let end = record.events.iter().find(|it| it.event == Event::ScenarioEnded);
            writes.retain(|(other, one)| {
                let is_checked =
                    end.is_none_or(|end| record.requests[*other].ended_us() <= end.at_us);
                is_checked && one.source == write.source && !anomaly.writes.contains(other)
            });
        } else {
            let lists =
                reads.iter().filter_map(|(_, it)| Some((&it.source, it.output.as_array()?)));
            let last_lists = BTreeMap::from_iter(lists).into_values().flatten();
            let singles =
                reads.iter().map(|(_, read)| &read.output).filter(|output| !output.is_array());
            let read = BTreeSet::from_iter(last_lists.chain(singles).map(plain));
            writes.retain(|(_, one)| read.contains(&plain(one.argument())));
        }
        let (later, earlier): (Vec<_>, Vec<_>) =
            writes.into_iter().partition(|(_, one)| Some(one.invoke_index) > write.complete_index);
        let last_step_us =
            record.events.iter().rfind(|it| it.event.is_fault_or_heal()).map(|it| it.at_us);
        let last_write_us = anomaly.writes.last().map(|index| record.requests[*index].sent_us);
        Self {
            control: later.first().or(earlier.last()).map(|(index, _)| *index),
            concurrent,
            has_stopped: later.is_empty() && anomaly.count > 1 && last_write_us > last_step_us,
        }
    }
}
