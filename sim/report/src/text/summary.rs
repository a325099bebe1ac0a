//! The sections of the one-screen summary: containers, requests, faults, checks and notes.
//!
//! Lists are truncated unless the report is verbose. An empty section is omitted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use squall_record::{
    ContainerInfo, HttpResult, IgnoredSetting, Implementation, RunRecord, Summary,
};

use super::{BAD, GOOD, OPEN, PLAIN, QUIET, STRONG, TextTable, VALUE, mark};
use crate::time::{clock, span};
use crate::{containers, outages, sparkline};

/// Maximum number of faults, and of checks, in a report that is not verbose.
const ROWS_MAX: usize = 8;

/// Maximum number of distinct stub configurations that are described.
const STUBS_MAX: usize = 2;

/// Prefix of the note about thread preemptions, which appears in every run of a multi-threaded
/// guest program.
const PREEMPTION_NOTE: &str = "threads were preempted ";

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
    let max_us = requests.iter().map(|one| one.latency_us).max();
    let (Some(first), Some(last), Some(max_us)) = (phases.first(), phases.last(), max_us) else {
        return Ok(());
    };
    let mut table = TextTable::new();
    let (all, failed) = (requests.len(), requests.iter().filter(|one| !one.is_ok()).count());
    let failures = match failed {
        0 => "0 failed".to_owned(),
        _ => format!("{BAD}{failed} failed{BAD:#} ({})", outages::percent(failed, all)),
    };
    let ok = all - failed;
    table.row(
        PLAIN,
        ["total", &format!("{VALUE}{all}{VALUE:#}   {GOOD}{ok} ok{GOOD:#}   {failures}")],
    );

    let responses = requests.iter().filter(|one| matches!(one.outcome, HttpResult::Status(_)));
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
        let legend = format!("max latency per {seconds} s (x: failed requests, .: no requests)");
        table.row(QUIET, ["", &legend]);
    }
    write_section(out, "REQUESTS", &table)
}

/// Writes the impact of each fault in time order. If there are too many, keeps those with the most
/// failed requests.
pub(super) fn write_faults(
    out: &mut impl Write,
    record: &RunRecord,
    is_verbose: bool,
) -> io::Result<()> {
    let mut all = outages::all_impacts(record);
    let count = all.len();
    if !is_verbose {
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

/// Writes the failed checks, then the inconclusive ones, then those that passed.
pub(super) fn write_checks(
    out: &mut impl Write,
    summary: &Summary,
    is_verbose: bool,
) -> io::Result<()> {
    let invariants = summary.invariants.iter();
    let mut rows: Vec<_> =
        invariants.map(|one| (one.passed, one.name.clone(), one.detail.clone())).collect();
    let (mut met, mut expected) = (0, 0);
    for phase in &summary.phases {
        for one in &phase.expectations {
            expected += 1;
            if one.passed == Some(true) {
                met += 1;
            } else {
                let name = format!("{} in \"{}\"", one.what, phase.name);
                rows.push((one.passed, name, format!("expected {}: {}", one.expected, one.actual)));
            }
        }
    }
    rows.sort_by_key(|(passed, ..)| (*passed != Some(false), passed.is_some()));
    let mut omitted = 0;
    if !is_verbose {
        let not_passed = rows.partition_point(|(passed, ..)| *passed != Some(true));
        if rows.len() > ROWS_MAX {
            let passed: Vec<String> = rows.drain(not_passed..).map(|(_, name, _)| name).collect();
            omitted = not_passed.saturating_sub(ROWS_MAX);
            rows.truncate(ROWS_MAX);
            if !passed.is_empty() {
                rows.push((Some(true), "invariants".to_owned(), passed.join(", ")));
            }
        }
        if met > 0 {
            rows.push((Some(true), "expectations".to_owned(), format!("{met} of {expected} met")));
        }
    }
    let mut table = TextTable::new();
    for (passed, name, detail) in &rows {
        let (style, mark) = mark(*passed);
        let detail_style = if *passed == Some(true) { QUIET } else { PLAIN };
        let detail = format!("{detail_style}{detail}{detail_style:#}");
        table.row(PLAIN, [&format!("{style}{mark}{style:#}"), name, &detail]);
    }
    write_section(out, "CHECKS", &table)?;
    write_omitted(out, omitted)
}

/// Writes the run's notes and ignored settings.
pub(super) fn write_notes(
    out: &mut impl Write,
    summary: &Summary,
    is_verbose: bool,
) -> io::Result<()> {
    let notes =
        summary.notes.iter().filter(|note| is_verbose || !note.starts_with(PREEMPTION_NOTE));
    let notes: Vec<&String> = notes.collect();
    if notes.is_empty() && summary.ignored.is_empty() {
        return Ok(());
    }
    write_heading(out, "NOTES")?;
    for note in notes {
        writeln!(out, "  {OPEN}{note}{OPEN:#}")?;
    }
    let names = summary.ignored.iter().filter_map(|one| one.what.split(": ").next());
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
        lines.or_default().push(one.line.to_string());
    }
    writeln!(
        out,
        "  {QUIET}ignored settings (with line numbers); the real system may behave differently:"
    )?;
    for (file, settings) in files {
        let settings = settings.into_iter();
        let settings = settings.map(|(what, lines)| format!("{what} ({})", lines.join(", ")));
        let settings: Vec<String> = settings.collect();
        writeln!(out, "    {file}: {}", settings.join(", "))?;
    }
    for (report_note, files) in notes {
        let places = files.into_iter();
        let places = places.map(|(file, lines)| format!("{file}:{}", lines.join(", ")));
        let places: Vec<String> = places.collect();
        writeln!(out, "    {report_note} ({})", places.join("; "))?;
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
