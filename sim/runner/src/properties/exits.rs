//! The default properties on how containers exit: `no-unexpected-exit`, `no-crash` and
//! `no-oom-kill`.
//!
//! An exit is excused by its cause, not by its status: a Go program that runs as pid 1 exits with
//! status 2 on SIGTERM.

use serde_json::Value;
use squall_check::targets::{ended_us, is_among, is_called, names};
use squall_record::{
    Event, Pod, ProcessAction, ProcessSignal, PropertyExample, PropertyKind, RunRecord, State,
    TimedEvent, pod_name,
};
use squall_scenario::file::property::{NO_CRASH, NO_OOM_KILL, NO_UNEXPECTED_EXIT};
use squall_scenario::file::{DefaultProperties, Located};

use super::PropertyTable;

/// A container that exits within this time after the system is up, and is restarted, was probably
/// waiting for a dependency.
const STARTUP_US: u64 = 30_000_000;

/// A container may still exit because of a fault for this long after the fault has ended.
const AFTER_FAULT_US: u64 = 60_000_000;

/// A container that exits with status 0 within this time after a fault starts may have exited
/// because of it.
const REACTION_US: u64 = 2_000_000;

/// Number of log lines that are reported with an exit.
const LAST_LINES: usize = 10;

/// Evaluates the enabled default properties on the events until `end_us`.
pub(crate) fn evaluate(
    enabled: &DefaultProperties,
    record: &RunRecord,
    end_us: u64,
    table: &mut PropertyTable,
) {
    let all = [
        (NO_UNEXPECTED_EXIT, enabled.no_unexpected_exit()),
        (NO_CRASH, enabled.no_crash),
        (NO_OOM_KILL, enabled.no_oom_kill),
    ];
    let mut pending: Vec<&str> = all.iter().filter(|(_, on)| *on).map(|(name, _)| *name).collect();
    for name in &pending {
        table.entry(name, PropertyKind::Default);
    }
    for (index, event) in record.events.iter().enumerate() {
        if let Some(reason) = doubtful_exit(record, index).filter(|_| event.at_us <= end_us)
            && enabled.no_unexpected_exit()
        {
            table.entry(NO_UNEXPECTED_EXIT, PropertyKind::Default).mark_inconclusive(reason);
        }
        let strict = strict_violation(record, index, enabled.strict_exits());
        let found = violation(record, index, end_us).into_iter().chain(strict);
        for (name, detail) in found.filter(|_| event.at_us <= end_us) {
            if !pending.contains(&name) {
                continue;
            }
            pending.retain(|other| *other != name);
            let details = last_lines(record, event);
            let exit_status = match event.event {
                Event::ContainerExited(status) => Some(status),
                _ => None,
            };
            let (at_us, container) = (event.at_us, event.host.clone());
            let example = PropertyExample { at_us, container, details, exit_status };
            table.entry(name, PropertyKind::Default).evaluate(false, detail, example);
        }
    }
}

/// Returns the property that an event violates, and how.
fn violation(record: &RunRecord, index: usize, end_us: u64) -> Option<(&'static str, String)> {
    let (before, exit) = (&record.events[..index], &record.events[index]);
    let host = &exit.host;
    let status = match exit.event {
        Event::OomKilled => return Some((NO_OOM_KILL, format!("{host} ran out of memory"))),
        Event::ContainerExited(status) if status != 0 => status,
        _ => return None,
    };
    if let Some(signal) = crash_signal(status) {
        return Some((NO_CRASH, format!("{host} crashed with {signal}")));
    }
    if was_stopped(record, before, exit) {
        return None;
    }
    if let Some(signal) = recent_signal(record, before, exit) {
        let detail = format!("{host} exited with status {status} after it received {signal}");
        return Some((NO_UNEXPECTED_EXIT, detail));
    }
    let fault = before.iter().rev().find(|event| event.is_disruptive());
    let after = fault.map(|fault| format!(" after `{}: {}`", fault.host, fault.event));
    let up_us = record.summary.phases.first().map_or(0, |phase| phase.from_ms * 1000);
    let detail = format!("{host} exited with status {status}{}", after.unwrap_or_default());
    if !is_restarted(record, index) {
        Some((NO_UNEXPECTED_EXIT, format!("{detail} and was not restarted")))
    } else if is_during_fault(record, index) {
        None
    } else if exit.at_us > up_us + STARTUP_US {
        Some((
            NO_UNEXPECTED_EXIT,
            format!("{host} exited with status {status} while no fault was active"),
        ))
    } else {
        let detail = format!("{host} exits with status {status} after each restart");
        is_crash_loop(record, index, end_us).then_some((NO_UNEXPECTED_EXIT, detail))
    }
}

/// Returns the violation if an event ends a container that matches `strict`, and no step caused it.
fn strict_violation(
    record: &RunRecord,
    index: usize,
    strict: &[Located<String>],
) -> Option<(&'static str, String)> {
    let (before, event) = (&record.events[..index], &record.events[index]);
    let host = &event.host;
    let detail = match event.event {
        Event::Unhealthy => format!("{host} was killed because its probe failed"),
        Event::ContainerExited(status) if !was_stopped_by_step(record, before, event) => {
            format!("{host} exited with status {status}, although no step stopped it")
        }
        _ => return None,
    };
    let is_strict = strict.iter().any(|pattern| is_called(record, host.as_str(), pattern));
    is_strict.then_some((NO_UNEXPECTED_EXIT, detail))
}

/// Returns the non-terminating signal that a step sent to the container just before its exit.
fn recent_signal(
    record: &RunRecord,
    before: &[TimedEvent],
    exit: &TimedEvent,
) -> Option<ProcessSignal> {
    let recent = before.iter().rev().take_while(|it| it.at_us + REACTION_US >= exit.at_us);
    let own = recent.filter(|step| is_among(&names(record, exit.host.as_str()), &step.targets));
    own.filter_map(|step| step.event.signal()).find(|signal| !signal.is_termination())
}

/// Describes a final exit with status 0 immediately after a fault. The container may have completed
/// its work, or lost a connection that it needs.
fn doubtful_exit(record: &RunRecord, index: usize) -> Option<String> {
    let (before, exit) = (&record.events[..index], &record.events[index]);
    if exit.event != Event::ContainerExited(0) {
        return None;
    }
    let fault = before.iter().rev().find(|event| event.is_fault() && event.is_disruptive())?;
    // A step that restarts a one-shot service does not end its next run.
    if fault.event.starts_processes()
        && is_among(&names(record, exit.host.as_str()), &fault.targets)
    {
        return None;
    }
    // Kubernetes restarts all containers except those of jobs.
    let is_job = states(record, exit).any(|(_, pod)| pod.node.is_some());
    let is_doubtful = exit.at_us <= fault.at_us + REACTION_US
        && !is_job
        && !was_stopped(record, before, exit)
        && !is_restarted(record, index);
    is_doubtful.then(|| {
        format!(
            "{} exited with status 0 immediately after `{}: {}` and was not restarted, so the fault may have ended it",
            exit.host, fault.host, fault.event
        )
    })
}

/// Returns true if an event occurs while a fault is active, or soon after one.
fn is_during_fault(record: &RunRecord, index: usize) -> bool {
    let (before, at_us) = (&record.events[..index], record.events[index].at_us);
    let end_us = |position: usize, fault: &TimedEvent| {
        if !(fault.event.is(ProcessAction::Kill) || fault.event.is(ProcessAction::Stop)) {
            return ended_us(record, fault);
        }
        let is_start = |event: &&TimedEvent| {
            event.event == Event::ContainerStarted
                && is_among(&names(record, event.host.as_str()), &fault.targets)
        };
        before[position..].iter().find(is_start).map_or(u64::MAX, |start| start.at_us)
    };
    before.iter().enumerate().rev().any(|(position, event)| {
        event.is_disruptive() && end_us(position, event).saturating_add(AFTER_FAULT_US) >= at_us
    })
}

/// Returns true if the container fails at least once more before any fault, and has not stayed up
/// for longer than before when the run ends.
fn is_crash_loop(record: &RunRecord, index: usize, end_us: u64) -> bool {
    let host = &record.events[index].host;
    let (mut started_us, mut longest_us, mut failures) = (None, 0, 0);
    let later = record.events.iter().enumerate().skip(index + 1);
    for (position, event) in later.filter(|(_, it)| it.host == *host && it.at_us <= end_us) {
        match event.event {
            Event::ContainerStarted => started_us = Some(event.at_us),
            Event::ContainerExited(status) if status == 0 || is_during_fault(record, position) => {
                return false;
            }
            Event::ContainerExited(_) => {
                longest_us = longest_us.max(started_us.take().map_or(0, |at| event.at_us - at));
                failures += 1;
            }
            _ => {}
        }
    }
    failures > 0 && started_us.is_none_or(|at_us| end_us - at_us <= 2 * longest_us)
}

/// Decodes the exit status of a process that died of a signal which indicates a bug.
fn crash_signal(status: i32) -> Option<&'static str> {
    match status - 128 {
        4 => Some("SIGILL"),
        6 => Some("SIGABRT"),
        7 => Some("SIGBUS"),
        8 => Some("SIGFPE"),
        11 => Some("SIGSEGV"),
        _ => None,
    }
}

/// Returns true if a step, the orchestrator or the OOM killer ended the container's process.
fn was_stopped(record: &RunRecord, before: &[TimedEvent], exit: &TimedEvent) -> bool {
    let is_kill = exit.event == Event::ContainerExited(137);
    let mut own = since_start(before, exit).filter(|event| event.host == exit.host);
    own.any(|own| own.event == Event::Unhealthy || (own.event == Event::OomKilled && is_kill))
        || was_stopped_by_step(record, before, exit)
}

/// Returns true if a step or the deletion of its pod ended the container's process.
fn was_stopped_by_step(record: &RunRecord, before: &[TimedEvent], exit: &TimedEvent) -> bool {
    let names = names(record, exit.host.as_str());
    // A StatefulSet's pod has the same name as the one that it replaces.
    let earlier = states(record, exit).filter(|(at_us, _)| *at_us < exit.at_us).last();
    let simultaneous = states(record, exit).filter(|(at_us, _)| *at_us == exit.at_us);
    since_start(before, exit)
        .any(|step| step.event.ends_processes() && is_among(&names, &step.targets))
        || simultaneous.chain(earlier).any(|(_, pod)| pod.status.as_str() == "Terminating")
}

/// Returns the events since the last start of the container that exits, latest first.
fn since_start<'a>(
    before: &'a [TimedEvent],
    exit: &'a TimedEvent,
) -> impl Iterator<Item = &'a TimedEvent> {
    let is_start =
        |event: &TimedEvent| event.host == exit.host && event.event == Event::ContainerStarted;
    before.iter().rev().take_while(move |event| !is_start(event))
}

/// Returns true if the container starts again, is replaced by a new pod, or is waiting for its
/// restart when the run ends.
fn is_restarted(record: &RunRecord, index: usize) -> bool {
    let exit = &record.events[index];
    let mut later = record.events[index..].iter();
    if later.any(|event| event.host == exit.host && event.event == Event::ContainerStarted) {
        return true;
    }
    let Some((_, last)) = states(record, exit).last() else {
        return false;
    };
    let status = last.status.as_str();
    let is_replacement = |pod: &Pod, at_us: u64| {
        let is_pending = pod.status.as_str() == "Pending";
        pod.workload == last.workload && is_pending && at_us >= exit.at_us
    };
    status.starts_with("restarting")
        || status.ends_with("CrashLoopBackOff")
        || pods(record).any(|(at_us, pod)| is_replacement(pod, at_us))
}

/// Returns the states of the pod in which an event occurred, in time order.
fn states<'a>(
    record: &'a RunRecord,
    event: &'a TimedEvent,
) -> impl Iterator<Item = (u64, &'a Pod)> {
    let name = pod_name(event.host.as_str());
    pods(record).filter(move |(_, pod)| pod.name.as_str() == name)
}

fn pods(record: &RunRecord) -> impl Iterator<Item = (u64, &Pod)> {
    record.changes.iter().filter_map(|change| match &change.state {
        State::Pod(pod) => Some((change.at_us, pod)),
        _ => None,
    })
}

fn last_lines(record: &RunRecord, exit: &TimedEvent) -> Value {
    let lines = record.log.lines.iter().rev();
    let lines = lines.filter(|line| line.host == exit.host && line.at_us <= exit.at_us);
    let mut lines: Vec<&str> = lines.take(LAST_LINES).map(|line| line.text.as_str()).collect();
    lines.reverse();
    if lines.is_empty() { Value::Null } else { lines.join("\n").into() }
}

#[cfg(test)]
mod tests {
    use squall_check::fixtures::{event_at, record};

    use super::*;

    fn at(at_s: u64, host: &str, event: Event) -> TimedEvent {
        TimedEvent { host: host.into(), targets: vec![host.into()], ..event_at(at_s, event) }
    }

    fn failures(events: Vec<TimedEvent>) -> Vec<String> {
        failures_with(&DefaultProperties::default(), events)
    }

    fn failures_with(enabled: &DefaultProperties, events: Vec<TimedEvent>) -> Vec<String> {
        let (record, mut table) = (RunRecord { events, ..record(vec![]) }, Default::default());
        evaluate(enabled, &record, 500_000_000, &mut table);
        let results = table.into_results().0.into_iter();
        results.filter(|result| result.passed != Some(true)).map(|result| result.name).collect()
    }

    #[test]
    fn exit_caused_by_a_scenario_step_passes_with_any_exit_status() {
        let stop = at(1, "api", ProcessAction::Stop.into());
        assert!(failures(vec![stop.clone(), at(2, "api", Event::ContainerExited(2))]).is_empty());
        let again = vec![
            stop,
            at(2, "api", Event::ContainerExited(2)),
            at(3, "api", Event::ContainerStarted),
            at(4, "api", Event::ContainerExited(137)),
        ];
        assert_eq!(failures(again), [NO_UNEXPECTED_EXIT]);
    }

    #[test]
    fn exit_is_expected_only_after_a_termination_signal() {
        let events = |signal: &str| {
            vec![
                at(1, "api", ProcessAction::Signal(ProcessSignal::parse(signal).unwrap()).into()),
                at(2, "api", Event::ContainerExited(1)),
            ]
        };
        assert!(failures(events("SIGTERM")).is_empty());
        let restarted = [events("SIGHUP"), vec![at(3, "api", Event::ContainerStarted)]].concat();
        assert_eq!(failures(restarted), [NO_UNEXPECTED_EXIT]);
    }

    #[test]
    fn exit_after_a_dependency_is_killed_passes_only_if_the_container_restarts() {
        let mut events = vec![
            at(50, "redis", ProcessAction::Kill.into()),
            at(51, "worker", Event::ContainerExited(1)),
        ];
        assert_eq!(failures(events.clone()), [NO_UNEXPECTED_EXIT]);
        events.push(at(52, "worker", Event::ContainerStarted));
        assert!(failures(events.clone()).is_empty());
        assert_eq!(failures(events[1..].to_vec()), [NO_UNEXPECTED_EXIT]);
    }

    #[test]
    fn crash_loop_fails_the_run_if_it_continues_after_the_fault_has_ended() {
        let cycle = |at_s| {
            [at(at_s, "w", Event::ContainerExited(1)), at(at_s, "w", Event::ContainerStarted)]
        };
        let outage =
            [at(40, "db", ProcessAction::Kill.into()), at(45, "db", Event::ContainerStarted)];
        assert!(failures([outage.clone(), cycle(50)].concat()).is_empty());
        assert_eq!(failures([outage, cycle(50), cycle(200)].concat()), [NO_UNEXPECTED_EXIT]);
        assert!(failures([cycle(3), cycle(6)].concat()).is_empty(), "it then stays up");
        let mut events = [cycle(3), cycle(6)].concat();
        events.push(at(9, "w", Event::ContainerExited(1)));
        assert_eq!(failures(events), [NO_UNEXPECTED_EXIT]);
    }

    #[test]
    fn exit_with_status_zero_is_inconclusive_only_immediately_after_a_fault() {
        let exit = |at_s| {
            vec![at(5, "db", ProcessAction::Kill.into()), at(at_s, "w", Event::ContainerExited(0))]
        };
        assert_eq!(failures(exit(6)), [NO_UNEXPECTED_EXIT]);
        assert!(failures(exit(9)).is_empty());
        let restart = at(5, "w", ProcessAction::Restart.into());
        let run = [at(5, "w", Event::ContainerStarted), at(6, "w", Event::ContainerExited(0))];
        assert!(failures([&[restart], &run[..]].concat()).is_empty(), "a one-shot service");
    }

    #[test]
    fn deletion_excuses_no_exit_of_a_later_pod_with_the_same_name() {
        let changes = [(1, "Terminating"), (3, "Running")].map(|(at_s, status)| {
            let mut change = squall_check::fixtures::pod_of("db-0", "db");
            change.at_us = at_s * 1_000_000;
            let State::Pod(pod) = &mut change.state else { unreachable!() };
            pod.status = status.into();
            change
        });
        let record = RunRecord { changes: changes.into(), ..record(vec![]) };
        let is_excused =
            |at_s| was_stopped_by_step(&record, &[], &at(at_s, "db-0", Event::ContainerExited(1)));
        assert_eq!([1, 2, 4].map(is_excused), [true, true, false]);
    }

    #[test]
    fn cordon_excuses_no_exit() {
        let events = vec![
            at(50, "node", squall_record::KubectlVerb::Cordon.into()),
            at(51, "w", Event::ContainerExited(1)),
            at(52, "w", Event::ContainerStarted),
        ];
        assert_eq!(failures(events), [NO_UNEXPECTED_EXIT]);
    }

    #[test]
    fn strict_container_may_exit_only_when_a_step_stops_it() {
        let text = "{no-unexpected-exit: {strict: 'api*'}, no-oom-kill: false}";
        let strict: DefaultProperties = squall_yaml::read("x.yaml", text).unwrap();
        let cycle = |host, status| {
            vec![
                at(51, host, Event::ContainerExited(status)),
                at(52, host, Event::ContainerStarted),
            ]
        };
        let after = |host, cause, exits| [vec![at(50, host, cause)], exits].concat();
        for (events, fails) in [
            (after("api1", ProcessAction::Kill.into(), cycle("api1", 137)), false),
            (after("db", ProcessAction::Kill.into(), cycle("worker", 1)), false),
            (after("db", ProcessAction::Kill.into(), cycle("api1", 1)), true),
            (
                after(
                    "api1",
                    ProcessAction::Kill.into(),
                    [cycle("api1", 137), cycle("api1", 1)].concat(),
                ),
                true,
            ),
            (after("api1", Event::Unhealthy, Vec::new()), true),
            (after("api1", Event::OomKilled, cycle("api1", 137)), true),
            (cycle("api1", 0), true),
        ] {
            assert!(!failures(events.clone()).contains(&NO_UNEXPECTED_EXIT.to_owned()));
            let expected = Vec::from_iter(fails.then_some(NO_UNEXPECTED_EXIT));
            assert_eq!(failures_with(&strict, events.clone()), expected, "{events:?}");
        }
    }

    #[test]
    fn segfault_and_oom_kill_fail_even_if_the_container_restarts() {
        let started = at(3, "db", Event::ContainerStarted);
        let crash = vec![at(2, "db", Event::ContainerExited(139)), started.clone()];
        assert_eq!(failures(crash), [NO_CRASH]);
        let oom =
            vec![at(2, "db", Event::OomKilled), at(2, "db", Event::ContainerExited(137)), started];
        assert_eq!(failures(oom), [NO_OOM_KILL]);
    }
}
