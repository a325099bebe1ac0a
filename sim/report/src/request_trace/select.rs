//! Selects the request that best explains a run's failure.

use squall_record::{HttpResult, PlatformKind, RequestRecord, RunRecord, Summary, Verdict};

use crate::operation::is_reported;

/// Returns the request to suggest after a failed run. Runs on real platforms cannot be replayed, so
/// they have none.
pub fn suggested_request(record: &RunRecord) -> Option<usize> {
    let Summary { verdict, platform, .. } = record.summary;
    let is_replayable_failure = verdict == Verdict::Failed && platform == PlatformKind::Simulation;
    failure_request(record).filter(|_| is_replayable_failure)
}

/// Returns a request involved in a failed check, or else the error that is closest to the violation
/// of a property, or else the first failed request. Reported operations are skipped, because they
/// cannot be traced.
pub fn failure_request(record: &RunRecord) -> Option<usize> {
    let mut broken = record.summary.invariants.iter().filter(|one| one.passed == Some(false));
    let by_invariant = || {
        broken.find_map(|one| {
            one.blames
                .iter()
                .copied()
                .find(|index| record.requests.get(*index).is_some_and(|one| !is_reported(one)))
        })
    };
    let related = in_failed_phase(record).or_else(by_invariant);
    related.or_else(|| near_violation(record)).or_else(|| first_failed(&record.requests))
}

/// Ignores 4xx responses, which tests provoke on purpose.
fn near_violation(record: &RunRecord) -> Option<usize> {
    let mut failed = record.summary.invariants.iter().filter(|one| one.passed == Some(false));
    let at_us = failed.find_map(|one| one.property.as_ref()?.example.as_ref())?.at_us;
    let errors = record.requests.iter().enumerate().filter(|(_, one)| {
        matches!(one.outcome, HttpResult::Status(500..) | HttpResult::Failure(_))
    });
    errors.min_by_key(|(_, one)| one.ended_us().abs_diff(at_us)).map(|(index, _)| index)
}

/// Finds the first phase with a failed expectation, and returns its first failed request, or its
/// slowest request if none failed.
fn in_failed_phase(record: &RunRecord) -> Option<usize> {
    let mut phases = record.summary.phases.iter();
    let phase =
        phases.find(|phase| phase.expectations.iter().any(|one| one.passed == Some(false)))?;
    let counted = record.phase_requests(phase);
    let requests = || counted.iter().map(|(_, request)| *request);
    first_failed(requests()).or_else(|| slowest(requests())).map(|place| counted[place].0)
}

/// Returns the position of the first request that failed.
pub fn first_failed<'a>(requests: impl IntoIterator<Item = &'a RequestRecord>) -> Option<usize> {
    requests.into_iter().position(|one| !one.is_ok() && !is_reported(one))
}

/// Returns the position of the slowest request.
pub fn slowest<'a>(requests: impl IntoIterator<Item = &'a RequestRecord>) -> Option<usize> {
    let sent = requests.into_iter().enumerate().filter(|(_, one)| !is_reported(one));
    sent.max_by_key(|(_, one)| one.latency_us).map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operation_logged_by_a_workload_is_not_suggested_as_a_request_to_trace() {
        let record = include_str!("../../tests/it/workload.json");
        let mut record: RunRecord = serde_json::from_str(record).unwrap();
        assert_eq!(suggested_request(&record), None);
        record.requests[1].outcome = HttpResult::Status(200);
        assert_eq!(suggested_request(&record), Some(1));
    }
}
