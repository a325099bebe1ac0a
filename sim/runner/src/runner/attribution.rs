//! Decides in which phase each request counts. No request is dropped or counted twice.
//!
//! A request counts in the phase in which it was sent, unless a fault of a later phase is the only
//! recorded explanation for its outcome. It moves to the phase of that fault if:
//!
//! 1. the fault began while the request was in flight, and no earlier fault overlapped the request;
//! 2. the request was not late when the fault began; and
//! 3. the request then failed or became late.
//!
//! A request is late once it has taken longer than every successful request of its client and phase
//! that no fault overlapped. If there is no such request, it does not move. Moving a request
//! therefore never lowers the maximum latency that its phase had reached before the fault.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_record::{FaultInterval, MovedRequests, Name, RequestRecord};

/// Assigns requests to phases, one phase at a time and in order.
#[derive(Debug, Default)]
pub(super) struct Attribution {
    /// The requests that no phase has counted yet: each index, with the start time of its fault.
    deferred: BTreeMap<usize, u64>,
}

impl Attribution {
    /// Returns the requests that move into and out of the next phase, during which the range `sent`
    /// of `all` was sent. `end_us` is the end of the phase, or `None` for the last phase, which
    /// counts all remaining requests. `faults` must be ordered by start time.
    pub(super) fn next_phase(
        &mut self,
        all: &[RequestRecord],
        sent: Range<usize>,
        end_us: Option<u64>,
        faults: &[FaultInterval<'_>],
    ) -> MovedRequests {
        let is_later = |fault_us: u64| end_us.is_some_and(|end_us| fault_us >= end_us);
        let mut from_earlier = BTreeSet::new();
        for (index, fault_us) in std::mem::take(&mut self.deferred) {
            if is_later(fault_us) {
                self.deferred.insert(index, fault_us);
            } else {
                from_earlier.insert(index);
            }
        }

        let mut slowest_us: BTreeMap<&Name, u64> = BTreeMap::new();
        let mut candidates = Vec::new();
        for (index, request) in sent.clone().zip(&all[sent]) {
            match faults.iter().find(|fault| fault.overlaps(request.sent_us, request.ended_us())) {
                Some(fault) if is_later(fault.from_us) => candidates.push((index, fault.from_us)),
                None if request.is_ok() => {
                    let slowest = slowest_us.entry(&request.client).or_default();
                    *slowest = request.latency_us.max(*slowest);
                }
                _ => {}
            }
        }
        candidates.retain(|&(index, fault_us)| {
            let request = &all[index];
            slowest_us.get(&request.client).is_some_and(|&slowest| {
                let was_late = fault_us.saturating_sub(request.sent_us) > slowest;
                !was_late && (!request.is_ok() || request.latency_us > slowest)
            })
        });
        let to_later = candidates.iter().map(|&(index, _)| index).collect();
        self.deferred.extend(candidates);
        MovedRequests { from_earlier, to_later }
    }
}

#[cfg(test)]
mod tests {
    use squall_record::fault_interval::fault_intervals;
    use squall_record::{Event, HttpResult, TimedEvent};

    use super::*;

    fn request(sent_ms: u64, ended_ms: u64, status: u16) -> RequestRecord {
        RequestRecord {
            client: "load".into(),
            sent_us: sent_ms * 1000,
            latency_us: (ended_ms - sent_ms) * 1000,
            outcome: HttpResult::Status(status),
            backend: None,
            database: None,
            value: None,
            request: None,
            body: None,
            operation: None,
            effect: None,
        }
    }

    /// Returns the phase that counts the last request, out of three phases of one second each.
    /// Asserts that every request counts exactly once.
    fn phase_of_last(all: &[RequestRecord], steps: &[(u64, &str, Event)]) -> usize {
        let events = steps.iter().cloned();
        let events = events.map(|(at_ms, host, event)| TimedEvent::new(at_ms * 1000, host, event));
        let events = Vec::from_iter(events);
        let faults = fault_intervals(&events, &[]);
        let mut attribution = Attribution::default();
        let mut phases = vec![Vec::new(); all.len()];
        for phase in 0..3 {
            let [from_us, to_us] = [phase, phase + 1].map(|second| second as u64 * 1_000_000);
            let [first, end] = [from_us, to_us].map(|us| all.partition_point(|it| it.sent_us < us));
            let moved =
                attribution.next_phase(all, first..end, (phase < 2).then_some(to_us), &faults);
            for index in moved.counted(first..end) {
                phases[index].push(phase);
            }
        }
        assert!(phases.iter().all(|counted_in| counted_in.len() == 1), "{phases:?}");
        phases[all.len() - 1][0]
    }

    /// Returns the phase of a request that follows a success of 10 ms, with a kill at `kill_ms`.
    fn phase_with_kill(kill_ms: u64, last: RequestRecord) -> usize {
        phase_of_last(&[request(0, 10, 200), last], &[(kill_ms, "db", Event::Killed)])
    }

    #[test]
    fn request_that_fails_or_becomes_late_after_a_later_fault_moves_to_its_phase() {
        assert_eq!(phase_with_kill(1000, request(997, 1001, 503)), 1);
        assert_eq!(phase_with_kill(1000, request(997, 1300, 200)), 1);
        assert_eq!(phase_with_kill(1005, request(997, 1006, 503)), 1);
        // It does not move to the phase in which it ends.
        assert_eq!(phase_with_kill(1000, request(997, 2500, 504)), 1);
    }

    #[test]
    fn restart_moves_a_request_like_a_fault() {
        let all = [request(0, 10, 200), request(997, 1001, 502)];
        assert_eq!(phase_of_last(&all, &[(1000, "db", Event::RestartRequested)]), 1);
    }

    #[test]
    fn request_that_the_fault_did_not_affect_stays() {
        assert_eq!(phase_with_kill(1000, request(997, 1007, 200)), 0);
        // It failed after the end of its phase, but before the fault.
        assert_eq!(phase_with_kill(1005, request(997, 1002, 503)), 0);
    }

    #[test]
    fn request_that_was_late_before_the_fault_stays() {
        assert_eq!(phase_with_kill(1000, request(500, 1001, 503)), 0);
        assert_eq!(phase_with_kill(1000, request(500, 1001, 200)), 0);
        assert_eq!(phase_with_kill(1500, request(997, 1501, 503)), 0);
    }

    #[test]
    fn lateness_is_relative_to_successes_of_the_same_client_without_a_fault() {
        let kill = [(1000, "db", Event::Killed)];
        let (quick, hung) = (request(0, 10, 200), request(900, 1001, 503));
        let slow = request(20, 520, 200);
        let phase = |slow: RequestRecord, steps: &[(u64, &str, Event)]| {
            phase_of_last(&[quick.clone(), slow, hung.clone()], steps)
        };
        assert_eq!(phase(slow.clone(), &kill), 1);
        assert_eq!(phase(request(20, 520, 504), &kill), 0);
        assert_eq!(phase(RequestRecord { client: "other".into(), ..slow.clone() }, &kill), 0);
        let outage = [(15, "db", Event::Killed), (500, "db", Event::Started), kill[0].clone()];
        assert_eq!(phase(slow, &outage), 0);
        assert_eq!(phase_of_last(&[request(999, 1001, 503)], &kill), 0);
    }

    #[test]
    fn request_that_an_earlier_fault_overlapped_stays() {
        let all = [request(0, 10, 200), request(997, 1500, 504)];
        // The fault begins before the request is sent, or while it is in flight.
        for kill_ms in [500, 998] {
            let (kill, start) = ((kill_ms, "db", Event::Killed), (1000, "db", Event::Started));
            assert_eq!(phase_of_last(&all, &[kill.clone(), start.clone()]), 0);
            assert_eq!(phase_of_last(&all, &[kill, start, (1000, "api", Event::Killed)]), 0);
        }
        let ended =
            [(500, "db", Event::Killed), (600, "db", Event::Started), (1000, "api", Event::Killed)];
        assert_eq!(phase_of_last(&all, &ended), 1);
    }

    #[test]
    fn request_moves_past_a_phase_without_the_fault_but_not_past_the_last_phase() {
        let all = [request(0, 1500, 200), request(900, 2100, 503)];
        assert_eq!(phase_of_last(&all, &[(2000, "db", Event::Killed)]), 2);
        let all = [request(0, 2500, 200), request(900, 3100, 503)];
        assert_eq!(phase_of_last(&all, &[(3000, "db", Event::Killed)]), 2);
        let all = [request(2000, 2010, 200), request(2997, 3001, 503)];
        assert_eq!(phase_of_last(&all, &[(3000, "db", Event::Killed)]), 2);
    }
}
