//! An event with its timestamp and targets.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Fault;
use crate::event::{Cause, Event};
use crate::name::Name;

/// The host of a deployment that changes several services. Its description names them.
pub const SYSTEM: &str = "system";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TimedEvent {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    /// The affected service, or `network`.
    pub host: Name,
    pub event: Event,
    /// The step's targets: the names in the step, plus those of their containers or pods. For a
    /// link fault, one end of the links. Empty for notes and for faults that affect all hosts.
    /// A CronJob without a pod during the fault is omitted, unless the list would be empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<Name>,
    /// For a link fault, the hosts at the opposite end of the links from `targets`. Empty means all
    /// hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<Name>,
    /// Id of the fault that this event activates, unique within the run. `None` for instantaneous
    /// faults such as a kill, except for a reset, which begins and ends in one event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begins: Option<u32>,
    /// Ids of the active faults that this event ends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ends: Vec<u32>,
}

impl TimedEvent {
    /// Describes the event with its host: `db killed`, `db: cpu stress`, or a link fault.
    pub fn describe(&self) -> String {
        let Self { host, event, .. } = self;
        match event.fault() {
            Some(Fault::Link(_) | Fault::Reset) => event.to_string(),
            Some(Fault::Deploy(_)) if host.as_str() == SYSTEM => event.to_string(),
            Some(
                Fault::Process(_)
                | Fault::PowerOff
                | Fault::PowerOn
                | Fault::Deploy(_)
                | Fault::Kubectl(_)
                | Fault::Pod(_),
            ) => {
                format!("{host} {event}")
            }
            _ => format!("{host}: {event}"),
        }
    }

    /// Creates an event on one host, without targets.
    pub fn new(at_us: u64, host: &str, event: Event) -> Self {
        Self {
            at_us,
            host: host.into(),
            event,
            targets: Vec::new(),
            peers: Vec::new(),
            begins: None,
            ends: Vec::new(),
        }
    }

    /// Returns true if the event is an injected fault.
    pub fn is_fault(&self) -> bool {
        self.event.cause() == Cause::Fault
    }

    pub fn is_deployment(&self) -> bool {
        matches!(self.event.fault(), Some(Fault::Deploy(_)))
    }

    /// Returns true if the event is a step that can make a process or a request fail.
    pub fn is_disruptive(&self) -> bool {
        self.event.fault().is_some_and(crate::Fault::is_disruptive)
    }

    /// Returns true if the event heals a fault or reconfigures the system. A restart is both a fault
    /// and a repair.
    pub fn is_repair(&self) -> bool {
        self.event.cause() == Cause::Repair || self.event.starts_processes()
    }
}

/// Converts a time to microseconds, the unit of a record. Saturates.
pub fn micros(time: std::time::Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
