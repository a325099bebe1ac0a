//! Options and value parsers shared by several commands.

use std::time::Duration;

use clap::ValueEnum;
use squall_scenario::file::parse_command;
use squall_scenario::file::{ComposeSelection, ExecStep};
use squall_scenario::units;
use squall_sweep::SeedRange;

/// The options that, together with the files, determine a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct RunSelection {
    /// Run this variant from the scenario's `variants`
    #[arg(long, value_name = "NAME")]
    pub(crate) variant: Option<String>,
    /// The program to run for images that have no emulator or `programs` entry [default: stub]
    #[arg(long, value_name = "NAME")]
    pub(crate) default_program: Option<String>,
    /// Run the real program for this service, image or emulator, like `real` in a scenario
    #[arg(long, value_name = "NAME")]
    pub(crate) real: Vec<String>,
    /// The random seed; the same seed gives the same run [default: the scenario's `seed`, or 1]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Generate faults from the seed, within the scenario's `explore` budgets
    #[arg(long)]
    pub(crate) explore: bool,
    /// Run a command in a service as the workload, such as 'tests: pytest -x'
    #[arg(long, value_name = "SERVICE: COMMAND", value_parser = test)]
    pub(crate) test: Option<String>,
    #[command(flatten)]
    pub(crate) compose: ComposeArgs,
}

/// The options of `docker compose` that select the system.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct ComposeArgs {
    /// Merge this Compose file over the others (repeatable); the first one is the default FILE
    #[arg(short = 'f', long = "file", value_name = "FILE")]
    pub(crate) files: Vec<String>,
    /// Enable this Compose profile (repeatable)
    #[arg(long = "profile", value_name = "NAME")]
    pub(crate) profiles: Vec<String>,
}

impl ComposeArgs {
    pub(crate) fn selection(&self) -> ComposeSelection {
        ComposeSelection { files: self.files.clone(), profiles: self.profiles.clone() }
    }
}

impl RunSelection {
    /// Selects a seed of a variant, or of the base scenario.
    pub(crate) fn new(variant: &Option<String>, seed: u64, explore: bool) -> Self {
        Self { variant: variant.clone(), seed: Some(seed), explore, ..Self::default() }
    }

    /// Selects the base scenario or one of its variants.
    pub(crate) fn from_variant(variant: Option<&str>) -> Self {
        Self { variant: variant.map(str::to_owned), ..Self::default() }
    }

    pub(crate) fn with_test(self, test: &Option<String>) -> Self {
        Self { test: test.clone(), ..self }
    }

    pub(crate) fn with_compose(self, compose: &ComposeSelection) -> Self {
        let ComposeSelection { files, profiles } = compose.clone();
        Self { compose: ComposeArgs { files, profiles }, ..self }
    }

    pub(crate) fn with_seed(&self, seed: u64) -> Self {
        Self { seed: Some(seed), ..self.clone() }
    }
}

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

/// Validates the value of `--test`.
pub(crate) fn test(text: &str) -> Result<String, String> {
    test_workload(text).map(|_| text.to_owned())
}

/// Parses `SERVICE: COMMAND`. The command is split as in Compose.
pub(crate) fn test_workload(text: &str) -> Result<ExecStep, String> {
    let (service, command) = text.split_once(':').unwrap_or_default();
    let (service, command) = (service.trim(), parse_command(command)?);
    if service.is_empty() || service.contains(char::is_whitespace) || command.is_empty() {
        return Err("expected a service and a command, such as 'tests: pytest -x'".to_owned());
    }
    Ok(ExecStep::new(service.to_owned().into(), command))
}
