//! The programs and images that a caller provides for planning.

use std::collections::BTreeMap;

use squall_host::Origin;
use squall_host::launch::{ProgramLoader, SourceFile};

use crate::images::ImageSource;

/// Planning inputs that do not come from Compose files or manifests.
pub struct PlanningContext<'a> {
    /// Program overrides, keyed by service name, image (with or without tag), or a pattern ending
    /// in `*`. They take precedence over the table of well-known images.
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
}

/// A program selected by a scenario.
#[derive(Clone, Debug, Default)]
pub struct ChosenProgram {
    pub name: String,
    /// See [`squall_host::ProcessSpec::settings`].
    pub settings: Option<SourceFile>,
    pub origin: Option<Origin>,
}

impl From<&str> for ChosenProgram {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}
