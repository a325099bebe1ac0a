//! Plans one service: its program and process specification.

use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use squall_container::dockerfile::{self, DockerfileImage};
use squall_container::images::{self, bitnami};
use squall_container::notes::PlanningNotes;
use squall_container::resolve::ResolvedContainer;
use squall_container::values::normalize_shell;
use squall_container::{
    BaseDirectory, ContainerImplementation, Healthcheck, PlanningContext, WithOrigin, scripts,
};
use squall_host::launch::ServiceTopology;
use squall_host::{Diagnostic, Files, ProcessSpec, ProgramInfo};

use super::ServicePlan;
use super::local_image::effective_healthcheck;
use super::mounts::{self, ContainerMounts};
use crate::project::{ComposeMount, ComposeProject, ComposeService, is_remote_context};

/// Plans the services of a project.
pub(super) struct ServicePlanner<'a> {
    pub(super) project: &'a ComposeProject,
    pub(super) context: &'a PlanningContext<'a>,
    pub(super) notes: &'a PlanningNotes,
}

impl ServicePlanner<'_> {
    /// Plans a service. Returns `None` after reporting an error.
    pub(super) fn plan(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        resolved: &ResolvedContainer,
    ) -> Option<ServicePlan> {
        if let Some(local) = resolved.implementation.local_image() {
            return self.plan_from_local_image(service, local, resolved);
        }

        let is_guest = resolved.implementation.is_real();
        if !is_guest {
            self.note_ignored_process_settings(service);
        }

        let mut args = resolved.args.clone();
        let mut env = service.environment_with(image);
        self.warn_quoted_values(service);
        bitnami::translate(&image.base, &mut env, &mut args);
        for name in bitnami::ignored_variables(&image.base, service.environment.keys()) {
            let what = format!("environment: {name}");
            self.notes.note_ignored(&service.origin, what);
        }

        let implementation = &resolved.implementation;
        let mounted = service.mounts.iter().map(|it| it.value.target.as_str());
        let copied = image.copies.iter().map(|copy| copy.target.as_str());
        let from = images::file_provider(resolved.image, implementation, mounted.chain(copied));
        let from = from.filter(|_| !self.context.is_real_platform).zip(Some(implementation));
        let mut mounts = ContainerMounts::new(self.project, self.notes, from);
        mounts.copy(image, !resolved.lacks_image_commands);
        mounts.has_binds = is_guest;
        mounts.kept_directories.extend(image.volumes.iter().cloned());
        service.mounts.iter().for_each(|mount| mounts.mount(mount));
        if resolved.renders_templates {
            self.render_templates(service, &mut mounts, &env);
        }

        let healthcheck = self.healthcheck(service, image, resolved);
        self.note_ignored_limit_and_build(service, image, resolved);
        let mut plan = self.common_plan(service, image, &image.base, resolved, mounts);
        plan.healthcheck = healthcheck;
        let origin = service.image.as_ref().map_or(&service.origin, |image| &image.origin);
        let port = resolved.image.and_then(|image| image.port);
        plan.definition.exposed.extend(port.map(|port| WithOrigin::new(port, origin)));

        let spec = &mut plan.launch;
        (spec.args, spec.env, spec.settings) = (args, env, resolved.settings.clone());
        (spec.build_context, spec.working_dir) = start_directories(service, image);
        let volumes = resolved.image.iter().flat_map(|image| image.volumes);
        spec.directories = volumes.map(|directory| (*directory).to_owned()).collect();
        self.add_guest_settings(service, &mut plan);
        if is_guest {
            super::guest::mount_build_context(image, &mut plan);
        }
        Some(plan)
    }

    /// Notes the process settings that apply only to real programs.
    fn note_ignored_process_settings(&self, service: &ComposeService) {
        if let Some(user) = &service.user {
            self.notes.note_ignored(&user.origin, "user");
        }
        if let Some(origin) = &service.read_only {
            self.notes.note_ignored(origin, "read_only");
        }
        // Emulators treat these signals as the same shutdown request.
        let known_signals = ["SIGINT", "SIGKILL", "SIGQUIT", "SIGTERM"];
        if let Some(signal) = service.stop_signal.as_deref()
            && !known_signals.contains(&signal)
        {
            let what = format!("stop_signal: {signal} is simulated as SIGTERM");
            self.notes.note_ignored(&service.origin, what);
        }
    }

    /// Renders the image's configuration templates, or warns if their target is read-only.
    fn render_templates(
        &self,
        service: &ComposeService,
        mounts: &mut ContainerMounts<'_>,
        env: &BTreeMap<String, String>,
    ) {
        let is_read_only = |mount: &&WithOrigin<ComposeMount>| {
            mount.value.is_read_only && images::is_template_target(&mount.value.target)
        };
        match service.mounts.iter().find(is_read_only) {
            Some(mount) if images::has_templates(&mounts.files) => {
                let directory = &mount.value.target;
                let message = format!(
                    "{directory} is read-only, so the image's entrypoint cannot write the \
                     rendered configuration templates there"
                );
                self.notes.warn(&mount.origin, message, "mount it without `:ro`");
            }
            _ => images::render_templates(&mut mounts.files, env),
        }
    }

    /// Notes the memory limit and the Dockerfile instructions, if they have no effect.
    fn note_ignored_limit_and_build(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        resolved: &ResolvedContainer,
    ) {
        let is_guest = resolved.implementation.is_real();
        if service.memory_limit_bytes.is_some() && !is_guest {
            let what = "mem_limit: enforced only for real programs";
            self.notes.note_ignored(&service.origin, what);
        }
        // `RUN` instructions are not executed, so this user does not exist and owns no files.
        if let Some(user) = image.user.as_ref().filter(|_| is_guest && service.user.is_none()) {
            let what = format!("USER {}", user.value);
            self.notes.note_ignored(&user.origin, what);
        }
        if let Some(build) = &service.build
            && (is_guest || image.has_unseen_files && !resolved.lacks_image_commands)
        {
            let what = "build: RUN and COPY --from take effect only once the image is built";
            self.notes.note_ignored(&build.origin, what);
        }
    }

    /// Warns about environment values that include quotes, as in `- "NAME='value'"`.
    fn warn_quoted_values(&self, service: &ComposeService) {
        let is_quoted = |(_, value): &(&String, &String)| {
            let inner = |mark| value.strip_prefix(mark)?.strip_suffix(mark);
            inner('"').or(inner('\'')).is_some()
        };
        if let Some((name, _)) = service.environment.iter().find(is_quoted) {
            let message = format!(
                "{service}.environment: the quotes around the value of {name} become part of the value",
                service = service.path()
            );
            let help = "in a list, write `- NAME=value` without quotes, or quote the whole entry";
            self.notes.warn(&service.origin, message, help);
        }
    }

    /// Returns the part of a plan that is the same for an image and its substitutes. The caller sets
    /// the healthcheck, and the arguments, environment and directories of the process.
    pub(super) fn common_plan(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        base: &str,
        resolved: &ResolvedContainer,
        mounts: ContainerMounts<'_>,
    ) -> ServicePlan {
        let mut definition = service.clone();
        definition.exposed.extend(image.exposed.iter().cloned());
        if service.host_network {
            definition.ports.clear();
            let message = format!(
                "{service}: host networking is approximated: the container has its own \
                 address and uses the host's ports, but cannot reach other programs on the \
                 host through `localhost`",
                service = service.path()
            );
            self.notes.warn(&service.origin, message, "");
        }

        let owner = self.project.services.iter().find(|other| other.name == service.namespace());
        let owner = owner.unwrap_or(service);
        let aliases = owner.networks.iter().flat_map(|one| &one.value.aliases);
        let names = std::iter::once(&owner.name).chain(aliases).unique();
        let first = service.networks.first();
        let runs_in_guest = |command: &[String]| {
            resolved.implementation.local_image().is_some()
                || (resolved.implementation.is_real() && self.can_run_locally(service, command))
        };

        // The services that this one can reach are added later.
        let topology = ServiceTopology {
            name: service.name.clone(),
            base: base.to_owned(),
            commands: vec![resolved.command.clone()],
            ..ServiceTopology::default()
        };

        ServicePlan {
            definition,
            revision: 0,
            wanted_image: super::build::wanted_image(self.project, service),
            networks: service.networks.iter().map(|one| one.value.network.clone()).collect(),
            names: names.cloned().collect(),
            address: first.and_then(|one| Some(one.with(one.value.address?))),
            launch: ProcessSpec {
                files: Files::mounted(mounts.files).covering(mounts.covered),
                stop_signal: service.stop_signal.clone().or(image.stop_signal.clone()),
                memory_limit_bytes: service.memory_limit_bytes,
                cpu_limit_millis: service.cpu_limit.map(|cores| (cores * 1e3).round() as u64),
                topology: Arc::new(topology),
                ..ProcessSpec::default()
            },
            implementation: resolved.implementation.clone(),
            is_skipped_job: resolved.is_skipped_job,
            emulator: resolved.emulator,
            endpoints: ProgramInfo::default(),
            load: resolved.load.clone(),
            command: resolved.command.clone(),
            healthcheck: None,
            hook_commands: self.hook_commands("post_start", &service.post_start, runs_in_guest),
            stop_commands: self.hook_commands("pre_stop", &service.pre_stop, runs_in_guest),
            image_labels: image.labels.clone(),
            volumes: mounts.volumes,
            kept_directories: mounts.kept_directories,
            lacks_image_commands: resolved.lacks_image_commands,
            base: base.to_owned(),
            known_image: resolved.image,
        }
    }

    /// Returns the image that `build:` would produce, or the unmodified `image:`. Returns `None`
    /// after reporting an error, and an error if the Dockerfile cannot be parsed.
    pub(super) fn image(
        &self,
        service: &ComposeService,
    ) -> Option<Result<DockerfileImage, Diagnostic>> {
        let tag = service.image.as_ref();
        let pulled = tag
            .map(|tag| DockerfileImage { base: tag.value.clone(), ..DockerfileImage::default() });
        let Some(WithOrigin { value, origin }) = &service.build else {
            return Some(Ok(pulled.unwrap_or_default()));
        };
        if is_remote_context(&value.context) {
            self.notes.note_ignored(origin, "build: the remote context is read only by a build");
            return Some(Ok(DockerfileImage {
                has_unseen_files: true,
                ..pulled.unwrap_or_default()
            }));
        }

        let context = BaseDirectory::from_file(&self.project.file).inner(&value.context);
        let (path, text) = match &service.inline_dockerfile {
            Some(text) => (
                format!("{} (dockerfile_inline of {})", origin.file, service.name),
                Ok(text.clone()),
            ),
            None => {
                let path = context.resolve(&value.dockerfile);
                let text = self.project.source.read_text(&path);
                (path, text)
            }
        };

        let text = text.map_err(|read_error| {
            let message =
                format!("{service}.build: {path}: {read_error}", service = service.path());
            Diagnostic::at(origin.clone(), message)
        });
        let is_readable = text.is_ok();
        let image = text.and_then(|text| dockerfile::parse(&path, &text, value));

        match image {
            Ok(mut image) => {
                image.context = Some(context);
                Some(Ok(image))
            }
            // Docker builds an image only if it cannot pull it.
            Err(problem) if pulled.is_some() => {
                self.notes.warnings.borrow_mut().push(problem);
                pulled.map(Ok)
            }
            Err(problem) if is_readable => Some(Err(problem)),
            Err(problem) => {
                self.notes.problems.borrow_mut().push(problem);
                None
            }
        }
    }

    /// Returns the service's effective healthcheck, from the Compose file and the image.
    fn healthcheck(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        resolved: &ResolvedContainer,
    ) -> Option<WithOrigin<Healthcheck>> {
        if resolved.implementation.is_skipped() {
            return None;
        }
        let WithOrigin { mut value, origin } = effective_healthcheck(service, image)?;
        let text = |path: &str| mounts::file(self.project, service, image, path);
        value.test = normalize_shell(&value.test);
        if let Some(script) = scripts::inline_scripts(&value.test, text) {
            value.test = script;
        }
        if resolved.implementation.is_real() && self.can_run_locally(service, &value.test) {
            return Some(WithOrigin { value, origin });
        }
        let mentions = |tool| value.test.iter().any(|word| word.contains(tool));
        let is_database_check = resolved.implementation
            == ContainerImplementation::Emulator("postgres")
            && (mentions("psql") || mentions("pg_isready"));
        if is_database_check && (self.context.check_command)(&value.test).is_err() {
            let line = scripts::display_command(&value.test);
            let what = format!(
                "healthcheck: the unsupported command `{line}` is replaced by `pg_isready`"
            );
            self.notes.note_ignored(&origin, what);
            value.test = vec!["pg_isready".to_owned()];
        }
        if resolved.lacks_image_commands && (self.context.check_command)(&value.test).is_err() {
            // The image's healthcheck tool is not available.
            let (test, output) =
                resolved.substitute_health_check(&scripts::display_command(&value.test));
            self.notes.note_ignored(&origin, format!("healthcheck: {output}"));
            value.test = test;
        }
        Some(WithOrigin { value, origin })
    }
}

/// Returns the working directory of a real program as (local path in the build context, path in the
/// container). The container path is `None` if it is unset or under `WORKDIR`, which maps to the
/// build context.
fn start_directories(
    service: &ComposeService,
    image: &DockerfileImage,
) -> (Option<String>, Option<String>) {
    let from_image = images::known(&image.base).and_then(|image| image.workdir);
    let wanted = service.working_dir.clone().or(from_image.map(str::to_owned));
    let Some(context) = image.context.as_ref().map(|context| context.resolve(".")) else {
        return (None, wanted);
    };
    let below = wanted.as_ref().and_then(|wanted| {
        let below = wanted.strip_prefix(&image.workdir)?;
        (image.workdir != "/" && (below.is_empty() || below.starts_with('/'))).then_some(below)
    });
    match below {
        Some(below) => (Some(format!("{context}{below}")), None),
        None => (Some(context), wanted),
    }
}
