//! Describes a service for [`squall_container::resolve`], and reports the result.

use squall_container::dockerfile::DockerfileImage;
use squall_container::notes::PlanningNotes;
use squall_container::resolve::{ContainerSpec, Resolution, ResolveError, ResolvedContainer};
use squall_host::Origin;

use super::build::wanted_image;
use super::mounts::{self, ContainerMounts};
use super::service::ServicePlanner;
use crate::project::ComposeService;

/// The explicitly configured part of a container's command line, and its source location.
pub(super) struct Command {
    pub(super) written: Vec<String>,
    origin: Origin,
}

impl Command {
    /// Combines entrypoint and command. Overriding the entrypoint discards the image's command
    /// (docs.docker.com, "Compose file", entrypoint), unless the override is empty (moby,
    /// `daemon/commit.go`, `merge`).
    pub(super) fn new(service: &ComposeService, image: &DockerfileImage) -> Self {
        let entrypoint = match &service.entrypoint {
            Some(entrypoint) => Some(&entrypoint.value),
            None => image.entrypoint.as_ref(),
        };
        let command = match (&service.command, &service.entrypoint) {
            (Some(command), _) => Some(&command.value),
            (None, Some(entrypoint)) if !entrypoint.value.is_empty() => None,
            (None, _) => image.cmd.as_ref(),
        };
        let parts = entrypoint.into_iter().chain(command);
        let given = service.command.as_ref().or(service.entrypoint.as_ref());
        let origin = given.map(|part| &part.origin).or(image.origin.as_ref());
        Self {
            written: parts.flatten().cloned().collect(),
            origin: origin.unwrap_or(&service.origin).clone(),
        }
    }
}

impl<'a> ServicePlanner<'a> {
    /// Describes a service whose Dockerfile or `image:` yields `image`.
    pub(super) fn spec(
        &self,
        service: &'a ComposeService,
        image: &'a DockerfileImage,
    ) -> ContainerSpec<'a> {
        let project = self.project;
        let Command { written, origin } = Command::new(service, image);
        let aliases = service.networks.iter().flat_map(|network| &network.value.aliases);
        let container_name = service.container_name.as_ref().map(|name| &name.value);
        let host_names = [&service.name].into_iter().chain(aliases).chain(container_name);
        let declared = service.implementation_name.as_deref();

        let files = move || {
            // Errors are reported when the service is planned.
            let notes = PlanningNotes::default();
            let mut mounts = ContainerMounts::new(project, &notes, None);
            mounts.copy(image, false);
            service.mounts.iter().for_each(|mount| mounts.mount(mount));
            mounts.files
        };

        let hooks = service.post_start.iter().chain(&service.pre_stop);
        ContainerSpec {
            name: service.name.clone(),
            host_names: host_names.chain(&service.hostname).cloned().collect(),
            origin: service.origin.clone(),
            chosen: (project.versions.set_images.get(&service.name))
                .and_then(|image| self.context.programs.get(image))
                .or(self.context.programs.get(&service.name))
                .cloned(),
            declared: declared.filter(|_| !self.context.is_real_platform).map(Into::into),
            image: service.image.as_ref().map(|image| image.value.clone()),
            wanted: wanted_image(project, service),
            base: image.base.clone(),
            command: written,
            command_origin: origin,
            uses_image_entrypoint: service.entrypoint.is_none() && image.entrypoint.is_none(),
            env: service.environment_with(image),
            has_read_only_root: service.read_only.is_some(),
            mount_points: service.mounts.iter().map(|mount| mount.value.target.clone()).collect(),
            file: Box::new(move |path| mounts::file(project, service, image, path)),
            files: Box::new(files),
            hooks: hooks.map(|it| it.with(it.value.command.clone())).collect(),
            is_job: service.is_job_among(&project.services),
            is_interactive: service.runtime.container.has_open_stdin,
        }
    }

    /// Reports the error or the notes from resolving a service.
    pub(super) fn report<'r>(
        &self,
        service: &ComposeService,
        spec: &ContainerSpec<'_>,
        resolution: &'r Resolution,
    ) -> Option<&'r ResolvedContainer> {
        let (origin, message, help) = match resolution {
            Ok(resolved) => {
                resolved.report(self.notes);
                for note in &resolved.notes {
                    self.notes.note_ignored(&spec.command_origin, format!("command: {note}"));
                }
                return Some(resolved);
            }
            Err(ResolveError::Unavailable(image)) => {
                self.notes.unavailable.borrow_mut().push(image.clone());
                return None;
            }
            Err(ResolveError::Container(message, help)) => (&service.origin, message, help),
            Err(ResolveError::Command(message, help)) => (&spec.command_origin, message, help),
            Err(ResolveError::Image(message, help)) => {
                let image = service.image.as_ref();
                (image.map_or(&service.origin, |image| &image.origin), message, help)
            }
        };
        self.notes.report_error(origin, format!("{}: {message}", service.path()), help);
        None
    }
}
