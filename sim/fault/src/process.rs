//! Faults and repairs of a container's processes.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{FaultClass, ProcessSignal};

/// A container lifecycle action, named as in Docker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProcessAction {
    Kill,
    /// Sends SIGTERM, then SIGKILL after the grace period.
    Stop,
    Start,
    Restart,
    /// Replaces the container with a new one that keeps its volumes.
    Recreate,
    /// Freezes the process. Its kernel still responds to packets.
    Pause,
    Unpause,
    /// Sends a signal to the main process.
    Signal(ProcessSignal),
}

impl ProcessAction {
    /// Returns the key of the step.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Start => "start",
            Self::Restart => "restart",
            Self::Recreate => "recreate",
            Self::Pause => "pause",
            Self::Unpause => "unpause",
            Self::Signal(_) => "signal",
        }
    }

    pub fn starts_processes(self) -> bool {
        matches!(self, Self::Start | Self::Restart | Self::Recreate)
    }

    pub(crate) fn class(self) -> FaultClass {
        match self {
            Self::Kill | Self::Stop | Self::Restart | Self::Recreate => FaultClass::Termination,
            Self::Signal(signal) if signal.is_termination() => FaultClass::Termination,
            Self::Signal(_) => FaultClass::Reconfiguration,
            Self::Pause => FaultClass::Suspension,
            Self::Start | Self::Unpause => FaultClass::Repair,
        }
    }

    pub(crate) fn undo(self) -> Option<Self> {
        match self {
            Self::Kill | Self::Stop => Some(Self::Start),
            Self::Pause => Some(Self::Unpause),
            Self::Start | Self::Restart | Self::Recreate | Self::Unpause | Self::Signal(_) => None,
        }
    }
}

impl fmt::Display for ProcessAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "killed",
            Self::Stop => "stop requested",
            Self::Start => "started",
            Self::Restart => "restart requested",
            Self::Recreate => "recreated",
            Self::Pause => "paused",
            Self::Unpause => "unpaused",
            Self::Signal(signal) => return write!(f, "received {signal}"),
        })
    }
}
