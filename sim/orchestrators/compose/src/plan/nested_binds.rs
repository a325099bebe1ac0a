//! Reports bind mounts of a directory and of its subdirectory in different services, which are separate copies.

use std::path::{Component, Path, PathBuf};

use itertools::iproduct;
use squall_container::notes::PlanningNotes;

use super::ServicePlan;
use super::mounts::local_path;
use crate::project::{ComposeMount, ComposeProject};

/// Adds a note for each bind-mounted directory whose parent another real program can write to.
pub(super) fn note_unshared(
    project: &ComposeProject,
    services: &[ServicePlan],
    notes: &PlanningNotes,
) {
    let real = services.iter().filter(|service| service.implementation.is_real());
    let pairs = iproduct!(real.clone(), real).filter(|(service, other)| service.name != other.name);

    for (service, other) in pairs {
        for (mount, source) in bound_directories(project, service) {
            let Some(path) = writable_path(project, other, &source) else { continue };
            let what = format!(
                "volumes: {} is not shared with {} in {} (to share it, mount the same source there)",
                mount.target,
                path.display(),
                other.name
            );
            notes.note_ignored(&service.origin, what);
        }
    }
}

/// Returns the path at which a service can write to `source` through a mount of a parent directory.
fn writable_path(
    project: &ComposeProject,
    service: &ServicePlan,
    source: &Path,
) -> Option<PathBuf> {
    let mut writable = bound_directories(project, service).filter(|(mount, _)| !mount.is_read_only);
    writable.find_map(|(mount, parent)| {
        let relative = source.strip_prefix(parent).ok()?;
        let is_below = matches!(relative.components().next(), Some(Component::Normal(_)));
        let path = Path::new(&mount.target).join(relative);

        let targets = service.mounts.iter().map(|it| Path::new(&it.value.target));
        let innermost = targets.filter(|target| path.starts_with(target)).max()?;
        (is_below && innermost == Path::new(&mount.target)).then_some(path)
    })
}

/// Returns the bind mounts of directories, each with its local path. Docker creates a missing source as a directory.
fn bound_directories<'a>(
    project: &ComposeProject,
    service: &'a ServicePlan,
) -> impl Iterator<Item = (&'a ComposeMount, PathBuf)> {
    let mounts = service.mounts.iter().map(|mount| &mount.value);
    mounts.filter_map(|mount| Some((mount, local_path(project, mount).filter(|it| !it.is_file())?)))
}
