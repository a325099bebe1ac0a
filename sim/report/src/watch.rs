//! The dashboard's data model: the state of a run at any given time.
//!
//! | module | contents |
//! |---|---|
//! | [`frame`] | the state at one time, as plain data |
//! | `pods` | pods and endpoints over time |
//! | `faults` | the period in which each fault is active |
//! | `requests` | requests in completion order |
//!
//! A [`Watch`] indexes a record once. Any frame is then cheap to compute, so playback, seeking and
//! rewinding work the same way. Out of scope: widgets, colours, key handling and real time.

mod faults;
pub mod frame;
mod pods;
mod requests;

use squall_record::{Name, Pod, RunRecord};

pub use faults::FaultPeriod;
pub use frame::{PhaseAt, ResponseCounts, ServedRate, WatchFrame};
use pods::PodTimeline;
use requests::RequestTimeline;

/// An index over a run's record for looking up its state at any time.
#[derive(Debug)]
pub struct Watch<'a> {
    record: &'a RunRecord,
    pods: PodTimeline<'a>,
    faults: Vec<FaultPeriod<'a>>,
    requests: RequestTimeline<'a>,
}

/// A period in which a host was down. `to_us` is `u64::MAX` if the host never recovered.
#[derive(Debug)]
pub struct Downtime<'a> {
    pub host: &'a Name,
    pub from_us: u64,
    pub to_us: u64,
}

impl<'a> Watch<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        let pods = PodTimeline::new(&record.changes);
        Self {
            record,
            faults: faults::periods(&record.events, &pods),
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
    pub fn faults(&self) -> &[FaultPeriod<'a>] {
        &self.faults
    }

    /// Returns the periods in which a fault had stopped a whole host.
    pub fn downtimes(&self) -> Vec<Downtime<'a>> {
        let timed_events = self.record.events.iter();
        let stops = timed_events.filter(|one| one.is_fault() && one.event.stops_processes());
        let absences = stops.map(|fault| {
            let targets = [&fault.host].into_iter().chain(&fault.targets);
            let back = targets.map(|name| self.pods.recovery_time(name, fault.at_us));
            let back: Option<Vec<u64>> = back.collect();
            let to_us = back.and_then(|all| all.into_iter().max()).unwrap_or(u64::MAX);
            Downtime { host: &fault.host, from_us: fault.at_us, to_us }
        });
        absences.collect()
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
        let faults = self.faults.iter().filter(|fault| fault.is_active_at(at_us));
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
