//! Errors from finding and unpacking images. An image that is not found is not an error.

use std::io;
use std::path::PathBuf;

use squall_subprocess::SubprocessError;

use crate::ARCHITECTURE;

#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error("invalid image name `{0}`: expected a name such as redis:7")]
    Name(String),
    #[error(
        "{image} is for {platform}; this machine can run only linux/{ARCHITECTURE}. Pull or build it with --platform linux/{ARCHITECTURE}"
    )]
    Platform { image: String, platform: String },
    /// The archive is corrupt, too large, or tries to escape the image directory.
    #[error("{image}: {location}: {reason}")]
    InvalidArchive { image: String, location: String, reason: io::Error },
    /// The registry is unreachable, denies access, or does not have the image.
    #[error("cannot pull {image}: {reason}")]
    Pull { image: String, reason: String },
    /// A `docker` or `podman` command failed or timed out.
    #[error("`{command}` failed: {reason}")]
    Program { command: String, reason: String },
    /// Continuing without the engine could select other images or implementations.
    #[error("cannot determine whether a container engine is available: {0}")]
    EngineUnknown(SubprocessError),
    /// An I/O error on the store or on an archive that the user specified.
    #[error("{}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
}

impl From<SubprocessError> for ImageError {
    fn from(SubprocessError { command, reason }: SubprocessError) -> Self {
        Self::Program { command, reason }
    }
}

/// An invalid part of an archive. [`ImageError::InvalidArchive`] adds the image name.
#[derive(Debug)]
pub(crate) struct ArchiveError {
    /// The location in the archive: a file, a layer, or an entry of a layer.
    pub(crate) location: String,
    pub(crate) reason: io::Error,
}

impl ArchiveError {
    pub(crate) fn at(location: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let location = location.into();
        move |reason| Self { location, reason }
    }

    pub(crate) fn within(self, outer: &str) -> Self {
        Self { location: format!("{outer}, {}", self.location), ..self }
    }

    pub(crate) fn for_image(self, image: impl ToString) -> ImageError {
        let Self { location, reason } = self;
        ImageError::InvalidArchive { image: image.to_string(), location, reason }
    }
}

impl From<io::Error> for ArchiveError {
    /// Converts a plain I/O error, which is reported as an image cache error rather than an invalid
    /// archive.
    fn from(reason: io::Error) -> Self {
        Self::at("image store")(reason)
    }
}

pub(crate) fn invalid_data(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}
