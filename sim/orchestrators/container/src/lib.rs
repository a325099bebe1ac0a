//! What the Compose and Kubernetes control planes share: images, Dockerfiles, DNS, and the abstract
//! [`HostManager`] that containers run on.
//!
//! | module | purpose |
//! |---|---|
//! | [`resolve`] | selects the implementation of each container |
//! | [`endpoints`] | the ports and upstream servers in a real program's configuration |
//! | [`images`] | well-known images, their commands and files |
//! | [`dockerfile`] | the run-time properties of an image that is built |
//! | [`scripts`] | inlines a container's shell scripts |
//! | [`ProjectBoundary`] | the local paths that a project may use |
//! | [`commands`] | the programs that a command runs, and the files that it changes |
//! | [`dns`] | the containers' DNS server, using real UDP messages |
//! | [`limits`] | limits on the size of a system and of its expanded files |
//! | [`hosts`] | the host interface that a control plane requires and a platform implements |
//!
//! Out of scope: the control planes (`squall-compose`, `squall-kubernetes`), services, the network
//! and the engine. The caller provides the programs ([`PlanningContext`]) and a [`HostManager`].
//!
//! # Simplified
//!
//! - Images are pulled before the run. In the simulation, pulls never fail and take no time.
//! - A substitute does not reproduce the startup failures of an image, such as a missing `curl`, the wrong user, a read-only root, or a
//!   script that is not executable or has CRLF line endings.
//! - Memory limits apply only to real programs.

mod boundary;
pub mod commands;
mod context;
pub mod dns;
pub mod dockerfile;
pub mod endpoints;
mod files;
pub mod hosts;
pub mod images;
mod interpolate;
pub mod limits;
mod model;
pub mod notes;
pub mod program_names;
pub mod resolve;
pub mod scripts;
pub mod values;

pub use boundary::{ProjectBoundary, ROOT_MARKERS, expand_home, real_path};
pub use context::{ChosenProgram, PlanningContext};
pub use files::{BaseDirectory, FileSource};
pub use hosts::HostManager;
pub use images::{
    ComposeBuild, EMULATOR, IMAGE, INSTALLED, ImageSource, ImageUnavailable, LocalImage,
    PullPolicy, RUN, SKIPPED, WantedImage,
};
pub use interpolate::{InterpolationError, Replaced, interpolate};
pub use model::{HEALTHCHECK_DEFAULT, Healthcheck, ImageBuild, WithOrigin};
pub use resolve::ContainerImplementation;
