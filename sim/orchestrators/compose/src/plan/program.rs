//! Resolves the program and arguments of a service.

use squall_container::dockerfile::DockerfileImage;
use squall_container::images::permissions::ContainerPermissions;
use squall_container::images::{self, SHELL_PROGRAM};
use squall_container::resolve::{self, ContainerManifest, ResolveError, ResolvedContainer};
use squall_container::scripts;
use squall_host::Origin;
use squall_host::launch::ProgramLoader;

use super::mounts;
use super::service::{ServicePlanner, wanted_image};
use crate::project::ComposeService;

/// A service's resolved implementation, before per-container settings are applied.
pub(super) struct ResolvedService {
    pub(super) role: ResolvedContainer,
    /// Whether the image's entrypoint script renders nginx configuration templates.
    pub(super) fills_templates: bool,
    /// The command line, with scripts inlined.
    pub(super) command: String,
    pub(super) load: ProgramLoader,
}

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

impl ServicePlanner<'_> {
    /// Resolves a service's program. Returns `None` after reporting an error.
    pub(super) fn resolve_program(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
    ) -> Option<ResolvedService> {
        let (notes, path) = (self.notes, service.path());
        let Command { written, origin } = Command::new(service, image);
        let file = |path: &str| mounts::file(self.project, service, image, path);
        if let Some((why, help)) = scripts::refused(&image.base, &image.installed, &written, &file)
        {
            notes.report_error(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let script = scripts::inline_scripts(&written, |path| Some(file(path)?.text));
        let line = script.as_ref().unwrap_or(&written);
        if let Some((why, help)) = images::missing_tool(&image.base, &image.installed, line) {
            notes.report_error(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let is_entered = service.entrypoint.is_none() && image.entrypoint.is_none();
        let user = service.user.as_ref().or(image.user.as_ref()).map(|user| &*user.value);
        let copied = image.copies.iter().map(|copy| &*copy.target);
        let mounted = service.mounts.iter().map(|mount| &*mount.value.target);
        let rights = ContainerPermissions {
            user,
            is_root_forbidden: false,
            is_read_only: service.read_only.is_some(),
            dropped: service.cap_drop.iter().map(|name| &**name).collect(),
            added: service.cap_add.iter().map(|name| &**name).collect(),
            mounted: mounted.chain(copied).collect(),
            installed: &image.installed,
        };
        let refused = images::entry::startup_error(&image.base, is_entered, line, user);
        let refused = refused.map(|(why, help)| (why.to_owned(), help.to_owned()));
        let refused = refused.or_else(|| rights.startup_error(&image.base, is_entered, line));
        if let Some((why, help)) = refused {
            notes.report_error(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let mounted = service.mounts.iter().map(|it| it.value.target.as_str());
        let part = ContainerManifest {
            name: &service.name,
            deployed: &wanted_image(self.project, service),
            has_unseen_files: image.has_unseen_files,
            chosen: self.context.programs.get(&service.name),
            image: service.image.as_ref().map(|image| image.value.as_str()),
            base: &image.base,
            mounted: &mounted.collect::<Vec<_>>(),
            written: &written,
            script: script.as_deref(),
            text: &|path| Some(file(path)?.text),
            uses_image_entrypoint: is_entered,
            is_job: service.is_job_among(&self.project.services),
            is_interactive: service.is_interactive,
        };
        let role = match resolve::resolve_container(&part, self.context) {
            Ok(role) => role,
            Err(ResolveError::Image(message, help)) => {
                let place = service.image.as_ref().map(|image| &image.origin);
                let place = place.unwrap_or(&service.origin);
                notes.report_error(place, format!("{path}: {message}"), help);
                return None;
            }
            Err(ResolveError::Command(message, help)) => {
                notes.report_error(&origin, format!("{path}: {message}"), help);
                return None;
            }
        };
        for what in &role.notes {
            notes.note_ignored(&origin, format!("command: {what}"));
        }
        let program = &role.program;
        let Some(mut load) = (self.context.load)(program) else {
            let message = format!("{path}: unknown program `{program}`");
            notes.report_error(&service.origin, message, images::NO_PROGRAM);
            return None;
        };
        if images::shell::swallows_stop_signal(&image.base, &written) && program != SHELL_PROGRAM {
            let (signal_warning, help) = images::shell::SIGNAL_NOT_FORWARDED;
            let message = format!(
                "{path}: {signal_warning} after {grace_period:?}",
                grace_period = service.stop_grace
            );
            notes.warn(&origin, message, help);
            load = load.ignoring_shutdown();
        }
        if let Some(lacks) = &role.missing_image_hint {
            load = load.assuming(lacks);
        }
        Some(ResolvedService {
            fills_templates: images::entry::renders_templates(program, is_entered, line),
            command: line.join(" "),
            role,
            load,
        })
    }
}
