//! The default report: the result of each check or experiment, the explanation of the first failure,
//! the limitations of the run, and the verdict.
//!
//! Each part has its own method, so that a command can print results before it traces their causes.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

use squall_record::sweep::{FindingStatus, TrackedFinding};
use squall_record::untrusted::{list_names, one_line, printable};
use squall_record::{
    Access, Experiment, ExperimentSet, PlatformKind, Replay, RunRecord, Signature, Summary, Verdict,
};

use super::{
    BAD, OPEN, PLAIN, STRONG, TextReport, TextTable, mark, title, verdict_style, write_coverage,
};
use crate::coverage::Coverage;
use crate::explanation::{Explanation, LINE_CHARS, Size};
use crate::{checks, dump, experiments, headline, phases, replay};

/// Names up to this length are aligned.
const NAME_WIDTH_MAX: usize = 44;

/// The width that the line of an experiment should not exceed, and the part of it that the label and
/// the spaces around the name take.
const EXPERIMENT_COLUMNS: usize = 120;
const EXPERIMENT_MARGIN: usize = 11;

/// Maximum number of lines of notes, unless they are the only evidence of a run that did not pass.
const NOTE_LINES_MAX: usize = 2;
const EVIDENCE_LINES_MAX: usize = 12;

const FRAMES_MAX: usize = 8;
const NAMES_MAX: usize = 5;

impl<W: Write> TextReport<W> {
    /// Writes the title, and the result of each experiment, or else the outcome of each phase and check.
    pub fn results(&mut self, record: &RunRecord) -> io::Result<()> {
        let summary = &record.summary;
        let title = printable(&title(&summary.scenario, summary.platform));
        writeln!(self.out, "{STRONG}{title}{STRONG:#}, seed {}", summary.seed)?;
        // `experiments_head`, which writes the description, is not called on a real platform.
        if summary.platform != PlatformKind::Simulation && !summary.experiments.is_empty() {
            let mut lines = first_paragraph(record.origin.description.as_deref());
            lines.try_for_each(|line| self.out.write_paragraph(&line))?;
        }

        let mut outcomes = TextTable::new();
        for (name, outcome) in phases::outcomes(record) {
            outcomes.row(PLAIN, [&printable(name), &printable(&outcome)]);
        }
        if !outcomes.is_empty() {
            writeln!(self.out)?;
            outcomes.write(&mut self.out)?;
        }

        if !summary.experiments.is_empty() || checks::all_checks(summary).next().is_some() {
            writeln!(self.out)?;
        }
        let names = Vec::from_iter(record.experiments().iter().map(|it| it.name.clone()));
        record.experiments().iter().try_for_each(|it| self.experiment(it, &names, false))?;
        let is_explained = summary.verdict == Verdict::Passed
            || summary.experiments.iter().any(|it| it.verdict != Verdict::Passed);
        if names.is_empty() || !is_explained { self.checks(summary) } else { Ok(()) }
    }

    /// Writes what follows [`Self::results`]. `why` is the command that explains the failure further.
    pub fn conclusion(&mut self, record: &RunRecord, why: Option<&str>) -> io::Result<()> {
        let summary = &record.summary;
        if summary.verdict != Verdict::Passed {
            self.explanation(record)?;
            replay::command(record).map_or(Ok(()), |it| self.note("replay", &it))?;
            why.map_or(Ok(()), |it| self.note("why", it))?;
        }
        let all = Vec::from_iter(checks::all_checks(summary));
        let count = match summary.verdict {
            Verdict::Failed => all.iter().filter(|it| it.passed == Some(false)).count(),
            _ => 0,
        };
        let detail = match count {
            0 => String::new(),
            count => format!(", {count} of {}", plural(all.len(), "check")),
        };
        self.verdict(record, &[], &format!("{}{detail}", printable(&summary.scenario)))
    }

    /// Writes the first lines of a run of experiments: the system, and the first paragraph of the description.
    pub fn experiments_head(
        &mut self,
        name: &str,
        containers: usize,
        description: Option<&str>,
    ) -> io::Result<()> {
        let mut lines = first_paragraph(description);
        let name = printable(name);
        let first = lines.next().unwrap_or_default();
        let head =
            format!("{STRONG}{name}{STRONG:#}: {}. {first}", plural(containers, "container"));
        self.out.write_paragraph(head.trim_end())?;
        lines.try_for_each(|line| self.out.write_paragraph(&format!("{OPEN}{line}{OPEN:#}")))?;
        writeln!(self.out)?;
        self.out.flush()
    }

    /// Writes the result of one of the experiments with these `names`.
    pub fn experiment(
        &mut self,
        experiment: &Experiment,
        names: &[String],
        is_repeated: bool,
    ) -> io::Result<()> {
        let widths = names.iter().map(|name| name.chars().count());
        let width = widths.filter(|width| *width <= NAME_WIDTH_MAX).max().unwrap_or(0);
        let (label, passed) = experiments::label(experiment);
        let style = mark(passed).0;
        let name = one_line(&experiment.name, usize::MAX);

        let available = EXPERIMENT_COLUMNS - EXPERIMENT_MARGIN;
        let chars_max = available.saturating_sub(width.max(name.chars().count()));
        let suffix = if is_repeated { " (as above)" } else { "" };
        let detail = experiments::short_detail(experiment, chars_max) + suffix;
        // The alignment is given up if that makes the line fit.
        let rest = available.saturating_sub(detail.chars().count());
        let width = if name.chars().count() <= rest { width.min(rest) } else { width };
        // After a long name, the detail would be wrapped into a narrow column.
        let has_room = name.chars().count() <= rest.max(NAME_WIDTH_MAX);
        let separator = if has_room { "   " } else { "\n          " };
        let line = format!("  {style}{label:5}{style:#} {name:width$}{separator}{detail}");
        writeln!(self.out, "{}", line.trim_end())?;
        self.out.flush()
    }

    /// Writes what follows the results of a `set` of experiments, of which `shown` is one run. `findings`
    /// has the runs and the commands of the first rows of [`ExperimentSet::findings`]. `is_interrupted` is true
    /// after a signal, a time limit or an error.
    pub fn experiments_conclusion(
        &mut self,
        set: &ExperimentSet,
        shown: &RunRecord,
        findings: &[(RunRecord, Replay)],
        elapsed: Duration,
        is_interrupted: bool,
    ) -> io::Result<()> {
        let mut previous = None;
        for ((record, replay), row) in findings.iter().zip(&set.findings) {
            // Experiments that begin with the same steps can fail in the same way.
            let explanation = Explanation::first(record, Size::brief(&record.summary));
            let text = explanation.map(|it| (it.lines(), it.title));
            if text.is_none() || text != previous {
                self.explanation(record)?;
            } else {
                let name = record.summary.experiments.last().map_or("", |it| &it.name);
                writeln!(self.out, "\n{}: the same failure", one_line(name, usize::MAX))?;
            }
            previous = text;

            self.finding(record, replay, row)?;
        }
        if set.verdict == Verdict::Inconclusive {
            self.other_evidence(shown)?;
        }

        let others = set.findings.iter().skip(findings.len());
        let mut lines = Vec::from_iter(others.filter_map(|row| {
            let status = match row.status {
                // If it has occurred, the notes of the verdict list it.
                FindingStatus::Known if row.now.failed > 0 || !set.not_run.is_empty() => {
                    return None;
                }
                FindingStatus::Known => "is accepted, and did not occur",
                _ => row.reason.as_deref().unwrap_or("ongoing"),
            };
            Some(format!("{}: {status}", row.file.as_deref().unwrap_or_default()))
        }));
        let ran = set.experiments.len();
        let left = set.not_run.len();
        if left > 0 {
            let has_stopped_at_finding = !findings.is_empty() && !is_interrupted;
            let help = if has_stopped_at_finding { "; `--keep-going` runs them all" } else { "" };
            lines.push(format!("{} did not run{help}", plural(left, "experiment")));
        }

        let count = match findings.len() {
            0 => String::new(),
            count => format!("{} in ", plural(count, "finding")),
        };
        let part = if left > 0 { format!("{ran} of ") } else { String::new() };
        let all = plural(ran + left, "experiment");
        self.verdict(shown, &lines, &format!("{count}{part}{all}, {} s", elapsed.as_secs()))
    }

    fn finding(
        &mut self,
        record: &RunRecord,
        replay: &Replay,
        row: &TrackedFinding,
    ) -> io::Result<()> {
        let summary = &record.summary;
        // The line of the experiment has no count, because its series has other writes than this run.
        let check = Signature::all(summary).first().and_then(|it| it.invariant(summary));
        if let Some(check) = check.filter(|it| !it.anomalies.is_empty()) {
            writeln!(self.out, "  in this run, {}", printable(&check.statement()))?;
        }
        if summary.experiments.len() > 1 {
            self.dimmed_line("it was not reproduced with a single experiment")?;
        }

        self.note("replay", &replay.command("run"))?;
        match (&row.file, row.status) {
            (Some(file), FindingStatus::New) => self.note(
                "new",
                &format!("to tolerate it, add `accepted: REASON` to {}", printable(file)),
            ),
            (Some(file), _) => self.note("ongoing", &printable(file)),
            (None, _) => self.note("not saved", row.reason.as_deref().unwrap_or_default()),
        }
    }

    /// Writes the explanation of the first failure, with the notes and the help of the run.
    pub fn explanation(&mut self, record: &RunRecord) -> io::Result<()> {
        let summary = &record.summary;
        let Some(explanation) = Explanation::first(record, Size::brief(summary)) else {
            self.other_evidence(record)?;
            let help = summary.invariants.iter().find_map(|it| it.help.as_ref());
            return help.map_or(Ok(()), |it| self.note("help", &printable(it)));
        };

        writeln!(self.out, "\n{BAD}{}{BAD:#}", explanation.title)?;
        explanation.lines().iter().try_for_each(|line| writeln!(self.out, "  {line}"))?;

        // Without a fault, the notes describe the failed startup or request.
        let has_faults = explanation.changes.is_some_and(|it| !it.faults().is_empty());
        self.note_lines(summary, if has_faults { 1 } else { EVIDENCE_LINES_MAX })?;
        explanation.help.map_or(Ok(()), |it| self.note("help", &printable(it)))
    }

    /// Writes the notes and the first stacks of a run that has no explanation.
    fn other_evidence(&mut self, record: &RunRecord) -> io::Result<()> {
        let summary = &record.summary;
        if !summary.unsupported.is_empty() || !summary.notes.is_empty() || !record.stacks.is_empty()
        {
            writeln!(self.out)?;
        }
        self.note_lines(summary, EVIDENCE_LINES_MAX)?;
        let stack =
            record.stacks.first().map(|it| dump::stack_lines(it, FRAMES_MAX)).unwrap_or_default();
        stack
            .iter()
            .take(2 * EVIDENCE_LINES_MAX)
            .try_for_each(|line| writeln!(self.out, "  {line}"))
    }

    fn note_lines(&mut self, summary: &Summary, lines_max: usize) -> io::Result<()> {
        let lines = Vec::from_iter(
            summary.unsupported.iter().chain(&summary.notes).flat_map(|it| it.lines()),
        );
        for (index, line) in lines.iter().take(lines_max).enumerate() {
            let more = if index + 1 == lines_max && lines.len() > lines_max {
                " (more with `--verbose`)"
            } else {
                ""
            };
            writeln!(self.out, "  {OPEN}{}{more}{OPEN:#}", printable(line))?;
        }
        Ok(())
    }

    /// Writes the limitations of the run and `lines`, and then the verdict with the substitutes.
    fn verdict(&mut self, record: &RunRecord, lines: &[String], detail: &str) -> io::Result<()> {
        let summary = &record.summary;
        writeln!(self.out)?;
        self.nondeterminism(record.nondeterminism())?;
        write_coverage(&mut self.out, Coverage::of_run(record).brief())?;
        if record.verdict() == Verdict::Passed {
            self.note_lines(summary, NOTE_LINES_MAX)?;
        }
        // A computation takes no virtual time, which matters to the checks of a phase, or if it never ends.
        let is_timed = summary.phases.iter().any(|phase| !phase.expectations.is_empty());
        let computations = summary.computation_notes.iter();
        let computations = computations.filter(|_| is_timed || !summary.unsupported.is_empty());
        let notes = computations.cloned().chain(untested(record));
        // After a failure the notes are truncated, because the explanation quotes the relevant exits.
        let chars_max = if record.verdict() == Verdict::Failed { LINE_CHARS } else { usize::MAX };
        let first = record.verdict_notes().into_iter().map(|line| one_line(&line, chars_max));
        for line in first.chain(notes).chain(lines.iter().cloned()) {
            writeln!(self.out, "  {OPEN}{}{OPEN:#}", printable(&line))?;
        }
        let style = verdict_style(record.verdict());
        let verdict = record.verdict().as_str();
        let substitutes = headline::replaced_containers(record);
        writeln!(self.out, "{style}{verdict}{style:#}: {detail}{substitutes}")?;
        self.out.flush()
    }
}

/// Describes what a run that did not fail has left untested.
fn untested(record: &RunRecord) -> Option<String> {
    let summary = &record.summary;
    let scope = record.scope();
    let list = |what: &str, names: &BTreeSet<String>| {
        (!names.is_empty())
            .then(|| format!("{what} {}", list_names(names.iter().cloned(), NAMES_MAX)))
    };
    let faults = match checks::describe_untested(summary) {
        // Each experiment has its own line.
        _ if !summary.experiments.is_empty() => None,
        faults if faults.is_empty() => {
            summary.faults_had_no_effect.then(|| "no fault had an effect".to_owned())
        }
        faults => Some(format!("faults without effect: {faults}")),
    };
    let parts = [
        (scope.access == Some(Access::ReadsOnly)).then(|| "no write was sent".to_owned()),
        list("no traffic reached", &scope.no_traffic),
        faults,
        list("not simulated:", &scope.unsimulated),
    ];
    let text = Vec::from_iter(parts.into_iter().flatten()).join("; ");
    (!text.is_empty() && record.verdict() != Verdict::Failed).then(|| format!("limits: {text}"))
}

fn plural(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn first_paragraph(description: Option<&str>) -> impl Iterator<Item = String> {
    description.unwrap_or_default().lines().take_while(|line| !line.is_empty()).map(printable)
}
