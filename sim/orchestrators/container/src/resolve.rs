//! Chooses the implementation of every container, for both Compose and Kubernetes.
//!
//! An orchestrator describes each container as a [`ContainerSpec`], calls [`resolve_system`] once,
//! and loads the resulting [`ContainerImplementation`]s. The first option that applies is used:
//!
//! 1. the program that the scenario selects
//! 2. the emulator for the image, or for the executable in the command, if all of the container's
//!    files are known, the emulator accepts them, and it is compatible with the other containers
//! 3. the image itself, if it is available locally or can be pulled. A broken image is an error
//! 4. the real program, if it is installed locally. This includes `python3` for a user's script
//!    whose image adds nothing else
//! 5. the stub, for the user's own services but never for well-known software or after a failed
//!    pull
//!
//! A tool that is not on any request path is skipped. Anything else is rejected with an error that
//! lists the alternatives.

mod choose;
mod command;
mod fallback;
mod implementation;
mod init_scripts;
mod not_pulled;
mod peers;
mod spec;

use squall_host::Diagnostics;

use crate::PlanningContext;
use ContainerImplementation::Shell;
use choose::Selection;
pub use implementation::{ContainerImplementation, ResolvedContainer};
pub use spec::{ContainerSpec, ProbeSpec};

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
///
/// `load_emulators` is called at most once, with each container's preferred implementation. It
/// returns the load errors of each container that uses an emulator.
pub fn resolve_system(
    specs: &[ContainerSpec<'_>],
    context: &PlanningContext<'_>,
    load_emulators: impl FnOnce(&[Resolution]) -> Vec<Option<Diagnostics>>,
) -> Vec<Resolution> {
    let selections: Vec<_> = specs.iter().map(|spec| Selection::new(spec, context)).collect();
    let is_stub_allowed = !context.stubs.is_forbidden
        && !selections.iter().flatten().any(|selection| selection.has_tests(context));
    let mut resolutions: Vec<Resolution> =
        selections.into_iter().map(|one| one?.choose(is_stub_allowed, context)).collect();
    if context.is_real_platform {
        return resolutions;
    }
    let mut load_errors = Vec::new();
    if resolutions.iter().flatten().any(|one| one.implementation.is_emulator()) {
        load_errors = load_emulators(&resolutions);
        for ((spec, resolution), errors) in specs.iter().zip(&mut resolutions).zip(&load_errors) {
            let is_rejected = errors.is_some();
            fallback::check_emulator(spec, resolution, errors.clone(), context);
            // Unlike a configuration error, a script that the shell emulator rejects is common.
            if is_rejected && resolution.as_ref().is_ok_and(|it| it.implementation == Shell) {
                not_pulled::defer(spec, resolution, context);
            }
        }
    }
    for (spec, resolution) in specs.iter().zip(&mut resolutions).filter(|(_, it)| it.is_err()) {
        not_pulled::defer(spec, resolution, context);
    }
    fallback::check_system(specs, &mut resolutions, context);
    init_scripts::skip_unsupported(specs, &mut resolutions, &load_errors, context);
    for (spec, resolution) in specs.iter().zip(&mut resolutions) {
        if let Ok(resolved) = resolution {
            crate::lints::report(spec, resolved);
        }
    }
    resolutions
}
