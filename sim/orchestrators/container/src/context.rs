//! The programs and images that a caller provides for planning.

use std::collections::BTreeMap;

use squall_host::Origin;
use squall_host::launch::{ProgramLoader, SourceFile};

use crate::ContainerImplementation;
use crate::images::{IMAGE, ImageSource};

/// Planning inputs that do not come from Compose files or manifests.
pub struct PlanningContext<'a> {
    /// The entries of `use`, keyed by service name, image (with or without tag), emulator name, or
    /// a pattern ending in `*`.
    pub programs: &'a BTreeMap<String, ChosenProgram>,
    /// Returns the loader for a program name.
    pub load: &'a dyn Fn(&str) -> Option<ProgramLoader>,
    /// Checks that a command, such as a healthcheck, can be run in a container. The error gives the
    /// reason.
    pub check_command: &'a dyn Fn(&[String]) -> Result<(), String>,
    /// Finds, builds or pulls an image.
    pub images: &'a ImageSource<'a>,
    /// Whether the system runs on Docker or Kubernetes, where every image runs unmodified.
    pub is_real_platform: bool,
}

/// An implementation that a scenario, the command line or a Compose file selects.
#[derive(Clone, Debug, Default)]
pub struct ChosenProgram {
    pub name: String,
    /// See [`squall_host::ProcessSpec::settings`].
    pub settings: Option<SourceFile>,
    pub origin: Option<Origin>,
}

impl ChosenProgram {
    /// Returns the substitute that the name selects, or `None` for the image.
    pub fn substitute(&self) -> Option<ContainerImplementation> {
        (self.name != IMAGE).then(|| ContainerImplementation::from_name(&self.name))
    }

    /// Returns true if the name selects the image or an installed program.
    pub fn is_real(&self) -> bool {
        self.substitute().is_none_or(|substitute| substitute.is_real())
    }
}

impl From<&str> for ChosenProgram {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}
