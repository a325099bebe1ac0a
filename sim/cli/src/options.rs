//! Options and value parsers shared by several commands.

use std::time::Duration;

use clap::ValueEnum;
use squall_scenario::units;
use squall_sweep::SeedRange;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// A human-readable report
    Text,
    /// Machine-readable JSON
    Json,
}

/// Parses a duration in the syntax of scenario files.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    units::duration(text).map_err(|bad| format!("{}; {}", bad.message, bad.help))
}

/// Limits the seeds of a command that keeps the result of every run in memory.
pub(crate) fn bounded_seeds(seeds: SeedRange) -> Result<SeedRange, String> {
    const SEEDS_MAX: u128 = 100_000;
    if seeds.count() > SEEDS_MAX {
        return Err(format!("the limit is {SEEDS_MAX} seeds; a sweep without `--table` has none"));
    }
    Ok(seeds)
}
