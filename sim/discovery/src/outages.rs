//! The experiments in which a dependency is unavailable for a long time. Clients send few requests in them.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_compose::ComposeRestartPolicy;
use squall_fault::HostFault;
use squall_fault::dns::{DnsEffect, DnsRule};
use squall_record::untrusted::list_names;
use squall_scenario::PlannedSystem;
use squall_scenario::file::{
    LoadChange, PhaseLength, ProcessAction, RequestPace, ScenarioPhase, ScenarioStep,
};

use crate::experiment::{ExperimentPlanner, SECOND, experiment, on_hosts, pause};
use crate::services::{NAMED_MAX, partition};
use crate::software;
use crate::targets::Target;

/// Duration of an outage. Common reconnection backoffs reach their limit in this time.
const OUTAGE: Duration = Duration::from_secs(240);

/// How long a service hangs. The first requests then wait for two minutes.
const HANG: Duration = Duration::from_secs(121);

/// Maximum number of services that hang.
const HANGS_MAX: usize = 4;

/// How long a dependency stays unreachable after its callers have started. It exceeds the 30 s for which the drivers
/// of MongoDB and HikariCP try to connect.
const LATE_START: Duration = Duration::from_secs(35);

/// The number of failed starts after which a caller gets its dependencies back. The second start sees what the first
/// has left behind.
const FAILED_STARTS: u32 = 2;

/// The time between the requests of a client.
const INTERVAL: Duration = Duration::from_secs(10);

impl ExperimentPlanner<'_> {
    /// Restarts the callers that have a restart policy while their dependencies are unreachable, as after a reboot.
    pub(crate) fn restarts_without_dependencies(&self) -> Vec<ScenarioPhase> {
        // A replicated store may be durable only while one of its members runs.
        let clusters = self.targets().into_iter().filter(|it| it.roles.is_some());
        let mut stores = software::datastores(self.plan);
        stores.extend(clusters.flat_map(|it| it.services));
        let restarted_callers = |services: &[String]| {
            let mut callers = self.callers(services);
            callers.retain(|it| self.is_always_restarted(it) && !stores.contains(it));
            callers
        };
        let mut targets = self.targets();
        targets.retain(|it| !restarted_callers(&it.services).is_empty());

        let experiments = self.independent_groups(targets).into_iter().map(|group| {
            let services = Vec::from_iter(group.iter().flat_map(|it| it.services.clone()));
            let callers = restarted_callers(&services);
            let duration = 2 * SECOND + self.startup(&callers) + LATE_START;

            let mut steps = if self.is_simulated {
                self.make_unreachable(&services, &callers, duration)
            } else {
                // A DNS fault needs further programs on the local machine.
                vec![self.take_down(&services, duration)]
            };
            // The kubelet restarts a container.
            let restart =
                on_hosts(ProcessAction::Kill, &callers, self.is_compose().then_some(SECOND));
            steps.push(ScenarioStep { at: SECOND, ..restart });

            let name = format!("restart {} without {}", list(&callers), list(&services));
            ScenarioPhase {
                heal_after_exits: (self.is_simulated && self.is_compose()).then_some(FAILED_STARTS),
                ..self.outage(&name, &services, steps, duration)
            }
        });
        experiments.collect()
    }

    /// Pauses each service that an application calls. On Kubernetes, an outage has the same effect.
    pub(crate) fn hangs(&self) -> Vec<ScenarioPhase> {
        let is_called = |target: &Target<'_>| {
            let callers =
                self.found.calls.iter().filter(|(_, callee)| target.services.contains(callee));
            let callers = callers.filter_map(|(caller, _)| self.plan.outline.unit(caller));
            callers
                .filter(|it| !target.services.contains(&it.name))
                .any(|it| self.plan.is_server(&it.name) && !software::is_proxy(self.plan, it))
        };
        let targets = self.targets().into_iter().filter(|it| self.is_compose() && is_called(it));

        let experiments = targets.take(HANGS_MAX).map(|Target { services, .. }| {
            let verb = if services.len() == 1 { "hangs" } else { "hang" };
            let name = format!("{} {verb} for {} min", list(&services), HANG.as_secs() / 60);
            let pause = on_hosts(ProcessAction::Pause, &services, Some(HANG));
            self.outage(&name, &services, vec![pause], HANG)
        });
        experiments.collect()
    }

    /// Makes the callees unavailable for minutes. Those that do not depend on each other share an outage. Of a
    /// cluster of several services, only the leader is down, which then rejoins as a follower.
    pub(crate) fn outages(&self) -> Vec<ScenarioPhase> {
        let is_cluster = |it: &Target<'_>| it.roles.is_some() && it.services.len() > 1;
        let mut targets = self.targets();
        targets.retain(|it| is_cluster(it) || !self.callers(&it.services).is_empty());

        let experiments = self.independent_groups(targets).into_iter().map(|group| {
            let services = Vec::from_iter(group.iter().flat_map(|it| it.services.clone()));
            let hosts = Vec::from_iter(group.iter().flat_map(|it| match &it.roles {
                Some([leader, _]) if is_cluster(it) => vec![leader.clone()],
                _ => it.services.clone(),
            }));

            let name = format!("{} down for {} min", list(&hosts), OUTAGE.as_secs() / 60);
            let length = OUTAGE + self.unobserved_startup(&services);
            self.outage(&name, &services, vec![self.take_down(&hosts, OUTAGE)], length)
        });
        experiments.collect()
    }

    /// Returns an experiment in which `services` are unavailable. Their dependents keep their health checks, which
    /// can leak or crash when a dependency fails.
    fn outage(
        &self,
        name: &str,
        services: &[String],
        steps: Vec<ScenarioStep>,
        length: Duration,
    ) -> ScenarioPhase {
        let mut phase = self.with_few_requests(name, steps, length);
        if let PlannedSystem::Compose(system) = &self.plan.cluster
            && self.is_simulated
        {
            let affected = self.with_dependents(services);
            let has_check = |name: &String| {
                system.services.iter().any(|it| it.name == *name && it.healthcheck.is_some())
            };
            let names = self.units().into_iter().map(|it| it.name.clone());
            let skipped = names.filter(|name| has_check(name) && !affected.contains(name));
            phase.skip_healthchecks.extend(skipped.map(Into::into));
        }
        phase
    }

    /// On Compose the names of `services` stop resolving, as those of a stopped container do. Stopping them
    /// would add other faults: they could lose data, and a restarted caller could get one of their addresses.
    fn make_unreachable(
        &self,
        services: &[String],
        callers: &[String],
        duration: Duration,
    ) -> Vec<ScenarioStep> {
        let PlannedSystem::Compose(system) = &self.plan.cluster else {
            return vec![partition(services, callers, duration)];
        };
        let containers = system.containers.iter().filter(|it| services.contains(&it.service.name));
        let names = BTreeSet::from_iter(containers.flat_map(|it| it.names.iter().cloned()));

        // Each caller has its own fault, which ends early if that caller keeps exiting.
        let steps = callers.chunks(1).map(|caller| {
            let patterns = Vec::from_iter(names.iter().cloned());
            let rule = DnsRule { patterns, effect: DnsEffect::Error, hit: Default::default() };
            on_hosts(HostFault::Dns(vec![rule]), caller, Some(duration))
        });
        steps.collect()
    }

    /// On Kubernetes this is a partition from the callers, because the kubelet restarts a killed container.
    fn take_down(&self, services: &[String], duration: Duration) -> ScenarioStep {
        if self.is_compose() {
            on_hosts(ProcessAction::Kill, services, Some(duration))
        } else {
            partition(services, &self.callers(services), duration)
        }
    }

    fn is_always_restarted(&self, service: &str) -> bool {
        let PlannedSystem::Compose(system) = &self.plan.cluster else { return true };
        let mut policies =
            system.services.iter().filter(|it| it.name == service).map(|it| &it.restart);
        policies.any(|it| {
            !matches!(
                it,
                ComposeRestartPolicy::No | ComposeRestartPolicy::OnFailure { retries_max: Some(_) }
            )
        })
    }

    pub(crate) fn with_few_requests(
        &self,
        name: &str,
        steps: Vec<ScenarioStep>,
        length: Duration,
    ) -> ScenarioPhase {
        let load = self.active_clients().into_iter().map(|client| {
            let load = match client.pace {
                RequestPace::Open { .. } => {
                    LoadChange::Pace(RequestPace::Open { period: INTERVAL })
                }
                RequestPace::Closed { .. } => pause(INTERVAL),
            };
            client.with(load)
        });
        ScenarioPhase { load: load.collect(), steps, ..experiment(name, PhaseLength::For(length)) }
    }
}

fn list(names: &[String]) -> String {
    list_names(names.iter().map(String::as_str), NAMED_MAX)
}
