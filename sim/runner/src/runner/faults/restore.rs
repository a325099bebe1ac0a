//! Healing: ends the active faults, and starts, resumes and uncordons whatever a step stopped.

use std::mem::take;

use squall_fault::{Fault, KubectlVerb, ProcessAction};
use squall_record::{Event, Pod, RunRecord};
use squall_scenario::file::{HealScope, Located};

use super::absent::since_start;
use super::{Condition, FaultInjector, INSTANT_ID, RunningStep};
use crate::platform::PodHosts;

impl FaultInjector<'_> {
    /// Uncordons nodes, and restores the services that were scaled to 0.
    pub(in crate::runner) fn restore_capacity(&mut self) -> Vec<RunningStep> {
        let mut steps = Vec::new();
        for node in take(&mut self.cordoned) {
            steps.push(self.kubectl(&KubectlVerb::Uncordon, &node));
        }
        for (service, replicas) in take(&mut self.scaled_to_zero) {
            steps.push(self.scale(&service, replicas));
        }
        steps
    }

    /// Ends all other faults. With `waits`, a service is not started while one that it depends on is not ready.
    pub(in crate::runner) fn heal_all(&mut self, waits: bool) -> Vec<RunningStep> {
        let mut steps = if self.active.all.is_empty() { vec![] } else { self.heal(HealScope::All) };
        let record = self.runner.journal.timeline();

        let mut paused = Vec::new();
        let mut powered_off = Vec::new();
        for condition in self.conditions.keys() {
            match condition {
                Condition::Paused(name) => paused.push(name.clone().into()),
                Condition::PoweredOff(name) => powered_off.push(Located::from(name.clone())),
                Condition::Fault(_) => {}
            }
        }
        powered_off.retain(|name| {
            let pods = self.pods_named(name);
            (pods.is_empty() || !pods.iter().all(|pod| stays_down(pod, &record)))
                && !(waits && self.lacks_dependency(name))
        });

        // Another step or the kubelet may have started some containers of a target.
        let mut stopped = Vec::new();
        for target in take(&mut self.stopped) {
            let mut pods = self.pods_named(&target);
            let count = pods.len();
            pods.retain(|pod| {
                since_start(pod, &record).any(Event::ends_processes) && !stays_down(pod, &record)
            });
            if waits && !pods.is_empty() && self.lacks_dependency(&target) {
                self.stopped.insert(target);
            } else if pods.len() == count.max(1) {
                stopped.push(target.into());
            } else {
                stopped.extend(pods.into_iter().map(|pod| pod.name.into()));
            }
        }

        steps.extend(self.process(INSTANT_ID, ProcessAction::Unpause, true, &paused));
        steps.extend(self.process(INSTANT_ID, ProcessAction::Start, true, &stopped));
        steps.extend(self.power(&powered_off, true));
        steps
    }

    /// Returns true if a stopped or powered-off service depends on one that is not ready.
    pub(in crate::runner) fn waits_for_dependency(&self) -> bool {
        let powered_off = self.conditions.keys().filter_map(|condition| match condition {
            Condition::PoweredOff(name) => Some(name),
            _ => None,
        });
        self.stopped.iter().chain(powered_off).any(|name| self.lacks_dependency(name))
    }

    /// Returns true if a Compose service depends on one that is not ready. Kubernetes, the only
    /// orchestrator with nodes, has no start order.
    fn lacks_dependency(&self, target: &str) -> bool {
        let outline = &self.runner.outline;
        let own = outline
            .units
            .iter()
            .filter(|it| it.name == target || it.pods.iter().any(|pod| pod == target));
        let needed = own
            .flat_map(|it| &it.dependencies)
            .filter(|name| outline.unit(name).is_some_and(|it| !it.is_job));
        let needed = Vec::from_iter(needed.map(String::as_str));
        let is_unready = |pod: &Pod| !pod.ready && needed.contains(&pod.workload.as_str());
        outline.nodes.is_empty() && self.runner.journal.pods().iter().any(is_unready)
    }
}

/// Returns true if a container had completed before a step stopped it, or its files were damaged since.
fn stays_down(pod: &PodHosts, record: &RunRecord) -> bool {
    let has_completed = |event: &Event| *event == Event::ContainerExited(0);
    let first_end =
        since_start(pod, record).filter(|it| it.ends_processes() || has_completed(it)).last();
    first_end.is_some_and(has_completed)
        || since_start(pod, record).any(|it| matches!(it.fault(), Some(Fault::Damage(_))))
}
