//! Chooses the implementation of one container, without regard to the others.

use std::path::Path;

use squall_host::launch::{ProgramLoader, SourceFile};
use squall_host::{Diagnostic, ProcessSpec};
use squall_yaml::nearest;

use super::ContainerImplementation::{self, Emulator, Image, Installed, Shell, Skipped, Stub};
use super::{ContainerSpec, Resolution, ResolveError, ResolvedContainer, command};
use crate::PlanningContext;
use crate::images::{
    self, ALL_OTHERS, EMULATOR, ImageUnavailable, KnownImage, LocalImage, REAL, RUN, SKIPPED, STUB,
};

const NO_DEFAULT_STUB: &str = "tests do not run against the stub by default: provide the image, \
    or set `use: {SERVICE: real}` or `use: {SERVICE: stub}` under `system`";

/// The candidates for a container's implementation.
pub(super) struct Selection<'a> {
    pub(super) spec: &'a ContainerSpec<'a>,
    /// The implementation that `use` selects. `real` yields the installed program here.
    pub(super) selected: Option<ContainerImplementation>,
    pub(super) settings: Option<SourceFile>,
    /// Whether `use` names a program for this container, not its image. It then replaces the command.
    pub(super) names_program: bool,
    /// The substitute that the image or the command suggests, if either is well known.
    known: Option<ContainerImplementation>,
    /// See [`ResolvedContainer::emulator`].
    pub(super) emulator: Option<&'static str>,
    /// The result of the image lookup, or `None` if the selection rules out the image.
    image: Option<Result<LocalImage, ImageUnavailable>>,
}

impl<'a> Selection<'a> {
    /// Applies `use`, and looks up the image unless that selects a substitute.
    pub(super) fn new(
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
        let entry = spec.chosen.as_ref().or(by_image);
        // `patroni: real` applies to every container that would use that emulator, unless the
        // container has its own entry `emulator`.
        let declared = spec.declared.as_ref().filter(|it| it.name != EMULATOR);
        let by_emulator = entry.or(declared).map(|chosen| &*chosen.name).or(builtin);
        let by_emulator = by_emulator.and_then(|name| programs.get(name));
        let by_emulator = by_emulator.filter(|it| it.implementation().is_real());
        let others = programs.get(ALL_OTHERS).filter(|it| match (&*it.name, &known) {
            (REAL, _) | (EMULATOR, Some(Emulator(_))) => true,
            // An image that is built on a base image contains the user's own program.
            (EMULATOR, known) => *known == Some(Shell) && spec.wanted.build.is_none(),
            (_, known) => known.is_none(),
        });
        let chosen = by_emulator.or(entry).or(spec.declared.as_ref()).or(others);
        let selected = match (chosen, builtin) {
            (Some(chosen), Some(name)) if chosen.name == EMULATOR => {
                Some(ContainerImplementation::from_name(name))
            }
            (Some(chosen), None) if chosen.name == EMULATOR => {
                let message = format!("Squall has no emulator for {}", spec.image_name());
                let help = "set `use` to `real`, `stub` or the name of an emulator".to_owned();
                return Err(ResolveError::Image(message, help));
            }
            _ => chosen.map(|chosen| chosen.implementation()),
        };
        // `use: {mine/lb: haproxy}` declares which well-known program a custom image runs.
        let named = by_image.or(declared).map(|chosen| chosen.implementation());
        let emulator = [&selected, &known, &named].into_iter().find_map(|one| match one {
            Some(Emulator(name)) => Some(*name),
            _ => None,
        });
        // A command that starts `squall-service` selects the same program in-process.
        let may_run_image =
            chosen.map_or(images::builtin_program(&argv).is_none(), |it| it.name == REAL);
        let image = context.images.filter(|_| may_run_image).map(|find| find(&spec.wanted));
        // Docker and Kubernetes obtain their own images, and report their own errors.
        if let Some(Err(ImageUnavailable::Broken(reason))) = &image
            && !context.is_real_platform
        {
            let (image, name) = (&spec.wanted.reference, &spec.name);
            let message = format!("cannot use the image {image}: {reason}");
            let is_built = spec.wanted.build.is_some();
            let no_build = if is_built { " pass `--no-build` to run without it," } else { "" };
            let help = format!(
                "fix the image,{no_build} or select another implementation, such as `--use {name}=stub`"
            );
            return Err(ResolveError::Image(message, help));
        }
        let for_container =
            spec.chosen.as_ref().or(spec.declared.as_ref().filter(|_| entry.is_none()));
        Ok(Self {
            spec,
            selected,
            settings: chosen.and_then(|chosen| chosen.settings.clone()),
            names_program: for_container.is_some_and(|it| it.name != EMULATOR),
            known,
            emulator,
            image,
        })
    }

    /// Returns a hint on how to obtain the image, if it was looked up and is absent.
    pub(super) fn missing_image_hint(&self) -> Option<&str> {
        use ImageUnavailable::{Absent, Broken, NotPulled, PullFailed};
        let (Absent(hint) | Broken(hint) | NotPulled(hint) | PullFailed(hint)) =
            self.image.as_ref()?.as_ref().err()?;
        Some(hint)
    }

    /// Returns the setting that replaces an emulator with the image or the installed program.
    pub(super) fn real_program_hint(&self) -> String {
        format!("set `use: {{{}: real}}` under `system` to run the real program", self.spec.name)
    }

    /// Returns true if the image is absent only because the current command does not pull.
    pub(super) fn awaits_pull(&self) -> bool {
        // A misspelled official image cannot be pulled.
        matches!(self.image, Some(Err(ImageUnavailable::NotPulled(_))))
            && self.selected.is_none()
            && images::suggest_name(&self.spec.wanted.reference).is_none()
    }

    fn local_image(&self) -> Option<&LocalImage> {
        self.image.as_ref()?.as_ref().ok()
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
        self.local_image().is_some_and(is_in_image) || self.spec.provided_paths().any(provides)
    }

    /// Chooses the implementation. If `is_stub_allowed` is false, the stub is used only if the
    /// scenario selects it.
    pub(super) fn choose(
        &self,
        is_stub_allowed: bool,
        context: &PlanningContext<'_>,
    ) -> Resolution {
        let preferred = self.local_image().cloned().map(Image).or(self.selected.clone());
        let resolution = match (preferred, &self.known) {
            (Some(implementation), _) => self.build(implementation, context),
            (None, Some(Skipped)) if self.spec.is_dependency => {
                let message = "a service depends on this one, but its image is absent".to_owned();
                let help = format!(
                    "{}; or exclude it under `system`: `exclude: [{}]`",
                    self.missing_image_hint().unwrap_or("provide the image"),
                    self.spec.name
                );
                Err(ResolveError::Image(message, help))
            }
            (None, Some(known)) => self.build(known.clone(), context),
            (None, None) => self.choose_for_unknown_image(is_stub_allowed, context),
        };
        match resolution {
            // The platform runs the image, so the implementation is never loaded from these values.
            Err(_) if context.is_real_platform => self.build(Stub, context),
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
                "did you mean `{suggestion}`? If this is your own image, select its implementation in a scenario file: `use: {{{name}: stub}}`"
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
            Some(Stub) if let Some(Err(ImageUnavailable::PullFailed(reason))) = &self.image => {
                let help = format!(
                    "to run with the stub instead, pass `--pull never` or `--use {name}=stub`"
                );
                Err(ResolveError::Image(reason.clone(), help))
            }
            Some(default) => self.build(default, context),
            None => {
                let image = spec.image.as_deref().unwrap_or("that it builds");
                let message =
                    format!("cannot determine which program to run for the image {image}");
                let help = format!(
                    "select its implementation in the scenario file: `use: {{{name}: PROGRAM}}`"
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
        let is_image_emulator = image.map(KnownImage::implementation).is_some_and(|default| {
            default.is_emulator() && (default == implementation || implementation == Shell)
        });
        let command::Invocation { implementation, args, notes, ignored, is_skipped_job } =
            command::invocation(self, implementation, context)?;
        let program = implementation.program();
        let Some(mut load) = (context.load)(program) else {
            let message = format!("unknown program `{program}`");
            let help = match nearest(program, [REAL, RUN, EMULATOR, STUB, SKIPPED])
                .filter(|it| *it != program)
            {
                Some(value) => format!("did you mean `{value}`?"),
                None => images::NO_PROGRAM.to_owned(),
            };
            return Err(ResolveError::Container(message, help));
        };
        let mut warnings = Vec::new();
        let swallows_signal =
            |line: &[String]| images::shell::swallows_stop_signal(&spec.base, line);
        // `argv` omits the shell of a simple command, and keeps any other.
        let runs_installed_shell =
            implementation == Installed && self.settings.is_none() && swallows_signal(&spec.argv());
        let has_real_shell = runs_image
            || runs_installed_shell
            || context.is_real_platform
            || implementation == Shell;
        if !has_real_shell && swallows_signal(&spec.command) {
            let (warning, help) = images::shell::SIGNAL_NOT_FORWARDED;
            let message = format!("{}: {warning}", spec.name);
            warnings.push(Diagnostic::at(spec.command_origin.clone(), message).help(help));
            load = images::shell::as_child_of_dash(load, image.and_then(|image| image.stop_signal));
        }
        if let Some(hint) = self.missing_image_hint() {
            load = load.assuming(hint);
        }
        let mut unsupported = Vec::new();
        if implementation.is_emulator() && !context.is_real_platform {
            let hint = self.real_program_hint();
            load = with_help(load, format!("this message is from the {program} emulator; {hint}"));
            for hook in spec.hooks.iter().filter(|hook| !hook.value.is_empty()) {
                if (context.check_command)(&spec.expand(&hook.value)).is_err() {
                    let message =
                        format!("{}: the shell emulator does not support this hook", spec.name);
                    unsupported.push(Diagnostic::at(hook.origin.clone(), message).help(&hint));
                }
            }
        }
        let is_substitute = !runs_image && !context.is_real_platform && implementation != Skipped;
        if is_substitute
            && spec.uses_image_entrypoint
            && images::bitnami::configures_replica(&spec.base, &spec.env)
        {
            let message = format!(
                "{}: the image's entrypoint configures replication, which is not simulated",
                spec.name
            );
            let help =
                "runs are inconclusive; provide the image, and select no substitute in `use`";
            unsupported.push(Diagnostic::at(spec.origin.clone(), message).help(help));
        }
        let line = spec.line();
        Ok(ResolvedContainer {
            renders_templates: !runs_image
                && images::entry::renders_templates(program, spec.uses_image_entrypoint, &line),
            has_inlined_script: spec.script().is_some() && args.get(1..) == line.get(1..),
            command: line.join(" "),
            lacks_image_commands: !runs_image && !is_image_emulator,
            is_skipped_job,
            is_selected: self.selected.is_some(),
            settings: self.settings.clone(),
            emulator: self.emulator,
            unsupported,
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

/// Adds a help line to each error of a loader.
fn with_help(load: ProgramLoader, help: String) -> ProgramLoader {
    ProgramLoader::from(move |process: &ProcessSpec| {
        load.load(process).map_err(|mut errors| {
            errors.0.iter_mut().for_each(|error| error.add_help(&help));
            errors
        })
    })
}
