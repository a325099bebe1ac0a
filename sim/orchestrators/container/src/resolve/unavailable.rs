//! The error that lists the images that can be neither found, built nor pulled.

use itertools::Itertools;
use squall_host::{Diagnostic, Origin};

/// A container without its image, for which no substitute is selected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnavailableImage {
    /// The container's key in `use`.
    pub(super) container: String,
    pub(super) reference: String,
    pub(super) origin: Origin,
    /// The error of the lookup. It names the image.
    pub(super) reason: String,
    /// The value in `use` that would replace the image.
    pub(super) substitute: &'static str,
}

impl UnavailableImage {
    /// Returns one error for all `images`, or `None` if there are none.
    pub(crate) fn error(images: &[Self]) -> Option<Diagnostic> {
        let file = Origin::new(images.first()?.origin.file.clone(), 0);
        let lines = images.iter().map(|Self { container, origin, reason, .. }| {
            format!("\n    {origin}: {container}: {}", reason.replace('\n', "\n        "))
        });
        let options = images.iter().map(|it| {
            // Containers of different pods can have the same name.
            let conflicts =
                |other: &Self| other.container == it.container && other.substitute != it.substitute;
            let key = if images.iter().any(conflicts) { &it.reference } else { &it.container };
            format!("--use {key}={}", it.substitute)
        });
        let help = format!(
            "provide each image. A substitute does not run it: `installed` needs the program on this \
             machine, and `stub` runs none of its code. Select substitutes in `use`, or with:\n        {}",
            options.unique().join(" ")
        );
        Some(Diagnostic::at(file, format!("unavailable images:{}", lines.format(""))).help(help))
    }
}
