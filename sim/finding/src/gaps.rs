//! Describes how a run may have failed to exercise the system, so that a check passed vacuously.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{FailedCheck, Implementation, PropertyKind, RunRecord, Signature};
use squall_scenario::ScenarioPlan;

/// Returns the gaps of a trial of the finding with this signature. The texts are stable, because findings
/// store them.
pub fn find_gaps(
    plan: &ScenarioPlan,
    signature: &Signature,
    record: &RunRecord,
) -> BTreeSet<String> {
    let is_own = |check: &str| signature.is_of(check);
    let summary = &record.summary;
    let mut gaps = BTreeSet::new();
    for container in &plan.outline.containers {
        let substitute = match container.implementation {
            Implementation::Emulator => "was emulated",
            Implementation::Stub => "was replaced by the stub",
            Implementation::Skipped => "was skipped",
            Implementation::Service | Implementation::Image | Implementation::RealProgram => {
                continue;
            }
        };
        gaps.insert(format!("{} {substitute}", container.name));
    }
    gaps.extend(summary.scope.no_traffic.iter().map(|it| format!("{it} had no traffic")));

    let mut has_success = BTreeMap::new();
    for request in &record.requests {
        *has_success.entry(request.client.as_str()).or_insert(false) |= request.is_ok();
    }
    has_success.retain(|_, has_success| !*has_success);
    gaps.extend(has_success.keys().map(|client| format!("no request of {client} succeeded")));

    // A test or a command passes only if it has run, whichever other checks fail.
    let is_executed = summary.invariants.iter().any(|result| {
        let kind = result.property.as_ref().map(|property| property.kind);
        matches!(kind, Some(PropertyKind::Test | PropertyKind::Command)) && is_own(&result.name)
    });
    let failed = FailedCheck::from_summary(summary).into_iter();
    let others = failed.filter(|check| !is_executed && !is_own(&check.to_string()));
    gaps.extend(others.map(|check| format!("{check} failed")));
    gaps
}
