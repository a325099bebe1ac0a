//! Writes the output file of `squall shrink`, and reports whether it replays.

use std::io::Write;
use std::path::{Path, PathBuf};

use squall_explore::shrink::ShrunkScenario;
use squall_record::{Selection, Signature, Verdict};
use squall_scenario::file::write::write;
use squall_scenario::file::{Located, SavedFinding, relocate};
use squall_scenario::{Scenario, ScenarioPlan};
use squall_sweep::Stop;
use squall_sweep::shrink::RunResult;
use squall_view::output::OutputFormat;

use super::INTERRUPTED;
use crate::args::ShrinkArgs;
use crate::context::Context;
use crate::exit::{CommandExit, bad_input, print_stderr};
use crate::{files, origin};

/// The output file.
pub(super) struct ShrunkFile<'a> {
    args: &'a ShrinkArgs,
    pub(super) path: PathBuf,
    /// The command line that runs the file.
    command: String,
    /// The context with the permissions of `command`.
    context: Context,
}

/// The contents of the output file, with paths relative to the input.
pub(super) struct FileContents {
    header: String,
    pub(super) scenario: Scenario,
}

impl<'a> ShrunkFile<'a> {
    /// Selects the path, and checks that it can be written.
    pub(super) fn new(args: &'a ShrinkArgs, context: &Context) -> Result<Self, CommandExit> {
        let path = args.output.clone().unwrap_or_else(|| default_output(args));
        files::check(&path, OutputFormat::SHRUNK_SCENARIO)?;
        let command = context.saved_scenario_command(&args.run.file.path, &path);
        let mut context = context.clone();
        context
            .programs
            .permissions
            .paths
            .extend(relocate::required_permission(&args.run.file.path, &path));
        Ok(Self { args, path, command, context })
    }

    /// Checks that the scenario's files can be found from the output directory.
    pub(super) fn check_paths(&self, scenario: &Scenario) -> Result<(), CommandExit> {
        if self.path.parent() == self.args.run.file.path.parent() {
            return Ok(());
        }
        let (shown, text) = (self.path.display().to_string(), self.text(scenario.clone(), ""));
        Scenario::read_as(shown.as_str().into(), &text, None, &self.context.programs.invariants)
            .and_then(|scenario| {
                ScenarioPlan::new(
                    scenario,
                    self.path.parent().unwrap_or(Path::new("")),
                    &self.context.programs,
                )
            })
            .map(drop)
            .map_err(|errors| {
                bad_input(format_args!(
                    "{shown}: the scenario cannot run from this directory: {errors}\n  help: omit \
                     `--output`, or choose a path next to {}",
                    self.args.run.file.path.display()
                ))
            })
    }

    /// Returns the contents for a shrunk scenario, which had the failure `goal` in `result`. `seed` is
    /// the original seed.
    pub(super) fn contents(
        &self,
        shrunk: &ShrunkScenario,
        goal: &Signature,
        seed: u64,
        result: &RunResult,
        finding: &SavedFinding,
    ) -> FileContents {
        let (run, check) = (&self.args.run, &goal.check);
        let (statistics, trace_hash) = (&shrunk.statistics, &result.trace_hash);
        let mut scenario = shrunk.scenario.clone();
        scenario.description =
            Some(format!("Shrunk from {} at seed {seed}: {check} fails.", scenario.name));
        scenario.name =
            origin::file_stem(&scenario.name, run.selection.variant.as_deref()) + "-shrunk";
        scenario.verdict = Verdict::Failed;
        // With this key, a sweep reports a run without faults as having no effect.
        let has_faults = scenario.steps().any(|step| step.action.is_fault());
        scenario.allow_ineffective_faults &= has_faults;
        // A simulator error is not a check, so it is neither a finding nor an expected failure.
        scenario.finding = (!trace_hash.is_empty()).then(|| finding.clone());
        let checked = result.failures.iter().filter(|_| !trace_hash.is_empty());
        // The goal may have `*` in place of an id.
        let name = goal.to_string();
        let fails =
            checked.map(|one| if one.signature.is_named(&name) { goal } else { &one.signature });
        scenario.expected_failures =
            fails.map(|it| Located { line: 0, value: it.to_string() }).collect();
        let selected = self.args.failure.failure.as_deref();
        let mut header = format!(
            "Written by: {}\nFailed check: {check}\nBefore: {}\nAfter {} runs: {}\n\
             Replay: {}\nTrace when this was written: {trace_hash}",
            run.replay(&self.context.invocation, Some(seed)).shrink_command(selected),
            statistics.size_before,
            statistics.runs,
            statistics.size,
            self.command,
        );
        if !result.holders.is_empty() {
            header += &format!("\nIn that run: {}", result.holders.join(", "));
        }
        FileContents { header, scenario }
    }

    pub(super) fn write(&self, contents: &FileContents) -> Result<(), CommandExit> {
        let text = self.text(contents.scenario.clone(), &contents.header);
        files::write(&self.path, |out| out.write_all(text.as_bytes()))
    }

    /// Runs the file as `squall run` does.
    pub(super) fn replay(&self) -> RunResult {
        self.context
            .simulated(&self.path, &Selection::default())
            .and_then(|testbed| Ok(testbed.plan(None)?))
            .map_or_else(RunResult::not_run, |run| RunResult::simulate(&run))
    }

    pub(super) fn report_verified(&self, result: &RunResult) {
        let trace_hash = &result.trace_hash;
        self.print(
            &format!("fails in the same way, replayed to the same trace {trace_hash}"),
            result,
        );
    }

    pub(super) fn report_unverified(
        &self,
        stop: Stop,
        result: &RunResult,
    ) -> Result<(), CommandExit> {
        self.print(&format!("written, but not replayed because {stop}"), result);
        if stop == Stop::Interrupt { Err(INTERRUPTED) } else { Ok(()) }
    }

    pub(super) fn report_different(&self, expected: &RunResult, actual: &RunResult) -> CommandExit {
        super::print_problem(actual);
        print_stderr(format_args!(
            "error: {} does not replay: its trace is {}, and was {}",
            self.path.display(),
            actual.trace_hash,
            expected.trace_hash
        ));
        CommandExit::SimulatorError
    }

    fn print(&self, status: &str, result: &RunResult) {
        let activity = squall_report::activity::text(&result.activity);
        if !activity.is_empty() {
            print_stderr(format_args!("activity of the targets:\n{}", activity.trim_end()));
        }
        let replay = squall_report::replay::checked(self.command.clone(), Some(&result.trace_hash));
        print_stderr(format_args!("{}: {status}\n  replay: {replay}", self.path.display()));
    }

    fn text(&self, mut scenario: Scenario, comment: &str) -> String {
        relocate::relocate(&mut scenario, &self.args.run.file.path, &self.path);
        write(&scenario, comment)
    }
}

/// Returns the default output path: `a/b-shrunk.yaml` for `a/b.yaml`, or `a/b-c-shrunk.yaml` for
/// its variant `c`.
fn default_output(args: &ShrinkArgs) -> PathBuf {
    let stem = args.run.file.path.file_stem().unwrap_or_default().to_string_lossy();
    let variant = args.run.selection.variant.iter().map(|name| format!("-{name}"));
    // The name may come from a record, so it must not select a directory.
    let variant = String::from_iter(variant).replace(|c: char| c == '/' || c.is_control(), "-");
    let name = format!("{stem}{variant}-shrunk.yaml");
    args.run.file.path.with_file_name(name)
}
