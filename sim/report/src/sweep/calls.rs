//! Prints the verdict of each fault at each call.

use std::io::{self, Write};

use anstyle::Style;
use squall_record::calls::{CallFaultKind, CallInventory, CallRow, DistinctCall};
use squall_record::sweep::SweepVerdict;

use super::text::style;
use crate::text::{QUIET, TextTable};
use crate::untrusted::one_line;

/// Maximum number of rows, and of characters in a call, unless the output is verbose.
const ROWS_MAX: usize = 15;
const CALL_CHARS_MAX: usize = 70;

/// Prints the table of a sweep with `--each-call`. A long one omits the rows that passed.
pub fn write_calls(
    out: &mut impl Write,
    calls: &CallInventory,
    is_verbose: bool,
) -> io::Result<()> {
    let has_passed =
        |row: &CallRow| row.verdicts.values().all(|it| *it == Some(SweepVerdict::Passed));
    let mut rows = Vec::from_iter(&calls.rows);
    let mut omitted = Vec::new();
    if !is_verbose && rows.len() > ROWS_MAX {
        rows.retain(|row| !has_passed(row));
        let (passed, others) = (calls.rows.len() - rows.len(), rows.len().saturating_sub(ROWS_MAX));
        omitted.extend((others > 0).then(|| format!("{others} more did not pass")));
        omitted.push(format!("{passed} of {} calls passed with every fault", calls.rows.len()));
        rows.truncate(ROWS_MAX);
    }
    let mut table = TextTable::new();
    if !rows.is_empty() {
        let kinds = CallFaultKind::ALL.map(|kind| kind.as_str().replace('-', " "));
        table.add(QUIET, ["call".to_owned(), String::new()].into_iter().chain(kinds).collect());
    }
    for row in rows {
        let DistinctCall { caller, callee, pattern, .. } = &row.call;
        let chars_max = if is_verbose { usize::MAX } else { CALL_CHARS_MAX };
        let names =
            [one_line(&format!("{caller} → {callee}"), chars_max), one_line(pattern, chars_max)];
        let cells = CallFaultKind::ALL.map(|kind| {
            let (color, word) = match row.verdicts.get(&kind).copied() {
                None => (QUIET, "n/a"),
                Some(None) => (QUIET, "not run"),
                Some(Some(verdict @ SweepVerdict::Failed)) => (style(verdict), "FAILED"),
                Some(Some(verdict)) => (style(verdict), verdict.as_str()),
            };
            format!("{color}{word}{color:#}")
        });
        table.add(Style::new(), names.into_iter().chain(cells).collect());
    }
    if !omitted.is_empty() {
        table.line(format!("{}; `--verbose` lists all calls", omitted.join("; ")));
    }
    calls.notes.iter().for_each(|note| table.line(format!("note: {note}")));
    writeln!(out)?;
    table.write(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(count: usize, is_verbose: bool) -> String {
        let rows = (0..count).map(|index| {
            let verdict = if index == 1 { "failed" } else { "passed" };
            let verdicts = serde_json::json!({"request-lost": "passed", "response-lost": verdict});
            let row = serde_json::json!({"caller": "a", "callee": "b", "call": format!("GET /{index}"), "phase": 0, "verdicts": verdicts});
            serde_json::from_value(row).unwrap()
        });
        let mut out = Vec::new();
        let calls = CallInventory { rows: rows.collect(), notes: Vec::new() };
        write_calls(&mut out, &calls, is_verbose).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn long_table_omits_the_calls_that_passed() {
        let count = |text: String| text.matches("a → b").count();
        assert_eq!([text(3, false), text(20, false), text(20, true)].map(count), [3, 1, 20]);
        for part in ["GET /1", "FAILED", "n/a", "19 of 20 calls passed"] {
            assert!(text(20, false).contains(part), "{part}");
        }
    }
}
