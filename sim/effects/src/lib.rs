//! Decides whether writes keep data right, without knowledge of the application.
//!
//! The *effect* of a write is the difference between the reads before and after it, as observed without faults.
//! [`check`] compares it with the difference under faults and with concurrent copies. It is a pure function of the
//! record's [`squall_record::EffectLog`].
//!
//! | module | contents |
//! |---|---|
//! | `snapshot` | the responses to the reads of a flow at one time, and the shape of a write's response |
//! | `diff` | the changes between two snapshots |
//! | `effect` | the changes that all samples have, and how a trial differs from them |
//! | `rules` | the rules for one trial, and when a violation is confirmed |
//! | `updates` | the fields to which the rule `visible` applies |
//! | `kept` | the changes of kept items that a control explains, and the writes that they concern |
//! | `release` | the changes that a deployment may make to kept items |
//! | `results` | the failed checks with their evidence, and what was not checked |
//!
//! Out of scope: sending requests and injecting faults, which `squall-workload` and `squall-runner` do.

mod diff;
mod effect;
mod kept;
mod release;
mod results;
mod rules;
mod snapshot;
#[cfg(test)]
mod tests;
mod updates;

pub use kept::{KeptControl, decided_writes};
pub use release::split_by_sent;
pub use results::{EffectResults, check, describe, describe_differences};
pub use rules::{TrialResult, WriteModel};
pub use snapshot::{Snapshot, reply_shape};
pub use updates::find_updates;
