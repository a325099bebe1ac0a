//! Prints simulated and real metrics side by side, as text, Markdown or JSON.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use squall_report::text::TextTable;

use super::args::CompareFormat;
use super::platforms::{MetricRange, PlatformComparison};
use crate::text_stdout::TextStdout;

/// Placeholder for a metric that one platform lacks.
const NOTHING: &str = "-";

pub(super) fn print(comparison: &PlatformComparison, format: CompareFormat) -> io::Result<()> {
    let mut out = TextStdout::default();
    if format == CompareFormat::Json {
        return writeln!(io::stdout(), "{}", serde_json::to_string_pretty(comparison)?);
    }
    let real = match comparison.real_runs {
        1 => "once".to_owned(),
        runs => format!("{runs} times"),
    };
    writeln!(
        out,
        "{}: simulated with {} seeds, and run {real} {} ({})\n",
        comparison.scenario, comparison.simulated_runs, comparison.platform, comparison.machine
    )?;
    let mut table = TextTable::new();
    let head = ["phase", "metric", "simulated", &comparison.platform, "difference", ""];
    table.row(Style::new().dimmed(), head);
    let mut phase = None;
    for pair in &comparison.metrics {
        let is_new = phase.replace(&pair.phase) != Some(&pair.phase);
        let shown = |range: Option<MetricRange>| {
            range.map_or(NOTHING.to_owned(), |range| range.show(pair.unit))
        };
        let difference = pair.difference().map(|by| pair.unit.show_difference(by));
        let (style, mark) = if pair.within_tolerance {
            (Style::new(), "")
        } else {
            (AnsiColor::Red.on_default(), "✗ out of tolerance")
        };
        let cells = [
            if is_new { &pair.phase } else { "" },
            &pair.name,
            &shown(pair.simulated),
            &shown(pair.real),
            difference.as_deref().unwrap_or(NOTHING),
            mark,
        ];
        table.row(style, cells);
    }
    match format {
        CompareFormat::Markdown => table.write_markdown(&mut out)?,
        _ => table.write(&mut out)?,
    }
    let all = comparison.metrics.len();
    match comparison.metrics.iter().filter(|pair| !pair.within_tolerance).count() {
        _ if all == 0 => writeln!(out, "\nThere are no metrics to compare.")?,
        0 => writeln!(out, "\nAll {all} metrics are within tolerance.")?,
        too_far => writeln!(out, "\n{too_far} of {all} metrics are out of tolerance.")?,
    }
    if !comparison.failed_checks.is_empty() {
        let broken = comparison.failed_checks.join(", ");
        writeln!(out, "Passed in the simulation but not {}: {broken}.", comparison.platform)?;
    }
    if !comparison.suggested_startup_ms.is_empty() {
        let times = comparison.suggested_startup_ms.iter();
        let times = Vec::from_iter(times.map(|(service, ms)| format!("{service}: {ms}ms")));
        let (platform, times) = (&comparison.platform, times.join(", "));
        writeln!(out, "\nTo use the startup times measured {platform}, add this to `system`:")?;
        writeln!(out, "\n    startup: {{{times}}}")?;
    }
    out.flush()
}
