//! The sections of the one-screen summary: containers, requests, faults, checks and notes.
//!
//! Lists are truncated unless the report is verbose. An empty section is omitted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use squall_record::{
    ContainerInfo, HttpResult, IgnoredSetting, Implementation, Outcome, RunRecord, Signature,
    Summary, Verdict,
};

use super::{BAD, GOOD, OPEN, PLAIN, QUIET, STRONG, TextTable, VALUE, checks};
use crate::findings::FindingSeverity;
use crate::time::{clock, span};
use crate::{activity, containers, dump, findings, operation, outages, reasons, sparkline};
use squall_record::untrusted::printable;

/// Maximum number of faults in a report that is not verbose.
const ROWS_MAX: usize = 8;

/// Maximum number of faults of a failed run whose report shows the activity of their targets.
const ACTIVITY_FAULTS_MAX: usize = 3;

/// Maximum number of ranked findings.
const FINDINGS_MAX: usize = 10;

/// Maximum number of frames of a thread, and of lines of stacks, in a report that is not verbose.
const FRAMES_MAX: usize = 8;
const STACK_LINES_MAX: usize = 24;

/// Maximum number of distinct stub configurations that are described.
const STUBS_MAX: usize = 2;

/// Writes each container's implementation. Stubs come last and are highlighted, because the results
/// do not cover the code that they replace.
pub(super) fn write_containers(out: &mut impl Write, all: &[ContainerInfo]) -> io::Result<()> {
    let (stubs, others): (Vec<_>, Vec<_>) =
        all.iter().cloned().partition(|one| one.implementation == Implementation::Stub);
    let mut table = TextTable::new();
    for (names, implementation) in containers::implementation_groups(&others) {
        table.row(PLAIN, [&names, &implementation]);
    }
    let described = containers::group_by_description(&stubs, |one| one.assumed.join("; "));
    for (names, implementation) in containers::implementation_groups(&stubs) {
        table.row(OPEN, [&names, &implementation]);
    }
    if described.len() <= STUBS_MAX {
        for (names, assumed) in described.iter().filter(|(_, assumed)| !assumed.is_empty()) {
            let prefix = (described.len() > 1).then(|| format!("{}: ", names.join(", ")));
            table.row(QUIET, ["", &(prefix.unwrap_or_default() + assumed)]);
        }
    }
    write_section(out, "CONTAINERS", &table)
}

/// Writes the request counts, the latency percentiles and a sparkline of the whole run.
pub(super) fn write_requests(
    out: &mut impl Write,
    record: &RunRecord,
    width: usize,
) -> io::Result<()> {
    let (requests, phases) = (&record.requests, &record.summary.phases);
    let counted = record.counted_requests();
    let max_us = counted.clone().map(|one| one.latency_us).max();
    let (Some(first), Some(last), Some(max_us)) = (phases.first(), phases.last(), max_us) else {
        return Ok(());
    };
    let mut table = TextTable::new();
    let (all, failed) =
        (counted.clone().count(), counted.clone().filter(|one| !one.is_ok()).count());
    let failures = match failed {
        0 => "0 failed".to_owned(),
        _ => format!("{BAD}{failed} failed{BAD:#} ({})", outages::percent(failed, all)),
    };
    let indeterminate = HttpResult::Reported(Outcome::Indeterminate);
    let failures = match counted.clone().filter(|one| one.outcome == indeterminate).count() {
        0 => failures,
        count => format!("{failures}, {count} of them indeterminate"),
    };
    let (ok, noun) = (all - failed, operation::noun(requests));
    table.row(
        PLAIN,
        ["total", &format!("{VALUE}{all}{VALUE:#}   {GOOD}{ok} ok{GOOD:#}   {failures}")],
    );
    for (index, reason) in reasons::first(&record.summary).iter().enumerate() {
        table.row(PLAIN, [if index == 0 { "errors" } else { "" }, reason]);
    }

    let responses = counted.filter(|one| {
        !matches!(one.outcome, HttpResult::Failure(_)) && one.outcome != indeterminate
    });
    let mut latencies: Vec<u64> = responses.map(|one| one.latency_us).collect();
    latencies.sort_unstable();
    let percentiles =
        [("p50", 50), ("p90", 90), ("p99", 99)].into_iter().filter_map(|(name, rank)| {
            Some((name, latencies[(latencies.len() * rank).div_ceil(100).checked_sub(1)?]))
        });
    let metrics = percentiles.chain([("max", max_us)]);
    let metrics = metrics.map(|(name, us)| format!("{name} {VALUE}{}{VALUE:#}", span(us)));
    table.row(PLAIN, ["latency", &metrics.collect::<Vec<_>>().join("   ")]);

    let columns =
        (width.saturating_sub("  timeline   ".len()) as u64).clamp(1, sparkline::WIDTH_MAX);
    let (line, slice_ms) = sparkline::render(requests, first.from_ms..last.to_ms, columns);
    // A few characters do not show a trend.
    if line.chars().count() >= 10 {
        let line = line.replace('x', &format!("{BAD}x{BAD:#}"));
        table.row(PLAIN, ["timeline", &line]);
        let seconds = slice_ms / 1000;
        let legend = format!("max latency per {seconds} s (x: failed {noun}s, .: no {noun}s)");
        table.row(QUIET, ["", &legend]);
    }
    write_section(out, &format!("{noun}s").to_uppercase(), &table)
}

/// Writes the ranked findings of a run with requests and several faults. Otherwise writes the
/// impact of each fault in time order, omitting those with the fewest failed requests.
pub(super) fn write_faults(
    out: &mut impl Write,
    record: &RunRecord,
    is_verbose: bool,
) -> io::Result<()> {
    let mut all = outages::all_impacts(record);
    let count = all.len();
    if !is_verbose && count > 1 && !record.requests.is_empty() {
        return write_findings(out, &findings::ranked(record, all));
    } else if !is_verbose {
        all.sort_by_key(|one| Reverse(one.failed));
        all.truncate(ROWS_MAX);
        all.sort_by_key(|one| one.at_us);
    }
    let mut table = TextTable::new();
    for one in &all {
        let style = if one.failed > 0 || !one.is_conclusive { OPEN } else { PLAIN };
        let at = format!("{QUIET}{}{QUIET:#}", clock(one.at_us));
        table.row(PLAIN, [&at, &one.label, &format!("{style}{}{style:#}", one.description)]);
    }
    write_section(out, "FAULTS", &table)?;
    write_omitted(out, count - all.len())
}

fn write_findings(out: &mut impl Write, all: &[findings::RankedFinding]) -> io::Result<()> {
    let mut table = TextTable::new();
    let shown = all.iter().take(FINDINGS_MAX);
    let width = shown.clone().map(|one| one.severity.label().len()).max().unwrap_or(0);
    for one in shown {
        let style = match one.severity {
            FindingSeverity::Errors | FindingSeverity::Latency => OPEN,
            FindingSeverity::NoErrors | FindingSeverity::Untested => QUIET,
            _ => BAD,
        };
        let severity = format!("{style}{:width$}{style:#}", one.severity.label());
        if one.subject.chars().count() > checks::ALIGNED_NAME_MAX {
            table.line(format!("{severity}   {}: {}", one.subject, one.description));
        } else {
            table.row(PLAIN, [&severity, &one.subject, &one.description]);
        }
    }
    write_section(out, "FINDINGS, worst first", &table)?;
    write_omitted(out, all.len().saturating_sub(FINDINGS_MAX))
}

/// Writes what the targets were doing, if the run failed and has few faults.
pub(super) fn write_activity(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    if record.summary.verdict != Verdict::Failed
        || record.activities.len().max(record.fault_intervals().len()) > ACTIVITY_FAULTS_MAX
    {
        return Ok(());
    }
    let text = activity::text(&record.activity_excerpts());
    if !text.is_empty() {
        write_heading(out, "ACTIVITY of the targets")?;
    }
    out.write_all(text.as_bytes())
}

pub(super) fn write_checks(
    out: &mut impl Write,
    record: &RunRecord,
    is_verbose: bool,
) -> io::Result<()> {
    let (table, omitted) = checks::table(&record.summary, Some(record), is_verbose);
    write_section(out, "CHECKS", &table)?;
    write_omitted(out, omitted)
}

/// Writes the stacks at crashes and timeouts. A report that is not verbose has only the start of
/// those at the failure, or else of the first.
pub(super) fn write_stacks(
    out: &mut impl Write,
    record: &RunRecord,
    is_verbose: bool,
) -> io::Result<()> {
    let all = &record.stacks;
    if all.is_empty() || (record.summary.verdict == Verdict::Passed && !is_verbose) {
        return Ok(());
    }
    write_heading(out, "STACKS")?;
    if is_verbose {
        let mut lines = all.iter().flat_map(|one| dump::stack_lines(one, usize::MAX));
        return lines.try_for_each(|line| writeln!(out, "  {line}"));
    }
    let failure_us = record.failure_us(Signature::all(&record.summary).first());
    let shown = all.iter().find(|one| Some(one.at_us) == failure_us).unwrap_or(&all[0]);
    let lines = dump::stack_lines(shown, FRAMES_MAX);
    lines.iter().take(STACK_LINES_MAX).try_for_each(|line| writeln!(out, "  {line}"))?;
    if all.len() > 1 || lines.len() > STACK_LINES_MAX {
        writeln!(out, "  {QUIET}`--verbose` lists all stacks{QUIET:#}")?;
    }
    Ok(())
}

/// Writes the run's notes and ignored settings.
pub(super) fn write_notes(
    out: &mut impl Write,
    summary: &Summary,
    is_verbose: bool,
) -> io::Result<()> {
    let notes = summary.notes.iter().chain(summary.verbose_notes.iter().filter(|_| is_verbose));
    // The verdict line shows the first unsupported behaviour.
    let notes: Vec<&String> = summary.unsupported.iter().skip(1).chain(notes).collect();
    if notes.is_empty() && summary.ignored.is_empty() {
        return Ok(());
    }
    write_heading(out, "NOTES")?;
    for line in notes.iter().flat_map(|note| note.lines()) {
        writeln!(out, "  {OPEN}{}{OPEN:#}", printable(line))?;
    }
    let names = summary.ignored.iter().map(IgnoredSetting::key);
    let names = Vec::from_iter(names.collect::<BTreeSet<_>>());
    match names.len() {
        0 => Ok(()),
        _ if is_verbose => write_ignored(out, &summary.ignored),
        1 => writeln!(out, "  1 setting is not simulated: {}", names[0]),
        count => writeln!(out, "  {count} settings are not simulated: {}", names.join(", ")),
    }
}

/// Writes the ignored settings, one line per file: `logging (3, 12), ulimits (7)`. A setting with
/// an explanation gets its own line with all its locations: `readOnly: explanation (a.yaml:3, 12)`.
fn write_ignored(out: &mut impl Write, all: &[IgnoredSetting]) -> io::Result<()> {
    let mut files: BTreeMap<&str, BTreeMap<&str, Vec<String>>> = BTreeMap::new();
    let mut notes = files.clone();
    for one in all {
        let lines = if one.what.contains(": ") {
            notes.entry(&one.what).or_default().entry(&one.file)
        } else {
            files.entry(&one.file).or_default().entry(&one.what)
        };
        lines.or_default().extend((one.line > 0).then(|| one.line.to_string()));
    }
    writeln!(
        out,
        "  {QUIET}ignored settings (with line numbers); the real system may behave differently:"
    )?;
    for (file, settings) in files {
        let settings = settings.into_iter();
        let settings = settings.map(|(what, lines)| match lines.join(", ") {
            lines if lines.is_empty() => what.to_owned(),
            lines => format!("{what} ({lines})"),
        });
        let settings: Vec<String> = settings.collect();
        writeln!(out, "    {file}: {}", settings.join(", "))?;
    }
    for (setting, files) in notes {
        let locations = files.into_iter();
        let locations = locations.map(|(file, lines)| match lines.join(", ") {
            lines if lines.is_empty() => file.to_owned(),
            lines => format!("{file}:{lines}"),
        });
        let locations: Vec<String> = locations.collect();
        writeln!(out, "    {setting} ({})", locations.join("; "))?;
    }
    write!(out, "{QUIET:#}")
}

fn write_section(out: &mut impl Write, heading: &str, table: &TextTable) -> io::Result<()> {
    if !table.is_empty() {
        write_heading(out, heading)?;
    }
    table.write(out)
}

fn write_heading(out: &mut impl Write, heading: &str) -> io::Result<()> {
    writeln!(out, "\n{STRONG}{heading}{STRONG:#}")
}

fn write_omitted(out: &mut impl Write, count: usize) -> io::Result<()> {
    match count {
        0 => Ok(()),
        _ => writeln!(out, "  {QUIET}and {count} more; `--verbose` lists all{QUIET:#}"),
    }
}
