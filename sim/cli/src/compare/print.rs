//! Prints the differences between two configurations, as text, Markdown or JSON.

use std::io::{self, Write};

use serde_json::json;
use squall_record::Summary;
use squall_report::comparison::VersionDifferences;
use squall_report::metrics::MetricTolerance;

use super::args::{CompareArgs, CompareFormat};
use super::versions::ScenarioVersion;
use crate::output::print_json;
use crate::text_stdout::TextStdout;

pub(super) fn print(
    args: &CompareArgs,
    versions: &[ScenarioVersion; 2],
    runs: &[Vec<Summary>; 2],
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
            "place": old.replaced_path,
            "seeds": args.seeds.to_string(),
            "differences": differences,
            "ignored": ignored,
            "runs": {"old": results(&runs[0]), "new": results(&runs[1])},
        });
        return print_json(&all);
    }

    if !differences.is_empty() {
        writeln!(out, "{scenario}: significant differences, averaged over {seeds} seeds\n")?;
        let table = differences.table(seeds);
        match args.format {
            CompareFormat::Markdown => table.write_markdown(&mut out)?,
            _ => table.write(&mut out)?,
        }
        let more = differences.metrics.len().saturating_sub(VersionDifferences::SHOWN_MAX);
        if more > 0 {
            writeln!(out, "  and {more} smaller ones; `--format json` has all")?;
        }
    } else {
        writeln!(out, "{scenario}: no significant difference over {seeds} seeds")?;
        let MetricTolerance { relative, time_ms } = super::tolerance(&old.testbed.base().scenario);
        let percent = relative * 100.0;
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

    if ![&old.name, &new.name].contains(&&old.replaced_path) {
        writeln!(out, "\n  both versions replace {}", old.replaced_path)?;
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

fn results(runs: &[Summary]) -> serde_json::Value {
    let results = runs.iter().map(|Summary { seed, verdict, trace_hash, .. }| {
        json!({"seed": seed, "verdict": verdict, "trace_hash": trace_hash})
    });
    results.collect()
}
