//! Writes the output file of `squall shrink`, and reports whether it replays.

use std::path::{Path, PathBuf};

use squall_explore::shrink::ShrunkScenario;
use squall_finding::Destination;
use squall_record::{Selection, Signature, Verdict};
use squall_scenario::file::write::write;
use squall_scenario::file::{FailureSize, Located, relocate};
use squall_scenario::{Scenario, ScenarioPlan};
use squall_sweep::shrink::RunResult;
use squall_testbed::{OpenError, Project, Request, Testbed};
use squall_view::output::{OutputFormat, findings_owner};

use super::Shrink;
use crate::args::ShrinkArgs;
use crate::context::Context;
use crate::exit::{CommandExit, bad_input, print_stderr};
use crate::{files, origin};

/// The output file.
pub(super) struct ShrunkFile {
    pub(super) path: PathBuf,
    pub(super) scenario: Scenario,
    /// The command line that runs the file.
    command: String,
    /// The context with the permissions of `command`.
    context: Context,
}

/// Selects the path, and checks that it may be written. The default is `a/b-shrunk.yaml` for `a/b.yaml`,
/// or `a/b-c-shrunk.yaml` for its variant `c`.
pub(super) fn path(args: &ShrinkArgs) -> Result<PathBuf, CommandExit> {
    let input = &args.run.file.path;
    let stem = input.file_stem().unwrap_or_default().to_string_lossy();
    let variant = args.run.selection.variant.iter().map(|name| format!("-{name}"));
    // The name may come from a record, so it must not select a directory.
    let variant = String::from_iter(variant).replace(|c: char| c == '/' || c.is_control(), "-");
    // A second file in the findings directory would be a second finding.
    let directory = input.parent().unwrap_or(input);
    let default =
        findings_owner(directory).unwrap_or(directory).join(format!("{stem}{variant}-shrunk.yaml"));
    let path = args.output.clone().unwrap_or(default);

    files::check(&path, OutputFormat::SHRUNK_SCENARIO)?;
    match path.metadata() {
        Ok(file) if !file.is_file() => {
            Err(bad_input(format_args!("{}: not a file", path.display())))
        }
        Ok(file) if file.len() > 0 && !args.force => Err(files::already_exists(&path)),
        _ => Ok(path),
    }
}

/// Checks that the scenario's files can be found from the directory of `path`.
pub(super) fn check_paths(
    scenario: &Scenario,
    path: &Path,
    context: &Context,
) -> Result<(), CommandExit> {
    let input = Path::new(&*scenario.file);
    if path.parent() == input.parent() {
        return Ok(());
    }

    let shown = path.display().to_string();
    let programs = with_permissions(context, input, path).programs;
    let mut relocated = scenario.clone();
    relocate::relocate(&mut relocated, input, path);
    Scenario::read_as(shown.as_str().into(), &write(&relocated, ""), None, &programs.invariants)
        .map(|read| Scenario { supplied: scenario.supplied.clone(), ..read })
        .and_then(|read| ScenarioPlan::new(read, path.parent().unwrap_or(Path::new("")), &programs))
        .map(drop)
        .map_err(|errors| {
            bad_input(format_args!(
                "{shown}: the scenario cannot run from this directory: {errors}\n  help: omit \
                 `--output`, or choose a path next to {}",
                input.display()
            ))
        })
}

impl Shrink<'_> {
    /// Writes a shrunk scenario, which had the failure `goal` in `result`.
    pub(super) fn save(
        &mut self,
        shrunk: &ShrunkScenario,
        (goal, size): (&Signature, FailureSize),
        result: &RunResult,
    ) -> Result<ShrunkFile, CommandExit> {
        let source = self.source;
        let context = self.context;
        let input = Path::new(&source.file);
        let ShrunkScenario { statistics, .. } = shrunk;
        let mut comment = format!(
            "Failed check: {}\nBefore: {}\nAfter {} runs: {}",
            goal.check, statistics.size_before, statistics.runs, statistics.size,
        );
        if let Destination::Replace(path) = &self.destination {
            comment += &format!("\nReplay: {}", context.saved_scenario_command(input, path));
        }
        comment += &format!("\nTrace when this was written: {}", result.trace_hash);
        if !result.holders.is_empty() {
            comment += &format!("\nIn that run: {}", result.holders.join(", "));
        }

        let replay = context.invocation.replay(input, &source.selection, Some(self.run.seed));
        let command = replay.shrink_command(self.failure.failure.as_deref());
        let scenario = self.scenario(shrunk.scenario.clone(), (goal, size), result);
        let saved = source.source().save(scenario, (&command, &comment), &self.destination);
        let (path, scenario) = saved.map_err(|why| bad_input(format_args!("not saved: {why}")))?;

        self.destination = Destination::Replace(path.clone());
        let command = context.saved_scenario_command(input, &path);
        Ok(ShrunkFile { context: with_permissions(context, input, &path), path, scenario, command })
    }

    /// Adds the keys that describe the failure.
    fn scenario(
        &self,
        mut scenario: Scenario,
        (goal, size): (&Signature, FailureSize),
        result: &RunResult,
    ) -> Scenario {
        let seed = self.run.seed;
        let variant = self.source.selection.variant.as_deref();
        scenario.file.clone_from(&self.run.plan.scenario.file);
        scenario.description =
            Some(format!("Shrunk from {} at seed {seed}: {} fails.", scenario.name, goal.check));
        scenario.name = origin::file_stem(&scenario.name, variant) + "-shrunk";
        scenario.verdict = Verdict::Failed;
        // With this key, a sweep reports a run without faults as having no effect.
        let has_faults = scenario.steps().any(|step| step.action.is_fault());
        scenario.allow_ineffective_faults &= has_faults;
        // A simulator error is not a check, so it is neither a finding nor an expected failure.
        if result.trace_hash.is_empty() {
            return scenario;
        }

        // The goal may have `*` in place of an id.
        let failures = result.failures.iter().map(|one| &one.signature);
        let failures = failures.map(|it| if goal.covers(it) { goal } else { it }.to_string());
        scenario.expected_failures = failures.map(Located::from).collect();

        let original = self.run.plan.scenario.finding.clone();
        let original = original.filter(|it| goal.matches(&it.signature));
        scenario.finding =
            original.or_else(|| Some(self.source.source().describe(&scenario, goal.clone(), size)));
        scenario
    }
}

impl ShrunkFile {
    /// Runs the file as `squall run` does once its variables are set.
    pub(super) fn replay(&self) -> RunResult {
        let supplied = self.scenario.supplied.clone();
        self.context
            .request(&self.path, &Selection::default())
            .and_then(|request| Project::read(Request { supplied, findings: None, ..request }))
            .map_err(OpenError::from)
            .and_then(Testbed::open)
            .and_then(|testbed| Ok(testbed.plan(None)?))
            .map_or_else(RunResult::not_run, |run| RunResult::simulate(&run))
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

    pub(super) fn print(&self, status: &str, result: &RunResult) {
        let activity = squall_report::activity::text(&result.activity);
        if !activity.is_empty() {
            print_stderr(format_args!("activity of the targets:\n{}", activity.trim_end()));
        }
        let replay = squall_report::replay::checked(self.command.clone(), Some(&result.trace_hash));
        print_stderr(format_args!("{}: {status}\n  replay: {replay}", self.path.display()));
    }
}

/// Returns the context in which the file `to` can use the project of `from`.
fn with_permissions(context: &Context, from: &Path, to: &Path) -> Context {
    let mut context = context.clone();
    context.programs.permissions.paths.extend(relocate::required_permission(from, to));
    context
}
