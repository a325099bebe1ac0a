//! Minimal records, whose fields the tests override, and their reports as strings.

use std::io;

use anstream::adapter::strip_str;
use squall_record::{HttpResult, RequestRecord, RunRecord, Summary, Verdict};
use squall_report::text::{TextReport, Verbosity};

pub(crate) fn request_record(
    client: &str,
    sent_us: u64,
    latency_us: u64,
    outcome: HttpResult,
) -> RequestRecord {
    RequestRecord {
        client: client.into(),
        sent_us,
        latency_us,
        outcome,
        backend: None,
        database: None,
        value: None,
        request: None,
        body: None,
        operation: None,
        effect: None,
    }
}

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
