//! The `squall` command-line tool: parses arguments, connects the other crates and prints results.
//!
//! | module | contents |
//! |---|---|
//! | `args` | command-line arguments |
//! | `usage` | accepts the command lines of similar tools, or suggests the equivalent |
//! | `run` | `squall run` |
//! | `determinism` | `--check-determinism`: repeats a run and compares the traces |
//! | `replay` | `squall run RECORD` and `--expect-trace` |
//! | `sweep` | `squall sweep` |
//! | `platform` | `--on docker` and `--on kubernetes` |
//! | `clean` | `squall clean` |
//! | `compare` | `squall compare` |
//! | `origin` | the details that reports add to a record |
//! | `init` | `squall init` |
//! | `context` | opens a testbed, and prints the errors |
//! | `shrink` | `squall shrink` |
//! | `why` | `squall why` |
//! | `inspect` | `squall inspect` |
//! | `history` | `squall report --history` |
//! | `terminal` | the limits and the progress output of a testbed |
//! | `manual` | `squall completions`, `squall man` |
//! | `options` | options shared by several commands |
//! | `permissions` | `--allow-path`, `--allow-env`, `--allow-external`, `--no-build`, `--pull` |
//! | `interrupt` | termination signals |
//! | `output` | `--verbose`, `--quiet`, JSON output, the terminal width |
//! | `text_stdout` | escapes text on stdout |
//! | `files` | atomic file output with overwrite protection |
//! | `report` | `squall report` and the report options such as `--html` |
//! | `record` | reads a saved record |
//! | `input` | size limits for records and sweep results |
//! | `scenarios` | finds scenario files |
//! | `stdin` | saves the manifests that `-` reads |
//! | `validate` | `squall validate` |
//! | `exit` | exit statuses and error output |
//! | `excerpt` | source excerpts in errors |
//!
//! Results go to stdout and everything else to stderr. Out of scope: evaluating checks, and any
//! logic that another front end would also need.

mod args;
mod clean;
mod compare;
mod context;
mod determinism;
mod excerpt;
mod exit;
mod files;
mod history;
mod init;
mod input;
mod inspect;
mod interrupt;
mod manual;
mod options;
mod origin;
mod output;
mod permissions;
mod platform;
mod record;
mod replay;
mod report;
mod run;
mod scenarios;
mod shrink;
mod stdin;
mod sweep;
mod terminal;
mod text_stdout;
mod usage;
mod validate;
mod why;

use squall_host::launch::ProgramLoader;
use squall_record::Verdict;
use squall_scenario::{ImageLookup, ProgramRegistry, file};
use squall_testbed::images;
use squall_view::ProjectView;
use squall_view::output::{mark_as_complete_output, mark_as_output};

use crate::args::{CliArgs, CliCommand, RunArgs, ShrinkArgs};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, check_stdout};
use crate::usage::parse;
use crate::why::WhyArgs;

/// The version number, with the commit if the build had one.
const VERSION: &str = env!("SQUALL_VERSION");

/// A builder for the command-line tool, to which a custom binary can add its own programs.
pub struct Cli {
    programs: ProgramRegistry,
}

/// Returns the `squall` command-line tool with this build's programs.
pub fn cli() -> Cli {
    let programs = squall_platform_simulated::programs(
        squall_service::programs(),
        squall_service::validate_command,
    );
    Cli { programs }
}

impl Cli {
    /// Registers a program that scenarios can refer to under `use`. `load` parses the
    /// arguments, environment and files, like the service's own `main`.
    #[must_use]
    pub fn program(mut self, name: &str, load: impl Into<ProgramLoader>) -> Self {
        self.programs.add(name, squall_platform_simulated::user_program(load));
        self
    }

    /// Registers an invariant that scenarios can list under `invariants`.
    #[must_use]
    pub fn invariant<T: squall_check::InvariantCheck>(mut self) -> Self {
        self.programs.invariants.add::<T>();
        self
    }

    /// Registers several invariants.
    #[must_use]
    pub fn invariants(mut self, register: fn(&mut squall_check::InvariantRegistry)) -> Self {
        register(&mut self.programs.invariants);
        self
    }

    /// Parses the process's arguments, runs the command and exits with its status.
    pub fn main(self) -> ! {
        let exit = self.run().unwrap_or_else(|exit| exit);
        std::process::exit(exit as i32)
    }

    fn run(mut self) -> CommandResult {
        let mut args = parse(std::env::args_os())?;
        resolve_inputs(&mut args)?;

        let invocation = args.permissions.invocation();
        let execution = args.command.execution();
        let frontend = terminal::frontend(&invocation, execution);
        self.programs.permissions =
            args.permissions.into_permissions().map_err(exit::reject_input)?;
        self.programs.permissions.forbids_builds |= !args.command.may_build();
        let permissions = self.programs.permissions.clone();
        let pulls = args.command.pull_mode();
        self.programs.images =
            Some(ImageLookup::new(images::lookup(permissions, pulls, frontend.clone())));

        let is_simulation = args.command.has_containers();
        if is_simulation {
            squall_platform_simulated::become_root();
            mark_as_output(std::io::stdout());
            mark_as_output(std::io::stderr());
        }
        if let CliCommand::Run(RunArgs { parent: Some(pid), .. }) = args.command {
            interrupt::exit_with_parent(pid).map_err(exit::setup_error)?;
        }

        let expected = args.command.expected();
        let failure = expected.filter(|it| it.verdict == Verdict::Failed);
        let recorded_findings = failure.map(|it| it.accepted.clone());
        self.programs.project_name = expected.and_then(|it| it.project_name());
        self.programs.commits = expected.into_iter().flat_map(|it| it.commits()).collect();
        self.programs.view = Some(ProjectView::default());
        let context = &Context {
            programs: self.programs,
            invocation,
            frontend,
            jobs: execution.jobs,
            recorded_findings,
        };

        let result = execute(args.command, context);
        if is_simulation {
            mark_as_complete_output(std::io::stdout());
            mark_as_complete_output(std::io::stderr());
        }
        result
    }
}

/// Replaces a record with its scenario and options, and a sweep's `-` with the saved input.
fn resolve_inputs(args: &mut CliArgs) -> Result<(), CommandExit> {
    if let CliCommand::Run(run) = &mut args.command {
        replay::resolve_run(run, &mut args.permissions)?;
    }
    if let CliCommand::Why(WhyArgs { run, .. }) | CliCommand::Shrink(ShrinkArgs { run, .. }) =
        &mut args.command
    {
        replay::resolve_record(run, &mut args.permissions)?;
    }
    if let CliCommand::Inspect(inspect) = &mut args.command {
        let file = &inspect.run.file.path;
        let record = record::is_single_run(file).then(|| file.clone());
        replay::resolve_record(&mut inspect.run, &mut args.permissions)?;
        // The failure can have another time in this release.
        let release = inspect.run.expected.as_ref().and_then(|it| it.other_release());
        inspect.record = record.filter(|_| release.is_none());
    }
    if let CliCommand::Sweep(sweep) = &mut args.command
        && !sweep.merge
    {
        for path in sweep.paths.iter_mut().filter(|it| it.to_string_lossy().starts_with('-')) {
            *path = stdin::path(&path.to_string_lossy()).map_err(exit::bad_input)?;
        }
    }
    Ok(())
}

fn execute(command: CliCommand, context: &Context) -> CommandResult {
    match command {
        CliCommand::Run(mut args) => run::run(&mut args, context),
        CliCommand::Sweep(args) if args.merge => sweep::merge(&args, &context.invocation),
        CliCommand::Sweep(args) => sweep::sweep(&args, context),
        CliCommand::Compare(args) => compare::compare(&args, context),
        CliCommand::Init(args) => init::init(&args, context),
        CliCommand::Shrink(mut args) => shrink::shrink(&mut args, context),
        CliCommand::Why(mut args) => why::why(&mut args, context),
        CliCommand::Inspect(mut args) => inspect::inspect(&mut args, context),
        CliCommand::Report(args) => report::report(&args, &context.invocation),
        CliCommand::Clean { images: true, .. } => clean::images(),
        CliCommand::Clean { images: false, context } => clean::clean(context.as_deref()),
        CliCommand::Validate { supported: Some(program), .. } => validate::supported(&program),
        CliCommand::Validate { paths, selection, .. } => {
            validate::validate(&paths, &selection, context)
        }
        CliCommand::Completions { shell } => manual::completions(shell),
        CliCommand::Man { directory } => manual::pages(&directory),
        CliCommand::Schema => {
            let mut settings = squall_service::settings();
            settings.insert("run", squall_platform_simulated::settings_of_real_programs());
            let schema = file::schema(&settings, &context.programs.invariants);
            check_stdout(output::print_indented(&schema))?;
            Ok(CommandExit::Passed)
        }
    }
}
