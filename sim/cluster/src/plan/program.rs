//! Which program plays a service, and with which arguments.

use squall_host::Origin;
use squall_host::launch::ProgramLoader;

use super::mounts;
use super::service::{ServicePlanner, wanted};
use crate::cast::{self, ContainerManifest, ContainerPlayer, PlayerRefusal};
use crate::compose::ComposeService;
use crate::dockerfile::DockerfileImage;
use crate::images::rights::ContainerRights;
use crate::images::{self, COMMANDS};
use crate::scripts;

/// Who plays a service, ready to be told what its containers are like.
pub(super) struct Played {
    pub(super) role: ContainerPlayer,
    /// The image's entry script fills templates of nginx's configuration.
    pub(super) fills_templates: bool,
    /// Its command line, with the text of the scripts in it.
    pub(super) command: String,
    pub(super) load: ProgramLoader,
}

/// The command line of a container, as far as it is written down, and where.
pub(super) struct Command {
    pub(super) written: Vec<String>,
    origin: Origin,
}

impl Command {
    /// An entry point drops the image's command (docs.docker.com, "Compose file", entrypoint); an empty one does not
    /// (moby, `daemon/commit.go`, `merge`).
    pub(super) fn of(service: &ComposeService, image: &DockerfileImage) -> Self {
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
    /// The program of a service; `None` after a complaint.
    pub(super) fn played(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
    ) -> Option<Played> {
        let (notes, path) = (self.notes, service.path());
        let Command { written, origin } = Command::of(service, image);
        let file = |path: &str| mounts::file(self.project, service, image, path);
        if let Some((why, help)) = scripts::refused(&image.base, &image.installed, &written, &file)
        {
            notes.complain(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let script = scripts::unfolded(&written, |path| Some(file(path)?.text));
        let line = script.as_ref().unwrap_or(&written);
        if let Some((why, help)) = images::missing_tool(&image.base, &image.installed, line) {
            notes.complain(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let is_entered = service.entrypoint.is_none() && image.entrypoint.is_none();
        let user = service.user.as_ref().or(image.user.as_ref()).map(|user| &*user.value);
        let copied = image.copies.iter().map(|copy| &*copy.target);
        let mounted = service.mounts.iter().map(|mount| &*mount.value.target);
        let rights = ContainerRights {
            user,
            is_root_forbidden: false,
            is_read_only: service.read_only.is_some(),
            dropped: service.cap_drop.iter().map(|name| &**name).collect(),
            added: service.cap_add.iter().map(|name| &**name).collect(),
            mounted: mounted.chain(copied).collect(),
            installed: &image.installed,
        };
        let refused = images::entry::refuses(&image.base, is_entered, line, user);
        let refused = refused.map(|(why, help)| (why.to_owned(), help.to_owned()));
        let refused = refused.or_else(|| rights.refuse(&image.base, is_entered, line));
        if let Some((why, help)) = refused {
            notes.complain(&origin, format!("{path}: {why}"), help);
            return None;
        }
        let mounted = service.mounts.iter().map(|it| it.value.target.as_str());
        let part = ContainerManifest {
            name: &service.name,
            deployed: &wanted(self.project, service),
            has_unseen_files: image.has_unseen_files,
            chosen: self.around.programs.get(&service.name),
            image: service.image.as_ref().map(|image| image.value.as_str()),
            base: &image.base,
            mounted: &mounted.collect::<Vec<_>>(),
            written: &written,
            script: script.as_deref(),
            text: &|path| Some(file(path)?.text),
            is_entered,
            is_job: service.is_job_among(&self.project.services),
            is_attended: service.is_attended,
        };
        let role = match cast::cast(&part, self.around) {
            Ok(role) => role,
            Err(PlayerRefusal::Image(message, help)) => {
                let place = service.image.as_ref().map(|image| &image.origin);
                let place = place.unwrap_or(&service.origin);
                notes.complain(place, format!("{path}: {message}"), help);
                return None;
            }
            Err(PlayerRefusal::Command(message, help)) => {
                notes.complain(&origin, format!("{path}: {message}"), help);
                return None;
            }
        };
        for what in &role.remarks {
            notes.remark(&origin, format!("command: {what}"));
        }
        let program = &role.program;
        let Some(mut load) = (self.around.load)(program) else {
            let message = format!("{path}: there is no program `{program}`");
            notes.complain(&service.origin, message, images::NO_PROGRAM);
            return None;
        };
        if images::shell::is_deaf(&image.base, &written) && program != COMMANDS {
            let (message, help) = images::shell::DEAF;
            let message = format!("{path}: {message} after {:?}", service.stop_grace);
            notes.warn(&origin, message, help);
            load = load.deaf();
        }
        if let Some(lacks) = &role.lacks {
            load = load.assuming(lacks);
        }
        Some(Played {
            fills_templates: images::entry::fills(program, is_entered, line),
            command: line.join(" "),
            role,
            load,
        })
    }
}
