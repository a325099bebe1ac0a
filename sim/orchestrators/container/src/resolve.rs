//! Chooses the implementation of a container, for both Compose and Kubernetes.
//!
//! The first option that applies is used:
//!
//! 1. the program that the scenario selects
//! 2. the emulator for the image, or for the executable in the command, if all of the container's
//!    files are known. The PostgreSQL emulator is not used with real programs as clients, because
//!    it supports only a subset of SQL
//! 3. the image itself, if it is available locally
//! 4. the real program, if it is installed locally. This includes `python3` for a user's script
//!    whose image adds nothing else
//! 5. the stub, for the user's own services but never for well-known software
//!
//! A tool that is not on any request path is skipped. Anything else is rejected with an error that
//! lists the alternatives.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use squall_host::launch::SourceFile;
use squall_host::{Diagnostic, Diagnostics, Files, Origin, ProcessSpec, ProgramInfo};
use squall_record::{ContainerInfo, Implementation};

use crate::images::{
    self, EMULATOR, KnownImage, LocalImage, REAL, SHELL_PROGRAM, SKIPPED, STUB, WantedImage,
};
use crate::scripts;
use crate::{ChosenProgram, PlanningContext};

/// A container as described by its manifest.
pub struct ContainerManifest<'a> {
    pub name: &'a str,
    /// The program that the scenario selects for this container by name, rather than by image.
    pub chosen: Option<&'a ChosenProgram>,
    /// The image reference, or `None` if the container has only a build section.
    pub image: Option<&'a str>,
    pub deployed: &'a WantedImage,
    /// Whether the image has files that planning cannot inspect, such as those created by a
    /// Dockerfile's `RUN`.
    pub has_unseen_files: bool,
    /// The base image if the image is built, otherwise the image itself.
    pub base: &'a str,
    /// The mount points of files and volumes.
    pub mounted: &'a [&'a str],
    /// The command line as written in the manifest or Dockerfile.
    pub written: &'a [String],
    /// The command line, with the path of the script that it runs replaced by the script's text.
    pub script: Option<&'a [String]>,
    /// Reads a file in the container by path.
    pub text: &'a dyn Fn(&str) -> Option<String>,
    /// Whether the command line is passed to the image's own entrypoint.
    pub uses_image_entrypoint: bool,
    /// Whether other containers wait for this one to exit.
    pub is_job: bool,
    /// Whether the container has a TTY or an open stdin.
    pub is_interactive: bool,
}

/// The implementation chosen for a container, with its arguments and settings.
#[derive(Debug)]
pub struct ResolvedContainer {
    pub program: String,
    pub settings: Option<SourceFile>,
    pub args: Vec<String>,
    /// The well-known image that the container uses or is built on.
    pub image: Option<&'static KnownImage>,
    /// Whether the program differs from the one in the image, so that the image's other commands
    /// are unavailable.
    pub is_substitute: bool,
    /// The local image, if the container runs from the image's own files.
    pub deployed: Option<LocalImage>,
    /// A hint on how to obtain the image, if it is missing and another implementation is used.
    pub missing_image_hint: Option<String>,
    /// Notes on the parts of the command that are ignored.
    pub notes: Vec<String>,
}

impl ResolvedContainer {
    /// Returns a substitute for the health check `line`, which cannot be run, and a note about the
    /// substitution.
    pub fn substitute_health_check(&self, line: &str) -> (Vec<String>, String) {
        let port = self.image.and_then(|image| image.port);
        let option = self.args.iter().position(|arg| arg == "--port");
        let own = option.and_then(|at| self.args.get(at + 1)?.parse().ok());
        let (ask, instead) = match own.or(port).filter(|_| self.program == REAL) {
            Some(port) => {
                let ask = ["nc", "-z", "localhost", &port.to_string()].map(str::to_owned);
                let instead = format!("a TCP connection to port {port} is checked instead");
                (ask.to_vec(), instead)
            }
            None => {
                let instead = format!("the check passes while {} is running", self.program);
                (vec!["true".to_owned()], instead)
            }
        };
        (ask, format!("`{line}` is not run; {instead}"))
    }
}

/// Why a container has no usable implementation, as an error message and a help line.
#[derive(Debug)]
pub enum ResolveError {
    Image(String, String),
    Command(String, String),
}

/// Builds the run record entry for a container that runs `program` with the given process spec.
pub fn container_info(
    (name, image): (String, Option<String>),
    program: &str,
    launch: &ProcessSpec,
    facts: &ProgramInfo,
) -> ContainerInfo {
    let by = match program {
        REAL if launch.image.is_some() => Implementation::Image,
        REAL => Implementation::RealProgram,
        SKIPPED => Implementation::Skipped,
        STUB => Implementation::Stub,
        program if images::known_program(program).is_some() => Implementation::Emulator,
        _ => Implementation::Service,
    };
    let started = facts.program.as_ref().or(launch.args.first()).filter(|_| program == REAL);
    let program = started.map_or(program, |it| it);
    ContainerInfo {
        name,
        image,
        implementation: by,
        program: program.to_owned(),
        version: None,
        assumed: facts.assumptions.clone(),
    }
}

/// Chooses the implementation of a container.
pub fn resolve_container(
    part: &ContainerManifest<'_>,
    around: &PlanningContext<'_>,
) -> Result<ResolvedContainer, ResolveError> {
    let argv = images::strip_wrappers(part.written);
    let image = part.known_image();
    // The command takes precedence over the image: `FROM postgres` with `CMD ["patroni", …]` is
    // Patroni.
    let known = images::known_executable(&argv).or(image);
    let ours = images::builtin_program(&argv);
    let double = known.and_then(KnownImage::emulator).or(ours);
    let chosen = part.selected_program(double, around)?;
    let is_named = chosen.is_some();
    let wants_image = match &chosen {
        Some(chosen) => chosen.name == REAL && chosen.settings.is_none(),
        None if ours.is_some() => false,
        // `image: nginx` together with `build:` declares that the build produces nginx.
        None if double.is_some() => {
            part.has_unseen_files && part.image.and_then(images::known).is_none()
        }
        None => match known {
            Some(known) => known.program == REAL,
            None => !around.programs.contains_key(images::ALL_OTHERS),
        },
    };
    let find = around.images.filter(|_| wants_image);
    let (deployed, lacks) = match find.map(|find| find(part.deployed)) {
        Some(Ok(found)) => (Some(found), None),
        Some(Err(lacks)) => (None, Some(lacks)),
        None => (None, None),
    };
    let program = match (chosen, double, known) {
        _ if deployed.is_some() => REAL.into(),
        (Some(program), ..) => program,
        (None, Some(double), _) => double.into(),
        (None, None, Some(known)) => known.program.into(),
        (None, None, None) if part.is_interpreted(&argv, around) => REAL.into(),
        (None, None, None) => part.user_service_program(around)?,
    };
    let double = image.and_then(KnownImage::emulator);
    let mut role = ResolvedContainer {
        is_substitute: double.is_none()
            || ![double, Some(SHELL_PROGRAM)].contains(&Some(&program.name)),
        program: program.name,
        settings: program.settings,
        args: Vec::new(),
        image,
        deployed,
        missing_image_hint: lacks,
        notes: Vec::new(),
    };
    if role.deployed.is_some() {
        role.is_substitute = false;
        return Ok(role); // the command is derived from the manifest and the image
    }
    if part.written.is_empty()
        && !is_named
        && !part.is_job
        && images::is_interactive_image(part.base)
    {
        // This can be intended: a container that only holds a volume, or a tool for `docker compose
        // run`.
        let command: &[&str] = if part.is_interactive { &["sleep", "infinity"] } else { &["true"] };
        SHELL_PROGRAM.clone_into(&mut role.program);
        role.args = command.iter().map(|word| (*word).to_owned()).collect();
        if !part.is_interactive {
            role.notes
                .push(format!("{} has no default service, so it exits immediately", part.base));
        }
        return Ok(role);
    }
    if let [entry] = part.written
        && argv.is_empty()
        && entry.rsplit('/').next().is_some_and(|name| name.starts_with("docker-entrypoint"))
        && (part.text)(entry).is_none() // a custom script may start the program itself
        && image.is_some()
    {
        let message = format!(
            "`{entry}` exits immediately without a command: overriding the entrypoint clears the image's command"
        );
        let own = images::real_command(image, &[], part.text).unwrap_or_default();
        let help = format!("append the image's command: `{}`", scripts::display_command(&own));
        return Err(ResolveError::Command(message, help));
    }
    // The stub never exits, so it cannot replace a job.
    if part.is_job && [STUB, SKIPPED].contains(&&*role.program) {
        SHELL_PROGRAM.clone_into(&mut role.program);
        let output;
        (role.args, output) = part.job_command(around);
        role.notes.extend(output);
    } else if role.program == REAL && role.settings.is_none() {
        role.args =
            part.real_command(image, argv, is_named, role.missing_image_hint.as_deref(), around)?;
        let program = role.args.first().map_or("", |program| program);
        if !images::interpreter_names(program).is_empty() {
            let instead = part.image.map_or(String::new(), |image| format!(", not from {image}"));
            let what = format!("`{program}` and its packages come from the local machine{instead}");
            role.notes.push(what);
        }
    } else if ![REAL, SKIPPED].contains(&&*role.program) {
        role.apply_command(part, argv, around)?;
    }
    if role.program == SHELL_PROGRAM {
        role.args = images::shell::with_image_shell(part.base, role.args);
    }
    Ok(role)
}

impl ContainerManifest<'_> {
    /// Returns the supported part of a job's command, and a note that lists the skipped parts, if
    /// any.
    fn job_command(&self, around: &PlanningContext<'_>) -> (Vec<String>, Option<String>) {
        let line = self.script.unwrap_or(self.written);
        if !line.is_empty() && (around.check_command)(line).is_ok() {
            return (line.to_vec(), None);
        }
        match scripts::partly(line, around.check_command) {
            Some((line, skipped)) => {
                let left = skipped.join("`, `");
                (line, Some(format!("in this job, `{left}` is skipped and treated as successful")))
            }
            None => {
                let output = "this job is skipped and treated as successful";
                (vec!["true".to_owned()], Some(output.to_owned()))
            }
        }
    }

    /// Returns the image names to match on: the container's image and its base image.
    fn images(&self) -> [&str; 2] {
        [self.image.unwrap_or(self.base), self.base]
    }

    /// Returns the well-known image that the container uses or is built on.
    fn known_image(&self) -> Option<&'static KnownImage> {
        let [image, base] = self.images();
        let by_name = [image, base].into_iter().find_map(images::known);
        let alike = || images::match_mirror(image, self.mounted).filter(|_| image == base);
        by_name.or_else(alike)
    }

    /// Returns the program that the scenario selects for this container.
    fn selected_program(
        &self,
        double: Option<&str>,
        around: &PlanningContext<'_>,
    ) -> Result<Option<ChosenProgram>, ResolveError> {
        let programs = around.programs;
        let mut images = self.images().into_iter();
        let by_image = || images.find_map(|image| images::selected_program(programs, image));
        let chosen = self.chosen.or_else(by_image);
        // `real: [patroni]` applies to every container that would use that emulator.
        let name = chosen.map(|chosen| &*chosen.name).or(double);
        let real = name.and_then(|name| programs.get(name)).filter(|it| it.name == REAL);
        let mut chosen = real.or(chosen).cloned();
        if let Some(program) = chosen.as_mut().filter(|chosen| chosen.name == EMULATOR) {
            let [shown, _] = self.images();
            double.unwrap_or_default().clone_into(&mut program.name);
            if double.is_none() {
                let message = format!("Squall has no emulator for {shown}");
                let help = format!("remove `{}` from `emulate:` in the scenario file", self.name);
                return Err(ResolveError::Image(message, help));
            }
        }
        Ok(chosen)
    }

    /// Returns true if a locally installed interpreter can run the user's script as the image
    /// would.
    fn is_interpreted(&self, argv: &[String], around: &PlanningContext<'_>) -> bool {
        let is_plain = self.deployed.build.is_none() && self.script.is_none();
        is_plain
            && !around.programs.contains_key(images::ALL_OTHERS)
            && self.image.is_some_and(|image| images::runs_interpreter(image, argv))
            && find_installed(argv, around).is_ok()
    }

    /// Chooses the implementation for one of the user's own services.
    fn user_service_program(
        &self,
        around: &PlanningContext<'_>,
    ) -> Result<ChosenProgram, ResolveError> {
        if let Some(program) = around.programs.get(images::ALL_OTHERS) {
            return Ok(program.clone());
        }
        let slip =
            self.image.filter(|_| self.deployed.build.is_none()).and_then(images::suggest_name);
        if let Some(meant) = slip {
            let message = format!(
                "there is no official image {image}",
                image = images::plain(self.image.unwrap_or_default())
            );
            let help = format!(
                "did you mean `{meant}`? If this is your own image, select its implementation in a scenario file: `programs: {{{}: stub}}`",
                self.name
            );
            return Err(ResolveError::Image(message, help));
        }
        if let Some(stand_in) = around.default_program {
            return Ok(stand_in.into());
        }
        let what = match self.image {
            Some(image) => format!("the image {image}"),
            None => "the image that it builds".to_owned(),
        };
        let help = format!(
            "select its implementation in the scenario file: `programs: {{{}: PROGRAM}}`",
            self.name
        );
        let message = format!("cannot determine which program to run for {what}");
        Err(ResolveError::Image(message, help))
    }

    /// Returns the command line of a real program. The executable must be installed unless the
    /// scenario selected the program explicitly.
    fn real_command(
        &self,
        image: Option<&KnownImage>,
        argv: Vec<String>,
        is_named: bool,
        lacks: Option<&str>,
        around: &PlanningContext<'_>,
    ) -> Result<Vec<String>, ResolveError> {
        let ([shown, _], name) = (self.images(), self.name);
        let argv = self.script.map_or(argv, <[String]>::to_vec);
        // `programs: {mine/lb: haproxy}` declares which well-known image a custom image resembles.
        let mut images = self.images().into_iter();
        let like = || {
            let double =
                images.find_map(|image| images::selected_program(around.programs, image))?;
            images::known_program(&double.name)
        };
        let Some(command) = images::real_command(image.or_else(like), &argv, self.text) else {
            let message = format!("cannot determine the command of image {shown}");
            let bring = lacks.map(|lacks| format!("{lacks}; or ")).unwrap_or_default();
            let help = format!(
                "{bring}set the command in the scenario file: `programs: {{{name}: {{run: [PROGRAM, ARGUMENT]}}}}`"
            );
            return Err(ResolveError::Image(message, help));
        };
        match find_installed(&command, around) {
            Ok(found) => Ok(found),
            // Load errors are reported later, together with the container's other diagnostics.
            Err(_) if is_named => Ok(command),
            Err(why) => {
                let message = format!(
                    "Squall has no emulator for {shown}, and {reason}",
                    reason = why.message
                );
                Err(ResolveError::Image(message, missing_program_help(name, &why, lacks)))
            }
        }
    }
}

impl ResolvedContainer {
    /// Extracts the program's arguments from the container's command, or switches to the shell
    /// emulator to run the whole command.
    fn apply_command(
        &mut self,
        part: &ContainerManifest<'_>,
        mut argv: Vec<String>,
        around: &PlanningContext<'_>,
    ) -> Result<(), ResolveError> {
        let program = &mut self.program;
        let is_chosen = part.chosen.is_some() || images::known_program(program).is_none();
        if let Some(script) = part.script {
            match (around.check_command)(script) {
                Err(reason) if is_chosen && program != SHELL_PROGRAM => {
                    let line = scripts::display_command(script);
                    let what = format!("the script `{line}` is not run: {reason}");
                    self.notes.push(what);
                }
                // If the image has no other implementation, the shell emulator reports the
                // unsupported commands.
                _ => argv = script.to_vec(),
            }
        }
        let is_for_shell = || images::is_script(&argv) || (around.check_command)(&argv).is_ok();
        if !is_chosen && images::arguments(program, &argv).is_none() && is_for_shell() {
            SHELL_PROGRAM.clone_into(program);
        }
        let is_option = argv.first().is_some_and(|word| word.starts_with('-'));
        if let Some(args) = images::arguments(program, &argv) {
            self.args = args;
        } else if is_chosen && part.uses_image_entrypoint && is_option && program != STUB {
            // Options without a command go to the image's default program.
            self.args = argv;
        } else if is_chosen {
            let line = scripts::display_command(&argv);
            let what = format!(
                "the container's command `{line}` is not run: Squall runs the program `{program}` instead"
            );
            self.notes.push(what);
        } else {
            let line = scripts::display_command(&argv);
            let message = format!("the {program} emulator does not support the command `{line}`");
            let help = "run the program directly, without a wrapper script";
            return Err(ResolveError::Command(message, help.to_owned()));
        }
        Ok(())
    }
}

/// Returns the help line for a container that needs a real program that is not installed. `why` is
/// the load error and `image` is a hint on how to obtain the image.
fn missing_program_help(name: &str, why: &Diagnostic, image: Option<&str>) -> String {
    let install = why.help.as_deref().unwrap_or("install it");
    let install = [image, Some(install)].into_iter().flatten().collect::<Vec<_>>().join("; ");
    format!(
        "{install}; or select its implementation in a scenario file, `programs: {{{name}: {{run: [PROGRAM, ARGUMENT]}}}}`, or exclude it, `exclude: [{name}]`"
    )
}

/// Maps a command to a locally installed executable. For example, `mariadbd` can replace `mysqld`.
fn find_installed(
    command: &[String],
    around: &PlanningContext<'_>,
) -> Result<Vec<String>, Diagnostic> {
    let Some(real) = (around.load)(REAL) else {
        return Err(Diagnostic::new(
            "this environment can run only emulators, not unmodified programs",
        ));
    };
    let first = command.first().map_or("", |first| first);
    let known = images::known_executable(command);
    let kin = known.map_or_else(|| images::interpreter_names(first), |known| known.executables);
    let kin = kin.iter().map(|name| [&[(*name).to_owned()], &command[1..]].concat());
    let mut why = None;
    for command in std::iter::once(command.to_vec()).chain(kin) {
        let launch =
            ProcessSpec { args: command.clone(), files: Files::none(), ..ProcessSpec::default() };
        match real.load(&launch) {
            Ok(_) => return Ok(command),
            Err(Diagnostics(list)) => why = why.or(list.into_iter().next()),
        }
    }
    Err(why.unwrap_or_else(|| {
        Diagnostic::new("the container's program is not installed on the local machine")
    }))
}

/// The name of the emulator that supports only part of SQL, and the warning about this limit.
/// Planning cannot check the queries that a real client will send.
const PARTIAL: (&str, &str) = ("postgres", "the PostgreSQL emulator supports only a subset of SQL");

/// Containers that should fall back from their emulator to the real program, collected during
/// planning.
#[derive(Debug, Default)]
pub struct Fallbacks {
    /// The first unsupported setting of each container whose emulator rejects its input, keyed by
    /// the container's name in the scenario.
    refused: RefCell<BTreeMap<String, Diagnostic>>,
    /// Containers that use the [`PARTIAL`] emulator without the scenario having selected it.
    partial: RefCell<BTreeMap<String, (WantedImage, Origin)>>,
    /// Whether the system runs a real program that is not well known, and so may connect to any
    /// service.
    has_unknown: Cell<bool>,
    /// The words in the environment values of well-known real programs. A service named here is
    /// assumed to receive connections from them.
    env_words: RefCell<BTreeSet<String>>,
}

impl Fallbacks {
    /// Records the implementation of a container whose input loaded successfully. `names` are all
    /// the names that a scenario can use for it.
    pub fn record_loaded(
        &self,
        names: &[&str],
        program: &str,
        launch: &ProcessSpec,
        deployed: &WantedImage,
        origin: &Origin,
        around: &PlanningContext<'_>,
    ) {
        if program == REAL && images::known(&deployed.reference).is_some() {
            let is_other = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
            let words = launch.env.values().flat_map(|value| value.split(is_other));
            self.env_words.borrow_mut().extend(words.map(str::to_owned));
        } else if program == REAL {
            self.has_unknown.set(true);
        }
        let programs = around.programs;
        let is_named = names.iter().any(|name| programs.contains_key(*name))
            || images::selected_program(programs, &deployed.reference).is_some();
        if program == PARTIAL.0 && !is_named {
            let about = (deployed.clone(), origin.clone());
            self.partial.borrow_mut().insert(names[0].to_owned(), about);
        }
    }

    /// Records that a container must fall back to the real program, if possible. Returns the load
    /// errors, with help added.
    pub fn record_rejected(
        &self,
        name: &str,
        program: &str,
        deployed: &WantedImage,
        refused: Diagnostics,
        around: &PlanningContext<'_>,
    ) -> Vec<Diagnostic> {
        let are_unsupported = refused.all_unsupported();
        let Diagnostics(mut refused) = refused;
        match are_unsupported.then(|| check_real_program(program, deployed, around)).flatten() {
            None => return refused,
            Some(Ok(())) if around.programs.contains_key(name) => {
                let way = format!("run the real program instead: `real: [{name}]`");
                refused.iter_mut().for_each(|one| one.add_help(&way));
            }
            Some(Ok(())) => {
                let first = refused[0].clone();
                self.refused.borrow_mut().entry(name.to_owned()).or_insert(first);
            }
            Some(Err(install)) => {
                let way =
                    format!("Squall falls back to the real program if it is installed: {install}");
                refused.iter_mut().for_each(|one| one.add_help(&way));
            }
        }
        refused
    }

    /// Finds the containers that use the [`PARTIAL`] emulator and may receive queries from real
    /// programs. Returns those that can fall back to the real server, and a warning for each of the
    /// others.
    fn resolve_partial(
        self,
        around: &PlanningContext<'_>,
    ) -> (BTreeMap<String, Diagnostic>, Vec<Diagnostic>) {
        let (program, message) = PARTIAL;
        let (mut replaced, mut warnings) = (BTreeMap::new(), Vec::new());
        let (has_unknown, asked) = (self.has_unknown.get(), self.env_words.into_inner());
        let partial = self.partial.into_inner().into_iter();
        for (name, (deployed, origin)) in
            partial.filter(|(name, _)| has_unknown || asked.contains(name))
        {
            let why = Diagnostic::at(origin, format!("{name}: {message}"));
            match check_real_program(program, &deployed, around) {
                Some(Err(install)) => {
                    let help = format!("for full SQL support, {install}");
                    warnings.push(why.help(help));
                }
                _ => drop(replaced.insert(name, why)),
            }
        }
        (replaced, warnings)
    }
}

/// Checks whether the real program can replace its emulator. The error is an installation hint.
fn check_real_program(
    program: &str,
    deployed: &WantedImage,
    around: &PlanningContext<'_>,
) -> Option<Result<(), String>> {
    let executable = images::known_program(program)?.executables.first()?;
    if around.images.is_some_and(|find| find(deployed).is_ok()) {
        return Some(Ok(()));
    }
    let found = find_installed(&[(*executable).to_owned()], around);
    Some(found.map(drop).map_err(|why| why.help.unwrap_or_default()))
}

/// Builds a plan, falling back to the real program wherever an emulator does not support its input.
/// Each fallback produces a warning with the source line.
pub fn with_real_programs<P>(
    around: &PlanningContext<'_>,
    plan: impl Fn(&PlanningContext<'_>, &Fallbacks) -> Result<P, Diagnostics>,
) -> Result<(P, Vec<Diagnostic>), Diagnostics> {
    let mut programs = around.programs.clone();
    let mut warnings = Vec::new();
    loop {
        let handed = Fallbacks::default();
        let around = PlanningContext { programs: &programs, ..*around };
        let planned = plan(&around, &handed);
        let (replaced, lacking) = match planned {
            Ok(_) => handed.resolve_partial(&around),
            Err(_) => (handed.refused.take(), Vec::new()),
        };
        if replaced.is_empty() {
            warnings.extend(lacking);
            return planned.map(|plan| (plan, warnings));
        }
        for (name, why) in replaced {
            let message = format!(
                "{reason}, so {name} falls back to the real program instead of the emulator",
                reason = why.message
            );
            warnings.push(Diagnostic { message, ..why });
            programs.insert(name, REAL.into());
        }
    }
}
