//! Formats a results table as text, Markdown, CSV or JSON.

use serde_json::json;

use super::TableRow;
use super::cells::{LONGEST, ResultTable};
use crate::text::{PLAIN, TextTable};

/// Placeholder for an empty cell.
const PLACEHOLDER: &str = "-";

/// Returns the header and rows with human-readable labels.
fn lines(table: &ResultTable) -> Vec<Vec<String>> {
    let head = table.columns.iter().map(|column| match column.as_str() {
        LONGEST => "max latency".to_owned(),
        column => column.replace('_', " "),
    });
    let rows = table.rows.iter().map(|cells| {
        let cells = table.columns.iter().zip(cells);
        let shown = cells.map(|(column, cell)| match (column.as_str(), cell.as_str()) {
            (_, "") => PLACEHOLDER.to_owned(),
            (LONGEST, cell) => format!("{cell} ms"),
            (_, cell) => cell.to_owned(),
        });
        shown.collect()
    });
    [head.collect()].into_iter().chain(rows).collect()
}

pub fn plain(table: &ResultTable) -> String {
    let mut text = TextTable::new().unindented();
    lines(table).into_iter().for_each(|cells| text.add(PLAIN, cells));
    text.render()
}

/// Formats the table in GitHub Flavored Markdown, with numbers right-aligned.
pub fn markdown(table: &ResultTable) -> String {
    let lines = lines(table).into_iter().map(|line| {
        let cells = line.iter().map(|cell| cell.replace('|', "\\|"));
        format!("| {} |\n", cells.collect::<Vec<_>>().join(" | "))
    });
    let mut lines: Vec<String> = lines.collect();
    let marks =
        (0..table.columns.len()).map(|column| if is_count(table, column) { "---:" } else { "---" });
    let marks = marks.collect::<Vec<_>>().join("|");
    lines.insert(1, format!("|{marks}|\n"));
    lines.concat()
}

/// Returns true if a column contains only numbers or ranges.
fn is_count(table: &ResultTable, column: usize) -> bool {
    let is_number = |text: &str| text.parse::<i64>().is_ok();
    let is_range = |cell: &str| match cell.split_once("..") {
        Some((min, max)) => is_number(min) && is_number(max),
        None => is_number(cell),
    };
    let mut cells = table.rows.iter().map(|cells| cells[column].as_str());
    cells.all(|cell| cell.is_empty() || is_range(cell)) && table.columns[column] != "fails"
}

/// Formats the table as RFC 4180 CSV, with the column names that `--columns` accepts.
pub fn csv(table: &ResultTable) -> String {
    let quoted = |cell: &String| {
        if cell.contains(['"', ',', '\n', '\r']) {
            format!("\"{}\"", cell.replace('"', "\"\""))
        } else {
            cell.clone()
        }
    };
    let lines = std::iter::once(&table.columns).chain(&table.rows);
    let lines = lines.map(|line| {
        let cells: Vec<String> = line.iter().map(quoted).collect();
        cells.join(",") + "\n"
    });
    lines.collect()
}

/// Formats the rows as JSON, with each run listed separately.
pub fn json(rows: &[TableRow]) -> String {
    let rows = rows.iter().map(|row| {
        json!({
            "scenario": row.scenario,
            "file": row.file,
            "variant": row.selection.variant,
            "runs": row.runs,
        })
    });
    format!("{}\n", serde_json::Value::from_iter(rows))
}
