//! Arguments of `squall sweep`.

use std::path::PathBuf;

use clap::builder::ArgPredicate;
use squall_explore::BASELINE_SEED;
use squall_record::Selection;
use squall_record::calls::CallScope;
use squall_sweep::{SeedRange, SweepShard};

use super::cluster::ClusterArgs;
use crate::args::is_selection;
use crate::options::{ExecutionArgs, Format};

const REPLAY_SAMPLE: &str = "2%";
const ONLY_SHARD: &str = "0/1";

const EXAMPLES: &str = "\
Examples:
  squall sweep scenarios/postgres-compose/kill-follower.yaml --seeds 0..200
  squall sweep scenarios --seeds 0..1000 --max-time 10m --output sweep.jsonl
  squall sweep scenarios --explore --shrink                  generate faults, save new findings
  squall sweep . --test 'tests: pytest' --each-call          make each call fail in five ways
  squall sweep FILE --each-call=storage                      crash at each sync, rename and removal
  squall sweep scenarios --until-failure                     stop at the first failing seed
  squall sweep FILE --seeds 0..500 --metric failover_ms      distribution of failover times
  squall sweep scenarios --seeds 0..9000 --shard 2/9         the third of nine shards
  squall sweep FILE --seeds 0..9000 --cluster ci --workers 9 run in nine Kubernetes pods
  squall sweep FILE --html sweep.html                        HTML report of the failed runs
  squall sweep --merge shard-*.jsonl                         combine the results of shards
  squall sweep scenarios/splitdim --table                    compare scenarios and variants
  squall sweep FILE --table=csv --columns ok,failed,sum      select the format and the columns

Exit status, the first that applies:
  254 invalid arguments, input or output path
  1   a run failed
  255 a run had a simulator error, hung, aborted, ran out of memory or was not reproduced
  2   a run was inconclusive, a property was never satisfied, no fault had an effect,
      there were no runs, the sweep was interrupted, or a shard is missing with `--merge`
  0   all runs passed
With `--table`, the status is 0 if every run matches its scenario's `expected`,
and 1 if a run differs or has no result. The same holds if the only argument is a scenario with
variants and `expected.failures`: each variant then runs once, and its failure is explained.";

/// Run scenarios with many seeds in parallel
///
/// Each run gets a fresh process, so seed N has the same trace as `squall run --seed N`. A run that
/// hangs, aborts or runs out of memory is reported like any other result. Results are ordered by
/// seed and then by scenario, regardless of the number of jobs.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, mut_args(add_conflicts), mut_args(add_heading), mut_arg("variant", |arg| arg.help("Run this variant of each scenario; in directories, skip scenarios that lack it")))]
pub(crate) struct SweepArgs {
    /// Scenario files, or directories of them. A directory without any selects its Compose file or
    /// Kubernetes manifests, and `-` reads manifests from stdin
    #[arg(value_name = "FILE|DIR", required = true)]
    pub(crate) paths: Vec<PathBuf>,
    /// The seeds to run: A..B (excluding B), A..=B, or a single seed [default: 0..100, or with
    /// `--table` each scenario's `seed`, or 1]
    #[arg(long, value_name = "A..B", allow_hyphen_values = true)]
    pub(crate) seeds: Option<SeedRange>,
    /// Stop at the first failure or simulator error
    #[arg(long)]
    pub(crate) until_failure: bool,
    /// Shrink each new failure and save it in `squall/findings`, which later sweeps try first.
    /// Takes up to 20 minutes per failure
    #[arg(long)]
    pub(crate) shrink: bool,
    /// Find the distinct calls in a run without faults, and make each fail: lose its request or
    /// response, or kill its callee or caller; kill or power off before and after a storage syscall
    #[arg(long, value_name = "CALLS", value_enum, num_args = 0..=1, require_equals = true, default_missing_value = "all", conflicts_with_all = ["explore", "call_fault", "seeds", "shard", "context"])]
    pub(crate) each_call: Option<CallScope>,
    /// With `--each-call`, list all calls even if there are many
    #[arg(short, long, requires = "each_call")]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// Write an HTML report of the failures, including some of the failed runs
    #[arg(long, help_heading = "Results", value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Write JUnit XML for CI, with one test case per scenario and per property
    #[arg(long, help_heading = "Results", value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Output format
    #[arg(long, help_heading = "Results", value_enum, default_value_t = Format::Text)]
    pub(crate) format: Format,
    /// Write the results to this file as JSON Lines, for `--merge`, `run`, `why` and `shrink`
    #[arg(long, help_heading = "Results", value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Show a metric's distribution over the runs. Accepts `INVARIANT.METRIC`,
    /// `longest_outage_ms.PHASE`, or either half of such a name. JSON output includes all metrics
    #[arg(long, help_heading = "Results", value_name = "NAME")]
    pub(crate) metric: Vec<String>,
    #[command(flatten)]
    pub(crate) execution: ExecutionArgs,
    /// Repeat this share of the runs, and each scenario's first failure, to detect nondeterminism;
    /// `0%`, the default with `--each-call`, repeats none
    #[arg(long, help_heading = "Execution", value_name = "PERCENT", default_value = REPLAY_SAMPLE, default_value_if("each_call", ArgPredicate::IsPresent, "0%"), value_parser = percent)]
    pub(crate) replay_sample: f64,
    /// Run only shard I (0-based) of N; `auto/N` reads I from JOB_COMPLETION_INDEX
    #[arg(long, help_heading = "Shards", value_name = "I/N", default_value = ONLY_SHARD, value_parser = shard)]
    pub(crate) shard: SweepShard,
    /// Merge shard results instead of running scenarios. Each FILE was written with `--output`, or
    /// is `-` for stdin. Accepts only `--metric` and `--format`
    #[arg(long, help_heading = "Shards")]
    pub(crate) merge: bool,
    /// Print a table with one row per variant, or per scenario if it has no variants. With several
    /// seeds, a cell shows min..max. For one file and one seed, `text` also shows each run's checks
    #[arg(long, help_heading = "Table", value_name = "FORMAT", value_enum, num_args = 0..=1, require_equals = true, default_missing_value = "text")]
    pub(crate) table: Option<TableFormat>,
    /// The columns to show, in order: `requests`, `ok`, `failed`, `indeterminate` or an invariant's
    /// metric. `verdict`, `fails` and `longest_ms` are always shown [default: all]
    #[arg(
        long,
        help_heading = "Table",
        value_name = "A,B,C",
        value_delimiter = ',',
        requires = "table"
    )]
    pub(crate) columns: Vec<String>,
    /// The client whose requests are counted [default: all]
    #[arg(long, help_heading = "Table", value_name = "NAME", requires = "table")]
    pub(crate) client: Option<String>,
    /// Also include a row for the base scenario when it has variants
    #[arg(long, help_heading = "Table", requires = "table")]
    pub(crate) base: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

impl SweepArgs {
    /// Returns true if an option selects the runs, the reports or the workers of a search.
    pub(super) fn has_search_options(&self) -> bool {
        let selects_runs = self.seeds.is_some()
            || self.until_failure
            || self.each_call.is_some()
            || self.selection.explore
            || self.selection.variant.is_some()
            || self.execution.max_time.is_some()
            || percent(REPLAY_SAMPLE) != Ok(self.replay_sample)
            || shard(ONLY_SHARD).is_ok_and(|only| only != self.shard);
        let has_reports = [&self.html, &self.junit, &self.output].iter().any(|it| it.is_some())
            || self.shrink
            || self.format != Format::Text
            || !self.metric.is_empty();
        selects_runs || has_reports || self.cluster.is_used()
    }

    /// Returns the seeds of a sweep without `--table`.
    pub(super) fn seeds_or_default(&self) -> SeedRange {
        let default =
            if self.each_call.is_some() { BASELINE_SEED.to_string() } else { "0..100".to_owned() };
        self.seeds.unwrap_or_else(|| default.parse().expect("the default range is valid"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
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

/// Makes an argument conflict with each of `--merge` and `--table` that does not use it.
fn add_conflicts(arg: clap::Arg) -> clap::Arg {
    // clap skips `requires = "table"` if another argument conflicts with `--table`, so the options
    // that require it need the same conflicts.
    const TABLE: [&str; 4] = ["table", "columns", "client", "base"];
    match arg.get_id().as_str() {
        "paths" => arg,
        "jobs" | "run_timeout" | "memory_limit" => arg.conflicts_with("merge"),
        "merge" | "metric" | "format" => arg.conflicts_with_all(TABLE),
        id if TABLE.contains(&id) || id == "seeds" || (is_selection(&arg) && id != "explore") => {
            arg.conflicts_with("merge")
        }
        _ => arg.conflicts_with("merge").conflicts_with_all(TABLE),
    }
}

/// Moves the less common options of [`Selection`] below the common ones.
fn add_heading(arg: clap::Arg) -> clap::Arg {
    match arg.get_id().as_str() {
        "explore" | "variant" => arg.display_order(0),
        _ if is_selection(&arg) => arg.help_heading("System and workload"),
        _ => arg,
    }
}

fn percent(text: &str) -> Result<f64, String> {
    squall_scenario::units::percent(text).map_err(|bad| format!("{}; {}", bad.message, bad.help))
}

fn shard(text: &str) -> Result<SweepShard, squall_sweep::GridError> {
    let index = std::env::var("JOB_COMPLETION_INDEX").ok();
    SweepShard::parse(text, index.as_deref())
}
