//! Runs the probes of a project, and returns the scenario that follows from them. Probes are always simulated.

pub(crate) mod baseline;
mod discovery;

use std::time::Duration;

use squall_discovery::{Discovery, GeneratedScenario, Goal, Probes, Upgrade, generate};
use squall_scenario::Scenario;

use crate::project::Project;
use crate::request::{NoWorkingRequest, OpenError, Request, Target};
use crate::unchanged::UnchangedRelease;

/// The scenario that a project runs.
pub(crate) struct Probed {
    pub(crate) scenario: Scenario,
    /// See [`Discovery::start_cost`].
    pub(crate) start_cost: Option<Duration>,
}

/// Runs discovery if the scenario needs it, and plans both versions of an upgrade.
pub(crate) fn run(project: &Project) -> Result<Probed, OpenError> {
    let selection = project.selection();
    let goal = Goal { is_simulated: !project.is_real(), explores: selection.explore };
    let simulated = simulated(project)?;
    let probed = simulated.as_ref().unwrap_or(project);
    let plan = probed.base();

    let mut probes = Probes::default();
    let mut failure = None;
    if project.needs_discovery() && (probed.is_real() || !probed.needs_discovery()) {
        let guessed = project.probes_requests().then(|| Discovery::unverified(plan));
        probes.discovery = Some(guessed.unwrap_or_default());
    } else if project.needs_discovery() {
        let (found, record) = discovery::run(probed)?;
        (probes.discovery, failure) = (Some(found), record);
    }
    if selection.from.is_some() {
        let scenario = generate(plan, &probes, goal)?.scenario;
        let both = probed.planner.plan(Upgrade::preparation(scenario))?;
        if let Some(unchanged) = UnchangedRelease::of(&both).filter(|it| !it.is_certain) {
            return Err(OpenError::Unchanged(unchanged));
        }
        probes.upgrade = Some(both);
    }

    if let Some(record) = failure {
        // The platform's restrictions must not hide the reason.
        let scenario = generate(plan, &probes, Goal { is_simulated: true, ..goal })?.scenario;
        let failure = NoWorkingRequest { record: *record, plan: plan.clone(), scenario };
        return Err(OpenError::NoWorkingRequest(Box::new(failure)));
    }
    let GeneratedScenario { scenario, note } = generate(plan, &probes, goal)?;
    note.iter().for_each(|note| project.frontend().print(&format!("note: {note}")));
    let start_cost = probes.discovery.and_then(|it| it.start_cost);
    Ok(Probed { scenario, start_cost })
}

/// Reads a project of a real platform for the simulation, if its scenario needs probes and it can be simulated.
fn simulated(project: &Project) -> Result<Option<Project>, OpenError> {
    if !project.is_real() || !project.needs_discovery() {
        return Ok(None);
    }
    let request = project.planner.request.clone();
    match Project::read(Request { target: Target::Simulation, findings: None, ..request }) {
        Ok(simulated) => Ok(Some(simulated)),
        Err(errors) if !project.examples.examples.is_empty() => Err(errors.into()),
        // The real platform may accept what the simulation rejects.
        Err(errors) => {
            project.frontend().print(&format!(
                "note: no requests or calls are discovered, because the system cannot be simulated: {errors}"
            ));
            Ok(None)
        }
    }
}
