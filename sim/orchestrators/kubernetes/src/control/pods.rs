//! Pod state as the API server stores it: placement, container states and readiness.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use squall_container::hosts::HostId;
use tokio::time::Instant;

use super::probes::ProbeProgress;
use crate::plan::{PodContainer, PodTemplate, ProbeCheck};

/// A pod's id, which stays valid after deletion until the kubelet has cleaned up the pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PodId(pub(super) u64);

/// A pod's `status.phase`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodPhase {
    Pending,
    Running,
    /// All containers exited successfully and none will be restarted.
    Succeeded,
    /// All containers exited, at least one with an error, and none will be restarted.
    Failed,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PodDeletion {
    pub(super) at: Instant,
    pub(super) grace: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum PodContainerPhase {
    /// Waiting for earlier init containers, the image, or process start.
    #[default]
    Waiting,
    Running,
    /// The process was stopped by a pod-failure fault.
    Paused,
    /// In restart back-off, with the last exit status.
    BackOff(i32),
    /// Exited with this status. The container may still be restarted.
    Ended(i32),
}

#[derive(Clone, Debug, Default)]
pub(super) struct ContainerState {
    /// The container's host, once assigned.
    pub(super) host: Option<HostId>,
    pub(super) phase: PodContainerPhase,
    /// Whether the container has a process that can be signalled.
    pub(super) process: bool,
    /// Whether the startup probe has succeeded.
    pub(super) started: bool,
    /// Whether the readiness probe reports the container as ready.
    pub(super) ready: bool,
    /// The readiness probe's state since the container started.
    pub(super) readiness_progress: Option<ProbeProgress>,
    pub(super) is_final: bool,
    pub(super) restarts: u32,
    /// The container's last output before it failed.
    pub(super) last_output: String,
}

impl ContainerState {
    /// Resets the container to its initial state, keeping its host and counting a restart.
    pub(super) fn reset(&mut self) {
        if self.phase != PodContainerPhase::Waiting {
            self.restarts += 1;
        }
        *self = Self { host: self.host, restarts: self.restarts, ..Self::default() };
    }
}

pub(super) struct ClusterPod {
    pub(super) id: PodId,
    pub(super) name: String,
    pub(super) namespace: String,
    /// The index of the pod's workload.
    pub(super) owner: usize,
    pub(super) hash: String,
    pub(super) ordinal: Option<u32>,
    /// The node for which a DaemonSet created the pod.
    pub(super) required_node: Option<usize>,
    pub(super) template: Arc<PodTemplate>,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) uid: String,
    pub(super) created: Instant,
    pub(super) node: Option<usize>,
    /// The reason why scheduling failed, if it did.
    pub(super) scheduling_error: Option<String>,
    pub(super) address: Option<Ipv4Addr>,
    /// Whether the pod's claimed volumes are attached or being attached.
    pub(super) attached: bool,
    pub(super) host: Option<HostId>,
    /// The start time of the kubelet's probe timers for this pod.
    pub(super) probed_since: Instant,
    /// Container states: first those of `template.init`, then those of `template.containers`.
    pub(super) containers: Vec<ContainerState>,
    pub(super) phase: PodPhase,
    /// The time since which all containers have been ready.
    pub(super) ready: Option<Instant>,
    pub(super) deletion: Option<PodDeletion>,
    /// Whether the API object has been removed. The kubelet may still be stopping processes.
    pub(super) gone: bool,
    /// Whether a pod-failure fault is active, which keeps the pod's processes stopped.
    pub(super) paused: bool,
    pub(super) lost: bool,
}

impl ClusterPod {
    pub(super) fn hostname(&self) -> &str {
        self.template.hostname.as_ref().unwrap_or(&self.name)
    }

    /// Returns the template of the container at `index` in `containers`.
    pub(super) fn container(&self, index: usize) -> &PodContainer {
        let init = self.template.init.len();
        match index.checked_sub(init) {
            None => &self.template.init[index],
            Some(index) => &self.template.containers[index],
        }
    }

    /// Returns the index range of the main (non-init) containers.
    pub(super) fn mains(&self) -> std::ops::Range<usize> {
        self.template.init.len()..self.containers.len()
    }

    pub(super) fn terminating(&self) -> bool {
        self.deletion.is_some()
    }

    pub(super) fn finished(&self) -> bool {
        matches!(self.phase, PodPhase::Succeeded | PodPhase::Failed)
    }

    /// Returns true if a ReplicaSet counts this pod (`controller.IsPodActive`).
    pub(super) fn active(&self) -> bool {
        !self.terminating() && !self.finished() && !self.gone
    }

    pub(super) fn available(&self, min_ready: Duration, now: Instant) -> bool {
        self.active() && self.ready.is_some_and(|since| since + min_ready <= now)
    }

    pub(super) fn restarts(&self) -> u32 {
        self.containers.iter().map(|state| state.restarts).sum()
    }

    /// Returns true if all init containers before `index` have completed or, for sidecars, started.
    pub(super) fn may_start(&self, index: usize) -> bool {
        (0..index.min(self.mains().start)).all(|before| self.is_done(before))
    }

    /// Returns true if an init container has completed or, for a sidecar, started.
    fn is_done(&self, index: usize) -> bool {
        let state = &self.containers[index];
        if self.container(index).sidecar {
            state.started
        } else {
            state.is_final && state.phase == PodContainerPhase::Ended(0)
        }
    }

    /// Returns true if an init container failed and will not be restarted.
    pub(super) fn init_failed(&self) -> bool {
        let mut inits = self.containers.iter().zip(&self.template.init);
        inits.any(|(state, init)| {
            !init.sidecar && state.is_final && state.phase != PodContainerPhase::Ended(0)
        })
    }

    /// Recomputes the pod's phase and readiness from its container states.
    pub(super) fn update_status(&mut self, now: Instant) {
        let mains = self.mains();
        let has_started = self.containers[mains.clone()]
            .iter()
            .all(|state| state.phase != PodContainerPhase::Waiting || state.restarts > 0);
        if has_started && self.phase == PodPhase::Pending {
            self.phase = PodPhase::Running;
        }
        let ready = self.phase == PodPhase::Running
            && !self.lost
            && (0..self.containers.len()).all(|index| {
                let needed = mains.contains(&index) || self.container(index).sidecar;
                let state = &self.containers[index];
                let runs =
                    matches!(state.phase, PodContainerPhase::Running | PodContainerPhase::Paused);
                !needed || (runs && state.started && state.ready)
            });
        self.ready = match (ready, self.ready) {
            (false, _) => None,
            (true, None) => Some(now),
            (true, since) => since,
        };
    }

    /// Returns the last output of a container that failed and has not restarted yet.
    pub(super) fn last_output(&self) -> Option<&str> {
        let is_down = |state: &&ContainerState| {
            matches!(state.phase, PodContainerPhase::BackOff(_) | PodContainerPhase::Ended(_))
        };
        let failed = self.containers.iter().filter(is_down);
        let mut output = failed.map(|state| state.last_output.as_str());
        output.find(|output| !output.is_empty())
    }

    /// Returns the probe that keeps the pod from being ready.
    pub(super) fn unready(&self) -> Option<&ProbeCheck> {
        let mut waiting = self.mains().filter(|&at| !self.containers[at].ready);
        waiting.find_map(|at| {
            let container = self.container(at);
            let startup = container.startup.as_ref();
            let startup = startup.filter(|_| !self.containers[at].started);
            startup.or(container.readiness.as_ref()).map(|probe| &probe.check)
        })
    }

    /// Returns the name of the running init container that blocks the others.
    pub(super) fn initializing(&self) -> Option<&str> {
        let mut init = 0..self.template.init.len();
        let running = init.find(|&at| {
            !self.container(at).sidecar && self.containers[at].phase == PodContainerPhase::Running
        });
        running.map(|at| self.container(at).name.as_str())
    }

    /// Returns kubectl's STATUS column (k8s.io/kubernetes, `pkg/printers/internalversion`).
    pub(super) fn status_column(&self) -> String {
        if self.terminating() {
            return "Terminating".into();
        }
        match self.phase {
            PodPhase::Succeeded => return "Completed".into(),
            PodPhase::Failed => return "Error".into(),
            PodPhase::Running | PodPhase::Pending => {}
        }
        if self.node.is_none() {
            return "Pending".into();
        }
        let reason = |state: &ContainerState| match state.phase {
            PodContainerPhase::BackOff(_) => Some("CrashLoopBackOff"),
            PodContainerPhase::Ended(0) => Some("Completed"),
            PodContainerPhase::Ended(_) => Some("Error"),
            PodContainerPhase::Waiting | PodContainerPhase::Running | PodContainerPhase::Paused => {
                None
            }
        };
        let mains = self.mains();
        if let Some(at) = (0..mains.start).find(|&index| !self.is_done(index)) {
            return match reason(&self.containers[at]) {
                Some(reason) => format!("Init:{reason}"),
                None => format!("Init:{at}/{}", mains.start),
            };
        }
        let main = &self.containers[mains.clone()];
        if let Some(reason) = main.iter().find_map(reason) {
            return reason.into();
        }
        if !main.iter().any(|state| state.phase == PodContainerPhase::Waiting) {
            "Running".into()
        } else if mains.start > 0 {
            "PodInitializing".into()
        } else {
            "ContainerCreating".into()
        }
    }
}
