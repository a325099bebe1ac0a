//! One service of the plan: its program, and what the program is started with.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use itertools::Itertools;
use squall_host::launch::{MountedFile, ServiceSurroundings};
use squall_host::{Diagnostic, Files, Launch};

use super::mounts::{self, ContainerMounts};
use super::{PlanningContext, ServicePlace, ServicePlan};
use crate::cast::ContainerPlayer;
use crate::compose::{
    ComposeMount, ComposeProject, ComposeService, HEALTHCHECK_DEFAULT, Healthcheck,
    HealthcheckSetting, MountSource, WithOrigin,
};
use crate::dockerfile::{self, DockerfileImage, ignored};
use crate::files::BaseFolder;
use crate::images::{
    self, ComposeBuild, LocalImage, NOBODY, WantedImage, alpine, bitnami, postgres, users,
};
use crate::notes::PlanningNotes;
use crate::scripts;

/// Plans the services of a project.
pub(super) struct ServicePlanner<'a> {
    pub(super) project: &'a ComposeProject,
    pub(super) around: &'a PlanningContext<'a>,
    pub(super) notes: &'a PlanningNotes,
    /// The images that services are built from.
    pub(super) bases: Vec<String>,
}

impl ServicePlanner<'_> {
    /// The plan of a service; `None` after a complaint.
    pub(super) fn plan(&mut self, service: &ComposeService) -> Option<ServicePlan> {
        let image = self.image(service)?;
        if service.build.is_some() {
            self.bases.push(image.base.clone());
        }
        let played = self.played(service, &image)?;
        if let Some(local) = &played.role.deployed {
            self.compare(service, &image, local);
            return self.deployed(service, local, &played);
        }
        if let Some(user) = &service.user {
            self.notes.remark(&user.origin, "user");
        }
        if let Some(origin) = &service.read_only {
            self.notes.remark(origin, "read_only");
        }
        let mut role = played.role;
        let mut env = image.env.clone();
        env.extend(service.environment.clone());
        self.doubt_quotes(service);
        if let Err((why, help)) = bitnami::translate(&image.base, &mut env, &mut role.args) {
            let message = format!("{}: {why}", service.path());
            self.notes.complain(&service.origin, message, help);
            return None;
        }
        let refused = service.mounts.iter().find_map(|mount| {
            let is_told = env.contains_key("PGDATA");
            Some((mount, postgres::refuses(&image.base, is_told, &mount.value.target)?))
        });
        if let Some((mount, (why, help))) = refused {
            let message = format!("{}.volumes: {why}", service.path());
            self.notes.complain(&mount.origin, message, help);
            return None;
        }
        for mount in &service.mounts {
            let data = env.get("PGDATA").map(String::as_str);
            let doubt = postgres::crowds(&image.base, data, &mount.value.target, false);
            if let Some((why, help)) = doubt {
                self.notes.warn(&mount.origin, format!("{}.volumes: {why}", service.path()), help);
            }
        }
        self.doubt_owners(service, &image);
        for name in bitnami::unread(&image.base, service.environment.keys()) {
            let what = format!("environment: {name}");
            self.notes.remark(&service.origin, what);
        }
        let program = &role.program;
        let mounted = service.mounts.iter().map(|it| it.value.target.as_str());
        let copied = image.copies.iter().map(|copy| copy.target.as_str());
        let from = images::origin(role.image, program, mounted.chain(copied));
        let mut mounts = ContainerMounts::new(self.project, self.notes, from);
        mounts.copy(&image, !role.stands_in);
        service.mounts.iter().for_each(|mount| mounts.mount(mount));
        let is_read_only = |mount: &&WithOrigin<ComposeMount>| {
            mount.value.is_read_only && images::is_filled(&mount.value.target)
        };
        match service.mounts.iter().find(is_read_only) {
            Some(mount) if played.fills_templates && images::has_templates(&mounts.files) => {
                let folder = &mount.value.target;
                let message = format!("{folder} is read-only, so no template is filled into it");
                self.notes.warn(&mount.origin, message, "mount it without `:ro`");
            }
            _ if played.fills_templates => images::enter(&mut mounts.files, &env),
            _ => {}
        }
        let healthcheck = self.healthcheck(service, &image, &mounts.files, &role);
        if service.memory_limit_bytes.is_some() && program != images::REAL {
            let what = "mem_limit: only real programs run out of memory here";
            self.notes.remark(&service.origin, what);
        }
        // No `RUN` has made this user, or given it its files.
        if let Some(user) = image.user.as_ref().filter(|_| program == images::REAL) {
            let what = format!("USER {}", user.value);
            self.notes.remark(&user.origin, what);
        }
        if let Some(build) = &service.build
            && (program == images::REAL || image.has_unseen_files && !role.stands_in)
        {
            let what = "build: what the Dockerfile does beyond COPY, ENV and CMD, until its image is built";
            self.notes.remark(&build.origin, what);
        }
        let (built_in, working_dir) = places(service, &image);
        let folders = service.mounts.iter().map(|mount| mount.value.target.clone());
        let of_image = role.image.iter().flat_map(|image| image.volumes);
        let folders = folders.chain(of_image.map(|folder| (*folder).to_owned()));
        let protected = service.mounts.iter().filter(|mount| mount.value.is_read_only);
        let protected = protected.map(|mount| mount.value.target.trim_end_matches('/').to_owned());
        let port = role.image.and_then(|image| image.port);
        let place = service.image.as_ref().map_or(&service.origin, |image| &image.origin);
        let port = port.map(|value| WithOrigin { value, origin: place.clone() });
        let place = self.place(service, image.exposed.into_iter().chain(port));
        Some(ServicePlan {
            launch: Launch {
                args: role.args,
                env,
                files: Files::mounted(mounts.files).covering(mounts.covered),
                settings: role.settings,
                folders: folders.collect(),
                built_in,
                working_dir,
                stop_signal: service.stop_signal.clone().or(image.stop_signal),
                memory_limit_bytes: service.memory_limit_bytes,
                in_memory: mounts.memory_folders.clone(),
                protected: protected.collect(),
                around: surroundings(service, &image.base, &played.command),
                ..Launch::default()
            },
            program: role.program,
            load: played.load,
            command: played.command,
            healthcheck,
            volumes: mounts.volumes,
            kept_folders: mounts.kept_folders,
            memory_folders: mounts.memory_folders,
            stands_in: role.stands_in,
            base: image.base,
            image: role.image,
            place,
        })
    }

    /// Warns of values that have quotes around them, as in `- "NAME='value'"`.
    fn doubt_quotes(&self, service: &ComposeService) {
        let is_quoted = |(_, value): &(&String, &String)| {
            let inner = |mark| value.strip_prefix(mark)?.strip_suffix(mark);
            inner('"').or(inner('\'')).is_some()
        };
        if let Some((name, _)) = service.environment.iter().find(is_quoted) {
            let message = format!(
                "{}.environment: the quotes around {name} are part of its value",
                service.path()
            );
            let help = "in a list, write `- NAME=value` without quotes, or quote the whole entry";
            self.notes.warn(&service.origin, message, help);
        }
    }

    /// Warns of folders that Docker makes for root, and in which the image's program must write as somebody else.
    fn doubt_owners(&self, service: &ComposeService, image: &DockerfileImage) {
        let folder = BaseFolder::of_file(&self.project.file);
        for WithOrigin { value: mount, origin } in &service.mounts {
            let MountSource::Path(path) = &mount.source else { continue };
            let path = folder.shown(path);
            let is_made = mount.create && !self.project.source.exists(&path);
            let is_alone = service.user.is_none()
                && image.user.is_none()
                && !mounts::is_shared(self.project, &mount.source);
            if let Some(user) = users::writer(&image.base, &mount.target)
                && is_made
                && is_alone
            {
                let message = format!(
                    "{path}: Docker makes this folder for root, and {} must write to it as user {user}, so its container ends at once",
                    image.base
                );
                let help = format!(
                    "`mkdir -p {path} && sudo chown {user} {path}`, or a volume with a name"
                );
                self.notes.warn(origin, message, help);
            }
        }
    }

    /// Complains of what a Dockerfile copies and a `.dockerignore` leaves out.
    fn left_out(
        &self,
        image: DockerfileImage,
        context: &BaseFolder,
        dockerfile: &str,
    ) -> Result<DockerfileImage, Diagnostic> {
        let names = [format!("{dockerfile}.dockerignore"), ".dockerignore".to_owned()];
        let mut files = names.iter().map(|name| context.shown(name));
        let found = files.find_map(|file| Some((self.project.source.read_text(&file).ok()?, file)));
        let Some((lines, file)) = found else { return Ok(image) };
        let mut copies = image.copies.iter().filter(|copy| {
            copy.text.is_none() && !copy.source.contains(['*', '?']) && !copy.source.contains("://")
        });
        let refused = copies.find_map(|copy| Some((copy, ignored::by(&lines, &copy.source)?)));
        let Some((copy, line)) = refused else { return Ok(image) };
        let message = format!(
            "{} is copied, and `{line}` in {file} leaves it out, so no image is built",
            copy.source
        );
        Err(Diagnostic::at(copy.origin.clone(), message)
            .help(format!("write `!{}` below that line", copy.source.trim_start_matches("./"))))
    }

    /// Warns of a file that was changed after it was copied into the image.
    fn compare(&self, service: &ComposeService, image: &DockerfileImage, local: &LocalImage) {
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
            let message = format!("{}: its image has another {}", service.path(), file.shown_as);
            let help = format!("`docker compose build {}` takes yours into it", service.name);
            self.notes.warn(&build.origin, message, help);
        }
    }

    /// Where its containers are, and what leads to them.
    pub(super) fn place(
        &self,
        service: &ComposeService,
        exposed: impl Iterator<Item = WithOrigin<u16>>,
    ) -> ServicePlace {
        if service.host_network {
            let message = format!(
                "{}: on the host's network it has an address of its own here; its ports are the host's, other programs of the host are not on its `localhost`",
                service.path()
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
        ServicePlace {
            networks: service.networks.iter().map(|one| one.value.network.clone()).collect(),
            names: names.cloned().collect(),
            address: first.and_then(|one| Some(one.with(one.value.address?))),
            file,
        }
    }

    /// The image that a `build:` would make, or one that adds nothing to the `image:`; `None` after a complaint.
    fn image(&self, service: &ComposeService) -> Option<DockerfileImage> {
        let tag = service.image.as_ref();
        let pulled = tag
            .map(|tag| DockerfileImage { base: tag.value.clone(), ..DockerfileImage::default() });
        let Some(WithOrigin { value, origin }) = &service.build else {
            return Some(pulled.unwrap_or_default());
        };
        let context = BaseFolder::of_file(&self.project.file).inner(&value.context);
        let path = context.shown(&value.dockerfile);
        let text = self.project.source.read_text(&path).map_err(|message| {
            let message = format!("{}.build: {path}: {message}", service.path());
            Diagnostic::at(origin.clone(), message)
        });
        let image = text.and_then(|text| dockerfile::parse(&path, &text, value));
        match image.and_then(|image| self.left_out(image, &context, &value.dockerfile)) {
            Ok(mut image) => {
                image.context = Some(context);
                Some(image)
            }
            // Docker builds only what it cannot pull.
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

    /// How the health of a service is found out, by what its file and its image say.
    fn healthcheck(
        &self,
        service: &ComposeService,
        image: &DockerfileImage,
        files: &BTreeMap<String, MountedFile>,
        role: &ContainerPlayer,
    ) -> Option<WithOrigin<Healthcheck>> {
        if role.program == NOBODY {
            return None;
        }
        let of_image = image.healthcheck.clone().flatten();
        let WithOrigin { mut value, origin } = match &service.healthcheck {
            HealthcheckSetting::Disabled => return None,
            HealthcheckSetting::Image => of_image?,
            HealthcheckSetting::Given(own) => {
                let below = of_image.map_or(HEALTHCHECK_DEFAULT, |check| check.value);
                own.with(own.value.clone().over(&below))
            }
        };
        if value.test.is_empty() {
            return None;
        }
        let file = |path: &str| mounts::file(self.project, service, image, path);
        let commands = [&service.entrypoint, &service.command].into_iter().flatten();
        let installed = commands.flat_map(|command| &command.value).fold(
            image.installed.clone(),
            |all, word| all + " " + word, // a command may begin with `apt-get install`
        );
        let refused = scripts::refused(&image.base, &installed, &value.test, &file);
        if let Some(script) = scripts::unfolded(&value.test, |path| Some(file(path)?.text)) {
            value.test = script;
        }
        let lacking = || {
            let tool = images::lacking(&image.base, &installed, &value.test)?;
            Some(format!("{} has no `{tool}`", image.base))
        };
        let has_default =
            files.iter().any(|(path, it)| alpine::is_default(path) && images::is_brought(it));
        let texts = files.iter().map(|(path, file)| (&**path, &*file.content));
        let misses = alpine::misses(&image.base, &role.program, &value.test, has_default, texts);
        let why = refused.map(|(why, _)| why).or_else(lacking);
        if let Some(why) = why.or(misses.then(|| alpine::WHY.to_owned())) {
            self.notes.remark(&origin, format!("healthcheck: {why}, so it always fails"));
            value.test = vec!["false".to_owned()];
            return Some(WithOrigin { value, origin });
        }
        let asks = |tool| value.test.iter().any(|word| word.contains(tool));
        let asks_database = role.program == "postgres" && (asks("psql") || asks("pg_isready"));
        if asks_database && (self.around.knows)(&value.test).is_err() {
            let line = scripts::shown(&value.test);
            let what = format!("healthcheck: `{line}` is not run; `pg_isready` is in its place");
            self.notes.remark(&origin, what);
            value.test = vec!["pg_isready".to_owned()];
        }
        if (self.around.knows)(&value.test).is_err()
            && let Some((test, not_played)) = scripts::partly(&value.test, self.around.knows)
        {
            let left = not_played.join("`, `");
            let what = format!("healthcheck: `{left}` is not run, and counts as passed");
            self.notes.remark(&origin, what);
            value.test = test;
        }
        if role.stands_in && (self.around.knows)(&value.test).is_err() {
            // What the image has for it is not here.
            let (test, said) = role.asks(&scripts::shown(&value.test));
            self.notes.remark(&origin, format!("healthcheck: {said}"));
            value.test = test;
        }
        Some(WithOrigin { value, origin })
    }
}

/// What a program that finds out by itself what it stands for begins with.
pub(super) fn surroundings(
    service: &ComposeService,
    base: &str,
    command: &str,
) -> Arc<ServiceSurroundings> {
    Arc::new(ServiceSurroundings {
        name: service.name.clone(),
        base: base.to_owned(),
        commands: vec![command.to_owned()],
        ..ServiceSurroundings::default()
    })
}

/// The image that a service is deployed with.
pub(super) fn wanted(project: &ComposeProject, service: &ComposeService) -> WantedImage {
    let built = || format!("{}-{}", project.name, service.name);
    let build = service.build.as_ref().map(|_| ComposeBuild {
        file: PathBuf::from(&*project.file),
        project: project.name.clone(),
        service: service.name.clone(),
    });
    let reference = service.image.as_ref().map_or_else(built, |image| image.value.clone());
    WantedImage { reference, build }
}

/// Where a real program starts: the folder that its image is built from, and the one of its container where there is
/// another. What was copied into `WORKDIR` is in the first.
fn places(service: &ComposeService, image: &DockerfileImage) -> (Option<String>, Option<String>) {
    let of_image = images::known(&image.base).and_then(|image| image.workdir);
    let wanted = service.working_dir.clone().or(of_image.map(str::to_owned));
    let Some(context) = image.context.as_ref().map(|context| context.shown(".")) else {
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
