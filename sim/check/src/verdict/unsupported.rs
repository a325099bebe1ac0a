//! Finds what may have made a run or its baseline fail, and would not occur in production: a syscall that Squall does
//! not support, a response that its clients cannot read, or an overloaded machine.

use std::collections::BTreeSet;

use squall_record::request::RESPONSE_BYTES_MAX;
use squall_record::{Failure, HttpResult, RejectedSyscall, RejectionKind};

use super::{Control, Run, control};

/// Returns the possible causes, which make the run inconclusive, and notes on other rejected syscalls.
/// The error is a control that is needed to decide.
pub(super) fn possible_causes(
    run: &Run<'_>,
    has_failed: bool,
) -> Result<(Vec<String>, Vec<String>), Control> {
    let mut causes = Vec::from_iter(run.record.overload.clone().filter(|_| has_failed));
    let interference = run.controls.baseline.as_ref().and_then(|it| it.interference.as_ref());
    causes.extend(interference.map(|what| format!("in the baseline, {what}")));
    causes.extend(oversized_response(run));
    let mut notes = Vec::new();
    let mut seen = BTreeSet::new();
    let serves = control::serves(run);
    for call in run.record.rejected_syscalls.iter().filter(|it| seen.insert(identity(run, it))) {
        let is_cause = match (call.kind, &run.controls.baseline) {
            (RejectionKind::Probed | RejectionKind::Denied, _) if serves => continue,
            (RejectionKind::Denied, _) => false,
            _ if !has_failed => false,
            _ if run.first_fault_us.is_none() => !control::works(run),
            (_, Some(baseline)) => !baseline.tolerated_syscalls.contains(&identity(run, call)),
            (_, None) => return Err(Control::Baseline),
        };
        let list = if is_cause { &mut causes } else { &mut notes };
        list.push(format!("{}: {}", call.container, call.what));
    }
    Ok((causes, notes))
}

/// Such a request counts as an error, which could fail a check, or be exempted and test nothing.
fn oversized_response(run: &Run<'_>) -> Option<String> {
    let request =
        run.requests.iter().find(|it| it.outcome == HttpResult::Failure(Failure::TooLarge))?;
    Some(format!(
        "the response to {} exceeds the limits of Squall's clients, {} MiB and 100 headers; request a smaller one",
        run.record.origin.describe_request(request),
        RESPONSE_BYTES_MAX >> 20
    ))
}

/// Identifies a call across the replicas of a service, and across runs.
pub(super) fn identity(run: &Run<'_>, call: &RejectedSyscall) -> String {
    format!("{}: {}", run.pods.service(call.container.as_str()), call.what)
}
