//! Quotes what the containers logged, and which of their lookups, connections and health checks
//! failed, while a request or the startup failed.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use squall_record::log::is_error;
use squall_record::untrusted::one_line;
use squall_record::{Event, HttpResult, Line, Name, RunRecord, pod_name};
use squall_scenario::mask_body_credentials;

use crate::diagnosis;

/// How long after a response its server may still log the error.
pub const LOG_DELAY: Duration = Duration::from_millis(20);

const HOSTS_MAX: usize = 3;

/// Maximum number of log lines per host.
const LINES_MAX: usize = 6;

const UNLOGGED_ERRORS_MAX: usize = 6;
const LINE_CHARS_MAX: usize = 240;

/// A request that failed without any fault.
#[derive(Clone, Debug)]
pub struct FailedRequest {
    /// Identifies the request, as in `POST /orders`.
    pub name: String,
    pub result: HttpResult,
    /// The response body, or the error of an operation. It may be truncated.
    pub body: String,
    /// From sending until the result, in microseconds since the start of the run.
    pub period_us: RangeInclusive<u64>,
}

/// The logs and unlogged errors of a run. Each method returns a note of several lines.
#[derive(Clone, Copy)]
pub struct Evidence<'a> {
    pub record: &'a RunRecord,
    /// See [`Journal::unlogged_errors`](crate::journal::Journal::unlogged_errors).
    pub unlogged_errors: &'a [Line],
}

impl Evidence<'_> {
    /// Describes the response to a request, with the logs and unlogged errors during it.
    pub fn of_request(self, request: &FailedRequest) -> String {
        let mut body = Vec::from_iter(request.body.split_whitespace()).join(" ");
        mask_body_credentials([&mut body]);
        let result = match request.result {
            HttpResult::Status(status) => format!("status {status}"),
            result => result.to_string(),
        };
        let head = format!("{}: {result} {}", request.name, one_line(&body, LINE_CHARS_MAX));
        let starts = self.record.events.iter().filter(|it| it.event == Event::ContainerStarted);
        let containers = BTreeSet::from_iter(starts.map(|timed| pod_name(timed.host.as_str())));
        let end_us = request.period_us.end() + LOG_DELAY.as_micros() as u64;
        let quotation = self.quote(|line| {
            (*request.period_us.start()..=end_us).contains(&line.at_us)
                && containers.contains(pod_name(line.host.as_str()))
        });
        format!("{}{quotation}", head.trim_end())
    }

    /// Returns the logs and unlogged errors of failed or unready containers, if they have any.
    pub fn of_startup(self) -> Option<String> {
        let mut hosts = diagnosis::unhealthy_hosts(self.record, u64::MAX);
        hosts.truncate(HOSTS_MAX);
        // Network errors have the name of the pod.
        let quotation = self.quote(|line| {
            hosts.iter().any(|it| *it == line.host || pod_name(it.as_str()) == line.host.as_str())
        });
        (!quotation.is_empty()).then(|| format!("during startup:{quotation}"))
    }

    /// Returns the selected log lines by host, then the unlogged errors. Each starts a new line.
    fn quote(self, is_selected: impl Fn(&Line) -> bool) -> String {
        let lines = distinct(self.record.log.output().filter(|line| is_selected(line)));
        let mut seen = BTreeSet::<&Name>::new();
        let hosts = lines.iter().map(|line| &line.host).filter(|host| seen.insert(host));
        let mut hosts = Vec::from_iter(hosts);
        hosts.sort_by_cached_key(|host| {
            !lines.iter().any(|it| it.host == **host && is_error(&it.text))
        });
        let mut text = String::new();
        for host in hosts.into_iter().take(HOSTS_MAX) {
            let log = lines.iter().filter(|line| line.host == *host).map(|line| &*line.text);
            let mut log = Vec::from_iter(shorten(log.collect()).into_iter().map(str::to_owned));
            mask_body_credentials(&mut log);
            for line in log {
                text += &format!("\n  {host} | {}", one_line(line.trim_end(), LINE_CHARS_MAX));
            }
        }
        let errors = distinct(self.unlogged_errors.iter().filter(|line| is_selected(line)));
        for error in &errors[errors.len().saturating_sub(UNLOGGED_ERRORS_MAX)..] {
            let mut line = error.text.clone();
            mask_body_credentials([&mut line]);
            text += &format!("\n  {}: {}", error.host, one_line(&line, LINE_CHARS_MAX));
        }
        text
    }
}

/// Removes empty lines, and all but the last occurrence of a repeated line.
fn distinct<'a>(lines: impl DoubleEndedIterator<Item = &'a Line>) -> Vec<&'a Line> {
    let mut seen = BTreeSet::new();
    let is_kept = |it: &&'a Line| !it.text.trim().is_empty() && seen.insert((&it.host, &it.text));
    let mut lines = Vec::from_iter(lines.rev().filter(is_kept));
    lines.reverse();
    lines
}

/// Keeps the last errors of a long log, and then its last lines that are not indented. Replaces
/// each gap with `…`.
fn shorten(lines: Vec<&str>) -> Vec<&str> {
    let newest_first = (0..lines.len()).rev();
    let errors = newest_first.clone().filter(|index| is_error(lines[*index])).take(LINES_MAX - 2);
    let unindented = newest_first.clone().filter(|index| !lines[*index].starts_with([' ', '\t']));
    let mut seen = BTreeSet::new();
    let ranked = errors.chain(unindented).chain(newest_first).filter(|index| seen.insert(*index));
    let kept = BTreeSet::from_iter(ranked.take(LINES_MAX));
    let lines =
        lines.iter().enumerate().map(|(at, line)| if kept.contains(&at) { line } else { "…" });
    let mut lines = Vec::from_iter(lines);
    lines.dedup();
    lines
}

#[cfg(test)]
mod tests {
    use squall_record::TimedEvent;

    use super::*;

    #[test]
    fn request_has_its_response_and_only_the_lines_and_errors_of_its_period() {
        let mut record = RunRecord::default();
        record.events.push(TimedEvent::new(0, "api", Event::ContainerStarted));
        let lines = [
            (9, "before"),
            (10, "no table"),
            (11, "no table"),
            (25, "/a?token=hunter2x"),
            (90_000, "late"),
        ];
        record.log.lines.extend(lines.map(|(at_us, text)| Line::new(at_us, "api", text)));
        let errors = [(5, "api", "before"), (12, "api", "refused"), (12, "client", "refused")];
        let unlogged_errors = &errors.map(|(at_us, host, text)| Line::new(at_us, host, text));
        let request = FailedRequest {
            name: "POST /a".into(),
            result: HttpResult::Status(500),
            body: "{\n  \"token\": \"hunter2x\"}".into(),
            period_us: 10..=20,
        };
        assert_eq!(
            Evidence { record: &record, unlogged_errors }.of_request(&request),
            "POST /a: status 500 { \"token\": \"***\"}\n  api | no table\n  api | /a?token=***\n  api: refused"
        );
    }

    #[test]
    fn long_log_keeps_its_errors_and_its_last_unindented_lines() {
        let shortened = |log: &str| shorten(log.split(',').collect()).join(",");
        assert_eq!(shortened("a, 1, 2,b"), "a, 1, 2,b");
        assert_eq!(shortened("a, 1, 2, 3, 4, 5, 6, 7,b"), "a,…, 4, 5, 6, 7,b");
        assert_eq!(shortened("a, error,c,d,e,f,g,h,i"), "…, error,…,e,f,g,h,i");
    }
}
