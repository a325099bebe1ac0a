//! What a deployment changes, compared with the version in which the system starts.

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_compose::MountSource;
use squall_kubernetes::InstallStep;
use squall_kubernetes::plan::WorkloadPlan;

use super::PlannedSystem;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionChanges {
    /// The services or workloads whose containers are added, removed or replaced, apart from hooks.
    pub units: BTreeSet<String>,
    /// The other workloads whose pods would start with a changed ConfigMap or Secret.
    pub reconfigured: BTreeSet<String>,
    /// The volumes and claims that are added, removed or mounted elsewhere.
    pub volumes: BTreeSet<String>,
    /// The Jobs and pods that run as hooks, whether or not they have changed.
    pub hooks: BTreeSet<String>,
    /// Whether any Kubernetes object differs.
    has_other_objects: bool,
}

impl VersionChanges {
    pub(super) fn new(first: &PlannedSystem, next: &PlannedSystem) -> Self {
        let versions = [first, next];
        let services = versions.map(|it| {
            let services = it.compose().into_iter().flat_map(|plan| &plan.services);
            Vec::from_iter(services.map(|it| (&it.name, (it.revision, it.replicas.value))))
        });
        let workloads = versions.map(|it| {
            Vec::from_iter(it.workloads().map(|it| (&it.name, (&it.template.source, it.replicas))))
        });
        let mut changes = Self {
            units: differences(&services).chain(differences(&workloads)).cloned().collect(),
            volumes: differences(&versions.map(PlannedSystem::mounts)).cloned().collect(),
            ..Self::default()
        };

        let Some((old, new)) = first.kubernetes().zip(next.kubernetes()) else { return changes };
        let kept =
            next.workloads().filter(|it| it.is_restartable() && !changes.units.contains(&it.name));
        let reconfigured = kept.filter(|it| old.changed_source(new, it).is_some());
        changes.reconfigured = reconfigured.map(|it| it.name.clone()).collect();

        changes.hooks.extend(new.install_steps.iter().filter_map(|step| match step {
            InstallStep::Hook(_, hook) if hook.runs_to_completion() => Some(hook.name.clone()),
            _ => None,
        }));
        changes.has_other_objects = old.documents != new.documents;
        changes
    }

    /// Returns true if nothing that is deployed differs, provided that equal image names have equal contents.
    pub fn is_empty(&self) -> bool {
        self.units.is_empty() && self.reconfigured.is_empty() && !self.has_other_objects
    }
}

impl PlannedSystem {
    /// Returns this version with the revisions that make a deployment replace the Compose services among `names`.
    pub(super) fn with_revision(&self, names: &BTreeSet<String>, revision: usize) -> Self {
        let mut system = self.clone();
        if let Self::Compose(plan) = &mut system {
            let named = plan.services.iter_mut().filter(|it| names.contains(&it.name));
            named.for_each(|service| Arc::make_mut(service).revision = revision);
        }
        system
    }

    /// Returns the Kubernetes workloads that are not hooks.
    pub(super) fn workloads(&self) -> impl Iterator<Item = &Arc<WorkloadPlan>> {
        self.kubernetes().into_iter().flat_map(|plan| &plan.workloads).filter(|it| !it.is_hook)
    }

    /// Returns each named volume or claim with a directory at which it is mounted.
    fn mounts(&self) -> Vec<(&String, &String)> {
        let services = self.compose().into_iter().flat_map(|plan| &plan.services);
        let volumes = services.flat_map(|it| &it.mounts).filter_map(|it| match &it.value.source {
            MountSource::Volume(name) if !name.is_empty() => Some((name, &it.value.target)),
            _ => None,
        });
        let claims = self.workloads().flat_map(|it| {
            let mounts = it.template.all_containers().flat_map(|it| &it.mounts);
            mounts.filter_map(|mount| {
                Some((it.template.claims.get(&mount.volume)?, &mount.directory))
            })
        });
        volumes.chain(claims).collect()
    }
}

/// Returns the names of the entries that only one of two lists has.
fn differences<'a, T: PartialEq>(
    [one, other]: &'a [Vec<(&'a String, T)>; 2],
) -> impl Iterator<Item = &'a String> {
    one.iter()
        .chain(other)
        .filter(|it| one.contains(it) != other.contains(it))
        .map(|(name, _)| *name)
}
