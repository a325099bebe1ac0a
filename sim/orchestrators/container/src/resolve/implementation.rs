//! The result of resolving a container.

use squall_host::launch::{ProgramLoader, SourceFile};
use squall_host::{Diagnostic, Origin, ProcessSpec, ProgramInfo};
use squall_record::{ContainerInfo, Implementation};

use crate::images::{self, INSTALLED, KnownImage, LocalImage, RUN, SHELL_PROGRAM, SKIPPED, STUB};
use crate::notes::PlanningNotes;

/// What runs in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerImplementation {
    /// The emulator of a well-known program, such as `nginx`.
    Emulator(&'static str),
    /// The shell emulator. Its arguments are a full command line, which may start other emulators.
    Shell,
    /// A Rust service, built in or registered by the user.
    Service(String),
    /// The container's own image.
    Image(LocalImage),
    /// A program that is installed on the local machine.
    Installed,
    Stub,
    /// Nothing runs, and the container's ports refuse connections.
    Skipped,
}

impl ContainerImplementation {
    /// Parses a value of `use` other than `image` and `emulator`.
    pub fn from_name(name: &str) -> Self {
        match name {
            INSTALLED | RUN => Self::Installed,
            STUB => Self::Stub,
            SKIPPED => Self::Skipped,
            SHELL_PROGRAM => Self::Shell,
            name => match images::known_program(name).and_then(KnownImage::emulator) {
                Some(emulator) => Self::Emulator(emulator),
                None => Self::Service(name.to_owned()),
            },
        }
    }

    /// Returns the name under which the implementation's loader is registered.
    pub fn program(&self) -> &str {
        match self {
            Self::Emulator(name) => name,
            Self::Shell => SHELL_PROGRAM,
            Self::Service(name) => name,
            Self::Image(_) | Self::Installed => RUN,
            Self::Stub => STUB,
            Self::Skipped => SKIPPED,
        }
    }

    /// Returns true if an unmodified program runs, from an image or from the local machine.
    pub fn is_real(&self) -> bool {
        matches!(self, Self::Image(_) | Self::Installed)
    }

    /// Returns true for the emulator of a well-known program and for the shell emulator.
    pub fn is_emulator(&self) -> bool {
        matches!(self, Self::Emulator(_) | Self::Shell)
    }

    pub fn is_stub(&self) -> bool {
        matches!(self, Self::Stub)
    }

    pub fn is_skipped(&self) -> bool {
        matches!(self, Self::Skipped)
    }

    /// Returns the image, if the container runs from its own.
    pub fn local_image(&self) -> Option<&LocalImage> {
        match self {
            Self::Image(image) => Some(image),
            _ => None,
        }
    }

    /// Returns true if the image is [`LocalImage::placeholder`].
    pub fn has_placeholder_image(&self) -> bool {
        self.local_image() == Some(&LocalImage::placeholder())
    }

    /// Builds the run record entry for a container with this implementation.
    pub fn container_info(
        &self,
        (name, image): (String, Option<String>),
        is_skipped_job: bool,
        process: &ProcessSpec,
        info: &ProgramInfo,
    ) -> ContainerInfo {
        let implementation = match self {
            _ if is_skipped_job => Implementation::Skipped,
            Self::Emulator(_) | Self::Shell => Implementation::Emulator,
            Self::Service(_) => Implementation::Service,
            Self::Image(_) => Implementation::Image,
            Self::Installed => Implementation::RealProgram,
            Self::Stub => Implementation::Stub,
            Self::Skipped => Implementation::Skipped,
        };
        let executable = info.program.as_ref().or(process.args.first()).filter(|_| self.is_real());

        let is_interpreter = |it: &&String| {
            matches!(self, Self::Installed) && !crate::images::interpreter_names(it).is_empty()
        };
        let packages = executable.filter(is_interpreter).map(|program| {
            let instead = image.as_ref().map(|image| format!(", not from {image}"));
            format!(
                "`{program}` and its packages come from the local machine{}",
                instead.unwrap_or_default()
            )
        });

        ContainerInfo {
            name,
            image,
            implementation,
            program: executable.map_or(self.program(), String::as_str).to_owned(),
            version: None,
            assumed: info.assumptions.iter().cloned().chain(packages).collect(),
            not_rebuilt: self.local_image().is_some_and(|image| image.not_rebuilt),
        }
    }
}

/// The implementation of a container, with everything that is needed to load it.
#[derive(Clone, Debug)]
pub struct ResolvedContainer {
    pub implementation: ContainerImplementation,
    pub load: ProgramLoader,
    pub settings: Option<SourceFile>,
    /// The program's arguments. Empty for an image, whose configuration determines them.
    pub args: Vec<String>,
    /// Whether `args` contain the text of a script file.
    pub has_inlined_script: bool,
    /// The container's command line, with scripts inlined.
    pub command: String,
    /// The well-known image that the container uses or is built on.
    pub image: Option<&'static KnownImage>,
    /// The emulator of the container's program, whether or not it is used.
    pub emulator: Option<&'static str>,
    /// Whether neither the image nor its own emulator runs, so that the image's other commands are
    /// unavailable.
    pub lacks_image_commands: bool,
    /// Whether nginx configuration templates must be rendered in place of the image's entrypoint.
    pub renders_templates: bool,
    /// Whether the container is a job whose whole command is replaced by `true` in the shell
    /// emulator.
    pub is_skipped_job: bool,
    /// Notes on the parts of the command that are ignored.
    pub notes: Vec<String>,
    /// Other settings that the implementation ignores.
    pub(crate) ignored: Vec<(String, Origin)>,
    pub(crate) warnings: Vec<Diagnostic>,
    /// Differences from the real system that could decide the verdict.
    pub(crate) unsupported: Vec<Diagnostic>,
}

impl ResolvedContainer {
    /// Adds the warnings and ignored settings from resolving the container to `notes`.
    pub fn report(&self, notes: &PlanningNotes) {
        notes.ignored.borrow_mut().extend(self.ignored.iter().cloned());
        notes.warnings.borrow_mut().extend(self.warnings.iter().chain(&self.unsupported).cloned());
        notes.unsupported.borrow_mut().extend(self.unsupported.iter().cloned());
    }

    /// Returns the listen port of a real program: its `--port` option, or its image's default.
    pub fn default_port(&self) -> Option<u16> {
        let option = self.args.iter().position(|arg| arg == "--port");
        let configured = option.and_then(|index| self.args.get(index + 1)?.parse().ok());
        let port = configured.or(self.image.and_then(|image| image.port));
        port.filter(|_| self.implementation.is_real())
    }

    /// Returns a substitute for the health check `line`, which cannot be run, and a note about the
    /// substitution.
    pub fn substitute_health_check(&self, line: &str) -> (Vec<String>, String) {
        let (command, instead) = match self.default_port() {
            Some(port) => {
                let command = ["nc", "-z", "localhost", &port.to_string()].map(str::to_owned);
                (command.to_vec(), format!("a TCP connection to port {port} is checked instead"))
            }
            None => {
                let program = self.implementation.program();
                (vec!["true".to_owned()], format!("the check passes while {program} is running"))
            }
        };
        (command, format!("`{line}` is not run; {instead}"))
    }
}
