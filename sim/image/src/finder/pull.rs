//! Pulls an image through the container engine or, without one, directly from its registry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;

use super::{ImageFinder, native_platform};
use crate::engine::Engine;
use crate::name::ImageName;
use crate::{ImageError, UnpackedImage};

/// Parts of the errors that Docker and Podman print if a registry is unreachable.
const NETWORK_ERRORS: [&str; 3] = ["dial tcp", "i/o timeout", "Client.Timeout"];

/// The results of this process's pulls. A system is planned several times, and must get the same
/// images without further timeouts.
#[derive(Default)]
pub(super) struct PullCache {
    pulled: BTreeSet<ImageName>,
    failed: BTreeMap<ImageName, String>,
    /// The error of each registry that is unreachable.
    unreachable: BTreeMap<String, String>,
}

/// Why a pull failed.
enum PullFailure {
    Unreachable(String),
    Rejected(String),
    Other(ImageError),
}

impl ImageFinder {
    /// Sets a callback that receives the downloaded and total bytes during a pull without an
    /// engine, and then `None`.
    #[must_use]
    pub fn with_download_progress(
        mut self,
        report: impl Fn(Option<(u64, u64)>) + Send + Sync + 'static,
    ) -> Self {
        self.download_progress = Box::new(report);
        self
    }

    /// Pulls an image, at most once per finder, and then [finds](Self::find) it. An image in an
    /// archive is never pulled. If `refresh` is false, a concurrent pull by another process suffices.
    ///
    /// # Errors
    /// Returns [`ImageError::Pull`] if the image cannot be obtained, and another error if it is
    /// corrupt or cannot be stored.
    pub fn pull(&self, reference: &str, refresh: bool) -> Result<UnpackedImage, ImageError> {
        let name = ImageName::parse(reference)?;
        let failed = |reason: &str| ImageError::Pull {
            image: reference.to_owned(),
            reason: reason.to_owned(),
        };
        if let Some(image) = self.in_sources(&name, &mut self.cache().sources)? {
            return Ok(image);
        }
        let mut pulls = self.pulls.lock().unwrap_or_else(PoisonError::into_inner);
        if !pulls.pulled.contains(&name) {
            if let Some(reason) = pulls.failed.get(&name).or(pulls.unreachable.get(name.registry()))
            {
                return Err(failed(reason));
            }
            let result = match self.available_engine()? {
                Some(engine) => self.pull_with_engine(engine, &name),
                None => self.pull_directly(&name, refresh),
            };
            match result {
                Ok(()) => drop(pulls.pulled.insert(name)),
                Err(PullFailure::Unreachable(reason)) => {
                    pulls.unreachable.insert(name.registry().to_owned(), reason.clone());
                    return Err(failed(&reason));
                }
                Err(PullFailure::Rejected(reason)) => {
                    pulls.failed.insert(name, reason.clone());
                    return Err(failed(&reason));
                }
                Err(PullFailure::Other(error)) => return Err(error),
            }
        }
        self.find(reference)?.ok_or_else(|| failed("the image is missing after the pull"))
    }

    fn pull_with_engine(&self, engine: &Engine, name: &ImageName) -> Result<(), PullFailure> {
        (self.progress)(&format!("pulling {name} with {}", engine.name()));
        match engine.pull(&name.qualified(), &native_platform()) {
            Ok(()) => drop(self.cache().images.remove(name)),
            Err(ImageError::Program { reason, .. }) => {
                let cause = reason.lines().last().unwrap_or_default();
                let reason = format!("{}: {cause}", engine.name());
                let is_unreachable = NETWORK_ERRORS.iter().any(|error| reason.contains(error));
                return Err(if is_unreachable {
                    PullFailure::Unreachable(reason)
                } else {
                    PullFailure::Rejected(reason)
                });
            }
            Err(error) => return Err(PullFailure::Other(error)),
        }
        Ok(())
    }

    #[cfg(not(feature = "registry"))]
    fn pull_directly(&self, _: &ImageName, _: bool) -> Result<(), PullFailure> {
        let reason = "neither Docker nor Podman is available, and Squall was built without \
            `--features registry`";
        Err(PullFailure::Rejected(reason.to_owned()))
    }

    #[cfg(feature = "registry")]
    fn pull_directly(&self, name: &ImageName, refresh: bool) -> Result<(), PullFailure> {
        use crate::registry::{Download, RegistryError};

        let store_failed = |reason| PullFailure::Other(self.store.failed(reason));
        let failed = |error| match error {
            RegistryError::Unreachable(reason) => PullFailure::Unreachable(reason),
            RegistryError::Interrupted(reason) | RegistryError::Rejected(reason) => {
                PullFailure::Rejected(reason)
            }
            RegistryError::Corrupt(error) => PullFailure::Other(error.for_image(name)),
            RegistryError::Store(reason) => store_failed(reason),
        };
        let (_lock, directory) = self.store.begin_pull(name).map_err(store_failed)?;
        let mut image = self.store.get_pulled(name).map_err(store_failed)?;
        if refresh || image.is_none() {
            (self.progress)(&format!("pulling {name}"));
            let mut download =
                Download::start(name, &directory, self.store.size_max_bytes()).map_err(failed)?;
            image = self.store.get(download.config_digest()).map_err(store_failed)?;
            if image.is_none() {
                let result = download.fetch_layers(&|bytes| (self.download_progress)(Some(bytes)));
                (self.download_progress)(None);
                result.map_err(failed)?;
                let catalogue = self.read_source(&directory).map_err(PullFailure::Other)?;
                let unpacked = self.unpack_for_platform(name, &catalogue, catalogue.all());
                image = unpacked.map_err(PullFailure::Other)?;
            }
            if let Some(image) = &image {
                self.store.finish_pull(name, image).map_err(store_failed)?;
                (self.progress)(&format!("pulled {name}, digest {}", download.digest()));
            }
        }
        self.cache().images.insert(name.clone(), image);
        Ok(())
    }
}
