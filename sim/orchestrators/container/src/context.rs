//! The programs and images that a caller provides for planning.

use std::collections::BTreeMap;

use squall_host::Origin;
use squall_host::launch::{ProgramLoader, SourceFile};

use crate::ContainerImplementation;
use crate::images::ImageSource;

/// Planning inputs that do not come from Compose files or manifests.
pub struct PlanningContext<'a> {
    /// The entries of `use`, keyed by service name, image (with or without tag), emulator name, or
    /// a pattern ending in `*`.
    pub programs: &'a BTreeMap<String, ChosenProgram>,
    /// The program for images that have no other implementation. If `None`, such images are an
    /// error.
    pub default_program: Option<&'a str>,
    /// Returns the loader for a program name.
    pub load: &'a dyn Fn(&str) -> Option<ProgramLoader>,
    /// Checks that a command, such as a healthcheck, can be run in a container. The error gives the
    /// reason.
    pub check_command: &'a dyn Fn(&[String]) -> Result<(), String>,
    /// The source of locally available images, or `None` to disable the lookup.
    pub images: Option<&'a ImageSource<'a>>,
    /// The limits on the stub as the default program.
    pub stubs: StubPolicy<'a>,
    /// Whether the system runs on Docker or Kubernetes, where every image runs unmodified.
    pub is_real_platform: bool,
}

/// Keeps the stub from deciding a verdict that depends on the user's own code. It responds to every
/// request and never exits, so a test must neither run against it nor be replaced by it. A stub
/// that the scenario selects is always allowed.
#[derive(Clone, Copy, Debug, Default)]
pub struct StubPolicy<'a> {
    /// Whether the scenario has tests.
    pub is_forbidden: bool,
    /// A directory that holds tests. The stub is forbidden if any container has it.
    pub test_directory: Option<&'a str>,
    /// The containers that may be tests. They run in the shell emulator if it supports their
    /// command.
    pub possible_tests: &'a [String],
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
    /// Returns the implementation that the name selects.
    pub fn implementation(&self) -> ContainerImplementation {
        ContainerImplementation::from_name(&self.name)
    }
}

impl From<&str> for ChosenProgram {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}
