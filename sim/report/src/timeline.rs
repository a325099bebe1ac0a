//! The duration of a run and the states of its pods, for the HTML report and the Perfetto trace.

use squall_record::{Name, Pod, RunRecord};

/// A pod's state during an interval, as `(from_us, to_us, state)`.
type PodInterval<'a> = (u64, u64, &'a Pod);

/// Returns the end of the run, in microseconds since its start.
pub(crate) fn end_us(record: &RunRecord) -> u64 {
    let phases_ms = record.summary.phases.last().map_or(0, |phase| phase.to_ms);
    record.summary.virtual_ms.max(phases_ms) * 1000
}

/// Returns every pod or container of the run, sorted by name, with its states.
pub(crate) fn lanes(record: &RunRecord) -> impl Iterator<Item = (&Name, Vec<PodInterval<'_>>)> {
    record.pod_histories().into_iter().map(move |(name, history)| {
        let ends = history.iter().skip(1).map(|(at_us, _)| *at_us);
        let states = history.iter().zip(ends.chain([end_us(record)]));
        let states = states.filter_map(|((from_us, pod), to_us)| Some((*from_us, to_us, (*pod)?)));
        (name, states.collect())
    })
}
