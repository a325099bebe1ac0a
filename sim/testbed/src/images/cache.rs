//! The cache of unpacked images.

use squall_image::{ImageError, ImageStore};

/// Opens the cache of unpacked images.
pub fn store() -> Result<ImageStore, ImageError> {
    ImageStore::open(ImageStore::default_directory(), ImageStore::SIZE_MAX_BYTES)
}
