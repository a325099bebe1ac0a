//! Finds the kills, power losses and replacements that can share an experiment, because their targets do not depend on
//! each other. Partitions and faults of calls are never combined.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_record::untrusted::list_names;
use squall_scenario::file::{ExperimentGroup, ScenarioPhase};

use crate::experiment::{ExperimentPlanner, SECOND, round_up};
use crate::services::{DOWNTIME, NAMED_MAX};
use crate::targets::Target;

/// The beginnings of the names of the experiments that can be combined. The label of a replica follows.
pub(crate) const KILL: &str = "kill";
pub(crate) const POWER_LOSS: &str = "power loss of";
pub(crate) const REPLACE: &str = "replace";

/// The time that Docker needs to start a process.
const CONTAINER_START: Duration = Duration::from_secs(1);

impl ExperimentPlanner<'_> {
    /// Returns the groups among the generated `experiments`.
    pub(crate) fn groups(&self, experiments: &[ScenarioPhase]) -> Vec<ExperimentGroup> {
        // A repeated command needs each fault at another time.
        if !self.is_simulated || self.plan.scenario.default_workload().is_some() {
            return Vec::new();
        }

        // Nothing is known about the dependencies of a service that had no traffic.
        let has_calls = |Target { unit, .. }: &Target<'_>| {
            self.found.calls.iter().any(|(caller, callee)| [caller, callee].contains(&&unit.name))
        };

        let mut all = Vec::new();
        for kind in [KILL, POWER_LOSS, REPLACE] {
            let name = |target: &Target<'_>| format!("{kind} {}", target.first().label);
            let position = |target: &Target<'_>| {
                experiments
                    .iter()
                    .position(|it| *it.name == name(target) && !it.has_lasting_effect())
            };
            let mut targets = self.targets();
            targets.retain(|it| it.roles.is_none() && has_calls(it) && position(it).is_some());
            targets.sort_by_key(position);

            for group in self.independent_groups(targets).iter().filter(|it| it.len() > 1) {
                let labels = list_names(group.iter().map(|it| it.first().label), NAMED_MAX);
                let members = group.iter().map(name).collect();
                let interval =
                    if kind == KILL { self.kill_interval(group) } else { Some(Duration::ZERO) };
                let name = format!("{kind} {labels}");
                all.extend(interval.map(|interval| ExperimentGroup { name, members, interval }));
            }
        }
        let written = self.plan.scenario.experiments();
        all.retain(|group| !written.contains(&group.name));
        all
    }

    /// Returns the time until a killed member serves requests again, or zero if the members have no common caller.
    /// A request that fails at one member would not reach the code that handles the failure of another.
    ///
    /// Returns `None` if the time is unknown, because the kubelet's restart backoff depends on earlier exits.
    fn kill_interval(&self, group: &[Target<'_>]) -> Option<Duration> {
        let mut dependents = group.iter().flat_map(|it| self.with_dependents(&it.services));
        let mut seen = BTreeSet::new();
        if dependents.all(|name| seen.insert(name)) {
            return Some(Duration::ZERO);
        }

        let startup = group.iter().filter_map(|it| self.found.listening.get(&it.unit.name)).max();
        let interval = DOWNTIME + CONTAINER_START + startup.copied().unwrap_or_default();
        self.is_compose().then(|| round_up(interval, SECOND / 10))
    }
}
