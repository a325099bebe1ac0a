//! Prints the differences between two configurations, as text, Markdown or JSON.

use std::io::{self, Write};

use anstyle::Style;
use serde_json::json;
use squall_report::metrics::MetricTolerance;
use squall_report::text::TextTable;

use super::args::{CompareArgs, CompareFormat};
use super::configs::ScenarioVersion;
use super::significance::VersionDifferences;
use crate::text_stdout::TextStdout;

/// Maximum number of metrics in a table. JSON output includes all of them.
const SHOWN_MAX: usize = 12;

pub(super) fn print(
    args: &CompareArgs,
    versions: &[ScenarioVersion; 2],
    differences: &VersionDifferences,
) -> io::Result<()> {
    let [old, new] = versions;
    let ignored = [old.ignored_settings(new), new.ignored_settings(old)].concat();
    let scenario = &old.testbed.base().scenario.name;
    let seeds = args.seeds.count();
    let mut out = TextStdout::default();
    if args.format == CompareFormat::Json {
        let all = json!({
            "scenario": scenario,
            "old": old.name,
            "new": new.name,
            "place": old.place,
            "seeds": args.seeds.to_string(),
            "differences": differences,
            "ignored": ignored,
        });
        return writeln!(io::stdout(), "{all:#}");
    }
    if !differences.is_empty() {
        writeln!(out, "{scenario}: significant differences, averaged over {seeds} seeds\n")?;
        let table = table(differences, seeds);
        match args.format {
            CompareFormat::Markdown => table.write_markdown(&mut out)?,
            _ => table.write(&mut out)?,
        }
        let more = differences.metrics.len().saturating_sub(SHOWN_MAX);
        if more > 0 {
            writeln!(out, "  and {more} smaller ones; `--format json` has all")?;
        }
    } else {
        writeln!(out, "{scenario}: no significant difference over {seeds} seeds")?;
        let MetricTolerance { relative: part, time_ms } =
            args.tolerance(&old.testbed.base().scenario);
        let percent = part * 100.0;
        if differences.runs_are_identical {
            writeln!(
                out,
                "  the event traces are identical: this edit had no effect on these runs"
            )?
        } else {
            writeln!(
                out,
                "  the runs are not identical, but times differ by less than {time_ms} ms or {percent} %, or only in some seeds"
            )?
        }
    }
    if ![&old.name, &new.name].contains(&&old.place) {
        writeln!(out, "\n  both versions replace {}", old.place)?;
    }
    if !ignored.is_empty() {
        let list = ignored.join(", ");
        writeln!(out, "\n  ignored by the simulation, so not compared: {list}")?;
    }
    let real = old.real_programs().join(", ");
    if !real.is_empty() {
        writeln!(
            out,
            "\n  local programs see the edit only in mounted files, not in their working directories: {real}"
        )?;
    }
    out.flush()
}

fn table(differences: &VersionDifferences, seeds: u128) -> TextTable {
    let mut table = TextTable::new();
    let head = ["", "", "old", "new", "difference", "seen in"];
    table.row(Style::new().dimmed(), head);
    for one in &differences.checks {
        let broken = |count: usize| format!("failed in {count}");
        let cells = [&one.what, "", &broken(one.old), &broken(one.new), "", ""];
        table.row(Style::new(), cells);
    }
    for one in differences.metrics.iter().take(SHOWN_MAX) {
        let cells = [
            &one.name,
            &format!("in \"{}\"", one.phase),
            &one.unit.show(one.old),
            &one.unit.show(one.new),
            &one.unit.show_difference(one.new - one.old),
            &format!("{} of {seeds} seeds", one.seeds),
        ];
        table.row(Style::new(), cells.map(String::as_str));
    }
    table
}
