//! Typed events of a run. Reports print them with `Display`; code must match on the variant, never
//! on that text.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::{Fault, FaultClass, ProcessAction, ProcessSignal};

/// An action of a scenario step, the control plane or a process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// A step injected a fault, reconfigured the system or repaired it.
    Fault {
        fault: Fault,
        /// The fault's text, with details such as its links or its chaos resource.
        description: String,
    },
    /// The faults in [`TimedEvent::ends`](crate::TimedEvent::ends) were removed.
    Healed(String),
    /// A step ran this command in a container.
    Ran(String),
    /// The scenario is over, and the run continues only for the quiet period and final reads.
    ScenarioEnded,
    /// All containers are paused, to shorten the wait for the final reads.
    TimeSkipped {
        duration_s: u64,
    },

    ContainerStarted,
    ContainerExited(i32),
    /// A process in the container was killed for exceeding the memory limit.
    OomKilled,
    /// A process other than the container's main process was terminated by SIGSEGV, SIGABRT,
    /// SIGBUS, SIGILL, SIGFPE or SIGTRAP. A SIGABRT from another process does not count.
    ProcessCrashed {
        program: String,
        signal: String,
    },
    /// The container's init called `abort`. Linux discards that SIGABRT, so the exit status is that
    /// of another signal.
    InitAborted,
    /// The kubelet restarts a container because its liveness or startup probe failed.
    Unhealthy,
    /// A container has not stopped within its grace period, and gets SIGKILL. Recorded only in the simulation.
    GraceExpired,
    /// A process exited with this error.
    ProcessFailed(String),
    /// A proxy logged this message about a backend server going up or down.
    ServerChanged(String),
    /// An informational message that only appears in reports.
    Note(String),
}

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
    pub fn fault(&self) -> Option<&Fault> {
        if let Self::Fault { fault, .. } = self { Some(fault) } else { None }
    }

    /// Returns true if the event records this fault.
    pub fn is(&self, fault: impl Into<Fault>) -> bool {
        self.fault() == Some(&fault.into())
    }

    pub fn cause(&self) -> Cause {
        match self {
            Self::Fault { fault, .. } if fault.is_fault() => Cause::Fault,
            Self::Fault { .. } | Self::Healed(_) | Self::Ran(_) => Cause::Repair,
            _ => Cause::Note,
        }
    }

    /// Returns true if this event is a step that injects or heals a fault, or reconfigures the
    /// system. A command is not included, because its effect is unknown.
    pub fn is_fault_or_heal(&self) -> bool {
        matches!(self, Self::Fault { .. } | Self::Healed(_))
    }

    /// Returns true if this event is a step that terminates the processes of its targets.
    pub fn ends_processes(&self) -> bool {
        self.fault().is_some_and(Fault::ends_processes)
    }

    /// Returns true if this event is a step that starts or restarts its targets.
    pub fn starts_processes(&self) -> bool {
        self.fault().is_some_and(Fault::starts_processes)
    }

    /// Returns true if this event terminates or pauses the processes of its targets.
    pub fn stops_processes(&self) -> bool {
        self.ends_processes() || self.fault().map(Fault::class) == Some(FaultClass::Suspension)
    }

    /// Returns the signal that a `signal` step sent.
    pub fn signal(&self) -> Option<ProcessSignal> {
        match self.fault()? {
            Fault::Process(ProcessAction::Signal(signal)) => Some(*signal),
            _ => None,
        }
    }
}

impl<F: Into<Fault>> From<F> for Event {
    fn from(fault: F) -> Self {
        let fault = fault.into();
        Self::Fault { description: fault.to_string(), fault }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ran(command) => write!(f, "ran `{command}`"),
            Self::ScenarioEnded => f.write_str("ended; the final checks follow"),
            Self::TimeSkipped { duration_s } => {
                write!(f, "all containers paused for {duration_s} s, to shorten the wait for `lag`")
            }
            Self::ContainerStarted => f.write_str("container started"),
            Self::ContainerExited(status) => write!(f, "container exited with status {status}"),
            Self::OomKilled => f.write_str("a process was killed: out of memory"),
            Self::ProcessCrashed { program, signal, .. } => {
                write!(f, "`{program}` crashed with {signal}")
            }
            Self::InitAborted => f.write_str("the main process aborted"),
            Self::Unhealthy => f.write_str("a liveness or startup probe failed"),
            Self::GraceExpired => f.write_str("killed, because its grace period expired"),
            Self::ProcessFailed(error) => write!(f, "exited: {error}"),
            Self::Fault { description: text, .. }
            | Self::Healed(text)
            | Self::ServerChanged(text)
            | Self::Note(text) => f.write_str(text),
        }
    }
}
