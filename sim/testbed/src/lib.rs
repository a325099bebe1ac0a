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
//! | `findings` | the credentials and the missing sizes of saved findings |
//! | `guards` | restricts what is generated for a real platform |
//! | `platform` | Docker or a Kubernetes cluster |
//! | [`child`] | child processes with time and memory limits |
//! | `preliminary` | executes discovery and the baseline, and caches their results |
//! | [`images`] | finds, builds and pulls images |
//! | [`fingerprint`] | the versions and hashes of a run's inputs |
//! | `frontend` | limits and progress output |
//!
//! Out of scope: reports, and running many seeds.

mod baseline;
mod calls;
pub mod child;
mod controls;
mod discovery;
mod examples;
mod findings;
pub mod fingerprint;
mod frontend;
mod guards;
pub mod images;
mod platform;
mod preliminary;
mod project;
mod run;
mod testbed;
mod upgrade;
mod versions;

pub use calls::NoCalls;
pub use discovery::DefaultScenario;
pub use examples::masked_option;
pub use frontend::Frontend;
pub use guards::real_registry;
pub use platform::{PlatformError, RealPlatform};
pub use project::{Project, RequestHint};
pub use run::PlannedRun;
pub use testbed::{OpenError, Testbed};
pub use versions::{ScenarioVersion, open_versions};
