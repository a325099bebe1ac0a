//! A minimal record, whose fields the tests override, and reports as strings.

use std::io;

use anstream::adapter::strip_str;
use squall_record::{RunRecord, Summary, Verdict};
use squall_report::text::{TextReport, Verbosity};

/// Returns a failed run without phases, checks, requests or events.
pub(crate) fn empty_record() -> RunRecord {
    let summary = Summary { verdict: Verdict::Failed, ..Summary::default() };
    RunRecord { summary, ..RunRecord::default() }
}

/// Returns the text that `write` writes.
pub(crate) fn written(write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> String {
    let mut out = Vec::new();
    write(&mut out).unwrap();
    String::from_utf8(out).unwrap()
}

/// Returns the terminal report with its ANSI styles.
pub(crate) fn styled(record: &RunRecord, verbosity: Verbosity) -> String {
    written(|out| TextReport::with_layout(out, verbosity, 120).record(record))
}

/// Returns the terminal report as plain text.
pub(crate) fn terminal(record: &RunRecord, verbosity: Verbosity) -> String {
    strip_str(&styled(record, verbosity)).to_string()
}

/// Returns the summary of the verbose report as plain text, without wrapping.
pub(crate) fn verbose_summary(record: &RunRecord) -> String {
    strip_str(&written(|out| TextReport::new(out).summary(record))).to_string()
}
