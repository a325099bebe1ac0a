//! Arguments of `squall compare`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::ValueEnum;
use squall_record::Selection;
use squall_report::comparison::SEEDS_MIN;
use squall_sweep::SeedRange;

use crate::options::ExecutionArgs;
use crate::scenarios;

const EXAMPLES: &str = "\
With two records, compares the recorded runs without running anything.

With a scenario and no --configs, runs it both in the simulation and for real: on Docker for Compose \
files, on a cluster for Kubernetes manifests. A metric is within tolerance if its two ranges overlap or \
are close. A scenario can set the limits with `tolerance`.

With --configs, OLD and NEW are two versions of a file that the system uses: nginx.conf, haproxy.cfg, \
patroni.yml, the Compose file, a manifest. One of them is the file in use, or has the same \
name as it. They can also be two versions of a directory. No file is modified.

Examples:
  squall compare before.json after.json --html page.html     both runs on one page
  squall compare kill-follower.yaml --runs 3 --format markdown
  squall compare --configs nginx.conf nginx-new.conf kill-backend.yaml
  git show HEAD:./haproxy.cfg > /tmp/haproxy.cfg
  squall compare --configs /tmp/haproxy.cfg haproxy.cfg kill-follower.yaml
  squall compare --configs ../last-release/deploy deploy kill-follower.yaml --seeds 0..100

A difference is reported if it exceeds the tolerance and nearly all seeds agree on it.

Exit status:
  0 no difference   1 a difference, or a metric out of tolerance   2 interrupted
  254 invalid arguments, input or output path   255 simulator error";

/// Compare two runs, the simulation with a real platform, or two versions of a configuration
///
/// Comparing with a real platform measures the fidelity of the simulation. Comparing configurations
/// shows how an edit affects a failover before you deploy it: both versions run with the same
/// seeds, on all cores.
#[derive(Debug, clap::Args)]
#[command(
    after_help = EXAMPLES,
    mut_arg("explore", |arg| arg.hide(true)),
    mut_arg("files", |arg| arg.help("Merge this Compose file over the others (repeatable)")),
)]
pub(crate) struct CompareArgs {
    /// Two versions of a file or directory that the system uses
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"], conflicts_with = "runs")]
    pub(crate) configs: Vec<PathBuf>,
    /// Number of runs on the real platform
    #[arg(long, value_name = "N", default_value = "1")]
    pub(crate) runs: NonZeroUsize,
    /// The kubectl context for Kubernetes manifests [default: the current context, if its cluster
    /// is local]
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// A scenario file, or a record written by `squall run --record`
    #[arg(value_name = "FILE", value_parser = scenarios::file)]
    pub(crate) file: PathBuf,
    /// The second record
    #[arg(value_name = "RECORD", conflicts_with_all = ["configs", "runs", "Selection", "seeds", "format"])]
    pub(crate) other: Option<PathBuf>,
    /// Write an HTML report of both records, or of both runs of the first seed
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// The seeds to run, at least 11: A..B (excluding B) or A..=B
    #[arg(long, value_name = "A..B", default_value = "0..20", value_parser = seeds)]
    pub(crate) seeds: SeedRange,
    /// Output format
    #[arg(long, value_enum, default_value_t = CompareFormat::Text)]
    pub(crate) format: CompareFormat,
    #[command(flatten)]
    pub(crate) execution: ExecutionArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CompareFormat {
    /// A plain-text table
    Text,
    /// A Markdown table
    Markdown,
    /// One JSON object
    Json,
}

fn seeds(text: &str) -> Result<SeedRange, String> {
    let seeds = text.parse::<SeedRange>().map_err(|error| error.to_string())?;
    if seeds.count() < SEEDS_MIN as u128 {
        Err(format!(
            "with fewer than {SEEDS_MIN} seeds, no difference can be statistically significant; use for example 0..20"
        ))
    } else {
        crate::options::bounded_seeds(seeds)
    }
}
