//! Faults that a control plane performs: deployments, `kubectl` commands, and Chaos Mesh's PodChaos.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::FaultClass;

/// The version that selects the project's own files, as opposed to a Git revision or another directory.
pub const CURRENT_VERSION: &str = ".";

/// The deployment of another version of the system, described by its differences from the scenario's `system`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Deployment {
    /// The Git revision or directory from which the project's files are read.
    pub version: Option<String>,
    /// Compose files or Kubernetes manifests that replace those of the system.
    #[serde(skip)]
    pub files: Vec<String>,
    /// Further values for `${VAR}` in Compose files.
    #[serde(skip)]
    pub environment: BTreeMap<String, String>,
    /// Further values files of Helm charts.
    #[serde(skip)]
    pub values: Vec<String>,
    /// Further single values of Helm charts.
    #[serde(skip)]
    pub set: BTreeMap<String, String>,
    /// The Kubernetes workloads that are restarted afterwards.
    #[serde(skip)]
    pub restart: Vec<String>,
    /// If set, only the image of the target differs from the previous deployment.
    pub image: Option<String>,
    /// Whether this returns to the version in which the system started. Planning sets it.
    pub is_rollback: bool,
    /// The index of the version in the plan. Planning sets it.
    #[serde(skip)]
    pub index: usize,
}

/// A `kubectl` subcommand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum KubectlVerb {
    /// `kubectl delete pod` for each pod of the target.
    DeletePod,
    RolloutRestart,
    Drain,
    Cordon,
    Uncordon,
}

/// An action of Chaos Mesh's PodChaos.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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

impl Deployment {
    /// Returns the deployment of a Git revision or a directory.
    pub fn of_version(version: &str) -> Self {
        Self { version: Some(version.to_owned()), ..Self::default() }
    }

    pub(crate) fn kind_name(&self) -> &'static str {
        match self {
            Self { image: Some(_), .. } => "setimage",
            Self { is_rollback: true, .. } => "rollback",
            Self { .. } => "apply",
        }
    }
}

impl KubectlVerb {
    pub fn targets_nodes(&self) -> bool {
        matches!(self, Self::Drain | Self::Cordon | Self::Uncordon)
    }

    pub(crate) fn class(&self) -> FaultClass {
        match self {
            Self::DeletePod | Self::RolloutRestart | Self::Drain => FaultClass::Termination,
            Self::Cordon => FaultClass::Degradation,
            Self::Uncordon => FaultClass::Repair,
        }
    }

    pub(crate) fn undo(&self) -> Option<Self> {
        matches!(self, Self::Drain | Self::Cordon).then_some(Self::Uncordon)
    }
}

impl fmt::Display for Deployment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = self.version.as_deref().filter(|it| *it != CURRENT_VERSION);
        match (&self.image, version, self.is_rollback) {
            (Some(image), ..) => write!(f, "image set to {image}"),
            (None, Some(version), true) => write!(f, "rolled back to {version}"),
            (None, Some(version), false) => write!(f, "upgraded to {version}"),
            (None, None, true) => f.write_str("rolled back"),
            (None, None, false) => f.write_str("upgraded"),
        }
    }
}

impl fmt::Display for KubectlVerb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::DeletePod => "deleted",
            Self::RolloutRestart => "rollout restarted",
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
