//! Searches for failures across many runs of a scenario: generated fault schedules and shrinking.
//!
//! | module | contents |
//! |---|---|
//! | [`mod@generate`] | generates fault schedules from seeds, within a budget |
//! | `baseline` | the run that precedes a search |
//! | `failpoints` | generates failpoints from the events that a run had |
//! | [`commands`] | generates schedules of test commands from seeds |
//! | `calls` | replaces the faults of a scenario with one at a call |
//! | `shift` | shifts the written steps by amounts that the seed selects |
//! | `runs` | the plan of one seed, with its commands and faults |
//! | [`layout`] | the topology of the system under test |
//! | [`shrink`] | reduces a scenario to the smallest one that fails in the same way |
//! | [`causality`] | finds when a failure became inevitable, by reseeding its run |
//!
//! Out of scope: executing a single run (`squall_runner`), and the command line.

mod baseline;
mod calls;
pub mod causality;
pub mod commands;
mod failpoints;
pub mod generate;
pub mod layout;
mod runs;
mod shift;
pub mod shrink;

pub use baseline::{BASELINE_SEED, Baseline};
pub use generate::generate;
pub use layout::SystemLayout;
pub use runs::RunGenerator;
pub use squall_record::FailedCheck;
