//! `squall sweep --merge`: combines the outputs of a sweep's shards.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use serde_json::Value;
use squall_host::{Diagnostic, Origin};
use squall_record::Invocation;
use squall_record::sweep::{SweepEnding, SweepOutcome, SweepSummary, SweepTally};
use squall_report::sweep::SweepReport;
use squall_report::untrusted::printable;
use squall_sweep::SweepShard;
use squall_testbed::fingerprint;

use super::args::SweepArgs;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input};
use crate::input;
use crate::options::Format;
use crate::text_stdout::TextStdout;

/// Runs `squall sweep --merge`.
pub(crate) fn merge(args: &SweepArgs, invocation: &Invocation) -> CommandResult {
    let (mut tally, mut parts) = (SweepTally::default(), BTreeMap::new());
    for path in &args.paths {
        read(path, &mut tally, &mut parts).map_err(reject_input)?;
    }
    let missing = missing(&parts);
    for shard in &missing {
        print_stderr(format_args!("warning: {shard} did not finish, or its output is missing"));
    }
    let ended = if missing.is_empty() {
        parts.values().map(|part| part.ended).max()
    } else {
        Some(SweepEnding::Interrupted)
    };
    let planned = parts.values().map(|part| part.planned);
    let planned = planned.fold(0, u64::saturating_add).max(tally.counts().runs);
    let wall_ms = parts.values().map(|part| part.wall_ms).max().unwrap_or(0);
    let ended = ended.unwrap_or(SweepEnding::Complete);
    let mut summary = tally.summary("0/1".to_owned(), planned, ended, wall_ms);
    merge_summaries(&parts, &mut summary);
    let report = SweepReport { summary: &summary, invocation };
    check_stdout(match args.format {
        Format::Text => report.write_text(&mut TextStdout::default(), None, &args.metric),
        Format::Json => std::io::stdout().write_all(report.json_line().as_bytes()),
    })?;
    let mut is_repeatable = true;
    for (run, a, b) in tally.trace_mismatches() {
        is_repeatable = false;
        let (file, seed) = (&run.file, run.seed);
        let replay = invocation.run_command(file, &run.selection, seed);
        print_stderr(format_args!(
            "error: {file} with seed {seed} has two traces, {a} and {b}\n    help: if all shards used the same build and files, try `{replay} --check-determinism`"
        ));
    }
    match summary.verdict().into() {
        exit if is_repeatable || exit == CommandExit::Failed => Ok(exit),
        _ => Err(CommandExit::SimulatorError),
    }
}

/// Adds the shards' replays and fingerprints to `summary`. Warns about each shard whose fingerprint
/// differs from that of the first.
fn merge_summaries(parts: &BTreeMap<SweepShard, SweepSummary>, summary: &mut SweepSummary) {
    let mut first = BTreeMap::new();
    for (shard, part) in parts {
        summary.replays.runs = summary.replays.runs.saturating_add(part.replays.runs);
        summary.replays.diverged.extend(part.replays.diverged.iter().cloned());
        for (label, own) in &part.fingerprints {
            let (other, expected) = *first.entry(label).or_insert((shard, own));
            summary.fingerprints.insert(label.clone(), expected.clone());
            let differences = fingerprint::differences(expected, own);
            if !differences.is_empty() {
                print_stderr(format_args!(
                    "warning: shard {shard} ran {} in another environment than shard {other}:\n    {}",
                    printable(label),
                    differences.join("\n    ")
                ));
            }
        }
    }
}

fn read(
    path: &Path,
    tally: &mut SweepTally,
    parts: &mut BTreeMap<SweepShard, SweepSummary>,
) -> Result<(), Diagnostic> {
    let shown = path.display().to_string();
    let at = |line: usize| Origin::new(shown.as_str(), u32::try_from(line).unwrap_or(u32::MAX));
    let cannot = |error: io::Error| Diagnostic::at(at(0), format!("cannot read the file: {error}"));
    let input: Box<dyn BufRead> = match shown.as_str() {
        "-" => Box::new(io::stdin().lock()),
        _ => Box::new(BufReader::new(input::open(path).map_err(cannot)?)),
    };
    for (line, number) in input::lines(input).zip(1..) {
        let line = line.map_err(cannot)?;
        // Container logs interleave stderr with the JSON lines.
        if !line.starts_with('{') {
            continue;
        }
        add_line(&line, tally, parts).map_err(|error| {
            Diagnostic::at(at(number), format!("invalid sweep result: {error}"))
                .help("pass files written by `squall sweep --output FILE`, and delete any truncated last line")
        })?;
    }
    Ok(())
}

/// Parses and adds one line, which is a run's outcome or a shard's summary.
fn add_line(
    line: &str,
    tally: &mut SweepTally,
    parts: &mut BTreeMap<SweepShard, SweepSummary>,
) -> Result<(), Box<dyn std::error::Error>> {
    let mut value: Value = serde_json::from_str(line)?;
    let Some(summary) = value.get_mut("summary") else {
        tally.merge(&serde_json::from_value::<SweepOutcome>(value)?);
        return Ok(());
    };
    let summary: SweepSummary = serde_json::from_value(summary.take())?;
    let shard = SweepShard::parse(&summary.shard, None)?;
    // If a shard ran twice, use the more complete attempt.
    let part = parts.entry(shard).or_insert_with(|| summary.clone());
    if summary.ended < part.ended {
        *part = summary;
    }
    Ok(())
}

/// Returns the names of the shards that have no summary.
fn missing(parts: &BTreeMap<SweepShard, SweepSummary>) -> Vec<String> {
    let Some(total) = parts.keys().map(|shard| shard.total()).max() else {
        return vec!["the sweep".to_owned()];
    };
    let there: BTreeSet<String> = parts.keys().map(SweepShard::to_string).collect();
    let all = (0..total).map(|index| format!("{index}/{total}"));
    all.filter(|name| !there.contains(name)).map(|name| format!("shard {name}")).collect()
}
