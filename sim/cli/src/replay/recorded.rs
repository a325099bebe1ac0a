//! Extracts one run from a record or from a sweep's results.

use std::ffi::OsStr;
use std::path::Path;

use squall_record::sweep::{SweepOutcome, SweepVerdict};
use squall_record::untrusted::one_line;
use squall_record::{Invocation, PlatformKind, Replay, RunRecord, Selection, Verdict};
use squall_stored::{ReadError, SweepLine};
use squall_testbed::fingerprint::Fingerprint;

use super::{ExpectedRun, TEXT_CHARS_MAX};
use crate::input;

type RecordedRun = (Replay, ExpectedRun);

/// Reads the run in `path`. `wanted`, `seed` and `scenario` select among the runs of a sweep.
pub(super) fn read(
    path: &Path,
    wanted: &Selection,
    seed: Option<u64>,
    scenario: Option<&Path>,
) -> Result<RecordedRun, String> {
    let bytes = input::read(path).map_err(|error| format!("cannot read the record: {error}"))?;
    let (replay, expected) = match squall_stored::read_record(&bytes) {
        Ok(record) => from_record(record)?,
        Err(error) if let Some(message) = unsupported_format(&error) => return Err(message),
        Err(error) => from_sweep(&bytes, wanted, seed, scenario)?.ok_or_else(|| {
            format!(
                "neither a record nor a sweep's results: {}\n  help: write one with \
                 `squall run FILE --record run.json` or `squall sweep FILE --output sweep.jsonl`",
                one_line(&error.to_string(), TEXT_CHARS_MAX)
            )
        })?,
    };
    if (seed.is_some() && seed != replay.seed)
        || (wanted.variant.is_some() && wanted.variant != replay.selection.variant)
    {
        return Err("the recorded run has another seed or variant".to_owned());
    }
    Ok((replay, expected))
}

fn unsupported_format(error: &ReadError) -> Option<String> {
    error.help().map(|help| format!("cannot read the record: {error}\n  help: {help}"))
}

fn from_record(RunRecord { summary, origin, .. }: RunRecord) -> Result<RecordedRun, String> {
    if summary.platform != PlatformKind::Simulation {
        return Err(format!("a run {} cannot be replayed", summary.platform));
    }
    let replay = origin.replay.ok_or_else(|| match origin.test {
        Some(test) => format!(
            "this run needs the code of its Rust test\n  help: `squall report RECORD` explains it, and this \
             command repeats and shrinks it, and prints its logs:\n    SQUALL_LOGS=1 {}",
            one_line(&test.to_string(), TEXT_CHARS_MAX)
        ),
        None => "the record does not name its scenario file".to_owned(),
    })?;
    if let Some(option) = replay.run_options.first() {
        let option = one_line(option, TEXT_CHARS_MAX);
        return Err(format!("a replay does not take the option `{option}` from a record"));
    }
    let replay = Replay { seed: Some(summary.seed), ..replay };
    let release = origin.build.map(|it| it.squall);
    Ok((replay, ExpectedRun { release, ..ExpectedRun::new(summary, origin.fingerprint) }))
}

/// Returns `None` if `bytes` contain no run.
fn from_sweep(
    bytes: &[u8],
    wanted: &Selection,
    seed: Option<u64>,
    scenario: Option<&Path>,
) -> Result<Option<RecordedRun>, String> {
    let mut runs: Vec<(SweepOutcome, Fingerprint)> = Vec::new();
    let mut has_runs = false;
    for line in input::lines(bytes).map_while(Result::ok) {
        match squall_stored::read_sweep_line(&line) {
            Ok(SweepLine::Run(run)) => {
                has_runs = true;
                let is_wanted = seed == Some(run.seed)
                    && (wanted.variant.is_none() || wanted.variant == run.selection.variant);
                runs.extend(is_wanted.then(|| (*run, Fingerprint::new())));
            }
            // In concatenated shards, each summary follows its runs.
            Ok(SweepLine::Summary(mut summary)) => {
                for (run, fingerprint) in runs.iter_mut().filter(|(_, known)| known.is_empty()) {
                    *fingerprint = summary.fingerprints.remove(&run.label()).unwrap_or_default();
                }
            }
            Err(error) => unsupported_format(&error).map_or(Ok(()), Err)?,
        }
    }
    if !has_runs {
        return Ok(None);
    }

    let seed = seed.ok_or("select one of the sweep's runs with `--seed N`")?;
    runs.dedup_by_key(|(run, _)| run.label());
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
        let labels: Vec<String> = runs.iter().map(|(run, _)| run.label()).collect();
        return Err(format!(
            "several runs have seed {seed}: {}\n  help: select one with `--variant NAME` or `--scenario FILE`",
            one_line(&labels.join(", "), TEXT_CHARS_MAX)
        ));
    }
    let (run, fingerprint) = runs.pop().ok_or(format!("the sweep has no run with seed {seed}"))?;
    let Some(trace_hash) = run.trace_hash.filter(|_| !run.verdict.is_simulator_error()) else {
        return Err(format!(
            "the run with seed {seed} did not complete, so it has no trace; repeat it with `squall run`"
        ));
    };

    let verdict = match run.verdict {
        verdict if verdict.has_passed_checks() => Verdict::Passed,
        SweepVerdict::Failed => Verdict::Failed,
        _ => Verdict::Inconclusive,
    };
    let replay = Invocation::default().replay(&run.file, &run.selection, Some(seed));
    let SweepOutcome { findings, accepted, nondeterminism, .. } = run;
    let failure = findings.into_iter().find_map(|it| it.signature);
    let release = fingerprint.get(squall_record::Origin::RELEASE).cloned();
    let expected = ExpectedRun {
        trace_hash,
        verdict,
        failure,
        accepted,
        nondeterminism,
        release,
        fingerprint,
    };
    Ok(Some((replay, expected)))
}
