//! Stops before the experiments if no known request needs a datastore, because they could show nothing.

use squall_record::untrusted::list_names;
use squall_record::{RunRecord, Scope};
use squall_scenario::ScenarioPlan;

use crate::run::into_inconclusive;
use crate::services::NAMED_MAX;
use crate::{Discovery, software};

impl Discovery {
    /// Returns the datastores of which it is not known that a request needs one. Writes that are read back
    /// cannot pass without the services that store them. The user's `negative_control` takes precedence, and a
    /// command without other checks has the default one.
    pub fn unproven_datastores(&self, plan: &ScenarioPlan) -> Vec<String> {
        let written = &plan.scenario;
        let has_only_command = written.default_workload().is_some()
            && written.clients.is_empty()
            && written.invariants.is_empty()
            && !self.has_examples;
        let is_proven = self.needs_datastores
            || self.workload.checks_writes()
            || written.invariants.iter().any(|it| it.checks_history())
            || written.negative_control.is_some()
            || has_only_command;
        if is_proven { Vec::new() } else { software::datastores(plan) }
    }

    /// Returns the record of a negative control that has passed, as that of an inconclusive run. It lists the
    /// entry points, and asks for an example request.
    pub fn without_datastores(&self, plan: &ScenarioPlan, mut control: RunRecord) -> RunRecord {
        let datastores = list_names(self.unproven_datastores(plan).into_iter(), NAMED_MAX);
        let entries = self.entry_points.iter().map(|entry| format!("\n  {entry}"));
        control.summary.notes = vec![format!(
            "pass one request that uses {datastores}, as in `--request \"curl -d 'name=x' URL\"`. The entry points are:{}\nto run the experiments anyway, run `squall init` and add `negative_control: []`",
            String::from_iter(entries)
        )];
        control.requests.clear();
        control.summary.scope =
            Scope { unchecked: self.workload.unchecked.clone(), ..Scope::default() };
        control.summary.faults_had_no_effect = false;

        into_inconclusive(
            plan,
            control,
            format!("every request that Squall would send also works without {datastores}"),
        )
    }
}
