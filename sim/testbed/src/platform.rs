//! Executes a plan on Docker or on a Kubernetes cluster.
#![cfg_attr(not(any(feature = "docker", feature = "kubernetes")), allow(unused))]

use std::sync::Arc;

use squall_host::Diagnostics;
use squall_host::launch::chain;
#[cfg(feature = "docker")]
use squall_platform_docker as docker;
#[cfg(feature = "kubernetes")]
use squall_platform_kubernetes as kubernetes;
use squall_record::{PlatformKind, RunRecord, option_words};
use squall_runner::{ProgressListener, RunOptions};
use squall_scenario::ScenarioPlan;

#[derive(Clone)]
pub enum RealPlatform {
    #[cfg(feature = "docker")]
    Docker,
    #[cfg(feature = "kubernetes")]
    Kubernetes(kubernetes::ClusterContext),
}

/// The reason why a run on a real platform has no record. Its texts are masked.
#[derive(Debug, thiserror::Error)]
pub enum PlatformError {
    /// The platform does not support the plan. Nothing was started.
    #[error(transparent)]
    Unsupported(Diagnostics),
    /// A prerequisite is missing, or the platform rejected a request.
    #[error("{0}")]
    Unavailable(String),
    #[error("interrupted; all resources of the run were removed")]
    Interrupted,
    /// Squall failed, or left resources behind.
    #[error("{0}")]
    Internal(String),
}

/// Converts and masks the error of a platform's crate.
macro_rules! convert {
    ($platform:ident, $plan:ident) => {
        |error| match error {
            $platform::Error::Unsupported(errors) => {
                PlatformError::Unsupported($plan.secrets.masked_errors(errors))
            }
            $platform::Error::Interrupted => PlatformError::Interrupted,
            $platform::Error::Leftovers(_) | $platform::Error::Io(_) => {
                PlatformError::Internal($plan.secrets.masked(&chain(&error)))
            }
            _ => PlatformError::Unavailable($plan.secrets.masked(&chain(&error))),
        }
    };
}

impl RealPlatform {
    /// Selects a platform. The default kubectl `context` is the current one, if its cluster is local.
    /// Returns `None` for the simulation, and if this build lacks the platform's feature.
    pub fn new(kind: PlatformKind, context: Option<&str>) -> Result<Option<Self>, String> {
        match (kind, context) {
            #[cfg(feature = "docker")]
            (PlatformKind::Docker, _) => Ok(Some(Self::Docker)),
            #[cfg(feature = "kubernetes")]
            (PlatformKind::Kubernetes, context) => {
                Ok(Some(Self::Kubernetes(kubernetes::ClusterContext::choose(context)?)))
            }
            _ => Ok(None),
        }
    }

    /// Returns the options of `squall run` that select this platform, whatever the current context is.
    pub fn options(&self) -> Vec<String> {
        match *self {
            #[cfg(feature = "docker")]
            Self::Docker => option_words("--on", "docker"),
            #[cfg(feature = "kubernetes")]
            Self::Kubernetes(ref context) => {
                [option_words("--on", "kubernetes"), option_words("--context", context.name())]
                    .concat()
            }
        }
    }

    /// Checks that the platform supports every step, without starting anything.
    pub fn check(&self, plan: &ScenarioPlan) -> Result<(), PlatformError> {
        match *self {
            #[cfg(feature = "docker")]
            Self::Docker => {
                let result = docker::check(plan).map_err(docker::Error::Unsupported);
                result.map_err(convert!(docker, plan))
            }
            #[cfg(feature = "kubernetes")]
            Self::Kubernetes(ref context) => {
                kubernetes::check(plan, context).map_err(convert!(kubernetes, plan))
            }
        }
    }

    /// Returns the unmasked record of a run, without its verdict.
    pub(crate) fn run(
        &self,
        plan: &ScenarioPlan,
        options: &RunOptions,
        progress: Arc<dyn ProgressListener>,
    ) -> Result<RunRecord, PlatformError> {
        match *self {
            #[cfg(feature = "docker")]
            Self::Docker => {
                crate::images::build_on_docker(plan)
                    .map_err(|error| PlatformError::Unavailable(plan.secrets.masked(&error)))?;
                docker::run(plan, options, progress).map_err(convert!(docker, plan))
            }
            #[cfg(feature = "kubernetes")]
            Self::Kubernetes(ref context) => {
                let result = kubernetes::run(plan, context, options, progress);
                result.map_err(convert!(kubernetes, plan))
            }
        }
    }
}
