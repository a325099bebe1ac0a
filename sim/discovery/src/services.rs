//! The short experiments that apply to every service: kills, partitions and redeploys.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use squall_container::SKIPPED;
use squall_fault::LinkFault;
use squall_kubernetes::plan::WorkloadKind;
use squall_record::untrusted::list_names;
use squall_scenario::file::{
    Links, PhaseLength, ProcessAction, ScenarioPhase, ScenarioStep, StepAction,
};
use squall_scenario::{OutlineUnit, PlannedSystem, ScenarioPlan};

use crate::experiment::{ExperimentPlanner, experiment, located, on_hosts, step};
use crate::groups::KILL;
use crate::software;
use crate::targets::{Replica, Target};

/// Maximum number of services in the name of an experiment.
pub(crate) const NAMED_MAX: usize = 3;

/// Time until a killed container is started again.
pub(crate) const DOWNTIME: Duration = Duration::from_secs(5);

/// Duration of a partition. It exceeds common timeouts of up to 5 s.
const PARTITION: Duration = Duration::from_secs(6);

impl ExperimentPlanner<'_> {
    /// Kills one replica at a time, so that the others can take over.
    pub(crate) fn kills(&self, target: &Target<'_>) -> Vec<ScenarioPhase> {
        // The kubelet restarts a container.
        let downtime = self.is_compose().then_some(DOWNTIME);
        let replicas = target.replicas().into_iter().chain(self.only_called_member(target));
        let kills = replicas.map(|Replica { label, host }| {
            let steps = vec![on_hosts(ProcessAction::Kill, &[host], downtime)];
            self.interrupting(
                &format!("{KILL} {label}"),
                steps,
                downtime.unwrap_or_default(),
                &target.services,
            )
        });
        // All kills get the backlog, because the members of a group must have the same steps.
        let has_queue = self.targets().iter().any(|it| self.may_consume_queue(it));
        let kills = kills.map(|phase| if has_queue { self.with_backlog(phase) } else { phase });
        kills.map(|phase| self.with_high_rate(phase)).collect()
    }

    /// Returns true for an application that receives no requests, and calls a service that an
    /// independent application calls too, as a consumer and a producer call their broker.
    fn may_consume_queue(&self, target: &Target<'_>) -> bool {
        let calls = &self.found.calls;
        let name = &target.unit.name;
        let is_called = calls.iter().any(|(_, callee)| callee == name);
        if is_called
            || self.found.is_reached(name)
            || !software::is_application(self.plan, target.unit)
        {
            return false;
        }

        let is_producer = |other: &String| {
            let unit = self.plan.outline.unit(other);
            unit.is_some_and(|it| software::is_application(self.plan, it))
                && !target.services.contains(other)
                && !calls.contains(&(name.clone(), other.clone()))
        };
        let mut brokers = calls.iter().filter(|(caller, _)| caller == name);
        brokers.any(|(_, broker)| calls.iter().any(|(from, to)| to == broker && is_producer(from)))
    }

    /// Partitions one replica of each service from its callers, and a member of a cluster from all hosts.
    pub(crate) fn partitions(&self) -> Vec<ScenarioPhase> {
        let mut all = Vec::new();
        let mut pairs = BTreeSet::new();
        for target in self.targets() {
            if let Some(roles) = &target.roles {
                all.extend(roles.iter().map(|role| {
                    let links = Links::between(Some(located(slice::from_ref(role))), None);
                    (format!("isolate {role}"), cut(links, PARTITION))
                }));
                continue;
            }

            // A partition affects both directions.
            let name = &target.unit.name;
            let mut callers = self.callers(&target.services);
            callers.retain(|caller| !pairs.contains(&(name.clone(), caller.clone())));
            pairs.extend(callers.iter().map(|caller| (caller.clone(), name.clone())));
            if !callers.is_empty() {
                let Replica { label, host } = target.first();
                let from = list_names(callers.iter().cloned(), NAMED_MAX);
                all.push((
                    format!("partition {from} from {label}"),
                    partition(&[host], &callers, PARTITION),
                ));
            }
        }

        let length = || PhaseLength::For(PARTITION + Duration::from_millis(500));
        let phases = all
            .into_iter()
            .map(|(name, step)| ScenarioPhase { steps: vec![step], ..experiment(&name, length()) });
        phases.collect()
    }

    /// Returns the user's own services or, if all images are well known, the first service. On Kubernetes, only
    /// Deployments count.
    pub(crate) fn redeployed(&self) -> Vec<String> {
        let mut names = match &self.plan.cluster {
            PlannedSystem::Compose(system) => {
                let names = system.services.iter().map(|it| it.name.clone());
                Vec::from_iter(names.filter(|name| self.plan.is_server(name)))
            }
            PlannedSystem::Kubernetes(system, _) => {
                let all = system.workloads.iter();
                let deployments = all.filter(|it| matches!(it.kind, WorkloadKind::Deployment(_)));
                deployments.map(|it| it.name.clone()).collect()
            }
        };
        let units = self.units();
        let unit = |name: &String| units.iter().find(|unit| unit.name == *name);
        names.retain(|name| unit(name).is_some());

        let is_application =
            |name: &String| unit(name).is_some_and(|it| software::is_application(self.plan, it));
        if names.iter().any(is_application) {
            names.retain(is_application);
        } else {
            names.truncate(1);
        }
        names
    }

    /// Recreates the containers of Compose services together.
    pub(crate) fn redeploy(&self, services: &[String]) -> Option<ScenarioPhase> {
        (self.is_compose() && !services.is_empty()).then(|| {
            let name = format!("redeploy {}", list_names(services.iter().cloned(), NAMED_MAX));
            let recreate = on_hosts(ProcessAction::Recreate, services, None);
            self.interrupting(&name, vec![recreate], Duration::ZERO, services)
        })
    }

    pub(crate) fn is_compose(&self) -> bool {
        matches!(self.plan.cluster, PlannedSystem::Compose(_))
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
        && !only_runs_commands(plan, unit)
}

/// Returns true for a service that exists only to run the user's commands or generated workload.
fn only_runs_commands(plan: &ScenarioPlan, unit: &OutlineUnit) -> bool {
    let scenario = &plan.scenario;
    let commands = scenario.exec_commands().chain(scenario.property_commands());
    let generated = scenario.generated_workload.iter().map(|it| &it.service);
    let mut hosts = commands.map(|it| &it.target).chain(generated);
    hosts.any(|it| it.value == unit.name || unit.pods.contains(it)) && plan.is_idle(&unit.name)
}

pub(crate) fn partition(one: &[String], other: &[String], duration: Duration) -> ScenarioStep {
    cut(Links::between(Some(located(one)), Some(located(other))), duration)
}

fn cut(links: Links, duration: Duration) -> ScenarioStep {
    let action = StepAction::on_links(LinkFault::Cut, links);
    ScenarioStep { duration: Some(duration), ..step(Duration::ZERO, action) }
}
