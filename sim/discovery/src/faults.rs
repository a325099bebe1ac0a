//! Chooses the faults of the default scenario: kills, partitions from dependencies, the faults of
//! datastores, and a redeploy.

use squall_container::SKIPPED;
use squall_container::images::{self, ImageKind};
use squall_kubernetes::plan::WorkloadKind;
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::phases::FaultPhase;
use crate::text::{list, quote, seconds};
use crate::{Discovery, datastores};

/// Time until a killed container is started again, in seconds.
pub(crate) const KILL_S: u64 = 10;

/// Duration of a partition, in seconds. It exceeds common timeouts of up to 5 s.
const PARTITION_S: u64 = 6;

/// Maximum number of kills, and of partitions. Each costs about half a minute of virtual time.
const TARGETS_MAX: usize = 8;

/// Maximum number of Deployments that are restarted.
const ROLLOUTS_MAX: usize = 3;

/// The faults in the order of injection.
#[derive(Default)]
pub(crate) struct FaultPlan {
    pub(crate) outages: Vec<FaultPhase>,
    /// The faults that replace containers, and may therefore hide an earlier loss.
    pub(crate) replacements: Vec<FaultPhase>,
    pub(crate) redeployed: Vec<String>,
    /// Sentences for the description.
    pub(crate) notes: Vec<String>,
    pub(crate) is_simulated: bool,
}

pub(crate) fn choose(plan: &ScenarioPlan, discovery: &Discovery, is_simulated: bool) -> FaultPlan {
    let is_datastore = |unit: &OutlineUnit| discovery.datastores.contains_key(&unit.name);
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
        let is_reached = is_reached || is_datastore(unit);
        (!is_reached, !discovery.calls.iter().any(|(_, called)| *called == unit.name))
    });
    let omitted = ranked.split_off(ranked.len().min(TARGETS_MAX));
    let targets = Vec::from_iter(all.iter().copied().filter(|unit| ranked.contains(unit)));
    let (redeploy, redeployed) = redeploy(plan, &targets);
    let mut faults = FaultPlan { is_simulated, redeployed, ..FaultPlan::default() };
    // Only one replica is affected, so that the others can take over.
    for pod in targets.iter().map(|unit| &unit.pods[0]) {
        let (step, duration_s) = match plan.cluster {
            PlannedSystem::Compose(_) => (format!("kill: {}, for: {KILL_S}s", quote(pod)), KILL_S),
            // The kubelet restarts the container.
            PlannedSystem::Kubernetes(..) => (format!("kill: {}", quote(pod)), 0),
        };
        faults.outages.push(FaultPhase::new(format!("kill {pod}"), &step, duration_s));
    }
    let mut pairs: Vec<(String, &String)> = Vec::new();
    for unit in &targets {
        let mut callers = callers(unit);
        // A partition affects both directions.
        callers.retain(|caller| !pairs.contains(&(unit.name.clone(), caller)));
        pairs.extend(callers.iter().map(|caller| (caller.clone(), &unit.name)));
        if !callers.is_empty() {
            let ends = format!("between: {}, and: [{}]", quote(&unit.pods[0]), list(&callers));
            let step = format!("partition: {{{ends}}}, for: {PARTITION_S}s");
            let phase = FaultPhase::new(format!("partition {}", unit.pods[0]), &step, PARTITION_S);
            faults.outages.push(FaultPhase { omits_burst: true, ..phase });
        }
    }
    for unit in targets.iter().filter(|unit| is_datastore(unit)) {
        datastores::add(plan, discovery, unit, &mut faults);
    }
    // This is last, so that a service can migrate a database that is now empty.
    faults.replacements.extend(redeploy);
    if !omitted.is_empty() {
        let omitted = Vec::from_iter(omitted.iter().map(|unit| unit.name.as_str())).join(", ");
        faults.notes.push(format!("To limit the run time, no fault targets {omitted}."));
    }
    faults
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

/// Redeploys the user's own services or, if all images are well known, the first service. Returns
/// the phases and the services.
fn redeploy(plan: &ScenarioPlan, targets: &[&OutlineUnit]) -> (Vec<FaultPhase>, Vec<String>) {
    let is_target = |name: &String| targets.iter().any(|unit| unit.name == *name);
    let is_application = |kind| matches!(kind, None | Some(ImageKind::Base));
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let services = system.services.iter();
            let services = services.filter(|one| is_target(&one.name) && plan.is_server(&one.name));
            let services =
                applications_or_first(services.collect(), |one| is_application(one.image_kind()));
            let names = Vec::from_iter(services.iter().map(|service| service.name.clone()));
            let step = format!("recreate: [{}]", list(&names));
            let grace_s = services.iter().map(|service| seconds(service.stop_grace)).max();
            let phase =
                grace_s.map(|grace_s| FaultPhase::new("redeploy".to_owned(), &step, grace_s));
            (Vec::from_iter(phase), names)
        }
        PlannedSystem::Kubernetes(system, _) => {
            let workloads = system.workloads.iter().filter(|workload| {
                is_target(&workload.name) && matches!(workload.kind, WorkloadKind::Deployment(_))
            });
            let workloads = applications_or_first(workloads.collect(), |workload| {
                let mut containers = workload.template.containers.iter();
                containers
                    .any(|one| is_application(images::known(&one.image).map(|image| image.kind)))
            });
            let rollouts = workloads.iter().take(ROLLOUTS_MAX).map(|workload| {
                let (name, step) = (&workload.name, format!("recreate: {}", quote(&workload.name)));
                let phase = FaultPhase::new(format!("redeploy {name}"), &step, 1);
                (FaultPhase { rollout: Some(name.clone()), ..phase }, name.clone())
            });
            rollouts.unzip()
        }
    }
}

fn applications_or_first<T>(mut all: Vec<T>, is_application: impl Fn(&T) -> bool) -> Vec<T> {
    if all.iter().any(&is_application) {
        all.retain(is_application);
    } else {
        all.truncate(1);
    }
    all
}
