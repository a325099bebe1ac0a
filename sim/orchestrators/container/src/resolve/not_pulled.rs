//! Defers the validation of a container that needs an image which a run would pull.

use squall_host::Diagnostic;

use super::ContainerImplementation::Skipped;
use super::choose::Selection;
use super::{ContainerSpec, Resolution};
use crate::PlanningContext;
use crate::images::{self, ImageUnavailable};

/// Replaces `resolution` with a skipped container and a warning, if the image is yet to be pulled.
pub(super) fn defer(
    spec: &ContainerSpec<'_>,
    resolution: &mut Resolution,
    context: &PlanningContext<'_>,
) {
    // A misspelled official image cannot be pulled.
    if images::suggest_name(&spec.wanted.reference).is_none()
        && let Ok(selection) = Selection::without_image(spec, context)
        && selection.selected.is_none()
        && let Some(Err(ImageUnavailable::NotPulled(_))) =
            context.images.map(|find| find(&spec.wanted))
        && let Ok(mut deferred) = selection.build(Skipped, context)
    {
        let (name, image) = (&spec.name, &spec.wanted.reference);
        let message = format!(
            "{name} needs the image {image}, which is not on this machine, so its command and \
             configuration are not validated"
        );
        let help = "a run needs that image, and pulls it if the registry is reachable";
        deferred.warnings = vec![Diagnostic::at(spec.origin.clone(), message).help(help)];
        deferred.notes.clear();
        *resolution = Ok(deferred);
    }
}
