//! `squall history`: exports a run's requests and operations as a Jepsen-style history.
//!
//! `squall_report::history` builds the history; this module selects the clients and the format.

use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use squall_record::{RequestRecord, RunRecord};
use squall_report::history::draw::{self, DiagramWindow, HistoryDrawing, violation};
use squall_report::history::{edn, operations, write_json_lines};

use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout};
use crate::options::duration;
use crate::record;

/// Arguments of `squall history`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct HistoryArgs {
    /// A record written by `squall run --record`
    #[arg(value_name = "RECORD")]
    record: PathBuf,
    /// Include only this client's requests, or this container's operations; can be repeated
    #[arg(long, value_name = "NAME")]
    client: Vec<String>,
    /// Show a diagram of the first invariant violation; same as `--format text`
    #[arg(long)]
    draw: bool,
    /// Show a diagram of the requests around this time, such as `12.5s`
    #[arg(long, value_name = "TIME", value_parser = duration)]
    around: Option<Duration>,
    /// Output format
    #[arg(long, value_enum, default_value_t = HistoryFormat::Jsonl, default_value_if("draw", "true", "text"))]
    format: HistoryFormat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum HistoryFormat {
    /// One JSON object per line
    Jsonl,
    /// One EDN map per line, like Jepsen's `history.edn`
    Edn,
    /// A timeline diagram as text
    Text,
    /// A timeline diagram as SVG
    Svg,
}

const EXAMPLES: &str = "\
Prints an invocation and a completion for each request or operation, in time order:
  {\"process\":0,\"type\":\"invoke\",\"f\":\"transfers\",\"value\":{…},\"time\":1203000,\"index\":0}
  {\"process\":0,\"type\":\"ok\",\"f\":\"transfers\",\"value\":{…},\"time\":4210000,\"index\":1}

A request completes as `ok` (took effect), `fail` (had no effect) or `info` (indeterminate).

Examples:
  squall run FILE --record run.json; squall history run.json
  squall history run.json --client transfers --client accounts
  squall history run.json --format edn > history.edn
  squall history run.json --draw                     show the first invariant violation
  squall history run.json --draw --around 12.5s --client increments
  squall history run.json --format svg > history.svg

Exit status: 0, or 2 if there were no requests";

/// Runs `squall history`.
pub(crate) fn history(args: &HistoryArgs) -> CommandResult {
    let record = record::read_with(&args.record, &args.client)?;
    let is_asked_for = |sample: &&RequestRecord| {
        let mut names = args.client.iter();
        args.client.is_empty() || names.any(|name| sample.client.as_str() == name)
    };
    let samples: Vec<&RequestRecord> = record.requests.iter().filter(is_asked_for).collect();
    let drawn = || -> Result<HistoryDrawing, CommandExit> {
        if args.around.is_none()
            && args.client.is_empty()
            && let Some(drawing) = operations_in_violation(&record)
        {
            return Ok(drawing);
        }
        let around_us = args.around.map(|around| around.as_micros());
        let around_us = around_us.map(|us| u64::try_from(us).unwrap_or(u64::MAX));
        let stretch = DiagramWindow::select(&record, &args.client, around_us)
            .ok_or(CommandExit::Inconclusive)?;
        Ok(draw::draw(&record, &args.client, stretch))
    };
    let mut out = BufWriter::new(io::stdout().lock());
    let result = match args.format {
        HistoryFormat::Jsonl | HistoryFormat::Edn if args.draw || args.around.is_some() => {
            return Err(bad_input(
                "this format is not a diagram\n  help: use `--draw`, `--format text` or `--format svg`",
            ));
        }
        HistoryFormat::Jsonl | HistoryFormat::Edn if samples.is_empty() => {
            return Err(CommandExit::Inconclusive);
        }
        HistoryFormat::Jsonl => write_json_lines(operations(&samples), &mut out),
        HistoryFormat::Edn => edn::write(operations(&samples), &mut out),
        HistoryFormat::Text => draw::text::write(&drawn()?, &mut out),
        HistoryFormat::Svg => draw::svg::write(&drawn()?, &mut out),
    };
    check_stdout(result.and_then(|()| out.flush()))?;
    Ok(CommandExit::Passed)
}

/// Draws only the operations of the first violation, if it consists of operations. They can be far
/// apart, so a time window that covers them may contain thousands of others.
fn operations_in_violation(record: &RunRecord) -> Option<HistoryDrawing> {
    let mut failed = record.summary.invariants.iter().filter(|one| one.passed == Some(false));
    let check = failed.find(|one| !one.blames.is_empty() || !one.cycle.is_empty())?;
    let mut blamed = check.blames.iter().filter_map(|index| record.requests.get(*index));
    blamed.all(|one| one.operation.is_some()).then(|| violation::draw(record, check))?
}
