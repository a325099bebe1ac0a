//! The experiments that apply to every service: kills, partitions from callers, long outages and redeploys.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use squall_container::SKIPPED;
use squall_container::images::{self, ImageKind};
use squall_fault::LinkFault;
use squall_kubernetes::plan::WorkloadKind;
use squall_record::untrusted::list_names;
use squall_scenario::file::{
    Links, LoadChange, PhaseLength, ProcessAction, RequestPace, ScenarioPhase, ScenarioStep,
    StepAction,
};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::experiment::{ExperimentPlanner, experiment, located, on_hosts, pause, step};

/// Time until a killed container is started again.
const DOWNTIME: Duration = Duration::from_secs(5);

/// Duration of a partition. It exceeds common timeouts of up to 5 s.
const PARTITION: Duration = Duration::from_secs(6);

/// Duration of an outage. Common reconnection backoffs reach their limit in this time.
const OUTAGE: Duration = Duration::from_secs(240);

/// The time between the requests of a client during an outage.
const OUTAGE_INTERVAL: Duration = Duration::from_secs(10);

const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(900);

/// Maximum number of services in the name of an experiment.
const NAMED_MAX: usize = 3;

impl<'a> ExperimentPlanner<'a> {
    /// Returns the services that faults target: first those that requests reach, then other callees.
    pub(crate) fn targets(&self) -> Vec<&'a OutlineUnit> {
        let units = self.plan.outline.units.iter();
        let mut all = Vec::from_iter(units.filter(|unit| is_target(self.plan, unit)));
        all.retain(|unit| !self.found.completed_jobs.contains(&unit.name));
        all.sort_by_key(|unit| {
            let is_reached = self.found.requests.iter().any(|it| it.services.contains(&unit.name));
            (!is_reached, !self.found.calls.iter().any(|(_, callee)| *callee == unit.name))
        });
        all
    }

    /// Kills one replica, so that the others can take over.
    pub(crate) fn kill(&self, unit: &OutlineUnit) -> ScenarioPhase {
        // The kubelet restarts a container.
        let downtime = self.is_compose().then_some(DOWNTIME);
        let kill = on_hosts(ProcessAction::Kill, &unit.pods[..1], downtime);
        let name = format!("kill {}", first_replica(unit));
        self.interrupting(
            &name,
            vec![kill],
            downtime.unwrap_or_default(),
            slice::from_ref(&unit.name),
        )
    }

    /// Partitions one replica of each service from its callers.
    pub(crate) fn partitions(&self) -> Vec<ScenarioPhase> {
        let (mut all, mut pairs) = (Vec::new(), BTreeSet::new());
        for unit in self.targets() {
            let mut callers = self.callers(unit);
            // A partition affects both directions.
            callers.retain(|caller| !pairs.contains(&(unit.name.clone(), caller.clone())));
            pairs.extend(callers.iter().map(|caller| (caller.clone(), unit.name.clone())));
            if !callers.is_empty() {
                let (from, to) =
                    (list_names(callers.iter().cloned(), NAMED_MAX), first_replica(unit));
                let length = PhaseLength::For(PARTITION + Duration::from_millis(500));
                let steps = vec![partition(&unit.pods[..1], &callers, PARTITION)];
                all.push(ScenarioPhase {
                    steps,
                    ..experiment(&format!("partition {from} from {to}"), length)
                });
            }
        }
        all
    }

    /// Makes the callees unavailable for minutes. Those that do not depend on each other share an outage.
    pub(crate) fn outages(&self) -> Vec<ScenarioPhase> {
        let mut groups: Vec<Vec<String>> = Vec::new();
        for unit in self.targets().into_iter().filter(|it| !self.callers(it).is_empty()) {
            let is_related =
                |other: &String| self.reaches(&unit.name, other) || self.reaches(other, &unit.name);
            match groups.iter_mut().find(|group| !group.iter().any(is_related)) {
                Some(group) => group.push(unit.name.clone()),
                None => groups.push(vec![unit.name.clone()]),
            }
        }
        let active = self.clients.iter().filter(|client| !client.idle);
        let load = Vec::from_iter(active.map(|client| {
            let load = match client.pace {
                RequestPace::Open { .. } => {
                    LoadChange::Pace(RequestPace::Open { period: OUTAGE_INTERVAL })
                }
                RequestPace::Closed { .. } => pause(OUTAGE_INTERVAL),
            };
            (client.name.value.clone(), load)
        }));
        let outages = groups.into_iter().map(|group| {
            let fault = if self.is_compose() {
                on_hosts(ProcessAction::Kill, &group, Some(OUTAGE))
            } else {
                let units = self.targets().into_iter().filter(|it| group.contains(&it.name));
                let callers = BTreeSet::from_iter(units.flat_map(|unit| self.callers(unit)));
                partition(&group, &Vec::from_iter(callers), OUTAGE)
            };
            let name = format!(
                "{} down for {} min",
                list_names(group.iter().cloned(), NAMED_MAX),
                OUTAGE.as_secs() / 60
            );
            let phase = experiment(&name, PhaseLength::For(OUTAGE + self.startup(&group)));
            ScenarioPhase { load: load.clone(), steps: vec![fault], ..phase }
        });
        outages.collect()
    }

    /// Redeploys the user's own services or, if all images are well known, the first service. Returns
    /// the experiments and the services.
    pub(crate) fn redeploys(&self) -> (Vec<ScenarioPhase>, Vec<String>) {
        let targets = self.targets();
        let is_target = |name: &String| targets.iter().any(|unit| unit.name == *name);
        let is_application = |kind| matches!(kind, None | Some(ImageKind::Base));
        match &self.plan.cluster {
            PlannedSystem::Compose(system) => {
                let services = system.services.iter();
                let services =
                    services.filter(|one| is_target(&one.name) && self.plan.is_server(&one.name));
                let services = applications_or_first(services.collect(), |one| {
                    is_application(one.image_kind())
                });
                let names = Vec::from_iter(services.iter().map(|service| service.name.clone()));
                let redeploy = (!names.is_empty()).then(|| {
                    let name = format!("redeploy {}", list_names(names.iter().cloned(), NAMED_MAX));
                    let recreate = on_hosts(ProcessAction::Recreate, &names, None);
                    self.interrupting(&name, vec![recreate], Duration::ZERO, &names)
                });
                (Vec::from_iter(redeploy), names)
            }
            PlannedSystem::Kubernetes(system, _) => {
                let workloads = system.workloads.iter().filter(|workload| {
                    is_target(&workload.name)
                        && matches!(workload.kind, WorkloadKind::Deployment(_))
                });
                let workloads = applications_or_first(workloads.collect(), |workload| {
                    let mut containers = workload.template.containers.iter();
                    containers.any(|one| {
                        is_application(images::known(&one.image).map(|image| image.kind))
                    })
                });
                let rollouts = workloads.iter().map(|workload| {
                    let name = &workload.name;
                    let length = PhaseLength::Rollout {
                        target: name.clone().into(),
                        within: ROLLOUT_TIMEOUT,
                    };
                    let steps =
                        vec![on_hosts(ProcessAction::Recreate, slice::from_ref(name), None)];
                    (
                        ScenarioPhase { steps, ..experiment(&format!("redeploy {name}"), length) },
                        name.clone(),
                    )
                });
                rollouts.unzip()
            }
        }
    }

    pub(crate) fn is_compose(&self) -> bool {
        matches!(self.plan.cluster, PlannedSystem::Compose(_))
    }

    /// Returns the services that were seen to call `unit`, or that declare it as a dependency.
    fn callers(&self, unit: &OutlineUnit) -> Vec<String> {
        let callers = self.targets().into_iter().filter(|it| {
            it.dependencies.contains(&unit.name)
                || self.found.calls.contains(&(it.name.clone(), unit.name.clone()))
        });
        Vec::from_iter(BTreeSet::from_iter(callers.map(|it| it.name.clone())))
    }

    /// Returns true if `caller` calls `callee`, directly or through other services.
    fn reaches(&self, caller: &str, callee: &str) -> bool {
        let (mut pending, mut seen) = (vec![callee.to_owned()], BTreeSet::new());
        while let Some(name) = pending.pop() {
            let callers = self.plan.outline.unit(&name).map(|unit| self.callers(unit));
            pending.extend(callers.into_iter().flatten().filter(|it| seen.insert(it.clone())));
        }
        seen.contains(caller)
    }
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

/// Returns the name of the replica that faults target.
pub(crate) fn first_replica(unit: &OutlineUnit) -> &str {
    if unit.pods.len() == 1 { &unit.name } else { &unit.pods[0] }
}

fn partition(one: &[String], other: &[String], duration: Duration) -> ScenarioStep {
    let links = Links::between(Some(located(one)), Some(located(other)));
    let action = StepAction::on_links(LinkFault::Cut, links);
    ScenarioStep { duration: Some(duration), ..step(Duration::ZERO, action) }
}

fn applications_or_first<T>(mut all: Vec<T>, is_application: impl Fn(&T) -> bool) -> Vec<T> {
    if all.iter().any(&is_application) {
        all.retain(is_application);
    } else {
        all.truncate(1);
    }
    all
}
