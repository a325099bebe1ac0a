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

/// Parses the seeds of a command that keeps the result of every run in memory.
pub(crate) fn bounded_seeds(text: &str) -> Result<SeedRange, String> {
    const SEEDS_MAX: u128 = 100_000;
    let seeds: SeedRange = text.parse().map_err(|error| format!("{error}"))?;
    if seeds.count() > SEEDS_MAX {
        return Err(format!("the limit is {SEEDS_MAX} seeds; use `squall sweep` for more"));
    }
    Ok(seeds)
}
