//! The page of a set of experiments. It begins with their list, and each links to its part of a run.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::mem::take;

use squall_record::{Experiment, RequestImpact, RunRecord, Scope, Verdict, WriteRule};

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
        write_rules(out, record.scope())?;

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
        let class = sections::mark(passed).0;
        let name = HtmlEscaped(&one.name);
        let name =
            link(one).map_or(name.to_string(), |url| format!("<a href=\"{url}\">{name}</a>"));
        writeln!(
            out,
            "<tr><td class=\"{class}\">{label}</td><td class=\"text\">{name}</td><td class=\"text\">{}</td></tr>",
            HtmlEscaped(&experiments::detail(one))
        )?;
    }
    sections::end_section(out)?;
    write_dependencies(out, all)
}

/// Writes the result of each rule for each write.
pub(super) fn write_rules(out: &mut impl Write, scope: &Scope) -> io::Result<()> {
    if scope.writes.is_empty() {
        return Ok(());
    }
    let headings = WriteRule::ALL.map(|rule| rule.to_string());
    let columns = ["write"].into_iter().chain(headings.iter().map(String::as_str));
    sections::section(out, "Writes", &Vec::from_iter(columns))?;

    for (write, rules) in &scope.writes {
        write!(out, "<tr><th scope=\"row\">{}</th>", HtmlEscaped(write))?;
        // The kept items show nothing of a write without a visible effect.
        let is_checked = scope.unchecked.iter().all(|it| it.request != *write);
        for rule in WriteRule::ALL {
            let (class, text) = match rules.get(&rule).filter(|_| is_checked) {
                Some(holds) => (sections::mark(Some(*holds)).0, if *holds { "ok" } else { "FAIL" }),
                None => ("", "not checked"),
            };
            write!(out, "<td class=\"text {class}\">{text}</td>")?;
        }
        writeln!(out, "</tr>")?;
    }
    sections::end_section(out)?;
    writeln!(
        out,
        "<p class=\"note\">Only an update or a delete can be <i>visible</i>, and <i>atomic</i> needs a call or a sync \
         that can fail. The table omits cancelled runs, and the writes that are not sent.</p>"
    )
}

/// Writes what the faults of each service did to each kind of request.
fn write_dependencies(out: &mut impl Write, all: &[Experiment]) -> io::Result<()> {
    let mut rows = Vec::from_iter(all.iter().filter(|it| it.targets.len() == 1));
    rows.retain(|it| !it.has_no_effect() && !it.request_effects.is_empty());
    rows.sort_by_key(|it| &it.targets);
    let effects = rows.iter().flat_map(|it| &it.request_effects);
    let requests = BTreeSet::from_iter(effects.map(|it| it.name.as_str()));
    if requests.is_empty() {
        return Ok(());
    }

    let headings = Vec::from_iter(requests.iter().map(|name| HtmlEscaped(name).to_string()));
    let columns = ["service", "experiment"].into_iter().chain(headings.iter().map(String::as_str));
    sections::section(out, "Requests by dependency", &Vec::from_iter(columns))?;

    for group in rows.chunk_by(|one, other| one.targets == other.targets) {
        let service = HtmlEscaped(&group[0].targets[0]);
        let mut head = format!("<th scope=\"rowgroup\" rowspan=\"{}\">{service}</th>", group.len());
        for one in group {
            write!(
                out,
                "<tr>{}<td class=\"text\">{}</td>",
                take(&mut head),
                HtmlEscaped(&one.name)
            )?;
            for name in &requests {
                write_effect(out, one, name)?;
            }
            writeln!(out, "</tr>")?;
        }
    }
    sections::end_section(out)
}

fn write_effect(out: &mut impl Write, experiment: &Experiment, request: &str) -> io::Result<()> {
    let Some(effect) = experiment.request_effects.iter().find(|it| it.name == request) else {
        return write!(out, "<td></td>");
    };
    let (class, _) = sections::mark(match effect.impact {
        RequestImpact::Fails => Some(false),
        RequestImpact::Errors { .. } | RequestImpact::Waits { .. } => None,
        RequestImpact::Works => Some(true),
    });
    let text = experiments::describe_effect(experiment, effect);
    write!(out, "<td class=\"text {class}\">{}</td>", HtmlEscaped(&text))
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
