//! The terminal report: a brief one by default, or one with every phase, container and fault.

mod brief;
mod checks;
mod phase;
mod summary;
mod table;
mod wrap;

use std::collections::BTreeMap;
use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use squall_record::{
    ContainerInfo, Log, Name, PhaseView, PlatformKind, RunRecord, Summary, Verdict,
};

use crate::coverage::{Coverage, NOT_CHECKED};
use crate::time::{column, span};
use crate::{containers, headline, operation};
use squall_record::untrusted::printable;
pub use table::TextTable;
use wrap::WrappingWriter;
pub use wrap::wrap;

pub(crate) const PLAIN: Style = Style::new();
pub(crate) const GOOD: Style = AnsiColor::Green.on_default();
pub(crate) const BAD: Style = AnsiColor::Red.on_default().bold();
pub(crate) const OPEN: Style = AnsiColor::Yellow.on_default();
pub(crate) const QUIET: Style = Style::new().dimmed();
pub(crate) const STRONG: Style = Style::new().bold();
const VALUE: Style = AnsiColor::Cyan.on_default();

/// How much of a run the text report shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verbosity {
    /// Only the verdict line.
    Quiet,
    /// The result of each check or experiment, the explanation of each failure, and the verdict.
    Normal,
    /// Each container, phase, fault and check, and all assumptions, notes and ignored settings.
    Verbose,
}

/// Writes a run's report as text. Each method stops at the first write error.
pub struct TextReport<W> {
    out: WrappingWriter<W>,
    verbosity: Verbosity,
    has_legend: bool,
}

impl<W: Write> TextReport<W> {
    /// Creates a verbose report that does not wrap lines.
    pub fn new(out: W) -> Self {
        Self::with_layout(out, Verbosity::Verbose, usize::MAX)
    }

    /// Creates a report that wraps lines at `width` columns. Commands and the single line of a
    /// quiet report are never wrapped.
    pub fn with_layout(out: W, verbosity: Verbosity, width: usize) -> Self {
        Self { out: WrappingWriter::new(out, width), verbosity, has_legend: false }
    }

    /// Writes the complete report of a finished run.
    pub fn record(&mut self, record: &RunRecord) -> io::Result<()> {
        let summary = &record.summary;
        let origin = &record.origin;
        if self.verbosity == Verbosity::Quiet {
            self.out.write_unwrapped(&verdict_line(record))?;
            return self.out.flush();
        } else if self.verbosity == Verbosity::Normal {
            self.results(record)?;
            return self.conclusion(record, None);
        }
        let title = title(&summary.scenario, summary.platform);
        self.head(&title, origin.description.as_deref(), summary.seed)?;
        self.containers(&origin.containers)?;
        record.views().try_for_each(|view| self.phase(&view))?;
        self.summary(record)?;
        self.footer(record)
    }

    /// Writes the title, the seed and the scenario's description.
    pub fn head(&mut self, title: &str, description: Option<&str>, seed: u64) -> io::Result<()> {
        writeln!(self.out, "{STRONG}{title}{STRONG:#}, seed {seed}")?;
        for line in description.unwrap_or_default().lines() {
            self.out.write_paragraph(&format!("  {}", line.trim_end()))?;
        }
        self.out.flush()
    }

    /// Writes the result of each check, without evidence.
    pub fn checks(&mut self, summary: &Summary) -> io::Result<()> {
        let (table, omitted) = checks::table(summary, None, self.verbosity == Verbosity::Verbose);
        table.write(&mut self.out)?;
        if omitted > 0 {
            self.dimmed_line(&format!("and {omitted} more"))?;
        }
        self.out.flush()
    }

    /// Writes each container's implementation, and all assumptions about it.
    pub fn containers(&mut self, all: &[ContainerInfo]) -> io::Result<()> {
        containers::lines(all).iter().try_for_each(|line| self.dimmed_line(line))?;
        self.out.flush()
    }

    /// Reports that the system became ready `at_ms` after the start of the run.
    pub fn up(&mut self, at_ms: u64) -> io::Result<()> {
        self.dimmed_line(&format!("up after {}", span(at_ms * 1000)))?;
        self.out.flush()
    }

    pub fn nodes(&mut self, nodes: &BTreeMap<Name, Vec<Name>>) -> io::Result<()> {
        for (node, pods) in nodes {
            let pods: Vec<&str> = pods.iter().map(Name::as_str).collect();
            self.dimmed_line(&format!("{node}: {}", pods.join(", ")))?;
        }
        self.out.flush()
    }

    fn dimmed_line(&mut self, line: &str) -> io::Result<()> {
        writeln!(self.out, "{QUIET}  {line}{QUIET:#}")
    }

    /// Writes the details of one phase.
    pub fn phase(&mut self, view: &PhaseView<'_>) -> io::Result<()> {
        phase::write(&mut self.out, view, &mut self.has_legend)?;
        self.out.flush()
    }

    /// Writes the verbose results of the whole run, ending with the verdict.
    pub fn summary(&mut self, record: &RunRecord) -> io::Result<()> {
        let out = &mut self.out;
        let summary = &record.summary;
        writeln!(out, "\n{STRONG}======= summary ========{STRONG:#}")?;
        phase::write_overview(out, summary, operation::noun(&record.requests))?;
        let width = out.width();
        summary::write_requests(out, record, width)?;
        for one in &summary.phases {
            phase::write_moved(out, &one.moved.from_earlier, &format!("\"{}\"", one.name))?;
        }

        summary::write_faults(out, record)?;
        summary::write_experiments(out, record)?;
        summary::write_activity(out, record)?;
        summary::write_checks(out, record)?;
        summary::write_stacks(out, record)?;
        summary::write_notes(out, summary)?;

        writeln!(out, "\n{}", verdict_line(record))?;
        write_coverage(out, Coverage::of_run(record).lines())?;
        for note in &record.verdict_notes() {
            writeln!(out, "  {OPEN}{}{OPEN:#}", printable(note))?;
        }
        let untested = crate::checks::describe_untested(summary);
        if !untested.is_empty() {
            writeln!(
                out,
                "  {OPEN}faults without effect, not covered by the verdict: {untested}{OPEN:#}"
            )?;
            for one in crate::checks::untested_faults(summary) {
                writeln!(out, "    {OPEN}inconclusive for {one}{OPEN:#}")?;
            }
        } else if summary.faults_had_no_effect {
            writeln!(out, "  {OPEN}{}{OPEN:#}", crate::checks::NO_EFFECT)?;
        }

        let length = span(summary.virtual_ms * 1000);
        self.dimmed_line(&match summary.platform {
            PlatformKind::Simulation => format!(
                "{length} of virtual time ({} ms, {} events, trace {})",
                summary.wall_ms, summary.events, summary.trace_hash
            ),
            real => format!("{length} {real}"),
        })?;
        self.out.flush()
    }

    /// Writes the run's date, the Squall version and the replay command.
    pub fn footer(&mut self, record: &RunRecord) -> io::Result<()> {
        if let Some(build) = &record.origin.build {
            self.dimmed_line(&format!("recorded: {}", containers::describe_build(build)))?;
        }
        self.nondeterminism(record.nondeterminism())?;
        match crate::replay::command(record) {
            Some(command) => self.note("replay", &command),
            None => self.out.flush(),
        }
    }

    /// Writes a warning that lists a run's sources of nondeterminism, if it has any.
    pub fn nondeterminism(&mut self, sources: &[String]) -> io::Result<()> {
        crate::replay::warning(sources).map_or(Ok(()), |text| self.note("warning", &text))
    }

    /// Writes a labelled footer line without wrapping it, so that a command can be copied.
    /// Multi-line text goes below the label.
    pub fn note(&mut self, what: &str, text: &str) -> io::Result<()> {
        if text.contains('\n') {
            writeln!(self.out, "  {what}:")?;
            text.lines().try_for_each(|line| self.out.write_unwrapped(&format!("    {line}")))?;
        } else {
            self.out.write_unwrapped(&format!("  {what}: {text}"))?;
        }
        self.out.flush()
    }

    pub fn into_inner(self) -> W {
        self.out.into_inner()
    }
}

/// Returns a report's title: the scenario's name, followed by the platform if it is a real one.
pub fn title(scenario: &str, platform: PlatformKind) -> String {
    match platform {
        PlatformKind::Simulation => scenario.to_owned(),
        real => format!("{scenario} {real}"),
    }
}

/// Formats the processes' output with timestamps and host names.
pub fn log(log: &Log) -> String {
    let mut text = String::new();
    for line in &log.lines {
        text += &format!("{} {} | {}\n", column(line.at_us), line.host, printable(&line.text));
    }
    if log.dropped > 0 {
        text += &format!("{} other lines were dropped\n", log.dropped);
    }
    text
}

pub(crate) fn write_coverage(out: &mut impl Write, lines: Vec<(&str, String)>) -> io::Result<()> {
    lines.into_iter().try_for_each(|(label, text)| {
        let style = if label == NOT_CHECKED { OPEN } else { PLAIN };
        writeln!(out, "  {style}{label}: {text}{style:#}")
    })
}

fn verdict_line(record: &RunRecord) -> String {
    let verdict = record.verdict();
    let scenario = &record.summary.scenario;
    let style = verdict_style(verdict);
    let detail = headline::detail(record).map(|it| format!(": {it}"));
    let stubs = headline::replaced_containers(record);
    let detail = detail.unwrap_or_default();
    let scope = record.scope().verdict_suffix();
    format!("{style}{}{style:#}: {scenario}{stubs}{detail}{scope}", verdict.as_str())
}

fn verdict_style(verdict: Verdict) -> Style {
    match verdict {
        Verdict::Passed => GOOD.bold(),
        Verdict::Failed => BAD,
        Verdict::Inconclusive => OPEN.bold(),
    }
}

fn mark(passed: Option<bool>) -> (Style, &'static str) {
    let style = passed.map_or(OPEN, |passed| if passed { GOOD } else { BAD });
    (style, crate::checks::result_label(passed))
}
