//! Describes what the faults of an experiment did. No verdict depends on it.
//!
//! | module | contents |
//! |---|---|
//! | `requests` | the effect on each kind of request |
//! | `independence` | whether a kind of request calls the targets |
//! | `calls` | calls that wait for minutes, and retries without a pause |
//! | `hosts` | which hosts a failed request reached |
//! | `recovery` | how long requests failed after the faults |

mod calls;
mod hosts;
mod independence;
mod recovery;
mod requests;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_record::{Experiment, FaultInterval, Name, Pods, RequestRecord, RunRecord};

use crate::verdict::{self, Rules};

pub use hosts::add_hosts;

/// The time of an event that has not occurred.
pub const NEVER: u64 = u64::MAX;

/// A call between two hosts. Times are microseconds since the start of the run, or [`NEVER`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallSpan {
    pub caller: Name,
    pub callee: Name,
    /// From the connect or the write of the caller, until it read a response, got an error or closed.
    pub open_us: Range<u64>,
    pub has_response: bool,
    /// From the first read of the callee, until it wrote or closed.
    pub served_us: Range<u64>,
    /// The first write of the callee after that read. Many servers close without one once their client has.
    pub answered_us: u64,
}

/// The part of a record that belongs to one experiment.
struct Observations<'a> {
    rules: &'a Rules,
    record: &'a RunRecord,
    ports: &'a BTreeMap<&'a str, u16>,
    pods: Pods<'a>,
    from_us: u64,
    requests: &'a [RequestRecord],
    faults: Vec<FaultInterval<'a>>,
    /// The services that the faults target. For a fault of links, those at one end.
    targets: BTreeSet<&'a str>,
    /// Those of the whole run, in the order in which they began.
    calls: &'a [CallSpan],
}

/// Describes an experiment that lasts from `from_us` to the end of the record. `calls` are those of the run,
/// ordered by their start, and empty if the platform cannot observe them. `ports` has the port of each client that uses only one.
pub fn measure(
    rules: &Rules,
    so_far: &RunRecord,
    ports: &BTreeMap<&str, u16>,
    calls: &[CallSpan],
    from_us: u64,
) -> Experiment {
    let pods = Pods::new(&so_far.changes);
    let mut faults = so_far.fault_intervals();
    faults.retain(|it| it.from_us >= from_us);
    let names = faults.iter().flat_map(FaultInterval::events).flat_map(|it| &it.targets);
    let targets =
        names.filter_map(|name| Some(pods.get(name.as_str())?.workload.as_str())).collect();

    let requests = &so_far.requests[so_far.requests.partition_point(|it| it.sent_us < from_us)..];
    let observed = Observations {
        rules,
        record: so_far,
        ports,
        pods,
        from_us,
        requests,
        faults,
        targets,
        calls,
    };

    Experiment {
        from_us,
        targets: observed.targets.iter().map(|it| (*it).to_owned()).collect(),
        request_effects: observed.request_effects(),
        call_effects: observed.call_effects(),
        exits: verdict::exits_since(rules, so_far, from_us),
        recovery_us: observed.recovery_us(),
        recovers_slowly: observed.recovers_slowly(),
        ..Experiment::default()
    }
}

impl Observations<'_> {
    /// Returns the period from the injection of a fault to its repair that includes `at_us`.
    fn fault_at(&self, at_us: u64) -> Option<Range<u64>> {
        let period = |it: &FaultInterval<'_>| it.from_us..it.restored_us.unwrap_or(it.end_us());
        self.faults.iter().map(period).find(|period| period.contains(&at_us))
    }

    /// Returns true for an error of a client. It does not count if a fault has reset the client's own connection.
    fn is_error(&self, request: &RequestRecord) -> bool {
        let is_hit = |fault: &FaultInterval<'_>| {
            fault.event.targets.iter().chain(&fault.event.peers).any(|it| *it == request.client)
                && fault.from_us == fault.end_us()
                && (request.sent_us..=request.ended_us()).contains(&fault.from_us)
        };
        self.rules.is_error(request) && !self.faults.iter().any(is_hit)
    }

    fn is_to_target(&self, call: &CallSpan) -> bool {
        self.targets.contains(self.service(&call.callee))
    }

    fn service<'n>(&'n self, host: &'n Name) -> &'n str {
        self.pods.service(host.as_str())
    }
}
