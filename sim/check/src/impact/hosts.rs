//! Finds the host that sent an error response, and the hosts that were called meanwhile.

use squall_record::{Failure, HttpResult, Name, RequestRecord};

use super::CallSpan;

/// Sets [`RequestRecord::hosts`] of the failed requests. `calls` are ordered by their start.
pub fn add_hosts(requests: &mut [RequestRecord], calls: &[CallSpan]) {
    let has_response = |it: &RequestRecord| {
        matches!(it.outcome, HttpResult::Status(_) | HttpResult::Failure(Failure::Unexpected))
    };
    for request in requests.iter_mut().filter(|it| it.has_failed() && has_response(it)) {
        request.hosts = hosts(request, calls).unwrap_or_default();
    }
}

fn hosts(request: &RequestRecord, calls: &[CallSpan]) -> Option<Vec<Name>> {
    let later = &calls[calls.partition_point(|it| it.open_us.start < request.sent_us)..];
    let during = &later[..later.partition_point(|it| it.open_us.start <= request.ended_us())];
    let own = during.iter().filter(|it| it.caller == request.client && it.has_response);
    let first = own.min_by_key(|it| it.open_us.end.abs_diff(request.ended_us()))?;

    let mut served = vec![first];
    for call in during {
        let is_nested =
            |it: &&CallSpan| it.callee == call.caller && it.served_us.contains(&call.open_us.start);
        if served.iter().any(is_nested) && served.iter().all(|it| it.callee != call.callee) {
            served.push(call);
        }
    }
    Some(served.into_iter().map(|it| it.callee.clone()).collect())
}
