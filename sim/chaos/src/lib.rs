//! Parses Chaos Mesh documents and Istio VirtualServices, and computes when each of their faults
//! starts and ends.
//!
//! | module | purpose |
//! |---|---|
//! | [`document`] | a parsed document, with its targets and fault |
//! | [`select`] | pod selectors and selection modes |
//! | [`mod@expand`] | expands documents into timed injections |
//! | [`schedule`] | trigger times of a Schedule |
//! | [`workflow`] | serial and parallel Workflow templates |
//! | `kinds` | the spec fields of each kind |
//! | `quantity` | durations, percentages and rates in these formats |
//!
//! An unsupported field is an error that gives the reason and an alternative. The "Faults" chapter
//! of the book lists all fields. Out of scope: injecting the faults, and any knowledge of a running
//! system.
//!
//! # Simplified
//!
//! - The Chaos Mesh controller never fails, and injects faults without delay.

pub mod document;
pub mod expand;
mod kinds;
mod quantity;
pub mod schedule;
pub mod select;
pub mod workflow;

pub use document::{
    ChaosDocument, ChaosExperiment, DocumentBody, LinkDirection, is_chaos, read, read_node,
};
pub use expand::{Injection, TooManyInjections, expand};
pub use kinds::SUPPORTED_KINDS;
pub use select::{
    ChaosPodPhase, ChaosTarget, LinkPeer, PodSelection, PodSelector, SelectablePod, SelectionMode,
    ServiceRef,
};
