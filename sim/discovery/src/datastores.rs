//! Finds the well-known datastores of a system, and chooses the faults that test the durability of a
//! service that stores written values.

use std::collections::BTreeSet;
use std::path::Path;

use squall_compose::plan::ServicePlan;
use squall_compose::{ComposeMount, MountSource};
use squall_container::images::{self, ImageKind};
use squall_kubernetes::plan::WorkloadKind;
use squall_record::Implementation;
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::Discovery;
use crate::faults::{FaultPlan, is_target};
use crate::phases::FaultPhase;
use crate::text::{list, quote, seconds};

/// Time from a power loss until the next one, in addition to the measured startup, in seconds. It
/// exceeds the timeout of a write that the power loss interrupts.
const POWER_CYCLE_S: u64 = 12;

/// Returns the services with a well-known server that is not a proxy and does not only monitor.
pub(crate) fn well_known(plan: &ScenarioPlan) -> Vec<String> {
    let is_datastore = |unit: &&OutlineUnit| {
        let all = plan.outline.containers.iter();
        let mut containers = all.filter(|it| it.name.split('/').next() == Some(&unit.name));
        containers.any(|it| {
            let is_emulated = it.implementation == Implementation::Emulator;
            let by_image = it.image.as_deref().and_then(images::known);
            let known = by_image.or_else(|| images::known(&it.program).filter(|_| is_emulated));
            known.is_some_and(|it| {
                matches!(it.kind, ImageKind::Server | ImageKind::Emulated(_))
                    && !it.is_proxy
                    && !it.is_monitoring
            })
        })
    };
    let units = plan.outline.units.iter().filter(|unit| is_target(plan, unit));
    units.filter(is_datastore).map(|unit| unit.name.clone()).collect()
}

/// Adds a power loss and a replacement of `unit`, as far as the other faults do not cover them.
pub(crate) fn add(plan: &ScenarioPlan, found: &Discovery, unit: &OutlineUnit, to: &mut FaultPlan) {
    let (name, target, pod) = (&unit.name, quote(&unit.name), quote(&unit.pods[0]));
    let (files, is_redeployed) = (&found.datastores[name], to.redeployed.contains(name));
    to.notes.push(format!("{name} stores the writes, so its durability is tested."));
    let power_off = format!("power_off: {pod}, for: 1s");
    let mut power_loss = FaultPhase::new(format!("power loss of {name}"), &power_off, 2);
    let replace = |step: &str, grace_s| FaultPhase::new(format!("replace {name}"), step, grace_s);
    let mut replacement = None;
    let (has_mounts, shares_volume) = match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let Some(service) = system.services.iter().find(|it| it.name == *name) else { return };
            // Unsynced data survives some power losses. Kubernetes would delay a further restart.
            let cycle_s = POWER_CYCLE_S + seconds(found.container_startup);
            power_loss = power_loss.then(cycle_s, power_off, 2);
            let (grace_s, unmounted) = (seconds(service.stop_grace), unmounted(service, files));
            to.notes.extend(unmounted.map(|(path, _)| format!(
                "{name} has no named volume for {path}, so `docker compose down` discards its data. Add `volumes: \
                 [{name}-data:{path}]` to the service, and `volumes: {{{name}-data: {{}}}}` to the file, unless the data is a cache or a log."
            )));
            // `recreate` keeps anonymous volumes, but `down` and `up` start with new ones.
            let is_guest = service.implementation.is_real();
            let mut sources = service.mounts.iter().map(|mount| &mount.value.source);
            let calls_it = |caller: &str| found.calls.contains(&(caller.to_owned(), name.clone()));
            let callers = Vec::from_iter(system.services.iter().filter(|it| calls_it(&it.name)));
            // `up` would repeat a job that creates the schema, but no step does.
            let has_job = callers.iter().any(|it| found.completed_jobs.contains(&it.name));
            if is_guest && to.is_simulated && !has_job && matches!(unmounted, Some((_, true))) {
                let stop = replace(&format!("stop: {target}, for: {}s", grace_s + 2), 0);
                let mut wipe = stop.then(grace_s + 1, format!("wipe: {target}"), 1);
                // `up` also starts the callers again, which may create the schema.
                let at_s = wipe.duration_s + 1 + seconds(found.container_startup);
                let is_running =
                    |name: &str| plan.outline.unit(name).is_some_and(|it| is_target(plan, it));
                let callers = Vec::from_iter(callers.into_iter().filter(|it| is_running(&it.name)));
                if let Some(grace_s) = callers.iter().map(|it| seconds(it.stop_grace)).max() {
                    let names = list(callers.iter().map(|it| &it.name));
                    wipe = wipe.then(at_s, format!("restart: [{names}]"), grace_s);
                }
                replacement = Some(wipe);
            } else if !is_guest && sources.any(|it| matches!(it, MountSource::Path(_))) {
                to.notes.push(format!("{name} is not replaced: its emulator loses bind mounts."));
            } else if !is_redeployed {
                replacement = Some(replace(&format!("recreate: {target}"), grace_s));
            }
            (!service.mounts.is_empty(), !service.volumes.is_empty())
        }
        PlannedSystem::Kubernetes(system, _) => {
            let Some(workload) = system.workloads.iter().find(|it| it.name == *name) else {
                return;
            };
            // No controller replaces a standalone pod.
            if !is_redeployed && !matches!(workload.kind, WorkloadKind::Pod) {
                let grace_s = seconds(workload.template.grace);
                replacement = Some(replace(&format!("delete_pod: {pod}"), grace_s));
            }
            let mut mounts = workload.template.containers.iter().flat_map(|it| &it.mounts);
            (mounts.clone().next().is_some(), mounts.any(|it| it.shared.is_some()))
        }
    };
    to.replacements.extend(replacement);
    if !to.is_simulated || shares_volume {
        let reason = if shares_volume { "it shares a volume" } else { "this is a real platform" };
        to.notes.push(format!("{name} is not tested for a power loss, because {reason}."));
    } else if !is_redeployed || !files.is_empty() || has_mounts {
        // For an application that keeps its data in memory, this would repeat the kill. One with a
        // mount may store the values compressed or encrypted.
        to.outages.push(power_loss);
    }
}

/// Returns the directory with the data unless a named volume or a bind mount may contain it, and
/// whether it is an anonymous volume.
fn unmounted<'a>(service: &'a ServicePlan, files: &'a BTreeSet<String>) -> Option<(&'a str, bool)> {
    let mounts = service.mounts.iter().map(|mount| &mount.value);
    let explicit = mounts.filter(|mount| mount.source != MountSource::Volume(String::new()));
    let has_data = |path: &str| files.iter().any(|file| Path::new(file).starts_with(path));
    // A substitute may keep its files elsewhere than the image does.
    let is_exact = service.launch.image.is_some() && !files.is_empty();
    let is_directory = |it: &ComposeMount| {
        matches!(it.source, MountSource::Volume(_)) || Path::new(&it.target).extension().is_none()
    };
    if explicit.clone().any(|it| has_data(&it.target) || (!is_exact && is_directory(it))) {
        return None;
    }
    let anonymous = service.kept_directories.iter().find(|path| {
        explicit.clone().all(|mount| mount.target != **path) && (files.is_empty() || has_data(path))
    });
    let parent = || Some((Path::new(files.first()?).parent()?.to_str()?, false));
    anonymous.map(|path| (path.as_str(), true)).or_else(parent)
}
