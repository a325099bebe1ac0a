//! Explains why an image is not available.

use squall_container::ImageUnavailable;
use squall_image::ImageError;

/// Environment variable with the comma-separated container engines to query for images. Default:
/// `docker,podman`. Empty disables them.
pub(super) const ENGINES: &str = "SQUALL_ENGINES";

pub(super) fn unavailable(error: ImageError) -> ImageUnavailable {
    match error {
        // Manifests often contain a placeholder that a deployment script replaces.
        ImageError::Name(_) => ImageUnavailable::Absent(error.to_string()),
        ImageError::EngineUnknown(_) => ImageUnavailable::Broken(format!(
            "{error}; try again, or set `{ENGINES}=` to run without an engine"
        )),
        _ => ImageUnavailable::Broken(error.to_string()),
    }
}
