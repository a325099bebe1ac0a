//! Looks up images in the archives that the user specified, then in the local engine, then among
//! the images that were pulled without an engine.

mod build;
mod pull;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use squall_subprocess::SubprocessError;

use crate::archive::Archive;
use crate::budget::Budget;
use crate::catalogue::{Catalogue, ImageConfig, ListedImage};
use crate::engine::{Compose, Engine};
use crate::error::ArchiveError;
use crate::name::ImageName;
use crate::unpack::unpack;
use crate::{ImageError, ImageStore, UnpackedImage};

pub use build::{BuildInput, BuildSession};

/// Maximum number of files per image, so that an archive cannot exhaust the disk's inodes. Large
/// images have a few hundred thousand.
const FILES_MAX: u64 = 5_000_000;

type ProgressFn = Box<dyn Fn(&str) + Send + Sync>;
type DownloadFn = Box<dyn Fn(Option<(u64, u64)>) + Send + Sync>;

/// Finds images and unpacks each one once.
pub struct ImageFinder {
    store: ImageStore,
    sources: Vec<PathBuf>,
    /// The container engine programs to try, in order.
    engines: Vec<PathBuf>,
    engine: OnceLock<Result<Option<Engine>, SubprocessError>>,
    compose: OnceLock<Result<Option<Compose>, SubprocessError>>,
    cache: Mutex<LookupCache>,
    progress: ProgressFn,
    #[cfg_attr(not(feature = "registry"), allow(dead_code))]
    download_progress: DownloadFn,
    pulls: Mutex<pull::PullCache>,
}

#[derive(Default)]
struct LookupCache {
    sources: BTreeMap<PathBuf, Catalogue>,
    images: BTreeMap<ImageName, Option<UnpackedImage>>,
}

impl ImageFinder {
    /// Creates a finder. Each source is a `docker save` or `podman save` archive, optionally
    /// compressed, or an OCI image layout, as a file or a directory.
    pub fn new(store: ImageStore, sources: Vec<PathBuf>) -> Self {
        Self {
            store,
            sources,
            engines: vec!["docker".into(), "podman".into()],
            engine: OnceLock::new(),
            cache: Mutex::default(),
            compose: OnceLock::new(),
            progress: Box::new(|_| {}),
            download_progress: Box::new(|_| {}),
            pulls: Mutex::default(),
        }
    }

    /// Uses these engine programs instead of `docker` and `podman`.
    #[must_use]
    pub fn with_engines(mut self, engines: Vec<PathBuf>) -> Self {
        self.engines = engines;
        self
    }

    /// Sets a callback that receives a progress message before each slow operation.
    #[must_use]
    pub fn with_progress(mut self, report: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.progress = Box::new(report);
        self
    }

    /// Finds and unpacks an image by its name in a Compose file or manifest. The result is cached.
    ///
    /// # Errors
    /// Fails if the name is invalid, or if the image exists but cannot be unpacked.
    pub fn find(&self, reference: &str) -> Result<Option<UnpackedImage>, ImageError> {
        let name = ImageName::parse(reference)?;
        let mut cache = self.cache();
        if let Some(image) = cache.images.get(&name) {
            return Ok(image.clone());
        }
        let pulled = || self.store.get_pulled(&name).map_err(|reason| self.store.failed(reason));
        let image = match self.in_sources(&name, &mut cache.sources)? {
            None => match self.in_engine(&name, reference) {
                Ok(None) => pulled()?,
                Err(error @ ImageError::EngineUnknown(_)) => Some(pulled()?.ok_or(error)?),
                found => found?,
            },
            found => found,
        };
        cache.images.insert(name, image.clone());
        Ok(image)
    }

    /// Like [`find`](Self::find), but searches only the archives.
    ///
    /// # Errors
    /// Fails if the name is invalid, or if an archive is.
    pub fn find_in_archives(&self, reference: &str) -> Result<Option<UnpackedImage>, ImageError> {
        self.in_sources(&ImageName::parse(reference)?, &mut self.cache().sources)
    }

    /// Returns the name of the available engine: `docker` or `podman`.
    ///
    /// # Errors
    /// Fails if an installed engine times out or crashes.
    pub fn engine(&self) -> Result<Option<&str>, ImageError> {
        Ok(self.available_engine()?.map(Engine::name))
    }

    fn available_engine(&self) -> Result<Option<&Engine>, ImageError> {
        match self.engine.get_or_init(|| Engine::first(&self.engines)) {
            Ok(engine) => Ok(engine.as_ref()),
            Err(error) => Err(ImageError::EngineUnknown(error.clone())),
        }
    }

    fn cache(&self) -> MutexGuard<'_, LookupCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn in_sources(
        &self,
        name: &ImageName,
        catalogues: &mut BTreeMap<PathBuf, Catalogue>,
    ) -> Result<Option<UnpackedImage>, ImageError> {
        for source in &self.sources {
            if !catalogues.contains_key(source) {
                catalogues.insert(source.clone(), self.read_source(source)?);
            }
            let catalogue = &catalogues[source];
            if let Some(image) = self.unpack_for_platform(name, catalogue, catalogue.named(name))? {
                return Ok(Some(image));
            }
        }
        Ok(None)
    }

    fn read_source(&self, source: &Path) -> Result<Catalogue, ImageError> {
        let archive = Archive::open(source, self.store.size_max_bytes(), || self.store.scratch());
        let archive = archive.map_err(|reason| ImageError::File { path: source.into(), reason })?;
        Catalogue::from_archive(archive).map_err(|error| error.for_image(source.display()))
    }

    /// Looks up an image in the engine by its reference as written, since engines distinguish
    /// `localhost/redis` from `redis`.
    fn in_engine(
        &self,
        name: &ImageName,
        reference: &str,
    ) -> Result<Option<UnpackedImage>, ImageError> {
        let Some(engine) = self.available_engine()? else {
            return Ok(None);
        };
        let Some(image) = engine.image(reference)? else {
            return Ok(None);
        };
        check_platform(name, image.platform())?;
        let failed = |reason| self.store.failed(reason);
        let id = image.digest();
        let content = image.content_digest();
        for digest in content.iter().chain([&id]) {
            if let Some(unpacked) = self.store.get(digest).map_err(failed)? {
                return Ok(Some(unpacked));
            }
        }

        let size = megabytes(image.size);
        (self.progress)(&format!("saving {name} ({size}) from {}, first use only", engine.name()));
        let archive = self.store.scratch().map_err(failed)?;
        // Without a tag, an engine saves every image of the repository.
        let is_id = id.trim_prefix("sha256:").starts_with(reference);
        let has_version = reference.rsplit('/').next().is_some_and(|last| last.contains(':'));
        let tag = if is_id || has_version { "" } else { ":latest" };
        engine.save(&format!("{reference}{tag}"), &archive)?;
        let invalid = |error: ArchiveError| error.for_image(name);
        let archive =
            Archive::tar(archive).map_err(ArchiveError::at("saved archive")).map_err(invalid)?;
        let catalogue = Catalogue::from_archive(archive).map_err(invalid)?;

        let mut saved = Vec::from_iter(catalogue.with_id(&id));
        // An engine may convert the image that it saves, which changes the ID.
        if saved.is_empty() {
            saved.extend(catalogue.named(name));
        }
        if saved.is_empty() && catalogue.all().count() == 1 {
            saved.extend(catalogue.all());
        }
        let has_layers =
            |it: &&ListedImage| catalogue.config(it).is_ok_and(|it| it.layers() == image.layers());
        let content = content.filter(|_| saved.iter().all(has_layers));

        let Some(unpacked) = self.unpack_for_platform(name, &catalogue, saved.into_iter())? else {
            return Err(ImageError::Program {
                command: format!("{} save {reference}{tag}", engine.name()),
                reason: format!(
                    "its archive has no image with the ID {id}; pull or build the image again"
                ),
            });
        };
        if let Some(content) = content {
            self.store.add_alias(&content, &unpacked).map_err(failed)?;
        }
        Ok(Some(unpacked))
    }

    /// Picks the image for this machine and unpacks it, unless it is already in the store.
    fn unpack_for_platform<'a>(
        &self,
        name: &ImageName,
        catalogue: &Catalogue,
        images: impl Iterator<Item = &'a ListedImage>,
    ) -> Result<Option<UnpackedImage>, ImageError> {
        let mut other_platform = None;
        for image in images {
            let config = catalogue.config(image).map_err(|error| error.for_image(name))?;
            if config.platform() == native_platform() {
                return self.unpack_image(name, catalogue, image, config).map(Some);
            }
            other_platform = Some(config.platform());
        }
        other_platform.map_or(Ok(()), |platform| check_platform(name, platform))?;
        Ok(None)
    }

    fn unpack_image(
        &self,
        name: &ImageName,
        catalogue: &Catalogue,
        image: &ListedImage,
        config: ImageConfig,
    ) -> Result<UnpackedImage, ImageError> {
        let failed = |reason| self.store.failed(reason);
        let unpacked = match self.store.get(&config.digest).map_err(failed)? {
            Some(unpacked) => unpacked,
            None => {
                let size = megabytes(image.size_bytes(&catalogue.archive));
                (self.progress)(&format!("unpacking {name} ({size}), first use only"));
                let fill = |root: &Path| {
                    let budget = Budget::new(self.store.size_max_bytes(), FILES_MAX);
                    let digests = config.layers();
                    let sizes = unpack(&catalogue.archive, &image.layers, digests, root, &budget)?;
                    Ok::<_, ArchiveError>(digests.iter().cloned().zip(sizes).collect())
                };
                let digest = &config.digest;
                let runtime_config = config.runtime_config();
                let unpacked =
                    self.store.add_layers(digest, &name.to_string(), runtime_config, fill);
                unpacked.map_err(|error| error.for_image(name))?
            }
        };
        // An engine may identify the image by any of these digests.
        for digest in &image.digests {
            self.store.add_alias(digest, &unpacked).map_err(failed)?;
        }
        Ok(unpacked)
    }
}

fn native_platform() -> String {
    format!("linux/{}", crate::ARCHITECTURE)
}

fn check_platform(name: &ImageName, platform: String) -> Result<(), ImageError> {
    if platform == native_platform() {
        return Ok(());
    }
    Err(ImageError::Platform { image: name.to_string(), platform })
}

fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes.div_ceil(1_000_000))
}

#[cfg(test)]
mod tests;
