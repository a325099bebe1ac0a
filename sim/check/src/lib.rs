//! The [`verdict`] of a run, and invariants: properties of a whole run that are checked against its
//! record.
//!
//! An invariant is a type that implements [`InvariantCheck`]; its fields are the parameters that a
//! scenario file can set. This crate contains the generic invariants, one per file. Those of a
//! reference system are in `scenarios/*/invariants`, and are added to an [`InvariantRegistry`].
//!
//! | module | contents |
//! |---|---|
//! | [`verdict`] | the table of built-in checks, and the function that decides the verdict |
//! | [`impact`] | what the faults of an experiment did to requests and calls |
//! | [`symptom`] | the error message in a program's output |
//! | `invariant` | the [`InvariantCheck`] trait and the type-erased [`Invariant`] |
//! | `registry` | parsing invariants by name, and their JSON schema |
//! | `result` | the result of a check |
//! | `run` | the run record with a cache for shared computations |
//! | [`requirements`] | validation of the clients and phases that an invariant needs |
//! | [`requests`] | queries and checks on client requests |
//! | [`history`] | the checkers for operation histories, as invariants |
//! | [`targets`] | matching step targets with host names |
//! | [`workload_log`] | parsing the JSON log of a workload |
//! | [`fixtures`] | run records for unit tests |
//!
//! Out of scope: phase expectations, which `squall-runner` evaluates, and the cause of a failure.

pub mod answered_within;
pub mod balanced_after_recovery;
pub mod bounded_retries;
pub mod every_request_answered;
pub mod history;
pub mod monotonic_reads;
pub mod no_empty_success;
pub mod no_failed_request;
pub mod no_server_error;
pub mod recovers;

#[cfg(test)]
mod boundary_tests;
pub mod fixtures;
pub mod impact;
mod invariant;
mod registry;
pub mod requests;
pub mod requirements;
mod result;
mod run;
pub mod symptom;
pub mod targets;
pub mod verdict;
pub mod workload_log;

use squall_units::Time;

pub use answered_within::AnsweredWithin;
pub use balanced_after_recovery::BalancedAfterRecovery;
pub use bounded_retries::BoundedRetries;
pub use every_request_answered::EveryRequestAnswered;
pub use history::MISSING_METRIC;
pub use history::bank::BankInvariant;
pub use history::counter::CounterInvariant;
pub use history::finishes::FinishesInvariant;
pub use history::keeps_fields::KeepsFieldsInvariant;
pub use history::linearizable::LinearizableInvariant;
pub use history::list_append::ListAppendInvariant;
pub use history::lock::LockInvariant;
pub use history::queue::QueueInvariant;
pub use history::set::SetInvariant;
pub use monotonic_reads::MonotonicReads;
pub use no_empty_success::NoEmptySuccess;
pub use no_failed_request::NoFailedRequest;
pub use no_server_error::NoServerError;
pub use recovers::Recovers;

pub use invariant::{FinalReads, Invariant, InvariantCheck, check_run};
pub use registry::InvariantRegistry;
pub use requirements::{InvariantRequirements, ScenarioInfo, SpannedName};
pub use result::InvariantResult;
pub use run::CheckedRun;
pub use squall_history::{DEFAULT_LAG_US, seconds};

/// Common imports for implementing an invariant.
pub mod prelude {
    pub use std::collections::BTreeMap;
    pub use std::time::Duration;

    pub use schemars::JsonSchema;
    pub use serde::{Deserialize, Serialize};
    pub use squall_record::{
        Event, HttpResult, Line, Outcome, RequestRecord, RunRecord, State, TimedEvent,
    };
    pub use squall_units::Time;

    pub use crate::{
        CheckedRun, FinalReads, InvariantCheck, InvariantRequirements, InvariantResult,
        SpannedName, requests, seconds, us,
    };
}

/// Converts a time to microseconds, the unit of a run record.
pub fn us(time: Time) -> u64 {
    squall_record::micros(time.0)
}

/// Adds the generic invariants to `registry`.
fn register(registry: &mut InvariantRegistry) {
    registry.add::<EveryRequestAnswered>();
    registry.add::<NoFailedRequest>();
    registry.add::<NoServerError>();
    registry.add::<NoEmptySuccess>();
    registry.add::<CounterInvariant>();
    registry.add::<MonotonicReads>();
    registry.add::<Recovers>();
    registry.add::<BalancedAfterRecovery>();
    registry.add::<AnsweredWithin>();
    registry.add::<BoundedRetries>();
    registry.add::<ListAppendInvariant>();
    registry.add::<SetInvariant>();
    registry.add::<FinishesInvariant>();
    registry.add::<KeepsFieldsInvariant>();
    registry.add::<QueueInvariant>();
    registry.add::<LinearizableInvariant>();
    registry.add::<LockInvariant>();
    registry.add::<BankInvariant>();
}
