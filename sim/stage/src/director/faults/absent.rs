//! Targets that have no process when a kill or a pause comes, where the author of the step could not know that.
//!
//! Manifests do not say which container is there for one task, and a seed that draws faults does not know how long a stop and a start
//! take. Such a fault shows nothing. Any other step that finds no process is not done, and its run is unknown.

use squall_chaos::ChaosPodPhase;
use squall_record::{Event, Happening, Name};

use super::FaultInjector;
use crate::world::PodMachines;

impl FaultInjector<'_> {
    /// Why all of a target is absent, if it is.
    pub(super) fn why_absent(&self, target: &str) -> Option<&'static str> {
        let nodes = self.named(target);
        let mut pods = self.director.system.members();
        pods.retain(|pod| nodes.contains(&pod.node));
        // A server is not there for one task, whatever its status.
        let is_server = nodes.iter().any(|node| self.director.world.used(*node).was_server);
        self.director.journal.with(|happenings, _| {
            let all = |is: fn(&PodMachines, &[Happening]) -> bool| {
                !pods.is_empty() && pods.iter().all(|pod| is(pod, happenings))
            };
            if !is_server && all(has_finished) {
                Some("it had ended by itself, with status 0")
            } else {
                (self.director.may_miss && all(is_coming_back)).then_some("it was still starting")
            }
        })
    }
}

fn has_finished(pod: &PodMachines, happenings: &[Happening]) -> bool {
    pod.member.phase == ChaosPodPhase::Succeeded
        && !latest_first(pod, happenings).any(Event::ends_processes)
}

/// Whether it has ended, and a step has asked for it again.
fn is_coming_back(pod: &PodMachines, happenings: &[Happening]) -> bool {
    let starts =
        |event: &Event| matches!(event, Event::Started | Event::PowerBack | Event::ToldToRestart);
    let since_start =
        || latest_first(pod, happenings).take_while(|event| **event != Event::ContainerStarted);
    let last_step = since_start().find(|event| starts(event) || event.ends_processes());
    last_step.is_some_and(starts)
        && since_start().any(|event| matches!(event, Event::ContainerExited(_)))
}

/// What has happened to it.
fn latest_first<'a>(
    pod: &PodMachines,
    happenings: &'a [Happening],
) -> impl Iterator<Item = &'a Event> {
    let name = Name::from(pod.member.name.as_str());
    let own =
        happenings.iter().rev().filter(move |one| one.host == name || one.whom.contains(&name));
    own.map(|one| &one.event)
}
