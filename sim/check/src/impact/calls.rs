//! How services called the targets of a fault while they served the requests of clients.

use std::collections::BTreeMap;
use std::mem::discriminant;

use squall_record::{CallBehaviour, CallEffect};

use super::{CallSpan, NEVER, Observations};

const MINUTE_US: u64 = 60_000_000;

/// The shortest wait that is reported. Proxies commonly wait for one minute.
const WAIT_MINUTES_MIN: u64 = 2;

/// Maximum number of requests in progress whose calls are examined.
const OPEN_MAX: usize = 100;

/// The longest time between two calls that is not a pause.
const GAP_MAX_US: u64 = 20_000;

/// The smallest number of calls that is reported. A pool may make two, to replace a closed connection.
const CALLS_MIN: usize = 3;

/// A request that a service has served for a client, directly or through other services.
struct Served<'a> {
    request: &'a CallSpan,
    /// Whether the host served no other such request meanwhile.
    is_alone: bool,
    /// The calls to a target that the host began meanwhile, during a fault.
    calls: Vec<&'a CallSpan>,
}

impl Observations<'_> {
    /// Returns the highest value of each behaviour, for each pair of services.
    pub(super) fn call_effects(&self) -> Vec<CallEffect> {
        let mut all = Vec::new();
        for served in self.served() {
            let mut by_callee = BTreeMap::<&str, Vec<&CallSpan>>::new();
            for call in &served.calls {
                by_callee.entry(self.service(&call.callee)).or_default().push(call);
            }

            let caller = self.service(&served.request.callee);
            for (callee, calls) in by_callee {
                let behaviours = [self.wait(&served, &calls), retries(&served, &calls)];
                all.extend(behaviours.into_iter().flatten().map(|behaviour| CallEffect {
                    caller: caller.to_owned(),
                    callee: callee.to_owned(),
                    behaviour,
                }));
            }
        }

        all.sort_by(|one, other| other.cmp(one));
        // A single request may find several closed connections in a pool.
        let is_confirmed = |equal: &&[CallEffect]| {
            equal.len() > 1 || matches!(equal[0].behaviour, CallBehaviour::StillWaiting { .. })
        };
        let mut all = Vec::from_iter(
            all.chunk_by(CallEffect::eq).filter(is_confirmed).map(|it| it[0].clone()),
        );
        all.dedup_by_key(|it| (it.caller.clone(), it.callee.clone(), discriminant(&it.behaviour)));
        all.reverse();
        all
    }

    /// Only the first call is examined, because a later one may belong to a background task.
    fn wait(&self, served: &Served<'_>, calls: &[&CallSpan]) -> Option<CallBehaviour> {
        let open_us = &calls.first()?.open_us;
        let end_us = self.fault_at(open_us.start)?.end;
        let is_waiting = end_us != NEVER && open_us.end.min(served.request.answered_us) >= end_us;

        let minutes = (end_us - open_us.start) / MINUTE_US;
        (is_waiting && minutes >= WAIT_MINUTES_MIN)
            .then_some(CallBehaviour::StillWaiting { minutes })
    }

    fn served(&self) -> Vec<Served<'_>> {
        let mut ended = Vec::new();
        let mut open: Vec<Served<'_>> = Vec::new();
        for call in self.calls.iter().skip_while(|it| it.open_us.start < self.from_us) {
            let at_us = call.open_us.start;
            ended.extend(open.extract_if(.., |it| it.request.served_us.end <= at_us));

            let is_affected = self.is_to_target(call) && self.fault_at(at_us).is_some();
            let mut is_for_client = self.record.origin.clients.contains_key(&call.caller);
            for served in &mut open {
                if served.request.callee == call.caller && served.request.served_us.start <= at_us {
                    is_for_client = true;
                    served.calls.extend(is_affected.then_some(call));
                }
            }

            if is_for_client && call.served_us.start != NEVER {
                let mut is_alone = true;
                for other in open.iter_mut().filter(|it| it.overlaps(call)) {
                    other.is_alone = false;
                    is_alone = false;
                }
                let served = Served { request: call, is_alone, calls: Vec::new() };
                open.extend((open.len() < OPEN_MAX).then_some(served));
            }
        }
        ended.extend(open);
        ended
    }
}

impl Served<'_> {
    fn overlaps(&self, other: &CallSpan) -> bool {
        let own_us = &self.request.served_us;
        self.request.callee == other.callee
            && own_us.start < other.served_us.end
            && other.served_us.start < own_us.end
    }
}

/// Counts the first calls, as long as each fails and the next one follows immediately.
fn retries(served: &Served<'_>, calls: &[&CallSpan]) -> Option<CallBehaviour> {
    let follows = |one: &&CallSpan, next: &&CallSpan| {
        let gap_us = next.open_us.start.checked_sub(one.open_us.end);
        gap_us.is_some_and(|gap_us| gap_us <= GAP_MAX_US)
    };
    let series = calls.chunk_by(follows).next()?;
    let calls = series.iter().take_while(|it| !it.has_response).count();

    (served.is_alone && calls >= CALLS_MIN).then_some(CallBehaviour::ImmediateRetries { calls })
}
