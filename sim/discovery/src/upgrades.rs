//! The experiments of `--from`: an upgrade from an old version, the rollback to it, and an interrupted upgrade.
//!
//! Discovery examines the old version. Two trials follow: one shows which of its requests work with the new version, and the
//! other whether it can be redeployed without a failed request.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_fault::failpoint::{SyscallClass, SyscallEdge};
use squall_fault::{CURRENT_VERSION, Deployment};
use squall_kubernetes::plan::WorkloadPlan;
use squall_record::untrusted::list_names;
use squall_record::{Failure, HttpResult, RequestRecord, RunRecord, UncheckedRequest, Verdict};
use squall_scenario::file::{
    EVENT_CONTAINER, Failpoint, FailpointEvent, KubectlVerb, LoadChange, PhaseLength,
    ProcessAction, ScenarioClient, ScenarioPhase, ScenarioStep, StepAction, SyscallPattern,
};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::Discovery;
use crate::experiment::{ExperimentPlanner, SECOND, experiment, located, on_hosts, round_up, step};
use crate::operations::ROLLOUT_TIMEOUT;
use crate::services::{DOWNTIME, NAMED_MAX};

/// The warm-up of a scenario that has none of its own.
const WARM_UP: Duration = Duration::from_secs(5);

/// The time that the new version may need in addition to the warm-up of the old one.
const NEW_WARM_UP: Duration = Duration::from_secs(10);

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

/// The results of [`Upgrade::requests_trial`] or [`Upgrade::redeploy_trial`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TrialResults {
    /// Whether the system started, and reached the last phase.
    is_complete: bool,
    /// Whether a request failed in that phase.
    has_errors: bool,
    /// The clients whose requests the version rejects, each with one of those requests.
    failed_clients: BTreeMap<String, String>,
}

impl Upgrade<'_> {
    /// Returns the part of a scenario that precedes the upgrade: the phases before its first experiment or fault, which may
    /// load data. Its plan has both versions.
    pub fn preparation(mut scenario: Scenario) -> Scenario {
        scenario.next_version = Some(CURRENT_VERSION.to_owned());
        scenario.allow_ineffective_faults = true;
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

    /// Returns [`Self::preparation`] in the opposite direction: it starts in the new version.
    pub fn new_version(mut preparation: Scenario) -> Scenario {
        let old = preparation.system.version.replace(CURRENT_VERSION.to_owned().into());
        Scenario { next_version: old.map(|it| it.value), ..preparation }
    }

    /// Returns the plan that sends the discovered requests to a new installation. `new` is the plan of [`Self::new_version`].
    pub fn requests_trial(&self, new: &ScenarioPlan) -> Option<ScenarioPlan> {
        let warm_up =
            ScenarioPhase::new("warm-up of the new version", PhaseLength::For(NEW_WARM_UP));
        let phases = [warm_up, ScenarioPhase::new(TRIAL, PhaseLength::For(IN_SERVICE))];
        (!self.found.requests.is_empty() || !self.found.workload.collections.is_empty())
            .then(|| trial(new, phases))
    }

    /// Returns the plan that redeploys the replicated workloads of the old version, if it has any.
    pub fn redeploy_trial(&self) -> Option<ScenarioPlan> {
        let planner = self.planner(self.found, &self.plan.scenario.clients);
        let replicated =
            Vec::from_iter(self.workloads().into_iter().filter(|it| planner.is_replicated(it)));
        let names = Vec::from_iter(replicated.iter().map(|it| it.name.clone()));

        let steps = vec![on_hosts(KubectlVerb::RolloutRestart, &names, None)];
        let phase = ScenarioPhase { steps, ..experiment(TRIAL, self.until_rolled_out(1)) };
        (!names.is_empty())
            .then(|| trial(self.plan, [planner.expect_zero_downtime(phase, &replicated)]))
    }

    /// Adds an upgrade to the first phase with generated faults. On Compose, it upgrades one service at a time.
    pub(crate) fn add_to_exploration(&self, scenario: &mut Scenario, new: &TrialResults) {
        let note = remove_failed_clients(scenario, &mut self.found.clone(), new);
        add_notes(scenario, note);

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
                .map(|(number, services)| apply(interval * number, CURRENT_VERSION, services)),
        );
    }

    /// Returns the scenario with the experiments, given the results of the trials of both versions.
    pub(crate) fn scenario(&self, old: &TrialResults, new: &TrialResults) -> Scenario {
        let mut scenario = Scenario { next_version: None, ..Scenario::clone(&self.plan.scenario) };
        let mut found = self.found.clone();
        let from = scenario.system.version.clone().unwrap_or_default().value;

        let mut notes = Vec::from_iter(remove_failed_clients(&mut scenario, &mut found, new));
        if self.plan.outline.changed.is_empty() {
            notes.push(format!("No container differs from {from}, so an upgrade replaces none."));
        }

        let planner = self.planner(&found, &scenario.clients);
        let mut experiments = self.upgrade_and_rollback(&planner, &from);
        if old.is_complete && !old.has_errors {
            let workloads = self.workloads();
            experiments = experiments.map(|phase| planner.expect_zero_downtime(phase, &workloads));
        } else if self.workloads().iter().any(|it| planner.is_replicated(it)) {
            notes.push(format!("Requests may fail during a rollout, because {from} cannot be redeployed without errors either."));
        }
        let interrupted = self.interrupted(&planner);

        if found.has_writes() {
            start_readers(&mut scenario);
        }
        scenario.phases.extend(experiments.into_iter().chain(interrupted));
        add_notes(&mut scenario, notes);
        scenario
    }

    fn upgrade_and_rollback(
        &self,
        planner: &ExperimentPlanner<'_>,
        from: &str,
    ) -> [ScenarioPhase; 2] {
        let changed = Vec::from_iter(self.plan.outline.changed.iter().cloned());
        let upgrade = apply(SECOND, CURRENT_VERSION, &[]);
        let rollback = apply(SECOND + planner.startup(&changed) + IN_SERVICE, from, &[]);
        [
            ScenarioPhase {
                steps: vec![upgrade.clone()],
                ..experiment(&format!("upgrade from {from}"), self.until_rolled_out(1))
            },
            ScenarioPhase {
                steps: vec![upgrade, rollback],
                ..experiment(&format!("roll back to {from}"), self.until_rolled_out(2))
            },
        ]
    }

    /// Kills a datastore after its first sync during an upgrade, which is then repeated. Without load, that sync is
    /// usually the first commit of a migration.
    fn interrupted(&self, planner: &ExperimentPlanner<'_>) -> Vec<ScenarioPhase> {
        let all = planner.targets().into_iter().map(|it| it.unit);
        let all = all.filter(|unit| self.is_simulated && self.plan.outline.runs_guest(unit));
        let (datastores, others): (Vec<_>, Vec<_>) =
            all.partition(|unit| self.found.datastores.contains_key(&unit.name));
        let changed = others
            .into_iter()
            .filter(|unit| datastores.is_empty() && self.plan.outline.changed.contains(&unit.name));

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
            let repeated =
                SECOND + DOWNTIME + planner.startup(slice::from_ref(&unit.name)) + IN_SERVICE;

            ScenarioPhase {
                load: planner
                    .clients
                    .iter()
                    .map(|it| (it.name.value.clone(), LoadChange::Off))
                    .collect(),
                steps: vec![
                    ScenarioStep { at: SECOND, when: Some(when), ..kill },
                    apply(SECOND, CURRENT_VERSION, &[]),
                    apply(repeated, CURRENT_VERSION, &[]),
                ],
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

    fn planner<'p>(
        &'p self,
        found: &'p Discovery,
        clients: &'p [ScenarioClient],
    ) -> ExperimentPlanner<'p> {
        ExperimentPlanner {
            plan: self.plan,
            found,
            clients,
            clusters: found.clusters(),
            is_simulated: self.is_simulated,
        }
    }
}

/// The name of the last phase of a trial.
const TRIAL: &str = "trial";

impl TrialResults {
    /// Returns the results without those of the user's own clients, which are sent even if they fail.
    pub(crate) fn except(&self, own: &[ScenarioClient]) -> Self {
        let mut results = self.clone();
        results.failed_clients.retain(|name, _| own.iter().all(|it| it.name.value != *name));
        results
    }

    pub fn new(record: &RunRecord) -> Self {
        let Some(phase) = record.summary.phases.iter().find(|it| it.name == TRIAL) else {
            return Self::default();
        };
        let period_us = phase.from_ms * 1_000..phase.to_ms * 1_000;

        let errors = record
            .requests
            .iter()
            .filter(|it| it.has_failed() && it.outcome != HttpResult::Status(429));
        let errors = Vec::from_iter(errors.filter(|it| period_us.contains(&it.sent_us)));

        let rejected = errors.iter().filter(|it| is_rejected(it.outcome));
        let describe =
            |it: &RequestRecord| format!("{} ({})", record.origin.describe_request(it), it.outcome);
        Self {
            is_complete: true,
            has_errors: !errors.is_empty(),
            failed_clients: rejected.map(|it| (it.client.to_string(), describe(it))).collect(),
        }
    }
}

/// Returns true if a result indicates that a release has removed or changed the request: a client error status, a refused
/// connection, an unreachable host or an unknown name. Any other error may be a defect.
fn is_rejected(result: HttpResult) -> bool {
    matches!(
        result,
        HttpResult::Status(..500)
            | HttpResult::Failure(Failure::Refused | Failure::NoSuchName | Failure::Unreachable)
    )
}

/// Returns a plan with `phases` after its own.
fn trial(plan: &ScenarioPlan, phases: impl IntoIterator<Item = ScenarioPhase>) -> ScenarioPlan {
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.recovery = None;
    scenario.phases.extend(phases);
    plan.with_reduced_scenario(scenario)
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

/// Adds lines to the first paragraph of the description, which a report shows.
fn add_notes(scenario: &mut Scenario, notes: impl IntoIterator<Item = String>) {
    let text = scenario.description.take().unwrap_or_default();
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    let end = lines.iter().position(String::is_empty).unwrap_or(lines.len());
    lines.splice(end..end, notes);
    scenario.description = (!lines.is_empty()).then(|| lines.join("\n"));
}

/// Removes the discovered clients that fail with the new version, and returns a note. If none works, all remain, so that the
/// upgrade fails. The clients of one collection are named `ROLE-COLLECTION`, and are removed together with their invariants.
fn remove_failed_clients(
    scenario: &mut Scenario,
    found: &mut Discovery,
    new: &TrialResults,
) -> Option<String> {
    let works = |client: &ScenarioClient| !new.failed_clients.contains_key(&client.name.value);
    let collection =
        |client: &ScenarioClient| client.name.split_once('-').map(|(_, it)| it.to_owned());
    let (selected, derived) = scenario.clients.split_at_checked(found.requests.len())?;
    let failed = BTreeSet::from_iter(derived.iter().filter(|it| !works(it)).map(collection));
    let remaining = selected
        .iter()
        .filter(|it| works(it))
        .chain(derived.iter().filter(|it| !failed.contains(&collection(it))));
    let remaining = Vec::from_iter(remaining.cloned());
    if new.failed_clients.is_empty() || remaining.is_empty() {
        return None;
    }

    let mut selected = selected.iter();
    found.requests.retain(|_| selected.next().is_some_and(works));
    scenario.clients = remaining;
    let exists = |name: &str| scenario.clients.iter().any(|it| it.name.value == name);
    for phase in &mut scenario.phases {
        phase.load.retain(|(client, _)| exists(client));
    }
    scenario.invariants.retain(|invariant| {
        let parameters = Value::from(&invariant.to_yaml());
        let mut names = parameters[invariant.name()]["of"].as_array().into_iter().flatten();
        names.all(|name| name.as_str().is_some_and(exists))
    });

    let names = BTreeSet::from_iter(new.failed_clients.values().cloned());
    let unchecked =
        names.iter().map(|it| UncheckedRequest::new(it, "it fails with the new version"));
    scenario.unchecked_requests.extend(unchecked);
    let effect = if failed.is_empty() { "" } else { " Those writes are not checked." };
    Some(format!(
        "Not sent, because it fails with the new version: {}.{effect}",
        list_names(names.into_iter(), usize::MAX)
    ))
}

fn apply(at: Duration, version: &str, services: &[String]) -> ScenarioStep {
    step(at, StepAction::on_hosts(Deployment::of_version(version), located(services)))
}

#[cfg(test)]
mod tests {
    use squall_record::Outcome;

    use super::*;

    #[test]
    fn client_overload_and_reported_failures_are_not_rejections() {
        assert!(is_rejected(HttpResult::Failure(Failure::Refused)));
        assert!(!is_rejected(HttpResult::Failure(Failure::Overload)));
        assert!(!is_rejected(HttpResult::Reported(Outcome::Failed)));
    }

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
