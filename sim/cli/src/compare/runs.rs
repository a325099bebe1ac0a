//! Runs several plans with the same seeds, each run in its own process.

use std::ops::ControlFlow;

use squall_record::Summary;
use squall_sweep::{ChildRunResult, Ended};
use squall_testbed::Testbed;

use super::args::CompareArgs;
use crate::context::Context;
use crate::exit::{CommandExit, reject_input, simulator_error, stopped};

/// Returns each plan's summaries in seed order. The plans' names are used in error messages.
pub(super) fn run_all(
    args: &CompareArgs,
    context: &Context,
    plans: &[(&str, &Testbed)],
) -> Result<Vec<Vec<Summary>>, CommandExit> {
    // Otherwise the first run would report an invalid option as an error of the simulator.
    for (_, testbed) in plans {
        testbed.plan(None).map_err(reject_input)?;
    }

    let executor = context.executor()?;
    let mut pool = executor.pool(|&(plan, seed): &(usize, u64), _| {
        // A comparison with a real platform is not in a user namespace.
        squall_platform_simulated::become_root();
        ChildRunResult::simulate(plans[plan].1, seed)
    });
    let seed_runs = |seed| (0..plans.len()).map(move |plan| (plan, seed));
    let jobs = Vec::from_iter(args.seeds.range().flat_map(seed_runs));

    let mut runs = vec![Vec::new(); plans.len()];
    let mut error = None;
    let result = pool.for_each(jobs, |Ended { job: (plan, seed), outcome, .. }| {
        let name = plans[plan].0;
        let secrets = &plans[plan].1.base().secrets;
        match ChildRunResult::summary(outcome) {
            Ok(summary) => runs[plan].push(summary),
            Err(why) => error = Some(format!("seed {seed} with {name}: {}", secrets.masked(&why))),
        }
        if error.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });

    result.map_err(stopped)?;
    error.map_or(Ok(runs), |error| Err(simulator_error(error)))
}
