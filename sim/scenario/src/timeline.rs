//! The schedule of a scenario: its parts, with the steps and client load of each.
//!
//! A part is a sequence of fixed-duration phases, or a single phase that ends on a condition. A
//! client's schedule for a part is known before the part starts, so the runner only needs to signal
//! it when the end of the part depends on the system.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use squall_chaos::Injection;

use crate::file::client::PAGES_MAX;
use crate::file::load::ClientPaces;
use crate::file::property::PROPERTY_TIMEOUT;
use crate::file::{
    ExecStep, LoadChange, Located, PhaseLength, PropertySchedule, REPEATED_SUCCESSES_MAX,
    REPEATED_TIMEOUT, Recovery, RequestPace, Scenario, ScenarioClient, ScenarioPhase, ScenarioStep,
    StepAction,
};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub struct Timeline {
    /// The timeline's segments, in order. Each starts when the previous one ends.
    pub parts: Vec<TimelinePart>,
    /// Latest possible end of the last timeline segment, from the start of the scenario.
    pub end: Duration,
    /// Maximum time that commands, properties and the quiet period may need after `end`.
    pub overtime: Duration,
}

/// A timeline segment: consecutive fixed-duration phases, or one phase with an end condition. Its
/// times are relative to its start.
#[derive(Clone, Debug, PartialEq)]
pub struct TimelinePart {
    /// Indexes in the scenario of this timeline segment's phases.
    pub phases: Range<usize>,
    pub ends: PartEnd,
    /// Steps and their undo events, in time order. Some may be due after this timeline segment
    /// ends.
    pub events: Vec<TimelineEvent>,
    /// The schedule of each client, in the order of the scenario's clients.
    pub schedules: Vec<ClientSchedule>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum PartEnd {
    /// The segment has a fixed duration and ends with its last phase. Holds the start and end of
    /// each phase.
    On(Vec<(Duration, Duration)>),
    /// The segment ends when every client has sent its requests, or at the latest after this
    /// duration.
    Sent(Duration),
    RolledOut {
        target: Option<Located<String>>,
        within: Duration,
    },
    /// The segment ends when this command exits. Its `within` is set.
    Workload(ExecStep),
    /// The segment ends after the trials of this write.
    Trials(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientSchedule {
    /// The client sends during these intervals and is idle between them.
    Stretches(Vec<PaceStretch>),
    /// The client sends `count` requests in a closed loop, pausing after each.
    Requests {
        count: u32,
        /// Think time between a response and the next request.
        pause: Duration,
    },
}

/// An action that the runner performs at a scheduled time.
#[derive(Clone, Debug, PartialEq)]
pub struct TimelineEvent {
    pub at: Duration,
    /// Scheduled time of the step that this event belongs to. If the timeline segment ends before
    /// this time, the step runs at the segment's end, and all of the step's events move earlier by
    /// the same amount.
    pub due: Duration,
    /// If the step has a failpoint, the event arms it and the undo event disarms it.
    pub step: Arc<ScenarioStep>,
    /// For a `chaos` step, the one of its injections that the event starts or ends.
    pub injection: Option<Injection>,
    pub undo: bool,
    /// Identifier shared only by an action and its undo event.
    pub id: usize,
}

/// An interval during which a client sends at a constant pace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PaceStretch {
    pub from: Duration,
    pub to: Duration,
    pub pace: RequestPace,
}

impl Timeline {
    pub fn new(scenario: &Scenario) -> Self {
        let lengths = scenario.max_phase_durations();
        let end = lengths.iter().sum();
        let mut left = end;
        let mut paces = ClientPaces::new(&scenario.clients);
        let mut id = 0;
        let mut parts = Vec::new();
        for phases in split_into_parts(&scenario.phases) {
            let part_phases = &scenario.phases[phases.clone()];
            let mut start = Duration::ZERO;
            let mut events = Vec::new();
            let mut bounds = Vec::new();
            for (phase, duration) in part_phases.iter().zip(&lengths[phases.clone()]) {
                for step in &phase.steps {
                    events.extend(step_events(step, start..start + *duration, left, &mut id));
                }
                bounds.push((start, start + *duration));
                start += *duration;
            }
            // The sort is stable, so simultaneous events keep their file order.
            events.sort_by_key(|event| event.at);
            let schedules = schedules(scenario, part_phases, &bounds, &mut paces);
            let ends = match &part_phases[0].length {
                PhaseLength::For(_) => PartEnd::On(bounds),
                PhaseLength::Requests(_) => PartEnd::Sent(start),
                PhaseLength::Workload(exec) => {
                    PartEnd::Workload(ExecStep { within: Some(Time(start)), ..exec.clone() })
                }
                PhaseLength::Write(name) => PartEnd::Trials(name.value.clone()),
                PhaseLength::Rollout { target, within } => {
                    PartEnd::RolledOut { target: target.clone(), within: *within }
                }
            };
            left -= start;
            parts.push(TimelinePart { phases, ends, events, schedules });
        }
        Self { parts, end, overtime: overtime(scenario) }
    }

    /// Returns an upper bound on the number of requests from all clients.
    pub fn requests_max(&self, scenario: &Scenario) -> u128 {
        let schedules =
            self.parts.iter().flat_map(|part| scenario.clients.iter().zip(&part.schedules));
        schedules
            .map(|(client, schedule)| {
                let attempts = client.requests().map(|request| match request.paginate {
                    Some(_) => PAGES_MAX as u128,
                    None => u128::from(1 + client.retries),
                });
                let attempts: u128 = attempts.sum();
                schedule.requests_max(client.users) * attempts
            })
            .sum()
    }
}

impl ClientSchedule {
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Stretches(stretches) if stretches.is_empty())
    }

    fn requests_max(&self, users: u32) -> u128 {
        let stretches = match self {
            Self::Requests { count, .. } => return u128::from(*count),
            Self::Stretches(stretches) => stretches.iter(),
        };
        stretches
            .map(|stretch| {
                let length = (stretch.to - stretch.from).as_nanos();
                match stretch.pace {
                    RequestPace::Open { period } => length / period.as_nanos().max(1) + 1,
                    RequestPace::Closed { pause } => {
                        (length / pause.as_nanos().max(1) + 1) * u128::from(users)
                    }
                }
            })
            .sum()
    }
}

fn overtime(scenario: &Scenario) -> Duration {
    let commands = scenario.exec_commands().filter_map(|exec| exec.within).map(|time| time.0);
    let properties = scenario.properties.iter().map(|property| match property.schedule() {
        Some(PropertySchedule::Within(time)) => time,
        Some(PropertySchedule::Once) => PROPERTY_TIMEOUT,
        Some(PropertySchedule::Every(_)) | None => Duration::ZERO,
    });
    let setup = scenario.system.setup.iter().map(|_| scenario.system.startup_timeout);
    let recovery = scenario.recovery.unwrap_or_default().with_detection_time(Duration::MAX);
    let quiet = [recovery.within.0, recovery.quiet(), Recovery::BACKOFF_MAX];
    // The last execution ends, the command is retried, and it then succeeds repeatedly.
    let repeated = scenario.exec_commands().filter_map(|exec| {
        let limit = exec.within.map_or(REPEATED_TIMEOUT, |time| time.0);
        let execution = limit.saturating_add(exec.every?.0);
        Some(execution.saturating_mul(REPEATED_SUCCESSES_MAX + 2))
    });
    let repeated = repeated.max().into_iter().flat_map(|time| [time, recovery.within.0]);
    let ending =
        properties.chain(quiet).chain(repeated).fold(Duration::ZERO, Duration::saturating_add);
    // An experiment may end twice.
    let endings = ending.saturating_mul(1 + 2 * scenario.experiments().len() as u32);
    let lags = scenario.invariants.iter().filter_map(|one| Some(one.final_reads()?.lag?.0));

    let time = setup.chain(commands.max()).chain(lags).fold(endings, Duration::saturating_add);

    // Each experiment is followed by reads of the kept items, and possibly by a control that is as long.
    let kept = scenario.clients.iter().filter_map(|it| it.effects).map(|effects| {
        let reads = effects.lag.0.saturating_mul(2 + 2 * scenario.experiments().len() as u32);
        scenario
            .max_phase_durations()
            .into_iter()
            .fold(time.saturating_add(reads), Duration::saturating_add)
    });
    kept.fold(time, Duration::saturating_add)
}

/// Splits the phases into timeline segments. Consecutive fixed-duration phases share a segment;
/// each experiment and each phase with an end condition gets its own.
fn split_into_parts(phases: &[ScenarioPhase]) -> Vec<Range<usize>> {
    let mut parts: Vec<Range<usize>> = Vec::new();
    let is_fixed = |at: usize| phases[at].length.fixed().is_some() && !phases[at].is_experiment;
    for at in 0..phases.len() {
        match parts.last_mut() {
            Some(last) if is_fixed(at) && is_fixed(last.start) => last.end = at + 1,
            _ => parts.push(at..at + 1),
        }
    }
    parts
}

/// Returns the events of a step in `phase`, with ids after `last_id`. Undo events after `end` are
/// omitted.
pub fn step_events(
    step: &ScenarioStep,
    phase: Range<Duration>,
    end: Duration,
    last_id: &mut usize,
) -> Vec<TimelineEvent> {
    let due = phase.start + step.at;
    let undone = step.duration.map(|duration| due + duration);
    let intervals = match (&step.when, &step.action) {
        (Some(failpoint), _) => {
            // Disarm it before the phase is checked, so that the phase reports a miss.
            let last = phase.end.saturating_sub(Duration::from_millis(1)).max(due);
            let until = failpoint.within.map_or(last, |within| last.min(due + within));
            vec![(due, Some(until), None)]
        }
        (None, StepAction::Chaos(applied)) => {
            // Planning has already rejected documents that inject too many faults.
            let expand = |one| squall_chaos::expand(one, due, undone, end).unwrap_or_default();
            let injections = applied.documents.iter().flatten().flat_map(expand);
            injections.map(|one| (one.from, one.until, Some(one))).collect()
        }
        (None, _) => vec![(due, undone, None)],
    };
    let step = Arc::new(step.clone());
    let mut events = Vec::new();
    for (at, until, injection) in intervals {
        *last_id += 1;
        let event =
            TimelineEvent { at, due, step: step.clone(), injection, undo: false, id: *last_id };
        events.push(event.clone());
        // A fault that outlasts the scenario needs no undo event.
        let until = until.filter(|until| *until <= end);
        events.extend(until.map(|at| TimelineEvent { at, undo: true, ..event }));
    }
    events
}

/// Returns each client's request schedule for a timeline segment with these phases.
fn schedules(
    scenario: &Scenario,
    phases: &[ScenarioPhase],
    bounds: &[(Duration, Duration)],
    paces: &mut ClientPaces<'_>,
) -> Vec<ClientSchedule> {
    let before = paces.now.clone();
    let mut changes: Vec<(Duration, &(String, LoadChange))> = Vec::new();
    let mut at_start = Vec::new();
    for (phase, (start, _)) in phases.iter().zip(bounds) {
        changes.extend(phase.load.iter().map(|load| (*start, load)));
        for step in &phase.steps {
            if let StepAction::Load(loads) = &step.action {
                changes.extend(loads.iter().map(|load| (*start + step.at, load)));
            }
        }
        paces.enter(phase);
        at_start.clone_from(&paces.now);
        paces.leave(phase);
    }
    let end = bounds.last().map_or(Duration::ZERO, |(_, end)| *end);
    let schedule = |(at, client): (usize, &ScenarioClient)| match (&phases[0].length, at_start[at])
    {
        (PhaseLength::Requests(count), Some(RequestPace::Closed { pause })) => {
            ClientSchedule::Requests { count: *count, pause }
        }
        // The parser has verified that no open-loop client is active in this phase.
        (PhaseLength::Requests(_), _) => ClientSchedule::Stretches(Vec::new()),
        (PhaseLength::Write(_), _) => ClientSchedule::Stretches(Vec::new()),
        _ => {
            let matching = changes.iter().filter(|(_, (name, _))| *name == client.name.value);
            let changes = matching.map(|(at, (_, load))| (*at, *load)).collect();
            ClientSchedule::Stretches(stretches(client.pace, before[at], changes, end))
        }
    };
    scenario.clients.iter().enumerate().map(schedule).collect()
}

fn stretches(
    declared: RequestPace,
    mut pace: Option<RequestPace>,
    mut changes: Vec<(Duration, LoadChange)>,
    end: Duration,
) -> Vec<PaceStretch> {
    changes.sort_by_key(|(at, _)| *at);
    changes.push((end, LoadChange::Off));
    let mut stretches: Vec<PaceStretch> = Vec::new();
    let mut from = Duration::ZERO;
    for (to, load) in changes {
        if let Some(pace) = pace
            && from < to
        {
            match stretches.last_mut() {
                // Extend the interval, so that a phase boundary does not disturb the request
                // timing.
                Some(last) if last.pace == pace && last.to == from => last.to = to,
                _ => stretches.push(PaceStretch { from, to, pace }),
            }
        }
        from = to;
        pace = load.pace(declared);
    }
    stretches
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCENARIO: &str = "
scenario: changing load
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: 'http://localhost/', rate: 10/s}
  - {name: other, get: 'http://localhost/', think_time: 1s, users: 3}
phases:
  - {phase: one, for: 10s, load: {other: off}}
  - phase: two
    for: 10s
    steps:
      - {at: 8s, load: {load: off}}
      - {at: 2s, pause: a, for: 11s}
      - {at: 5s, load: {load: 5/s}}
  - {phase: three, for: 10s, load: on}
";

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn consecutive_fixed_duration_phases_share_one_timeline_segment() {
        let scenario = Scenario::read("x.yaml".into(), SCENARIO).unwrap();
        let timeline = Timeline::new(&scenario);
        let [part] = &timeline.parts[..] else { panic!("{timeline:?}") };
        let bounds = vec![(s(0), s(10)), (s(10), s(20)), (s(20), s(30))];
        assert_eq!(part.ends, PartEnd::On(bounds));
        let times: Vec<(Duration, bool)> = part.events.iter().map(|e| (e.at, e.undo)).collect();
        assert_eq!(times, [(s(12), false), (s(15), false), (s(18), false), (s(23), true)]);
        let open = |ms| RequestPace::Open { period: Duration::from_millis(ms) };
        assert_eq!(
            part.schedules[0],
            ClientSchedule::Stretches(vec![
                PaceStretch { from: s(0), to: s(15), pace: open(100) },
                PaceStretch { from: s(15), to: s(18), pace: open(200) },
                PaceStretch { from: s(20), to: s(30), pace: open(100) },
            ])
        );
        let closed = RequestPace::Closed { pause: s(1) };
        assert_eq!(
            part.schedules[1],
            ClientSchedule::Stretches(vec![PaceStretch { from: s(20), to: s(30), pace: closed }])
        );
        assert_eq!(timeline.requests_max(&scenario), 151 + 16 + 101 + 33);
    }

    #[test]
    fn phase_with_end_condition_gets_its_own_timeline_segment() {
        let text = "
scenario: parts
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: 'http://localhost/', think_time: 1s, users: 2, timeout: 4s}
  - {name: other, get: 'http://localhost/', rate: 10/s}
phases:
  - {phase: a, for: 10s, load: {other: off}}
  - {phase: b, for: 10s, steps: [{at: 5s, pause: x, for: 30s}, {at: 6s, load: {load: 2s}}]}
  - {phase: c, requests: 3, steps: [{at: 1s, kill: x}]}
  - {phase: d, wait: {rollout: x, within: 20s}, load: {other: on}}
  - {phase: e, for: 10s, steps: [{at: 1s, pause: y, for: 9s}]}
";

        let scenario = Scenario::read("x.yaml".into(), text).unwrap();
        let timeline = Timeline::new(&scenario);
        let phases: Vec<Range<usize>> = timeline.parts.iter().map(|p| p.phases.clone()).collect();
        assert_eq!(phases, [0..2, 2..3, 3..4, 4..5]);
        // Three requests, each with a 4 s timeout, 1 s of slack and a 2 s pause.
        assert_eq!(timeline.parts[1].ends, PartEnd::Sent(s(21)));
        assert_eq!(timeline.end, s(20 + 21 + 20 + 10));
        let counted = ClientSchedule::Requests { count: 3, pause: s(2) };
        assert_eq!(timeline.parts[1].schedules[0], counted);
        assert!(timeline.parts[1].schedules[1].is_empty());

        // The earlier pace persists, and the stopped client is on again.
        let stretch = |to, pace| PaceStretch { from: s(0), to: s(to), pace };
        let slow = RequestPace::Closed { pause: s(2) };
        let open = RequestPace::Open { period: s(1) / 10 };
        for (part, to) in [(2, 20), (3, 10)] {
            let schedules = &timeline.parts[part].schedules;
            assert_eq!(schedules[0], ClientSchedule::Stretches(vec![stretch(to, slow)]));
            assert_eq!(schedules[1], ClientSchedule::Stretches(vec![stretch(to, open)]));
        }

        // The undo event falls into a later part.
        let events = &timeline.parts[0].events;
        let times: Vec<_> = events.iter().map(|e| (e.at, e.undo)).collect();
        assert_eq!(times, [(s(15), false), (s(16), false), (s(45), true)]);
        let ids = |part: usize| timeline.parts[part].events.iter().map(|event| event.id);
        assert!(ids(0).max() < ids(1).min() && ids(1).max() < ids(3).min());
        let requests = (34 + 6) + 3 + (22 + 201) + (12 + 101);
        assert_eq!(timeline.requests_max(&scenario), requests);
    }
}
