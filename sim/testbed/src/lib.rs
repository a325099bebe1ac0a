//! Opens a project, and turns a seed into a run record. Every command and `squall::Test` simulate
//! through this crate, so the same files, options and seed give the same run in all of them.
//!
//! ```text
//! files, Selection → Project → Testbed → PlannedRun → RunRecord
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `project` | reads and plans a scenario, without running it |
//! | `testbed` | runs discovery and the baseline, and plans each seed |
//! | `discovery` | the run that generates a default scenario |
//! | `examples` | reads the values of `--request` |
//! | `baseline` | the run from which generated faults are derived, and its cache |
//! | `calls` | the run that finds the distinct calls between services and storage syscalls |
//! | `versions` | opens a project with two versions of one of its files |
//! | `run` | the run of one seed on any platform, and its verdict |
//! | `controls` | runs each control of a scenario at most once |
//! | `child` | executes discovery and the baseline in a child process |
//! | [`images`] | finds, builds and pulls images |
//! | [`fingerprint`] | the versions and hashes of a run's inputs |
//! | `frontend` | progress output |
//!
//! Out of scope: reports, and running many seeds.

mod baseline;
mod calls;
mod child;
mod controls;
mod discovery;
mod examples;
pub mod fingerprint;
mod frontend;
pub mod images;
mod project;
mod run;
mod testbed;
mod versions;

pub use calls::NoCalls;
pub use discovery::DefaultScenario;
pub use examples::request_option;
pub use frontend::Frontend;
pub use project::{Project, RequestHint};
pub use run::PlannedRun;
pub use testbed::{OpenError, Testbed};
pub use versions::{ScenarioVersion, open_versions};
