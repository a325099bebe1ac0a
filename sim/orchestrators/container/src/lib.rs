//! What the Compose and Kubernetes control planes share: images, Dockerfiles, DNS, and the abstract
//! [`Machine`] that containers run on.
//!
//! | module | purpose |
//! |---|---|
//! | [`resolve`] | selects the implementation of each container |
//! | [`images`] | well-known images, their commands and files |
//! | [`dockerfile`] | the run-time properties of an image that is built |
//! | [`scripts`] | inlines a container's shell scripts |
//! | [`dns`] | the containers' DNS server, using real UDP messages |
//! | [`machine`] | the host interface that a control plane requires and a platform implements |
//!
//! Out of scope: the control planes (`squall-compose`, `squall-kubernetes`), services, the network
//! and the engine. The caller provides the programs ([`PlanningContext`]) and a [`Machine`].
//!
//! # Simplified
//!
//! - Images are always present: pulls never fail and take no time.
//! - Memory limits apply only to real programs.

mod context;
pub mod dns;
pub mod dockerfile;
mod files;
pub mod images;
mod interpolate;
pub mod machine;
mod model;
pub mod notes;
pub mod program_names;
pub mod resolve;
pub mod scripts;
pub mod values;

pub use context::{ChosenProgram, PlanningContext};
pub use files::{BaseDirectory, FileSource};
pub use images::{
    ComposeBuild, EMULATOR, ImageSource, LocalImage, REAL, SKIPPED, STUB, WantedImage,
};
pub use interpolate::{InterpolationError, Replaced, interpolate};
pub use machine::Machine;
pub use model::{HEALTHCHECK_DEFAULT, Healthcheck, ImageBuild, WithOrigin};
