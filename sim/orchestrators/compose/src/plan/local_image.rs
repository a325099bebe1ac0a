//! Plans a service whose real image is available locally, with the same settings as in Docker.

use std::sync::Arc;

use squall_container::dockerfile::DockerfileImage;
use squall_container::images::LocalImage;
use squall_container::resolve::ResolvedContainer;
use squall_container::{HEALTHCHECK_DEFAULT, Healthcheck, WithOrigin};
use squall_host::launch::ImageFiles;
use squall_host::{Files, ProcessSpec, ProgramInfo};

use super::ServicePlan;
use super::mounts::ContainerMounts;
use super::program::Command;
use super::service::{ServicePlanner, initial_topology, wanted_image};
use crate::project::{ComposeService, HealthcheckSetting};

impl ServicePlanner<'_> {
    /// Plans a service that runs its real image. Returns `None` after reporting an error.
    pub(super) fn plan_from_local_image(
        &self,
        service: &ComposeService,
        local: &LocalImage,
        resolved: &ResolvedContainer,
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
        let unbound = service.mounts.iter().filter(|it| self.bind_source(&it.value).is_none());
        unbound.for_each(|mount| mounts.mount(mount));
        let mut env = image.env.clone();
        env.extend(service.environment.clone());
        let mut plan = ServicePlan {
            launch: ProcessSpec {
                args: Command::new(service, &image).written,
                env,
                files: Files::mounted(mounts.files).covering(mounts.covered),
                directories: image.volumes.clone(),
                working_dir: service.working_dir.clone().or(Some(image.workdir.clone())),
                stop_signal: service.stop_signal.clone().or(image.stop_signal.clone()),
                memory_limit_bytes: service.memory_limit_bytes,
                cpu_limit_millis: service.cpu_limit.map(|cores| (cores * 1e3).round() as u64),
                user: image.user.as_ref().map(|user| user.value.clone()),
                image: Some(Arc::new(ImageFiles { root: local.root.clone() })),
                topology: initial_topology(service, &reference, &resolved.command),
                ..ProcessSpec::default()
            },
            implementation: resolved.implementation.clone(),
            is_selected: resolved.is_selected,
            is_skipped_job: false,
            emulator: resolved.emulator,
            endpoints: ProgramInfo::default(),
            load: resolved.load.clone(),
            command: resolved.command.clone(),
            healthcheck: effective_healthcheck(service, &image),
            hook_commands: self.hook_commands("post_start", &service.post_start, |_| true),
            stop_commands: self.hook_commands("pre_stop", &service.pre_stop, |_| true),
            image_labels: image.labels,
            volumes: mounts.volumes,
            kept_directories: mounts.kept_directories,
            lacks_image_commands: false,
            base: reference,
            image: resolved.image,
            place: self.networking(service, image.exposed.into_iter()),
        };
        self.add_guest_settings(service, &mut plan);
        Some(plan)
    }
}

/// Returns the service's healthcheck, or else the image's. Unset options default to the image's
/// values.
pub(super) fn effective_healthcheck(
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
