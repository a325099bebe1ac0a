//! The trials of `--from`, which show what an upgrade can be expected to preserve.

use squall_discovery::{Discovery, Goal, TrialResults, Upgrade, UpgradeProbes};
use squall_explore::BASELINE_SEED;
use squall_runner::RunOptions;
use squall_scenario::{Scenario, ScenarioPlan};

use crate::project::Project;
use crate::request::OpenError;
use crate::run::simulate_control;
use crate::{fingerprint, preliminary};

/// Plans both versions of `scenario`, and runs their trials unless the old version `is_broken`.
pub(super) fn run(
    project: &Project,
    scenario: Scenario,
    found: &Discovery,
    goal: Goal,
    is_broken: bool,
) -> Result<UpgradeProbes, OpenError> {
    let preparation = Upgrade::preparation(scenario);
    let new_version = project.planner.plan(Upgrade::new_version(preparation.clone()))?;
    let plan = project.planner.plan(preparation)?;
    let upgrade = Upgrade { plan: &plan, found, is_simulated: goal.is_simulated };

    let run = |trial: Option<ScenarioPlan>, activity| match trial {
        Some(trial) if !is_broken => run_trial(project, &trial, activity),
        _ => Ok(TrialResults::default()),
    };
    let new = run(upgrade.requests_trial(&new_version), "sending the requests to the new version")?;
    let redeploy = if goal.explores { None } else { upgrade.redeploy_trial() };
    let old = run(redeploy, "redeploying the old version")?;
    Ok(UpgradeProbes { plan, old, new })
}

fn run_trial(
    project: &Project,
    plan: &ScenarioPlan,
    activity: &str,
) -> Result<TrialResults, OpenError> {
    let key = project.planner.request.is_cacheable().then(|| fingerprint::digest(plan)).flatten();
    let simulate = |_| {
        let options = RunOptions { seed: BASELINE_SEED, ..RunOptions::default() };
        Ok(TrialResults::new(&simulate_control(plan, &options)?))
    };

    let results = preliminary::cached(
        "trials",
        key,
        |_| true,
        || preliminary::run(project.frontend(), activity, simulate),
    );
    results.map_err(|error| {
        OpenError::Simulator(format!("{activity} failed: {}", plan.secrets.masked(&error)))
    })
}
