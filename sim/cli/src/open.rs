//! Opens the FILE argument of a command as a testbed, and prints the errors.

use std::path::Path;

use squall_host::Diagnostics;
use squall_scenario::ProgramRegistry;
use squall_testbed::{OpenError, Project, Selection, Testbed};

use crate::excerpt::reject_project;
use crate::exit::{CommandExit, print_stderr, simulator_error};
use crate::record::reject_as_scenario;
use crate::terminal::frontend;

pub(crate) fn project(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<Project, Diagnostics> {
    reject_as_scenario(file)?;
    Project::read(file, selection, programs, frontend())
}

pub(crate) fn simulated(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<Testbed, OpenError> {
    Testbed::open(project(file, selection, programs)?)
}

pub(crate) fn real(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
) -> Result<Testbed, OpenError> {
    reject_as_scenario(file).map_err(Diagnostics::from)?;
    Testbed::open_real(file, selection, programs, frontend())
}

/// Returns a function that prints why `file` cannot be opened.
pub(crate) fn reject(
    file: &Path,
    programs: &ProgramRegistry,
) -> impl Fn(OpenError) -> CommandExit + Copy {
    move |error| match error {
        OpenError::Invalid(errors) => reject_project(file, programs)(errors),
        OpenError::Simulator(error) => simulator_error(error),
        OpenError::NoWorkingRequest(_) => {
            print_stderr(format_args!("inconclusive: {error}"));
            CommandExit::Inconclusive
        }
    }
}
