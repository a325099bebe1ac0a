//! `squall merge`: combines the outputs of a sweep's shards.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use serde_json::Value;
use squall_explore::sweep::{SweepEnding, SweepOutcome, SweepShard, SweepSummary, SweepTally};
use squall_host::{Diagnostic, Origin};

use super::args::MergeArgs;
use super::print;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input};
use crate::explore;
use crate::options::{Format, RunSelection};

/// Runs `squall merge`.
pub(crate) fn merge(args: &MergeArgs) -> CommandResult {
    let (mut tally, mut parts) = (SweepTally::default(), BTreeMap::new());
    for path in &args.files {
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
    let summary = tally.summary("0/1".to_owned(), planned, ended, wall_ms);
    let out = &mut anstream::stdout().lock();
    check_stdout(match args.format {
        Format::Text => print::summary(out, &summary, None)
            .and_then(|()| print::distributions(out, &summary, &args.metric)),
        Format::Json => out.write_all(print::summary_line(&summary).as_bytes()),
    })?;
    let mut is_repeatable = true;
    for (run, a, b) in tally.trace_mismatches() {
        is_repeatable = false;
        let (file, seed) = (&run.file, run.seed);
        let chance = RunSelection::new(&run.variant, seed, run.explored).with_test(&run.test);
        let replay = explore::command("run", Path::new(file), &chance);
        print_stderr(format_args!(
            "error: {file} with seed {seed} has two traces, {a} and {b}\n    help: if all shards used the same build and files, try `{replay} --check-determinism`"
        ));
    }
    match print::exit(&summary) {
        exit if is_repeatable || exit == CommandExit::Failed => Ok(exit),
        _ => Err(CommandExit::SimulatorError),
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
        _ => Box::new(BufReader::new(File::open(path).map_err(cannot)?)),
    };
    for (line, number) in input.lines().zip(1..) {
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
    let there: Vec<String> = parts.keys().map(SweepShard::to_string).collect();
    let all = (0..total).map(|index| format!("{index}/{total}"));
    all.filter(|name| !there.contains(name)).map(|name| format!("shard {name}")).collect()
}
