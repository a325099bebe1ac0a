//! Collects the events and log lines of a run.
//!
//! The platform writes control plane events and process output, the runner writes faults, and the
//! run record is built from the result. Lines and events are bounded.

mod activities;
mod messages;
mod probes;
mod retention;
mod stacks;

use std::collections::BTreeMap;
use std::sync::MutexGuard;
use std::time::Duration;

use squall_host::Mutex;
use squall_record::dump::StackDump;
use squall_record::log::LAST_LINES_WINDOW_US;
use squall_record::{
    Event, Line, Log, Name, Pod, RejectedSyscall, RunRecord, Startup, State, StateChange,
    TargetActivity, TimedEvent, micros,
};

use crate::runner::leaders::InferredLeaders;
pub(crate) use messages::Reports;

/// Maximum length of a stored line, in bytes.
const LINE_BYTES_MAX: usize = 4096;

/// Number of trailing log lines shown to explain why a process exited.
const LAST_LINES: usize = 3;

/// Maximum number of stored events.
const EVENTS_MAX: usize = 100_000;

/// Maximum number of stored unlogged errors. Only those before the first fault are reported.
const UNLOGGED_ERRORS_MAX: usize = 20_000;

/// Maximum number of stored notes.
const NOTES_MAX: usize = 30;

#[derive(Debug, Default)]
pub struct Journal(
    Mutex<JournalContents>,
    Mutex<Reports>,
    Mutex<Vec<Line>>,
    Mutex<InferredLeaders>,
);

#[derive(Debug, Default)]
pub struct JournalContents {
    pub events: Vec<TimedEvent>,
    pub changes: Vec<StateChange>,
    pub(crate) activities: Vec<TargetActivity>,
    pub(crate) stacks: Vec<StackDump>,
    pub log: Log,
    /// The texts by whose last occurrence in the log a role is resolved.
    role_texts: Vec<String>,
    /// Notes about things that the report's reader may not expect.
    pub notes: Vec<String>,
    /// See [`squall_record::Summary::startups`].
    pub startups: BTreeMap<String, Startup>,
    /// See [`squall_record::RunRecord::start_cost`].
    pub start_cost: Duration,
    probes: probes::Probes,
    /// See [`squall_record::Summary::unsupported`].
    pub unsupported: Vec<String>,
    /// The rejected syscalls of each container, in order of first use.
    pub(crate) rejected_calls: Vec<RejectedSyscall>,
    /// See [`squall_record::Summary::nondeterminism`].
    pub nondeterminism: Vec<String>,
}

impl Journal {
    pub fn new() -> Self {
        Self::default()
    }

    /// Records an event on `host` at the virtual time `at`.
    pub fn record_event(&self, at: Duration, host: &str, event: Event) {
        self.record(TimedEvent::new(micros(at), host, event));
    }

    /// Records a fully specified event.
    pub(crate) fn record(&self, timed: TimedEvent) {
        let JournalContents { events, unsupported, .. } = &mut *self.0.lock();
        push_bounded(events, unsupported, timed);
    }

    /// Adds a note to the report, unless it is a duplicate.
    pub fn add_note(&self, what: String) {
        push_distinct(&mut self.0.lock().notes, what);
    }

    /// Records a failed lookup, connection, health check, probe or hook.
    pub fn record_unlogged_error(&self, at: Duration, host: &str, text: &str) {
        let mut errors = self.2.lock();
        if errors.len() < UNLOGGED_ERRORS_MAX {
            errors.push(Line::new(micros(at), host, text));
        }
    }

    /// Returns the first errors of [`Self::record_unlogged_error`], also after the run. Only the
    /// simulation records them.
    pub fn unlogged_errors(&self) -> MutexGuard<'_, Vec<Line>> {
        self.2.lock()
    }

    pub(crate) fn leaders(&self) -> MutexGuard<'_, InferredLeaders> {
        self.3.lock()
    }

    /// Records a start of a service, unless an earlier start was listening sooner.
    pub fn record_startup(&self, service: &str, startup: Startup) {
        let startups = &mut self.0.lock().startups;
        let fastest = startups.entry(service.to_owned()).or_insert(startup);
        if startup.listening_ms.unwrap_or(u64::MAX) <= fastest.listening_ms.unwrap_or(u64::MAX) {
            *fastest = startup;
        }
    }

    pub fn add_start_cost(&self, cost: Duration) {
        self.0.lock().start_cost += cost;
    }

    /// Records the new state of a pod or of a service's endpoints, effective at time `at`.
    pub fn record_state(&self, at: Duration, state: State) {
        let at_us = micros(at);
        let JournalContents { changes, unsupported, .. } = &mut *self.0.lock();
        push_bounded(changes, unsupported, StateChange { at_us, state });
    }

    /// Logs the description of a preemption.
    pub fn record_preemption(&self, at: Duration, host: &str, text: &str) {
        // The guest controls the names of its program and of its functions.
        self.push_line(at, host, &squall_record::untrusted::plain_text(text), true);
    }

    /// Appends to the log. A proxy's line about a server going up or down is also recorded as an
    /// event.
    fn append_line(&self, at: Duration, host: &str, text: &str) {
        if squall_container::images::haproxy::is_server_state_change(text) {
            self.record_event(at, host, Event::ServerChanged(text.to_owned()));
        }
        self.push_line(at, host, text, false);
    }

    fn push_line(&self, at: Duration, host: &str, text: &str, is_preemption: bool) {
        let text = &text[..text.floor_char_boundary(LINE_BYTES_MAX)];
        self.0.lock().push_line(Line { is_preemption, ..Line::new(micros(at), host, text) });
    }

    /// Keeps each host's last lines with this text, however long the log becomes.
    pub(crate) fn retain_lines_with(&self, text: &str) {
        self.0.lock().role_texts.push(text.to_owned());
    }

    /// Returns what programs have reported: properties, operations and requests to the runner.
    pub(crate) fn reports(&self) -> MutexGuard<'_, Reports> {
        self.1.lock()
    }

    /// Records a panic in a user program.
    pub fn record_panic(&self, at: Duration, host: &str, text: &str) {
        self.add_note(format!("{host} {text}"));
        self.record_event(at, host, Event::Note(text.to_owned()));
        self.record_line(at, host, text);
    }

    /// Calls `read` with the events and log lines recorded so far.
    pub fn with<T>(&self, read: impl FnOnce(&[TimedEvent], &Log) -> T) -> T {
        let inner = self.0.lock();
        read(&inner.events, &inner.log)
    }

    /// Returns a record that has only the events and state changes so far.
    pub fn timeline(&self) -> RunRecord {
        let JournalContents { events, changes, .. } = &*self.0.lock();
        RunRecord { events: events.clone(), changes: changes.clone(), ..RunRecord::default() }
    }

    /// Returns a host's last non-blank log lines, and the error with which its process exited.
    pub fn last_output(&self, host: &str) -> String {
        let inner = self.0.lock();
        let lines = inner.log.output().rev();
        let lines = lines.filter(|line| line.host.as_str() == host);
        let mut lines = lines.filter(|line| !line.text.trim().is_empty()).peekable();
        let end_us = lines.peek().map_or(0, |line| line.at_us);
        let lines = lines.take_while(|line| line.at_us + LAST_LINES_WINDOW_US > end_us);
        let mut last: Vec<&str> = lines.take(LAST_LINES).map(|line| &*line.text).collect();
        last.reverse();
        let mut events = inner.events.iter().rev();
        let error = events.find_map(|timed| {
            let Event::ProcessFailed(error) = &timed.event else {
                return None;
            };
            (timed.host.as_str() == host).then_some(error.as_str())
        });
        last.extend(error.filter(|error| last.last() != Some(error)));
        last.join("; ")
    }

    /// Returns the state changes so far.
    pub(crate) fn changes(&self) -> Vec<StateChange> {
        self.0.lock().changes.clone()
    }

    /// Returns the pods that exist now, sorted by name.
    pub(crate) fn pods(&self) -> Vec<Pod> {
        let inner = self.0.lock();
        let mut pods = BTreeMap::new();
        for change in &inner.changes {
            match &change.state {
                State::Pod(pod) => drop(pods.insert(&pod.name, pod)),
                State::PodGone { name } => drop(pods.remove(name)),
                State::Endpoints { .. } => {}
            }
        }
        pods.into_values().cloned().collect()
    }

    /// Returns the current pods, grouped by node.
    pub(crate) fn nodes(&self) -> BTreeMap<Name, Vec<Name>> {
        let mut nodes: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        for pod in self.pods() {
            if let Some(node) = pod.node {
                nodes.entry(node).or_default().push(pod.name);
            }
        }
        nodes
    }

    pub fn take(&self) -> JournalContents {
        std::mem::take(&mut *self.0.lock())
    }
}

/// Appends an event or a state change. The verdict depends on all of them, so an overflow is unsupported.
fn push_bounded<T>(list: &mut Vec<T>, unsupported: &mut Vec<String>, item: T) {
    if list.len() < EVENTS_MAX {
        list.push(item);
    } else {
        push_distinct(
            unsupported,
            format!("the run has more than {EVENTS_MAX} events; shorten it"),
        );
    }
}

/// Appends a note, unless it is a duplicate or the list is full.
fn push_distinct(notes: &mut Vec<String>, note: String) {
    if notes.len() < NOTES_MAX && !notes.contains(&note) {
        notes.push(note);
    }
}

#[cfg(test)]
mod tests {
    use squall_record::Cause;

    use super::*;

    #[test]
    fn haproxy_server_down_line_becomes_an_event() {
        let journal = Journal::new();
        let at = Duration::from_millis(1500);
        journal.record_line(at, "haproxy", "Server pg/slave2 is DOWN, reason: Layer4 timeout");
        journal.record_line(at, "nginx", "GET /data 200");
        let JournalContents { events, log, .. } = journal.take();
        assert_eq!(log.lines.len(), 2);
        assert_eq!(events.len(), 1);
        assert_eq!((events[0].at_us, events[0].event.cause()), (1_500_000, Cause::Note));
    }

    #[test]
    fn last_output_omits_blank_lines() {
        let journal = Journal::new();
        for line in ["no such table", "", "exiting", " "] {
            journal.record_line(Duration::ZERO, "api", line);
        }
        assert_eq!(journal.last_output("api"), "no such table; exiting");
    }

    #[test]
    fn preemption_is_logged_but_is_not_the_last_output() {
        let journal = Journal::new();
        journal.record_line(Duration::ZERO, "api", "total 999");
        journal.record_preemption(Duration::ZERO, "api", "squall: thread 2 was preempted");
        assert!(journal.last_output("api").ends_with("total 999"));
        assert_eq!(journal.take().log.lines.len(), 2);
    }

    #[test]
    fn preemption_line_is_bounded_plain_text() {
        let journal = Journal::new();
        let text = format!("\x1b[31m{}", "x".repeat(2 * LINE_BYTES_MAX));
        journal.record_preemption(Duration::ZERO, "api", &text);
        assert_eq!(journal.take().log.lines[0].text, "x".repeat(LINE_BYTES_MAX));
    }

    #[test]
    fn overflow_of_events_is_unsupported() {
        let journal = Journal::new();
        for _ in 0..EVENTS_MAX + 2 {
            journal.record_event(Duration::ZERO, "h", Event::ContainerStarted);
        }
        let JournalContents { events, unsupported, .. } = journal.take();
        assert_eq!((events.len(), unsupported.len()), (EVENTS_MAX, 1));
    }
}
