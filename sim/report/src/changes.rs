//! What changed between the last correct operation and a wrong one: the faults, the exits, the connections
//! that ended, and the log lines that did not occur without faults. It selects evidence, and states no cause.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_record::log::{LAST_LINES_WINDOW_US, is_error, is_noise, without_timestamp};
use squall_record::signature::pattern;
use squall_record::untrusted::one_line;
use squall_record::{
    ContactKind, Event, FaultEffects, FaultInterval, Line, ProcessExit, ProcessLife, RunRecord,
    Terminator, Versions,
};

use crate::time::clock;

/// The space that wrapping a line at a word can cost.
const WRAP_CHARS: usize = 20;

/// Times are microseconds since the start of the run.
pub(crate) struct Changes<'a> {
    effects: FaultEffects<'a>,
    versions: Versions<'a>,
    period_us: Range<u64>,
    /// The changes that are closest to this time are preferred.
    focus_us: u64,
}

/// The occurrences of one event or log line.
struct Change {
    source: String,
    text: String,
    times_us: Vec<u64>,
    rank: Rank,
}

/// The order in which changes are selected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Event,
    Error,
    Other,
}

impl<'a> Changes<'a> {
    /// Extends the period to the start of the faults that are active in it, or else of the previous fault.
    /// If no operation is known to be correct, the period is given from 0, and begins with its first fault or exit.
    pub(crate) fn new(record: &'a RunRecord, period_us: Range<u64>, focus_us: u64) -> Self {
        let mut experiments = record.summary.experiments.iter().map(|it| it.from_us);
        let experiment_us = experiments.rfind(|from_us| *from_us <= focus_us).unwrap_or(0);
        let from_us = period_us.start.max(experiment_us);
        let to_us = period_us.end;

        let mut effects = FaultEffects::new(record);
        effects.faults.retain(|it| it.from_us <= to_us);
        let previous = effects.faults.last().cloned();
        effects.faults.retain(|it| it.overlaps(from_us, to_us) || it.from_us >= from_us);
        if effects.faults.is_empty() {
            effects.faults.extend(previous);
        }

        let mut changes =
            Self { effects, versions: Versions::new(record), period_us: from_us..to_us, focus_us };
        let fault_us = changes.effects.faults.first().map(|it| it.from_us);
        let exits_us = changes.unplanned_exits().map(ProcessLife::ended_us);
        let exits_us = exits_us
            .filter(|us| changes.contains(*us))
            .map(|us| us.saturating_sub(LAST_LINES_WINDOW_US));
        let known_us = (period_us.start > 0).then_some(from_us);
        changes.period_us.start = exits_us.chain(fault_us).chain(known_us).min().unwrap_or(to_us);
        changes
    }

    /// Returns the faults of the period, those closest to the focus first.
    pub(crate) fn faults(&self) -> Vec<&FaultInterval<'a>> {
        let mut all = Vec::from_iter(&self.effects.faults);
        all.sort_by_key(|it| {
            self.focus_us.min(it.end_us()).max(it.from_us).abs_diff(self.focus_us)
        });
        all
    }

    /// Returns at most `lines_max` changes of `chars_max` characters, with their times. The faults get a third
    /// of the lines, and the rest are distributed evenly among the services.
    pub(crate) fn select(&self, lines_max: usize, chars_max: usize) -> Vec<(u64, String)> {
        let mut faults = self.faults();
        let mut seen = BTreeSet::new();
        let count = faults.len();
        faults.retain(|it| seen.insert(it.describe()));
        faults.truncate(lines_max.div_ceil(3));
        let omitted = count - faults.len();
        let mut lines = Vec::from_iter(
            faults.into_iter().map(|it| (it.from_us, one_line(&describe_fault(it), chars_max))),
        );
        if let Some(last) = lines.iter_mut().min().filter(|_| omitted > 0) {
            last.1 += &format!(" (and {omitted} more in this period)");
        }

        let mut all = [self.events(), self.connections(), self.log()]
            .into_iter()
            .flatten()
            .collect::<Vec<_>>();
        all.sort_by_cached_key(|it| {
            let to_focus = it.times_us.iter().map(|at_us| at_us.abs_diff(self.focus_us));
            let to_faults =
                self.effects.faults.iter().map(|fault| it.times_us[0].abs_diff(fault.from_us));
            (it.rank, to_focus.chain(to_faults).min())
        });
        let mut counts = BTreeMap::new();
        let mut turns = Vec::from_iter(all.iter().map(|change| {
            let count = counts.entry((change.rank == Rank::Event, &change.source)).or_insert(0);
            *count += 1;
            (change.rank, *count, change)
        }));
        turns.retain(|(rank, turn, _)| {
            *turn <= (lines_max / if *rank == Rank::Other { 4 } else { 2 }).max(1)
        });
        turns.sort_by_key(|(rank, turn, _)| (*rank, *turn));

        // The first change may have two lines, because it often has the error message.
        let is_long = turns
            .first()
            .is_some_and(|(.., it)| it.describe(usize::MAX).chars().count() > chars_max);
        let count = lines_max.saturating_sub(lines.len() + usize::from(is_long)).max(1);
        for (index, (.., change)) in turns.into_iter().take(count).enumerate() {
            let chars_max = if index == 0 { 2 * chars_max - WRAP_CHARS } else { chars_max };
            lines.push((change.times_us[0], change.describe(chars_max)));
        }
        lines
    }

    /// Returns the commands of steps, the exits that no step caused, and the changes of leaders.
    fn events(&self) -> Vec<Change> {
        let FaultEffects { record, pods, .. } = &self.effects;
        let events = record.events.iter().filter(|it| {
            use Event::{GraceExpired, OomKilled, ProcessCrashed, Ran, Unhealthy};
            matches!(
                it.event,
                Ran(_) | GraceExpired | OomKilled | ProcessCrashed { .. } | Unhealthy
            )
        });
        let events = events.map(|it| {
            let service = pods.service(it.host.as_str());
            let version = self.versions.suffix(it.host.as_str(), it.at_us);
            (it.at_us, service, format!("{service}{version}: {}", it.event))
        });

        let exits = self.unplanned_exits().filter_map(|life| {
            let ProcessExit { at_us, status, is_restarted } = life.exit?;
            let service = pods.service(life.container.as_str());
            let restart = if is_restarted { "" } else { " and was not restarted" };
            let logged = self.exit_line(life).map(|line| without_timestamp(&line.text));
            let error = match (record.exit_error(life.container, at_us), logged) {
                (Some(error), _) => format!(": {error}"),
                (None, Some(line)) if is_error(line) && (1..128).contains(&status) => {
                    format!(": {line}")
                }
                (None, Some(line)) => format!("; its last line: {line}"),
                (None, None) => String::new(),
            };
            let version = self.versions.suffix(life.container.as_str(), life.started_us);
            Some((
                at_us,
                service,
                format!("{service}{version} exited with status {status}{restart}{error}"),
            ))
        });
        let leaders =
            record.leaders.iter().map(|it| (it.from_us, it.host.as_str(), it.to_string()));

        let all = events.chain(exits).chain(leaders).filter(|(at_us, ..)| self.contains(*at_us));
        self.group(all.map(|(at_us, host, text)| (at_us, pods.service(host), text, Rank::Event)))
    }

    /// Returns the pairs of services that communicated in the period, and had no response after its faults.
    fn connections(&self) -> Vec<Change> {
        let FaultEffects { record, pods, faults, processes } = &self.effects;
        let ends_us = faults.iter().map(|it| it.to_us.unwrap_or(it.from_us));
        let Some(healed_us) = ends_us.max().filter(|at_us| self.contains(*at_us)) else {
            return Vec::new();
        };

        let mut last_us = BTreeMap::new();
        for it in record.contacts.iter().flatten().filter(|it| it.at_us >= self.period_us.start) {
            let [host, peer] = [&it.host, &it.peer].map(|name| pods.service(name.as_str()));
            let at_us = last_us.entry((host, peer, it.kind)).or_insert(0);
            *at_us = it.at_us.max(*at_us);
        }

        let jobs = record.completed_jobs();
        let mut services =
            BTreeSet::from_iter(processes.iter().map(|it| pods.service(it.container.as_str())));
        services.retain(|it| !jobs.contains(*it));
        let since = clock(self.period_us.start);
        let ended = last_us.iter().filter_map(|(&(host, peer, kind), &call_us)| {
            let last = |kind| last_us.get(&(host, peer, kind)).copied();
            let (at_us, text) = match last(ContactKind::Response) {
                _ if kind != ContactKind::Request || host == peer || !services.contains(host) => {
                    return None;
                }
                Some(at_us) if at_us >= healed_us => return None,
                Some(at_us) => (
                    at_us,
                    format!(
                        "got its last response from {peer}, and last called it at {}",
                        clock(call_us)
                    ),
                ),
                None => (
                    last(ContactKind::Failure)?,
                    format!("last called {peer}, with no response since {since}"),
                ),
            };
            let text = format!("{host} {text}");
            Some(Change { source: host.to_owned(), text, times_us: vec![at_us], rank: Rank::Event })
        });
        ended.collect()
    }

    /// Returns the log lines whose patterns did not occur before the first fault. Lines of the startup, such as
    /// those of an election, are expected only from a process that has been restarted.
    fn log(&self) -> Vec<Change> {
        let FaultEffects { record, pods, processes, .. } = &self.effects;
        let first_fault = record.events.iter().find(|it| it.event.is_fault_or_heal());
        let first_fault = first_fault.filter(|it| it.at_us <= self.period_us.end);
        let baseline_us = first_fault.map_or(self.period_us.start, |it| it.at_us);
        let steady_us = record.summary.phases.first().map_or(0, |it| it.from_ms * 1000);
        let quoted = self.unplanned_exits().filter_map(|life| self.exit_line(life));
        let quoted = BTreeSet::from_iter(quoted.map(|line| (line.at_us, &line.text)));

        // Each pattern of the baseline, and whether it occurred after the startup.
        let mut known = BTreeMap::new();
        let mut new = Vec::new();
        for line in record.log.lines.iter().take_while(|it| it.at_us <= self.period_us.end) {
            // The orchestrator also writes to the log.
            let Some(pod) = pods.get(line.host.as_str()).filter(|_| is_message(line)) else {
                continue;
            };
            let key = (&pod.workload, pattern::from_message(&line.text));
            if line.at_us < baseline_us {
                known.insert(key, line.at_us >= steady_us);
                continue;
            }

            let mut own = processes.iter().filter(|it| *it.container == line.host);
            let is_expected = known.get(&key).is_some_and(|is_steady| {
                *is_steady || own.any(|it| (baseline_us..=line.at_us).contains(&it.started_us))
            });
            if self.contains(line.at_us)
                && !is_expected
                && !quoted.contains(&(line.at_us, &line.text))
            {
                let rank = if is_error(&line.text) { Rank::Error } else { Rank::Other };
                let version = self.versions.suffix(line.host.as_str(), line.at_us);
                let text = format!("{}{version} | {}", pod.workload, without_timestamp(&line.text));
                new.push((line.at_us, pod.workload.as_str(), text, rank));
            }
        }
        self.group(new.into_iter())
    }

    /// Combines the changes whose texts differ only in numbers, other than those in the names of services.
    /// Each has its time, source, text and rank.
    fn group<'s>(&self, all: impl Iterator<Item = (u64, &'s str, String, Rank)>) -> Vec<Change> {
        let FaultEffects { pods, processes, .. } = &self.effects;
        let services =
            BTreeSet::from_iter(processes.iter().map(|it| pods.service(it.container.as_str())));

        let mut changes = BTreeMap::new();
        for (at_us, source, text, rank) in all {
            let named = Vec::from_iter(services.iter().filter(|name| text.contains(**name)));
            let change = changes.entry((source, named, pattern::from_message(&text)));
            let first = || Change { source: source.to_owned(), text, times_us: Vec::new(), rank };
            change.or_insert_with(first).times_us.push(at_us);
        }
        changes.values_mut().for_each(|it| it.times_us.sort_unstable());
        changes.into_values().collect()
    }

    /// Returns the last error that a process logged just before it terminated itself, or else its last message.
    fn exit_line(&self, life: &ProcessLife<'_>) -> Option<&'a Line> {
        let exit = life.exit?;
        let lines = &self.effects.record.log.lines;
        let earlier = lines[..lines.partition_point(|it| it.at_us <= exit.at_us)].iter().rev();
        let own = earlier.take_while(|it| it.at_us >= life.started_us);
        let mut own = own.filter(|it| it.host == *life.container && is_message(it));

        let mut recent = own.clone().take_while(|it| it.at_us + LAST_LINES_WINDOW_US >= exit.at_us);
        recent
            .find(|it| is_error(&it.text) && (1..128).contains(&exit.status))
            .or_else(|| own.next())
    }

    /// Omits the jobs that have completed normally.
    fn unplanned_exits(&self) -> impl Iterator<Item = &ProcessLife<'a>> {
        let jobs = self.effects.record.completed_jobs();
        self.effects.processes.iter().filter(move |life| {
            // Kubernetes lets only the pods of jobs finish.
            let is_job = life.pod.is_some_and(|pod| {
                jobs.contains(pod.workload.as_str()) || (pod.node.is_some() && pod.is_final)
            });
            life.terminator != Some(Terminator::Step)
                && life.exit.is_some_and(|it| it.status != 0 || !is_job)
        })
    }

    fn contains(&self, at_us: u64) -> bool {
        (self.period_us.start..=self.period_us.end).contains(&at_us)
    }
}

impl Change {
    fn describe(&self, chars_max: usize) -> String {
        let repeats = match self.times_us[..] {
            [_, .., last_us] => format!(" ({}× until {})", self.times_us.len(), clock(last_us)),
            _ => String::new(),
        };
        one_line(&self.text, chars_max.saturating_sub(repeats.chars().count())) + &repeats
    }
}

/// Returns `db killed, until 9.000 s`. An outage lasts until its containers are ready again.
fn describe_fault(fault: &FaultInterval<'_>) -> String {
    match fault.to_us {
        Some(to_us) if to_us > fault.from_us => {
            let until = if fault.is_outage() { "ready again at" } else { "until" };
            format!("{}, {until} {}", fault.describe(), clock(to_us))
        }
        _ => fault.describe(),
    }
}

/// Returns false for an access log entry, and for a line that continues a message.
fn is_message(line: &Line) -> bool {
    let text = without_timestamp(&line.text);
    !is_noise(text) && !text.starts_with([' ', '\t']) && text.contains(char::is_alphabetic)
}
