//! `squall sweep --merge`: combines the outputs of a sweep's shards.

use std::fmt::Display;
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use squall_host::{Diagnostic, Origin};
use squall_record::Invocation;
use squall_report::sweep::SweepReport;
use squall_sweep::ShardMerger;

use super::args::SweepArgs;
use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input};
use crate::input;
use crate::options::Format;
use crate::text_stdout::TextStdout;

/// Runs `squall sweep --merge`.
pub(crate) fn merge(args: &SweepArgs, invocation: &Invocation) -> CommandResult {
    let mut merger = ShardMerger::default();
    for path in &args.paths {
        read(path, &mut merger).map_err(reject_input)?;
    }
    let (summary, warnings) = merger.summary();
    warnings.iter().for_each(|warning| print_stderr(format_args!("warning: {warning}")));
    let report = SweepReport { summary: &summary, invocation };
    check_stdout(match args.format {
        Format::Text => {
            let out = &mut TextStdout::default();
            report
                .write_results(out)
                .and_then(|()| report.write_conclusion(out, None, &args.metric))
        }
        Format::Json => std::io::stdout().write_all(report.json_line().as_bytes()),
    })?;
    let mut is_repeatable = true;
    for (run, a, b) in merger.tally.trace_mismatches() {
        is_repeatable = false;
        let file = &run.file;
        let seed = run.seed;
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

fn read(path: &Path, merger: &mut ShardMerger) -> Result<(), Diagnostic> {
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
        let invalid = |error: &dyn Display, help: Option<&str>| {
            let usual = "pass files written by `squall sweep --output FILE`, and delete any truncated last line";
            Diagnostic::at(at(number), format!("invalid sweep result: {error}"))
                .help(help.unwrap_or(usual))
        };
        let line =
            squall_stored::read_sweep_line(&line).map_err(|error| invalid(&error, error.help()))?;
        merger.add_line(line).map_err(|error| invalid(&error, None))?;
    }
    merger.end_file(&shown);
    Ok(())
}
