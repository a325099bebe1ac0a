//! `squall matrix`: a results table with one row per scenario or variant.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | `runs` | executes the runs, each in its own process |
//! | `cells` | selects the columns and computes the cells |
//! | `print` | text, Markdown, CSV and JSON output |
//! | `update` | regenerates the tables in a Markdown file |
//!
//! Out of scope: system-specific metrics, which invariants provide.

pub(crate) mod args;
mod cells;
mod print;
mod runs;
mod update;

use std::io::Write;

use squall_scenario::ProgramRegistry;

use crate::exit::{CommandExit, CommandResult, check_stdout, print_stderr, reject_input};
use crate::explore;
use crate::text_stdout::TextStdout;
use args::{MatrixArgs, TableFormat};
use cells::ResultTable;
use runs::TableRow;

/// Runs `squall matrix`.
pub(crate) fn matrix(args: &MatrixArgs, programs: &ProgramRegistry) -> CommandResult {
    if let Some(file) = &args.update {
        return update::update(file, args, programs);
    }
    let (rows, table) = make(args, programs)?;
    let text = print::text(&rows, &table, args.format);
    check_stdout(match args.format {
        TableFormat::Json => std::io::stdout().write_all(text.as_bytes()),
        _ => TextStdout::default().write_all(text.as_bytes()),
    })?;
    Ok(check_expected(&rows))
}

fn make(
    args: &MatrixArgs,
    programs: &ProgramRegistry,
) -> Result<(Vec<TableRow>, ResultTable), CommandExit> {
    let cases = runs::open(args, programs)?;
    let rows = runs::run_all(args, cases)?;
    let table = ResultTable::new(&rows, &args.columns).map_err(reject_input)?;
    Ok((rows, table))
}

/// Prints the runs whose result differs from their scenario's `expected`, and returns the exit
/// status.
fn check_expected(rows: &[TableRow]) -> CommandExit {
    let mut exit = CommandExit::Passed;
    for row in rows {
        for run in &row.runs {
            let Some(contradiction) = &run.contradiction else {
                continue;
            };
            exit = CommandExit::Failed;
            print_stderr(format_args!(
                "unexpected result: {}: {contradiction}\n  replay: {}",
                row.label(),
                explore::command("run", &row.file, &row.selection(), Some(run.seed))
            ));
        }
    }
    exit
}
