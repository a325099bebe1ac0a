//! Assembles the default scenario: a warm-up, followed by one experiment per fault.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_fault::disk::UnsyncedDiscard;
use squall_host::Diagnostics;
use squall_record::UncheckedRequest;
use squall_scenario::file::{ExitRule, ScenarioClient, ScenarioPhase};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::experiment::{ExperimentPlanner, SECOND, round_up};
use crate::replicas::Replicas;
use crate::{Discovery, Goal, clients, description, own_load, upgrade_load};

/// The time in addition to a measured startup, in the simulation and on a real platform.
const MARGIN: Duration = Duration::from_secs(2);
const REAL_MARGIN: Duration = Duration::from_secs(10);

impl Discovery {
    /// Returns the scenario for the system of `plan`. On a real platform, it sends writes only if the
    /// plan's permissions allow them.
    ///
    /// # Errors
    ///
    /// Fails if a scenario cannot express one of the requests.
    pub(crate) fn scenario(
        &self,
        plan: &ScenarioPlan,
        Goal { is_simulated, explores }: Goal,
    ) -> Result<Scenario, Diagnostics> {
        let allows_writes = is_simulated || plan.permissions.allows_writes;
        let mut found = if allows_writes { self.clone() } else { self.without_writes() };
        // Only the simulation can infer a leader.
        found.replicas.retain(|it| is_simulated || !it.has_leader);
        let found = &found;
        let written = &*plan.scenario;
        // Generated faults and the steps of a deployment can be short.
        let has_high_rate = explores || written.system.version.is_some();
        let (mut clients, mut invariants) = clients::all(plan, found, has_high_rate)?;
        if written.system.version.is_some() {
            let flows = clients.iter().filter(|it| it.effects.is_some());
            clients.extend(Vec::from_iter(flows.flat_map(upgrade_load::example_clients)));
        }
        let is_taken = |own: &&ScenarioClient| clients.iter().any(|it| it.name.value == *own.name);
        if let Some(ScenarioClient { name, .. }) = written.clients.iter().find(is_taken) {
            let message = format!("a client of the examples is also named `{}`", name.value);
            return Err(written.diagnostic(name.line, message).help("rename yours").into());
        }
        clients.extend_from_slice(&written.clients);
        invariants.extend_from_slice(&written.invariants);

        let mut warm_up = found.warm_up(is_simulated);
        if written.has_own_load() {
            warm_up = warm_up.max(own_load::WARM_UP);
        }
        let mut phases = own_load::preparation(written, warm_up);
        let clusters = self.clusters();
        let planner = ExperimentPlanner { plan, found, clients: &clients, clusters, is_simulated };
        let experiments = planner.experiments();
        let experiment_groups = planner.groups(&experiments);
        phases.extend(experiments);
        phases.extend(written.phases.iter().filter(|it| it.is_experiment).cloned());

        let mut system = plan.scenario.system.clone();
        system.startup.extend(found.delays.iter().map(|(name, it)| (name.clone(), (*it).into())));
        system.startup_timeout =
            round_up(found.system_startup * 2, SECOND).max(system.startup_timeout);
        let roles = found.replicas.iter().flat_map(Replicas::roles);
        let roles = roles.filter(|role| written.roles.iter().all(|it| *it.name != *role.name));
        let mut scenario = Scenario {
            description: Some(description::describe(found, written)),
            system,
            default_experiments: None,
            experiment_groups,
            allow_ineffective_faults: true,
            clients,
            phases,
            invariants,
            unchecked_requests: found.workload.unchecked.clone(),
            roles: written.roles.iter().cloned().chain(roles).collect(),
            ..written.clone()
        };
        // A job may complete after the warm-up.
        let jobs = plan
            .outline
            .units
            .iter()
            .filter(|it| !it.is_job && found.completed_jobs.contains(&it.name))
            .filter(|it| written.exits.iter().all(|(name, _)| name.value != it.name));
        scenario.exits.extend(jobs.map(|it| (it.name.clone().into(), ExitRule::Allowed)));
        if scenario.may_lose_power() && written.system.discard_unsynced == Default::default() {
            // One power loss must find every write that was acknowledged before it was synced.
            scenario.system.discard_unsynced = UnsyncedDiscard::All;
        }
        let tested = Vec::from_iter(found.unproven_datastores(plan).into_iter().map(Into::into));
        if !tested.is_empty() {
            scenario.negative_control = Some(tested);
        }
        Ok(scenario)
    }

    /// Returns the time after which the requests work, from when all containers are ready.
    fn warm_up(&self, is_simulated: bool) -> Duration {
        if is_simulated {
            // The simulation has already waited until the programs were loaded.
            round_up(self.warm_up * 3 / 2, SECOND).max(SECOND) + MARGIN
        } else {
            self.longest_startup() + REAL_MARGIN
        }
    }

    /// Returns the time after which no service needs a datastore for its startup any more.
    pub fn negative_control_delay(&self) -> Duration {
        self.longest_startup() + MARGIN
    }

    fn longest_startup(&self) -> Duration {
        // Other seeds and platforms may be slower.
        let measured = self.startups.values().fold(self.warm_up * 3 / 2, |max, it| max.max(*it));
        round_up(measured, SECOND)
    }

    /// Returns true if one of the selected requests reaches a service.
    pub(crate) fn is_reached(&self, service: &String) -> bool {
        self.requests.iter().any(|it| it.services.contains(service))
    }

    /// Returns true if discovery found clients that write.
    pub fn has_writes(&self) -> bool {
        !self.workload.write_clients.is_empty()
    }

    /// Returns the services that had a leader in the discovery run.
    pub(crate) fn clusters(&self) -> Vec<String> {
        let clusters = self.replicas.iter().filter(|it| it.has_leader);
        clusters.flat_map(|it| it.services.clone()).collect()
    }

    fn without_writes(&self) -> Self {
        let mut found = self.clone();
        let workload = std::mem::take(&mut found.workload);
        (found.workload.read_clients, found.workload.notes) =
            (workload.read_clients, workload.notes);
        found.withholds_writes = self.has_writes();
        let reason = "on a real platform, writes are sent only with `--allow-writes`";
        let writes = workload.collections.into_iter().map(|(write, read)| {
            UncheckedRequest::new(format!("{write} with its read {read}"), reason)
        });
        let mut unchecked = Vec::from_iter(writes);
        let mut others = workload.flow_writes;
        others.retain(|write| {
            unchecked.iter().all(|it| !it.request.starts_with(&format!("{write} ")))
        });
        unchecked.extend(others.into_iter().map(|write| UncheckedRequest::new(write, reason)));
        found.workload.unchecked = [unchecked, workload.unchecked].concat();
        found
    }
}

impl ExperimentPlanner<'_> {
    /// Returns all experiments, those that are most likely to fail first.
    fn experiments(&self) -> Vec<ScenarioPhase> {
        let (datastores, others): (Vec<_>, Vec<_>) =
            self.targets().into_iter().partition(|it| self.is_datastore(it.unit));
        let redeployed = self.redeployed();

        let mut all = vec![self.no_faults()];
        all.extend(self.concurrent_writes());
        for target in &datastores {
            all.extend(self.kills(target));
            all.extend(self.durability(target, redeployed.contains(&target.unit.name)));
        }
        all.extend(others.iter().flat_map(|target| self.kills(target)));
        all.extend(self.partitions());
        all.extend(self.call_faults());
        all.extend(self.write_trials());
        all.extend(self.redeploy(&redeployed));
        all.extend(self.restarts_without_dependencies());
        if self.is_simulated {
            all.extend(self.disconnects());
            all.extend(self.third_parties());
            all.extend(self.hangs());
            all.extend(self.outages());
        }
        // Many systems fail a few requests in these, which must not hide other failures.
        all.extend(self.planned_operations(&redeployed));

        let mut names = BTreeSet::from_iter(self.plan.scenario.experiments());
        for phase in &mut all {
            let name = phase.name.value.clone();
            for number in 2.. {
                if names.insert(phase.name.value.clone()) {
                    break;
                }
                phase.name.value = format!("{name} ({number})");
            }
        }
        all
    }
}
