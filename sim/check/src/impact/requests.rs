//! The effect of an experiment on each kind of request.

use std::collections::BTreeMap;

use squall_record::{RequestEffect, RequestImpact, RequestRecord};

use super::Observations;

/// A request waits if it takes this much longer than the fastest of its kind.
const WAIT_MIN_US: u64 = 1_000_000;

/// The method and the path of a request, and its port if that is known.
pub(super) type RequestKind<'a> = (&'a str, Option<u16>);

impl<'a> Observations<'a> {
    pub(super) fn request_effects(&self) -> Vec<RequestEffect> {
        let independent = self.independent_requests();
        let kinds = self.by_kind(self.requests);
        let is_ambiguous =
            |name| kinds.keys().filter(|it| it.0 == name && it.1.is_some()).count() > 1;

        let effects = kinds.iter().filter_map(|(&kind, requests)| {
            let name = match kind {
                (name, Some(port)) if is_ambiguous(name) => format!("{name} (port {port})"),
                (name, _) => name.to_owned(),
            };
            let impact = self.impact(requests)?;
            Some(RequestEffect { name, impact, is_independent: independent.contains(&kind) })
        });
        effects.collect()
    }

    pub(super) fn by_kind(
        &self,
        requests: &'a [RequestRecord],
    ) -> BTreeMap<RequestKind<'a>, Vec<&'a RequestRecord>> {
        let mut kinds = BTreeMap::<_, Vec<_>>::new();
        for request in requests {
            let port = self.ports.get(request.client.as_str()).copied();
            kinds
                .entry((self.record.origin.describe_request(request), port))
                .or_default()
                .push(request);
        }
        kinds
    }

    /// Returns `None` if nothing is known about the requests during a fault.
    fn impact(&self, requests: &[&RequestRecord]) -> Option<RequestImpact> {
        let during = requests.iter().filter_map(|it| Some((*it, self.fault_at(it.sent_us)?)));
        let during = Vec::from_iter(during);
        let has_worked = during.iter().any(|(it, fault)| it.is_ok() && it.ended_us() < fault.end);
        let errors_during = during.iter().filter(|(it, _)| self.is_error(it)).count();

        let count = requests.iter().filter(|it| self.is_error(it)).count();
        let latencies = requests.iter().filter(|it| it.is_ok()).map(|it| it.latency_us);
        let fastest_us = latencies.clone().min().unwrap_or(0);
        let latency_us = latencies.max().unwrap_or(0);

        if !has_worked && errors_during > 0 && 2 * errors_during >= during.len() {
            Some(RequestImpact::Fails)
        } else if count > 0 {
            Some(RequestImpact::Errors { count })
        } else if latency_us >= fastest_us + WAIT_MIN_US {
            Some(RequestImpact::Waits { latency_us, is_partial: has_worked })
        } else {
            has_worked.then_some(RequestImpact::Works)
        }
    }
}
