//! Finds or builds a run's images on the local machine and caches them unpacked. Also `squall clean
//! --images`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use squall_container::{LocalImage, WantedImage};
use squall_image::{Cleaned, ImageError, ImageFinder, ImageStore};

use crate::exit::{CommandExit, CommandResult, print_stderr, setup_error};

/// Environment variable with the comma-separated container engines to query for images. Default:
/// `docker,podman`. Empty disables them.
const ENGINES: &str = "SQUALL_ENGINES";

/// Returns the image lookup for a run. It builds missing images only if `builds` is true.
pub(crate) fn finder(builds: bool) -> squall_scenario::ImageLookup {
    // Each finder caches its images and prevents other processes from removing them.
    let finders: Mutex<BTreeMap<Vec<PathBuf>, Arc<ImageFinder>>> = Mutex::default();
    squall_scenario::ImageLookup::new(move |archives, image| {
        let mut finders = finders.lock().unwrap_or_else(PoisonError::into_inner);
        let finder = match finders.get(archives) {
            Some(finder) => finder.clone(),
            None => {
                let finder = Arc::new(open(archives).map_err(|error| error.to_string())?);
                finders.insert(archives.to_vec(), finder.clone());
                finder
            }
        };
        drop(finders);
        find(&finder, image, builds).unwrap_or_else(|error| Err(error.to_string()))
    })
}

/// Runs `squall clean --images`, which removes the unpacked images.
pub(crate) fn clean() -> CommandResult {
    let Cleaned { freed_bytes, in_use } = store().and_then(|it| it.clean()).map_err(setup_error)?;
    print_stderr(format_args!("removed: unpacked images, {} MB", freed_bytes / 1_000_000));
    for image in in_use {
        print_stderr(format_args!("kept: {image}, which is in use"));
    }
    Ok(CommandExit::Passed)
}

fn store() -> Result<ImageStore, ImageError> {
    ImageStore::open(ImageStore::default_directory(), ImageStore::SIZE_MAX_BYTES)
}

fn open(archives: &[PathBuf]) -> Result<ImageFinder, ImageError> {
    let finder =
        ImageFinder::new(store()?, archives.to_vec()).with_progress(|line| print_stderr(line));
    Ok(match std::env::var(ENGINES) {
        Ok(engines) => {
            let engines = engines.split(',').filter(|engine| !engine.is_empty());
            finder.with_engines(engines.map(PathBuf::from).collect())
        }
        Err(_) => finder,
    })
}

/// Returns the image, or a message that explains how to obtain it.
fn find(
    finder: &ImageFinder,
    image: &WantedImage,
    builds: bool,
) -> Result<Result<LocalImage, String>, ImageError> {
    let look = || match (finder.find(&image.reference)?, image.older_reference()) {
        (None, Some(older)) => finder.find(&older),
        (found, _) => Ok(found),
    };
    let mut found = look()?;
    let engine = finder.engine();
    if let Some(build) = image.build.as_ref().filter(|_| found.is_none() && engine.is_some()) {
        if !builds {
            return Ok(Err(format!(
                "the image is not built; run `docker compose build {}`",
                build.service
            )));
        }
        finder.build(std::slice::from_ref(&build.file), &build.project, &build.service)?;
        found = look()?;
    }
    let reference = &image.reference;
    Ok(match (found, engine) {
        (Some(found), _) => Ok(LocalImage { root: found.root, config: found.config }),
        (None, Some(engine)) => {
            Err(format!("the image is not available locally; run `{engine} pull {reference}`"))
        }
        (None, None) => Err(format!(
            "the image {reference} was not found locally, and neither Docker nor Podman is available"
        )),
    })
}
