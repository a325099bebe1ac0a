//! Unpacks an image by applying its layers in order.

use std::path::Path;

use crate::archive::Archive;
use crate::budget::Budget;
use crate::error::{ArchiveError, invalid_data};
use crate::tree::ImageTree;
use crate::{compression, layer};

/// Maximum number of layers. Docker's limit is 127.
const LAYERS_MAX: usize = 500;

/// Applies all layers to a new directory and verifies their digests. Returns the unpacked size of
/// each layer in bytes.
pub(crate) fn unpack(
    archive: &Archive,
    layers: &[String],
    digests: &[String],
    root: &Path,
    budget: &Budget,
) -> Result<Vec<u64>, ArchiveError> {
    let count = layers.len();
    if count > LAYERS_MAX {
        return Err(ArchiveError::at("manifest")(invalid_data(format!(
            "too many layers: {count}"
        ))));
    }
    let mut tree = ImageTree::new(root, budget)?;
    let mut sizes_bytes = Vec::new();
    for (index, (layer, digest)) in layers.iter().zip(digests).enumerate() {
        let start_bytes = budget.taken_bytes();
        let location = format!("layer {} of {count}", index + 1);
        let file = archive.file(layer).and_then(compression::decompress);
        let file = file.map_err(ArchiveError::at(format!("{location}, {layer:?}")))?;
        let found = layer::apply(file, &mut tree, budget);
        let found = found.map_err(|error| error.within(&location))?;
        if found != *digest {
            let reason =
                invalid_data(format!("corrupt layer: digest is {found}, expected {digest}"));
            return Err(ArchiveError::at(location)(reason));
        }
        sizes_bytes.push(budget.taken_bytes() - start_bytes);
    }
    Ok(sizes_bytes)
}

#[cfg(test)]
mod hostile;
#[cfg(test)]
mod tests;
