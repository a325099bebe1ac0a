//! Finds the kinds of requests that do not call the targets of an experiment.
//!
//! Calls are attributed to requests by time, over the whole run. A call that overlaps several kinds of
//! requests belongs to none.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use squall_record::RequestRecord;

use super::requests::RequestKind;
use super::{CallSpan, NEVER, Observations};

/// During a fault, a call may belong to a request that was sent at most this much earlier.
const RECENT_US: u64 = 100_000;

/// Disjoint periods, in time order.
struct Periods(Vec<RangeInclusive<u64>>);

/// When the requests of one kind were in flight, and when one had just been sent.
struct Activity {
    in_flight: Periods,
    recent: Periods,
}

impl<'a> Observations<'a> {
    pub(super) fn independent_requests(&self) -> Vec<RequestKind<'a>> {
        // The name of a stopped container does not resolve, so the attempts to call it are not observed.
        let is_stopped = self.faults.iter().any(|it| it.event.event.ends_processes());
        if is_stopped || !self.calls.iter().any(|call| self.is_to_target(call)) {
            return Vec::new();
        }

        let kinds = self.by_kind(&self.record.requests);
        let activities = Vec::from_iter(kinds.values().map(|requests| Activity::new(requests)));
        let independent = kinds.iter().zip(&activities).filter(|((_, requests), own)| {
            let others = || activities.iter().filter(|it| !std::ptr::eq(*it, *own));
            let is_only = |periods: fn(&Activity) -> &Periods, time_us: RangeInclusive<u64>| {
                periods(own).overlaps(&time_us)
                    && others().all(|it| !periods(it).overlaps(&time_us))
            };
            let may_be_own = |call: &CallSpan| {
                let at_us = call.open_us.start;
                is_only(|it| &it.in_flight, at_us..=at_us)
                    || (self.fault_at(at_us).is_some() && is_only(|it| &it.recent, at_us..=at_us))
            };

            requests
                .iter()
                .any(|it| it.is_ok() && is_only(|it| &it.in_flight, it.sent_us..=it.ended_us()))
                && !self.reaches_target(requests, may_be_own)
        });
        independent.map(|((kind, _), _)| *kind).collect()
    }

    /// Returns true if a target is connected to the clients of `requests` by calls that may be theirs. Data can also
    /// flow on a call that stays open, and towards a target on a connection that the target has opened.
    fn reaches_target(
        &self,
        requests: &[&RequestRecord],
        may_be_own: impl Fn(&CallSpan) -> bool,
    ) -> bool {
        let mut edges = BTreeSet::new();
        for call in self.calls {
            let caller = self.service(&call.caller);
            let callee = self.service(&call.callee);
            edges.extend(
                (call.open_us.end == NEVER || may_be_own(call)).then_some((caller, callee)),
            );
            edges.extend(self.targets.contains(caller).then_some((callee, caller)));
        }

        let mut reached = BTreeSet::from_iter(requests.iter().map(|it| it.client.as_str()));
        while let Some((_, next)) =
            edges.iter().find(|(from, to)| reached.contains(from) && !reached.contains(to))
        {
            reached.insert(next);
        }
        !reached.is_disjoint(&self.targets)
    }
}

impl Activity {
    /// `requests` are in send order.
    fn new(requests: &[&RequestRecord]) -> Self {
        Self {
            in_flight: Periods::merge(requests.iter().map(|it| it.sent_us..=it.ended_us())),
            recent: Periods::merge(requests.iter().map(|it| it.sent_us..=it.sent_us + RECENT_US)),
        }
    }
}

impl Periods {
    /// `periods` are ordered by their start.
    fn merge(periods: impl Iterator<Item = RangeInclusive<u64>>) -> Self {
        let mut all: Vec<RangeInclusive<u64>> = Vec::new();
        for period in periods {
            match all.last_mut().filter(|last| period.start() <= last.end()) {
                Some(last) => *last = *last.start()..=*period.end().max(last.end()),
                None => all.push(period),
            }
        }
        Self(all)
    }

    fn overlaps(&self, period: &RangeInclusive<u64>) -> bool {
        let next = self.0.partition_point(|it| it.end() < period.start());
        self.0.get(next).is_some_and(|it| it.start() <= period.end())
    }
}
