//! `squall run RECORD` and `--expect-trace`: checks that a run reproduces an earlier one.
//!
//! A record is untrusted. It selects a scenario file below the current directory or its own, and
//! the options of [`Selection`], `--no-build` and `--pull never`. All other options come from the
//! command line.

mod recorded;

use std::path::{Path, PathBuf};

use squall_record::untrusted::one_line;
use squall_record::{
    Invocation, MaskedOption, PlatformKind, Replay, RunRecord, Selection, Signature, Summary,
    Verdict, as_operand,
};
use squall_scenario::ScenarioPlan;
use squall_testbed::fingerprint::{self, Fingerprint};
use squall_testbed::{PlannedRun, Testbed};

use crate::args::{RunArgs, SelectedRun};
use crate::exit::{CommandExit, bad_input, print_stderr};
use crate::permissions::PermissionArgs;
use crate::scenarios::ResolvedFile;

/// Maximum length of text from a record in a message, in characters.
const TEXT_CHARS_MAX: usize = 500;

const RECORDED_OPTIONS: &str =
    "a record determines the options of its run; to change them, name the scenario instead";

/// The recorded result of the run that is replayed.
#[derive(Clone, Debug)]
pub(crate) struct ExpectedRun {
    trace_hash: String,
    pub(crate) verdict: Verdict,
    /// The default failure.
    failure: Option<Signature>,
    /// The files of the accepted findings that occurred.
    pub(crate) accepted: Vec<String>,
    nondeterminism: Vec<String>,
    /// The version of Squall that wrote the record, if it is known.
    release: Option<String>,
    /// Empty if the record has none.
    fingerprint: Fingerprint,
}

/// Like [`resolve_record`], and rejects the options of `squall run` that a replay cannot have.
pub(crate) fn resolve_run(
    args: &mut RunArgs,
    permissions: &mut PermissionArgs,
) -> Result<(), CommandExit> {
    let is_other_run = args.on != PlatformKind::Simulation
        || args.check_determinism
        || args.expect_trace.is_some();
    if is_other_run && crate::record::is_record(&args.run.file.path) {
        return Err(bad_input(RECORDED_OPTIONS));
    }
    resolve_record(&mut args.run, permissions)
}

/// If FILE is a record, replaces it with the recorded scenario and options. Prints any error.
pub(crate) fn resolve_record(
    run: &mut SelectedRun,
    permissions: &mut PermissionArgs,
) -> Result<(), CommandExit> {
    if crate::record::is_record(&run.file.path) {
        *run = open(run, permissions)?;
    } else if run.scenario.is_some() {
        return Err(bad_input(
            "`--scenario` requires a record\n  help: name a scenario as the argument FILE",
        ));
    }
    Ok(())
}

/// Reads the run in the record that `given` names, and adds its restrictions to `permissions`.
/// Prints any error.
fn open(given: &SelectedRun, permissions: &mut PermissionArgs) -> Result<SelectedRun, CommandExit> {
    let record = &given.file.path;
    let wanted = &given.selection;
    let scenario = given.scenario.clone();
    // Only the variant and the seed select a run in a sweep's results.
    let variant = Selection::from_variant(wanted.variant.as_deref());
    let Selection { setup, test, requests, .. } = wanted.clone();
    if *wanted != (Selection { setup, test, requests, ..variant }) {
        return Err(bad_input(RECORDED_OPTIONS));
    }
    let reject = |message: String| bad_input(format_args!("{}: {message}", record.display()));
    let (replay, expected) =
        recorded::read(record, wanted, given.seed, scenario.as_deref()).map_err(reject)?;
    let path = scenario.map_or_else(|| locate(&replay.file, record), Ok).map_err(reject)?;
    let files = replay.selection.files.iter().map(|file| match locate(file, record) {
        Ok(path) => Ok(path.display().to_string()),
        Err(_) => Err(reject(format!(
            "the file `{}` is not below the current directory or the record's",
            one_line(file, TEXT_CHARS_MAX)
        ))),
    });
    let files = files.collect::<Result<_, _>>()?;
    permissions.restrict(&replay.invocation);
    let mut run = SelectedRun {
        file: ResolvedFile { path: as_operand(path), note: None },
        selection: Selection { files, ..replay.selection },
        seed: replay.seed,
        scenario: None,
        expected: Some(expected),
    };
    let command = run.replay(&permissions.invocation(), run.seed).command("run");
    run.file.note = Some(format!("replaying: {}", one_line(&command, TEXT_CHARS_MAX)));
    restore_credentials(&mut run.selection, wanted).map_err(bad_input)?;
    Ok(run)
}

/// Replaces the recorded options that omit credentials with those of the command line.
fn restore_credentials(recorded: &mut Selection, given: &Selection) -> Result<(), &'static str> {
    let is_masked = |option: &MaskedOption| option.value.starts_with(MaskedOption::PREFIX);
    if !given.requests.is_empty() {
        recorded.requests.clone_from(&given.requests);
    }
    if !given.setup.is_empty() {
        recorded.setup.iter().any(is_masked).ok_or(RECORDED_OPTIONS)?;
        recorded.setup.clone_from(&given.setup);
    }
    if given.test.is_some() {
        recorded.test.iter().any(is_masked).ok_or(RECORDED_OPTIONS)?;
        recorded.test.clone_from(&given.test);
    }
    Ok(())
}

/// Omits the recorded experiments that this release does not have. If the run did not pass, selects all instead.
pub(crate) fn select_experiments(run: &mut SelectedRun, testbed: Testbed) -> Testbed {
    let Some(expected) = run.expected.as_ref().filter(|it| it.other_release().is_some()) else {
        return testbed;
    };
    let current = testbed.base().scenario.selectable_experiments();
    let names = &mut run.selection.experiments;
    let missing = Vec::from_iter(names.extract_if(.., |name| !current.contains(name)));
    if missing.is_empty() {
        return testbed;
    }

    if expected.verdict != Verdict::Passed {
        names.clear();
    }
    print_stderr(format_args!(
        "warning: there is no longer an experiment `{}`, so this run has {}",
        one_line(&missing.join("` or `"), TEXT_CHARS_MAX),
        if names.is_empty() { "all current ones" } else { "only the other recorded ones" }
    ));
    testbed.with_experiments(names.clone())
}

/// Validates the value of `--expect-trace`.
pub(crate) fn parse_trace_hash(text: &str) -> Result<String, String> {
    if !(4..=16).contains(&text.len()) || !text.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err("expected the first 4 to 16 hexadecimal digits of a trace hash".to_owned());
    }
    Ok(text.to_ascii_lowercase())
}

/// Computes a plan's fingerprint if the run needs one. For a replay, prints how it differs from the
/// recorded one; this precedes the run, which may not finish.
pub(crate) fn check_fingerprint(args: &RunArgs, plan: &ScenarioPlan) -> Fingerprint {
    let is_saved = args.record.is_some() || args.format == crate::options::Format::Json;
    if args.on != PlatformKind::Simulation || (!is_saved && args.run.expected.is_none()) {
        return Fingerprint::new();
    }
    compare_fingerprint(&args.run, plan)
}

/// Computes a plan's fingerprint, and prints how it differs from the recorded one, if any.
pub(crate) fn compare_fingerprint(run: &SelectedRun, plan: &ScenarioPlan) -> Fingerprint {
    let current = fingerprint::compute(plan, crate::VERSION);
    for difference in run.expected.iter().flat_map(|expected| expected.differences(&current)) {
        print_stderr(format_args!("warning: {difference}"));
    }
    current
}

/// Compares a run with the expected one, if there is one. Prints the result.
pub(crate) fn check_run(args: &RunArgs, record: &RunRecord) -> Result<(), CommandExit> {
    let RunRecord { summary, origin, .. } = record;
    let trace = &summary.trace_hash;
    let Some((expected, replay)) = args.run.expected.as_ref().zip(origin.replay.as_ref()) else {
        let Some(prefix) = &args.expect_trace else { return Ok(()) };
        if trace.starts_with(prefix) {
            args.output.print_note(format_args!("reproduced: trace {trace}"));
            return Ok(());
        }
        print_stderr(format_args!(
            "not reproduced: the trace is {trace}, not {prefix}\n  help: if you changed the system \
             on purpose, omit `--expect-trace`; otherwise `squall run RECORD` names what differs"
        ));
        return Err(CommandExit::NotReproduced);
    };
    expected.check(replay, summary, &origin.fingerprint)
}

/// Compares a run with its record, if `selected` came from one. Prints the result.
pub(crate) fn check_recorded(
    selected: &SelectedRun,
    run: &PlannedRun,
    invocation: &Invocation,
    summary: &Summary,
) -> Result<(), CommandExit> {
    let Some(expected) = &selected.expected else { return Ok(()) };
    let current = fingerprint::compute(&run.plan, crate::VERSION);
    let mut replay = selected.replay(invocation, Some(run.seed));
    run.plan.secrets.mask(&mut replay.selection);
    expected.check(&replay, summary, &current)
}

impl ExpectedRun {
    pub(crate) fn new(summary: Summary, fingerprint: Fingerprint) -> Self {
        let failure = Signature::all(&summary).into_iter().next();
        let Summary { trace_hash, verdict, accepted, nondeterminism, .. } = summary;
        let accepted = accepted.into_iter().map(|it| it.file).collect();
        Self { trace_hash, verdict, failure, accepted, nondeterminism, release: None, fingerprint }
    }

    /// Returns the version that wrote the record, if it is not this one. A seed can then have another trace.
    pub(crate) fn other_release(&self) -> Option<String> {
        let other = self.release.as_ref().filter(|it| *it != crate::VERSION);
        other.map(|it| one_line(it, TEXT_CHARS_MAX))
    }

    /// Compares a run with this one, and prints the result.
    pub(crate) fn check(
        &self,
        replay: &Replay,
        summary: &Summary,
        current: &Fingerprint,
    ) -> Result<(), CommandExit> {
        let trace = &summary.trace_hash;
        let verdict = summary.verdict.as_str();
        if (trace, summary.verdict) == (&self.trace_hash, self.verdict) {
            print_stderr(format_args!("reproduced: {verdict} with trace {trace}"));
            return Ok(());
        }

        let has_failure =
            |own: &Signature| Signature::all(summary).iter().any(|it| it.matches(own));
        if let Some(release) = self.other_release()
            && summary.verdict == self.verdict
            && self.failure.as_ref().is_none_or(has_failure)
        {
            print_stderr(format_args!(
                "repeated: {verdict}{} with another trace, {trace}; Squall {release} recorded {}",
                if self.failure.is_some() { " in the same way" } else { "" },
                one_line(&self.trace_hash, TEXT_CHARS_MAX)
            ));
            return Ok(());
        }

        print_stderr(format_args!(
            "not reproduced: {verdict} with trace {trace}, but the recorded run {} with trace {}",
            match self.verdict {
                Verdict::Inconclusive => "was inconclusive",
                recorded => recorded.as_str(),
            },
            one_line(&self.trace_hash, TEXT_CHARS_MAX)
        ));
        let differences = self.differences(current);
        differences.iter().for_each(|difference| print_stderr(format_args!("  {difference}")));
        for source in &self.nondeterminism {
            print_stderr(format_args!("  nondeterministic: {}", one_line(source, TEXT_CHARS_MAX)));
        }

        if differences.is_empty() {
            for (name, _) in current.iter().filter(|(_, value)| *value == fingerprint::NOT_HASHED) {
                print_stderr(format_args!(
                    "  may have changed: {}",
                    one_line(name, TEXT_CHARS_MAX)
                ));
            }
            let command = replay.command("run");
            print_stderr(format_args!(
                "  the fingerprint is unchanged, but a change to a secret or a short file can go \
                 undetected, because its hash has 8 bits\n  help: look for nondeterminism with `{} --check-determinism`",
                one_line(&command, TEXT_CHARS_MAX)
            ));
        }
        Err(CommandExit::NotReproduced)
    }

    pub(crate) fn project_name(&self) -> Option<String> {
        self.fingerprint.get(fingerprint::PROJECT_NAME).cloned()
    }

    /// Returns each Git revision of the run, and its commit.
    pub(crate) fn commits(&self) -> impl Iterator<Item = (String, String)> {
        self.fingerprint.iter().filter_map(|(name, commit)| {
            Some((name.strip_prefix(fingerprint::REVISION)?.to_owned(), commit.clone()))
        })
    }

    /// Prints a warning if `trace_hash` is not that of this run.
    pub(crate) fn warn_if_different(&self, trace_hash: &str) {
        if trace_hash != self.trace_hash {
            print_stderr("warning: this run differs from the recorded one");
        }
    }

    fn differences(&self, current: &Fingerprint) -> Vec<String> {
        if self.fingerprint.is_empty() {
            return vec!["the record has no fingerprint, so changed inputs are unknown".to_owned()];
        }
        fingerprint::differences(&self.fingerprint, current)
    }
}

/// Finds a recorded scenario path from the current directory or from the record's directory.
fn locate(file: &str, record: &Path) -> Result<PathBuf, String> {
    let bases = [Path::new(""), record.parent().unwrap_or(Path::new(""))];
    let canonical = |path: &Path| Path::new(".").join(path).canonicalize().ok();
    let is_inside = |path: &PathBuf| {
        let mut bases = bases.iter().filter_map(|base| canonical(base));
        canonical(path).is_some_and(|path| bases.any(|base| path.starts_with(base)))
    };
    bases.iter().map(|base| base.join(file)).find(is_inside).ok_or_else(|| {
        format!(
            "the scenario `{}` is not below the current directory or the record's\n  \
             help: change to a directory that contains it, or add `--scenario FILE`",
            one_line(file, TEXT_CHARS_MAX)
        )
    })
}
