//! Typed events of a run. Reports print them with `Display`; code must match on the variant, never
//! on that text.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An action of a scenario step, the control plane or a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// All processes of the target received SIGKILL.
    Killed,
    /// The target received SIGTERM and is not restarted.
    StopRequested,
    RestartRequested,
    Started,
    Paused,
    Unpaused,
    PowerLost,
    PowerRestored,
    /// `kubectl delete pod`
    Deleted,
    /// `kubectl drain`
    Drained,
    Cordoned,
    Uncordoned,
    Scaled(u32),
    /// `kubectl rollout restart`
    RolloutRestarted,
    /// `kubectl set image`
    ImageSet(String),
    /// The main process of the target received this signal, such as `SIGHUP`.
    Signalled(String),
    /// The target's containers are replaced by new ones.
    Recreated,
    /// A step ran this command in a container.
    Ran(String),
    /// The named chaos resource killed a pod, which is then replaced.
    PodKilled(String),
    /// The named chaos resource killed a container, which is then restarted.
    ContainerKilled(String),
    /// The pod exists but runs no process while the named chaos resource is applied.
    PodFails(String),
    Fault(String),
    Healed(String),

    ContainerStarted,
    ContainerExited(i32),
    /// A process in the container was killed for exceeding the memory limit.
    OomKilled,
    /// The kubelet restarts a container because its liveness or startup probe failed.
    Unhealthy,
    /// A process exited with this error.
    ProcessFailed(String),
    /// A proxy logged this message about a backend server going up or down.
    ServerChanged(String),
    /// An informational message that only appears in reports.
    Note(String),
}

/// The signals that conventionally terminate a server. Others reload or reconfigure it.
const TERMINATION_SIGNALS: [&str; 4] = ["SIGINT", "SIGKILL", "SIGQUIT", "SIGTERM"];

/// Classifies an event as a fault, a repair or neither.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The scenario injected a fault.
    Fault,
    /// The scenario healed a fault or reconfigured the system.
    Repair,
    /// An action of the control plane or a process, or a step that injects no fault.
    Note,
}

impl Event {
    pub fn cause(&self) -> Cause {
        match self {
            Self::Killed
            | Self::StopRequested
            | Self::Paused
            | Self::PowerLost
            | Self::Deleted
            | Self::Drained
            | Self::PodKilled(_)
            | Self::ContainerKilled(_)
            | Self::PodFails(_)
            | Self::Fault(_) => Cause::Fault,
            Self::RestartRequested
            | Self::Started
            | Self::Unpaused
            | Self::PowerRestored
            | Self::Scaled(_)
            | Self::Signalled(_)
            | Self::Recreated
            | Self::Ran(_)
            | Self::Healed(_) => Cause::Repair,
            Self::Cordoned
            | Self::Uncordoned
            | Self::RolloutRestarted
            | Self::ImageSet(_)
            | Self::ContainerStarted
            | Self::ContainerExited(_)
            | Self::OomKilled
            | Self::Unhealthy
            | Self::ProcessFailed(_)
            | Self::ServerChanged(_)
            | Self::Note(_) => Cause::Note,
        }
    }

    /// Returns true if this event is a step that terminates the processes of its targets.
    pub fn ends_processes(&self) -> bool {
        if let Self::Signalled(signal) = self {
            return TERMINATION_SIGNALS.contains(&signal.as_str());
        }
        matches!(
            self,
            Self::Killed
                | Self::StopRequested
                | Self::RestartRequested
                | Self::Recreated
                | Self::PowerLost
                | Self::Deleted
                | Self::Drained
                | Self::RolloutRestarted
                | Self::Scaled(_)
                | Self::ImageSet(_)
                | Self::PodKilled(_)
                | Self::ContainerKilled(_)
                | Self::PodFails(_)
        )
    }

    /// Returns true if this event terminates or pauses the processes of its targets.
    pub fn stops_processes(&self) -> bool {
        self.ends_processes() || *self == Self::Paused
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Killed => f.write_str("killed"),
            Self::StopRequested => f.write_str("stop requested"),
            Self::RestartRequested => f.write_str("restart requested"),
            Self::Started => f.write_str("started"),
            Self::Paused => f.write_str("paused"),
            Self::Unpaused => f.write_str("unpaused"),
            Self::PowerLost => f.write_str("power lost"),
            Self::PowerRestored => f.write_str("power restored"),
            Self::Deleted => f.write_str("deleted"),
            Self::Drained => f.write_str("drained"),
            Self::Cordoned => f.write_str("cordoned"),
            Self::Uncordoned => f.write_str("uncordoned"),
            Self::Scaled(replicas) => write!(f, "scaled to {replicas}"),
            Self::RolloutRestarted => f.write_str("rollout restarted"),
            Self::ImageSet(image) => write!(f, "image set to {image}"),
            Self::Signalled(signal) => write!(f, "received {signal}"),
            Self::Recreated => f.write_str("recreated"),
            Self::Ran(command) => write!(f, "ran `{command}`"),
            Self::PodKilled(by) => write!(f, "{by}: killed, will be replaced"),
            Self::ContainerKilled(by) => write!(f, "{by}: container killed, will be restarted"),
            Self::PodFails(by) => write!(f, "{by}: pod failure"),
            Self::ContainerStarted => f.write_str("container started"),
            Self::ContainerExited(status) => write!(f, "container exited with status {status}"),
            Self::OomKilled => f.write_str("a process was killed: out of memory"),
            Self::Unhealthy => f.write_str("Unhealthy: container will be restarted"),
            Self::ProcessFailed(error) => write!(f, "exited: {error}"),
            Self::Fault(words)
            | Self::Healed(words)
            | Self::ServerChanged(words)
            | Self::Note(words) => f.write_str(words),
        }
    }
}
