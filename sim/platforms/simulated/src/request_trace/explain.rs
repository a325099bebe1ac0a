//! Explains a request's outcome: descends the exchange tree to the root cause, and finds the fault
//! that affected it.

use std::io::ErrorKind;

use squall_container::images::haproxy::{ServerStateChange, server_state_change};
use squall_record::{Event, Failure, HttpResult, RequestTrace, RunRecord};

use super::exchange::{ExchangeEnd, TracedExchange};
use super::fault::{MatchedFault, format_time, is_stopped, latest_active_fault};
use super::summary::MessageKind;

const REASONS_MAX: usize = 3;
/// Maximum length in bytes of a quoted log line.
const LINE_MAX: usize = 160;
/// A response that takes longer than this counts as slow.
const SLOW_US: u64 = 50_000;

/// Adds the explanation of a request's outcome, and the faults involved, to its trace.
pub(super) fn explain_outcome(
    record: &RunRecord,
    request: usize,
    tree: &[TracedExchange],
    trace: &mut RequestTrace,
) {
    let sample = &record.requests[request];
    let case = Analysis { record, tree, until_us: sample.ended_us() };
    // Repeated failures between the same two hosts are reported once, with a count.
    let mut guilty: Vec<(&TracedExchange, usize, usize)> = Vec::new();
    for index in case.root_causes(0, sample.is_ok()) {
        let exchange = &tree[index];
        let is_same =
            |known: &TracedExchange| known.from == exchange.from && known.to == exchange.to;
        match guilty.iter_mut().find(|(known, ..)| is_same(known)) {
            Some((_, _, times)) => *times += 1,
            None => guilty.push((exchange, index, 1)),
        }
    }
    let (mut reasons, mut doubt): (Vec<String>, _) = (Vec::new(), None);
    for (exchange, index, times) in guilty.iter().copied().take(REASONS_MAX) {
        let faults = MatchedFault::affecting(record, exchange, case.end_us(exchange));
        let reported = case.describe(exchange, times, &faults);
        let more = if faults.is_empty() { case.extra_context(exchange) } else { String::new() };
        doubt = doubt.or_else(|| case.uncertainty_note(index));
        reasons.push(reported + &more);
        for fault in faults {
            fault.add_to(trace);
        }
    }
    if guilty.len() > REASONS_MAX {
        reasons.push(format!("{} more failed", guilty.len() - REASONS_MAX));
    }
    let got = match sample.outcome {
        HttpResult::Status(status) => format!("got {status}"),
        HttpResult::Reported(outcome) => format!("was reported as {outcome}"),
        HttpResult::Failure(failure) => match rejection_reason(record, request) {
            Some(reason) => format!("failed ({failure}: {reason})"),
            None => format!("failed ({failure})"),
        },
    };
    let reasons = if reasons.is_empty() {
        let fault = super::fault::latest_active_fault(record, sample.sent_us);
        let hint = fault.map(|fault| format!("; the latest fault was {fault}"));
        format!("no packets were sent for it{}", hint.unwrap_or_default())
    } else {
        reasons.join("; then ")
    };
    let after = format_duration(sample.latency_us);
    let doubt = doubt.unwrap_or_default();
    trace.why = format!("Request {request} {got} after {after}: {reasons}{doubt}");
}

/// Returns the reason why the client rejected a response. Unless an operation or a violation has
/// it, the record contains only the first few reasons of each phase.
fn rejection_reason(record: &RunRecord, request: usize) -> Option<String> {
    let sample = &record.requests[request];
    if !matches!(sample.outcome, HttpResult::Failure(Failure::Unexpected | Failure::Tls)) {
        return None;
    }
    let mut properties = record.summary.invariants.iter().filter(|one| one.property.is_some());
    let violation = properties.find(|one| one.blames == [request]).map(|one| &one.detail);
    if let Some(reason) = sample.operation.as_ref().and_then(|one| one.error.as_ref()).or(violation)
    {
        return Some(reason.clone());
    }
    let phase = record.summary.phases.iter().rfind(|phase| {
        phase.moved.from_earlier.contains(&request) || phase.from_ms * 1000 <= sample.sent_us
    })?;
    match phase.answers.get(&sample.outcome.to_string())?.as_slice() {
        [reason] => Some(reason.clone()),
        reasons => Some(format!("reasons in this phase include {}", reasons.join("; "))),
    }
}

struct Analysis<'a> {
    record: &'a RunRecord,
    tree: &'a [TracedExchange],
    /// The time at which the client received its response or timed out.
    until_us: u64,
}

impl Analysis<'_> {
    fn end_us(&self, exchange: &TracedExchange) -> u64 {
        exchange.end.map_or(self.until_us, |(end_us, _)| end_us)
    }

    fn length_us(&self, exchange: &TracedExchange) -> u64 {
        self.end_us(exchange).saturating_sub(exchange.began_us)
    }

    /// Returns the downstream exchanges that explain the outcome of exchange `index`: those that
    /// failed, or the one that took most of the time.
    fn root_causes(&self, index: usize, is_fine: bool) -> Vec<usize> {
        let whole_us = match index {
            0 => self.until_us - self.tree[0].began_us,
            index => self.length_us(&self.tree[index]),
        };
        let below = (index + 1..).zip(&self.tree[index + 1..]);
        let children = below.filter(|(_, child)| child.parent == Some(index));
        let children: Vec<_> =
            children.filter(|(_, child)| !self.is_caused_by_caller(child)).collect();
        let longest = children.iter().max_by_key(|(_, child)| self.length_us(child));
        let longest = longest.filter(|(_, child)| self.length_us(child) * 2 >= whole_us);
        let bad = children.iter().filter(|(_, child)| !child.is_success());
        // A quick failure long before the end does not explain the latency.
        let is_handled = |child: &TracedExchange| {
            let is_short = self.length_us(child) * 10 < whole_us;
            let end_us = longest.map_or(0, |(_, longest)| self.end_us(longest));
            whole_us >= SLOW_US && is_short && self.end_us(child) < end_us
        };
        let bad = bad.filter(|(_, child)| !is_handled(child));
        let bad: Vec<usize> = bad.map(|(child, _)| *child).collect();
        let guilty = if !is_fine && !bad.is_empty() {
            bad
        } else if whole_us < SLOW_US && index > 0 {
            Vec::new()
        } else {
            longest.map_or(bad, |(child, _)| vec![*child])
        };
        let explained = guilty.into_iter().flat_map(|child| {
            let exchange = &self.tree[child];
            let below = self.root_causes(child, exchange.is_success());
            // An exchange within one host is not a useful explanation.
            if below.is_empty() && exchange.from != exchange.to { vec![child] } else { below }
        });
        explained.collect()
    }

    /// Returns true if the exchange failed because of the caller: its process exited or was paused,
    /// or the response arrived but was not read.
    fn is_caused_by_caller(&self, exchange: &TracedExchange) -> bool {
        let is_unread = exchange.end.is_none() && exchange.has_response_arrived();
        let has_died = matches!(exchange.end, Some((_, ExchangeEnd::CallerExited)));
        let until_us = self.end_us(exchange);
        let is_bad = !exchange.is_success();
        has_died
            || is_unread
            || (is_bad && is_stopped(self.record, &exchange.from, exchange.began_us, until_us))
    }

    /// Describes the outcome of an exchange as a clause.
    fn describe(
        &self,
        exchange: &TracedExchange,
        times: usize,
        faults: &[MatchedFault<'_>],
    ) -> String {
        let took = format_duration(self.length_us(exchange));
        let packets = exchange.packets.iter();
        let lost = packets.filter(|packet| packet.arrived_us.is_none());
        let what = match exchange.end.map(|(_, end)| end) {
            Some(ExchangeEnd::Responded) => match (exchange.response(), lost.count()) {
                (Some(output), _) if output.kind == MessageKind::Error => {
                    format!("returned {}", output.text)
                }
                (_, 0) => format!("responded after {took}"),
                (_, 1) => format!("responded after {took}, because a packet was lost"),
                (_, lost) => format!("responded after {took}, because {lost} packets were lost"),
            },
            Some(ExchangeEnd::ClosedByPeer) => {
                "closed the connection without a response".to_owned()
            }
            Some(ExchangeEnd::Failed(ErrorKind::ConnectionRefused)) => {
                "refused the connection".to_owned()
            }
            Some(ExchangeEnd::Failed(ErrorKind::ConnectionReset | ErrorKind::BrokenPipe)) => {
                "reset the connection".to_owned()
            }
            Some(ExchangeEnd::Failed(ErrorKind::HostUnreachable)) => "was unreachable".to_owned(),
            Some(
                ExchangeEnd::Failed(_) | ExchangeEnd::ClosedByCaller | ExchangeEnd::CallerExited,
            )
            | None => {
                format!("did not respond within {took}")
            }
        };
        let (done, lasting): (Vec<_>, Vec<_>) = faults.iter().partition(|fault| fault.is_action());
        // Mention only the first of each kind; the trace lists all faults.
        let done = done.first().map(|fault| format!("was {} and ", fault.describe()));
        let lasting = lasting.first().map(|fault| format!(" ({})", fault.describe()));
        let (done, lasting) = (done.unwrap_or_default(), lasting.unwrap_or_default());
        let times = match times {
            1 => String::new(),
            times => format!(", {times} times"),
        };
        let (from, to) = (&exchange.from, &exchange.to);
        format!("{from} called {to}, which {done}{what}{times}{lasting}")
    }

    /// For an error that no fault explains, returns the callee's related log line and any fault
    /// active on other hosts. The callee may have reacted to such a fault earlier.
    fn extra_context(&self, exchange: &TracedExchange) -> String {
        let is_refusal = match exchange.end {
            Some((_, ExchangeEnd::Responded)) => !exchange.is_success(),
            Some((_, end)) => matches!(end, ExchangeEnd::ClosedByPeer | ExchangeEnd::Failed(_)),
            None => false,
        };
        if !is_refusal {
            return String::new();
        }
        let end_us = self.end_us(exchange);
        let output =
            self.related_log_line(exchange, end_us).map(|output| format!("; it logged {output}"));
        let wrong = latest_active_fault(self.record, end_us)
            .map(|what| format!("; active fault elsewhere: {what}"));
        output.unwrap_or_default() + &wrong.unwrap_or_default()
    }

    /// Returns the callee's error log line during the exchange, or else an earlier event, such as a
    /// backend going down.
    fn related_log_line(&self, exchange: &TracedExchange, end_us: u64) -> Option<String> {
        let quote = |at_us: u64, text: &str| {
            let text = &text[..text.floor_char_boundary(LINE_MAX)];
            format!("at {}: \"{text}\"", format_time(at_us))
        };
        let lines = &self.record.log.lines;
        let from = lines.partition_point(|line| line.at_us < exchange.began_us);
        let to = lines.partition_point(|line| line.at_us <= end_us);
        let mut meanwhile = lines[from..to].iter().rev();
        let is_error_line = |text: &str| {
            ["[error]", "ERROR", "FATAL", "WARN"].iter().any(|word| text.contains(word))
        };
        if let Some(line) =
            meanwhile.find(|line| line.host == exchange.to && is_error_line(&line.text))
        {
            return Some(quote(line.at_us, &line.text));
        }
        // If the scenario specifies preemptions, the last one is the likely cause.
        let mut earlier = lines[..to].iter().rev();
        if let Some(line) = earlier.find(|line| line.host == exchange.to && line.is_preemption) {
            return Some(quote(line.at_us, &line.text));
        }
        let events = self.record.events.iter().rev();
        let mut before = events.skip_while(|timed| timed.at_us > end_us);
        let note = before.find(|timed| {
            let is_failure = match &timed.event {
                Event::ContainerExited(_)
                | Event::ProcessCrashed { .. }
                | Event::ProcessFailed(_)
                | Event::Unhealthy => true,
                Event::ServerChanged(line) => {
                    server_state_change(line) != Some(ServerStateChange::Up)
                }
                _ => false,
            };
            timed.host == exchange.to && is_failure
        })?;
        Some(quote(note.at_us, &note.event.to_string()))
    }

    /// Returns a caveat if the attribution of an exchange to this request is uncertain.
    fn uncertainty_note(&self, mut index: usize) -> Option<String> {
        while self.tree[index].rivals() == 0 {
            index = self.tree[index].parent?;
        }
        // A client opens connections in the order of its requests, so this attribution is reliable.
        if self.tree[index].parent == Some(0) {
            return None;
        }
        let exchange = &self.tree[index];
        let others = match exchange.rivals() {
            1 => "another request".to_owned(),
            rivals => format!("{rivals} other requests"),
        };
        let from = &exchange.from;
        Some(format!("; this is uncertain, because {from} was handling {others} at the time"))
    }
}

fn format_duration(us: u64) -> String {
    match us {
        us if us < 1_000_000 => format!("{:.1} ms", us as f64 / 1e3),
        us => format!("{:.2} s", us as f64 / 1e6),
    }
}
