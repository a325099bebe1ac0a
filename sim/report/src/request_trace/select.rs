//! Selects the request that best explains a run's failure.

use squall_record::{
    HttpResult, Invariant, Phase, PlatformKind, RequestRecord, RunRecord, Signature, Summary,
    Verdict,
};

/// Returns the request to suggest after a failed run. Runs on real platforms cannot be replayed, so
/// they have none.
pub fn suggested_request(record: &RunRecord) -> Option<usize> {
    let Summary { verdict, platform, .. } = record.summary;
    let is_replayable_failure = verdict == Verdict::Failed && platform == PlatformKind::Simulation;
    failure_request(record, None).filter(|_| is_replayable_failure)
}

/// Returns a request that is related to the `selected` failure, or else to another failure, or else the
/// first failed request. Reported operations are skipped, because they cannot be traced.
pub fn failure_request(record: &RunRecord, selected: Option<&Signature>) -> Option<usize> {
    let all = Signature::all(&record.summary);
    let related = selected.into_iter().chain(&all).find_map(|failure| {
        match failure.invariant(&record.summary) {
            Some(check) => check_request(record, check),
            None => in_phase(record, failure.phase(&record.summary)?),
        }
    });
    related.or_else(|| first_failed(&record.requests))
}

/// Returns a request that a failed check blames, or else the error closest to its violation.
pub(crate) fn check_request(record: &RunRecord, check: &Invariant) -> Option<usize> {
    let is_traceable =
        |index: &usize| record.requests.get(*index).is_some_and(|one| !one.is_reported());
    check.blames.iter().copied().find(is_traceable).or_else(|| near_violation(record, check))
}

/// Returns the error that is closest to the violation of a property. Ignores 4xx responses, which tests
/// provoke on purpose.
fn near_violation(record: &RunRecord, check: &Invariant) -> Option<usize> {
    let at_us = check.property.as_ref()?.example.as_ref()?.at_us;
    let errors = record.requests.iter().enumerate().filter(|(_, one)| {
        matches!(one.outcome, HttpResult::Status(500..) | HttpResult::Failure(_))
            && !one.is_reported()
    });
    errors.min_by_key(|(_, one)| one.ended_us().abs_diff(at_us)).map(|(index, _)| index)
}

/// Returns the first failed request of a phase, or its slowest request if none failed.
fn in_phase(record: &RunRecord, phase: &Phase) -> Option<usize> {
    let counted = record.phase_requests(phase);
    let requests = || counted.iter().map(|(_, request)| *request);
    first_failed(requests()).or_else(|| slowest(requests())).map(|position| counted[position].0)
}

/// Returns the position of the first request that failed.
pub fn first_failed<'a>(requests: impl IntoIterator<Item = &'a RequestRecord>) -> Option<usize> {
    requests.into_iter().position(|one| one.has_failed() && !one.is_reported())
}

/// Returns the position of the slowest request.
pub fn slowest<'a>(requests: impl IntoIterator<Item = &'a RequestRecord>) -> Option<usize> {
    let sent = requests.into_iter().enumerate().filter(|(_, one)| !one.is_reported());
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
