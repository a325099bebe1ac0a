//! The default property `services-recover`: after all faults are healed, every service that was up
//! before them is up again and stays up.
//!
//! The runner extends a run while a service has not recovered, so the state at the end decides.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{
    Contact, ContactKind, Event, Fault, KubectlVerb, Name, Pod, ProcessLife, State, StateChange,
    Terminator, TimedEvent,
};

use super::defaults::Observation;

/// The services that have not recovered at some time.
pub(crate) struct Recovery<'a> {
    /// Whether no fault is still in effect.
    pub(crate) is_healed: bool,
    pub(crate) pending: Vec<PendingService<'a>>,
}

pub(crate) struct PendingService<'a> {
    /// Its first start since the last step, or that step if it needs none. `None` during a restart
    /// backoff.
    pub(crate) since_us: Option<u64>,
    /// Whether it has exited without a step since the first fault.
    pub(crate) has_exited: bool,
    observation: Observation<'a>,
}

pub(super) fn observe<'a>(
    events: &'a [TimedEvent],
    changes: &'a [StateChange],
    contacts: Option<&BTreeSet<Contact>>,
    end_us: u64,
) -> Vec<Observation<'a>> {
    let Recovery { is_healed, pending } = Recovery::new(events, changes, contacts, end_us);
    let observations =
        pending.into_iter().map(|PendingService { has_exited, mut observation, .. }| {
            if !is_healed {
                observation.holds = (!has_exited).then_some(true);
                observation.detail += " while a fault is still in effect";
            }
            observation
        });
    observations.collect()
}

impl<'a> Recovery<'a> {
    pub(crate) fn new(
        events: &'a [TimedEvent],
        changes: &'a [StateChange],
        contacts: Option<&BTreeSet<Contact>>,
        now_us: u64,
    ) -> Self {
        let events = &events[..events.partition_point(|it| it.at_us <= now_us)];
        let faults_us =
            Vec::from_iter(events.iter().filter(|it| it.is_disruptive()).map(|it| it.at_us));
        let Some(&first_us) = faults_us.first() else {
            return Self { is_healed: true, pending: Vec::new() };
        };
        let mut steps =
            events.iter().filter(|it| matches!(it.event, Event::Fault { .. } | Event::Healed(_)));
        let step_us = steps.next_back().map_or(first_us, |step| step.at_us);
        let processes = ProcessLife::all(events, changes);
        let (before, now) = (pods_at(changes, first_us), pods_at(changes, now_us + 1));
        let own = |pod: &'a Pod| processes.iter().filter(move |it| it.pod() == pod.name.as_str());
        let has_exited =
            |it: &&ProcessLife<'_>| it.exit.is_some() && it.terminator != Some(Terminator::Step);
        let pending =
            now.values().filter(|pod| !pod.is_final && !pod.is_terminating()).filter_map(|pod| {
                let count_ready = |pods: &BTreeMap<_, &Pod>| {
                    pods.values().filter(|it| it.ready && it.workload == pod.workload).count()
                };
                let last = own(pod).next_back();
                let exits = Vec::from_iter(
                    own(pod)
                        .filter(has_exited)
                        .filter(|it| Some(it.container) == last.map(|last| last.container)),
                );
                // A container that completed before the faults is restarted to repeat a job.
                let is_periodic = exits.iter().any(|it| {
                    it.ended_us() < first_us && it.exit.is_some_and(|exit| exit.status == 0)
                });
                // A process during which a fault began shows nothing about how long the next one lasts.
                let is_undisturbed = |it: &&&ProcessLife<'_>| {
                    it.started_us >= first_us
                        && !faults_us.iter().any(|us| (it.started_us..=it.ended_us()).contains(us))
                };
                let longest_us = exits
                    .iter()
                    .filter(is_undisturbed)
                    .map(|it| it.ended_us() - it.started_us)
                    .max();
                let repeats = exits.iter().filter(|it| it.started_us >= step_us).count();
                let listens = |it: &ProcessLife<'_>| {
                    contacts.is_some_and(|all| {
                        it.contacts(all).any(|it| it.kind == ContactKind::Listen)
                    })
                };
                let running = last.filter(|it| it.exit.is_none());
                let is_down = !pod.ready && count_ready(&now) < count_ready(&before);
                let is_unproven = running.is_some_and(|it| {
                    longest_us.is_some_and(|us| now_us - it.started_us <= 2 * us)
                });
                let exit =
                    exits.last().and_then(|it| it.exit).filter(|exit| exit.at_us >= first_us);
                let (holds, detail) = match exit {
                    _ if count_ready(&before) == 0 || is_periodic => return None,
                    Some(exit) if repeats > 1 && (is_down || is_unproven) => {
                        let detail = format!(
                            "exited {repeats} times since the last step, last with status {}",
                            exit.status
                        );
                        ((exit.status != 0).then_some(false), detail)
                    }
                    _ if is_down => {
                        (Some(false), format!("is not up again: its status is `{}`", pod.status))
                    }
                    _ if is_unproven => (
                        None,
                        "has not yet run for long enough to show that it stays up".to_owned(),
                    ),
                    _ if running.is_some_and(|it| !listens(it))
                        && own(pod).any(|it| it.started_us < first_us && listens(it)) =>
                    {
                        (
                            None,
                            "was restarted, and does not listen on a port as it did before"
                                .to_owned(),
                        )
                    }
                    _ => return None,
                };
                let started_us = own(pod).map(|it| it.started_us).find(|us| *us >= step_us);
                let (container, detail) = (&pod.name, format!("{} {detail}", pod.name));
                let (at_us, exit_status) =
                    exit.map_or((now_us, None), |exit| (exit.at_us, Some(exit.status)));
                Some(PendingService {
                    since_us: started_us
                        .or((running.is_some() || last.is_none()).then_some(step_us)),
                    has_exited: exit.is_some(),
                    observation: Observation { container, at_us, exit_status, holds, detail },
                })
            });
        let is_stopped = |pod: &&'a Pod| {
            let last = own(pod).next_back().filter(|it| it.terminator == Some(Terminator::Step));
            pod.is_final && last.and_then(|it| it.exit).is_some_and(|exit| !exit.is_restarted)
        };
        let is_healed = !now.values().any(is_stopped) && !has_lasting_fault(events);
        Self { is_healed, pending: pending.collect() }
    }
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

/// Returns true if a fault was not ended, a node is still cordoned, or files were damaged.
fn has_lasting_fault(events: &[TimedEvent]) -> bool {
    let ended = BTreeSet::from_iter(events.iter().flat_map(|it| &it.ends));
    events.iter().enumerate().any(|(index, step)| match step.event.fault() {
        Some(Fault::Damage(_)) => true,
        Some(Fault::Kubectl(KubectlVerb::Drain | KubectlVerb::Cordon)) => !events[index..]
            .iter()
            .any(|it| it.host == step.host && it.event.is(KubectlVerb::Uncordon)),
        _ => step.begins.is_some_and(|id| !ended.contains(&id)),
    })
}
