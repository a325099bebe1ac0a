//! Validates the changes between the versions of a system, and gives their claims the same storage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use squall_host::{Diagnostic, Diagnostics};

use super::{KubePlan, WorkloadKind, WorkloadPlan, claim_volume};
use crate::SourceObject;

/// The fields of `spec` that the API server does not allow to change, by kind.
const IMMUTABLE: [(&str, &str); 6] = [
    ("Deployment", "selector"),
    ("DaemonSet", "selector"),
    ("StatefulSet", "selector"),
    ("StatefulSet", "serviceName"),
    ("StatefulSet", "podManagementPolicy"),
    ("StatefulSet", "volumeClaimTemplates"),
];

/// Stores each claim in the same way in all versions, for a cluster with these nodes. Adds warnings about changes that
/// replace no pod.
///
/// # Errors
/// Fails if a version has a change that the API server would reject, or that is not simulated.
pub fn link_versions(plans: &mut [KubePlan], nodes: &[String]) -> Result<(), Diagnostics> {
    let mut shared = moved_claims(plans);
    shared.extend(plans.iter().flat_map(|plan| plan.concurrent_claims(nodes)));
    plans.iter_mut().for_each(|plan| plan.share_claims(&shared));

    let Some((first, later)) = plans.split_first_mut() else { return Ok(()) };
    let mut errors = Vec::new();
    for plan in later {
        errors.extend(plan.objects.iter().flat_map(|object| immutable_changes(first, object)));
        for new in &plan.workloads {
            let Some(old) = first.workloads.iter().find(|it| it.has_name_of(new)) else { continue };
            errors.extend(unsupported_change(old, new));
            let warning = warning([first, plan], old, new);
            plan.warnings.extend(warning);
        }
    }
    errors.dedup();
    Diagnostics::check(errors)
}

/// Returns the volumes of the claims that the versions mount in different workloads or directories.
fn moved_claims(plans: &[KubePlan]) -> BTreeSet<String> {
    let mut places = BTreeMap::<String, BTreeSet<_>>::new();
    for WorkloadPlan { namespace, name, template, .. } in
        plans.iter().flat_map(|it| &it.workloads).map(Arc::as_ref)
    {
        for (volume, claim) in &template.claims {
            let directories = template.backing_dirs(|it| it == volume);
            places.entry(claim_volume(namespace, claim)).or_default().insert((name, directories));
        }
    }
    places.into_iter().filter(|(_, places)| places.len() > 1).map(|(volume, _)| volume).collect()
}

fn immutable_changes(installed: &KubePlan, new: &SourceObject) -> Vec<Diagnostic> {
    let mut objects = installed.objects.iter().filter(|it| !it.is_hook());
    let Some(old) = objects.find(|it| it.is(new.kind, &new.namespace, &new.name)) else {
        return Vec::new();
    };
    let field = |object: &SourceObject, key| {
        let default =
            || if key == "podManagementPolicy" { "OrderedReady".into() } else { Value::Null };
        object.node.get("spec").and_then(|it| it.get(key)).map_or_else(default, Value::from)
    };

    let changed = IMMUTABLE
        .iter()
        .filter(|(kind, key)| *kind == new.kind && field(old, *key) != field(new, *key));
    let errors = changed.map(|(kind, key)| {
        let message = format!(
            "{kind} {}: spec.{key} is immutable, so a cluster rejects this version",
            new.name
        );
        let help = format!(
            "restore the value at {}, or rename the {kind}",
            old.field_origin(&format!("spec.{key}"))
        );
        Diagnostic::at(new.field_origin(&format!("spec.{key}")), message).help(help)
    });
    errors.collect()
}

fn unsupported_change(old: &WorkloadPlan, new: &WorkloadPlan) -> Option<Diagnostic> {
    let claim_directories = |workload: &WorkloadPlan| match &workload.kind {
        WorkloadKind::StatefulSet(set) => {
            workload.template.backing_dirs(|volume| set.claims.iter().any(|it| it == volume))
        }
        _ => Vec::new(),
    };

    let what = if old.kind.name() != new.kind.name() {
        format!("replacing a {} of the same name", old.kind.name())
    } else if claim_directories(old) != claim_directories(new) {
        "mounting a volume of `volumeClaimTemplates` at another path".to_owned()
    } else {
        return None;
    };
    let message = format!("{} {}: {what} is not simulated", new.kind.name(), new.name);
    Some(Diagnostic::at(new.origin.clone(), message).help("make this change in both versions"))
}

impl KubePlan {
    /// Returns the kind and name of a ConfigMap or Secret that a workload of `next` needs, and that `next` changes.
    pub fn changed_source<'w>(
        &self,
        next: &Self,
        workload: &'w WorkloadPlan,
    ) -> Option<&'w (&'static str, String)> {
        let contents = |plan: &Self, (kind, name): &(&str, String)| {
            let object = plan.objects.iter().find(|it| it.is(kind, &workload.namespace, name))?;
            Some(
                ["data", "binaryData", "stringData"]
                    .map(|key| object.node.get(key).map(Value::from)),
            )
        };
        let mut required = workload.template.required_objects.iter();
        required.find(|object| contents(self, object) != contents(next, object))
    }
}

/// Describes a change of a workload whose effect a user may not expect.
fn warning(
    [installed, plan]: [&KubePlan; 2],
    old: &WorkloadPlan,
    new: &WorkloadPlan,
) -> Option<Diagnostic> {
    let changed = installed.changed_source(plan, new);
    let (message, help) = match (&new.kind, old.template.source == new.template.source, changed) {
        _ if new.is_hook => return None,
        (WorkloadKind::Job(_), false, _) => (
            "its template is immutable, so `kubectl apply` fails while the old Job exists; Squall deletes that first".to_owned(),
            "delete it in your deployment too, give it a new name, or make it a Helm hook",
        ),
        (kind, true, Some((source, name))) if !kind.is_job() => (
            format!("the {source} {name} changes, but the pod template does not, so applying it replaces no pod"),
            "add a checksum of its contents as an annotation, or restart the workload in your deployment",
        ),
        _ => return None,
    };
    Some(
        Diagnostic::at(new.origin.clone(), format!("{} {}: {message}", new.kind.name(), new.name))
            .help(help),
    )
}
