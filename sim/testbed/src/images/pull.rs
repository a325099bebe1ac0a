//! Decides whether an image is pulled.

use std::path::Path;

use squall_container::{PullPolicy, WantedImage};
use squall_image::is_pullable;
use squall_scenario::ProjectPermissions;

/// A file that makes `never` the pull policy of the manifests in and below its directory.
pub const NO_PULL_FILE: &str = ".squall-no-pull";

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
        let is_off = || permissions.forbids_builds || has_no_pull_file(&image.manifest);
        let default = || if is_off() { PullPolicy::Never } else { image.pull };
        match permissions.pull.unwrap_or_else(default) {
            PullPolicy::Always if self == Self::MissingOnly => PullPolicy::Missing,
            policy => policy,
        }
    }
}

/// Looks for [`NO_PULL_FILE`] from a manifest's directory up to the root of its Git repository.
fn has_no_pull_file(manifest: &Path) -> bool {
    // A manifest that a program generated has a name, but no file.
    let path = Path::new(".").join(manifest);
    let path = path.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let is_last = |path: &&Path| [NO_PULL_FILE, ".git"].iter().any(|it| path.join(it).exists());
    path.ancestors().find(is_last).is_some_and(|path| path.join(NO_PULL_FILE).exists())
}
