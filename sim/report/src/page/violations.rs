//! The evidence for each check that did not pass: where a property was violated and its details,
//! the dependency cycle, and a timeline of the operations involved.

use std::io::{self, Write};

use squall_record::{Invariant, Property, RunRecord};

use super::{cycle, sections};
use crate::escape::HtmlEscaped;
use crate::evidence::{self, LINE_CHARS_MAX, LINES_MAX};
use crate::history::draw::svg;
use crate::history::draw::violation::{self, OPERATIONS_MAX};
use crate::{dump, operation, request_trace, values};
use squall_record::untrusted::{one_line, printable};

/// Maximum number of checks whose evidence is shown.
const CHECKS_MAX: usize = 20;

/// Writes one section per check that has evidence, failed checks first, and one with the stacks.
/// `link_prefix` is the prefix of links to a time or request.
pub(super) fn write(out: &mut impl Write, record: &RunRecord, link_prefix: &str) -> io::Result<()> {
    let all = record.summary.invariants.iter();
    let mut all: Vec<_> = all.filter(|one| !evidence::lines(record, one, 1).is_empty()).collect();
    all.sort_by_key(|one| one.passed.is_none());
    for check in all.into_iter().take(CHECKS_MAX) {
        let (class, mark) = sections::mark(check.passed);
        let kind = check.property.as_ref().map(|one| format!("<code>{}</code> ", one.kind));
        writeln!(
            out,
            "<section class=\"violation\">\n<h2><span class=\"{class}\">{mark}</span> {}</h2>\n<p>{}{}</p>",
            HtmlEscaped(&one_line(&check.name, LINE_CHARS_MAX)),
            kind.unwrap_or_default(),
            HtmlEscaped(&printable(&check.detail))
        )?;
        if let Some(property) = &check.property {
            write_example(out, property, link_prefix)?;
        }
        for value in values::distinct(record, check) {
            write_lines(out, &values::lines(value))?;
            if !value.trace.messages.is_empty() {
                writeln!(out, "<div class=\"diagram\">{}</div>", request_trace::svg(&value.trace))?;
            }
        }
        if !cycle::write(out, record, check)? {
            let edges = check.cycle.iter().take(LINES_MAX);
            write_lines(out, &Vec::from_iter(edges.map(|edge| evidence::dependency(check, edge))))?;
        }
        write_operations(out, record, check)?;
        writeln!(out, "</section>")?;
    }
    if !record.stacks.is_empty() {
        writeln!(out, "<section>\n<h2>Stacks</h2>")?;
        for one in &record.stacks {
            write_lines(out, &dump::stack_lines(one, usize::MAX))?;
        }
        writeln!(out, "</section>")?;
    }
    Ok(())
}

fn write_example(out: &mut impl Write, property: &Property, link_prefix: &str) -> io::Result<()> {
    let Some(origin) = evidence::origin(property) else { return Ok(()) };
    write!(out, "<p class=\"note\">{}", HtmlEscaped(&origin))?;
    if let Some(example) = &property.example {
        let bytes = example.container.as_str().bytes();
        let container: String = bytes.map(percent_encode).collect();
        let at = example.at_us as f64 / 1e6;
        write!(out, " · <a href=\"{link_prefix}t={at}&amp;log={container}\">open the log</a>")?;
    }
    writeln!(out, "</p>")?;
    write_lines(out, &evidence::details(property, LINES_MAX))
}

fn percent_encode(byte: u8) -> String {
    if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        char::from(byte).to_string()
    } else {
        format!("%{byte:02X}")
    }
}

fn write_lines(out: &mut impl Write, lines: &[String]) -> io::Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    writeln!(out, "<pre tabindex=\"0\">{}</pre>", HtmlEscaped(&lines.join("\n")))
}

/// Writes the timeline and the table of the operations involved in a violation.
fn write_operations(out: &mut impl Write, record: &RunRecord, check: &Invariant) -> io::Result<()> {
    let Some(mut drawing) = violation::draw(record, check) else { return Ok(()) };
    let involved = evidence::involved(record, check);
    let count = involved.len();
    drawing.window.title = if count > OPERATIONS_MAX {
        format!("The first {OPERATIONS_MAX} of {count} operations involved")
    } else {
        "The operations involved".to_owned()
    };
    writeln!(out, "<div class=\"diagram\">")?;
    svg::write(&drawing, out)?;
    writeln!(
        out,
        "</div>\n<details>\n<summary>List the operations</summary>\n<div class=\"wide\"><table>"
    )?;
    for (index, one) in involved.into_iter().take(LINES_MAX) {
        writeln!(
            out,
            "<tr><td>{}</td><td>{}</td><td>{}</td><td class=\"text\">{}</td></tr>",
            evidence::name(check, index),
            HtmlEscaped(&operation::process(one)),
            evidence::interval(one),
            HtmlEscaped(&evidence::label(one))
        )?;
    }
    if count > LINES_MAX {
        writeln!(out, "<tr><td colspan=\"4\">and {} more</td></tr>", count - LINES_MAX)?;
    }
    writeln!(out, "</table></div>\n</details>")
}
