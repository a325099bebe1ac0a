//! Plans a service whose real image is available locally, with the same settings as in Docker.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use squall_container::dockerfile::DockerfileImage;
use squall_container::images::LocalImage;
use squall_container::{BaseDirectory, HEALTHCHECK_DEFAULT, Healthcheck, WithOrigin};
use squall_host::launch::ImageFiles;
use squall_host::{Files, ProcessSpec};

use super::ServicePlan;
use super::mounts::{ContainerMounts, is_shared_writable, is_system_path};
use super::program::{Command, ResolvedService};
use super::service::{ServicePlanner, initial_topology, wanted_image};
use crate::project::{ComposeMount, ComposeService, HealthcheckSetting, MountSource};

impl ServicePlanner<'_> {
    /// Plans a service that runs its real image. Returns `None` after reporting an error.
    pub(super) fn plan_from_local_image(
        &self,
        service: &ComposeService,
        local: &LocalImage,
        resolved: &ResolvedService,
    ) -> Option<ServicePlan> {
        let reference = wanted_image(self.project, service).reference;
        let named = service.image.as_ref().map(|image| &image.origin);
        let named = named.or(service.build.as_ref().map(|build| &build.origin));
        let named = named.unwrap_or(&service.origin);
        let image = match local.read(named) {
            Ok(image) => image,
            Err(why) => {
                self.notes.report_error(named, format!("{}: {why}", service.path()), "");
                return None;
            }
        };
        let mut mounts = ContainerMounts::new(self.project, self.notes, None);
        mounts.kept_directories.clone_from(&image.volumes);
        let mut binds = BTreeMap::new();
        let mut protected = Vec::new();
        for mount in &service.mounts {
            let ComposeMount { source, target, is_read_only, .. } = &mount.value;
            let bound = self.bind(mount);
            if *is_read_only && (bound.is_some() || matches!(source, MountSource::Volume(_))) {
                protected.push(target.trim_end_matches('/').to_owned());
            }
            let Some((target, found)) = bound else {
                mounts.mount(mount);
                continue;
            };
            // Use a shared volume, initialized from the project directory. Its name does not depend
            // on the project's location.
            if let MountSource::Path(path) = source
                && found.is_dir()
                && is_shared_writable(self.project, source)
            {
                mounts.volumes.push((target.clone(), path.clone()));
            }
            binds.insert(target, found);
        }
        let mut env = image.env.clone();
        env.extend(service.environment.clone());
        let user = service.user.as_ref().or(image.user.as_ref());
        let volumes = mounts.volumes.iter().map(|(directory, _)| directory);
        let directories = mounts.kept_directories.iter().chain(volumes).cloned().collect();
        // Bind mounts also outlive the container.
        let kept_directories =
            mounts.kept_directories.iter().chain(binds.keys()).cloned().collect();
        Some(ServicePlan {
            launch: ProcessSpec {
                args: Command::new(service, &image).written,
                env,
                files: Files::mounted(mounts.files),
                directories,
                working_dir: service.working_dir.clone().or(Some(image.workdir.clone())),
                stop_signal: service.stop_signal.clone().or(image.stop_signal.clone()),
                memory_limit_bytes: service.memory_limit_bytes,
                tmpfs_mounts: mounts.memory_directories,
                read_only_mounts: protected,
                image: Some(Arc::new(ImageFiles {
                    root: local.root.clone(),
                    user: user.map(|user| user.value.clone()),
                    binds,
                    is_read_only: service.read_only.is_some(),
                })),
                topology: initial_topology(service, &reference, &resolved.command),
                ..ProcessSpec::default()
            },
            program: resolved.role.program.clone(),
            load: resolved.load.clone(),
            command: resolved.command.clone(),
            healthcheck: healthcheck(service, &image),
            hook_commands: self.hook_commands(service, true),
            volumes: mounts.volumes,
            kept_directories,
            memory_directories: Vec::new(),
            is_substitute: false,
            base: reference,
            image: resolved.role.image,
            place: self.networking(service, image.exposed.into_iter()),
        })
    }

    /// Returns the mount point and local path of a bind mount. Returns `None` if the source is
    /// missing, in which case an empty directory is mounted.
    fn bind(&self, mount: &WithOrigin<ComposeMount>) -> Option<(String, PathBuf)> {
        let MountSource::Path(path) = &mount.value.source else {
            return None;
        };
        if is_system_path(path) || path.starts_with('~') {
            return None;
        }
        let path = BaseDirectory::from_file(&self.project.file).resolve(path);
        let found = std::path::absolute(path).ok().filter(|path| path.exists())?;
        Some((mount.value.target.trim_end_matches('/').to_owned(), found))
    }
}

/// Returns the service's healthcheck, or else the image's. Unset options default to the image's
/// values.
fn healthcheck(
    service: &ComposeService,
    image: &DockerfileImage,
) -> Option<WithOrigin<Healthcheck>> {
    let of_image = image.healthcheck.clone().flatten();
    let check = match &service.healthcheck {
        HealthcheckSetting::Disabled => None,
        HealthcheckSetting::Image => of_image,
        HealthcheckSetting::Given(own) => {
            let below = of_image.map_or(HEALTHCHECK_DEFAULT, |check| check.value);
            Some(own.with(own.value.clone().with_defaults_from(&below)))
        }
    };
    check.filter(|check| !check.value.test.is_empty())
}
