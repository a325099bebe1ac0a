//! A sweep's results: lines of JSON for programs, a table and the distinct failures for people.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use anstyle::{AnsiColor, Style};
use serde_json::json;
use squall_explore::sweep::{
    AllowedRuns, DistinctFailure, FailingShare, FindingKind, SweepEnding, SweepOutcome,
    SweepSummary, SweepVerdict, VerdictCounts, is_meant, label,
};

use super::progress::per_minute;
use crate::exit::CommandExit;
use crate::explore::command;
use crate::options::Chance;

const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default().bold();
const OPEN: Style = AnsiColor::Yellow.on_default();
const QUIET: Style = Style::new().dimmed();
const STRONG: Style = Style::new().bold();

/// The most failures that are shown to people; programs get all.
const FAILURES_MAX: usize = 30;

/// The longest bar of a histogram.
const BAR: u64 = 40;

/// The most lines of one failure's text.
const TEXT_LINES_MAX: usize = 6;

/// What a sweep has shown. A failure that nobody knew of stays one, whatever broke beside it; runs whose
/// testbed broke show nothing, which is worse than a run that ended and showed nothing.
pub(super) fn exit(summary: &SweepSummary) -> CommandExit {
    let counts = &summary.counts;
    let mut broken = SweepVerdict::ALL.iter().filter(|it| it.is_of_the_testbed());
    if summary.has_failed() {
        CommandExit::Failed
    } else if broken.any(|verdict| counts.of(*verdict) > 0) {
        CommandExit::BrokenTestbed
    } else if counts.unknown > 0 || counts.runs == 0 || summary.ended == SweepEnding::Interrupted {
        CommandExit::Unknown
    } else {
        CommandExit::Passed
    }
}

pub(super) fn line(outcome: &SweepOutcome) -> String {
    format!("{}\n", json!(outcome))
}

/// The summary as a line of JSON, with the commands that replay.
pub(super) fn summary_line(summary: &SweepSummary) -> String {
    let mut value = json!({ "summary": summary });
    if let Some(failures) = value["summary"]["failures"].as_array_mut() {
        for (value, failure) in failures.iter_mut().zip(&summary.failures) {
            value["replay"] = replay("run", failure).into();
        }
    }
    format!("{value}\n")
}

/// The command that does something with the first run that showed a failure.
fn replay(what: &str, failure: &DistinctFailure) -> String {
    let chance = Chance::new(&failure.variant, failure.first_seed, failure.explored);
    command(what, Path::new(&failure.file), &chance)
}

/// A run that did not pass, in a line or two, as it comes.
pub(super) fn not_passed(out: &mut impl Write, outcome: &SweepOutcome) -> io::Result<()> {
    let (style, verdict) = (style(outcome.verdict), outcome.verdict.as_str());
    let (scenario, seed) = (&outcome.scenario, outcome.seed);
    write!(out, "{style}{verdict}{style:#}: {scenario} seed {seed}")?;
    if let Some(finding) = outcome.findings.first() {
        write!(out, ": {}", name(finding.kind, &finding.name))?;
    }
    if outcome.findings.len() > 1 {
        write!(out, " and {} more", outcome.findings.len() - 1)?;
    }
    writeln!(out)
}

pub(super) fn summary(
    out: &mut impl Write,
    summary: &SweepSummary,
    wall: Option<Duration>,
) -> io::Result<()> {
    writeln!(out, "\n{STRONG}======= summary ========{STRONG:#}")?;
    table(out, summary)?;
    for failure in summary.failures.iter().take(FAILURES_MAX) {
        let file = label(&failure.file, failure.variant.as_deref());
        let runs = summary.scenarios.get(&file).map_or(0, |counts| counts.runs);
        write_failure(out, failure, runs)?;
    }
    let more = summary.failures.len().saturating_sub(FAILURES_MAX);
    if more > 0 {
        writeln!(out, "\n  {QUIET}and {more} more; --format json has them all{QUIET:#}")?;
    }
    known_failures(out, summary)?;
    last_line(out, summary, wall)?;
    out.flush()
}

/// What scenarios say of the failures that they know of.
fn known_failures(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    for (label, AllowedRuns { runs, allowance }) in &summary.may_fail {
        let (style, word) =
            if summary.fails_too_often(label) { (BAD, "too often") } else { (OPEN, "known") };
        let all = summary.scenarios.get(label).map_or(0, |counts| counts.runs);
        let percent = number(allowance.share * 100.0);
        writeln!(
            out,
            "\n  {style}{word}{style:#} {label}: {runs} of {all} runs failed in a way in which {percent} % may\n    {}",
            allowance.because
        )?;
    }
    Ok(())
}

/// A failure that some of so many runs showed.
fn write_failure(out: &mut impl Write, failure: &DistinctFailure, runs: u64) -> io::Result<()> {
    let style = style(failure.verdict);
    writeln!(
        out,
        "\n  {style}{}{style:#} {}: {}, {} of {runs} runs, first with seed {}",
        failure.verdict.as_str(),
        failure.scenario,
        name(failure.kind, &failure.name),
        failure.runs,
        failure.first_seed
    )?;
    // A testbed that broke may have nothing to add.
    let text = if failure.text == failure.name { "" } else { &failure.text };
    for line in text.lines().take(TEXT_LINES_MAX) {
        writeln!(out, "    {line}")?;
    }
    if text.lines().nth(TEXT_LINES_MAX).is_some() {
        writeln!(out, "    {QUIET}...{QUIET:#}")?;
    }
    writeln!(out, "    replay: {}", replay("run", failure))?;
    writeln!(out, "    shrink: {}", replay("shrink", failure))
}

/// How the figures that are asked for are spread over the runs, for people.
pub(super) fn distributions(
    out: &mut impl Write,
    summary: &SweepSummary,
    wanted: &[String],
) -> io::Result<()> {
    for (label, figures) in &summary.distributions {
        let is_wanted = |name: &str| wanted.iter().any(|wanted| is_meant(wanted, name));
        for (name, of) in figures.iter().filter(|(name, _)| is_wanted(name)) {
            let runs = of.runs;
            writeln!(out, "\n  {STRONG}{name}{STRONG:#} in {runs} runs of {label}")?;
            let [min, median, p95, p99, max] =
                [of.min, of.median, of.p95, of.p99, of.max].map(number);
            writeln!(out, "    min {min}, median {median}, p95 {p95}, p99 {p99}, max {max}")?;
            let bins = of.histogram.iter();
            let bins = bins.map(|bin| (number(bin.from), number(bin.to), bin.runs));
            let bins: Vec<(String, String, u64)> = bins.collect();
            let width = bins.iter().flat_map(|(from, to, _)| [from.len(), to.len()]).max();
            let width = width.unwrap_or(0);
            let most = bins.iter().map(|(.., runs)| *runs).max().unwrap_or(1).max(1);
            for (from, to, runs) in &bins {
                // Whoever is there at all is seen.
                let length = (runs * BAR).div_ceil(most);
                let bar = "#".repeat(usize::try_from(length).unwrap_or(0));
                writeln!(out, "    {from:>width$} .. {to:>width$}  {runs:>6}  {bar}")?;
            }
        }
    }
    for wanted in wanted {
        let names = || summary.distributions.values().flat_map(BTreeMap::keys);
        if !names().any(|name| is_meant(wanted, name)) {
            let mut known: Vec<&str> = names().map(String::as_str).collect();
            known.sort_unstable();
            known.dedup();
            let known = known.join(", ");
            writeln!(out, "\n  no run has a figure `{wanted}`; there are: {known}")?;
        }
    }
    out.flush()
}

/// Whole, or with as many decimals as it has, up to three.
fn number(value: f64) -> String {
    let text = format!("{value:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn table(out: &mut impl Write, summary: &SweepSummary) -> io::Result<()> {
    let shown = |verdict: &SweepVerdict| {
        *verdict == SweepVerdict::Passed || summary.counts.of(*verdict) > 0
    };
    let verdicts: Vec<SweepVerdict> = SweepVerdict::ALL.into_iter().filter(shown).collect();
    let widths = summary.scenarios.keys().map(|file| file.chars().count());
    let width = widths.max().unwrap_or(0).max("scenario".len());
    write!(out, "  {QUIET}{:width$}   {:>7}", "scenario", "runs")?;
    for verdict in &verdicts {
        write!(out, "   {:>7}", verdict.as_str())?;
    }
    writeln!(out, "   of all runs, with 95 % confidence{QUIET:#}")?;
    let mut row = |name: &str, counts: &VerdictCounts, share: Option<FailingShare>| {
        write!(out, "  {name:width$}   {:>7}", counts.runs)?;
        for verdict in &verdicts {
            let count = counts.of(*verdict);
            let style = match count {
                0 => Style::new(),
                _ => style(*verdict),
            };
            write!(out, "   {style}{count:>7}{style:#}")?;
        }
        match share {
            Some(share) => writeln!(out, "   {share}"),
            None => writeln!(out),
        }
    };
    for (file, counts) in &summary.scenarios {
        row(file, counts, FailingShare::of(counts.passed, counts.failed))?;
    }
    match summary.scenarios.len() {
        0 | 1 => Ok(()),
        // Scenarios have little in common.
        _ => row("all", &summary.counts, None),
    }
}

fn last_line(
    out: &mut impl Write,
    summary: &SweepSummary,
    wall: Option<Duration>,
) -> io::Result<()> {
    let (style, word) = match exit(summary) {
        CommandExit::Passed => (GOOD, "passed"),
        CommandExit::Failed => (BAD, "failed"),
        CommandExit::Unknown => (OPEN, "unknown"),
        CommandExit::BadInput | CommandExit::BrokenTestbed => (BAD, "broken testbed"),
    };
    let (runs, planned) = (summary.counts.runs, summary.planned);
    write!(out, "\n{style}{word}{style:#}: {runs} runs")?;
    if runs < planned {
        let why = match summary.ended {
            SweepEnding::Complete => "",
            SweepEnding::Time => ": the time was over",
            SweepEnding::Failure => ": stopped at the first failure",
            SweepEnding::Interrupted => ": interrupted",
        };
        write!(out, " of {planned}{why}")?;
    }
    if let Some(wall) = wall {
        let (seconds, rate) = (wall.as_secs_f64(), per_minute(runs, wall));
        write!(out, " in {seconds:.1} s, {rate:.0} seeds a minute")?;
    }
    if summary.counts.failed > 0 && !summary.has_failed() {
        write!(out, "; {} of them failed, as `may_fail` allows", summary.counts.failed)?;
    }
    writeln!(out)
}

/// What a finding is about, in words.
fn name(kind: FindingKind, name: &str) -> String {
    match kind {
        FindingKind::Invariant => format!("invariant {name}"),
        FindingKind::Expectation => format!("expectation of {name}"),
        FindingKind::Testbed => name.to_owned(),
    }
}

fn style(verdict: SweepVerdict) -> Style {
    match verdict {
        SweepVerdict::Passed => GOOD,
        SweepVerdict::Unknown => OPEN,
        _ => BAD,
    }
}

#[cfg(test)]
mod tests {
    use squall_explore::sweep::SweepTally;

    use super::*;

    fn of(counts: &[(SweepVerdict, u64)], ended: SweepEnding) -> CommandExit {
        let mut tally = SweepTally::default();
        for (verdict, count) in counts {
            for seed in 0..*count {
                tally.add(&SweepOutcome {
                    scenario: "s".to_owned(),
                    file: "s.yaml".to_owned(),
                    variant: None,
                    seed,
                    explored: false,
                    verdict: *verdict,
                    virtual_ms: None,
                    wall_ms: 0,
                    events: None,
                    trace_hash: None,
                    figures: BTreeMap::new(),
                    findings: Vec::new(),
                    may_fail: None,
                });
            }
        }
        exit(&tally.summary("0/1".to_owned(), 10, ended, 0))
    }

    #[test]
    fn the_exit_status_has_an_order() {
        use SweepVerdict::{Aborted, Failed, Hung, Memory, Passed, Unknown};
        let complete = SweepEnding::Complete;
        assert_eq!(
            of(&[(Passed, 3), (Failed, 1), (Hung, 1), (Unknown, 1)], complete),
            CommandExit::Failed
        );
        for verdict in [SweepVerdict::Broken, Hung, Aborted, Memory] {
            assert_eq!(
                of(&[(Passed, 3), (verdict, 1), (Unknown, 1)], complete),
                CommandExit::BrokenTestbed
            );
        }
        assert_eq!(of(&[(Passed, 3), (Unknown, 1)], complete), CommandExit::Unknown);
        assert_eq!(of(&[(Passed, 3)], complete), CommandExit::Passed);
        assert_eq!(of(&[(Passed, 3)], SweepEnding::Time), CommandExit::Passed);
        assert_eq!(of(&[(Passed, 3)], SweepEnding::Interrupted), CommandExit::Unknown);
        assert_eq!(of(&[(Failed, 1)], SweepEnding::Interrupted), CommandExit::Failed);
        assert_eq!(of(&[], complete), CommandExit::Unknown, "nothing was shown");
    }
}
