//! The page of a set of experiments. It begins with their list, and each links to its part of a run.

use std::io::{self, Write};

use squall_record::{Experiment, RunRecord, Verdict};

use super::{NamedRun, anchor, sections, with_overview};
use crate::escape::HtmlEscaped;
use crate::experiments;

/// Writes the experiments of `record`. `others` are the other runs that executed them.
pub(super) fn write<W: Write>(
    out: &mut W,
    title: &str,
    record: &RunRecord,
    others: &[&RunRecord],
) -> io::Result<()> {
    let runs = [record].into_iter().chain(others.iter().copied()).map(|record| NamedRun {
        name: record.summary.scenario.clone(),
        record: RunRecord { experiment_set: None, ..record.clone() },
    });
    let runs = Vec::from_iter(runs);

    with_overview(out, title, &runs, head, |out| {
        let scenario = HtmlEscaped(&record.summary.scenario);
        writeln!(out, "<header>\n<p class=\"brand\">Squall</p>\n<h1>{scenario}</h1>")?;
        sections::headline(out, record)?;
        write_list(out, record.experiments(), |experiment| link(&runs, experiment))?;

        if record.experiments().iter().any(|it| link(&runs, it).is_none()) {
            writeln!(
                out,
                "<p class=\"note\">An experiment has no charts if its run was cancelled or is not in the record. \
                 <code>squall run --keep-going --html FILE</code> includes all runs.</p>"
            )?;
        }

        let not_run = record.experiment_set.iter().flat_map(|set| &set.not_run);
        let not_run = Vec::from_iter(not_run.map(String::as_str)).join(", ");
        if !not_run.is_empty() {
            writeln!(out, "<p class=\"note\">Not run: {}.</p>", HtmlEscaped(&not_run))?;
        }

        if record.verdict() != Verdict::Passed {
            sections::write_outcome(out, record)?;
        }
        writeln!(out, "</header>")
    })
}

/// Writes the result of each experiment. `link` returns the URL of its charts.
pub(super) fn write_list(
    out: &mut impl Write,
    all: &[Experiment],
    link: impl Fn(&Experiment) -> Option<String>,
) -> io::Result<()> {
    sections::section(out, "Experiments", &["result", "experiment", "effect"])?;
    for one in all {
        let (label, passed) = experiments::label(one);
        let (class, name) = (sections::mark(passed).0, HtmlEscaped(&one.name));
        let name =
            link(one).map_or(name.to_string(), |url| format!("<a href=\"{url}\">{name}</a>"));
        writeln!(
            out,
            "<tr><td class=\"{class}\">{label}</td><td class=\"text\">{name}</td><td class=\"text\">{}</td></tr>",
            HtmlEscaped(&experiments::detail(one))
        )?;
    }
    sections::end_section(out)
}

/// Links to the first run in which an experiment had the same verdict.
fn link(runs: &[NamedRun], experiment: &Experiment) -> Option<String> {
    runs.iter().enumerate().find_map(|(index, run)| {
        let mut own = run.record.summary.experiments.iter();
        let position =
            own.position(|it| it.name == experiment.name && it.verdict == experiment.verdict)?;
        Some(format!("#{}&amp;experiment={position}", anchor(index)))
    })
}

/// Writes a header for each experiment of a run. The script shows one, and zooms to its period.
fn head(out: &mut impl Write, record: &RunRecord, _: Option<&str>) -> io::Result<()> {
    let all = &record.summary.experiments;
    let ends_us = all.iter().skip(1).map(|it| it.from_us).chain([crate::timeline::end_us(record)]);
    for (one, to_us) in all.iter().zip(ends_us) {
        let (label, passed) = experiments::label(one);
        writeln!(
            out,
            "<header class=\"experiment\" data-from=\"{}\" data-to=\"{to_us}\">\n\
             <p class=\"brand\"><a href=\"#\">← All experiments</a></p>\n<h1>{}</h1>\n\
             <p class=\"headline\"><span class=\"verdict {}\">{label}</span> {}</p>",
            one.from_us,
            HtmlEscaped(&one.name),
            sections::mark(passed).0,
            HtmlEscaped(&experiments::detail(one))
        )?;
        if all.len() > 1 {
            let count = all.len();
            writeln!(
                out,
                "<p class=\"note\">The checks and totals cover all {count} experiments of its run.</p>"
            )?;
        }
        if one.verdict != Verdict::Passed {
            sections::write_outcome(out, record)?;
        }
        writeln!(out, "</header>")?;
    }
    Ok(())
}
