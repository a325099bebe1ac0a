//! Checks that the processes of the target containers exit only because a step stopped or killed
//! them or their host.
//!
//! An exit is attributed to a step if it follows that step and precedes the container's next start.
//! A kill by a liveness probe is a violation, because the process was unhealthy.
//!
//! Source: experiment 1 of the original exercise, in which the `weather-api` pods restarted 133
//! times because the process crashed while its database was down.

use std::collections::BTreeSet;

use squall_yaml::SingleOrMany;

use crate::prelude::*;
use crate::targets::{is_among, matches, names};

/// Processes of the `target` containers exit only when a step stops or kills them or their host.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct NeverRestarts {
    /// The containers or services to check. Names may contain `*`.
    pub target: SingleOrMany<String>,
}

impl InvariantCheck for NeverRestarts {
    const NAME: &str = "never-restarts";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let of = &self.target.0;
        let fits = |names: &[&str]| {
            let mut names = names.iter();
            names.any(|name| of.iter().any(|pattern| matches(pattern, name)))
        };
        let pods = run.changes.iter().filter_map(|change| match &change.state {
            State::Pod(pod) => Some((pod.name.as_str(), pod.workload.as_str())),
            _ => None,
        });
        let pods = pods.filter(|(name, workload)| fits(&[name, workload]));
        let pods: BTreeSet<&str> = pods.map(|(name, _)| name).collect();
        let mut known: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let (mut ends, mut by_itself, mut first) = (0, 0, None);
        for (at, one) in run.events.iter().enumerate() {
            let (Some(end), host) = (describe_exit(one), one.host.as_str()) else {
                continue;
            };
            let names = known.entry(host).or_insert_with(|| names(run, host));
            if !fits(names) {
                continue;
            }
            ends += 1;
            if !is_caused_by_step(&run.events[..at], host, names) {
                by_itself += 1;
                first.get_or_insert_with(|| format!("{host} {end} at {}", seconds(one.at_us)));
            }
        }
        let result = if let Some(first) = first {
            InvariantResult::fail(format!(
                "{by_itself} unexpected process exits; the first: {first}"
            ))
        } else if pods.is_empty() {
            InvariantResult::inconclusive(format!("no container matches {}", of.join(", ")))
        } else if run.log.dropped > 0 {
            InvariantResult::inconclusive("lines were dropped from the log")
        } else {
            let count = pods.len();
            InvariantResult::pass(format!("{count} containers, {ends} exits, all caused by steps"))
        };
        Ok(result.metric("exits_by_itself", by_itself))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        if self.target.0.is_empty() {
            let help = "write `- never-restarts: {target: 'weather*'}`";
            needs.error("has an empty `target`", help);
        }
    }
}

/// Describes how a process ended, if the event is a process exit.
fn describe_exit(one: &TimedEvent) -> Option<String> {
    match one.event {
        Event::ContainerExited(status) => Some(format!("ended with status {status}")),
        Event::Unhealthy => Some("was killed because its probe failed".to_owned()),
        _ => None,
    }
}

/// Returns true if a step since the container's last start caused its exit.
fn is_caused_by_step(before: &[TimedEvent], host: &str, names: &[&str]) -> bool {
    let since = before.iter().rev();
    let mut since =
        since.take_while(|one| one.host.as_str() != host || describe_exit(one).is_none());
    since.any(|one| one.event.ends_processes() && is_among(names, &one.targets))
}

#[cfg(test)]
mod tests {
    use squall_record::Name;

    use super::*;
    use crate::fixtures::{evaluate, event_at, pod_of, record};

    fn at(at_s: u64, host: &str, event: Event, targets: &[&str]) -> TimedEvent {
        TimedEvent {
            host: host.into(),
            targets: targets.iter().map(|name| Name::from(*name)).collect(),
            ..event_at(at_s, event)
        }
    }

    fn weather() -> NeverRestarts {
        let of = SingleOrMany(vec!["weather*".to_owned()]);
        NeverRestarts { target: of }
    }

    fn run_check(events: Vec<TimedEvent>) -> InvariantResult {
        let mut record = record(vec![]);
        record.changes = vec![pod_of("weather-abc", "weather"), pod_of("pg0-1", "pg0")];
        record.events = events;
        evaluate(&weather(), &record)
    }

    const EXIT: Event = Event::ContainerExited(1);

    #[test]
    fn passes_when_every_container_exit_is_caused_by_an_injected_fault() {
        let good = run_check(vec![
            at(10, "weather", Event::Killed, &["weather", "weather-abc"]),
            at(11, "weather-abc", Event::ContainerExited(137), &[]),
            at(20, "pg0-1", EXIT, &[]),
            at(30, "node-1", Event::PowerLost, &["node-1", "weather-abc"]),
            at(31, "weather-abc", Event::ContainerExited(137), &[]),
        ]);
        assert_eq!(good.passed, Some(true), "{}", good.detail);
        assert_eq!(good.detail, "1 containers, 2 exits, all caused by steps");
    }

    #[test]
    fn fails_on_unexpected_exit() {
        let bad = run_check(vec![at(10, "weather-abc", EXIT, &[])]);
        assert_eq!((bad.passed, bad.metrics["exits_by_itself"]), (Some(false), 1));
        let detail =
            "1 unexpected process exits; the first: weather-abc ended with status 1 at 10.000 s";
        assert_eq!(bad.detail, detail);
        // A step accounts for only one exit.
        let twice = run_check(vec![
            at(10, "weather", Event::Killed, &["weather"]),
            at(11, "weather-abc", Event::ContainerExited(137), &[]),
            at(15, "weather-abc", EXIT, &[]),
        ]);
        assert_eq!(twice.metrics["exits_by_itself"], 1);
        // Packet loss does not justify an exit.
        let lossy = at(
            10,
            "network",
            Event::Fault("loss 50%: weather and all hosts".to_owned()),
            &["weather"],
        );
        assert_eq!(run_check(vec![lossy, at(11, "weather-abc", EXIT, &[])]).passed, Some(false));
    }

    #[test]
    fn fails_on_liveness_probe_kill() {
        let ill = |at_s| at(at_s, "weather-abc", Event::Unhealthy, &[]);
        let bad = run_check(vec![ill(10), ill(20)]);
        assert_eq!(bad.passed, Some(false), "{}", bad.detail);
        let detail = "2 unexpected process exits; the first: weather-abc was killed because its probe failed at \
                      10.000 s";
        assert_eq!(bad.detail, detail);
    }

    #[test]
    fn inconclusive_when_no_container_matches() {
        assert_eq!(evaluate(&weather(), &record(vec![])).passed, None);
    }
}
