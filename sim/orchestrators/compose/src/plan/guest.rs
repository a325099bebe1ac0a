//! The mounts and user of a service that runs a guest, from an image or from the local machine.

use std::path::{Path, PathBuf};

use squall_container::dockerfile::{DockerfileImage, absolute};
use squall_container::{ContainerImplementation, commands};

use super::ServicePlan;
use super::mounts::{is_shared_writable, is_system_path, local_path};
use super::service::ServicePlanner;
use crate::project::{ComposeMount, ComposeService, MountSource, RuntimeSettings};

impl ServicePlanner<'_> {
    /// Adds the settings that only guests use to a service's plan.
    pub(super) fn add_guest_settings(&self, service: &ComposeService, plan: &mut ServicePlan) {
        let spec = &mut plan.launch;
        spec.user = service.user.as_ref().map(|user| user.value.clone()).or(spec.user.take());
        spec.has_read_only_root = service.read_only.is_some();
        spec.container = service.runtime.container.clone();
        self.note_ignored_runtime_keys(&service.runtime, &plan.implementation);
        spec.docker_sockets = service.docker_sockets.iter().map(|it| it.value.clone()).collect();
        spec.directories.retain(|path| service.mounts.iter().all(|it| it.value.target != *path));

        let binds = service.mounts.iter().filter(|it| self.bind_source(&it.value).is_some());
        let bind_targets: Vec<String> = binds.map(|it| it.value.target.clone()).collect();
        for mount in &service.mounts {
            let ComposeMount { source, target, is_read_only, .. } = &mount.value;
            let target = target.trim_end_matches('/').to_owned();
            if let MountSource::Memory(options) = source {
                spec.container.tmpfs_mounts.insert(target.clone(), *options);
                if options.size_bytes.is_some() && !plan.implementation.is_real() {
                    self.notes.note_ignored(&mount.origin, "tmpfs: size");
                }
            }

            if let MountSource::Path(path) = source {
                let local = self.bind_source(&mount.value);
                if plan.implementation.is_real() {
                    if is_system_path(path) {
                        continue;
                    }
                    // A bind mount outlives the container.
                    plan.kept_directories.push(target.clone());
                    // Use a shared volume, initialized from the project directory. Its name does
                    // not depend on the project's location.
                    if local.as_ref().is_none_or(|local| local.is_dir())
                        && is_shared_writable(self.project, source)
                    {
                        plan.volumes.push((target.clone(), path.clone()));
                        let changed =
                            self.project.versions.changed_binds.get(path).into_iter().flatten();
                        spec.versioned_paths.extend(changed.map(|it| (target.clone(), it.clone())));
                    }
                }
                spec.binds.extend(local.map(|local| (target.clone(), local)));
            }

            let is_parent = |path: &String| Path::new(&target).starts_with(path);
            if matches!(source, MountSource::Volume(_))
                && plan.implementation.is_real()
                && plan.implementation.local_image().is_none()
                && plan.volumes.iter().all(|(shared, _)| *shared != mount.value.target)
                && bind_targets.iter().any(is_parent)
            {
                let what = format!(
                    "volumes: {target} starts with the files of the enclosing bind mount, not with those of the image"
                );
                self.notes.note_ignored(&mount.origin, what);
            }

            if *is_read_only {
                spec.read_only_mounts.push(target.clone());
            }
            spec.directories.push(target);
        }
    }

    fn note_ignored_runtime_keys(
        &self,
        runtime: &RuntimeSettings,
        implementation: &ContainerImplementation,
    ) {
        if !implementation.is_real() {
            runtime.keys.iter().for_each(|key| self.notes.note_ignored(&key.origin, key.value));
        } else if let Some(origin) = &runtime.tty {
            self.notes.note_ignored(origin, "tty: the standard streams are not a terminal");
        }
        if let (Some(origin), None) = (&runtime.cap_drop, implementation.local_image()) {
            self.notes.note_ignored(origin, "cap_drop");
        }
    }

    /// Returns the local file or directory of a bind mount, or `None` if the mount has none.
    pub(super) fn bind_source(&self, mount: &ComposeMount) -> Option<PathBuf> {
        local_path(self.project, mount).filter(|path| path.is_dir() || path.is_file())
    }

    /// Returns true if the service's guest can run a health check or hook without its image.
    pub(super) fn can_run_locally(&self, service: &ComposeService, command: &[String]) -> bool {
        let is_mounted = |name: &str| {
            let path = absolute(service.working_dir.as_deref().unwrap_or("/"), name);
            service.mounts.iter().any(|mount| {
                let target = Path::new(&mount.value.target);
                self.bind_source(&mount.value).is_some_and(|source| {
                    let rest = Path::new(&path).strip_prefix(target);
                    rest.is_ok_and(|rest| source.join(rest).is_file())
                        || source.is_file()
                            && (target == Path::new(&path) || target.ends_with(name))
                })
            })
        };
        commands::are_programs_available(command, is_mounted, self.context)
    }
}

/// Starts an installed program in the container's working directory, if that is a
/// subdirectory of `WORKDIR` or if `WORKDIR` has mounts. The build context then substitutes for the
/// image's files in `WORKDIR`. Any other such guest starts in the build context itself.
pub(super) fn mount_build_context(image: &DockerfileImage, plan: &mut ServicePlan) {
    let Some(context) = image.context.as_ref().filter(|_| image.workdir != "/") else {
        return;
    };
    let workdir = plan.working_dir.clone().unwrap_or_else(|| image.workdir.clone());
    let spec = &mut plan.launch;
    let root = Path::new(&image.workdir);
    let has_mounts = spec.directories.iter().any(|path| Path::new(path).starts_with(root));
    let is_needed = has_mounts || Path::new(&workdir) != root;
    if !is_needed || !Path::new(&workdir).starts_with(root) || spec.settings.is_some() {
        return;
    }
    let context = context.resolve(".");
    if spec.binds.keys().all(|target| !root.starts_with(target)) {
        spec.binds.extend(std::path::absolute(&context).map(|path| (image.workdir.clone(), path)));
    }
    // The subdirectory may exist only in the image.
    if spec.build_context.as_ref().is_none_or(|path| !Path::new(path).is_dir()) {
        spec.build_context = Some(context);
    }
    spec.working_dir = Some(workdir);
}
