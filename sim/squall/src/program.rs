//! The two ways in which a test replaces an image: a binary, or code that is linked into the test.
//!
//! A guest becomes `use: {NAME: {run: …}}` in the scenario, and then differs in nothing from one of a
//! scenario file.

use std::path::{Path, PathBuf};

use squall_container::RUN;
use squall_guest::Guest;
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostics, ProcessSpec, Program};
use squall_scenario::file::relocate::rebase_path;
use squall_scenario::file::{Located, ScenarioProgram};

/// The argument of [`Test::program`](crate::Test::program).
pub enum ProgramSource {
    /// An unmodified program on the local machine.
    Guest(Box<Guest>),
    /// A function that reads the arguments, environment and files of a container, as the service's `main` does.
    Linked(ProgramLoader),
}

impl From<Guest> for ProgramSource {
    fn from(guest: Guest) -> Self {
        Self::Guest(Box::new(guest))
    }
}

impl<F> From<F> for ProgramSource
where
    F: Fn(&ProcessSpec) -> Result<Program, Diagnostics> + Send + Sync + 'static,
{
    fn from(load: F) -> Self {
        Self::Linked(load.into())
    }
}

/// Returns the value of `use` for a guest. `base` is the package directory, as the scenario file refers to it.
pub(crate) fn to_use(guest: &Located<Guest>, base: &Path) -> ScenarioProgram {
    let mut settings = Guest { base: Some(base.display().to_string()), ..guest.value.clone() };
    // The default would be the container's build context.
    settings.directory.get_or_insert_with(|| ".".to_owned().into());

    if let Some(path) = relative_executable(guest) {
        settings.command[0].value = path.display().to_string();
    }
    ScenarioProgram {
        settings: Some(squall_yaml::changes(&settings).expect("the keys are strings")),
        ..ScenarioProgram::named(guest.line, RUN)
    }
}

/// Returns true if a guest can be saved in a file of the project. Its variables may have credentials.
pub(crate) fn is_portable(guest: &Guest) -> bool {
    guest.env.is_empty() && relative_executable(guest).is_none_or(|path| path.is_relative())
}

/// Like [`executable`], but relative to the working directory if both are in one project. That path is the
/// same in every checkout.
fn relative_executable(guest: &Guest) -> Option<PathBuf> {
    let path = executable(guest)?;
    let name = path.file_name()?;
    let relative = rebase_path(&name.to_string_lossy(), &path, &directory(guest).join(name));
    Some(Path::new(".").join(relative))
}

/// Returns the absolute path of a guest's program, unless that is looked up in `PATH`.
pub(crate) fn executable(guest: &Guest) -> Option<PathBuf> {
    let program = guest.command.first().filter(|it| it.contains('/'))?;
    Some(directory(guest).join(&program.value))
}

/// Returns the absolute working directory of a guest.
pub(crate) fn directory(guest: &Guest) -> PathBuf {
    let package = package_directory();
    guest.directory.as_ref().map_or(package.clone(), |it| package.join(&it.value))
}

pub(crate) fn package_directory() -> PathBuf {
    std::env::current_dir().unwrap_or_default()
}
