//! Reports the skipped objects and fields that could change a verdict.

use squall_container::notes::PlanningNotes;
use squall_host::Diagnostic;

use crate::documents::ParsedManifests;
use crate::plan::KubePlan;

/// Adds them to `notes`, except those of workloads that do not run. A real cluster would apply
/// them without Squall's isolation and cleanup, so there they are errors.
pub(super) fn report(
    manifests: &ParsedManifests,
    plan: &KubePlan,
    is_real_platform: bool,
    notes: &PlanningNotes,
) {
    let mut unsupported = manifests.unsupported.clone();
    for object in &manifests.objects {
        let mut workloads = plan.workloads.iter();
        let workload = workloads.find(|workload| workload.origin == object.origin());
        let is_skipped = workload.is_some_and(|workload| {
            workload.template.containers.iter().all(|it| it.implementation.is_skipped())
        });
        let is_workload = super::workloads::pods(object, &PlanningNotes::default()).is_some();
        if is_workload && manifests.exclude.contains(&object.name) {
            continue;
        }
        for difference in &object.unsupported {
            match &difference.origin {
                Some(origin) if is_skipped && !is_real_platform => {
                    notes.note_ignored(origin, &difference.message);
                }
                _ => unsupported.push(difference.clone()),
            }
        }
    }
    if is_real_platform {
        let help =
            "Squall does not apply it to a cluster: remove it, or list the object in `exclude`";
        let errors = unsupported.into_iter().map(|it| Diagnostic { help: None, ..it }.help(help));
        notes.problems.borrow_mut().extend(errors);
    } else {
        notes.unsupported.borrow_mut().extend(unsupported);
    }
}
