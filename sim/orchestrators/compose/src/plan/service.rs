//! Plans one service: its program and process specification.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use itertools::Itertools;
use squall_container::dockerfile::{self, DockerfileImage, ignored};
use squall_container::images::{
    self, ComposeBuild, LocalImage, SKIPPED, WantedImage, alpine, bitnami, postgres, users,
};
use squall_container::notes::PlanningNotes;
use squall_container::resolve::ResolvedContainer;
use squall_container::{
    BaseDirectory, HEALTHCHECK_DEFAULT, Healthcheck, PlanningContext, WithOrigin, scripts,
};
use squall_host::launch::{MountedFile, ServiceTopology};
use squall_host::{Diagnostic, Files, ProcessSpec};

use super::mounts::{self, ContainerMounts};
use super::{ServiceNetworking, ServicePlan};
use crate::project::{
    ComposeMount, ComposeProject, ComposeService, HealthcheckSetting, MountSource,
};

/// Plans the services of a project.
pub(super) struct ServicePlanner<'a> {
    pub(super) project: &'a ComposeProject,
    pub(super) context: &'a PlanningContext<'a>,
    pub(super) notes: &'a PlanningNotes,
    /// The base images of built services.
    pub(super) bases: Vec<String>,
}

impl ServicePlanner<'_> {
    /// Plans a service. Returns `None` after reporting an error.
    pub(super) fn plan(&mut self, service: &ComposeService) -> Option<ServicePlan> {
        let image = self.image(service)?;
        if service.build.is_some() {
            self.bases.push(image.base.clone());
        }
        let resolved = self.resolve_program(service, &image)?;
        if let Some(local) = &resolved.role.deployed {
            self.warn_stale_image(service, &image, local);
            return self.plan_from_local_image(service, local, &resolved);
        }
        if let Some(user) = &service.user {
            self.notes.note_ignored(&user.origin, "user");
        }
        if let Some(origin) = &service.read_only {
            self.notes.note_ignored(origin, "read_only");
        }
        let mut role = resolved.role;
        let mut env = image.env.clone();
        env.extend(service.environment.clone());
        self.warn_quoted_values(service);
        if let Err((why, help)) = bitnami::translate(&image.base, &mut env, &mut role.args) {
            let message = format!("{}: {why}", service.path());
            self.notes.report_error(&service.origin, message, help);
            return None;
        }
        let refused = service.mounts.iter().find_map(|mount| {
            let is_reported = env.contains_key("PGDATA");
            Some((
                mount,
                postgres::legacy_mount_error(&image.base, is_reported, &mount.value.target)?,
            ))
        });
        if let Some((mount, (why, help))) = refused {
            let message = format!("{service}.volumes: {why}", service = service.path());
            self.notes.report_error(&mount.origin, message, help);
            return None;
        }
        for mount in &service.mounts {
            let data = env.get("PGDATA").map(String::as_str);
            let doubt =
                postgres::nonempty_data_dir_warning(&image.base, data, &mount.value.target, false);
            if let Some((why, help)) = doubt {
                self.notes.warn(&mount.origin, format!("{}.volumes: {why}", service.path()), help);
            }
        }
        self.warn_root_owned(service, &image);
        for name in bitnami::ignored_variables(&image.base, service.environment.keys()) {
            let what = format!("environment: {name}");
            self.notes.note_ignored(&service.origin, what);
        }
        let program = &role.program;
        let mounted = service.mounts.iter().map(|it| it.value.target.as_str());
        let copied = image.copies.iter().map(|copy| copy.target.as_str());
        let from = images::file_provider(role.image, program, mounted.chain(copied));
        let mut mounts = ContainerMounts::new(self.project, self.notes, from);
        mounts.copy(&image, !role.is_substitute);
        service.mounts.iter().for_each(|mount| mounts.mount(mount));
        let is_read_only = |mount: &&WithOrigin<ComposeMount>| {
            mount.value.is_read_only && images::is_template_target(&mount.value.target)
        };
        match service.mounts.iter().find(is_read_only) {
            Some(mount) if resolved.fills_templates && images::has_templates(&mounts.files) => {
                let directory = &mount.value.target;
                let message = format!(
                    "{directory} is read-only, so the image's entrypoint cannot write the \
                     rendered configuration templates there"
                );
                self.notes.warn(&mount.origin, message, "mount it without `:ro`");
            }
            _ if resolved.fills_templates => images::render_templates(&mut mounts.files, &env),
            _ => {}
        }
        let healthcheck = self.healthcheck(service, &image, &mounts.files, &role);
        if service.memory_limit_bytes.is_some() && program != images::REAL {
            let what = "mem_limit: enforced only for real programs";
            self.notes.note_ignored(&service.origin, what);
        }
        // `RUN` instructions are not executed, so this user does not exist and owns no files.
        if let Some(user) = image.user.as_ref().filter(|_| program == images::REAL) {
            let what = format!("USER {}", user.value);
            self.notes.note_ignored(&user.origin, what);
        }
        if let Some(build) = &service.build
            && (program == images::REAL || image.has_unseen_files && !role.is_substitute)
        {
            let what = "build: Dockerfile instructions other than COPY, ENV and CMD take effect only once the image is built";
            self.notes.note_ignored(&build.origin, what);
        }
        let (built_in, working_dir) = start_directories(service, &image);
        let directories = service.mounts.iter().map(|mount| mount.value.target.clone());
        let of_image = role.image.iter().flat_map(|image| image.volumes);
        let directories = directories.chain(of_image.map(|directory| (*directory).to_owned()));
        let protected = service.mounts.iter().filter(|mount| mount.value.is_read_only);
        let protected = protected.map(|mount| mount.value.target.trim_end_matches('/').to_owned());
        let port = role.image.and_then(|image| image.port);
        let place = service.image.as_ref().map_or(&service.origin, |image| &image.origin);
        let port = port.map(|value| WithOrigin { value, origin: place.clone() });
        let place = self.networking(service, image.exposed.into_iter().chain(port));
        Some(ServicePlan {
            launch: ProcessSpec {
                args: role.args,
                env,
                files: Files::mounted(mounts.files).covering(mounts.covered),
                settings: role.settings,
                directories: directories.collect(),
                build_context: built_in,
                working_dir,
                stop_signal: service.stop_signal.clone().or(image.stop_signal),
                memory_limit_bytes: service.memory_limit_bytes,
                tmpfs_mounts: mounts.memory_directories.clone(),
                read_only_mounts: protected.collect(),
                topology: initial_topology(service, &image.base, &resolved.command),
                ..ProcessSpec::default()
            },
            program: role.program,
            load: resolved.load,
            command: resolved.command,
            healthcheck,
            hook_commands: self.hook_commands(service, false),
            volumes: mounts.volumes,
            kept_directories: mounts.kept_directories,
            memory_directories: mounts.memory_directories,
            is_substitute: role.is_substitute,
            base: image.base,
            image: role.image,
            place,
        })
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

    /// Warns about directories that Docker creates as root but that the image's program must write
    /// to as another user.
    fn warn_root_owned(&self, service: &ComposeService, image: &DockerfileImage) {
        let directory = BaseDirectory::from_file(&self.project.file);
        for WithOrigin { value: mount, origin } in &service.mounts {
            let MountSource::Path(path) = &mount.source else { continue };
            let path = directory.resolve(path);
            let is_made = mount.create && !self.project.source.exists(&path);
            let is_alone = service.user.is_none()
                && image.user.is_none()
                && !mounts::is_shared(self.project, &mount.source);
            if let Some(user) = users::non_root_writer(&image.base, &mount.target)
                && is_made
                && is_alone
            {
                let message = format!(
                    "{path}: Docker creates this directory as root, but {image} must write to \
                     it as user {user}, so the container exits immediately",
                    image = image.base
                );
                let help =
                    format!("`mkdir -p {path} && sudo chown {user} {path}`, or use a named volume");
                self.notes.warn(origin, message, help);
            }
        }
    }

    /// Fails if the Dockerfile copies a file that `.dockerignore` excludes.
    fn check_dockerignore(
        &self,
        image: DockerfileImage,
        context: &BaseDirectory,
        dockerfile: &str,
    ) -> Result<DockerfileImage, Diagnostic> {
        let names = [format!("{dockerfile}.dockerignore"), ".dockerignore".to_owned()];
        let mut files = names.iter().map(|name| context.resolve(name));
        let found = files.find_map(|file| Some((self.project.source.read_text(&file).ok()?, file)));
        let Some((lines, file)) = found else { return Ok(image) };
        let mut copies = image.copies.iter().filter(|copy| {
            copy.text.is_none() && !copy.source.contains(['*', '?']) && !copy.source.contains("://")
        });
        let refused =
            copies.find_map(|copy| Some((copy, ignored::excluding_line(&lines, &copy.source)?)));
        let Some((copy, line)) = refused else { return Ok(image) };
        let message = format!(
            "the Dockerfile copies {source}, but `{line}` in {file} excludes it, so the image build fails",
            source = copy.source
        );
        Err(Diagnostic::at(copy.origin.clone(), message)
            .help(format!("write `!{}` below that line", copy.source.trim_start_matches("./"))))
    }

    /// Warns if a file changed after it was copied into the image.
    fn warn_stale_image(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        local: &LocalImage,
    ) {
        let unheard = PlanningNotes::default();
        let mut copied = ContainerMounts::new(self.project, &unheard, None);
        copied.copy(image, false);
        let is_mounted = |path: &str| {
            let mut mounts = service.mounts.iter();
            mounts.any(|mount| Path::new(path).starts_with(&mount.value.target))
        };
        let changed = copied.files.iter().find(|(path, file)| {
            let built = std::fs::read(local.root.join(path.trim_start_matches('/')));
            !is_mounted(path) && built.is_ok_and(|built| built != file.content.as_bytes())
        });
        if let (Some((_, file)), Some(build)) = (changed, &service.build) {
            let message = format!(
                "{service}: the built image has an outdated copy of {file}",
                service = service.path(),
                file = file.shown_as
            );
            let help = format!("rebuild it with `docker compose build {}`", service.name);
            self.notes.warn(&build.origin, message, help);
        }
    }

    /// Returns the service's networks, names and ports.
    pub(super) fn networking(
        &self,
        service: &ComposeService,
        exposed: impl Iterator<Item = WithOrigin<u16>>,
    ) -> ServiceNetworking {
        if service.host_network {
            let message = format!(
                "{service}: host networking is approximated: the container has its own \
                 address and uses the host's ports, but cannot reach other programs on the \
                 host through `localhost`",
                service = service.path()
            );
            self.notes.warn(&service.origin, message, "");
        }
        let aliases = service.networks.iter().flat_map(|one| &one.value.aliases);
        let names = std::iter::once(&service.name).chain(aliases).unique();
        let first = service.networks.first();
        let mut file = service.clone();
        if service.host_network {
            file.ports.clear();
        }
        file.exposed.extend(exposed);
        ServiceNetworking {
            networks: service.networks.iter().map(|one| one.value.network.clone()).collect(),
            names: names.cloned().collect(),
            address: first.and_then(|one| Some(one.with(one.value.address?))),
            file,
        }
    }

    /// Returns the image that `build:` would produce, or the unmodified `image:`. Returns `None`
    /// after reporting an error.
    fn image(&self, service: &ComposeService) -> Option<DockerfileImage> {
        let tag = service.image.as_ref();
        let pulled = tag
            .map(|tag| DockerfileImage { base: tag.value.clone(), ..DockerfileImage::default() });
        let Some(WithOrigin { value, origin }) = &service.build else {
            return Some(pulled.unwrap_or_default());
        };
        let context = BaseDirectory::from_file(&self.project.file).inner(&value.context);
        let path = context.resolve(&value.dockerfile);
        let text = self.project.source.read_text(&path).map_err(|read_error| {
            let message =
                format!("{service}.build: {path}: {read_error}", service = service.path());
            Diagnostic::at(origin.clone(), message)
        });
        let image = text.and_then(|text| dockerfile::parse(&path, &text, value));
        match image.and_then(|image| self.check_dockerignore(image, &context, &value.dockerfile)) {
            Ok(mut image) => {
                image.context = Some(context);
                Some(image)
            }
            // Docker builds an image only if it cannot pull it.
            Err(problem) if pulled.is_some() => {
                self.notes.warnings.borrow_mut().push(problem);
                pulled
            }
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
        files: &BTreeMap<String, MountedFile>,
        role: &ResolvedContainer,
    ) -> Option<WithOrigin<Healthcheck>> {
        if role.program == SKIPPED {
            return None;
        }
        let of_image = image.healthcheck.clone().flatten();
        let WithOrigin { mut value, origin } = match &service.healthcheck {
            HealthcheckSetting::Disabled => return None,
            HealthcheckSetting::Image => of_image?,
            HealthcheckSetting::Given(own) => {
                let below = of_image.map_or(HEALTHCHECK_DEFAULT, |check| check.value);
                own.with(own.value.clone().with_defaults_from(&below))
            }
        };
        if value.test.is_empty() {
            return None;
        }
        let file = |path: &str| mounts::file(self.project, service, image, path);
        let commands = [&service.entrypoint, &service.command].into_iter().flatten();
        let installed = commands.flat_map(|command| &command.value).fold(
            image.installed.clone(),
            |all, word| all + " " + word, // a command may start with `apt-get install`
        );
        let refused = scripts::refused(&image.base, &installed, &value.test, &file);
        if let Some(script) = scripts::inline_scripts(&value.test, |path| Some(file(path)?.text)) {
            value.test = script;
        }
        let lacking = || {
            let tool = images::find_missing_tool(&image.base, &installed, &value.test)?;
            Some(format!("{} has no `{tool}`", image.base))
        };
        let has_default =
            files.iter().any(|(path, it)| alpine::is_default(path) && images::is_from_image(it));
        let texts = files.iter().map(|(path, file)| (&**path, &*file.content));
        let misses = alpine::check_cannot_connect(
            &image.base,
            &role.program,
            &value.test,
            has_default,
            texts,
        );
        let why = refused.map(|(why, _)| why).or_else(lacking);
        if let Some(why) = why.or(misses.then(|| alpine::IPV6_ONLY_WARNING.to_owned())) {
            self.notes.note_ignored(&origin, format!("healthcheck: {why}, so it always fails"));
            value.test = vec!["false".to_owned()];
            return Some(WithOrigin { value, origin });
        }
        let asks = |tool| value.test.iter().any(|word| word.contains(tool));
        let asks_database = role.program == "postgres" && (asks("psql") || asks("pg_isready"));
        if asks_database && (self.context.check_command)(&value.test).is_err() {
            let line = scripts::display_command(&value.test);
            let what = format!(
                "healthcheck: the unsupported command `{line}` is replaced by `pg_isready`"
            );
            self.notes.note_ignored(&origin, what);
            value.test = vec!["pg_isready".to_owned()];
        }
        if (self.context.check_command)(&value.test).is_err()
            && let Some((test, unsupported)) =
                scripts::partly(&value.test, self.context.check_command)
        {
            let left = unsupported.join("`, `");
            let what = format!(
                "healthcheck: the unsupported command `{left}` is skipped and treated as successful"
            );
            self.notes.note_ignored(&origin, what);
            value.test = test;
        }
        if role.is_substitute && (self.context.check_command)(&value.test).is_err() {
            // The image's healthcheck tool is not available.
            let (test, output) =
                role.substitute_health_check(&scripts::display_command(&value.test));
            self.notes.note_ignored(&origin, format!("healthcheck: {output}"));
            value.test = test;
        }
        Some(WithOrigin { value, origin })
    }
}

/// Returns a service's `ServiceTopology` without the other services that it can reach, which are
/// added later.
pub(super) fn initial_topology(
    service: &ComposeService,
    base: &str,
    command: &str,
) -> Arc<ServiceTopology> {
    Arc::new(ServiceTopology {
        name: service.name.clone(),
        base: base.to_owned(),
        commands: vec![command.to_owned()],
        ..ServiceTopology::default()
    })
}

/// Returns the image that a service is deployed with.
pub(super) fn wanted_image(project: &ComposeProject, service: &ComposeService) -> WantedImage {
    let built = || format!("{}-{}", project.name, service.name);
    let build = service.build.as_ref().map(|_| ComposeBuild {
        file: PathBuf::from(&*project.file),
        project: project.name.clone(),
        service: service.name.clone(),
    });
    let reference = service.image.as_ref().map_or_else(built, |image| image.value.clone());
    WantedImage { reference, build }
}

/// Returns the working directory of a real program as (local path in the build context, path in the
/// container). The container path is `None` if it is unset or under `WORKDIR`, which maps to the
/// build context.
fn start_directories(
    service: &ComposeService,
    image: &DockerfileImage,
) -> (Option<String>, Option<String>) {
    let of_image = images::known(&image.base).and_then(|image| image.workdir);
    let wanted = service.working_dir.clone().or(of_image.map(str::to_owned));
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
