//! The explanation of a failure: a headline that states a recorded fact, the evidence for it, and what changed.

use std::collections::BTreeSet;
use std::ops::Range;

use squall_record::untrusted::one_line;
use squall_record::{
    ContactKind, Failure, HttpResult, Invariant, Name, Pods, PropertyKind, RequestRecord,
    RunRecord, Signature, Summary, THE_SYSTEM_STARTS, ValueCause, ValueTrace, Versions,
};

use crate::changes::Changes;
use crate::evidence::{self, LINE_CHARS_MAX};
use crate::time::{clock, column};
use crate::{checks, dump, reasons, termination, values};

/// The length of an indented line that fits in 120 columns.
pub(crate) const LINE_CHARS: usize = 117;

const TITLE_CHARS_MAX: usize = 2 * LINE_CHARS;

/// The number of lines of output, of operations or of a stack that every size allows.
const DETAILS_MIN: usize = 5;

/// The size of an explanation.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Size {
    lines: usize,
    /// Maximum length of a line, in characters.
    chars: usize,
}

impl Size {
    /// Returns the size with which the default report of a run has about 20 lines of 120 columns.
    pub(crate) fn brief(summary: &Summary) -> Self {
        let failed = checks::all_checks(summary).filter(|it| it.passed != Some(true)).count();
        let notes = summary.notes.len().min(1) + summary.verdict_notes().len();
        Self { lines: 10_usize.saturating_sub(failed + notes).max(5), chars: LINE_CHARS }
    }

    pub(crate) const FULL: Self = Self { lines: 36, chars: LINE_CHARS_MAX };
}

/// Times are microseconds since the start of the run.
pub(crate) struct Explanation<'a> {
    pub(crate) title: String,
    /// The events that show the failure, with their times.
    events: Vec<(u64, String)>,
    /// The evidence without a time: output, operations, a stack.
    details: Vec<String>,
    pub(crate) help: Option<&'a str>,
    /// `None` if the system did not start.
    pub(crate) changes: Option<Changes<'a>>,
    size: Size,
}

impl<'a> Explanation<'a> {
    /// Returns the explanation of a run's default failure.
    pub(crate) fn first(record: &'a RunRecord, size: Size) -> Option<Self> {
        Signature::all(&record.summary).first().map(|it| Self::new(record, it, size))
    }

    pub(crate) fn new(record: &'a RunRecord, failure: &Signature, size: Size) -> Self {
        let check = failure.invariant(&record.summary);
        let value = check.and_then(|check| values::distinct(record, check).into_iter().next());
        let requests: Vec<_> = match (check, failure.phase(&record.summary)) {
            (Some(check), _) => {
                check.blames.iter().filter_map(|it| record.requests.get(*it)).collect()
            }
            (_, phase) => {
                phase.iter().flat_map(|it| record.phase_requests(it)).map(|it| it.1).collect()
            }
        };
        let failed = requests.iter().filter(|it| it.has_failed() && !it.is_reported());
        // A client may ignore a status such as 404.
        let failed = failed.max_by_key(|it| !matches!(it.outcome, HttpResult::Status(400..500)));

        let at_us = record.failure_us(Some(failure)).unwrap_or(u64::MAX);
        let mut explanation = Self {
            title: format!("{} failed", failure.check),
            events: Vec::new(),
            details: Vec::new(),
            help: check.and_then(|it| it.help.as_deref()),
            changes: None,
            size,
        };
        let (period_us, focus_us) = match (value, failed) {
            _ if check.is_some_and(|it| it.name == THE_SYSTEM_STARTS) => {
                explanation.title = "the system did not start".to_owned();
                return explanation;
            }
            _ if let Some(check) = check.filter(|it| !it.evidence.is_empty()) => {
                explanation.title.clone_from(&check.detail);
                explanation.details.clone_from(&check.evidence);
                (requests.first().map_or(0, |it| it.sent_us)..at_us, at_us)
            }
            (Some(value), _) if value.cause != ValueCause::Untraceable => {
                explanation.add_value(value)
            }
            (None, Some(request)) if check.is_none_or(|it| it.anomalies.is_empty()) => {
                if let Some(event) = termination::late_requests(record, &requests) {
                    explanation.events.push(event);
                    explanation.help.get_or_insert(termination::HELP);
                }
                explanation.add_request(record, request)
            }
            _ => {
                check.inspect(|check| explanation.add_check(record, check, at_us));
                explanation.details.extend(value.iter().flat_map(|it| it.notes.clone()));
                // With several operations, the first is the last that is known to be correct.
                let from_us = requests.iter().filter(|_| requests.len() > 1).map(|it| it.sent_us);
                (from_us.min().unwrap_or(0).min(at_us)..at_us, at_us)
            }
        };

        explanation.title = one_line(&explanation.title, TITLE_CHARS_MAX);
        explanation.changes = Some(Changes::new(record, period_us, focus_us));
        explanation
    }

    /// Returns the events and the changes in time order, followed by the details.
    pub(crate) fn lines(&self) -> Vec<String> {
        let Size { lines, chars } = self.size;
        let left = lines.saturating_sub(self.events.len() + self.details.len()).max(lines / 3);
        let event_chars = chars - "000.000 s  ".len();
        let mut events =
            Vec::from_iter(self.changes.iter().flat_map(|it| it.select(left, event_chars)));
        events.extend(
            self.events
                .iter()
                .map(|(at_us, text)| (*at_us, one_line(text.trim_end(), event_chars))),
        );

        let details = self.details.iter().map(|line| one_line(line.trim_end(), LINE_CHARS_MAX));
        timeline(events).into_iter().chain(details).collect()
    }

    /// This and the next method return the period of the changes, and the time of the failure.
    fn add_value(&mut self, value: &'a ValueTrace) -> (Range<u64>, u64) {
        self.title = value.cause.to_string();
        self.events.clone_from(&value.evidence);
        self.details.clone_from(&value.notes);
        self.help = value.help.as_deref();
        (value.period_us.clone(), value.at_us)
    }

    /// Shows the series of a client's failures that includes `failed`, and the success before it.
    fn add_request(&mut self, record: &RunRecord, failed: &RequestRecord) -> (Range<u64>, u64) {
        let is_deployment = record.events.iter().any(|it| it.is_deployment());
        // A page may work while its scripts do not.
        let is_same = |it: &&RequestRecord| {
            it.client == failed.client && (it.step == failed.step || !is_deployment)
        };
        let own = record.requests.iter().filter(is_same);
        let success = own.clone().rfind(|it| !it.has_failed() && it.sent_us < failed.sent_us);
        let success_us = success.map(|it| it.sent_us);
        let later = own.filter(|it| Some(it.sent_us) > success_us);
        let failures = Vec::from_iter(later.take_while(|it| it.has_failed()));
        let last =
            failures.iter().copied().rfind(|it| it.outcome == failed.outcome).unwrap_or(failed);

        // Only the last error response of each client has its body. The start of an HTML page does not show the error.
        let body = last.body.as_ref().map(Name::as_str).filter(|it| !it.starts_with('<'));
        if matches!(last.outcome, HttpResult::Failure(Failure::Unexpected | Failure::Tls)) {
            self.details = reasons::first(&record.summary);
        }

        let request = record.origin.describe_request(last);
        self.title = format!("`{request}` fails: {} {}", last.outcome, body.unwrap_or_default());
        self.title.truncate(self.title.trim_end().len());

        let server = server(record, &last.client).map(|it| format!(" to {it}")).unwrap_or_default();
        self.events.extend(success_us.map(|us| (us, format!("a request{server} succeeded"))));
        let series = match failures[..] {
            [first, _, ..] => {
                format!("; {} failed in a row from {}", failures.len(), clock(first.sent_us))
            }
            _ => String::new(),
        };
        self.events.push((last.ended_us(), format!("a request{server} failed{series}")));
        self.details.extend(describe_hosts(record, last));
        (success_us.unwrap_or(0)..last.ended_us(), last.ended_us())
    }

    /// Shows the output, the operations or the stack that the check has recorded.
    fn add_check(&mut self, record: &RunRecord, check: &Invariant, at_us: u64) {
        let property = check.property.as_ref();
        let lines_max = (self.size.lines / 2).max(DETAILS_MIN);
        let example = property.and_then(|it| it.example.as_ref());
        let container = example.map(|it| format!(" in {}", it.container)).unwrap_or_default();
        self.title = match check.anomalies[..] {
            [] => format!("{} failed{container} at {}", check.name, clock(at_us)),
            // The result of the check only counts the anomalies.
            _ => check.detail.clone(),
        };

        self.details
            .extend(property.and_then(|it| it.location.as_ref()).map(|it| format!("at {it}")));
        // The output of a built-in check is a container's log, of which the changes have the new lines.
        let output =
            property.filter(|it| it.kind != PropertyKind::Default || self.size == Size::FULL);
        self.details.extend(output.into_iter().flat_map(|it| evidence::output(it, lines_max)));
        let operations = evidence::operations(record, check, lines_max);
        self.details.extend(operations.iter().map(|line| one_line(line, self.size.chars)));
        let stack = record.stacks.iter().find(|it| it.at_us == at_us);
        self.details.extend(
            stack.iter().flat_map(|it| dump::stack_lines(it, lines_max)).take(lines_max + 1),
        );
    }
}

/// Returns `web-7d-x (old version) responded; meanwhile there were calls to prices-5f-y (new version)`.
fn describe_hosts(record: &RunRecord, request: &RequestRecord) -> Option<String> {
    let versions = Versions::new(record);
    let mut hosts = request
        .hosts
        .iter()
        .map(|it| format!("{it}{}", versions.suffix(it.as_str(), request.sent_us)));
    let first = hosts.next()?;
    Some(match Vec::from_iter(hosts).join(", ") {
        called if called.is_empty() => format!("{first} responded"),
        called => format!("{first} responded; meanwhile there were calls to {called}"),
    })
}

/// Formats events with their times, in time order.
pub(crate) fn timeline(mut events: Vec<(u64, String)>) -> Vec<String> {
    events.sort_by_key(|(at_us, _)| *at_us);
    events.iter().map(|(at_us, text)| format!("{}  {text}", column(*at_us))).collect()
}

/// Returns the service to which a client sent its requests, if there is only one.
fn server<'a>(record: &'a RunRecord, client: &Name) -> Option<&'a str> {
    let pods = Pods::new(&record.changes);
    let requests = record.contacts_of(client, 0).filter(|it| it.kind == ContactKind::Request);
    let mut servers = BTreeSet::from_iter(requests.map(|it| pods.service(it.peer.as_str())));
    servers.pop_first().filter(|_| servers.is_empty())
}
