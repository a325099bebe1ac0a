//! Renders the statistics as CSV, with HAProxy 2.6's columns (management.txt 9.1).

use super::rows::{HEADER, StatsRow, columns};

pub(super) fn write(rows: &[StatsRow]) -> String {
    let mut text = format!("# {HEADER},\n");
    for row in rows {
        for column in columns() {
            quote(row.get(column), &mut text);
            text.push(',');
        }
        text.push('\n');
    }
    text.push('\n');
    text
}

/// Appends a value, quoted if it contains a quote, comma or line break (`csv_enc`).
fn quote(value: &str, text: &mut String) {
    if value.contains(['"', ',', '\n', '\r']) {
        text.push('"');
        text.push_str(&value.replace('"', "\"\""));
        text.push('"');
    } else {
        text.push_str(value);
    }
}
