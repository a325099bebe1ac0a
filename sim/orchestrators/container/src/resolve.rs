//! Chooses the implementation of every container, for both Compose and Kubernetes.
//!
//! An orchestrator describes each container as a [`ContainerSpec`], calls [`resolve_system`] once,
//! and loads the resulting [`ContainerImplementation`]s. The first option that applies is used:
//!
//! 1. the implementation that `use` selects
//! 2. the image, if it is available locally or can be built or pulled. A broken image is an error
//! 3. the emulator for the image, or for the executable in the command
//! 4. the real program, if it is installed locally. This includes `python3` for a user's script
//!    whose image adds nothing else
//! 5. the stub, for the user's own services but never for well-known software or after a failed
//!    pull
//!
//! The choice does not depend on whether an emulator supports the container's configuration. An
//! auxiliary tool without an image is skipped, unless a service depends on it. Anything else is
//! rejected with an error that lists the alternatives.

mod choose;
mod clusters;
mod command;
mod implementation;
mod not_pulled;
mod spec;

use crate::PlanningContext;
use choose::Selection;
pub use implementation::{ContainerImplementation, ResolvedContainer};
pub use spec::ContainerSpec;

/// The implementation of a container, or the reason why it has none.
pub type Resolution = Result<ResolvedContainer, ResolveError>;

/// Why a container has no usable implementation, as an error message and a help line. The variant
/// is the part of the manifest that the error refers to.
#[derive(Clone, Debug)]
pub enum ResolveError {
    Container(String, String),
    Image(String, String),
    Command(String, String),
}

/// Resolves the containers of a system, in order.
pub fn resolve_system(
    specs: &[ContainerSpec<'_>],
    context: &PlanningContext<'_>,
) -> Vec<Resolution> {
    let selections: Vec<_> = specs.iter().map(|spec| Selection::new(spec, context)).collect();
    let is_stub_allowed = !context.stubs.is_forbidden
        && !selections.iter().flatten().any(|selection| selection.has_tests(context));
    let resolutions = selections.into_iter().map(|selection| {
        let selection = selection?;
        let resolution = selection.choose(is_stub_allowed, context);
        if selection.awaits_pull() {
            return not_pulled::defer(&selection, resolution, context);
        }
        resolution
    });
    let mut resolutions: Vec<Resolution> = resolutions.collect();
    if !context.is_real_platform {
        clusters::report_mixed(specs, &mut resolutions);
    }
    resolutions
}
