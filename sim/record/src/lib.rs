//! The record of a run and the results of a sweep. They are the only input to reports.
//!
//! | module | contents |
//! |---|---|
//! | `format` | the format number of stored files and JSON output |
//! | [`summary`] | verdict, phases and invariants; printed by `--format json` |
//! | [`experiment`] | the result of one experiment of a run |
//! | [`scope`], [`verified`] | what the workload exercised, and what a pass has verified |
//! | [`failed_check`] | the name of a failed check |
//! | [`signature`] | the identity of a failure |
//! | [`anomaly`] | the violations that a history checker found |
//! | `failure_time` | when a run failed |
//! | [`container`] | the implementation that ran each container |
//! | [`request`] | one client request and its outcome |
//! | [`exchange`] | the headers and bodies of a request and its response |
//! | [`operation`] | an operation in a Jepsen-style history |
//! | [`trial`] | what writes did to reads, with and without faults |
//! | [`property`] | the details of checks that are properties |
//! | [`event`] | event types |
//! | [`timed_event`] | an event with its timestamp and targets |
//! | [`fault_interval`] | when each fault began and ended |
//! | [`process`] | when and why each container's process started and ended |
//! | [`leader`] | which container had each role, and the failovers |
//! | [`contact`] | which hosts communicated |
//! | [`fault_effect`] | which processes each fault affected |
//! | [`test_timing`] | whether a test failed during a fault or after healing |
//! | [`activity`] | what the target of a fault was doing |
//! | `preemption` | when guest threads were preempted |
//! | `rejected_syscall` | a syscall that a guest could not make |
//! | [`log`] | process output |
//! | [`change`] | changes to pods and endpoints |
//! | `version` | which version of the system a container ran |
//! | [`request_trace`] | the path of one request or value through the system |
//! | [`value_trace`] | what the trace of a lost or duplicated value shows |
//! | [`dump`] | the state of guest processes, for debugging |
//! | [`origin`] | the scenario's description, its containers and its fingerprint |
//! | `selection` | the options that select a variant, the system and the workload |
//! | `branch` | the name of a run that is reseeded at a virtual time |
//! | `replay` | the command lines that repeat a run |
//! | [`sweep`] | the outcomes and the summary of a sweep |
//! | [`calls`] | the distinct calls and storage syscalls of a run, and the faults that test them |
//! | [`causality`] | when a failure became inevitable |
//! | [`view`] | the requests, events and log lines of one phase |
//! | [`name`] | shared strings |
//! | [`text`] | visits the strings of a record, to mask them |
//! | [`untrusted`] | makes program output safe to print |
//!
//! Times are virtual and relative to the start of the run. Out of scope: evaluating checks,
//! formatting, and simulator types.

mod accepted;
pub mod activity;
pub mod anomaly;
mod branch;
pub mod calls;
pub mod causality;
pub mod change;
pub mod contact;
pub mod container;
pub mod dump;
pub mod event;
pub mod exchange;
pub mod experiment;
pub mod failed_check;
mod failure_time;
pub mod fault_effect;
pub mod fault_interval;
mod format;
pub mod leader;
pub mod log;
pub mod name;
pub mod operation;
pub mod origin;
mod preemption;
pub mod process;
pub mod property;
mod rejected_syscall;
mod replay;
pub mod request;
pub mod request_trace;
pub mod scope;
mod selection;
pub mod signature;
pub mod summary;
pub mod sweep;
pub mod test_timing;
pub mod text;
pub mod timed_event;
pub mod trial;
pub mod untrusted;
pub mod value_trace;
pub mod verified;
mod version;
pub mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use accepted::AcceptedFailure;
pub use activity::{ActivityExcerpt, ActivityTrigger, TargetActivity};
pub use anomaly::{Anomaly, AnomalyKind};
pub use branch::Branch;
pub use change::{Pod, PodRemoval, Pods, State, StateChange};
pub use contact::Contact;
pub use container::{ContainerInfo, Implementation, ReplacedContainers};
pub use event::{Cause, Event};
pub use exchange::{HttpContent, HttpExchange};
pub use experiment::{
    CallBehaviour, CallEffect, Experiment, ExperimentSet, RequestEffect, RequestImpact,
};
pub use failed_check::{FailedCheck, describe_invariant};
pub use fault_effect::FaultEffects;
pub use fault_interval::FaultInterval;
pub use format::{FORMAT, Versioned};
pub use leader::{FailoverCounts, Leader};
pub use log::{Line, Log};
pub use name::{Name, pod_name};
pub use operation::{Dependency, Operation, OperationOwner, is_same_value};
pub use origin::{BuildInfo, Origin};
pub use preemption::Preemption;
pub use process::{ProcessExit, ProcessLife, Terminator};
pub use property::{Property, PropertyExample, PropertyKind, UnmetProperty};
pub use rejected_syscall::{RejectedSyscall, RejectionKind};
pub use replay::{Invocation, Replay, TestReplay, as_operand, shell_quote};
pub use request::{Failure, HttpResult, Outcome, RequestRecord};
pub use request_trace::RequestTrace;
pub use scope::{Access, Scope};
pub use selection::{MaskedOption, Selection, option_words};
pub use signature::{Signature, Symptom};
pub use squall_fault::{
    ContactKind, Fault, FaultClass, HostFault, KubectlVerb, LinkFault, ProcessAction, ProcessSignal,
};
pub use summary::{
    Expectation, IgnoredSetting, IneffectiveFault, Invariant, Latency, MovedRequests, Phase,
    PlatformKind, Startup, Summary, THE_SYSTEM_STARTS, Verdict,
};
pub use test_timing::{TestTimes, TestTiming};
pub use timed_event::{TimedEvent, micros};
pub use trial::{EffectLog, WriteRule};
pub use value_trace::{ValueCause, ValueTrace};
pub use verified::{UncheckedRequest, Verified};
pub use version::Versions;
pub use view::PhaseView;

/// Everything recorded during a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RunRecord {
    pub summary: Summary,
    /// All requests and reported operations, in send order.
    pub requests: Vec<RequestRecord>,
    /// Traces of selected requests, keyed by index into `requests`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub request_traces: BTreeMap<usize, RequestTrace>,
    /// Traces of lost and duplicated values, if the run was replayed to find them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub value_traces: Vec<ValueTrace>,
    /// Headers and bodies, keyed by index into `requests`. Recorded only on request, and for a
    /// sample of the requests in a long run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub exchanges: BTreeMap<usize, HttpExchange>,
    /// The trials of the clients that check the effects of their writes.
    #[serde(default, skip_serializing_if = "EffectLog::is_empty")]
    pub effects: EffectLog,
    /// Faults, repairs and other events, in time order.
    pub events: Vec<TimedEvent>,
    /// Changes to pods and endpoints, in time order.
    #[serde(default)]
    pub changes: Vec<StateChange>,
    /// The changes of leaders, in time order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leaders: Vec<Leader>,
    /// Which hosts communicated. `None` on the real platforms, which cannot observe that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contacts: Option<BTreeSet<Contact>>,
    /// The DNS names that each service looked up, and that never had an address. Recorded only in the
    /// simulation.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unknown_names: BTreeMap<String, Vec<String>>,
    /// From the end of healing to the end of the quiet period, if the run had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quiet_period_us: Option<Range<u64>>,
    /// The quiet seconds of that period, if successful probes have shortened them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quiet_seconds_us: Option<u64>,
    /// An estimate of the CPU time that the simulation has spent on starting programs. It does not depend on the machine.
    #[serde(skip)]
    pub start_cost: std::time::Duration,
    /// The end of the run, before the system is torn down. `None` if the system did not start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_us: Option<u64>,
    /// The distinct syscalls that guests could not make, in order of first use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected_syscalls: Vec<RejectedSyscall>,
    /// Describes the load of the local machine, if it was overloaded during a run on a real platform.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overload: Option<String>,
    /// What containers were doing at the first kills, pauses, power losses and failpoints, in time
    /// order. Recorded only in the simulation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub activities: Vec<TargetActivity>,
    /// The preemption points that the run reached. `system.preemptions` numbers them from 1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preemptions: Vec<Preemption>,
    /// The stacks at the first crashes and command timeouts, in time order. Recorded only for guests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stacks: Vec<dump::StackDump>,
    pub log: Log,
    /// Simulated wall-clock time at the start of the run, in microseconds since the Unix epoch.
    #[serde(default)]
    pub epoch_us: u64,
    #[serde(default)]
    pub origin: Origin,
    /// The results of all experiments, if this run is one of several that executed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub experiment_set: Option<ExperimentSet>,
}
