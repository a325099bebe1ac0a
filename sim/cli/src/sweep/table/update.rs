//! Regenerates the tables in a Markdown file, each from the command in the comment above it:
//!
//! ```text
//! <!-- table: squall sweep --table scenarios/splitdim --columns ok,sum -->
//! …
//! <!-- /table -->
//! ```
//!
//! Paths are relative to the current directory. The command is split on whitespace; no shell is
//! involved, so quoting is not supported.

use std::io::Write;
use std::ops::Range;
use std::path::Path;

use clap::Parser;
use squall_host::{Diagnostic, Origin};

use super::{build, check_expected};
use crate::args::{CliArgs, CliCommand};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, print_stderr, reject_input};
use crate::files;
use crate::sweep::args::SweepArgs;

const BEGIN: &str = "<!-- table:";
const END: &str = "<!-- /table -->";

/// Regenerates a file's tables, or only checks them with `--check`. A table is left unchanged if
/// one of its runs has no result.
pub(crate) fn update(path: &Path, args: &SweepArgs, context: &Context) -> CommandResult {
    let shown = path.display().to_string();
    let text = squall_container::limits::read_named_file(path).map_err(|error| {
        let origin = Origin::new(shown.as_str(), 0);
        reject_input(Diagnostic::at(origin, format!("cannot read the file: {error}")))
    })?;
    let found = find(&shown, &text).map_err(reject_input)?;
    let mut exit = CommandExit::Passed;
    let mut changed = text.clone();
    // Replace from the end, so that earlier offsets stay valid.
    for marked in found.into_iter().rev() {
        let overrides = marked.args.selection.files.iter().map(Path::new);
        for input in marked.args.paths.iter().map(Path::new).chain(overrides) {
            context.programs.permissions.source_for_file(path).check(input).map_err(|error| {
                let origin = Origin::new(shown.as_str(), marked.line);
                reject_input(Diagnostic::at(origin, format!("{}: {error}", input.display())))
            })?;
        }
        let (rows, table) = build(&marked.args, context)?;
        if check_expected(&rows, context) != CommandExit::Passed {
            exit = CommandExit::Failed;
        }
        if rows.iter().flat_map(|row| &row.runs).any(|run| run.verdict.is_simulator_error()) {
            continue;
        }
        let markdown = format!("\n{}", squall_report::table::markdown(&table));
        if markdown != text[marked.body.clone()] {
            changed.replace_range(marked.body, &markdown);
            if args.check {
                exit = CommandExit::Failed;
                print_stderr(format_args!(
                    "{shown}:{}: this table is out of date\n    help: squall sweep --update {}",
                    marked.line,
                    squall_record::shell_quote(&shown)
                ));
            }
        }
    }
    if !args.check && changed != text {
        files::write(path, |out| out.write_all(changed.as_bytes()))?;
    }
    Ok(exit)
}

#[derive(Debug)]
struct Marked {
    line: u32,
    args: SweepArgs,
    /// The byte range of the table, between its opening and closing HTML comments.
    body: Range<usize>,
}

fn find(file: &str, text: &str) -> Result<Vec<Marked>, Diagnostic> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(begin) = text[at..].find(BEGIN).map(|begin| at + begin) {
        let line = u32::try_from(text[..begin].lines().count() + 1).unwrap_or(u32::MAX);
        let error_at =
            |message: &str, help: &str| Diagnostic::at(Origin::new(file, line), message).help(help);
        let command = begin + BEGIN.len();
        let close = text[command..].find("-->").map(|close| command + close);
        let close = close.ok_or_else(|| error_at("unterminated table comment", "write `-->`"))?;
        let body = close + "-->".len();
        let end = text[body..].find(END).map(|end| body + end);
        let end = end.filter(|end| !text[body..*end].contains(BEGIN));
        let end = end.ok_or_else(|| {
            error_at("the table has no end marker", "write `<!-- /table -->` below it")
        })?;
        let words = text[command..close].split_whitespace();
        let args = match CliArgs::try_parse_from(words).map(|args| args.command) {
            Ok(CliCommand::Sweep(args)) if args.table.is_some() && !args.check => *args,
            Ok(_) => {
                let help =
                    "write for example `<!-- table: squall sweep --table scenarios/splitdim -->`";
                return Err(error_at("this command does not produce a table", help));
            }
            Err(error) => {
                let why = error.to_string();
                let why = why.lines().next().unwrap_or_default();
                return Err(error_at(
                    &format!("invalid command: {why}"),
                    "see `squall sweep --help`",
                ));
            }
        };
        found.push(Marked { line, args, body: body..end });
        at = end + END.len();
    }
    if found.is_empty() {
        let help = "put `<!-- table: squall sweep --table FILE -->` and `<!-- /table -->` around the table";
        let problem = Diagnostic::at(Origin::new(file, 0), "no table markers found");
        return Err(problem.help(help));
    }
    Ok(found)
}
