//! Chooses the faults that test the durability of a service that stores written values.

use std::collections::BTreeSet;
use std::path::Path;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::plan::ServicePlan;
use squall_compose::{ComposeMount, MountSource};
use squall_fault::disk::FileDamage;
use squall_kubernetes::plan::{PodTemplate, WorkloadKind};
use squall_scenario::file::{Fault, KubectlVerb, ProcessAction, ScenarioPhase, ScenarioStep};
use squall_scenario::{OutlineUnit, PlannedSystem};

use crate::experiment::{ExperimentPlanner, SECOND, on_hosts};
use crate::groups::{POWER_LOSS, REPLACE};
use crate::services::is_target;
use crate::software;
use crate::targets::{Replica, Target};

impl ExperimentPlanner<'_> {
    /// Returns true if the service stores writes that may be checked.
    pub(crate) fn is_datastore(&self, unit: &OutlineUnit) -> bool {
        self.found.datastores.contains_key(&unit.name) && self.may_write()
    }

    /// Returns the power losses and the replacement of a datastore, as far as other experiments do not
    /// cover them.
    pub(crate) fn durability(
        &self,
        target: &Target<'_>,
        is_redeployed: bool,
    ) -> Vec<ScenarioPhase> {
        let unit = target.unit;
        let name = slice::from_ref(&unit.name);
        let pod = &unit.pods[..1];
        let files = &self.found.datastores[&unit.name];
        let replace = |step| {
            self.interrupting(
                &format!("{REPLACE} {}", target.first().label),
                vec![step],
                Duration::ZERO,
                name,
            )
        };

        let (replacement, has_mounts, shares_volume) = match &self.plan.cluster {
            PlannedSystem::Compose(system) => {
                let mut all = system.services.iter();
                let Some(service) = all.find(|it| it.name == unit.name) else { return Vec::new() };
                // An emulator loses its bind mounts.
                let is_replaceable = service.implementation.is_real()
                    || service
                        .mounts
                        .iter()
                        .all(|it| !matches!(it.value.source, MountSource::Path(_)));
                let recreate = || replace(on_hosts(ProcessAction::Recreate, name, None));
                let replacement = self.down_and_up(service, &system.services);
                let replacement =
                    replacement.or_else(|| (is_replaceable && !is_redeployed).then(recreate));
                // A power loss keeps the changes to a shared volume. One with the source code has no data.
                let is_shared = |file: &String| {
                    let is_in = |directory: &String| Path::new(file).starts_with(directory);
                    service.volumes.iter().any(|it| is_in(&it.0))
                        && !service.kept_directories.iter().any(is_in)
                };
                let shares_data = !files.is_empty() && files.iter().all(is_shared);
                (replacement, !service.mounts.is_empty(), shares_data)
            }
            PlannedSystem::Kubernetes(system, _) => {
                let mut all = system.workloads.iter();
                let Some(workload) = all.find(|it| it.name == unit.name) else { return Vec::new() };
                // No controller replaces a standalone pod.
                let is_replaceable = !is_redeployed && !matches!(workload.kind, WorkloadKind::Pod);
                let replacement =
                    is_replaceable.then(|| replace(on_hosts(KubectlVerb::DeletePod, pod, None)));
                let PodTemplate { containers, claims, .. } = &*workload.template;
                let mut mounts = containers.iter().flat_map(|it| &it.mounts);
                let has_mounts = mounts.clone().next().is_some();
                // The pods that share a `ReadWriteOnce` claim lose power together.
                let is_remote =
                    mounts.any(|it| it.shared.is_some() && !claims.contains_key(&it.volume));
                (replacement, has_mounts, is_remote)
            }
        };

        // For an application that keeps its data in memory, a power loss would repeat the kill. One
        // with a mount may store the values compressed or encrypted.
        let has_files = !is_redeployed
            || !files.is_empty()
            || has_mounts
            || software::datastores(self.plan).contains(&unit.name);
        let replicas = target.replicas().into_iter();
        let replicas = replicas.filter(|_| self.is_simulated && !shares_volume && has_files);
        let power_losses = replicas.map(|Replica { label, host }| {
            let steps = vec![on_hosts(Fault::PowerOff, &[host], Some(SECOND))];
            self.interrupting(&format!("{POWER_LOSS} {label}"), steps, SECOND, name)
        });
        power_losses.chain(replacement).collect()
    }

    /// Imitates `docker compose down` and `up` for a service whose data is in an anonymous volume,
    /// which `recreate` would keep.
    fn down_and_up(
        &self,
        service: &ServicePlan,
        all: &[Arc<ServicePlan>],
    ) -> Option<ScenarioPhase> {
        let name = slice::from_ref(&service.name);
        let calls_it =
            |it: &&Arc<ServicePlan>| self.found.calls.contains(&(it.name.clone(), name[0].clone()));
        let callers = all.iter().filter(calls_it).map(|it| it.name.clone());
        // `up` would repeat a job that creates the schema, but no step does.
        let has_job = callers.clone().any(|it| self.found.completed_jobs.contains(&it));
        let is_anonymous = has_anonymous_volume(service, &self.found.datastores[&service.name]);
        if !is_anonymous || has_job || !service.implementation.is_real() || !self.is_simulated {
            return None;
        }
        let grace = service.stop_grace;
        let started = service.stop_grace + 2 * SECOND;
        let mut steps = vec![
            on_hosts(ProcessAction::Stop, name, Some(started)),
            ScenarioStep {
                at: grace + SECOND,
                ..on_hosts(Fault::Damage(FileDamage::Wipe), name, None)
            },
        ];
        // `up` also starts the callers again, which may create the schema.
        let is_running =
            |name: &String| self.plan.outline.unit(name).is_some_and(|it| is_target(self.plan, it));
        let callers = Vec::from_iter(callers.filter(is_running));
        let at = started + SECOND + self.startup(name);
        if !callers.is_empty() {
            steps.push(ScenarioStep { at, ..on_hosts(ProcessAction::Restart, &callers, None) });
        }
        Some(self.interrupting(&format!("{REPLACE} {}", service.name), steps, at, &callers))
    }
}

/// Returns true if the data is in an anonymous volume, and no named volume or bind mount may contain it.
fn has_anonymous_volume(service: &ServicePlan, files: &BTreeSet<String>) -> bool {
    let mounts = service.mounts.iter().map(|mount| &mount.value);
    let explicit = mounts.filter(|mount| mount.source != MountSource::Volume(String::new()));
    let has_data = |path: &str| files.iter().any(|file| Path::new(file).starts_with(path));
    // A substitute may keep its files elsewhere than the image does.
    let is_exact = service.launch.image.is_some() && !files.is_empty();
    let is_directory = |it: &ComposeMount| {
        matches!(it.source, MountSource::Volume(_)) || Path::new(&it.target).extension().is_none()
    };
    if explicit.clone().any(|it| has_data(&it.target) || (!is_exact && is_directory(it))) {
        return false;
    }
    service.kept_directories.iter().any(|path| {
        explicit.clone().all(|mount| mount.target != **path) && (files.is_empty() || has_data(path))
    })
}
