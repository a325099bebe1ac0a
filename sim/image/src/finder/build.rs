//! Builds images with the engine's Compose, and removes those that Squall's builds have superseded.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::ImageFinder;
use crate::engine::{Compose, Engine};
use crate::name::ImageName;
use crate::store::LockFile;
use crate::{ImageError, UnpackedImage};

/// Maximum number of tags that remain of a repository, in addition to those that are being built. Each
/// checkout, variant and version has one.
const TAGS_MAX: usize = 8;

/// A service to build.
pub struct BuildInput<'a> {
    /// The text of a Compose file.
    pub file: &'a str,
    /// The directory that its paths are relative to.
    pub directory: &'a Path,
    pub project: &'a str,
    pub service: &'a str,
    /// The service's `image`: a repository that only Squall uses, with a tag of 16 hexadecimal digits.
    pub tag: &'a str,
    /// The whole environment of Compose.
    pub env: &'a [(OsString, OsString)],
}

/// The exclusive use of a tag, from its build until its image is unpacked.
pub struct BuildSession<'a> {
    finder: &'a ImageFinder,
    engine: &'a Engine,
    compose: &'a Compose,
    tag: &'a str,
    scratch: PathBuf,
    _lock: LockFile,
}

impl ImageFinder {
    /// Waits until no other process builds `tag`. Returns `None` without an engine that has Compose.
    ///
    /// # Errors
    /// Fails if the engine times out or crashes, or if the store is not writable.
    pub fn begin_build<'a>(&'a self, tag: &'a str) -> Result<Option<BuildSession<'a>>, ImageError> {
        let Some(engine) = self.available_engine()? else { return Ok(None) };
        let compose = self.compose.get_or_init(|| engine.compose()).as_ref();
        let Some(compose) = compose.map_err(|error| ImageError::EngineUnknown(error.clone()))?
        else {
            return Ok(None);
        };
        let (_lock, scratch) = self
            .store
            .begin_build(&ImageName::parse(tag)?)
            .map_err(|reason| self.store.failed(reason))?;
        Ok(Some(BuildSession { finder: self, engine, compose, tag, scratch, _lock }))
    }
}

impl BuildSession<'_> {
    /// Returns an empty, private directory that is removed with the session.
    pub fn scratch(&self) -> &Path {
        &self.scratch
    }

    /// Builds the session's image, or one that it is based on.
    ///
    /// # Errors
    /// Fails if the build does.
    pub fn build(&self, input: &BuildInput<'_>) -> Result<(), ImageError> {
        let BuildInput { file, directory, project, service, tag, env } = *input;
        (self.finder.progress)(&format!(
            "building {service} with {}: its Dockerfile runs outside the sandbox; `--no-build` prevents this",
            self.engine.name()
        ));
        let previous = self.engine.image(tag)?;
        self.compose.build((file, directory), project, service, env)?;

        // If a removal fails, an unused image remains, which does not affect the run.
        drop(match previous {
            Some(previous) => self.remove_if_untagged(&previous.digest()),
            None => self.remove_old_tags(tag),
        });
        Ok(())
    }

    /// Returns the built image, or `None` if the engine does not have it.
    ///
    /// # Errors
    /// Fails if the image cannot be unpacked.
    pub fn finish(self) -> Result<Option<UnpackedImage>, ImageError> {
        let name = ImageName::parse(self.tag)?;
        let image = self.finder.in_engine(&name, self.tag)?;
        self.finder.cache().images.insert(name, image.clone());
        Ok(image)
    }

    /// Removing an image by its ID would also remove a tag that the user has given it.
    fn remove_if_untagged(&self, id: &str) -> Result<(), ImageError> {
        match self.engine.image(id)?.and_then(|image| image.repo_tags) {
            Some(tags) if tags.is_empty() => self.engine.remove(id),
            _ => Ok(()),
        }
    }

    fn remove_old_tags(&self, current: &str) -> Result<(), ImageError> {
        let Some((repository, _)) = current.rsplit_once(':') else { return Ok(()) };
        let is_own = |tag: &String| tag.len() == 16 && tag.bytes().all(|it| it.is_ascii_hexdigit());
        let tags = self.engine.tags(repository)?.into_iter().filter(is_own);
        let others = tags.map(|tag| format!("{repository}:{tag}")).filter(|tag| tag != current);
        for tag in others.skip(TAGS_MAX - 1) {
            if let Ok(Some(_lock)) = self.finder.store.try_lock_name(&ImageName::parse(&tag)?) {
                self.engine.remove(&tag)?;
            }
        }
        Ok(())
    }
}

impl Drop for BuildSession<'_> {
    fn drop(&mut self) {
        // The store removes a leftover later.
        drop(std::fs::remove_dir_all(&self.scratch));
    }
}
