//! Finds a transfer that was retried or failed after one of its calls had arrived. Such a transfer can change
//! a total, but the trace does not show that it did.

use squall_record::{AnomalyKind, FaultEffects, Name, ValueCause, ValueTrace};

use crate::request_trace::capture::ObservedTraffic;
use crate::request_trace::diagram::build_trace;
use crate::request_trace::exchange::{TracedExchange, build_tree};
use crate::request_trace::summary::MessageKind;

/// Maximum number of calls in the evidence.
const CALLS_MAX: usize = 5;

/// Returns the trace of one of `transfers`. Prefers a repeated call, and then an unambiguous attribution.
pub(super) fn explain(
    effects: &FaultEffects<'_>,
    traffic: &ObservedTraffic,
    transfers: &[usize],
) -> Option<ValueTrace> {
    let traces = transfers.iter().filter_map(|index| {
        trace(effects, *index, &build_tree(traffic, &effects.record.requests, *index))
    });
    traces.min_by_key(|it| (matches!(it.cause, ValueCause::FailedAfterCall { .. }), it.notes.len()))
}

fn trace(effects: &FaultEffects<'_>, index: usize, tree: &[TracedExchange]) -> Option<ValueTrace> {
    let FaultEffects { record, pods, .. } = effects;
    let request = &record.requests[index];
    let service = |host: &Name| Name::from(pods.service(host.as_str()));

    // Calls to a proxy or to the service itself have children.
    let parents = Vec::from_iter(tree.iter().filter_map(|it| it.parent));
    let calls =
        tree.iter().enumerate().filter(|(at, it)| it.parent > Some(0) && !parents.contains(at));
    let calls = calls.filter_map(|(_, call)| Some((call, call.delivered_request()?)));
    let writes = Vec::from_iter(calls.filter(|(_, request)| request.kind == MessageKind::Normal));

    let repeated = writes.windows(2).position(|pair| {
        let [(call, first), (again, next)] = pair else { return false };
        !call.has_responded()
            && again.started_us > call.started_us
            && (&call.from, &call.to, &first.text) == (&again.from, &again.to, &next.text)
    });
    let failed = writes.iter().rposition(|(call, _)| !request.is_ok() && call.is_success());
    let position = repeated.or(failed)?;
    let (call, _) = writes[position];
    let [from, to] = [&call.from, &call.to].map(service);

    let shown = &writes[position.saturating_sub(1)..];
    let calls = shown.iter().take(CALLS_MAX).map(|(call, request)| {
        let response = call.response().filter(|_| call.has_responded());
        let response = response.map_or("response not read", |it| &it.text);
        let [from, to] = [&call.from, &call.to].map(service);
        (call.started_us, format!("{from} → {to}  {}: {response}", request.with_body()))
    });
    let client = record.origin.describe_request(request);
    let mut body = request.request.as_ref().map(Name::to_string).unwrap_or_default();
    squall_scenario::mask_body_credentials([&mut body]);
    let ends = [
        (request.sent_us, format!("the client sent {client} {body}")),
        (request.ended_us(), format!("the client got {}", request.outcome)),
    ];

    let uncertain = "concurrent requests can have made some of these calls".to_owned();
    Some(ValueTrace {
        kind: AnomalyKind::WrongTotal,
        write: index,
        cause: match repeated {
            Some(_) => ValueCause::RepeatedCall { from, to },
            None => ValueCause::FailedAfterCall { from, to },
        },
        at_us: call.started_us,
        period_us: request.sent_us..request.ended_us(),
        evidence: calls.chain(ends).collect(),
        notes: Vec::from_iter(tree.iter().any(|it| it.rivals() > 0).then_some(uncertain)),
        help: None,
        trace: build_trace(record, index, tree),
    })
}
