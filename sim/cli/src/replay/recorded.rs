//! Extracts one run from a record or from a sweep's results.

use std::ffi::OsStr;
use std::path::Path;

use serde::Deserialize;
use squall_container::values::split_args;
use squall_record::{Origin, PlatformKind, Summary};
use squall_report::untrusted::one_line;
use squall_sweep::{SweepOutcome, SweepSummary, SweepVerdict, label};
use squall_testbed::Selection;
use squall_testbed::fingerprint::Fingerprint;

use super::{ExpectedRun, TEXT_CHARS_MAX};
use crate::input;

/// A run that can be replayed. These are the only options that a record can set.
pub(super) struct RecordedRun {
    pub(super) file: String,
    pub(super) selection: Selection,
    pub(super) forbids_builds: bool,
    pub(super) forbids_pulls: bool,
    pub(super) expected: ExpectedRun,
}

/// The parts of a record that a replay needs.
#[derive(Deserialize)]
struct RecordHeader {
    summary: Summary,
    origin: Origin,
}

/// The last line of a sweep's results.
#[derive(Deserialize)]
struct SummaryLine {
    summary: SweepSummary,
}

/// Reads the run in `path`. `wanted`, `seed` and `scenario` select among the runs of a sweep.
pub(super) fn read(
    path: &Path,
    wanted: &Selection,
    seed: Option<u64>,
    scenario: Option<&Path>,
) -> Result<RecordedRun, String> {
    let bytes = input::read(path).map_err(|error| format!("cannot read the record: {error}"))?;
    let run = match serde_json::from_slice::<RecordHeader>(&bytes) {
        Ok(record) => from_record(record)?,
        Err(error) => from_sweep(&bytes, wanted, seed, scenario)?.ok_or_else(|| {
            format!(
                "neither a record nor a sweep's results: {}\n  help: write one with \
                 `squall run FILE --record run.json` or `squall sweep FILE --output sweep.jsonl`",
                one_line(&error.to_string(), TEXT_CHARS_MAX)
            )
        })?,
    };
    if seed.is_some_and(|seed| seed != run.expected.seed)
        || (wanted.variant.is_some() && wanted.variant != run.selection.variant)
    {
        return Err("the recorded run has another seed or variant".to_owned());
    }
    Ok(run)
}

fn from_record(RecordHeader { summary, origin }: RecordHeader) -> Result<RecordedRun, String> {
    if summary.platform != PlatformKind::Simulation {
        return Err(format!("a run {} cannot be replayed", summary.platform));
    }
    let replay = origin.replay.ok_or("the record does not name its scenario file")?;
    let words = split_args(&replay.arguments).map_err(|_| "the record's arguments are invalid")?;
    let mut words = words.into_iter();
    let mut run = RecordedRun {
        file: words.next().unwrap_or_default(),
        selection: Selection::default(),
        forbids_builds: false,
        forbids_pulls: false,
        expected: ExpectedRun {
            seed: summary.seed,
            trace_hash: summary.trace_hash,
            verdict: summary.verdict.as_str(),
            nondeterminism: summary.nondeterminism,
            fingerprint: origin.fingerprint,
        },
    };
    while let Some(option) = words.next() {
        let (name, attached) = option.split_once('=').unzip();
        let mut value = || attached.map(str::to_owned).or_else(|| words.next());
        match name.unwrap_or(&option) {
            "--variant" => run.selection.variant = value(),
            "--use" => run.selection.implementations.extend(value()),
            "--test" => run.selection.test = value(),
            "-f" => run.selection.files.extend(value()),
            "--profile" => run.selection.profiles.extend(value()),
            "--explore" => run.selection.explore = true,
            "--no-build" => run.forbids_builds = true,
            "--pull" if attached == Some("never") => run.forbids_pulls = true,
            "--pull" if attached == Some("missing") => {}
            "--seed" => drop(value()),
            // A record cannot grant a permission. The user must repeat it on the command line.
            "--allow-path" | "--allow-env" => drop(value()),
            _ => {
                let option = one_line(&option, TEXT_CHARS_MAX);
                return Err(format!("a replay does not take the option `{option}` from a record"));
            }
        }
    }
    Ok(run)
}

/// Returns `None` if `bytes` contain no run.
fn from_sweep(
    bytes: &[u8],
    wanted: &Selection,
    seed: Option<u64>,
    scenario: Option<&Path>,
) -> Result<Option<RecordedRun>, String> {
    let label_of = |run: &SweepOutcome| label(&run.file, run.selection.variant.as_deref());
    let mut runs: Vec<(SweepOutcome, Fingerprint)> = Vec::new();
    let mut has_runs = false;
    for line in input::lines(bytes).map_while(Result::ok) {
        if let Ok(run) = serde_json::from_str::<SweepOutcome>(&line) {
            has_runs = true;
            let is_wanted = seed == Some(run.seed)
                && (wanted.variant.is_none() || wanted.variant == run.selection.variant);
            runs.extend(is_wanted.then(|| (run, Fingerprint::new())));
        } else if let Ok(SummaryLine { mut summary }) = serde_json::from_str(&line) {
            // In concatenated shards, each summary follows its runs.
            for (run, fingerprint) in runs.iter_mut().filter(|(_, known)| known.is_empty()) {
                *fingerprint = summary.fingerprints.remove(&label_of(run)).unwrap_or_default();
            }
        }
    }
    if !has_runs {
        return Ok(None);
    }
    let seed = seed.ok_or("select one of the sweep's runs with `--seed N`")?;
    runs.dedup_by_key(|(run, _)| label_of(run));
    // Prefer the same path. In a moved checkout, only the file name may match.
    let parts: [fn(&Path) -> Option<&OsStr>; 2] = [|path| Some(path.as_os_str()), Path::file_name];
    for part in parts {
        let is_named = |(run, _): &(SweepOutcome, Fingerprint)| {
            scenario.is_some_and(|scenario| part(scenario) == part(Path::new(&run.file)))
        };
        if runs.iter().any(is_named) {
            runs.retain(is_named);
        }
    }
    if runs.len() > 1 {
        let labels: Vec<String> = runs.iter().map(|(run, _)| label_of(run)).collect();
        return Err(format!(
            "several runs have seed {seed}: {}\n  help: select one with `--scenario FILE` or `--variant NAME`",
            one_line(&labels.join(", "), TEXT_CHARS_MAX)
        ));
    }
    let (run, fingerprint) = runs.pop().ok_or(format!("the sweep has no run with seed {seed}"))?;
    let trace_hash = run.trace_hash.ok_or(format!(
        "the run with seed {seed} did not complete, so it has no trace; repeat it with `squall run`"
    ))?;
    let is_passed = run.verdict.has_passed_checks();
    let verdict = if is_passed { SweepVerdict::Passed } else { run.verdict }.as_str();
    let nondeterminism = run.nondeterminism;
    Ok(Some(RecordedRun {
        file: run.file,
        selection: run.selection,
        forbids_builds: false,
        forbids_pulls: false,
        expected: ExpectedRun { seed, trace_hash, verdict, nondeterminism, fingerprint },
    }))
}
