//! `squall sweep --table`: a results table with one row per scenario or variant.
//!
//! | module | contents |
//! |---|---|
//! | `runs` | executes the runs, each in its own process |
//!
//! Out of scope: the cells and their formatting (`squall_report::table`).

mod runs;

use std::io::{self, Write};
use std::path::Path;

use squall_host::{Diagnostic, Diagnostics};
use squall_record::{Selection, Verdict};
use squall_report::table::{self, ResultTable, TableRow, UnknownColumns};
use squall_report::text::{TextReport, Verbosity, wrap};
use squall_sweep::{SweepScenario, add_traces};

use super::args::{SweepArgs, TableFormat};
use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, print_stderr, reject_input,
};
use crate::scenarios::title;
use crate::text_stdout::TextStdout;
use crate::{options, output};

/// A sweep that compares each run with the result that its scenario expects.
#[derive(Clone, Copy)]
pub(super) struct Table {
    /// `None` shows only the runs, unless one has an unexpected result.
    format: Option<TableFormat>,
    /// Whether a scenario with variants has a row of its own.
    has_base: bool,
}

impl Table {
    /// Returns the table of `--table`. One scenario that has a known failure and its fix also gets one, unless an
    /// option asks for a search.
    pub(super) fn select(args: &SweepArgs) -> Option<Self> {
        if args.table.is_some() {
            return Some(Self { format: args.table, has_base: args.base });
        }
        let [path] = &args.paths[..] else { return None };
        let title = title(path)?;
        let has_failure = title.base_expects_failure || title.variant_expects_failure;
        (has_failure && !title.variants.is_empty() && !args.has_search_options())
            .then_some(Self { format: None, has_base: title.base_expects_failure })
    }

    /// Returns the selection of each row of a file.
    pub(super) fn selections(self, selection: &Selection, path: &Path) -> Vec<Selection> {
        let variants = match &selection.variant {
            Some(variant) => vec![variant.clone()],
            None => title(path).map(|title| title.variants).unwrap_or_default(),
        };
        let base = (variants.is_empty() || self.has_base).then_some(None);
        let rows = base.into_iter().chain(variants.into_iter().map(Some));
        rows.map(|variant| Selection { variant, ..selection.clone() }).collect()
    }
}

/// Runs `squall sweep --table`.
pub(super) fn run(args: &SweepArgs, selected: Table, context: &Context) -> CommandResult {
    let format = selected.format.unwrap_or(TableFormat::Text);
    args.seeds.map(options::bounded_seeds).transpose().map_err(bad_input)?;
    let scenarios = super::open(args, Some(selected), context)?;
    let has_details = format == TableFormat::Text
        && scenarios.iter().all(|it| it.file == scenarios[0].file)
        && args.seeds.is_none_or(|it| it.count() == 1);
    let mut rows = runs::run_all(args, context, &scenarios, has_details)?;
    let table = build(args, context, &scenarios, &rows)?;

    if has_details {
        trace_failures(&mut rows, &scenarios, context)?;
        check_stdout(print_runs(&rows, context))?;
    }
    let is_expected = rows.iter().flat_map(|row| &row.runs).all(|it| it.contradiction.is_none());
    let text = match format {
        TableFormat::Text if selected.format.is_none() && is_expected => {
            "Each run had the result that the scenario expects. To sweep more seeds, add `--seeds 0..100`.\n".to_owned()
        }
        TableFormat::Text => table::plain(&table),
        TableFormat::Markdown => table::markdown(&table),
        TableFormat::Csv => table::csv(&table),
        TableFormat::Json => table::json(&rows),
    };
    check_stdout(match format {
        TableFormat::Json => io::stdout().write_all(text.as_bytes()),
        _ => TextStdout::default().write_all(text.as_bytes()),
    })?;
    Ok(check_expected(&rows, context))
}

/// Adds the traces that the explanation of each failure needs.
fn trace_failures(
    rows: &mut [TableRow],
    scenarios: &[SweepScenario],
    context: &Context,
) -> Result<(), CommandExit> {
    let executor = context.executor()?;
    for (row, scenario) in rows.iter_mut().zip(scenarios) {
        if let Some(record) = &mut row.runs[0].record {
            let run = scenario.testbed.plan(Some(record.summary.seed)).map_err(reject_input)?;
            add_traces(&executor, &run, record, &[]);
        }
    }
    Ok(())
}

/// Prints the checks of each row's only run, and explains the failures.
fn print_runs(rows: &[TableRow], context: &Context) -> io::Result<()> {
    let Some(first) = rows.first() else { return Ok(()) };
    let mut out = TextStdout::default();
    let width = output::width(io::stdout());
    let shared = title(Path::new(&first.file)).and_then(|title| title.description);
    if let Some(description) = &shared {
        writeln!(out, "{}\n", wrap(description, width).trim_end())?;
    }
    for row in rows {
        let Some(summary) = &row.runs[0].summary else { continue };
        let description = row.description.as_deref().map(str::trim);
        let description = description.filter(|_| description != shared.as_deref());
        let mut report = TextReport::with_layout(&mut out, Verbosity::Normal, width);
        report.head(&summary.scenario, description, summary.seed)?;
        report.checks(summary)?;
        row.runs[0].record.iter().try_for_each(|record| report.explanation(record))?;
        // `check_expected` prints the command for an unexpected result.
        if summary.verdict != Verdict::Passed && row.runs[0].contradiction.is_none() {
            let command = context.invocation.run_command(&row.file, &row.selection, summary.seed);
            report.note("replay", &command)?;
        }
        writeln!(report.into_inner())?;
    }
    Ok(())
}

/// Builds the table. Fails if the options name an unknown client or column.
fn build(
    args: &SweepArgs,
    context: &Context,
    scenarios: &[SweepScenario],
    rows: &[TableRow],
) -> Result<ResultTable, CommandExit> {
    // Without a completed run, every client and column would be reported as unknown.
    let has_names = args.client.is_some() || !args.columns.is_empty();
    if has_names && rows.iter().flat_map(|row| &row.runs).all(|run| run.summary.is_none()) {
        return Err(check_expected(rows, context));
    }
    // The names of pods that report operations are known only after a run.
    let is_known = |name: &str| {
        let mut runs = rows.iter().flat_map(|row| &row.runs);
        runs.any(|run| run.metrics.get("requests").is_some_and(|count| *count > 0))
            || scenarios.iter().map(|scenario| scenario.testbed.base()).any(|plan| {
                plan.outline.is_target(name)
                    || plan.scenario.clients.iter().any(|client| client.name.value == name)
            })
    };
    if let Some(client) = args.client.as_deref().filter(|name| !is_known(name)) {
        return Err(bad_input(format_args!(
            "`--client`: no scenario has a client or service `{client}`"
        )));
    }

    ResultTable::new(rows, &args.columns).map_err(|UnknownColumns { names, known }| {
        let errors = names.iter().map(|name| {
            Diagnostic::new(format!("no run has a metric `{name}`"))
                .help(format!("there are: {}", known.join(", ")))
        });
        reject_input(Diagnostics(errors.collect()))
    })
}

/// Prints the runs whose result differs from their scenario's `expected`, and returns the exit
/// status.
fn check_expected(rows: &[TableRow], context: &Context) -> CommandExit {
    let mut exit = CommandExit::Passed;
    for row in rows {
        for run in &row.runs {
            let Some(contradiction) = &run.contradiction else {
                continue;
            };
            exit = CommandExit::Failed;
            print_stderr(format_args!(
                "unexpected result: {}: {contradiction}\n  replay: {}",
                squall_record::sweep::label(&row.file, row.selection.variant.as_deref()),
                context.invocation.run_command(&row.file, &row.selection, run.seed)
            ));
        }
    }
    exit
}
