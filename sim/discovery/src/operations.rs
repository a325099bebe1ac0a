//! The experiments with the planned operations of a Kubernetes cluster: rollouts, pod deletions and drains.

use std::slice;
use std::time::Duration;

use squall_kubernetes::KubePlan;
use squall_kubernetes::plan::{WorkloadKind, WorkloadPlan};
use squall_scenario::PlannedSystem;
use squall_scenario::file::{
    ExpectedQuantity, KubectlVerb, LoadChange, PhaseExpectation, PhaseLength, RequestPace,
    ScenarioClient, ScenarioPhase, StepAction,
};

use crate::experiment::{ExperimentPlanner, SECOND, experiment, located, on_hosts, round_up, step};
use crate::software;

pub(crate) const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(900);

/// The shortest time between requests while pods are replaced. A deleted pod receives connections for about 100 ms.
pub(crate) const PERIOD_MIN: Duration = Duration::from_millis(25);

/// The longest time at that rate, which limits the cost of an operation that does not end.
const HIGH_LOAD_MAX: Duration = Duration::from_secs(120);

/// The time in which a drain, apart from the startup of a pod, evicts it and schedules its replacement.
const EVICTION: Duration = Duration::from_secs(10);

/// The longest grace period for which a drain's experiment waits. Most pods exit earlier.
const GRACE_MAX: Duration = Duration::from_secs(60);

/// Maximum number of drains. Each needs its own start of the system.
const DRAINS_MAX: usize = 3;

impl ExperimentPlanner<'_> {
    /// Returns no experiments for Compose. `redeployed` has the Deployments to roll even with one replica.
    pub(crate) fn planned_operations(&self, redeployed: &[String]) -> Vec<ScenarioPhase> {
        let PlannedSystem::Kubernetes(system, settings) = &self.plan.cluster else {
            return Vec::new();
        };
        let units = self.units().into_iter();
        let workloads =
            units.filter_map(|unit| system.workloads.iter().find(|it| it.name == unit.name));
        let workloads = Vec::from_iter(workloads.map(|it| &**it));

        let nodes = settings.parameters.nodes.len() as u32;
        let rolled = workloads.iter().filter(|it| match &it.kind {
            // The user's cluster may have more nodes.
            _ if it.needs_spare_node() && it.replicas >= nodes => false,
            WorkloadKind::Deployment(_) => it.replicas > 1 || redeployed.contains(&it.name),
            // The rollout of one pod is the replacement that a datastore already has.
            WorkloadKind::StatefulSet(set) => {
                let is_replaced =
                    self.plan.outline.unit(&it.name).is_some_and(|it| self.is_datastore(it));
                !set.on_delete && (it.replicas > 1 || !is_replaced)
            }
            _ => false,
        });
        let mut all = Vec::from_iter(rolled.map(|it| self.rollout(it)));

        let sets = workloads.iter().filter(|it| matches!(it.kind, WorkloadKind::StatefulSet(_)));
        all.extend(sets.filter(|it| it.replicas > 1).map(|it| self.deletion(it)));

        // On a real cluster, a drain would also evict the pods of other applications. `kubectl drain` refuses to
        // evict a standalone pod, because nothing replaces it.
        if self.is_simulated && nodes > 1 && !system.has_standalone_pod() {
            let drained = self.drained(system, &workloads).into_iter();
            all.extend(drained.filter_map(|it| self.drain(it, &workloads, nodes)));
        }
        all
    }

    fn rollout(&self, workload: &WorkloadPlan) -> ScenarioPhase {
        let restart = on_hosts(KubectlVerb::RolloutRestart, slice::from_ref(&workload.name), None);
        let phase = experiment(&format!("redeploy {}", workload.name), until_rolled_out(workload));
        self.expect_zero_downtime(ScenarioPhase { steps: vec![restart], ..phase }, &[workload])
    }

    /// Deletes all pods at once, so that they must form a cluster again from their volumes.
    fn deletion(&self, workload: &WorkloadPlan) -> ScenarioPhase {
        let delete = on_hosts(KubectlVerb::DeletePod, slice::from_ref(&workload.name), None);
        let name = format!("delete all pods of {}", workload.name);
        let phase = self.with_few_requests(&name, vec![delete], ROLLOUT_TIMEOUT);
        ScenarioPhase { length: until_rolled_out(workload), ..phase }
    }

    /// Returns the workloads of which one pod's node is drained: those with a budget, or else one that is
    /// preferably replicated.
    fn drained<'w>(
        &self,
        system: &KubePlan,
        workloads: &[&'w WorkloadPlan],
    ) -> Vec<&'w WorkloadPlan> {
        let has_budget = |workload: &&WorkloadPlan| {
            system
                .budgets
                .iter()
                .any(|it| it.selects_pod(&workload.namespace, &workload.template.labels))
        };
        let evictable = workloads.iter().copied().filter(|it| it.kind.is_scalable());
        let mut drained = Vec::from_iter(evictable.clone().filter(has_budget).take(DRAINS_MAX));
        if drained.is_empty() {
            drained.extend(evictable.min_by_key(|it| !self.is_replicated(it)));
        }
        drained
    }

    /// The experiment lasts until the evictions can have ended. Healing waits for a drain that takes longer.
    fn drain(
        &self,
        target: &WorkloadPlan,
        workloads: &[&WorkloadPlan],
        nodes: u32,
    ) -> Option<ScenarioPhase> {
        let startup = |it: &WorkloadPlan| EVICTION + self.startup(slice::from_ref(&it.name));
        let evictions = workloads.iter().map(|it| {
            it.template.grace.min(GRACE_MAX).max(startup(it)) * it.replicas.div_ceil(nodes)
        });
        let length = round_up(evictions.max()?, SECOND) + 2 * SECOND;

        let pod = self.plan.outline.unit(&target.name)?.pods.first()?;
        let label = if target.replicas == 1 { &target.name } else { pod };
        let phase = experiment(&format!("drain the node of {label}"), PhaseLength::For(length));
        let steps = vec![on_hosts(KubectlVerb::Drain, slice::from_ref(pod), None)];
        Some(self.expect_zero_downtime(ScenarioPhase { steps, ..phase }, workloads))
    }

    /// Adds the expectation for those of `workloads` that are replicated, and sends more requests to them.
    fn expect_zero_downtime(
        &self,
        mut phase: ScenarioPhase,
        workloads: &[&WorkloadPlan],
    ) -> ScenarioPhase {
        let replicated = workloads.iter().filter(|it| self.is_replicated(it));
        let names = Vec::from_iter(replicated.map(|it| it.name.clone()));
        if names.is_empty() || !self.has_requests() {
            return phase;
        }
        let quantity = ExpectedQuantity::ZeroDowntime(located(&names));
        phase.expect.push(PhaseExpectation { line: 0, quantity });

        let clients = self.found.requests.iter().zip(self.clients);
        let clients =
            clients.filter(|(request, _)| request.services.iter().any(|it| names.contains(it)));
        // Together they send one request at a time, which does not overload a server with a single thread.
        let period = round_up(self.found.latency * 3 / 2, PERIOD_MIN).max(PERIOD_MIN)
            * clients.clone().count() as u32;
        for (_, ScenarioClient { name, pace, .. }) in clients {
            if matches!(pace, RequestPace::Open { period: own } if *own > period) {
                phase
                    .load
                    .push((name.value.clone(), LoadChange::Pace(RequestPace::Open { period })));
            }
        }

        let normal =
            Vec::from_iter(phase.load.iter().map(|(client, _)| (client.clone(), LoadChange::On)));
        if !normal.is_empty() && phase.length.fixed().is_none_or(|length| length > HIGH_LOAD_MAX) {
            phase.steps.push(step(HIGH_LOAD_MAX, StepAction::Load(normal)));
        }
        phase
    }

    /// Returns true if one of its pods can replace another. The members of a datastore or a cluster can have
    /// different roles, and a failover may fail requests.
    fn is_replicated(&self, workload: &WorkloadPlan) -> bool {
        let name = &workload.name;
        let stores_data = matches!(workload.kind, WorkloadKind::StatefulSet(_))
            && (software::datastores(self.plan).contains(name)
                || self.found.datastores.contains_key(name));
        workload.kind.is_scalable()
            && workload.replicas > 1
            && !stores_data
            && !self.clusters.contains(name)
    }
}

fn until_rolled_out(workload: &WorkloadPlan) -> PhaseLength {
    PhaseLength::Rollout { target: Some(workload.name.clone().into()), within: ROLLOUT_TIMEOUT }
}
