//! Options and value parsers shared by several commands.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::ValueEnum;
use squall_scenario::units;
use squall_sweep::SeedRange;
use squall_testbed::child::ChildSettings;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// A human-readable report
    Text,
    /// Machine-readable JSON
    Json,
}

/// How a command executes its runs.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct ExecutionArgs {
    /// Number of parallel runs, which does not affect the result [default: the number of cores]
    #[arg(long, help_heading = "Execution", value_name = "N")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// End the whole command within this real time, such as 90s or 10m
    #[arg(long, help_heading = "Execution", value_name = "LIMIT", value_parser = limit)]
    pub(crate) max_time: Option<Duration>,
    /// Real time after which a run in a child process is killed and counts as hung [default: 30m]
    #[arg(long, help_heading = "Execution", value_name = "LIMIT", value_parser = limit)]
    pub(crate) run_timeout: Option<Duration>,
    /// Memory limit of a run in a child process, in MiB [default: 8192]
    #[arg(long, help_heading = "Execution", value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=1 << 30))]
    pub(crate) memory_limit: Option<u64>,
}

impl ExecutionArgs {
    pub(crate) fn child_settings(&self) -> ChildSettings {
        let default = ChildSettings::DEFAULT;
        ChildSettings {
            real_time: self.run_timeout.unwrap_or(default.real_time),
            memory_bytes: self.memory_limit.map_or(default.memory_bytes, |mib| mib << 20),
            ..default
        }
    }
}

/// Parses a duration in the syntax of scenario files.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    units::duration(text).map_err(|bad| format!("{}; {}", bad.message, bad.help))
}

fn limit(text: &str) -> Result<Duration, String> {
    match duration(text) {
        Ok(Duration::ZERO) => Err("the duration must be greater than zero".to_owned()),
        read => read,
    }
}

/// Limits the seeds of a command that keeps the result of every run in memory.
pub(crate) fn bounded_seeds(seeds: SeedRange) -> Result<SeedRange, String> {
    const SEEDS_MAX: u128 = 100_000;
    if seeds.count() > SEEDS_MAX {
        return Err(format!("the limit is {SEEDS_MAX} seeds; a sweep without `--table` has none"));
    }
    Ok(seeds)
}
