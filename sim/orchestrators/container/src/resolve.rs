//! Chooses the implementation of every container, for both Compose and Kubernetes.
//!
//! An orchestrator describes each container as a [`ContainerSpec`], calls [`resolve_system`] once,
//! and loads the resulting [`ContainerImplementation`]s. A container runs its image, unless `use`,
//! `x-squall` or a `squall-service` command selects a substitute. An unavailable image is an error,
//! so the choice does not depend on the local machine.

mod choose;
mod clusters;
mod command;
mod implementation;
mod spec;
mod unavailable;

use crate::PlanningContext;
use choose::Selection;
pub use implementation::{ContainerImplementation, ResolvedContainer};
pub use spec::ContainerSpec;
pub use unavailable::UnavailableImage;

/// The implementation of a container, or the reason why it has none.
pub type Resolution = Result<ResolvedContainer, ResolveError>;

/// Why a container has no usable implementation, as an error message and a help line. The variant
/// is the part of the manifest that the error refers to.
#[derive(Clone, Debug)]
pub enum ResolveError {
    Container(String, String),
    Image(String, String),
    Command(String, String),
    /// Reported in one error with those of the other containers.
    Unavailable(UnavailableImage),
}

/// Resolves the containers of a system, in order.
pub fn resolve_system(
    specs: &[ContainerSpec<'_>],
    context: &PlanningContext<'_>,
) -> Vec<Resolution> {
    let resolutions = specs.iter().map(|spec| Selection::new(spec, context)?.resolve(context));
    let mut resolutions: Vec<Resolution> = resolutions.collect();
    if !context.is_real_platform {
        clusters::report_mixed(specs, &mut resolutions);
    }
    resolutions
}
