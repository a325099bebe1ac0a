//! The page's text and table sections. No information is conveyed by colour alone.

use std::collections::BTreeMap;
use std::io::{self, Write};

use squall_record::{
    Cause, Latency, Name, PlatformKind, RequestRecord, RunRecord, Summary, Verdict, untrusted,
};

use super::selection::NotableRequest;
use crate::checks::{self, CheckRow};
use crate::coverage::{Coverage, NOT_CHECKED};
use crate::escape::{HtmlEscaped, HtmlWithCode};
use crate::explanation::{Explanation, Size};
use crate::time::{clock, millis, span};
use crate::{activity, containers, headline, operation, outages, phases, reasons};

/// Maximum number of rows in the event table.
const EVENTS_MAX: usize = 300;

/// Lists up to this length are expanded.
const EXPANDED_MAX: usize = 12;

/// Maximum number of checks listed next to the verdict.
const NOT_PASSED_MAX: usize = 5;

/// Writes the header: the verdict, the explanation of each failure, and the replay command.
/// `name` is set on pages with several runs.
pub(super) fn head(out: &mut impl Write, record: &RunRecord, name: Option<&str>) -> io::Result<()> {
    let summary = &record.summary;
    let scenario = HtmlEscaped(&summary.scenario);
    writeln!(out, "<header>")?;
    match name {
        Some(name) => writeln!(
            out,
            "<p class=\"brand\"><a href=\"#\">← All runs</a></p>\n<h1>{scenario}: {}</h1>",
            HtmlEscaped(name)
        )?,
        None => writeln!(out, "<p class=\"brand\">Squall</p>\n<h1>{scenario}</h1>")?,
    }
    headline(out, record)?;
    if record.experiments().len() > 1 {
        super::experiments::write_list(out, record.experiments(), |_| None)?;
    }
    super::experiments::write_rules(out, record.scope())?;
    write_outcome(out, record)?;
    writeln!(out, "</header>")
}

/// Writes what the phases and the failure show, and the replay command.
pub(super) fn write_outcome(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    write_explanation(out, record)?;
    if record.verdict() == Verdict::Passed {
        for (name, outcome) in phases::outcomes(record) {
            writeln!(
                out,
                "<p class=\"outcome\"><b>{}</b> {}.</p>",
                HtmlEscaped(name),
                HtmlEscaped(&outcome)
            )?;
        }
    }

    if let Some(replay) = crate::replay::command(record) {
        command(out, "Replay this run", &replay)?;
    }
    if let Some(warning) = crate::replay::warning(record.nondeterminism()) {
        writeln!(out, "<p class=\"open\">Warning: {}.</p>", HtmlEscaped(&warning))?;
    }
    Ok(())
}

/// Writes the explanation of the first failure, or else the checks that did not pass.
fn write_explanation(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let Some(explanation) = Explanation::first(record, Size::brief(&record.summary)) else {
        return write_not_passed(out, &record.summary);
    };

    let help = explanation.help.map(|help| format!("help: {help}"));
    let lines = Vec::from_iter(explanation.lines().into_iter().chain(help)).join("\n");
    writeln!(
        out,
        "<div class=\"finding\">\n<h2>{}</h2>\n<pre tabindex=\"0\">{}</pre>\n</div>",
        HtmlWithCode(&explanation.title),
        HtmlEscaped(&lines)
    )
}

/// Writes the description, the origin and the totals of the run.
pub(super) fn write_run_info(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let summary = &record.summary;
    writeln!(out, "<section>\n<h2>Run</h2>")?;
    if let Some(description) = &record.origin.description {
        writeln!(out, "<p class=\"about\">{}</p>", HtmlWithCode(description))?;
    }
    writeln!(out, "<p class=\"run-info\">{}.</p>", HtmlEscaped(&describe_run(record)))?;
    let requests = record.counted_requests();
    let mut metrics = match requests.clone().map(|one| one.latency_us).max() {
        Some(max_us) => vec![
            (
                format!("{}s", operation::noun(&record.requests)),
                requests.clone().count().to_string(),
            ),
            ("failed".to_owned(), requests.filter(|one| !one.is_ok()).count().to_string()),
            ("max latency".to_owned(), span(max_us)),
        ],
        None => Vec::new(),
    };
    metrics.push(("duration".to_owned(), span(summary.virtual_ms * 1000)));
    writeln!(out, "<dl class=\"metrics\">")?;
    for (what, value) in metrics {
        writeln!(out, "<div><dt>{what}</dt><dd>{value}</dd></div>")?;
    }
    writeln!(out, "</dl>")?;
    writeln!(out, "</section>")
}

/// Writes sections that are hidden until the reader expands them, unless there are none.
pub(super) fn collapsed(
    out: &mut impl Write,
    title: &str,
    write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>,
) -> io::Result<()> {
    let mut content = Vec::new();
    write(&mut content)?;
    if content.is_empty() {
        return Ok(());
    }
    writeln!(out, "<details class=\"group\">\n<summary>{title}</summary>")?;
    out.write_all(&content)?;
    writeln!(out, "</details>")
}

/// Writes the verdict with its reason.
pub(super) fn headline(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let verdict = record.verdict().as_str();
    let mark = match record.verdict() {
        Verdict::Passed => "✓",
        Verdict::Failed => "✗",
        Verdict::Inconclusive => "?",
    };
    write!(out, "<p class=\"headline\"><span class=\"verdict {verdict}\">{mark} {verdict}</span>")?;
    let replaced = headline::replaced_containers(record);
    if !replaced.is_empty() {
        write!(out, "<span class=\"open\">{}</span>", HtmlEscaped(&replaced))?;
    }
    if let Some(detail) = headline::detail(record) {
        write!(out, " <span class=\"impact\">{}</span>", HtmlEscaped(&detail))?;
    }
    let scope = record.scope().verdict_suffix();
    if !scope.is_empty() {
        write!(out, "<span class=\"open\">{}</span>", HtmlEscaped(&scope))?;
    }
    writeln!(out, "</p>")?;
    write_coverage(out, Coverage::of_run(record))
}

pub(super) fn write_coverage(out: &mut impl Write, coverage: Coverage<'_>) -> io::Result<()> {
    coverage.lines().into_iter().try_for_each(|(label, text)| {
        let class = if label == NOT_CHECKED { "about open" } else { "about" };
        writeln!(out, "<p class=\"{class}\"><b>{label}:</b> {}</p>", HtmlWithCode(&text))
    })
}

/// Returns, for example, `Run in the simulation with seed 7, 2026-12-24 18:00 UTC by Squall 0.1.0`.
pub(super) fn describe_run(record: &RunRecord) -> String {
    let seed = record.summary.seed;
    let platform = match record.summary.platform {
        simulated @ PlatformKind::Simulation => format!("{simulated} with seed {seed}"),
        real => real.to_string(),
    };
    let build = record.origin.build.as_ref();
    let build = build.map(|build| format!(", {}", containers::describe_build(build)));
    format!("Run {platform}{}", build.unwrap_or_default())
}

/// Writes a labelled command for copying.
pub(super) fn command(out: &mut impl Write, what: &str, command: &str) -> io::Result<()> {
    let command = HtmlEscaped(command);
    writeln!(out, "<p class=\"command\"><span>{what}</span> <code>{command}</code></p>")
}

/// Returns the CSS class and label of a check result.
pub(super) fn mark(passed: Option<bool>) -> (&'static str, &'static str) {
    let class = passed.map_or("open", |passed| if passed { "good" } else { "bad" });
    (class, checks::result_label(passed))
}

/// Writes the list of failed and inconclusive checks, which appears next to the verdict.
fn write_not_passed(out: &mut impl Write, summary: &Summary) -> io::Result<()> {
    let all = checks::all_checks(summary).filter(|one| one.passed != Some(true));
    let mut all: Vec<CheckRow<'_>> = all.collect();
    all.sort_by_key(|one| one.passed.is_none());
    let untested = checks::describe_untested(summary);
    if all.is_empty() && untested.is_empty() && !summary.faults_had_no_effect {
        return Ok(());
    }
    writeln!(out, "<ul class=\"why\">")?;
    for one in all.iter().take(NOT_PASSED_MAX) {
        let (class, mark) = mark(one.passed);
        let phase = one.phase.map(|phase| format!(" in “{phase}”"));
        writeln!(
            out,
            "<li><span class=\"{class}\">{mark}</span> <b>{}{}</b>: {}</li>",
            HtmlEscaped(one.what),
            HtmlEscaped(&phase.unwrap_or_default()),
            HtmlEscaped(&one.detail)
        )?;
    }
    if let Some(more @ 1..) = all.len().checked_sub(NOT_PASSED_MAX) {
        writeln!(out, "<li>and {more} more</li>")?;
    }
    if !untested.is_empty() {
        let names = HtmlEscaped(&untested);
        writeln!(
            out,
            "<li><span class=\"open\">INCONCLUSIVE</span> Faults without effect: {names}.</li>"
        )?;
    } else if summary.faults_had_no_effect {
        writeln!(out, "<li><span class=\"open\">NOTE</span> {}</li>", checks::NO_EFFECT)?;
    }
    writeln!(out, "</ul>")
}

/// Adds a note if the charts plot only a sample of the requests.
pub(super) fn write_sampling_note(
    out: &mut impl Write,
    requests: &[RequestRecord],
    shown: usize,
) -> io::Result<()> {
    let all = requests.len();
    let noun = operation::noun(requests);
    if all > shown {
        writeln!(
            out,
            "<p class=\"note\">The chart plots {shown} of {all} {noun}s: the slowest of each interval and a sample of \
             the rest. All other numbers include every {noun}.</p>"
        )
    } else {
        Ok(())
    }
}

/// Writes the table of notable requests. Clicking one opens its details.
pub(super) fn notable(
    out: &mut impl Write,
    record: &RunRecord,
    notable: &[NotableRequest],
    link_prefix: &str,
) -> io::Result<()> {
    if notable.is_empty() {
        return Ok(());
    }
    let noun = operation::noun(&record.requests);
    let last = if noun == "operation" { "(process)" } else { "(served by)" };
    section(
        out,
        &format!("Notable {noun}s"),
        &[noun, "why", "(sent)", "outcome", "latency", last],
    )?;
    for NotableRequest { index, why } in notable {
        let request = &record.requests[*index];
        let served = [&request.backend, &request.database];
        let mut served: Vec<String> = served.into_iter().flatten().map(Name::to_string).collect();
        served.extend(request.is_reported().then(|| operation::process(request)));
        let (class, symbol) = if request.is_ok() { ("", "✓") } else { (" class=\"bad\"", "✗") };
        let outcome = match &request.operation {
            Some(one) if request.is_reported() => operation::label(one, operation::LABEL_MAX),
            _ => request.outcome.to_string(),
        };
        let outcome = HtmlEscaped(&outcome);
        writeln!(
            out,
            "<tr><td><a class=\"button\" href=\"{link_prefix}request={index}\">{index}</a></td><td class=\"text\">{}</td>\
             <td class=\"less\">{}</td><td{class}>{symbol} {outcome}</td><td>{}</td><td class=\"less text\">{}</td></tr>",
            HtmlEscaped(why),
            clock(request.sent_us),
            span(request.latency_us),
            HtmlEscaped(&served.join(", "))
        )?;
    }
    end_section(out)
}

/// Starts a table section. Columns whose names are in parentheses are hidden on phones.
pub(super) fn section(out: &mut impl Write, heading: &str, columns: &[&str]) -> io::Result<()> {
    write!(out, "<section>\n<h2>{heading}</h2>\n<div class=\"wide\"><table>\n<thead><tr>")?;
    for column in columns {
        match column.strip_prefix('(').and_then(|column| column.strip_suffix(')')) {
            Some(column) => write!(out, "<th scope=\"col\" class=\"less\">{column}</th>")?,
            None => write!(out, "<th scope=\"col\">{column}</th>")?,
        }
    }
    writeln!(out, "</tr></thead>\n<tbody>")
}

pub(super) fn end_section(out: &mut impl Write) -> io::Result<()> {
    writeln!(out, "</tbody>\n</table></div>\n</section>")
}

pub(super) fn phases(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let summary = &record.summary;
    // Without requests, the chart of phases and faults has all the information.
    if summary.phases.iter().all(|phase| phase.requests == 0) {
        return Ok(());
    }
    let requests = format!("{}s", operation::noun(&record.requests));
    let columns = ["phase", "(from)", &requests, "failed", "(p50)", "(p99)", "max latency"];
    section(out, "Phases", &columns)?;
    for phase in &summary.phases {
        let latency = |select: fn(&Latency) -> f64| {
            let latency = phase.latency_ms.as_ref();
            latency.map_or("–".to_owned(), |latency| millis(select(latency)))
        };
        let class = if phase.failed == 0 { "" } else { " class=\"bad\"" };
        writeln!(
            out,
            "<tr><th scope=\"row\">{}</th><td class=\"less\">{}</td><td>{}</td><td{class}>{}</td>\
             <td class=\"less\">{}</td><td class=\"less\">{}</td><td>{}</td></tr>",
            HtmlEscaped(&phase.name),
            clock(phase.from_ms * 1000),
            phase.requests,
            phase.failed,
            latency(|latency| latency.p50),
            latency(|latency| latency.p99),
            millis(phase.max_latency_ms)
        )?;
    }
    end_section(out)
}

/// Writes the reasons why clients rejected responses.
pub(super) fn write_reasons(out: &mut impl Write, summary: &Summary) -> io::Result<()> {
    let all = reasons::first(summary);
    if all.is_empty() {
        return Ok(());
    }
    writeln!(out, "<section>\n<h2>Request errors</h2>\n<ul>")?;
    for reason in &all {
        writeln!(out, "<li>{}</li>", HtmlEscaped(reason))?;
    }
    writeln!(out, "</ul>\n</section>")
}

pub(super) fn write_outages(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    // Inconclusive outages are listed next to the verdict instead.
    let mut all = outages::impacts(record);
    all.retain(|one| one.is_conclusive);
    if all.is_empty() || record.requests.is_empty() {
        return Ok(());
    }
    section(out, "Outage impact", &["outage", "impact on clients"])?;
    for one in all.iter().take(outages::MAX) {
        let label = HtmlEscaped(&one.label);
        let what = HtmlEscaped(&one.description);
        writeln!(out, "<tr><th scope=\"row\">{label}</th><td class=\"text\">{what}</td></tr>")?;
    }
    end_section(out)
}

/// Writes what the target of each fault was doing. A few are expanded if the run failed.
pub(super) fn write_activity(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let all = record.activity_excerpts();
    let is_open = record.summary.verdict == Verdict::Failed && all.len() <= EXPANDED_MAX;
    let mut html = String::new();
    for one in &all {
        let rows = activity::rows(one, usize::MAX).join("\n");
        if !rows.is_empty() {
            html += &format!(
                "<details{}>\n<summary>{}</summary>\n<pre tabindex=\"0\">{}</pre>\n</details>\n",
                if is_open { " open" } else { "" },
                HtmlEscaped(&activity::heading(&one.activity)),
                HtmlEscaped(&rows)
            );
        }
    }
    if html.is_empty() {
        return Ok(());
    }
    writeln!(
        out,
        "<section class=\"activity\">\n<h2>Activity of the targets</h2>\n{html}</section>"
    )
}

/// Writes the table of faults, repairs and other events.
pub(super) fn write_events(
    out: &mut impl Write,
    record: &RunRecord,
    link_prefix: &str,
) -> io::Result<()> {
    let events = &record.events;
    if events.is_empty() {
        return Ok(());
    }
    section(out, "Events", &["time", "host", "event"])?;
    for one in events.iter().take(EVENTS_MAX) {
        let class = match one.event.cause() {
            Cause::Fault => "bad",
            Cause::Repair => "good",
            Cause::Note => "",
        };
        let at = clock(one.at_us);
        let at_s = one.at_us as f64 / 1e6;
        writeln!(
            out,
            "<tr><td><a href=\"{link_prefix}t={at_s}\">{at}</a></td><th scope=\"row\">{}</th>\
             <td class=\"text {class}\">{}</td></tr>",
            HtmlEscaped(one.host.as_str()),
            HtmlEscaped(&one.event.to_string())
        )?;
    }
    if let Some(more @ 1..) = events.len().checked_sub(EVENTS_MAX) {
        writeln!(out, "<tr><td colspan=\"3\">and {more} more</td></tr>")?;
    }
    end_section(out)
}

/// Writes the results of all checks. Long lists of passed or unmet ones are collapsed.
pub(super) fn write_checks(out: &mut impl Write, summary: &Summary) -> io::Result<()> {
    writeln!(out, "<section class=\"checks\">\n<h2>Checks</h2>")?;
    let mut all = Vec::from_iter(checks::invariants(summary));
    all.extend(summary.phases.iter().flat_map(checks::expectations));
    all.sort_by_key(|one| (one.passed != Some(false), one.passed.is_some()));
    let (others, passed) = all.split_at(all.partition_point(|one| one.passed != Some(true)));
    let open = |count: usize| if count <= EXPANDED_MAX { " open" } else { "" };

    write_check_list(out, others)?;
    if let count @ 1.. = passed.len() {
        writeln!(out, "<details{}>\n<summary>{count} passed</summary>", open(count))?;
        write_check_list(out, passed)?;
        writeln!(out, "</details>")?;
    }

    if let count @ 1.. = summary.unmet.len() {
        writeln!(
            out,
            "<details{}>\n<summary>{count} not satisfied in this run</summary>\n<ul class=\"check-list\">",
            open(count)
        )?;
        for one in &summary.unmet {
            let location = one.location.as_ref().map(|location| format!(" ({location})"));
            let detail = format!("{}{}", one.detail, location.unwrap_or_default());
            write_check(out, &one.name, ("note", "UNMET"), &detail)?;
        }
        writeln!(out, "</ul>\n</details>")?;
    } else if all.is_empty() {
        writeln!(out, "<p class=\"note\">The scenario has no checks.</p>")?;
    }
    writeln!(out, "</section>")
}

fn write_check_list(out: &mut impl Write, all: &[CheckRow<'_>]) -> io::Result<()> {
    writeln!(out, "<ul class=\"check-list\">")?;
    for one in all {
        let phase = one.phase.map(|phase| format!(" in “{phase}”")).unwrap_or_default();
        write_check(out, &format!("{}{phase}", one.title()), mark(one.passed), &one.detail)?;
    }
    writeln!(out, "</ul>")
}

fn write_check(
    out: &mut impl Write,
    name: &str,
    (class, mark): (&str, &str),
    detail: &str,
) -> io::Result<()> {
    let name = HtmlEscaped(name);
    let detail = HtmlEscaped(detail);
    writeln!(
        out,
        "<li><b>{name}</b> <span class=\"{class}\">{mark}</span><small>{detail}</small></li>"
    )
}

/// Writes the run's notes.
pub(super) fn write_notes(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let Summary { notes, verbose_notes, computation_notes, .. } = &record.summary;
    let notes = [&record.verdict_notes()[..], notes, computation_notes, verbose_notes].concat();
    if notes.is_empty() {
        return Ok(());
    }
    writeln!(out, "<section>\n<h2>Notes</h2>\n<ul>")?;
    for note in &notes {
        writeln!(
            out,
            "<li>{}</li>",
            HtmlWithCode(&sentence(record, note)).to_string().replace('\n', "<br>")
        )?;
    }
    writeln!(out, "</ul>\n</section>")
}

/// Returns a note as a sentence, in which the name of a service keeps its case.
fn sentence(record: &RunRecord, note: &str) -> String {
    untrusted::sentence(
        note,
        &Vec::from_iter(record.origin.containers.iter().map(|it| it.name.as_str())),
    )
}

/// Writes each container's implementation and the assumptions about it.
pub(super) fn write_containers(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    if record.origin.containers.is_empty() {
        return Ok(());
    }
    writeln!(out, "<section>\n<h2>Containers</h2>\n<ul>")?;
    for container in &record.origin.containers {
        let name = HtmlEscaped(&container.name);
        let implementation = containers::describe_implementation(container);
        let image = container.image.as_deref().map(|image| format!(" ({image})"));
        let image = image.unwrap_or_default();
        write!(out, "<li><b>{name}</b>{}: {}", HtmlEscaped(&image), HtmlEscaped(&implementation))?;
        for assumed in &container.assumed {
            // Collapse multi-line text, such as a failed program's output.
            match assumed.split_once('\n') {
                Some((first, more)) => write!(
                    out,
                    "<details><summary>{}</summary><small>{}</small></details>",
                    HtmlWithCode(first),
                    HtmlEscaped(more)
                )?,
                None => write!(out, "<small>{}</small>", HtmlWithCode(&sentence(record, assumed)))?,
            }
        }
        writeln!(out, "</li>")?;
    }
    writeln!(out, "</ul>\n</section>")
}

/// Writes the settings that the run ignored.
pub(super) fn write_ignored(out: &mut impl Write, summary: &Summary) -> io::Result<()> {
    if summary.ignored.is_empty() {
        return Ok(());
    }
    writeln!(
        out,
        "<section>\n<h2>Ignored settings</h2>\n\
         <p class=\"note\">These settings have no effect in this run. The real system may behave differently.</p>\n<ul>"
    )?;
    let mut settings: BTreeMap<&str, BTreeMap<&str, Vec<String>>> = BTreeMap::new();
    for one in &summary.ignored {
        let files = settings.entry(&one.what).or_default();
        let lines = files.entry(&one.file).or_default();
        lines.extend((one.line > 0).then(|| one.line.to_string()));
    }
    for (what, files) in settings {
        write!(out, "<li>{}", HtmlWithCode(what))?;
        for (file, lines) in files {
            let colon = if lines.is_empty() { "" } else { ":" };
            let lines = lines.join(", ");
            write!(out, "<small>{}{colon}{lines}</small>", HtmlEscaped(file))?;
        }
        writeln!(out, "</li>")?;
    }
    writeln!(out, "</ul>\n</section>")
}
