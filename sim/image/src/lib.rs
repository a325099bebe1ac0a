//! Unpacks container images into a local store. [`ImageFinder`] takes them from archives that the
//! user specifies, or from the local Docker or Podman engine. Only [`ImageFinder::pull`] contacts a
//! registry. This crate does not depend on the simulator.
//!
//! Archives are untrusted: nothing outside an image's own directory is read or modified. Only
//! `tree` creates an image's files, only `archive` reads paths that an archive names, and both open
//! every path through `safe_open`.
//!
//! | module | contents |
//! |---|---|
//! | `finder` | the lookup order for images, builds and pulls |
//! | `name` | normalization of names such as `redis:7` |
//! | `engine` | the Docker or Podman CLI |
//! | `registry` | downloading an image without an engine (feature `registry`) |
//! | `archive`, `compression`, `catalogue` | reading `docker save` archives and OCI layouts, and listing their images |
//! | `unpack`, `layer`, `tree`, `budget` | applying layers, size limits, and sharing files between images |
//! | `store` | the cache of unpacked images, with locking and eviction |

mod archive;
mod budget;
mod catalogue;
mod compression;
mod engine;
mod error;
mod finder;
#[cfg(test)]
mod fixtures;
mod layer;
mod name;
#[cfg(feature = "registry")]
mod registry;
mod safe_open;
mod store;
mod tree;
mod unpack;

pub use error::ImageError;
pub use finder::{BuildInput, BuildSession, ImageFinder};
pub use name::is_pullable;
pub use store::{Cleaned, ImageStore, UnpackedImage};

/// The architecture of the images that this machine can run, as OCI image indexes name it.
pub const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
