//! Finds, builds or pulls a run's images and caches them unpacked.

mod build;
mod cache;
mod context;
mod error;
mod pull;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use squall_container::{ImageUnavailable, LocalImage, PullPolicy, WantedImage};
use squall_host::{Diagnostic, Mutex};
use squall_image::{ImageError, ImageFinder, UnpackedImage, is_pullable};
use squall_scenario::ProjectPermissions;

use crate::frontend::Frontend;
#[cfg(feature = "docker")]
pub(crate) use build::build_on_docker;
pub use cache::store;
use error::{ENGINES, unavailable};
pub use pull::PullMode;

/// Returns the function for an [`ImageLookup`](squall_scenario::ImageLookup). It builds each of
/// the project's images once, if `permissions` allow it.
pub fn lookup(
    permissions: ProjectPermissions,
    mode: PullMode,
    frontend: Arc<dyn Frontend>,
) -> impl Fn(&[PathBuf], &WantedImage) -> Result<LocalImage, ImageUnavailable> + Send + Sync {
    let failed_pulls: Mutex<BTreeSet<String>> = Mutex::default();
    // A system is planned several times. The key is the tag.
    let builds: Mutex<BTreeMap<String, Result<_, ImageUnavailable>>> = Mutex::default();
    // Each finder caches its images and prevents other processes from removing them.
    let finders: Mutex<BTreeMap<Vec<PathBuf>, Arc<ImageFinder>>> = Mutex::default();
    move |archives: &[PathBuf], image: &WantedImage| {
        let mut finders = finders.lock();
        let finder = match finders.get(archives) {
            Some(finder) => finder.clone(),
            None => {
                let finder = Arc::new(open(archives, frontend.clone()).map_err(unavailable)?);
                finders.insert(archives.to_vec(), finder.clone());
                finder
            }
        };
        drop(finders);
        let warn = |error: &ImageError| {
            if failed_pulls.lock().insert(error.to_string()) {
                frontend.print(&format!("warning: {error}"));
            }
        };

        if let Some(build) = &image.build {
            // An archive has one image of a name, so it cannot provide two versions.
            for name in image.existing_names().into_iter().filter(|it| *it != build.image.tag) {
                if let Some(listed) = finder.find_in_archives(&name).map_err(unavailable)? {
                    return Ok(local(&listed));
                }
            }
            if !permissions.forbids_builds {
                let mut builds = builds.lock();
                let built = builds.entry(build.image.tag.clone());
                if let Some(built) = built.or_insert_with(|| build::run(&finder, build)).clone()? {
                    return Ok(local(&built));
                }
            }
        }

        let found = find(&finder, image, &permissions, mode, warn);
        found.map_err(unavailable)?.map_err(ImageUnavailable::Absent)
    }
}

/// Returns the pull policy in the environment variable `SQUALL_PULL`, if it is set.
///
/// # Errors
///
/// Fails if the value is invalid.
pub fn pull_policy_from_env() -> Result<Option<PullPolicy>, Diagnostic> {
    let Ok(name) = std::env::var("SQUALL_PULL") else { return Ok(None) };
    let policy = PullPolicy::ALL.into_iter().find(|policy| policy.as_str() == name);
    let invalid = Diagnostic::new(format!("invalid pull policy in SQUALL_PULL={name}"));
    policy.map(Some).ok_or(invalid.help("write `missing`, `never` or `always`"))
}

fn open(archives: &[PathBuf], frontend: Arc<dyn Frontend>) -> Result<ImageFinder, ImageError> {
    let printer = frontend.clone();
    let finder = ImageFinder::new(store()?, archives.to_vec())
        .with_progress(move |line| printer.print(line))
        .with_download_progress(move |progress| frontend.show_download(progress));
    Ok(match std::env::var(ENGINES) {
        Ok(engines) => {
            let engines = engines.split(',').filter(|engine| !engine.is_empty());
            finder.with_engines(engines.map(PathBuf::from).collect())
        }
        Err(_) => finder,
    })
}

fn local(image: &UnpackedImage) -> LocalImage {
    LocalImage::new(&image.root, &image.config)
}

/// Returns an existing or pulled image, or the reason why there is none.
fn find(
    finder: &ImageFinder,
    image: &WantedImage,
    permissions: &ProjectPermissions,
    mode: PullMode,
    on_failed_refresh: impl FnOnce(&ImageError),
) -> Result<Result<LocalImage, String>, ImageError> {
    let is_versioned = image.build.as_ref().is_some_and(|build| build.is_versioned);
    let names = image.existing_names().into_iter();
    let mut found = names.map(|name| finder.find(&name)).find_map(Result::transpose).transpose()?;

    let policy = if is_versioned { PullPolicy::Never } else { mode.policy(image, permissions) };
    let mut not_rebuilt = image.build.is_some();
    if policy == PullPolicy::Always || (policy == PullPolicy::Missing && found.is_none()) {
        match finder.pull(&image.reference, policy == PullPolicy::Always) {
            Ok(pulled) => found = Some(pulled),
            // A manifest's `always` must not prevent offline use.
            Err(error @ (ImageError::Pull { .. } | ImageError::EngineUnknown(_)))
                if found.is_some() && permissions.pull.is_none() =>
            {
                on_failed_refresh(&error);
                not_rebuilt = true;
            }
            Err(error) => return Err(error),
        }
    }

    if let Some(found) = found {
        return Ok(Ok(LocalImage { not_rebuilt, ..local(&found) }));
    }

    let reason = match &image.build {
        Some(_) if permissions.forbids_builds => "`--no-build` forbids building it",
        Some(_) => "building it requires Docker or Podman, with Compose",
        None if !is_pullable(&image.reference) => "its name has no registry to pull it from",
        None if permissions.forbids_builds && permissions.pull.is_none() => {
            "`--no-build` forbids pulling it without `--pull missing`"
        }
        None => "the pull policy is `never`",
    };
    Ok(Err(format!("{} is not on this machine, and {reason}", image.reference)))
}
