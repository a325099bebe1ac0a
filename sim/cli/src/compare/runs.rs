//! Runs several plans with the same seeds, each run in its own process.

use std::time::Duration;

use squall_explore::isolated::{ChildLimits, ChildOutcome};
use squall_record::Summary;
use squall_sweep::ChildRunResult;
use squall_testbed::Testbed;

use super::args::CompareArgs;
use crate::exit::{CommandExit, simulator_error};
use crate::parallel;

/// Returns each plan's summaries in seed order. The plans' names are used in error messages.
pub(super) fn run_all(
    args: &CompareArgs,
    plans: &[(&str, &Testbed)],
) -> Result<Vec<Vec<Summary>>, CommandExit> {
    let seed_runs = |seed| (0..plans.len()).map(move |plan| (plan, seed));
    let work: Vec<(usize, u64)> = args.seeds.range().flat_map(seed_runs).collect();
    let limits = ChildLimits { real_time: args.run_timeout, ..ChildLimits::default() };
    let run = |(plan, seed): &(usize, u64)| -> ChildRunResult {
        // A comparison with a real platform is not in a user namespace.
        squall_platform_simulated::become_root();
        ChildRunResult::simulate(plans[*plan].1, *seed)
    };
    let is_error = |ended: &ChildOutcome<ChildRunResult>| {
        !matches!(ended, ChildOutcome::Value(ChildRunResult::Completed(_)))
    };
    let ended = parallel::run_all(&work, parallel::jobs(args.jobs), limits, run, is_error)?;
    let mut runs = vec![Vec::new(); plans.len()];
    for ((plan, seed), ended) in work.into_iter().zip(ended) {
        match ended {
            ChildOutcome::Value(ChildRunResult::Completed(summary)) => runs[plan].push(summary),
            ended => {
                let outcome = squall_sweep::outcome("", "", seed, &ended, Duration::ZERO);
                let (name, why) = (plans[plan].0, parallel::error_message(&outcome));
                return Err(simulator_error(format!(
                    "seed {seed} with {name}: {}",
                    plans[plan].1.base().secrets.masked(why)
                )));
            }
        }
    }
    Ok(runs)
}
