//! Detects targets that have no process when a kill or pause is due, in cases that the step's
//! author could not foresee.
//!
//! Manifests do not mark one-shot containers, and a fault generator cannot predict how long a stop
//! and start take, or whether an earlier fault makes a process exit. Such a fault is reported as
//! ineffective. Any other step that finds no process fails, and the run is inconclusive.

use squall_chaos::ChaosPodPhase;
use squall_record::{ContactKind, Event, Name, TimedEvent};

use super::FaultInjector;
use crate::platform::PodHosts;

impl FaultInjector<'_> {
    /// Returns the reason if none of a target's containers has a process.
    pub(super) fn absence_reason(&self, target: &str) -> Option<&'static str> {
        let hosts = self.hosts_named(target);
        let mut pods = self.runner.system.members();
        pods.retain(|pod| hosts.contains(&pod.host));
        // A server is never a one-shot task, regardless of its exit status.
        let is_server = || {
            let mut contacts = self.runner.platform.contacts().into_iter().flatten();
            let is_target = |host: &Name| pods.iter().any(|pod| pod.member.name == host.as_str());
            contacts.any(|it| it.kind == ContactKind::Listen && is_target(&it.host))
        };
        self.runner.journal.with(|events, _| {
            let all = |is: fn(&PodHosts, &[TimedEvent]) -> bool| {
                !pods.is_empty() && pods.iter().all(|pod| is(pod, events))
            };
            if all(has_finished) && !is_server() {
                Some("it had already exited with status 0")
            } else if !self.runner.scenario.allow_ineffective_faults {
                None
            } else if all(is_restarting) {
                Some("it was still starting")
            } else {
                all(has_exited).then_some("it had already exited")
            }
        })
    }
}

fn has_finished(pod: &PodHosts, events: &[TimedEvent]) -> bool {
    pod.member.phase == ChaosPodPhase::Succeeded
        && !latest_first(pod, events).any(Event::ends_processes)
}

fn has_exited(pod: &PodHosts, events: &[TimedEvent]) -> bool {
    let mut since_start =
        latest_first(pod, events).take_while(|event| **event != Event::ContainerStarted);
    since_start.any(|event| matches!(event, Event::ContainerExited(_)))
}

/// Returns true if the pod has exited and a step has requested its restart.
fn is_restarting(pod: &PodHosts, events: &[TimedEvent]) -> bool {
    let since_start =
        || latest_first(pod, events).take_while(|event| **event != Event::ContainerStarted);
    let last_step = since_start().find(|event| event.starts_processes() || event.ends_processes());
    last_step.is_some_and(Event::starts_processes)
        && since_start().any(|event| matches!(event, Event::ContainerExited(_)))
}

/// Returns a pod's events, latest first.
fn latest_first<'a>(pod: &PodHosts, events: &'a [TimedEvent]) -> impl Iterator<Item = &'a Event> {
    let name = Name::from(pod.member.name.as_str());
    let own =
        events.iter().rev().filter(move |one| one.host == name || one.targets.contains(&name));
    own.map(|one| &one.event)
}
