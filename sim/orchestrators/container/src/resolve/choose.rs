//! Chooses the preferred implementation of one container, without regard to the others.

use std::path::Path;

use squall_host::Diagnostic;
use squall_host::launch::SourceFile;

use super::ContainerImplementation::{self, Emulator, Image, Installed, Shell, Stub};
use super::{ContainerSpec, Resolution, ResolveError, ResolvedContainer, command, fallback};
use crate::PlanningContext;
use crate::images::{self, ALL_OTHERS, EMULATOR, ImageUnavailable, KnownImage, LocalImage};

const NO_DEFAULT_STUB: &str = "tests do not run against the stub by default: provide the image, \
    install the service's command and list the service in `real`, or select the stub with \
    `stub: [SERVICE]` under `system`";

/// The candidates for a container's implementation.
#[derive(Clone)]
pub(super) struct Selection<'a> {
    pub(super) spec: &'a ContainerSpec<'a>,
    /// The implementation that the scenario selects.
    pub(super) selected: Option<ContainerImplementation>,
    pub(super) settings: Option<SourceFile>,
    /// See [`ResolvedContainer::is_pinned`].
    is_pinned: bool,
    /// The implementation that the image or the command suggests, if either is well known.
    known: Option<ContainerImplementation>,
    /// See [`ResolvedContainer::emulator`].
    pub(super) emulator: Option<&'static str>,
    /// The local image. It is looked up only if it is the preferred implementation.
    local: Option<LocalImage>,
    /// A hint on how to obtain the image, if it was looked up and is absent.
    pub(super) missing_image_hint: Option<String>,
    /// Whether the image is absent because pulling it failed.
    has_failed_pull: bool,
}

impl<'a> Selection<'a> {
    /// Applies the scenario's `programs`, and looks up the image if it is needed.
    pub(super) fn new(
        spec: &'a ContainerSpec<'a>,
        context: &PlanningContext<'_>,
    ) -> Result<Self, ResolveError> {
        let mut selection = Self::without_image(spec, context)?;
        let is_image_preferred = match (&selection.selected, &selection.known) {
            (Some(selected), _) => selected.is_real() && selection.settings.is_none(),
            _ if images::builtin_program(&spec.argv()).is_some() => false,
            // `image: nginx` together with `build:` declares that the build produces nginx.
            (None, Some(known)) if known.is_emulator() => {
                spec.has_unseen_files && spec.image.as_deref().and_then(images::known).is_none()
            }
            (None, Some(known)) => known.is_real(),
            (None, None) => !context.programs.contains_key(ALL_OTHERS),
        };
        if is_image_preferred {
            selection.local = selection.find_image(context)?;
        }
        Ok(selection)
    }

    /// Applies the scenario's `programs`.
    pub(super) fn without_image(
        spec: &'a ContainerSpec<'a>,
        context: &PlanningContext<'_>,
    ) -> Result<Self, ResolveError> {
        let argv = spec.argv();
        // The command takes precedence over the image: `FROM postgres` with `CMD ["patroni", …]` is
        // Patroni.
        let software = images::known_executable(&argv).or_else(|| spec.known_image());
        let builtin = software.and_then(KnownImage::emulator).or(images::builtin_program(&argv));
        let known = builtin.map(ContainerImplementation::from_name);
        let known = known.or(software.map(KnownImage::implementation));

        let programs = context.programs;
        let mut names = [spec.image_name(), &spec.base].into_iter();
        let by_image = names.find_map(|image| images::selected_program(programs, image));
        let chosen = spec.chosen.as_ref().or(by_image);
        // `real: [patroni]` applies to every container that would use that emulator.
        let by_emulator = chosen.map(|chosen| &*chosen.name).or(builtin);
        let by_emulator = by_emulator.and_then(|name| programs.get(name));
        let chosen = by_emulator.filter(|it| it.implementation().is_real()).or(chosen);
        let requires_emulator = chosen.is_some_and(|chosen| chosen.name == EMULATOR);
        let selected = match builtin {
            _ if !requires_emulator => chosen.map(|chosen| chosen.implementation()),
            Some(name) => Some(ContainerImplementation::from_name(name)),
            None => {
                let message = format!("Squall has no emulator for {}", spec.image_name());
                let help = format!("remove `{}` from `emulate:` in the scenario file", spec.name);
                return Err(ResolveError::Image(message, help));
            }
        };
        // `programs: {mine/lb: haproxy}` declares which well-known program a custom image runs.
        let declared = by_image.map(|chosen| chosen.implementation());
        let emulator = [&selected, &known, &declared].into_iter().find_map(|one| match one {
            Some(Emulator(name)) => Some(*name),
            _ => None,
        });
        Ok(Self {
            spec,
            selected,
            settings: chosen.and_then(|chosen| chosen.settings.clone()),
            is_pinned: requires_emulator || spec.chosen.is_some(),
            known,
            emulator,
            local: None,
            missing_image_hint: None,
            has_failed_pull: false,
        })
    }

    /// Looks up the container's image, and builds or pulls it if necessary. Fails if the image is broken.
    pub(super) fn find_image(
        &mut self,
        context: &PlanningContext<'_>,
    ) -> Result<Option<LocalImage>, ResolveError> {
        match context.images.map(|find| find(&self.spec.wanted)) {
            None => Ok(None),
            Some(Ok(image)) => Ok(Some(image)),
            Some(Err(ImageUnavailable::Broken(reason))) if !context.is_real_platform => {
                let (image, name) = (&self.spec.wanted.reference, &self.spec.name);
                let message = format!("cannot use the image {image}: {reason}");
                let is_built = self.spec.wanted.build.is_some();
                let no_build = if is_built { " pass `--no-build` to run without it," } else { "" };
                let help = format!(
                    "fix the image,{no_build} or select another implementation in a scenario file, such as `stub: [{name}]`"
                );
                Err(ResolveError::Image(message, help))
            }
            Some(Err(ImageUnavailable::PullFailed(reason))) => {
                (self.missing_image_hint, self.has_failed_pull) = (Some(reason), true);
                Ok(None)
            }
            // Docker and Kubernetes obtain their own images, and report their own errors.
            Some(Err(
                ImageUnavailable::Absent(hint)
                | ImageUnavailable::NotPulled(hint)
                | ImageUnavailable::Broken(hint),
            )) => {
                self.missing_image_hint = Some(hint);
                Ok(None)
            }
        }
    }

    /// Returns true if the container's image or mounts provide the directory that holds tests.
    pub(super) fn has_tests(&self, context: &PlanningContext<'_>) -> bool {
        let Some(directory) = context.stubs.test_directory.filter(|_| !self.spec.is_job) else {
            return false;
        };
        let is_in_image = |image: &LocalImage| {
            let entries = std::fs::read_dir(image.root.join(directory.trim_start_matches('/')));
            entries.is_ok_and(|mut entries| entries.next().is_some())
        };
        // A top-level directory such as `/opt` has many other uses.
        let provides = |path: &str| {
            Path::new(path).starts_with(directory)
                || (path.matches('/').count() > 1 && Path::new(directory).starts_with(path))
        };
        self.local.as_ref().is_some_and(is_in_image) || self.spec.provided_paths().any(provides)
    }

    /// Chooses the implementation. If `is_stub_allowed` is false, the stub is used only if the
    /// scenario selects it.
    pub(super) fn choose(
        mut self,
        is_stub_allowed: bool,
        context: &PlanningContext<'_>,
    ) -> Resolution {
        let local = self.local.take().map(Image);
        let resolution = match local.or(self.selected.clone()).or(self.known.clone()) {
            Some(implementation) => self.build(implementation, context),
            None => self.choose_for_unknown_image(is_stub_allowed, context),
        };
        match resolution {
            // The platform runs the image, so the implementation is never loaded from these values.
            Err(_) if context.is_real_platform => self.build(Stub, context),
            Err(ResolveError::Command(reason, help)) if !self.is_pinned => {
                let cause = Diagnostic::at(self.spec.command_origin.clone(), reason.clone());
                fallback::to_real_program(self.spec, cause, context)?
                    .map_err(|hint| ResolveError::Command(reason, format!("{help}; or {hint}")))
            }
            resolution => resolution,
        }
    }

    /// Chooses the implementation of one of the user's own services, whose image is absent.
    fn choose_for_unknown_image(
        &self,
        is_stub_allowed: bool,
        context: &PlanningContext<'_>,
    ) -> Resolution {
        let (spec, name) = (self.spec, &self.spec.name);
        if let Some(program) = context.programs.get(ALL_OTHERS) {
            let selection = Self { settings: program.settings.clone(), ..self.clone() };
            let resolved = selection.build(program.implementation(), context)?;
            return Ok(ResolvedContainer { is_selected: true, ..resolved });
        }
        let pulled = spec.image.as_deref().filter(|_| spec.wanted.build.is_none());
        let argv = spec.argv();
        // A locally installed interpreter can run the user's script as the image would.
        if pulled.is_some_and(|image| images::runs_interpreter(image, &argv))
            && spec.script().is_none()
            && command::find_installed(&argv, context).is_ok()
        {
            return self.build(Installed, context);
        }
        if let Some(suggestion) = pulled.and_then(images::suggest_name) {
            let message = format!("there is no official image {}", images::plain(&spec.base));
            let help = format!(
                "did you mean `{suggestion}`? If this is your own image, select its implementation in a scenario file: `programs: {{{name}: stub}}`"
            );
            return Err(ResolveError::Image(message, help));
        }
        match context.default_program.map(ContainerImplementation::from_name) {
            Some(Stub) if !is_stub_allowed => {
                self.build(Installed, context).map_err(|error| match error {
                    ResolveError::Image(message, help) => {
                        ResolveError::Image(message, format!("{help}; {NO_DEFAULT_STUB}"))
                    }
                    error => error,
                })
            }
            // The stub never exits, so it would hide the result of a test.
            Some(Stub)
                if context.stubs.possible_tests.contains(name)
                    && (context.check_command)(&spec.line()).is_ok() =>
            {
                self.build(Shell, context)
            }
            // The user expects the image to run, and a stub could pass where the image fails.
            Some(Stub) if self.has_failed_pull => {
                let help = format!(
                    "to run with the stub instead, pass `--pull never`, or select it in a scenario file: `stub: [{name}]`"
                );
                Err(ResolveError::Image(self.missing_image_hint.clone().unwrap_or_default(), help))
            }
            Some(default) => self.build(default, context),
            None => {
                let image = spec.image.as_deref().unwrap_or("that it builds");
                let message =
                    format!("cannot determine which program to run for the image {image}");
                let help = format!(
                    "select its implementation in the scenario file: `programs: {{{name}: PROGRAM}}`"
                );
                Err(ResolveError::Image(message, help))
            }
        }
    }

    /// Derives the arguments and the loader for an implementation.
    pub(super) fn build(
        &self,
        implementation: ContainerImplementation,
        context: &PlanningContext<'_>,
    ) -> Resolution {
        let spec = self.spec;
        let image = spec.known_image();
        let runs_image = implementation.local_image().is_some();
        let is_own_program = image.map(KnownImage::implementation).is_some_and(|own| {
            own.is_emulator() && (own == implementation || implementation == Shell)
        });
        let command::Invocation { implementation, args, notes, ignored } =
            command::invocation(self, implementation, context)?;
        let program = implementation.program();
        let Some(mut load) = (context.load)(program) else {
            let message = format!("unknown program `{program}`");
            return Err(ResolveError::Container(message, images::NO_PROGRAM.to_owned()));
        };
        let mut warnings = Vec::new();
        let has_real_shell = runs_image || context.is_real_platform || implementation == Shell;
        if !has_real_shell && images::shell::swallows_stop_signal(&spec.base, &spec.command) {
            let (warning, help) = images::shell::SIGNAL_NOT_FORWARDED;
            let message = format!("{}: {warning}", spec.name);
            warnings.push(Diagnostic::at(spec.command_origin.clone(), message).help(help));
            load = load.ignoring_shutdown();
        }
        if let Some(hint) = &self.missing_image_hint {
            load = load.assuming(hint);
        }
        let line = spec.line();
        Ok(ResolvedContainer {
            renders_templates: !runs_image
                && images::entry::renders_templates(program, spec.uses_image_entrypoint, &line),
            has_inlined_script: spec.script().is_some() && args.get(1..) == line.get(1..),
            command: line.join(" "),
            is_substitute: !runs_image && !is_own_program,
            is_selected: self.selected.is_some(),
            is_pinned: self.is_pinned,
            settings: self.settings.clone(),
            emulator: self.emulator,
            unsupported: Vec::new(),
            implementation,
            load,
            args,
            image,
            notes,
            ignored: ignored.into_iter().map(|what| (what, spec.origin.clone())).collect(),
            warnings,
        })
    }
}
