//! The experiments of `--from`: an upgrade from an old version, the rollback to it, and an interrupted upgrade.
//!
//! Discovery examines only the old version. The verdict compares the experiments with a redeploy of it.

use std::slice;
use std::time::Duration;

use squall_fault::failpoint::{SyscallClass, SyscallEdge};
use squall_fault::{CURRENT_VERSION, Deployment};
use squall_kubernetes::plan::WorkloadPlan;
use squall_record::Verdict;
use squall_scenario::file::{
    EVENT_CONTAINER, Failpoint, FailpointEvent, LoadChange, PhaseLength, ProcessAction,
    ScenarioPhase, ScenarioStep, StepAction, SyscallPattern,
};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::Discovery;
use crate::experiment::{ExperimentPlanner, SECOND, experiment, located, on_hosts, round_up, step};
use crate::operations::ROLLOUT_TIMEOUT;
use crate::services::{DOWNTIME, NAMED_MAX};

/// The warm-up of a scenario that has none of its own.
const WARM_UP: Duration = Duration::from_secs(5);

/// The time in which a version receives requests, before it is checked or replaced.
const IN_SERVICE: Duration = Duration::from_secs(3);

/// The time between the upgrades of two nodes, in a phase without a fixed length.
const NODE_INTERVAL: Duration = Duration::from_secs(5);

/// The upgrade from an old version to the project's current files.
pub struct Upgrade<'a> {
    /// The plan of [`Self::preparation`].
    pub plan: &'a ScenarioPlan,
    /// What discovery has found in the old version. It is empty if the user wrote the scenario.
    pub found: &'a Discovery,
    pub is_simulated: bool,
}

impl Upgrade<'_> {
    /// Returns the part of a scenario that precedes the upgrade: the phases before its first experiment or fault, which may
    /// load data. Its plan has both versions.
    pub fn preparation(mut scenario: Scenario) -> Scenario {
        scenario.next_version = Some(CURRENT_VERSION.to_owned());
        scenario.allow_ineffective_faults = true;
        scenario.default_properties.requests_keep_working = true;
        scenario.expected_failures.clear();
        scenario.allow_failure = None;
        scenario.verdict = Verdict::Passed;
        scenario.invariants.retain(|it| it.recovery_time().is_none());

        let is_preparation = |phase: &ScenarioPhase| {
            !phase.is_experiment
                && phase.explore.is_none()
                && !matches!(phase.length, PhaseLength::Rollout { .. })
                && !phase.steps.iter().any(|it| it.action.is_fault())
        };
        let count = scenario.phases.iter().take_while(|it| is_preparation(it)).count();
        let removed = scenario.phases.split_off(count);

        // The experiments get the load that the first fault had.
        let load = removed.first().map(|it| it.load.clone()).unwrap_or_default();
        if scenario.phases.is_empty() || !load.is_empty() {
            let warm_up =
                ScenarioPhase::new("warm-up before the upgrade", PhaseLength::For(WARM_UP));
            scenario.phases.push(ScenarioPhase { load, ..warm_up });
        }
        scenario
    }

    /// Adds an upgrade to the first phase with generated faults. On Compose, it upgrades one service at a time.
    pub(crate) fn add_to_exploration(&self, scenario: &mut Scenario) {
        scenario.default_properties.requests_keep_working = true;

        let mut services =
            self.plan.versions[0].compose().map(|it| it.start_order()).unwrap_or_default();
        services.retain(|it| self.plan.outline.changed.contains(&it.name));
        // The last step deploys the whole system, which also removes services.
        services.pop();
        let groups =
            Vec::from_iter(services.iter().map(|it| slice::from_ref(&it.name)).chain([&[][..]]));

        let Some(phase) = scenario.phases.iter_mut().find(|it| it.explore.is_some()) else {
            return;
        };
        let share = |length: Duration| {
            round_up(length / (groups.len() as u32 + 1), Duration::from_millis(1))
        };
        let interval = phase.length.fixed().map_or(NODE_INTERVAL, share);
        phase.steps.extend(
            (1..)
                .zip(&groups)
                .map(|(number, services)| self.apply(interval * number, CURRENT_VERSION, services)),
        );
    }

    /// Returns the scenario with the experiments.
    pub(crate) fn scenario(&self) -> Scenario {
        let mut scenario = Scenario { next_version: None, ..Scenario::clone(&self.plan.scenario) };
        let planner = ExperimentPlanner {
            plan: self.plan,
            found: self.found,
            clients: &self.plan.scenario.clients,
            clusters: self.found.clusters(),
            is_simulated: self.is_simulated,
        };

        if self.found.has_writes() {
            start_readers(&mut scenario);
        }
        scenario.phases.extend(self.upgrade_and_rollback(&planner));
        scenario.phases.extend(self.interrupted(&planner));
        scenario
    }

    fn upgrade_and_rollback(&self, planner: &ExperimentPlanner<'_>) -> [ScenarioPhase; 2] {
        let from = self.plan.scenario.system.version.clone().unwrap_or_default().value;
        let changed = Vec::from_iter(self.plan.outline.changed.iter().cloned());
        let mut upgrade = Vec::from_iter(planner.backlog(SECOND));
        upgrade.push(self.apply(SECOND, CURRENT_VERSION, &[]));
        let rollback = self.apply(SECOND + planner.startup(&changed) + IN_SERVICE, &from, &[]);

        let phases = [
            ScenarioPhase {
                steps: upgrade.clone(),
                ..experiment(&format!("upgrade from {from}"), self.until_rolled_out(1))
            },
            ScenarioPhase {
                steps: [upgrade, vec![rollback]].concat(),
                ..experiment(&format!("roll back to {from}"), self.until_rolled_out(2))
            },
        ];
        phases.map(|phase| planner.with_deployment_load(phase))
    }

    /// The deployment also restarts the pods whose configuration changes, which would otherwise fail at a later restart.
    fn apply(&self, at: Duration, version: &str, services: &[String]) -> ScenarioStep {
        let restart =
            self.plan.outline.versions.iter().flat_map(|it| it.reconfigured.clone()).collect();
        let deployment = Deployment { restart, ..Deployment::of_version(version) };
        step(at, StepAction::on_hosts(deployment, located(services)))
    }

    /// Kills a datastore after its first sync during an upgrade, which is then repeated. Without load, that sync is
    /// usually the first commit of a migration. A restart of the changed services repeats one that runs at their start.
    fn interrupted(&self, planner: &ExperimentPlanner<'_>) -> Vec<ScenarioPhase> {
        let all = planner.targets().into_iter().map(|it| it.unit);
        let all = all.filter(|unit| self.is_simulated && self.plan.outline.runs_guest(unit));
        let (datastores, others): (Vec<_>, Vec<_>) =
            all.partition(|unit| self.found.datastores.contains_key(&unit.name));
        let changed = others.into_iter().filter(|it| self.plan.outline.changed.contains(&it.name));
        let mut restarted = Vec::from_iter(changed.clone().map(|it| it.name.clone()));
        let next = self.plan.versions.iter().filter_map(|it| it.compose());
        restarted
            .retain(|name| next.clone().all(|it| it.services.iter().any(|it| it.name == *name)));
        let changed = changed.filter(|_| datastores.is_empty());
        // The second deployment repeats a job, and a rolling update starts the new version once for each replica.
        let has_job = self.plan.outline.units.iter().any(|it| {
            (it.is_job || self.found.completed_jobs.contains(&it.name))
                && self.plan.outline.changed.contains(&it.name)
        });
        let needs_restart = planner.is_compose() && !has_job && !restarted.is_empty();

        let experiments = datastores.iter().copied().chain(changed).take(NAMED_MAX).map(|unit| {
            let sync = SyscallPattern {
                edge: SyscallEdge::After,
                class: SyscallClass::Sync,
                path: None,
                peer: None,
                port: None,
            };
            let when = Failpoint {
                target: unit.name.clone().into(),
                event: FailpointEvent::Syscall(sync),
                nth: 1,
                within: None,
                stall: None,
                delay: None,
                is_optional: true,
            };
            let kill = on_hosts(
                ProcessAction::Kill,
                &[EVENT_CONTAINER.to_owned()],
                planner.is_compose().then_some(DOWNTIME),
            );
            let mut repeated =
                SECOND + DOWNTIME + planner.startup(slice::from_ref(&unit.name)) + IN_SERVICE;

            let mut steps = vec![
                ScenarioStep { at: SECOND, when: Some(when), ..kill },
                self.apply(SECOND, CURRENT_VERSION, &[]),
            ];
            if needs_restart {
                let at = repeated + planner.startup(&restarted);
                steps.push(ScenarioStep {
                    at,
                    ..on_hosts(ProcessAction::Restart, &restarted, None)
                });
                repeated = at + planner.startup(&restarted) + IN_SERVICE;
            }
            steps.push(self.apply(repeated, CURRENT_VERSION, &[]));

            ScenarioPhase {
                load: planner
                    .clients
                    .iter()
                    .map(|it| (it.name.value.clone(), LoadChange::Off))
                    .collect(),
                steps,
                ..experiment(
                    &format!("kill {} during the upgrade", unit.name),
                    self.until_rolled_out(2),
                )
            }
        });
        experiments.collect()
    }

    /// Allows each of `count` deployments the startup timeout for each pod of the largest workload.
    fn until_rolled_out(&self, count: u32) -> PhaseLength {
        let replicas = self.workloads().iter().map(|it| it.replicas).max().unwrap_or_default();
        let startup = self.plan.scenario.system.startup_timeout;
        let each = (startup * (replicas + 1)).min(ROLLOUT_TIMEOUT).max(startup);
        PhaseLength::Rollout { target: None, within: each * count }
    }

    /// Returns the Kubernetes workloads of the old version.
    fn workloads(&self) -> Vec<&WorkloadPlan> {
        let all = self.plan.cluster.kubernetes().into_iter().flat_map(|it| &it.workloads);
        all.map(|it| &**it).filter(|it| !it.is_generated()).collect()
    }
}

/// Starts the idle clients that read, from the last phase on. A failed final read only makes a check inconclusive, but a
/// failed read in the quiet period shows that the system has not recovered.
fn start_readers(scenario: &mut Scenario) {
    let readers = scenario.clients.iter().filter(|client| {
        let mut operations = client.requests().filter_map(|it| it.operation.as_ref());
        client.idle && operations.any(|it| it.f == "read")
    });

    let Some(phase) = scenario.phases.last_mut() else { return };
    for name in readers.map(|it| &it.name.value) {
        phase.load.retain(|(client, _)| client != name);
        phase.load.push((name.clone(), LoadChange::On));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_readers_start_in_the_last_phase() {
        let text = "scenario: s\nsystem: {compose: c.yaml}\nclients:
  - {name: reader, get: 'http://a/', rate: 1/s, idle: true, operation: {f: read, value: '$[*]'}}
  - {name: other, get: 'http://a/', rate: 1/s, idle: true}
phases: [{phase: a, for: 1s}, {phase: b, for: 1s, load: {reader: off}}]";
        let mut scenario = Scenario::read("s.yaml".into(), text).unwrap();

        start_readers(&mut scenario);
        assert_eq!(scenario.phases[0].load, []);
        assert_eq!(scenario.phases[1].load, [("reader".to_owned(), LoadChange::On)]);
    }
}
