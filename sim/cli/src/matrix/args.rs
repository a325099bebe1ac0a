//! Arguments of `squall matrix`.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use squall_sweep::SeedRange;

const EXAMPLES: &str = "\
Columns: the scenario and variant; `requests` and how many were `ok`, `failed` and
`indeterminate`; the invariants' metrics; then `verdict`, `fails` and `longest_ms`. `--columns`
selects and orders them; the last three are always shown. With several seeds, a cell shows min..max.

Examples:
  squall matrix scenarios/splitdim
  squall matrix FILE --columns ok,failed,indeterminate,sum --format markdown
  squall matrix FILE --seeds 0..20 --client transfers
  squall matrix --update README.md            regenerate each table marked like this:
      <!-- table: squall matrix scenarios/splitdim --columns ok,sum -->
      <!-- /table -->
  squall matrix --update README.md --check    only check that they are up to date

Exit status:
  0 every run matched its scenario's `expected`, and with --check all tables are up to date
  1 otherwise   254 invalid arguments, input or output path   255 cannot start a process";

/// Run scenarios and their variants, and compare the results in a table
///
/// Prints one row per variant, or per scenario if it has no variants. Without `--seeds`, each runs
/// with its own `seed`, or 1. Each run gets its own process.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct MatrixArgs {
    /// Scenario files, or directories of them
    #[arg(value_name = "FILE|DIR", required_unless_present = "update")]
    pub(crate) paths: Vec<PathBuf>,
    /// The columns to show, in order [default: all]
    #[arg(long, value_name = "A,B,C", value_delimiter = ',')]
    pub(crate) columns: Vec<String>,
    /// The client whose requests are counted [default: `transfers` if it exists, otherwise all
    /// clients]
    #[arg(long, value_name = "NAME")]
    pub(crate) client: Option<String>,
    /// The seeds to run: A..B (excluding B), A..=B, or a single seed [default: each scenario's own]
    #[arg(long, visible_alias = "seed", value_name = "A..B", value_parser = crate::options::bounded_seeds)]
    pub(crate) seeds: Option<SeedRange>,
    /// Also include a row for the base scenario when it has variants
    #[arg(long)]
    pub(crate) base: bool,
    /// Output format
    #[arg(long, value_enum, default_value_t = TableFormat::Text)]
    pub(crate) format: TableFormat,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Real time after which a run is killed and reported as hung
    #[arg(long, value_name = "LIMIT", default_value = "120s", value_parser = crate::options::duration)]
    pub(crate) run_timeout: Duration,
    /// Regenerate each table between `<!-- table: squall matrix … -->` and `<!-- /table -->` in
    /// this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["paths", "columns", "client", "seeds", "base", "format"])]
    pub(crate) update: Option<PathBuf>,
    /// With `--update`, write nothing and exit with 1 if a table is out of date
    #[arg(long, requires = "update")]
    pub(crate) check: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TableFormat {
    /// A plain-text table
    Text,
    /// A Markdown table
    Markdown,
    /// Comma-separated values
    Csv,
    /// JSON, with each run listed separately
    Json,
}
