//! The dashboard's data model: the state of a run at any given time.
//!
//! | module | contents |
//! |---|---|
//! | [`frame`] | the state at one time, as plain data |
//! | `pods` | pods and endpoints over time |
//! | `requests` | requests in completion order |
//!
//! A [`Watch`] indexes a record once. Any frame is then cheap to compute, so playback, seeking and
//! rewinding work the same way. Out of scope: widgets, colours, key handling and real time.

pub mod frame;
mod pods;
mod requests;

use squall_record::{FaultInterval, Name, Pod, RunRecord};

pub use frame::{PhaseAt, ResponseCounts, ServedRate, WatchFrame};
use pods::PodTimeline;
use requests::RequestTimeline;

/// Minimum time for which a frame shows a step without a duration, such as a kill or a signal.
const SHOWN_US: u64 = 3_000_000;

/// An index over a run's record for looking up its state at any time.
#[derive(Debug)]
pub struct Watch<'a> {
    record: &'a RunRecord,
    pods: PodTimeline<'a>,
    faults: Vec<FaultInterval<'a>>,
    requests: RequestTimeline<'a>,
}

impl<'a> Watch<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        let pods = PodTimeline::new(&record.changes);
        Self {
            record,
            faults: record.fault_intervals(),
            requests: RequestTimeline::new(&record.requests),
            pods,
        }
    }

    /// Returns the end of the run, in microseconds since its start.
    pub fn end_us(&self) -> u64 {
        let phases = self.record.summary.phases.last();
        let phases = phases.map_or(0, |phase| phase.to_ms);
        self.record.summary.virtual_ms.max(phases) * 1000
    }

    /// Returns the start of each phase, in microseconds since the start of the run.
    pub fn phases_us(&self) -> impl DoubleEndedIterator<Item = u64> {
        let phases = self.record.summary.phases.iter();
        phases.map(|phase| phase.from_ms * 1000)
    }

    /// Returns all faults, ordered by start time.
    pub fn faults(&self) -> &[FaultInterval<'a>] {
        &self.faults
    }

    /// Returns every pod or container of the run, sorted by name, with its states as `(from_us,
    /// to_us, state)`.
    pub fn lanes(&self) -> impl Iterator<Item = (&'a Name, Vec<(u64, u64, &'a Pod)>)> {
        let end_us = self.end_us();
        self.pods.lanes(end_us)
    }

    pub fn at(&self, at_us: u64) -> WatchFrame<'a> {
        let at_us = at_us.min(self.end_us());
        let (record, requests) = (self.record, &self.requests);
        let timed_events = &record.events;
        let lines = &record.log.lines;
        let pods = self.pods.at(at_us);
        let is_there = |name: &Name| {
            let mut pods = pods.iter();
            pods.any(|pod| pod.name == *name || pod.workload == *name)
        };
        let faults = self.faults.iter().filter(|fault| {
            let is_recent = (fault.from_us..fault.from_us + SHOWN_US).contains(&at_us);
            fault.overlaps(at_us, at_us) || (is_recent && fault.event.begins.is_none())
        });
        WatchFrame {
            at_us,
            end_us: self.end_us(),
            clock_s: (record.epoch_us + at_us) / 1_000_000,
            summary: &record.summary,
            phase: self.phase(at_us),
            endpoints: self.pods.endpoints_at(at_us),
            backends: requests.served(&requests.backends, at_us, is_there),
            databases: requests.served(&requests.databases, at_us, is_there),
            responses: requests.responses(at_us),
            waiting: requests.waiting(at_us),
            faults: faults.cloned().collect(),
            events: &timed_events[..timed_events.partition_point(|one| one.at_us <= at_us)],
            lines: &lines[..lines.partition_point(|line| line.at_us <= at_us)],
            pods,
        }
    }

    fn phase(&self, at_us: u64) -> Option<PhaseAt<'a>> {
        let phases = &self.record.summary.phases;
        let number = phases.partition_point(|phase| phase.from_ms * 1000 <= at_us);
        let phase = phases.get(number.checked_sub(1)?)?;
        Some(PhaseAt { phase, number, total: phases.len() })
    }
}
