//! Defers the validation of a container whose image a run would pull, where its substitute cannot
//! validate it.

use std::convert::Infallible;

use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, ProcessSpec, Program, ProgramInfo};

use super::ContainerImplementation::{Shell, Skipped};
use super::Resolution;
use super::choose::Selection;
use crate::PlanningContext;

/// Replaces the errors in `resolution` that the image may not have with a warning.
pub(super) fn defer(
    selection: &Selection<'_>,
    resolution: Resolution,
    context: &PlanningContext<'_>,
) -> Resolution {
    let spec = selection.spec;
    let (name, image) = (&spec.name, &spec.wanted.reference);
    let message = format!(
        "{name} needs the image {image}, which is not on this machine, so its command and \
         configuration are not validated"
    );
    let help = "a run needs that image, and pulls it if the registry is reachable";
    let warning = Diagnostic::at(spec.origin.clone(), message).help(help);
    let Ok(mut resolved) = resolution else {
        let mut deferred = selection.build(Skipped, context)?;
        deferred.warnings = vec![warning];
        deferred.notes.clear();
        return Ok(deferred);
    };
    let (load, is_shell) = (resolved.load, resolved.implementation == Shell);
    resolved.load = ProgramLoader::from(move |process: &ProcessSpec| match load.load(process) {
        Err(errors) if is_shell || errors.all_unsupported() => {
            let info = ProgramInfo { warnings: vec![warning.clone()], ..ProgramInfo::default() };
            Ok(Program::new(info, |_, _| std::future::pending::<Result<(), Infallible>>()))
        }
        result => result,
    });
    Ok(resolved)
}
