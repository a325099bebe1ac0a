//! Generates a step with a failpoint from the events that a service produced in another run.
//!
//! The kind of event is selected first, so that the many shapes of log lines do not displace the
//! few files. Within a kind, rare classes are more likely. Some events occur only during startup,
//! recovery or an election, so a failpoint may be armed together with a restart.
//!
//! A failpoint is only a trigger. Its action is a stall, or a fault that the budget lists.

use std::time::Duration;

use squall_fault::SeededRandom;
use squall_fault::failpoint::{SyscallClass, SyscallEdge};
use squall_runner::call_inventory::DOWNTIME;
use squall_runner::event_counts::{EventClass, EventCount, STARTUP_WINDOW, ServiceEvents};
use squall_scenario::file::{
    Failpoint, FailpointEvent, Fault, ScenarioStep, StepAction, SyscallPattern,
};

/// Probability of a restart, if the slot has time for one.
const RESTART_PROBABILITY: f64 = 0.35;
/// Minimum time for which a failpoint is armed.
const WINDOW_MIN: Duration = Duration::from_millis(100);
/// The durations of a stall before a crash, in milliseconds.
const STALLS_MS: [u64; 5] = [5, 20, 100, 500, 2_000];

/// The target and the time span of a generated failpoint. The target may be down at any time in it.
#[derive(Clone, Copy, Debug)]
pub struct FailpointSlot<'a> {
    /// The container or role that is observed and that the action targets.
    pub target: &'a str,
    /// The start of the slot, from the start of the phase.
    pub at: Duration,
    /// The length of the slot. All generated steps are undone within it. A restart needs 6 s.
    pub duration: Duration,
    /// The crashes that the budget allows: a kill, a power loss, both in this order, or none.
    pub crashes: &'a [Fault],
    /// Another action that the budget allows.
    pub other: Option<&'a StepAction>,
    /// Another container that may be down during the slot too. Its restart can cause an election.
    pub peer: Option<&'a str>,
}

/// Returns a step with a failpoint, possibly preceded by a crash. `events` are those of the target's
/// service. Returns no steps if it had no events or if the slot is too short.
pub fn generate_failpoint(
    events: &ServiceEvents,
    slot: &FailpointSlot<'_>,
    random: &mut SeededRandom,
) -> Vec<ScenarioStep> {
    let has_steady = events.classes.iter().any(|(_, count)| count.steady > 0);
    let restarts = !slot.crashes.is_empty()
        && slot.duration >= DOWNTIME + STARTUP_WINDOW
        && (!has_steady || random.chance(RESTART_PROBABILITY));
    let count = |count: &EventCount| if restarts { count.startup } else { count.steady };
    let classes = events.classes.iter().map(|(class, own)| (class, count(own)));
    let classes: Vec<_> = classes.filter(|(_, count)| *count > 0).collect();
    let Some((class, count)) = choose_class(&classes, random) else { return Vec::new() };
    let (action, stall, duration) = choose_action(class, slot, random);
    let busy = match action {
        StepAction::Fault(Fault::Stall(time), _) => time,
        _ => stall.unwrap_or_default() + duration.unwrap_or_default(),
    };
    // The failpoint is armed once the restarted process is dead.
    let delay = if restarts { DOWNTIME / 10 } else { Duration::ZERO };
    let within = slot.duration.saturating_sub(delay + busy);
    if within < WINDOW_MIN {
        return Vec::new();
    }
    let expected = if restarts {
        count
    } else {
        let share = within.as_secs_f64() / events.steady_time.as_secs_f64().max(1.0);
        (count as f64 * share / 2.0) as u64
    };
    // Recovery uses files that the first startup does not.
    let is_any_path = restarts && random.coin();
    let when = Failpoint {
        target: slot.target.to_owned().into(),
        event: to_event(class, is_any_path, random),
        nth: log_uniform(expected, random),
        is_optional: false,
        within: Some(within),
        stall,
    };
    let step = ScenarioStep { line: 0, at: slot.at + delay, when: Some(when), action, duration };
    let restart = restarts.then(|| {
        let victim = slot.peer.filter(|_| random.coin()).unwrap_or(slot.target);
        // A peer stays down for long enough to be replaced as the leader.
        let downtime = if victim == slot.target { DOWNTIME } else { slot.duration / 2 };
        let action = StepAction::on_hosts(slot.crashes[0].clone(), vec![victim.to_owned().into()]);
        ScenarioStep { line: 0, at: slot.at, when: None, action, duration: Some(downtime) }
    });
    restart.into_iter().chain([step]).collect()
}

/// Returns the syscall class of an event class, or `None` for a log line.
fn kind(class: &EventClass) -> Option<SyscallClass> {
    match class {
        EventClass::File(class, _) => Some(*class),
        EventClass::Send { .. } => Some(SyscallClass::Send),
        EventClass::Log(_) => None,
    }
}

/// Selects a kind of event, and one of its classes with a weight of 1/√count.
fn choose_class<'a>(
    classes: &[(&'a EventClass, u64)],
    random: &mut SeededRandom,
) -> Option<(&'a EventClass, u64)> {
    let mut kinds: Vec<_> = classes.iter().map(|(class, _)| kind(class)).collect();
    kinds.sort_unstable();
    kinds.dedup();
    // Durability depends on syncs, so they have three times the weight.
    let kind_weight = |kind: &_| if *kind == Some(SyscallClass::Sync) { 3.0 } else { 1.0 };
    let chosen = choose_weighted(&kinds, kind_weight, random)?;
    let own: Vec<_> = classes.iter().copied().filter(|(class, _)| kind(class) == chosen).collect();
    choose_weighted(&own, |(_, count)| (*count as f64).sqrt().recip(), random)
}

fn choose_weighted<T: Copy>(
    items: &[T],
    weight: impl Fn(&T) -> f64,
    random: &mut SeededRandom,
) -> Option<T> {
    let mut left = random.unit() * items.iter().map(&weight).sum::<f64>();
    let chosen = items.iter().find(|item| {
        left -= weight(item);
        left < 0.0
    });
    chosen.or(items.last()).copied()
}

/// Returns the action, the stall that precedes it, and its duration.
fn choose_action(
    class: &EventClass,
    slot: &FailpointSlot<'_>,
    random: &mut SeededRandom,
) -> (StepAction, Option<Duration>, Option<Duration>) {
    let targets = vec![slot.target.to_owned().into()];
    let quarter = Duration::from_millis(slot.duration.as_millis() as u64 / 4);
    let stall = Duration::from_millis(random.choose(&STALLS_MS)).min(quarter);
    let is_lock = kind(class) == Some(SyscallClass::Lock);
    let only_stall = (StepAction::on_hosts(Fault::Stall(stall), Vec::new()), None, None);
    if random.chance(if is_lock { 0.8 } else { 0.15 }) {
        return only_stall;
    }
    let prefers_crash = matches!(class, EventClass::File(..)) || !random.chance(0.3);
    let crash = match (slot.crashes, slot.other) {
        ([], None) => return only_stall,
        (crashes, Some(other)) if crashes.is_empty() || !prefers_crash => {
            return (other.clone(), None, other.can_be_undone().then_some(quarter * 2));
        }
        (crashes, _) => &crashes[if random.chance(0.7) { crashes.len() - 1 } else { 0 }],
    };
    (StepAction::on_hosts(crash.clone(), targets), random.coin().then_some(stall), Some(quarter))
}

fn to_event(class: &EventClass, is_any_path: bool, random: &mut SeededRandom) -> FailpointEvent {
    let edge = if random.coin() { SyscallEdge::Before } else { SyscallEdge::After };
    let (class, path, peer, port) = match class.clone() {
        EventClass::Log(text) => return FailpointEvent::Log(text),
        EventClass::File(class, path) => (class, (!is_any_path).then_some(path), None, None),
        EventClass::Send { peer, port } => (SyscallClass::Send, None, peer, Some(port)),
    };
    FailpointEvent::Syscall(SyscallPattern { edge, class, path, peer: peer.map(Into::into), port })
}

/// Returns a number from 1 to `max(high, 1)`. Each power of two is an equally likely upper bound.
fn log_uniform(high: u64, random: &mut SeededRandom) -> u32 {
    let high = high.clamp(1, u32::MAX.into());
    let bound = 2_u64 << random.between(0, high.ilog2().into());
    random.between(1, high.min(bound - 1)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_steps_fit_their_slot_and_favour_rare_classes() {
        let sync = |path: &str, startup, steady| {
            (EventClass::File(SyscallClass::Sync, path.to_owned()), EventCount { startup, steady })
        };
        let classes = vec![sync("/wal", 0, 10_000), sync("/snap", 0, 4), sync("/epoch", 2, 0)];
        let events = ServiceEvents { steady_time: Duration::from_secs(30), classes };
        let (at, duration) = (Duration::from_secs(3), Duration::from_secs(8));
        let crashes = &[squall_fault::ProcessAction::Kill.into()];
        let slot = FailpointSlot { target: "a", at, duration, crashes, other: None, peer: None };
        let mut paths = Vec::new();
        for seed in 0..500 {
            let steps = generate_failpoint(&events, &slot, &mut SeededRandom::new(seed, "test"));
            let step = steps.last().unwrap();
            let when = step.when.as_ref().unwrap();
            let busy = when.stall.unwrap_or_default() + step.duration.unwrap_or_default();
            assert!(step.at >= at && step.at + when.within.unwrap() + busy <= at + duration);
            assert_ne!(step.action.fault(), Some(&Fault::PowerOff));
            let FailpointEvent::Syscall(syscall) = &when.event else { panic!("{step}") };
            let path = syscall.path.as_deref().unwrap_or("/epoch");
            assert_eq!(steps.len() == 2, path == "/epoch", "{step}");
            paths.push(path.to_owned());
        }
        let count = |path: &str| paths.iter().filter(|it| *it == path).count();
        assert!(count("/snap") > 10 * count("/wal") && count("/wal") > 0 && count("/epoch") > 0);
    }
}
