//! Records each container's `docker ps` status in the run record whenever it changes.

use squall_record::{Name, Pod, State};

use super::{ComposeSupervisor, ContainerHealth, ContainerPhase};
use crate::plan::ContainerPlan;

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
            let ContainerPlan { name, hostname, service, .. } = &member.container;
            let entry = Pod {
                hostname: (hostname != name).then(|| hostname.as_str().into()),
                ..pod(name, &service.name, member.phase, member.health, member.restarts)
            };
            if state.recorded.get(name) != Some(&entry) {
                state.recorded.insert(name.clone(), entry.clone());
                self.manager.record_state(State::Pod(entry));
            }
        }
        if state.recorded.len() == state.members.len() {
            return;
        }
        let exists = |name: &str| state.members.iter().any(|m| m.container.name == name);
        for (name, _) in state.recorded.extract_if(.., |name, _| !exists(name)) {
            self.manager.record_state(State::PodGone { name: name.into() });
        }
    }
}

/// Returns a container's entry in the run record.
pub fn pod(
    name: &str,
    service: &str,
    phase: ContainerPhase,
    health: Option<ContainerHealth>,
    restarts: u32,
) -> Pod {
    Pod {
        name: Name::from(name),
        hostname: None,
        workload: Name::from(service),
        node: None,
        status: status(phase, health).into(),
        ready: phase == ContainerPhase::Running
            && matches!(health, None | Some(ContainerHealth::Healthy)),
        restarts,
        is_final: matches!(phase, ContainerPhase::Exited(_)),
    }
}

/// Formats a container's status like `docker ps`.
pub(super) fn status(phase: ContainerPhase, health: Option<ContainerHealth>) -> String {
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
