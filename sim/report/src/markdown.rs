//! A short Markdown report for a pull request or CI job summary. Failed checks come first.

use std::fmt;
use std::io::{self, Write};

use squall_record::{Phase, RunRecord, Verdict};

use crate::coverage::Coverage;
use crate::time::millis;
use crate::{MARK, checks, containers, evidence, experiments, headline, operation, outages};
use squall_record::untrusted::{is_unprintable, list_names, one_line};

/// Maximum number of checks whose evidence is shown.
const EVIDENCE_MAX: usize = 5;

/// Maximum number of lines of details per check.
const DETAIL_LINES_MAX: usize = 20;

/// Maximum number of names in a list of passed or unmet properties.
const NAMES_MAX: usize = 10;

pub fn write(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let summary = &record.summary;
    let mark = match record.verdict() {
        Verdict::Passed => "✅",
        Verdict::Failed => "❌",
        Verdict::Inconclusive => "❔",
    };
    let verdict = record.verdict().as_str();
    write!(out, "{MARK}\n### {mark} {} {verdict}", Plain(&summary.scenario))?;
    write!(out, "{}", Plain(&headline::replaced_containers(record)))?;
    if let Some(detail) = headline::detail(record) {
        write!(out, ": {}", Plain(&detail))?;
    }
    writeln!(out, "{}\n", Plain(&record.scope().verdict_suffix()))?;

    for (label, text) in Coverage::of_run(record).lines() {
        writeln!(out, "**{label}:** {}\n", Plain(&text))?;
    }
    write_not_passed(out, record)?;
    write_table(out, record)?;

    let mut impacts = outages::impacts(record);
    impacts.retain(|_| summary.experiments.is_empty());
    if !impacts.is_empty() {
        writeln!(out)?;
    }
    for one in impacts.iter().take(outages::MAX) {
        let separator = if one.description.is_empty() { "" } else { ": " };
        writeln!(out, "- {}{separator}{}", Plain(&one.label), Plain(&one.description))?;
    }

    let mut passed =
        Vec::from_iter(summary.invariants.iter().filter(|one| one.passed == Some(true)));
    // In a pass, the line `verified` replaces the title of a `set` check, which may claim more than was read back.
    passed.retain(|one| one.read_back.is_empty() || record.verdict() != Verdict::Passed);
    passed.sort_by_key(|one| (one.property.is_some(), one.is_passed_default()));
    write_names(out, "Checks passed", passed.iter().map(|one| one.title()))?;
    let unmet = summary.unmet.iter().map(|one| one.name.as_str());
    write_names(out, "Checks not satisfied in this run", unmet)?;

    if summary.faults_had_no_effect {
        writeln!(out, "\nNote: {}.", checks::NO_EFFECT)?;
    }
    for note in record
        .verdict_notes()
        .iter()
        .chain(&summary.notes)
        .chain(&summary.computation_notes)
        .chain(&summary.verbose_notes)
    {
        let mut lines = note.lines();
        writeln!(out, "\nNote: {}.", Plain(lines.next().unwrap_or_default()))?;
        write_code_block(out, &Vec::from_iter(lines.map(str::to_owned)))?;
    }

    let ignored = summary.ignored.len();
    if ignored > 0 {
        writeln!(out, "\nIgnored settings: {ignored}. The real system may behave differently.")?;
    }
    write_containers(out, record)?;
    if let Some(warning) = crate::replay::warning(record.nondeterminism()) {
        writeln!(out, "\nWarning: {}.", Plain(&warning))?;
    }
    match crate::replay::command(record) {
        Some(command) => writeln!(out, "\n```sh\n{command}\n```"),
        None => Ok(()),
    }
}

/// Writes the table of the experiments, or of the phases if there are no experiments.
fn write_table(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let summary = &record.summary;
    if !record.experiments().is_empty() {
        writeln!(out, "| result | experiment | effect |\n|---|---|---|")?;
        for one in record.experiments() {
            let label = experiments::label(one).0;
            let detail = experiments::detail(one);
            writeln!(out, "| {label} | {} | {} |", Plain(&one.name), Plain(&detail))?;
        }
    } else if summary
        .phases
        .iter()
        .any(|phase| phase.requests > 0 || !phase.expectations.is_empty())
    {
        writeln!(
            out,
            "| phase | {}s | failed | p50 | p99 | max latency | checks passed |\n|---|--:|--:|--:|--:|--:|--:|",
            operation::noun(&record.requests)
        )?;
        for phase in &summary.phases {
            row(out, phase)?;
        }
    }
    Ok(())
}

fn write_names<'a>(
    out: &mut impl Write,
    heading: &str,
    names: impl ExactSizeIterator<Item = &'a str>,
) -> io::Result<()> {
    if names.len() == 0 {
        return Ok(());
    }
    let names = list_names(names.map(|name| one_line(name, evidence::LINE_CHARS_MAX)), NAMES_MAX);
    writeln!(out, "\n{heading}: {}.", Plain(&names))
}

/// Writes a code block inside a list item. Its fence is longer than any in the text.
fn write_code_block(out: &mut impl Write, lines: &[String]) -> io::Result<()> {
    let backticks = lines.iter().flat_map(|line| line.split(|char| char != '`')).map(str::len);
    let Some(longest) = backticks.max() else { return Ok(()) };
    let fence = "`".repeat(longest.max(2) + 1);
    writeln!(out, "  {fence}text\n  {}\n  {fence}", lines.join("\n  "))
}

fn write_containers(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    if !record.origin.containers.is_empty() {
        writeln!(out, "\n| container | image | implementation |\n|---|---|---|")?;
    }
    for container in &record.origin.containers {
        let image = container.image.as_deref().unwrap_or("built");
        let name = Plain(&container.name);
        let implementation = containers::describe_with_assumptions(container);
        writeln!(out, "| {name} | {} | {} |", Plain(image), Plain(&implementation))?;
    }
    match &record.origin.build {
        Some(build) => writeln!(out, "\nRecorded {}.", containers::describe_build(build)),
        None => Ok(()),
    }
}

/// Lists the failed and inconclusive checks.
fn write_not_passed(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let mut lines = checks::not_passed(&record.summary);
    lines.sort_by_key(|one| one.passed.is_none());
    let mut evidence_left = EVIDENCE_MAX;
    for one in &lines {
        let label = checks::result_label(one.passed);
        let phase = one.phase.map(|phase| format!(" in “{}”", Plain(phase)));
        let phase = phase.unwrap_or_default();
        let what = one.title();
        let detail = &one.detail;
        writeln!(out, "- **{}**{phase} {label}: {}", Plain(what), Plain(detail))?;
        let evidence = one.invariant.map(|check| evidence::lines(record, check, DETAIL_LINES_MAX));
        if let Some(evidence) = evidence.filter(|lines| !lines.is_empty() && evidence_left > 0) {
            write_code_block(out, &evidence)?;
            evidence_left -= 1;
        }
    }
    if lines.is_empty() { Ok(()) } else { writeln!(out) }
}

fn row(out: &mut impl Write, phase: &Phase) -> io::Result<()> {
    let [p50, p99] = match &phase.latency_ms {
        Some(latency) => [latency.p50, latency.p99].map(millis),
        None => ["–", "–"].map(str::to_owned),
    };
    let expectations = &phase.expectations;
    let passed = expectations.iter().filter(|one| one.passed == Some(true));
    writeln!(
        out,
        "| {} | {} | {} | {p50} | {p99} | {} | {} of {} |",
        Plain(&phase.name),
        phase.requests,
        phase.failed,
        millis(phase.max_latency_ms),
        passed.count(),
        expectations.len()
    )
}

/// Displays a string on one line with Markdown syntax escaped.
struct Plain<'a>(&'a str);

impl fmt::Display for Plain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for char in self.0.chars() {
            match char {
                '\\' | '`' | '*' | '_' | '[' | ']' | '<' | '>' | '|' | '#' | '~' | '&' | '$' => {
                    write!(f, "\\{char}")?;
                }
                // Prevent @-mentions.
                '@' => f.write_str("@\u{2060}")?,
                control if control.is_control() || is_unprintable(control) => f.write_str(" ")?,
                other => write!(f, "{other}")?,
            }
        }
        Ok(())
    }
}
