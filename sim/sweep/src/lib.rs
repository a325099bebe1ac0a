//! Executes many runs, each in its own child process, and tracks the failures that they find.
//!
//! | module | contents |
//! |---|---|
//! | `pool` | the pool that executes the runs of every search |
//! | `cluster` | its backend on Kubernetes, with the feature `cluster` |
//! | `scenario` | an opened scenario |
//! | [`seeds`] | runs scenarios with many seeds |
//! | `grid` | the set and order of those runs, and sharding |
//! | `outcome` | converts a child's result to the outcome of a run |
//! | `merge` | combines the outputs of shards |
//! | `replay` | the runs that are repeated to detect nondeterminism |
//! | [`experiments`] | runs the experiments of one scenario, and reproduces their failures |
//! | [`shrink`] | executes the runs of a shrinking search |
//! | `trace` | repeats a failed run to trace it |
//! | [`finding`] | decides whether a saved finding is fixed |
//!
//! The result of a search does not depend on the number of jobs, unless a deadline ends it.
//!
//! Out of scope: opening scenarios, aggregating outcomes (`squall_record::sweep`), and output.

#[cfg(feature = "cluster")]
pub mod cluster;
pub mod experiments;
pub mod finding;
mod grid;
mod merge;
mod outcome;
mod pool;
mod replay;
mod scenario;
pub mod seeds;
pub mod shrink;
mod trace;

pub use grid::{GridError, SeedRange, SweepGrid, SweepRun, SweepShard};
pub use merge::ShardMerger;
pub use outcome::{ChildRunResult, outcome};
pub use pool::{Backend, Ended, Executor, JobEvent, Permit, Pool, Stop};
pub use replay::{ReplaySample, repeat};
pub use scenario::SweepScenario;
pub use trace::add_traces;
