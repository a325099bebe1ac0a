//! Command-line arguments.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use squall_record::{Invocation, PlatformKind, Replay, Selection, Signature};
use squall_testbed::images::PullMode;

use crate::compare::args::CompareArgs;
use crate::exit::{CommandExit, bad_input};
use crate::init::InitArgs;
use crate::inspect::InspectArgs;
use crate::options::{ExecutionArgs, Format};
use crate::output::OutputArgs;
use crate::permissions::PermissionArgs;
use crate::replay::{self, ExpectedRun};
use crate::report::{ReportArgs, ReportOutputs};
use crate::scenarios::{self, ResolvedFile};
use crate::sweep::args::SweepArgs;
use crate::why::WhyArgs;

/// Deterministic simulation testing for Docker Compose and Kubernetes systems
#[derive(Debug, Parser)]
#[command(name = "squall", version = env!("SQUALL_VERSION"), max_term_width = 100, after_help = EXAMPLES)]
#[command(help_template = HELP_TEMPLATE)]
#[command(mut_subcommands(|command| command.mut_args(mask_option)))]
pub(crate) struct CliArgs {
    #[command(subcommand)]
    pub(crate) command: CliCommand,
    #[command(flatten)]
    pub(crate) permissions: PermissionArgs,
}

/// Omits the global options, which the help of each command lists.
const HELP_TEMPLATE: &str = "\
{about}

{usage-heading} squall <COMMAND> [OPTIONS], or squall <COMMAND> --help

Commands:
{subcommands}{after-help}";

const EXAMPLES: &str = "\
Examples:
  squall run .               test the project in this directory
  squall run . --from v1.4   test its upgrade from a Git revision, and the rollback
  squall sweep . --explore   search for failures with generated faults";

const RUN_EXAMPLES: &str = "\
Examples:
  squall run .                                       test a project with its default experiments
  squall run . --keep-going                          continue after a failed experiment
  squall run . --request 'curl -d a=1 localhost/x'   find lost writes from an example request
  squall run . --from v1.4                           test an upgrade and its rollback
  squall run FILE --explore --seed 7                 generate faults from the seed
  squall run FILE --html run.html                    write an HTML report with charts
  squall run FILE --on docker                        run a scenario on Docker
  squall run run.json                                replay a run that was saved with --record
  squall run sweep.jsonl --seed 17                   replay one run of a sweep

Exit status:
  0 passed   1 failed   2 inconclusive   3 a replay was not reproduced
  254 invalid arguments, input or output path   255 simulator error";

#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Test a project or a scenario, or replay a recorded run
    #[command(after_help = RUN_EXAMPLES, mut_arg("file", |arg| arg.help("A project's directory, a scenario, a Compose file, Kubernetes manifests (`-` for stdin), a Helm chart, or a record")))]
    Run(RunArgs),
    /// Write a project's scenario, to commit it, or the scenario that a seed generates
    Init(InitArgs),
    /// Run scenarios with many seeds in parallel
    Sweep(Box<SweepArgs>),
    /// Reduce a failing scenario to a minimal one that fails in the same way
    Shrink(ShrinkArgs),
    /// Explain a failure, or trace one request through the system
    Why(WhyArgs),
    /// Replay a run to print stacks, write core files, capture packets or open a shell
    Inspect(InspectArgs),
    /// Compare two runs, two configurations, or the simulation with a real platform
    Compare(CompareArgs),
    /// Write reports from a recorded run, or print its history
    Report(ReportArgs),
    /// Validate files and list ignored settings, without running anything
    #[command(mut_arg("explore", |arg| arg.hide(true)))]
    Validate {
        /// Scenario files, Compose files, Kubernetes manifests, charts or directories of them, nginx
        /// *.conf or HAProxy *.cfg files, or `-` for manifests on stdin
        #[arg(value_name = "FILE", required_unless_present = "supported", value_parser = crate::stdin::path)]
        paths: Vec<PathBuf>,
        #[command(flatten)]
        selection: Selection,
        /// List all directives or fields of this format and whether each is supported
        #[arg(long, value_name = "WHAT", value_parser = ["nginx", "haproxy", "kubernetes"], conflicts_with_all = ["paths", "Selection"])]
        supported: Option<String>,
    },
    /// Remove Docker and Kubernetes resources left behind by killed runs and sweeps
    Clean {
        /// The kubectl context [default: the current context, if its cluster is local]
        #[arg(long, value_name = "NAME")]
        context: Option<String>,
        /// Remove unpacked images and Git checkouts from the cache instead; runs create them again when needed
        #[arg(long)]
        images: bool,
    },
    /// Print the JSON Schema of scenario files, for editor completion and validation
    #[command(hide = true)]
    Schema,
    /// Print a shell completion script: `squall completions bash >
    /// ~/.local/share/bash-completion/completions/squall`
    #[command(hide = true)]
    Completions { shell: Shell },
    /// Write a man page for each command
    #[command(hide = true)]
    Man {
        /// The output directory
        #[arg(value_name = "DIR", default_value = "man")]
        directory: PathBuf,
    },
}

impl CliCommand {
    /// Returns true if the command may build the project's images, because it runs the system.
    pub(crate) fn may_build(&self) -> bool {
        matches!(
            self,
            Self::Run(_)
                | Self::Sweep(_)
                | Self::Why(_)
                | Self::Inspect(_)
                | Self::Compare(_)
                | Self::Shrink(_)
                | Self::Init(_)
        )
    }

    pub(crate) fn pull_mode(&self) -> PullMode {
        match self {
            _ if !self.may_build() => PullMode::Disabled,
            _ if self.expected().is_some() => PullMode::MissingOnly,
            Self::Run(args) if args.expect_trace.is_some() || args.parent.is_some() => {
                PullMode::MissingOnly
            }
            _ => PullMode::Enabled,
        }
    }

    /// Returns the recorded result, if the command repeats the run of a record.
    pub(crate) fn expected(&self) -> Option<&ExpectedRun> {
        match self {
            Self::Run(RunArgs { run, .. })
            | Self::Why(WhyArgs { run, .. })
            | Self::Inspect(InspectArgs { run, .. })
            | Self::Shrink(ShrinkArgs { run, .. }) => run.expected.as_ref(),
            _ => None,
        }
    }

    pub(crate) fn execution(&self) -> ExecutionArgs {
        match self {
            Self::Run(RunArgs { execution, .. })
            | Self::Shrink(ShrinkArgs { execution, .. })
            | Self::Why(WhyArgs { execution, .. })
            | Self::Compare(CompareArgs { execution, .. }) => *execution,
            Self::Sweep(args) if args.cluster.is_used() => args.cluster.defaults(args.execution),
            Self::Sweep(args) => args.execution,
            _ => ExecutionArgs::default(),
        }
    }

    /// Returns true if the command simulates containers or removes their files.
    pub(crate) fn has_containers(&self) -> bool {
        match self {
            Self::Run(args) => args.on == PlatformKind::Simulation,
            Self::Clean { images, .. } => *images,
            Self::Sweep(args) => !args.merge,
            Self::Compare(args) => !args.configs.is_empty(),
            Self::Init(_) | Self::Why(_) | Self::Inspect(_) | Self::Shrink(_) => true,
            _ => false,
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SelectedRun {
    /// A scenario file, a Compose file, Kubernetes manifests (`-` for stdin), a Helm chart, or a
    /// directory that contains one
    #[arg(value_name = "FILE", value_parser = scenarios::resolve)]
    pub(crate) file: ResolvedFile,
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// The random seed; the same seed gives the same run [default: the scenario's `seed`, or 1]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// If FILE is a record, use this scenario instead of the recorded path; also selects a scenario
    /// in a sweep's results
    #[arg(long, value_name = "FILE")]
    pub(crate) scenario: Option<PathBuf>,
    /// The result of the run, if it was read from a record
    #[arg(skip)]
    pub(crate) expected: Option<ExpectedRun>,
}

impl SelectedRun {
    pub(crate) fn replay(&self, invocation: &Invocation, seed: Option<u64>) -> Replay {
        invocation.replay(&self.file.path, &self.selection, seed)
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct FailureArg {
    /// One of the run's failures: its signature, or a part of it such as the name of a test
    /// [default: the first]
    #[arg(long, value_name = "TEXT")]
    pub(crate) failure: Option<String>,
}

impl FailureArg {
    /// Selects one of the failures of a run, unless it has none. Prints any error.
    pub(crate) fn select(&self, all: &[Signature]) -> Result<Option<Signature>, CommandExit> {
        let Some(text) = self.failure.as_ref().filter(|_| !all.is_empty()) else {
            return Ok(all.first().cloned());
        };
        Signature::select(all, text).map(Some).ok_or_else(|| {
            let all = Vec::from_iter(all.iter().map(Signature::to_string)).join("\n  ");
            bad_input(format_args!("`{text}` is not among the run's failures:\n  {all}"))
        })
    }
}

/// Rejects `--branch` for a command that writes a scenario file. Prints the error.
pub(crate) fn reject_branch(selection: &Selection) -> Result<(), CommandExit> {
    match selection.branch {
        Some(_) => Err(bad_input("a branch cannot be saved as a scenario; omit `--branch`")),
        None => Ok(()),
    }
}

/// Gives each value of `--setup`, `--test` and `--request` its masked form.
fn mask_option(arg: clap::Arg) -> clap::Arg {
    let parse = |value: &str| Ok::<_, !>(squall_testbed::masked_option(value));
    let may_have_credentials = ["setup", "test", "requests"].contains(&arg.get_id().as_str());
    if may_have_credentials { arg.value_parser(parse) } else { arg }
}

/// Returns the options with which another process repeats a run. Unlike those of a printed command,
/// they contain credentials.
pub(crate) fn child_options(
    invocation: &Invocation,
    selection: &Selection,
    seed: Option<u64>,
) -> Vec<String> {
    let mut selection = selection.clone();
    selection.masked_options().for_each(|option| option.masked.clone_from(&option.value));
    invocation.options(&selection, seed)
}

/// Returns true for the options of [`Selection`].
pub(crate) fn is_selection(arg: &clap::Arg) -> bool {
    let options = <Selection as clap::Args>::augment_args(clap::Command::default());
    options.get_arguments().any(|option| option.get_id() == arg.get_id())
}

#[derive(Clone, Debug, clap::Args)]
#[command(mut_arg("branch", |arg| arg.hide(false)))]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) run: SelectedRun,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    /// The platform to run on
    #[arg(long, value_enum, default_value_t = PlatformKind::Simulation)]
    pub(crate) on: PlatformKind,
    /// The kubectl context for `--on kubernetes` [default: the current context, if its cluster is
    /// local]
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    pub(crate) format: Format,
    /// Run all experiments, instead of stopping at the first failure
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Repeat the run in a second process and report the first event that differs
    #[arg(long)]
    pub(crate) check_determinism: bool,
    /// Exit with status 3 unless the run's trace hash starts with these digits
    #[arg(long, value_name = "HASH", value_parser = replay::parse_trace_hash)]
    pub(crate) expect_trace: Option<String>,
    /// Write the event trace to this file, one line per event
    #[arg(long, value_name = "FILE")]
    pub(crate) trace: Option<PathBuf>,
    /// Save the run's record to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) record: Option<PathBuf>,
    /// Print the logs of all services, or of these, to stderr after the run
    #[arg(long, value_name = "SERVICE,…", num_args = 0..=1, value_delimiter = ',')]
    pub(crate) logs: Option<Vec<String>>,
    /// Exit when this parent process does
    #[arg(long, hide = true, value_name = "PID")]
    pub(crate) parent: Option<i32>,
    #[command(flatten)]
    pub(crate) execution: ExecutionArgs,
    #[command(flatten)]
    pub(crate) reports: ReportOutputs,
}

const SHRINK_EXAMPLES: &str = "\
Examples:
  squall shrink FILE --explore --seed 7   shrink a run with generated faults
  squall shrink run.json                  shrink a run that was saved with --record
  squall shrink sweep.jsonl --seed 17     shrink one run of a sweep

Exit status:
  0 the run passed   1 a failure was shrunk   2 the run was inconclusive or did not end in time,
  or the command was interrupted
  254 invalid arguments, input or output path   255 simulator error, or the result does not replay";

#[derive(Debug, clap::Args)]
#[command(after_help = SHRINK_EXAMPLES, mut_arg("max_time", |arg| arg.default_value("10m")), mut_arg("file", |arg| arg.help("A scenario or manifests, a record from `squall run --record`, or results from `squall sweep --output`")))]
pub(crate) struct ShrinkArgs {
    #[command(flatten)]
    pub(crate) run: SelectedRun,
    /// The output file [default: NAME-shrunk.yaml next to the scenario]
    #[arg(long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Overwrite an existing scenario
    #[arg(long)]
    pub(crate) force: bool,
    /// Maximum number of candidate scenarios to run
    #[arg(long, value_name = "RUNS", default_value_t = SHRINK_RUNS)]
    pub(crate) max_runs: u64,
    #[command(flatten)]
    pub(crate) failure: FailureArg,
    #[command(flatten)]
    pub(crate) execution: ExecutionArgs,
}

/// The defaults of `squall shrink`.
pub(crate) const SHRINK_RUNS: u64 = 500;
pub(crate) const SHRINK_TIME: Duration = Duration::from_secs(600);

#[cfg(test)]
mod tests;
