//! The checks section of the terminal report: failed checks with their evidence, then inconclusive,
//! passed and unmet ones.

use squall_record::{Invariant, RunRecord, Summary};

use super::{PLAIN, QUIET, TextTable, mark};
use crate::evidence::{self, LINE_CHARS_MAX};
use squall_record::untrusted::{one_line, printable};

/// Maximum number of checks in a report that is not verbose.
const ROWS_MAX: usize = 8;

/// Maximum number of passed properties that get their own rows in a report that is not verbose.
const PASSED_PROPERTIES_MAX: usize = 3;

/// Maximum length of the name of a property that is aligned with those in other rows.
const ALIGNED_NAME_MAX: usize = 48;

/// Maximum length of the list of names in a row that summarizes several checks.
const NAMES_MAX: usize = 50;

const UNMET: &str = "UNMET";

struct Row<'a> {
    passed: Option<bool>,
    name: String,
    detail: String,
    /// The invariant or property, if the row shows exactly one.
    check: Option<&'a Invariant>,
}

/// Returns the table of checks, and the number of failed and inconclusive checks that it omits.
/// The table has evidence only if `record` is given.
pub(super) fn table(
    summary: &Summary,
    record: Option<&RunRecord>,
    is_verbose: bool,
) -> (TextTable, usize) {
    let (rows, omitted) = rows(summary, is_verbose);
    let marks = rows.iter().map(|row| mark(row.passed).1.len());
    let mark_width = marks.chain(summary.unmet.first().map(|_| UNMET.len())).max().unwrap_or(0);
    let mut table = TextTable::new();
    for row in &rows {
        let (style, mark) = mark(row.passed);
        let mark = format!("{style}{mark:mark_width$}{style:#}");
        let style = if row.passed == Some(true) { QUIET } else { PLAIN };
        let detail = format!("{style}{}{style:#}", row.detail);
        let is_property = row.check.is_some_and(|check| check.property.is_some());
        if is_property && row.name.chars().count() > ALIGNED_NAME_MAX {
            table.line(format!("{mark}   {}: {detail}", row.name));
        } else {
            table.row(PLAIN, [&mark, &row.name, &detail]);
        }
        let lines = record
            .zip(row.check)
            .map(|(record, one)| evidence::lines(record, one, evidence::LINES_MAX));
        for line in lines.unwrap_or_default() {
            table.line(format!("{:mark_width$}     {line}", ""));
        }
    }
    add_unmet(&mut table, summary, is_verbose, mark_width);
    (table, omitted)
}

fn rows(summary: &Summary, is_verbose: bool) -> (Vec<Row<'_>>, usize) {
    let is_passed_property = |one: &&Invariant| one.passed == Some(true) && one.property.is_some();
    let (properties, others): (Vec<_>, Vec<_>) =
        summary.invariants.iter().partition(is_passed_property);
    let (defaults, properties): (Vec<_>, Vec<_>) =
        properties.into_iter().partition(|one| one.is_passed_default());
    let mut rows: Vec<Row<'_>> = others.into_iter().map(Row::from_check).collect();
    let (mut met, mut expected) = (Vec::new(), 0);
    for phase in &summary.phases {
        for one in &phase.expectations {
            expected += 1;
            let name = format!("{} in \"{}\"", one.what, phase.name);
            if one.passed == Some(true) {
                met.push(name);
            } else {
                let detail = format!("expected {}: {}", one.expected, one.actual);
                rows.push(Row { passed: one.passed, name, detail, check: None });
            }
        }
    }
    rows.sort_by_key(|row| (row.passed != Some(false), row.passed.is_some()));
    if is_verbose {
        rows.extend(properties.into_iter().chain(defaults).map(Row::from_check));
        return (rows, 0);
    }
    for row in &mut rows {
        let Some(check) = row.check else { continue };
        if !check.anomalies.is_empty() {
            row.detail = check.statement();
        }
        if check.name == "set" && check.property.is_none() {
            "no write is lost or duplicated".clone_into(&mut row.name);
        }
    }
    let not_passed = rows.partition_point(|row| row.passed != Some(true));
    if rows.len() > ROWS_MAX {
        let passed: Vec<String> = rows.drain(not_passed..).map(|row| row.name).collect();
        rows.truncate(ROWS_MAX);
        if !passed.is_empty() {
            rows.push(Row::passed("invariants", passed.join(", ")));
        }
    }
    let names = |all: &[&Invariant]| join_names(all.iter().map(|one| &one.name));
    if properties.len() > PASSED_PROPERTIES_MAX {
        rows.push(Row::passed(&format!("{} properties", properties.len()), names(&properties)));
    } else {
        rows.extend(properties.into_iter().map(Row::from_check));
    }
    match met.len() {
        0 => {}
        count if count == expected => {
            rows.push(Row::passed("expectations", format!("{count} of {count} met")));
        }
        1 => rows.push(Row::passed("1 expectation", join_names(met.iter()))),
        count => rows.push(Row::passed(&format!("{count} expectations"), join_names(met.iter()))),
    }
    if !defaults.is_empty() {
        let names = Vec::from_iter(defaults.iter().map(|one| one.name.as_str()));
        rows.push(Row::passed("default properties", one_line(&names.join(", "), LINE_CHARS_MAX)));
    }
    (rows, not_passed.saturating_sub(ROWS_MAX))
}

/// Adds the unmet properties, dimmed because they do not affect the verdict.
fn add_unmet(table: &mut TextTable, summary: &Summary, is_verbose: bool, mark_width: usize) {
    let mut add = |text: String| {
        let text = one_line(&text, LINE_CHARS_MAX);
        table.line(format!("{QUIET}{UNMET:mark_width$}   {text}{QUIET:#}"));
    };
    let all = &summary.unmet;
    if all.len() > 1 && !is_verbose {
        let names = join_names(all.iter().map(|one| &one.name));
        return add(format!("{} properties not satisfied in this run: {names}", all.len()));
    }
    for one in all {
        let location = one.location.as_ref().map(|location| format!(" ({location})"));
        let (name, location, detail) = (&one.name, location.unwrap_or_default(), &one.detail);
        add(format!("{name}{location}: {detail}"));
    }
}

fn join_names<'a>(names: impl Iterator<Item = &'a String>) -> String {
    one_line(&names.map(String::as_str).collect::<Vec<_>>().join(", "), NAMES_MAX)
}

impl<'a> Row<'a> {
    fn from_check(check: &'a Invariant) -> Self {
        let detail = match check.property {
            Some(_) => one_line(&check.detail, LINE_CHARS_MAX),
            None => printable(&check.detail),
        };
        let name = one_line(&check.name, LINE_CHARS_MAX);
        Self { passed: check.passed, name, detail, check: Some(check) }
    }

    fn passed(name: &str, detail: String) -> Self {
        Self { passed: Some(true), name: name.to_owned(), detail, check: None }
    }
}
