//! Recognizes the well-known programs that the services of a system run.

use squall_container::images::{self, ImageKind, KnownImage};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::services::is_target;

/// Returns the services with a well-known server that is not a proxy and does not only monitor.
pub(crate) fn datastores(plan: &ScenarioPlan) -> Vec<String> {
    let is_datastore = |it: &KnownImage| {
        matches!(it.kind, ImageKind::Server | ImageKind::Emulated(_))
            && !it.is_proxy
            && !it.is_monitoring
    };
    let units = plan.outline.units.iter().filter(|unit| is_target(plan, unit));
    let units = units.filter(|unit| of(plan, unit).into_iter().flatten().any(is_datastore));
    units.map(|unit| unit.name.clone()).collect()
}

/// Returns true if a container of the service runs the user's own program.
pub(crate) fn is_application(plan: &ScenarioPlan, unit: &OutlineUnit) -> bool {
    of(plan, unit).iter().any(|it| it.is_none_or(|it| it.kind == ImageKind::Base))
}

pub(crate) fn is_proxy(plan: &ScenarioPlan, unit: &OutlineUnit) -> bool {
    of(plan, unit).iter().all(|it| it.is_some_and(|it| it.is_proxy))
}

/// Returns the well-known program of each container. Its command takes precedence over the name of its image.
fn of(plan: &ScenarioPlan, unit: &OutlineUnit) -> Vec<Option<&'static KnownImage>> {
    let identify = |args: &[String], emulator: Option<&str>, image: Option<&str>| {
        images::known_command(args)
            .or_else(|| image.into_iter().chain(emulator).find_map(images::known))
    };
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let services = system.services.iter().filter(|it| it.name == unit.name);
            let known = services.map(|it| {
                let image = it.image.as_ref().filter(|_| it.build.is_none());
                let emulator = it.implementation.is_emulator().then(|| it.implementation.program());
                identify(&it.launch.args, emulator, image.map(|it| it.value.as_str()))
            });
            known.collect()
        }
        PlannedSystem::Kubernetes(system, _) => {
            let workloads = system.workloads.iter().filter(|it| it.name == unit.name);
            let containers = workloads.flat_map(|it| &it.template.containers);
            containers.map(|it| identify(&it.args, it.emulator, Some(&it.image))).collect()
        }
    }
}
