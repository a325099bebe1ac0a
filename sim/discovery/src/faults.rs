//! Chooses the faults of the default scenario: kills, partitions from dependencies, and a redeploy.

use squall_container::SKIPPED;
use squall_container::images::{self, ImageKind};
use squall_fault::LinkFault;
use squall_kubernetes::plan::WorkloadKind;
use squall_scenario::file::{Links, Located, ProcessAction, StepAction};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::Discovery;

/// Maximum number of kills, and of partitions. Each costs about half a minute of virtual time.
const TARGETS_MAX: usize = 8;

/// Maximum number of Deployments that are restarted.
const ROLLOUTS_MAX: usize = 3;

/// Returns the faults in the order of injection, and the services that the limit excludes.
pub(crate) fn choose(plan: &ScenarioPlan, discovery: &Discovery) -> (Vec<StepAction>, Vec<String>) {
    let all = Vec::from_iter(plan.outline.units.iter().filter(|unit| is_target(plan, unit)));
    let callers = |unit: &OutlineUnit| {
        let callers = all.iter().filter(|caller| {
            caller.dependencies.contains(&unit.name)
                || discovery.calls.contains(&(caller.name.clone(), unit.name.clone()))
        });
        Vec::from_iter(callers.map(|caller| caller.name.clone()))
    };
    let mut ranked = all.clone();
    ranked.sort_by_key(|unit| {
        let is_reached = discovery.requests.iter().any(|one| one.services.contains(&unit.name));
        (!is_reached, !discovery.calls.iter().any(|(_, called)| *called == unit.name))
    });
    let omitted = ranked.split_off(ranked.len().min(TARGETS_MAX));
    let targets = Vec::from_iter(all.iter().copied().filter(|unit| ranked.contains(unit)));
    // Only one replica is affected, so that the others can take over.
    let kills = targets
        .iter()
        .map(|unit| StepAction::on_hosts(ProcessAction::Kill, names(&unit.pods[..1])));
    let mut faults = Vec::from_iter(kills);
    let mut pairs: Vec<(String, &String)> = Vec::new();
    for unit in &targets {
        let mut callers = callers(unit);
        // A partition affects both directions.
        callers.retain(|caller| !pairs.contains(&(unit.name.clone(), caller)));
        pairs.extend(callers.iter().map(|caller| (caller.clone(), &unit.name)));
        if !callers.is_empty() {
            let links = Links::between(Some(names(&unit.pods[..1])), Some(names(&callers)));
            faults.push(StepAction::on_links(LinkFault::Cut, links));
        }
    }
    faults.extend(redeploy(plan, &targets));
    (faults, omitted.iter().map(|unit| unit.name.clone()).collect())
}

/// Returns true for a service that keeps running and belongs to the user's system.
pub(crate) fn is_target(plan: &ScenarioPlan, unit: &OutlineUnit) -> bool {
    let is_declared = match &plan.cluster {
        PlannedSystem::Compose(_) => true,
        // Steps cannot target the generated ingress controller, or an ambiguous name.
        PlannedSystem::Kubernetes(system, _) => {
            system.objects.iter().any(|object| object.name == unit.name)
                && plan.outline.units.iter().filter(|other| other.name == unit.name).count() == 1
        }
    };
    is_declared
        && !unit.is_job
        && !unit.pods.is_empty()
        && unit.programs.iter().any(|program| program != SKIPPED)
        // Killing a test suite would hide its exit status.
        && !plan.is_test_suite(&unit.name)
}

/// Redeploys the user's own services or, if all images are well known, the first service.
fn redeploy(plan: &ScenarioPlan, targets: &[&OutlineUnit]) -> Vec<StepAction> {
    let is_target = |name: &String| targets.iter().any(|unit| unit.name == *name);
    let recreate = |names| StepAction::on_hosts(ProcessAction::Recreate, names);
    let is_own = |kind| matches!(kind, None | Some(ImageKind::Base));
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let services = system.services.iter();
            let services = services.filter(|one| is_target(&one.name) && plan.is_server(&one.name));
            let services = own_or_first(services.collect(), |one| is_own(one.image_kind()));
            let services = names(services.iter().map(|service| &service.name));
            Vec::from_iter((!services.is_empty()).then(|| recreate(services)))
        }
        PlannedSystem::Kubernetes(system, _) => {
            let workloads = system.workloads.iter().filter(|workload| {
                is_target(&workload.name) && matches!(workload.kind, WorkloadKind::Deployment(_))
            });
            let workloads = own_or_first(workloads.collect(), |workload| {
                let mut containers = workload.template.containers.iter();
                containers.any(|one| is_own(images::known(&one.image).map(|image| image.kind)))
            });
            let workloads = workloads.iter().take(ROLLOUTS_MAX);
            workloads.map(|one| recreate(names([&one.name]))).collect()
        }
    }
}

fn names<'a>(all: impl IntoIterator<Item = &'a String>) -> Vec<Located<String>> {
    all.into_iter().cloned().map(Located::from).collect()
}

fn own_or_first<T>(mut all: Vec<T>, is_own: impl Fn(&T) -> bool) -> Vec<T> {
    if all.iter().any(&is_own) {
        all.retain(is_own);
    } else {
        all.truncate(1);
    }
    all
}
