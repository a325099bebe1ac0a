//! Derives the rules of the verdict, and the controls, from a plan.

use std::sync::Arc;
use std::time::Duration;

use squall_check::verdict::{ClientRules, Control, Rules};
use squall_container::SKIPPED;

use super::{OutlineUnit, PlannedSystem, ScenarioPlan, SystemOutline};
use crate::file::client::{FlowRequest, StatusRange};
use crate::file::load::last_paces;
use crate::file::{
    Fault, LoadChange, Located, PhaseLength, RequestPace, Scenario, ScenarioPhase, StepAction,
};
use crate::timeline::Timeline;

impl Scenario {
    /// Returns the settings that affect the verdict, without the defaults that depend on the workloads.
    pub fn rules(&self, outline: &SystemOutline) -> Rules {
        let clients = self.clients.iter().zip(last_paces(self)).map(|(client, pace)| {
            let is_ignored =
                |status: &u16| StatusRange::any_contains(&client.ignore_status, *status);
            ClientRules {
                name: client.name.value.clone(),
                entry_point: client.requests().last().map(|it| it.url.origin()).unwrap_or_default(),
                has_load: pace.is_some(),
                checks_effects: client.effects.is_some(),
                ignored_statuses: (100..600).filter(is_ignored).collect(),
            }
        });
        Rules {
            recovery: self.recovery.map(|it| it.with_detection_time(outline.detection_time)),
            exits: self.exits.iter().map(|(name, rule)| (name.value.clone(), *rule)).collect(),
            jobs: outline.units.iter().filter(|it| it.is_job).map(|it| it.name.clone()).collect(),
            no_crash: self.default_properties.no_crash,
            no_oom_kill: self.default_properties.no_oom_kill,
            requests_keep_working: self.default_properties.requests_keep_working,
            clients: clients.collect(),
            negative_control: self
                .negative_control
                .iter()
                .flatten()
                .map(|it| it.value.clone())
                .collect(),
            lacks_workload: self.is_starter && !self.has_own_checks() && !self.provides_sdk(),
            lists_passes: self.provides_sdk(),
        }
    }

    pub fn has_deployment(&self) -> bool {
        self.steps().any(|it| it.action.deployment().is_some())
    }

    /// Returns true for the scenario of [`Control::Redeploy`].
    pub fn is_redeploy(&self) -> bool {
        self.control == Some(Control::Redeploy)
    }

    /// Turns off the load of all phases, and adds `count` sequential iterations of each client that adds elements to a
    /// set. It prefers the clients that are not `idle`. Without such a client, nothing changes.
    fn replace_load_with_writes(&mut self, count: u32) {
        let is_add =
            |it: &FlowRequest| it.operation.as_ref().is_some_and(|it| it.f.as_str() == "add");
        let writers = self.clients.iter().filter(|it| it.requests().any(is_add));
        let Some(is_idle) = writers.map(|it| it.idle).min() else { return };

        self.phases.retain(|phase| !phase.is_experiment);
        if self.phases.is_empty() {
            self.phases.push(ScenarioPhase::new("start", PhaseLength::For(Duration::from_secs(1))));
        }
        for phase in &mut self.phases {
            phase.steps.retain(|step| !matches!(step.action, StepAction::Load(_)));
            phase.load = Vec::from_iter(
                self.clients.iter().map(|it| (it.name.value.clone(), LoadChange::Off)),
            );
        }

        let mut writes = ScenarioPhase::new("writes", PhaseLength::Requests(count));
        for client in &mut self.clients {
            if client.idle == is_idle && client.requests().any(is_add) {
                let (RequestPace::Open { period: pause } | RequestPace::Closed { pause }) =
                    client.pace;
                writes.load.push((
                    client.name.value.clone(),
                    LoadChange::Pace(RequestPace::Closed { pause }),
                ));
                client.users = 1;
            }
        }
        self.phases.push(writes);
    }

    /// Returns true if something other than commands and logs can be checked.
    fn has_own_checks(&self) -> bool {
        !self.clients.is_empty() || !self.invariants.is_empty() || self.has_library_checks
    }
}

impl ScenarioPlan {
    /// Returns the settings that affect the verdict.
    pub fn rules(&self) -> Rules {
        let mut rules = self.scenario.rules(&self.outline);
        rules.lacks_workload &= self.workloads.is_empty();
        if self.scenario.negative_control.is_none() && !self.scenario.has_own_checks() {
            rules.negative_control = self.services_without_commands();
        }
        rules
    }

    /// Returns the plan of a control: the same scenario without faults, and without the experiments
    /// that have no checks of their own.
    #[must_use]
    pub fn control(&self, control: Control) -> Self {
        let mut scenario = Scenario { control: Some(control), ..Scenario::clone(&self.scenario) };
        if let Control::Writes { count } = control {
            scenario.replace_load_with_writes(count);
        }
        let mut versions = self.versions.clone();
        if control == Control::Redeploy {
            versions = self.replace_deployments(&mut scenario);
        } else {
            scenario.phases.retain(|phase| !phase.is_experiment || phase.has_checks());
            scenario.remove_faults();
        }
        let stopped = self.rules().negative_control.into_iter();
        scenario.negative_control = Some(stopped.map(Into::into).collect());
        // These keys belong to one seed, and a control has its own.
        (scenario.seed, scenario.system.preemptions) = (None, None);
        Self { branch: None, versions, ..self.with_reduced_scenario(scenario) }
    }

    /// Removes the other faults, and makes each deployment replace its containers with those of the first version.
    /// Returns the versions to deploy. On Kubernetes, the runner only restarts the workloads.
    fn replace_deployments(&self, scenario: &mut Scenario) -> Arc<[PlannedSystem]> {
        let phases = scenario.phases.clone();
        scenario.remove_faults();
        for (phase, original) in scenario.phases.iter_mut().zip(phases) {
            for mut step in original.steps.into_iter().filter(|it| it.when.is_none()) {
                let StepAction::Fault(Fault::Deploy(deployment), only) = &mut step.action else {
                    continue;
                };
                let only = only.names();
                let replaced = self.cluster.workloads().filter(|it| {
                    let is_selected =
                        only.is_empty() || only.iter().any(|name| name.value == it.name);
                    it.is_restartable() && is_selected && self.outline.changed.contains(&it.name)
                });
                deployment.restart.extend(replaced.map(|it| it.name.clone()));
                phase.steps.push(step);
            }
        }

        if self.cluster.compose().is_none() {
            return self.versions.clone();
        }
        let numbered = (1..).zip(&self.outline.versions);
        numbered.map(|(number, it)| self.cluster.with_revision(&it.units, number)).collect()
    }

    /// Returns the plan of a scenario that has the same system, and no further steps or clients.
    #[must_use]
    pub fn with_reduced_scenario(&self, scenario: Scenario) -> Self {
        let timeline = Arc::new(Timeline::new(&scenario));
        Self { scenario: Arc::new(scenario), timeline, ..self.clone() }
    }

    /// Returns the services that the user's commands test. Empty if there are no such commands.
    fn services_without_commands(&self) -> Vec<String> {
        let scenario = &self.scenario;
        let drivers = scenario.exec_commands().filter(|exec| exec.driver.is_some());
        let commands = scenario.workloads().chain(drivers).chain(scenario.property_commands());
        let hosts: Vec<&Located<String>> = commands.map(|exec| &exec.target).collect();
        let is_under_test = |unit: &&OutlineUnit| {
            !hosts.is_empty()
                && !hosts.iter().any(|host| host.value == unit.name || unit.pods.contains(host))
                && !unit.is_job
                && unit.programs.iter().any(|program| program != SKIPPED)
        };
        self.outline.units.iter().filter(is_under_test).map(|unit| unit.name.clone()).collect()
    }
}
