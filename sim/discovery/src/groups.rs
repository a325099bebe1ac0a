//! Finds the kills, power losses and replacements that can run together, because their targets do not depend on
//! each other. Partitions and faults of calls are never combined.

use squall_record::untrusted::list_names;
use squall_scenario::file::{ExperimentGroup, ScenarioPhase};

use crate::experiment::ExperimentPlanner;
use crate::services::NAMED_MAX;
use crate::software;
use crate::targets::Target;

/// The beginnings of the names of the experiments that can be combined. The label of a replica follows.
pub(crate) const KILL: &str = "kill";
pub(crate) const POWER_LOSS: &str = "power loss of";
pub(crate) const REPLACE: &str = "replace";

impl ExperimentPlanner<'_> {
    /// Returns the groups among the generated `experiments`.
    pub(crate) fn groups(&self, experiments: &[ScenarioPhase]) -> Vec<ExperimentGroup> {
        // A repeated command needs each fault at another time.
        if !self.is_simulated || self.plan.scenario.default_workload().is_some() {
            return Vec::new();
        }

        let well_known = software::datastores(self.plan);
        let keeps_writes = |Target { unit, .. }: &Target<'_>| {
            self.is_datastore(unit)
                && (well_known.contains(&unit.name)
                    || !self.found.datastores[&unit.name].is_empty())
        };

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
            // A write must reach a datastore that is down, and not fail earlier at another member of the group.
            targets.retain(|it| kind != KILL || !keeps_writes(it));
            targets.sort_by_key(position);

            for group in self.independent_groups(targets).iter().filter(|it| it.len() > 1) {
                let labels = list_names(group.iter().map(|it| it.first().label), NAMED_MAX);
                let members = group.iter().map(name).collect();
                all.push(ExperimentGroup { name: format!("{kind} {labels}"), members });
            }
        }
        let written = self.plan.scenario.experiments();
        all.retain(|group| !written.contains(&group.name));
        all
    }
}
