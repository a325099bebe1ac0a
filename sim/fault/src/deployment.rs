//! Faults that the Kubernetes control plane performs: `kubectl` commands, and Chaos Mesh's PodChaos.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::FaultClass;

/// A `kubectl` subcommand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KubectlVerb {
    /// `kubectl delete pod` for each pod of the target.
    DeletePod,
    RolloutRestart,
    /// `kubectl set image WORKLOAD CONTAINER=IMAGE`
    SetImage(String),
    Drain,
    Cordon,
    Uncordon,
}

/// An action of Chaos Mesh's PodChaos.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PodFault {
    /// Deletes the pod. Its controller starts a replacement.
    Kill {
        /// Time between SIGTERM and SIGKILL. If zero, SIGKILL is sent immediately.
        grace: Duration,
    },
    /// Replaces the pod's image: the pod keeps its address, but no process listens.
    Failure,
    /// Kills a container. The kubelet restarts it.
    KillContainer,
}

impl KubectlVerb {
    pub fn targets_nodes(&self) -> bool {
        matches!(self, Self::Drain | Self::Cordon | Self::Uncordon)
    }

    /// Returns true if the command replaces all pods of a workload.
    pub fn is_rollout(&self) -> bool {
        matches!(self, Self::RolloutRestart | Self::SetImage(_))
    }

    pub(crate) fn class(&self) -> FaultClass {
        match self {
            Self::DeletePod | Self::RolloutRestart | Self::SetImage(_) | Self::Drain => {
                FaultClass::Termination
            }
            Self::Cordon => FaultClass::Degradation,
            Self::Uncordon => FaultClass::Repair,
        }
    }

    pub(crate) fn undo(&self) -> Option<Self> {
        matches!(self, Self::Drain | Self::Cordon).then_some(Self::Uncordon)
    }
}

impl fmt::Display for KubectlVerb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::DeletePod => "deleted",
            Self::RolloutRestart => "rollout restarted",
            Self::SetImage(image) => return write!(f, "image set to {image}"),
            Self::Drain => "drained",
            Self::Cordon => "cordoned",
            Self::Uncordon => "uncordoned",
        })
    }
}

impl fmt::Display for PodFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill { .. } => "killed, will be replaced",
            Self::Failure => "pod failure",
            Self::KillContainer => "container killed, will be restarted",
        })
    }
}
