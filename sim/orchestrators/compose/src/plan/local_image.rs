//! Plans a service whose real image is available locally, with the same settings as in Docker.

use std::sync::Arc;

use squall_container::dockerfile::DockerfileImage;
use squall_container::images::LocalImage;
use squall_container::resolve::ResolvedContainer;
use squall_container::{HEALTHCHECK_DEFAULT, Healthcheck, WithOrigin};
use squall_host::launch::ImageFiles;

use super::ServicePlan;
use super::mounts::ContainerMounts;
use super::program::Command;
use super::service::ServicePlanner;
use crate::project::{ComposeService, HealthcheckSetting};

impl ServicePlanner<'_> {
    /// Plans a service that runs its real image. Returns `None` after reporting an error.
    pub(super) fn plan_from_local_image(
        &self,
        service: &ComposeService,
        local: &LocalImage,
        resolved: &ResolvedContainer,
    ) -> Option<ServicePlan> {
        let reference = service.image_reference(&self.project.name);
        let origin = service.image.as_ref().map(|image| &image.origin);
        let origin = origin.or(service.build.as_ref().map(|build| &build.origin));
        let origin = origin.unwrap_or(&service.origin);
        let image = match local.read(origin) {
            Ok(image) => image,
            Err(reason) => {
                self.notes.report_error(origin, format!("{}: {reason}", service.path()), "");
                return None;
            }
        };
        let mut mounts = ContainerMounts::new(self.project, self.notes, None);
        mounts.kept_directories.clone_from(&image.volumes);
        let unbound = service.mounts.iter().filter(|it| self.bind_source(&it.value).is_none());
        unbound.for_each(|mount| mounts.mount(mount));
        let mut plan = self.common_plan(service, &image, &reference, resolved, mounts);
        plan.healthcheck = effective_healthcheck(service, &image);
        let spec = &mut plan.launch;
        spec.args = Command::new(service, &image).written;
        spec.env = service.environment_with(&image);
        spec.directories = image.volumes;
        spec.working_dir = service.working_dir.clone().or(Some(image.workdir));
        spec.user = image.user.map(|user| user.value);
        spec.image = Some(Arc::new(ImageFiles { root: local.root.clone() }));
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
    let from_image = image.healthcheck.clone().flatten();
    let check = match &service.healthcheck {
        HealthcheckSetting::Disabled => None,
        HealthcheckSetting::Image => from_image,
        HealthcheckSetting::Given(given) => {
            let defaults = from_image.map_or(HEALTHCHECK_DEFAULT, |check| check.value);
            Some(given.with(given.value.clone().with_defaults_from(&defaults)))
        }
    };
    check.filter(|check| !check.value.test.is_empty())
}
