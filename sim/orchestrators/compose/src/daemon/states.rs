//! Records each container's `docker ps` status in the run record whenever it changes.

use squall_record::{Name, Pod, State};

use super::container::SupervisedContainer;
use super::{ComposeSupervisor, ContainerHealth, ContainerPhase};

impl ComposeSupervisor {
    /// Records the container states that changed since the last call.
    pub(super) fn record_states(&self) {
        let mut state = self.lock();
        let state = &mut *state;
        for member in &mut state.members {
            // Most containers are unchanged, so avoid formatting their state.
            let current = (member.phase, member.health, member.restarts, member.container.address);
            if member.recorded.replace(current) == Some(current) {
                continue;
            }
            let now = pod(member);
            if state.recorded.get(&member.container.name) != Some(&now) {
                state.recorded.insert(member.container.name.clone(), now.clone());
                self.manager.record_state(State::Pod(now));
            }
        }
        if state.recorded.len() == state.members.len() {
            return;
        }
        let is_there = |name: &str| state.members.iter().any(|m| m.container.name == name);
        for (name, _) in state.recorded.extract_if(.., |name, _| !is_there(name)) {
            self.manager.record_state(State::PodGone { name: name.into() });
        }
    }
}

fn pod(member: &SupervisedContainer) -> Pod {
    let container = &member.container;
    Pod {
        name: Name::from(container.name.as_str()),
        hostname: (container.hostname != container.name)
            .then(|| container.hostname.as_str().into()),
        workload: Name::from(container.service.name.as_str()),
        node: None,
        status: status(member.phase, member.health).into(),
        ready: member.phase == ContainerPhase::Running
            && matches!(member.health, None | Some(ContainerHealth::Healthy)),
        restarts: member.restarts,
        is_final: matches!(member.phase, ContainerPhase::Exited(_)),
    }
}

/// Formats a container's status like `docker ps`.
pub fn status(phase: ContainerPhase, health: Option<ContainerHealth>) -> String {
    match (phase, health) {
        (ContainerPhase::Created, _) => "created".to_owned(),
        (ContainerPhase::Starting, _)
        | (ContainerPhase::Running, Some(ContainerHealth::Starting)) => "starting".to_owned(),
        (ContainerPhase::Running, Some(ContainerHealth::Unhealthy)) => "unhealthy".to_owned(),
        (ContainerPhase::Running, _) => "running".to_owned(),
        (ContainerPhase::Paused, _) => "paused".to_owned(),
        (ContainerPhase::Ending, _) => "ending".to_owned(),
        (ContainerPhase::NoProcess, _) => "no process".to_owned(),
        (ContainerPhase::Restarting(status), _) => format!("restarting ({status})"),
        (ContainerPhase::Exited(status), _) => format!("exited ({status})"),
    }
}
