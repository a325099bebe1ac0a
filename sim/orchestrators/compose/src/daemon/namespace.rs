//! Containers that use another container's network namespace (`network_mode: service:NAME`).
//!
//! Docker creates a new namespace at each start of the owner. A container in the old one keeps
//! running without a network until it is restarted. A simulated host cannot change its network
//! stack, so such a container is *detached*: its process is killed, but it counts as running.

use squall_container::hosts::{HostId, HostSignal};
use squall_record::Event;

use super::container::SupervisedContainer;
use super::{Compose, ComposeState, ComposeSupervisor, ContainerPhase};
use crate::plan::ContainerPlan;
use crate::project::ComposeRestartPolicy;

/// Docker's exit status for a container that it could not start.
const START_FAILED: i32 = 128;

impl Compose {
    /// Handles a power loss of the target's hosts, before their processes exit.
    pub fn on_power_lost(&self, target: &str) {
        let mut state = self.inner.lock();
        for host in state.targets(target).unwrap_or_default() {
            let has_owner =
                |it: &&SupervisedContainer| it.container.service.network_owner.is_some();
            let joined = state.joined(host).into_iter().next().or(Some(host));
            if let Some(member) = joined.and_then(|host| state.member(host)).filter(has_owner) {
                let what =
                    "a power loss in a shared network namespace is not simulated; use `kill`";
                self.inner.manager.report_unsupported(&member.container.name, what.to_owned());
            }
            self.inner.close_namespace(&mut state, host);
        }
    }
}

/// Returns the container that owns the network namespace of `container`, if that is another one.
pub(super) fn owner<'a>(
    members: &'a [SupervisedContainer],
    container: &ContainerPlan,
) -> Option<&'a SupervisedContainer> {
    let owner = container.service.network_owner.as_ref()?;
    members.iter().find(|member| member.container.service.name == owner.value)
}

impl ComposeState {
    /// Returns the other containers that use the network namespace of `host`.
    fn joined(&self, host: HostId) -> Vec<HostId> {
        let members = self.members.iter().filter(|member| {
            owner(&self.members, &member.container).is_some_and(|owner| owner.host == host)
        });
        members.map(|member| member.host).collect()
    }
}

impl ComposeSupervisor {
    /// Gives a container that is about to start its owner's address. If the owner is not running,
    /// returns false: the start fails and the restart policy no longer applies.
    pub(super) fn join_namespace(&self, host: HostId) -> bool {
        let mut state = self.lock();
        let member = state.member(host).filter(|member| !member.is_up());
        let Some(name) = member.and_then(|it| it.container.service.network_owner.clone()) else {
            return true;
        };
        let owner = member.and_then(|member| owner(&state.members, &member.container));
        let address = owner.filter(|owner| owner.has_namespace).map(|it| it.container.address);
        let Some(member) = state.member_mut(host) else { return true };
        if let Some(address) = address {
            member.container.address = address;
            return true;
        }
        let reason = format!("cannot join the network of {}, which is not running", name.value);
        member.phase = ContainerPhase::Exited(START_FAILED);
        member.last_output.clone_from(&reason);
        let name = member.container.name.clone();
        drop(state);
        self.note(host, &name, Event::Note(reason));
        self.notify_changed();
        false
    }

    /// Detaches the containers in the namespace of `host`, whose network is being removed.
    pub(super) fn close_namespace(&self, state: &mut ComposeState, host: HostId) {
        if let Some(owner) = state.member_mut(host) {
            owner.has_namespace = false;
        }
        for host in state.joined(host) {
            let is_attached = |member: &&mut SupervisedContainer| {
                member.has_process() || member.phase == ContainerPhase::Starting
            };
            let Some(member) = state.member_mut(host).filter(is_attached) else { continue };
            member.discard_process();
            member.is_detached = true;
            self.manager.signal(host, HostSignal::Kill);
            let owner = member.container.service.namespace();
            let message = format!("no network until it is restarted, because {owner} stopped");
            self.note(host, &member.container.name, Event::Note(message));
        }
    }

    /// Reports the detached containers of a restarted owner whose real process could still matter:
    /// it could exit and be restarted, or write to a shared volume.
    pub(super) fn report_detached(&self, state: &ComposeState, owner: HostId) {
        for member in state.joined(owner).into_iter().filter_map(|host| state.member(host)) {
            let service = &member.container.service;
            let can_write = service.volumes.iter().any(|(target, _)| {
                !service.launch.read_only_mounts.iter().any(|it| it == target.trim_end_matches('/'))
            });
            let has_effect = service.restart != ComposeRestartPolicy::No || can_write;
            if member.is_detached && !member.is_restart_pending && has_effect {
                let owner = service.namespace();
                let what = format!(
                    "Docker keeps it running without a network after {owner} stops, which is not \
                     simulated; use a `restart` or `recreate` step for {owner}, or `--on docker`"
                );
                self.manager.report_unsupported(&member.container.name, what);
            }
        }
    }
}
