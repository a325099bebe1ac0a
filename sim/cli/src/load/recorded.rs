//! Prints the requests of a recorded run in the format of `squall load`.

use std::io::{self, Write};
use std::time::{Duration, UNIX_EPOCH};

use squall_record::{HttpResult, Name, RequestRecord, RunRecord};

use crate::exit::{CommandExit, check_stdout};
use crate::load::row::RequestRow;
use crate::load::tally::RequestTally;

/// Maximum number of body bytes printed. The record has the full body.
const SHOWN_BYTES_MAX: usize = 200;

/// Prints the requests of one client, or of all clients.
pub(super) fn print(record: &RunRecord, client: Option<&str>) -> Result<RequestTally, CommandExit> {
    let is_asked_for =
        |sample: &RequestRecord| client.is_none_or(|name| sample.client.as_str() == name);
    let mut tally = RequestTally::default();
    let mut out = io::BufWriter::new(io::stdout().lock());
    let mut result = Ok(());
    // Number the requests as `squall why` does.
    let all = (0..).zip(&record.requests);
    for (number, sample) in all.filter(|(_, sample)| is_asked_for(sample)) {
        result = result.and_then(|()| row(record, sample, number, &mut out));
        tally.count(
            &sample.outcome.to_string(),
            sample.backend.as_ref().map(Name::as_str),
            sample.database.as_ref().map(Name::as_str),
            Duration::from_micros(sample.latency_us),
            sample.is_ok(),
        );
    }
    check_stdout(result.and_then(|()| out.flush()))?;
    Ok(tally)
}

fn row(
    record: &RunRecord,
    sample: &RequestRecord,
    number: u64,
    out: &mut impl Write,
) -> io::Result<()> {
    let since = Duration::from_micros(record.epoch_us + sample.sent_us);
    let body = match (&sample.body, sample.outcome) {
        (Some(body), _) => body_preview(body.as_str()),
        // Bodies are only recorded for clients that enable it.
        (None, HttpResult::Status(status)) => format!("(status {status})"),
        (None, HttpResult::Failure(failure)) => format!("error: {failure}"),
    };
    RequestRow {
        number,
        at: UNIX_EPOCH + since,
        backend: sample.backend.as_ref().map(Name::as_str),
        database: sample.database.as_ref().map(Name::as_str),
        body: &body,
    }
    .write(out)
}

/// Returns the start of a body on a single line.
fn body_preview(body: &str) -> String {
    let mut line = body.split_whitespace().collect::<Vec<_>>().join(" ");
    line.truncate(line.floor_char_boundary(SHOWN_BYTES_MAX));
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_request_is_printed_with_simulated_time() {
        let mut record: RunRecord = serde_json::from_str(
            r#"{"summary": {"scenario": "demo", "seed": 7, "verdict": "passed", "virtual_ms": 1, "wall_ms": 1,
                "events": 1, "trace_hash": "", "invariants": [], "phases": []},
            "requests": [
                {"client": "load", "sent_us": 61000000, "latency_us": 5, "outcome": {"status": 200},
                 "backend": "backend-1", "database": "pg2", "body": "{\"users\":3}\n"},
                {"client": "load", "sent_us": 61000001, "latency_us": 5, "outcome": {"status": 200},
                 "body": "LONG"},
                {"client": "load", "sent_us": 62999999, "latency_us": 5, "outcome": {"failure": "gave_up"}}],
            "events": [], "log": {"lines": [], "dropped": 0}, "epoch_us": 1735689600000000}"#,
        )
        .unwrap();
        let long = format!("<p>\n  {}é", "x".repeat(195));
        record.requests[1].body = Some(long.as_str().into());
        let mut out = Vec::new();
        for (sample, number) in record.requests.iter().zip(1..) {
            row(&record, sample, number, &mut out).unwrap();
        }
        let page = format!("<p> {}", "x".repeat(195));
        let page = format!("[02] 00:01:01 | backend=unknown | db=unknown | body={page}\n");
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "[01] 00:01:01 | backend=backend-1 | db=pg2 | body={\"users\":3}\n".to_owned()
                + &page
                + "[03] 00:01:02 | backend=unknown | db=unknown | body=error: gave up\n"
        );
    }
}
