//! Evaluates the default properties on the record, and implements `no-crash` and `no-oom-kill`.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_record::{
    DiskErrorRecipient, Event, Fault, FaultEffects, Name, ProcessSignal, PropertyExample,
    PropertyKind, RunRecord, Symptom,
};
use squall_scenario::file::DefaultProperties;
use squall_scenario::file::property::{
    NO_CRASH, NO_OOM_KILL, NO_UNEXPECTED_EXIT, SERVICES_RECOVER,
};

use super::symptom::{EXCERPT_LINES, excerpt_and_message};
use super::{PropertyTable, exits, recovery};
use crate::journal::LAST_LINES_WINDOW_US;

/// Something that happened to a container, and what it means for a property.
pub(super) struct Observation<'a> {
    pub(super) container: &'a Name,
    pub(super) at_us: u64,
    pub(super) exit_status: Option<i32>,
    pub(super) class: Class,
    pub(super) detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Excused,
    Violation,
    /// The record does not show whether it is a violation.
    Unknown,
}

/// Evaluates the enabled properties until `end_us`. Returns a note for each that excused something.
pub(crate) fn evaluate(
    enabled: &DefaultProperties,
    record: &RunRecord,
    end_us: u64,
    table: &mut PropertyTable,
) -> Vec<String> {
    let effects = FaultEffects::new(record);
    let all: [(_, _, &dyn Fn() -> _); 4] = [
        (NO_UNEXPECTED_EXIT, enabled.no_unexpected_exit(), &|| {
            exits::observe(&effects, enabled.strict_exits())
        }),
        (NO_CRASH, enabled.no_crash, &|| crashes(record, &effects)),
        (NO_OOM_KILL, enabled.no_oom_kill, &|| oom_kills(record)),
        (SERVICES_RECOVER, enabled.services_recover, &|| recovery::observe(&effects, end_us)),
    ];
    let mut notes = Vec::new();
    for (name, _, observe) in all.into_iter().filter(|(_, is_enabled, _)| *is_enabled) {
        let (state, mut observations) = (table.entry(name, PropertyKind::Default), observe());
        observations.retain(|it| it.at_us <= end_us);
        observations.sort_by_key(|it| it.at_us);
        let mut excused = observations.iter().filter(|it| it.class == Class::Excused);
        if let Some(Observation { detail, .. }) = excused.next() {
            let more = Some(excused.count()).filter(|count| *count > 0);
            let more = more.map(|count| format!(", and {count} more")).unwrap_or_default();
            notes.push(format!("`{name}` allows that {detail}{more}"));
        }
        if let Some(unknown) = observations.iter().find(|it| it.class == Class::Unknown) {
            state.mark_inconclusive(unknown.detail.clone());
        }
        observations.retain(|it| it.class == Class::Violation);
        // Report the first violation, and each crash at a new site.
        let mut sites = BTreeSet::new();
        for (index, violation) in observations.into_iter().enumerate() {
            let Observation { container, at_us, exit_status, mut detail, .. } = violation;
            let crash = record.last_crash(container, at_us).filter(|_| name == NO_CRASH);
            let site = crash.and_then(|dump| dump.crash_site());
            let service = effects.pods.service(container.as_str());
            let is_new = site.is_some_and(|site| sites.insert((service, site)));
            let state = match index {
                0 => table.entry(name, PropertyKind::Default),
                _ if is_new => table.repeat(name, PropertyKind::Default),
                _ => continue,
            };
            detail.extend(site.map(|site| format!(" at `{site}`")));
            let (details, message) = last_output(record, container, at_us);
            let example =
                PropertyExample { at_us, container: container.clone(), details, exit_status };
            let symptom = symptom(name, &example, site, message, &effects);
            state.evaluate(false, detail, example, Some(symptom));
        }
    }
    notes
}

/// Identifies a violation by its service, by how the process ended, and by the crash site or else the
/// error message. The log has such a message only if the process terminated itself.
fn symptom(
    property: &str,
    example: &PropertyExample,
    site: Option<&str>,
    message: String,
    effects: &FaultEffects<'_>,
) -> Symptom {
    let PropertyExample { at_us, container, exit_status, .. } = example;
    let service = effects.pods.service(container.as_str());
    let child = effects.record.events.iter().find_map(|timed| match &timed.event {
        Event::ProcessCrashed { program, signal, .. }
            if timed.host == *container && timed.at_us == *at_us =>
        {
            Some((format!(" of {program}"), signal.as_str()))
        }
        _ => None,
    });
    let main =
        exit_status.and_then(|status| exit_signal(effects.record, container, *at_us, status));
    let crash = main.map(|signal| (String::new(), signal)).or(child);
    let (class, has_message) = match (property, crash, *exit_status) {
        (NO_CRASH, Some((program, signal)), _) => match site {
            Some(site) => (format!("{signal}{program} in {service} at {site}"), false),
            None => (format!("{signal}{program} in {service}"), signal == "SIGABRT"),
        },
        (NO_UNEXPECTED_EXIT, _, Some(status)) => {
            (format!("status {status} in {service}"), (1..128).contains(&status))
        }
        _ => (service.to_owned(), false),
    };
    let message = if has_message { message } else { String::new() };
    Symptom { class, message, is_crash: property == NO_CRASH, ..Symptom::default() }
}

/// Decodes the exit status of a process that died of a signal which indicates a bug.
pub(super) fn crash_signal(status: i32) -> Option<&'static str> {
    ProcessSignal::crash_name(status.checked_sub(128)?)
}

/// Returns the signal that describes a crash of a container's main process. In init, `abort` ends with
/// the exit status of another signal.
fn exit_signal(
    record: &RunRecord,
    container: &Name,
    at_us: u64,
    status: i32,
) -> Option<&'static str> {
    let is_abort = events_since_start(record, container, at_us)
        .any(|it| matches!(it, Event::InitAborted { .. }));
    crash_signal(status).map(|signal| if is_abort { "SIGABRT" } else { signal })
}

/// Returns a container's events after its previous exit and until `at_us`, latest first.
fn events_since_start<'a>(
    record: &'a RunRecord,
    container: &Name,
    at_us: u64,
) -> impl Iterator<Item = &'a Event> {
    let events = record.events.iter().rev();
    events
        .filter(move |it| it.host == *container && it.at_us <= at_us)
        .take_while(move |it| it.at_us == at_us || !matches!(it.event, Event::ContainerExited(_)))
        .map(|it| &it.event)
}

#[derive(Clone, Copy)]
struct Abort {
    disk_error: Option<DiskErrorRecipient>,
}

impl Abort {
    fn from_event(event: &Event) -> Option<Self> {
        match *event {
            Event::InitAborted { disk_error } => Some(Self { disk_error }),
            Event::ProcessCrashed { ref signal, disk_error, .. } if signal == "SIGABRT" => {
                Some(Self { disk_error })
            }
            _ => None,
        }
    }
}

fn crashes<'a>(record: &'a RunRecord, effects: &FaultEffects<'_>) -> Vec<Observation<'a>> {
    let crashes = record.events.iter().filter_map(|timed| {
        let (container, at_us) = (&timed.host, timed.at_us);
        let (process, signal, exit_status, started_us) = match &timed.event {
            Event::ContainerExited(status) => (
                container.to_string(),
                exit_signal(record, container, at_us, *status)?,
                Some(*status),
                effects.started_us(container, at_us),
            ),
            Event::ProcessCrashed { program, signal, age_us, .. } => {
                let started_us = at_us.saturating_sub(*age_us);
                (format!("`{program}` in {container}"), signal.as_str(), None, started_us)
            }
            _ => return None,
        };
        let earlier = || effects.faults_on(container, 0, at_us);
        // A database aborts on purpose if it cannot write its log.
        let may_be_deliberate = signal == "SIGABRT"
            && effects.faults_on(container, started_us, at_us).any(Fault::causes_disk_errors);
        // A container exits with the status of the last abort. Real platforms report only the exit.
        let abort = Abort::from_event(&timed.event)
            .or_else(|| events_since_start(record, container, at_us).find_map(Abort::from_event));
        let (class, cause) = if may_be_deliberate
            && abort.is_some_and(|it| it.disk_error == Some(DiskErrorRecipient::ThisProcess))
        {
            (Class::Excused, " after disk errors")
        } else if earlier().any(|it| matches!(it, Fault::Damage(_))) {
            (Class::Excused, " after a fault damaged its data")
        } else if earlier().any(Fault::can_corrupt_data) {
            (Class::Unknown, ", possibly because a fault corrupted its data")
        } else if may_be_deliberate && abort.is_none_or(|it| it.disk_error.is_some()) {
            (Class::Unknown, ", possibly because of disk errors")
        } else {
            (Class::Violation, "")
        };
        let detail = format!("{process} crashed with {signal}{cause}");
        Some(Observation { container, at_us, exit_status, class, detail })
    });
    crashes.collect()
}

fn oom_kills(record: &RunRecord) -> Vec<Observation<'_>> {
    let kills = record.events.iter().filter(|timed| timed.event == Event::OomKilled);
    let kills = kills.map(|timed| Observation {
        container: &timed.host,
        at_us: timed.at_us,
        exit_status: None,
        class: Class::Violation,
        detail: format!("{} ran out of memory", timed.host),
    });
    kills.collect()
}

/// Returns an excerpt of a container's log until `at_us`, and the error message in it.
fn last_output(record: &RunRecord, container: &Name, at_us: u64) -> (Value, String) {
    let lines = record.log.output().filter(|line| line.host == *container && line.at_us <= at_us);
    let lines = Vec::from_iter(lines);
    let Some(last) = lines.last() else { return Default::default() };
    let recent = lines.partition_point(|line| line.at_us + LAST_LINES_WINDOW_US <= last.at_us);
    let lines = &lines[recent.min(lines.len().saturating_sub(EXCERPT_LINES))..];
    let (excerpt, message) = excerpt_and_message(&Vec::from_iter(lines.iter().map(|it| &*it.text)));
    (excerpt.into(), message)
}
