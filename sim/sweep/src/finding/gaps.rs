//! Describes how a run may have failed to exercise the system, so that a check passed vacuously.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{FailedCheck, Implementation, PropertyKind, RunRecord};

use super::Finding;

/// Returns the gaps of a trial. The texts are stable, because findings store them.
pub(super) fn find_gaps(finding: &Finding, record: &RunRecord) -> BTreeSet<String> {
    let (summary, mut gaps) = (&record.summary, BTreeSet::new());
    for container in &finding.source.testbed.base().outline.containers {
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
        matches!(kind, Some(PropertyKind::Test | PropertyKind::Command))
            && finding.has_check(&FailedCheck { what: result.name.clone(), phase: None })
    });
    let failed = FailedCheck::from_summary(summary).into_iter();
    let others = failed.filter(|check| !is_executed && !finding.has_check(check));
    gaps.extend(others.map(|check| format!("{check} failed")));
    gaps
}
