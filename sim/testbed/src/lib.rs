//! Opens a project, and turns a seed into a run record. Every command and `squall::Test` only fill in a
//! [`Request`], so the same files, options and seed give the same run in all of them.
//!
//! ```text
//! Request → Project → probes → scenario → Testbed → PlannedRun → RunRecord
//! ```
//!
//! A module imports only those below it:
//!
//! | module | contents |
//! |---|---|
//! | `testbed` | opens a project, and plans each seed |
//! | `short` | the scenario that `squall init` writes |
//! | `findings` | measures the accepted findings that have no size |
//! | `calls` | the run that finds the distinct calls between services and storage syscalls |
//! | `probes` | the runs on which the scenario depends: discovery and the baseline |
//! | `project` | reads and plans a scenario, without running it |
//! | `examples` | reads example requests |
//! | `options` | applies the selecting options to a scenario |
//! | `planner` | plans any scenario for the request's system and platform |
//! | `request` | what to open, and where it runs |
//! | `run` | the run of one seed on any platform, and its verdict |
//! | `controls` | runs each control of a scenario at most once |
//! | `platform` | Docker or a Kubernetes cluster |
//! | `preliminary` | executes a probe in a child process, and caches its result |
//! | [`images`] | finds, builds and pulls images |
//! | [`fingerprint`] | the versions and hashes of a run's inputs |
//! | `frontend` | limits and progress output |
//! | [`child`] | child processes with time and memory limits |
//!
//! Out of scope: reports, and running many seeds.

mod calls;
pub mod child;
mod controls;
mod examples;
mod findings;
pub mod fingerprint;
mod frontend;
pub mod images;
mod options;
mod planner;
mod platform;
mod preliminary;
mod probes;
mod project;
mod request;
mod run;
mod short;
mod testbed;
mod unchanged;

pub use calls::NoCalls;
pub use examples::{example_reads_files, masked_option};
pub use frontend::Frontend;
pub use platform::{PlatformError, RealPlatform};
pub use project::{Project, RequestHint};
pub use request::{Code, Findings, NoWorkingRequest, OpenError, Request, Source, Target};
pub use run::PlannedRun;
pub use short::short_request;
pub use testbed::Testbed;
pub use unchanged::UnchangedRelease;
