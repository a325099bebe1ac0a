//! Matches the targets of steps with host names in the log.
//!
//! A pod can be referred to by its own name, its workload's or its node's. The log uses the pod
//! name, or the host name from the manifest.

use squall_record::{Cause, Name, RunRecord, State, TimedEvent, pod_name};

/// The end time of something that never ends.
pub const NEVER: u64 = u64::MAX;

/// Returns true if `name` matches `pattern`, in which `*` matches any string.
pub fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == name,
        Some((start, rest)) => name.strip_prefix(start).is_some_and(|left| {
            let ends = left.char_indices().map(|(at, _)| at).chain([left.len()]);
            ends.into_iter().any(|at| matches(rest, &left[at..]))
        }),
    }
}

/// Returns all names of a log host, starting with its own.
pub fn names<'a>(record: &'a RunRecord, host: &'a str) -> Vec<&'a str> {
    let pod_of_host = pod_name(host);
    let mut names = vec![host];
    for change in &record.changes {
        let State::Pod(pod) = &change.state else {
            continue;
        };
        if ![&pod.name, pod.host(), &pod.workload].iter().any(|name| name.as_str() == pod_of_host) {
            continue;
        }
        for name in [&pod.name, &pod.workload].into_iter().chain(&pod.node) {
            if !names.contains(&name.as_str()) {
                names.push(name.as_str());
            }
        }
    }
    names
}

/// Returns true if any name of the log host matches `pattern`.
pub fn is_called(record: &RunRecord, host: &str, pattern: &str) -> bool {
    names(record, host).iter().any(|name| matches(pattern, name))
}

/// Returns true if any of `names` is in `targets`.
pub fn is_among(names: &[&str], targets: &[Name]) -> bool {
    targets.iter().any(|name| names.contains(&name.as_str()))
}

/// Returns when a step's effect ended: its own time if instantaneous, the time of its end event, or
/// [`NEVER`].
pub fn ended_us(record: &RunRecord, step: &TimedEvent) -> u64 {
    let Some(number) = step.begins else {
        return step.at_us;
    };
    let mut ends = record.events.iter();
    let end = ends.find(|end| end.ends.contains(&number));
    end.map_or(NEVER, |end| end.at_us)
}

/// Returns true if the event was caused by a scenario step rather than by the system.
pub fn is_step(step: &TimedEvent) -> bool {
    step.event.cause() != Cause::Note
}
