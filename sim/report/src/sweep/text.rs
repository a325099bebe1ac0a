//! Prints a sweep's results as a table and a list of distinct failures.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use anstyle::Style;
use squall_record::sweep::{
    AllowedRuns, DistinctFailure, FailureRateInterval, FindingKind, SweepEnding, SweepOutcome,
    SweepSummary, SweepVerdict, VerdictCounts, metric_matches,
};

use super::{SweepReport, per_minute, properties, run_count};
use crate::coverage::Coverage;
use crate::replay::warning;
use crate::text::{BAD, GOOD, OPEN, PLAIN, QUIET, STRONG, TextTable};
use squall_record::describe_invariant;
use squall_record::untrusted::{one_line, printable};

/// Maximum number of failures in text output. JSON output includes all of them.
const FAILURES_MAX: usize = 30;

/// Maximum width of a histogram bar, in characters.
const BAR: u64 = 40;

/// Maximum number of lines printed per failure message.
const TEXT_LINES_MAX: usize = 6;

/// Prints one line for a run that did not pass.
pub fn write_outcome(out: &mut impl Write, outcome: &SweepOutcome) -> io::Result<()> {
    let style = style(outcome.verdict);
    let verdict = outcome.verdict.as_str();
    let scenario = &outcome.scenario;
    let seed = outcome.seed;
    write!(out, "{style}{verdict}{style:#}: {scenario} seed {seed}")?;
    if let Some(finding) = outcome.findings.first() {
        write!(out, ": {}", name(finding.kind, &finding.name))?;
    }
    if outcome.findings.len() > 1 {
        write!(out, " and {} more", outcome.findings.len() - 1)?;
    }
    writeln!(out)
}

pub(super) fn write(out: &mut impl Write, report: SweepReport<'_>) -> io::Result<()> {
    let summary = report.summary;
    // The table of calls replaces these.
    if summary.calls.is_none() {
        writeln!(out, "\n{STRONG}======= summary ========{STRONG:#}")?;
        table(out, summary)?;
        if let Some(failovers) = summary.scope.failovers {
            writeln!(out, "\n  exercised: {failovers}")?;
        }
        properties::write_tables(out, report)?;
    }
    for failure in summary.failures.iter().take(FAILURES_MAX) {
        write_failure(out, report, failure)?;
    }
    let more = summary.failures.len().saturating_sub(FAILURES_MAX);
    if more > 0 {
        writeln!(out, "\n  {QUIET}and {more} more; --format json has them all{QUIET:#}")?;
    }
    allowed_failures(out, summary)?;
    properties::write_never_satisfied(out, summary)?;
    for (label, _) in summary.scenarios.iter().filter(|(_, counts)| counts.has_only_no_effect()) {
        writeln!(out, "\n  {OPEN}no effect{OPEN:#} {label}: no run tested fault tolerance")?;
    }
    super::replay::write(out, report)?;
    out.flush()
}

/// Prints each scenario's `allow_failure` rate and reason.
fn allowed_failures(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    for (label, AllowedRuns { runs, allowance }) in &summary.allow_failure {
        let (style, word) =
            if summary.fails_too_often(label) { (BAD, "too often") } else { (OPEN, "known") };
        let all = run_count(summary.runs_of(label));
        let percent = number(allowance.rate * 100.0);
        writeln!(
            out,
            "\n  {style}{word}{style:#} {label}: {runs} of {all} failed; up to {percent} % are allowed to\n    {}",
            allowance.reason
        )?;
    }
    Ok(())
}

fn write_failure(
    out: &mut impl Write,
    report: SweepReport<'_>,
    failure: &DistinctFailure,
) -> io::Result<()> {
    let style = style(failure.verdict);
    let runs = run_count(report.summary.runs_of(&failure.label()));
    let during = match failure.runs_during_fault {
        0 => String::new(),
        _ if failure.is_during_fault() => " (only during faults)".to_owned(),
        count => format!(" ({count} during a fault)"),
    };
    writeln!(
        out,
        "\n  {style}{}{style:#} {}: {}, {} of {runs}{during}, first with seed {}",
        failure.verdict.as_str(),
        failure.scenario,
        name(failure.kind, &failure.name),
        failure.runs,
        failure.first_seed
    )?;

    // A simulator error's message may only repeat its name.
    let text = if failure.text == failure.name { "" } else { &failure.text };
    let text = printable(text);
    for line in text.lines().take(TEXT_LINES_MAX) {
        writeln!(out, "    {line}")?;
    }
    if text.lines().nth(TEXT_LINES_MAX).is_some() {
        writeln!(out, "    {QUIET}...{QUIET:#}")?;
    }

    if let Some(warning) = warning(&failure.nondeterminism) {
        writeln!(out, "    {OPEN}warning{OPEN:#}: {warning}")?;
    }
    writeln!(out, "    replay: {}", report.failure_command(failure))?;
    // The trial of a saved finding does not list the other failures of its run.
    let is_saved = report.summary.is_saved(failure);
    let selected = failure.signature.as_ref().filter(|_| failure.needs_selection || is_saved);
    let selected = selected.map(ToString::to_string);
    writeln!(out, "    shrink: {}", report.first_run(failure).shrink_command(selected.as_deref()))
}

/// Prints percentiles and a histogram for each requested metric.
pub(super) fn distributions(
    out: &mut impl Write,
    summary: &SweepSummary,
    wanted: &[String],
) -> io::Result<()> {
    for (label, metrics) in &summary.distributions {
        let is_wanted = |name: &str| wanted.iter().any(|wanted| metric_matches(wanted, name));
        for (name, distribution) in metrics.iter().filter(|(name, _)| is_wanted(name)) {
            let runs = run_count(distribution.runs);
            writeln!(out, "\n  {STRONG}{name}{STRONG:#} in {runs} of {label}")?;
            let [min, median, p95, p99, max] = [
                distribution.min,
                distribution.median,
                distribution.p95,
                distribution.p99,
                distribution.max,
            ]
            .map(number);
            writeln!(out, "    min {min}, median {median}, p95 {p95}, p99 {p99}, max {max}")?;

            let bins = distribution.histogram.iter();
            let bins = bins.map(|bin| (number(bin.from), number(bin.to), bin.runs));
            let bins: Vec<(String, String, u64)> = bins.collect();
            let width = bins.iter().flat_map(|(from, to, _)| [from.len(), to.len()]).max();
            let width = width.unwrap_or(0);
            let runs_max = bins.iter().map(|(.., runs)| *runs).max().unwrap_or(1).max(1);
            for (from, to, runs) in &bins {
                // Round up, so that every non-empty bin is visible.
                let length = (runs * BAR).div_ceil(runs_max);
                let bar = "#".repeat(usize::try_from(length).unwrap_or(0));
                writeln!(out, "    {from:>width$} .. {to:>width$}  {runs:>6}  {bar}")?;
            }
        }
    }

    for wanted in wanted {
        let names = || summary.distributions.values().flat_map(BTreeMap::keys);
        if !names().any(|name| metric_matches(wanted, name)) {
            let mut available: Vec<&str> = names().map(String::as_str).collect();
            available.sort_unstable();
            available.dedup();
            let available = available.join(", ");
            writeln!(out, "\n  no run has a metric `{wanted}`; there are: {available}")?;
        }
    }
    out.flush()
}

/// Formats a number with up to three decimals and no trailing zeros.
fn number(value: f64) -> String {
    let text = format!("{value:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn table(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    let shown = |verdict: &SweepVerdict| {
        *verdict == SweepVerdict::Passed || summary.counts.get(*verdict) > 0
    };
    let verdicts: Vec<SweepVerdict> = SweepVerdict::ALL.into_iter().filter(shown).collect();
    let mut table = TextTable::new();
    let mut head = vec!["scenario".to_owned(), format!("{:>7}", "runs")];
    head.extend(verdicts.iter().map(|verdict| format!("{:>7}", verdict.as_str())));
    head.push("failure rate (95 % confidence)".to_owned());
    table.add(QUIET, head);
    let mut row = |name: &str, counts: &VerdictCounts, share: Option<FailureRateInterval>| {
        let mut cells = vec![name.to_owned(), format!("{:>7}", counts.runs)];
        for verdict in &verdicts {
            let count = counts.get(*verdict);
            let style = if count == 0 { PLAIN } else { style(*verdict) };
            let column = verdict.as_str().len().max(7);
            cells.push(format!("{style}{count:>column$}{style:#}"));
        }
        cells.extend(share.map(|share| share.to_string()));
        table.add(PLAIN, cells);
    };
    for (file, counts) in &summary.scenarios {
        row(file, counts, FailureRateInterval::from_counts(counts.passed, counts.failed));
    }
    // A confidence interval across different scenarios would be meaningless.
    if summary.scenarios.len() > 1 {
        row("all", &summary.counts, None);
    }
    table.write(out)
}

pub(super) fn last_line(
    out: &mut impl Write,
    summary: &SweepSummary,
    wall: Option<Duration>,
) -> io::Result<()> {
    let style = style(summary.verdict());
    let word = super::verdict_word(summary);
    let runs = summary.counts.runs;
    let planned = summary.planned;
    writeln!(out)?;
    crate::text::write_coverage(out, Coverage::of_sweep(summary).lines())?;
    write!(out, "{style}{word}{style:#}: {}", run_count(runs))?;

    if runs < planned {
        let why = match summary.ended {
            SweepEnding::Complete => "",
            SweepEnding::Time => ": time limit reached",
            SweepEnding::Failure => ": stopped at the first failure",
            SweepEnding::Interrupted => ": interrupted",
        };
        write!(out, " of {planned}{why}")?;
    }
    if let Some(wall) = wall {
        let seconds = wall.as_secs_f64();
        let rate = per_minute(runs, wall);
        write!(out, " in {seconds:.1} s, {rate:.0} seeds a minute")?;
    }

    match summary.coverage_gap() {
        Some(reason) => write!(out, "; {reason}")?,
        None if summary.counts.no_effect > 0 => {
            write!(out, "; faults had no effect in {} of them", summary.counts.no_effect)?;
        }
        None => {}
    }
    if summary.has_no_scheduled_faults {
        write!(out, "; no faults were scheduled, see `--explore`")?;
    }

    let diverged = summary.replays.diverged.len();
    let replayed = summary.replays.runs;
    if diverged > 0 {
        write!(out, "; {BAD}{diverged} of {replayed} repeated runs were not reproduced{BAD:#}")?;
    }
    if summary.counts.failed > 0 && !summary.has_failed() {
        write!(out, "; {} of them failed, as `allow_failure` allows", summary.counts.failed)?;
    }
    writeln!(out, "{}", summary.verdict_suffix())
}

/// Returns the display name of a finding.
fn name(kind: FindingKind, name: &str) -> String {
    match kind {
        FindingKind::Invariant if describe_invariant(name) != name => {
            format!("check \"{}\"", describe_invariant(name))
        }
        FindingKind::Invariant | FindingKind::Expectation => format!("check {name}"),
        FindingKind::Property => format!("check \"{}\"", one_line(name, properties::TEXT_MAX)),
        FindingKind::Unsupported | FindingKind::Simulator => name.to_owned(),
    }
}

pub(super) fn style(verdict: SweepVerdict) -> Style {
    match verdict {
        SweepVerdict::Passed => GOOD,
        SweepVerdict::NoEffect | SweepVerdict::Inconclusive => OPEN,
        _ => BAD,
    }
}
