//! Decides whether an image is pulled.

use squall_container::{PullPolicy, WantedImage};
use squall_image::is_pullable;
use squall_scenario::ProjectPermissions;

/// The pulls that a command may cause.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PullMode {
    /// The command does not simulate a system.
    Disabled,
    /// The command repeats a run, so an image must not be replaced even if its tag has moved.
    MissingOnly,
    Enabled,
}

impl PullMode {
    /// Returns the effective policy for an image.
    pub(super) fn policy(
        self,
        image: &WantedImage,
        permissions: &ProjectPermissions,
    ) -> PullPolicy {
        // Compose derives the name of a service without `image:`, which is in no registry.
        let has_derived_name = image.older_reference().is_some();
        if self == Self::Disabled || has_derived_name || !is_pullable(&image.reference) {
            return PullPolicy::Never;
        }
        // `--no-build` is for untrusted projects, which must not use the network or credentials.
        let default = if permissions.forbids_builds { PullPolicy::Never } else { image.pull };
        match permissions.pull.unwrap_or(default) {
            PullPolicy::Always if self == Self::MissingOnly => PullPolicy::Missing,
            policy => policy,
        }
    }
}
