//! The effect of an experiment on each kind of request.

use std::collections::BTreeMap;

use squall_record::{RequestEffect, RequestImpact, RequestRecord};

use super::Observations;

/// A request waits if it takes this much longer than the fastest of its kind.
const WAIT_MIN_US: u64 = 1_000_000;

impl<'a> Observations<'a> {
    pub(super) fn request_effects(&self) -> Vec<RequestEffect> {
        let independent = self.independent_requests();
        let effects = self.by_name(self.requests).into_iter().filter_map(|(name, requests)| {
            let impact = self.impact(&requests)?;
            Some(RequestEffect {
                name: name.to_owned(),
                impact,
                is_independent: independent.contains(&name),
            })
        });
        effects.collect()
    }

    pub(super) fn by_name(
        &self,
        requests: &'a [RequestRecord],
    ) -> BTreeMap<&'a str, Vec<&'a RequestRecord>> {
        let mut kinds = BTreeMap::<_, Vec<_>>::new();
        for request in requests {
            kinds.entry(self.record.origin.describe_request(request)).or_default().push(request);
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
