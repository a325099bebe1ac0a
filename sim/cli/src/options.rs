//! Options and value parsers shared by several commands.

use std::time::Duration;

use clap::ValueEnum;
use squall_scenario::units;

/// The options that, together with the files, determine a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct RunSelection {
    /// Run this variant from the scenario's `variants`
    #[arg(long, value_name = "NAME")]
    pub(crate) variant: Option<String>,
    /// The program to run for images that have no emulator or `programs` entry [default: stub]
    #[arg(long, value_name = "NAME")]
    pub(crate) default_program: Option<String>,
    /// The random seed; the same seed gives the same run [default: the scenario's `seed`, or 1]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Generate faults from the seed, within the scenario's `explore` budgets
    #[arg(long)]
    pub(crate) explore: bool,
}

impl RunSelection {
    /// Selects a seed of a variant, or of the base scenario.
    pub(crate) fn new(variant: &Option<String>, seed: u64, explore: bool) -> Self {
        Self { variant: variant.clone(), default_program: None, seed: Some(seed), explore }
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
