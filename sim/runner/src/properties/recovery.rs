//! The default property `services-recover`: after all faults are healed, every service that was up
//! before them is up again and stays up.
//!
//! The runner extends a run while a service has not recovered, so the state at the end decides.

use std::collections::BTreeMap;

use squall_record::{
    ContactKind, Fault, FaultEffects, FaultInterval, KubectlVerb, Name, Pod, ProcessLife, State,
    StateChange, Terminator,
};

use super::defaults::{Class, Observation};

/// A container that has not recovered.
pub(crate) struct PendingContainer<'a> {
    /// The time from which it has had the opportunity, or `None` while it waits for a restart.
    pub(crate) since_us: Option<u64>,
    observation: Observation<'a>,
}

pub(super) fn observe<'a>(effects: &FaultEffects<'a>, end_us: u64) -> Vec<Observation<'a>> {
    let mut all = Vec::from_iter(pending(effects, end_us).into_iter().map(|it| it.observation));
    let is_excusable = !all.is_empty() && has_permanent_fault(effects);
    for observation in all.iter_mut().filter(|_| is_excusable) {
        observation.class = Class::Unknown;
        observation.detail += ", possibly because files are damaged or a node is cordoned";
    }
    all
}

/// Returns the containers that have not recovered at `now_us`, except those that a step keeps down.
pub(crate) fn pending<'a>(effects: &FaultEffects<'a>, now_us: u64) -> Vec<PendingContainer<'a>> {
    let record = effects.record;
    let Some(first_us) = effects.faults.first().map(|it| it.from_us) else { return Vec::new() };
    let last_step = record.events.iter().rfind(|it| it.event.is_fault_or_heal());
    let times =
        RecoveryTimes { first_us, step_us: last_step.map_or(first_us, |it| it.at_us), now_us };
    let (before, now) = (pods_at(&record.changes, first_us), pods_at(&record.changes, now_us + 1));
    let (ready_before, ready_now) = (count_ready(&before), count_ready(&now));
    let mut lives: BTreeMap<&Name, BTreeMap<&Name, Vec<&ProcessLife<'a>>>> = BTreeMap::new();
    for process in effects.processes.iter().filter(|it| it.started_us <= now_us) {
        let pod = process.pod.map_or(process.container, |pod| &pod.name);
        lives.entry(pod).or_default().entry(process.container).or_default().push(process);
    }
    let keeps_down = |it: &FaultInterval<'_>| {
        it.is_outage()
            && it.event.begins.is_some()
            && it.restored_us.is_none()
            && it.to_us.is_none()
    };
    let mut pending = Vec::new();
    for pod in now.into_values().filter(|pod| !pod.is_terminating()) {
        let is_kept_down = effects
            .faults
            .iter()
            .any(|it| keeps_down(it) && effects.targets(it, pod.name.as_str()));
        let Some(ready_count) = ready_before.get(&pod.workload).filter(|_| !is_kept_down) else {
            continue;
        };
        let is_down = !pod.ready && ready_now.get(&pod.workload) < Some(ready_count);
        let unstarted = || BTreeMap::from([(pod.host(), Vec::new())]);
        for (container, processes) in lives.remove(&pod.name).unwrap_or_else(unstarted) {
            // The kubelet notices a killed container after a delay.
            let is_killed = processes
                .last()
                .is_some_and(|it| it.terminator.is_some() && it.ended_us() <= now_us);
            let is_down = is_down || (is_killed && pod.ready);
            if !pod.is_final || (pod.node.is_none() && was_stopped_in_crash_loop(&processes)) {
                pending.extend(times.check(
                    effects,
                    container,
                    &processes,
                    Some(pod).filter(|_| is_down),
                ));
            }
        }
    }
    pending
}

struct RecoveryTimes {
    /// The start of the first fault.
    first_us: u64,
    /// The last fault or repair.
    step_us: u64,
    now_us: u64,
}

impl RecoveryTimes {
    /// Checks a container with these processes. `down` is its pod, if that should be ready and is not.
    fn check<'a>(
        &self,
        effects: &FaultEffects<'a>,
        container: &'a Name,
        lives: &[&ProcessLife<'a>],
        down: Option<&Pod>,
    ) -> Option<PendingContainer<'a>> {
        let ended = lives
            .iter()
            .filter(|it| it.ended_us() <= self.now_us && it.terminator != Some(Terminator::Step));
        let (early, ended): (Vec<&ProcessLife<'_>>, Vec<_>) =
            ended.partition(|it| it.ended_us() < self.first_us);
        // A container that completes regardless of the faults is restarted to repeat a job.
        let is_success = |it: &&ProcessLife<'_>| it.exit.is_some_and(|exit| exit.status == 0);
        let is_unaffected = lives.iter().all(|it| it.fault.is_none());
        let service = effects.pods.service(container.as_str());
        let is_server = effects.record.contacts.iter().flatten().any(|it| {
            it.kind == ContactKind::Served && effects.pods.service(it.host.as_str()) == service
        });
        if early.iter().any(is_success)
            || (is_unaffected && !is_server && ended.iter().any(is_success))
        {
            return None;
        }
        let exit = ended.last().and_then(|it| it.exit);
        let repeats = ended.iter().filter(|it| it.started_us >= self.step_us).count();
        let running = lives.last().filter(|it| it.ended_us() > self.now_us);
        // A process stays up once it has run for twice as long as every failed attempt to start. A
        // process during which a fault began was not such an attempt.
        let is_young_since = |from_us| {
            let is_attempt = |it: &&&ProcessLife<'_>| {
                let life = it.started_us..=it.ended_us();
                it.started_us >= from_us
                    && !effects.faults.iter().any(|fault| life.contains(&fault.from_us))
            };
            let longest_us =
                ended.iter().filter(is_attempt).map(|it| it.ended_us() - it.started_us).max();
            running.zip(longest_us).is_some_and(|(it, us)| self.now_us - it.started_us <= 2 * us)
        };
        let listens =
            |it: &&ProcessLife<'a>| effects.contacts(it).any(|it| it.kind == ContactKind::Listen);
        let has_listened = lives.iter().any(|it| it.started_us < self.first_us && listens(it));
        let children_us =
            effects.record.child_failures_us.get(container).map_or(&[][..], Vec::as_slice);
        let (class, detail) = match (exit, down) {
            (Some(exit), _) if repeats > 1 && (down.is_some() || is_young_since(self.step_us)) => {
                let may_be_job =
                    exit.status == 0 && (!has_listened || ended.last().is_some_and(listens));
                let class = if may_be_job { Class::Unknown } else { Class::Violation };
                let status = exit.status;
                (class, format!("exited {repeats} times after healing, last with status {status}"))
            }
            (_, Some(pod)) => {
                (Class::Violation, format!("is not up again: its status is `{}`", pod.status))
            }
            _ if is_young_since(self.first_us) => {
                (Class::Unknown, "has not run for long enough to show that it stays up".into())
            }
            _ if is_server
                && has_listened
                && running.is_some_and(|it| !is_listening(effects, it)) =>
            {
                (Class::Unknown, "no longer listens on a port".into())
            }
            _ if !is_unaffected
                && children_us.first() > Some(&self.first_us)
                && is_recurring(children_us, self.step_us, self.now_us) =>
            {
                (Class::Unknown, "has child processes that keep failing after healing".into())
            }
            _ => return None,
        };
        let awaits_restart = running.is_none() && repeats <= 1;
        let opportunity = lives.iter().find(|it| {
            it.ended_us() > self.step_us && (it.fault.is_none() || it.ended_us() > self.now_us)
        });
        let (at_us, exit_status) =
            exit.map_or((self.now_us, None), |it| (it.at_us, Some(it.status)));
        Some(PendingContainer {
            since_us: opportunity
                .filter(|_| !awaits_restart)
                .map(|it| it.started_us)
                .or(lives.is_empty().then_some(0)),
            observation: Observation {
                container,
                at_us,
                exit_status,
                class,
                detail: format!("{container} {detail}"),
            },
        })
    }
}

fn is_listening<'a>(effects: &FaultEffects<'a>, process: &ProcessLife<'a>) -> bool {
    let changes = effects
        .contacts(process)
        .filter(|it| matches!(it.kind, ContactKind::Listen | ContactKind::Unlisten));
    changes.last().is_some_and(|it| it.kind == ContactKind::Listen)
}

/// Returns true if the sorted times between `from_us` and `to_us` continue until its end: the last
/// one precedes it by at most twice the longest interval between them.
fn is_recurring(times_us: &[u64], from_us: u64, to_us: u64) -> bool {
    let [first, end] = [from_us, to_us].map(|us| times_us.partition_point(|it| *it < us));
    let times_us = &times_us[first..end.max(first)];
    let longest_us = times_us.windows(2).map(|pair| pair[1] - pair[0]).max();
    times_us.last().zip(longest_us).is_some_and(|(last_us, us)| to_us - last_us <= 2 * us)
}

/// Returns true if a step stopped a container after an exit that no fault caused.
fn was_stopped_in_crash_loop(lives: &[&ProcessLife<'_>]) -> bool {
    lives.iter().rev().take(2).any(|it| {
        let has_failed = it.exit.is_some_and(|exit| exit.is_restarted && exit.status != 0);
        has_failed && it.terminator.is_none() && it.fault.is_none()
    }) && lives
        .last()
        .is_some_and(|it| it.terminator.is_some() || it.exit.is_some_and(|exit| exit.is_restarted))
}

/// Returns true if the run has a fault that healing does not undo.
fn has_permanent_fault(effects: &FaultEffects<'_>) -> bool {
    effects.record.fault_intervals().iter().any(|fault| match fault.event.event.fault() {
        Some(Fault::Kubectl(KubectlVerb::Drain | KubectlVerb::Cordon)) => {
            let mut later = effects.record.events.iter().filter(|it| it.at_us >= fault.from_us);
            !later.any(|it| it.host == fault.event.host && it.event.is(KubectlVerb::Uncordon))
        }
        fault => fault.is_some_and(Fault::can_corrupt_data),
    })
}

/// Returns the pods that existed just before `at_us`.
fn pods_at(changes: &[StateChange], at_us: u64) -> BTreeMap<&Name, &Pod> {
    let mut pods = BTreeMap::new();
    for change in changes.iter().filter(|it| it.at_us <= at_us) {
        match &change.state {
            // A fault can begin at the instant at which the system is up.
            State::Pod(pod) if change.at_us < at_us || pod.ready => _ = pods.insert(&pod.name, pod),
            State::PodGone { name } if change.at_us < at_us => _ = pods.remove(name),
            _ => {}
        }
    }
    pods
}

/// Returns the number of ready pods of each workload that has any.
fn count_ready<'a>(pods: &BTreeMap<&Name, &'a Pod>) -> BTreeMap<&'a Name, usize> {
    let mut counts = BTreeMap::new();
    for pod in pods.values().filter(|pod| pod.ready) {
        *counts.entry(&pod.workload).or_default() += 1;
    }
    counts
}
