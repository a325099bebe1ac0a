//! The shared context of commands. Opens the FILE argument as a testbed, and prints the errors.

use std::num::NonZeroUsize;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use squall_host::Diagnostics;
use squall_record::{Invocation, Selection, option_words};
use squall_scenario::ProgramRegistry;
use squall_scenario::file::relocate;
use squall_sweep::{Executor, Stop};
use squall_testbed::{
    Findings, Frontend, OpenError, PlannedRun, Project, Request, Source, Target, Testbed,
};

use crate::args::SelectedRun;
use crate::excerpt::reject_project;
use crate::exit::{
    CommandExit, inconclusive, print_stderr, reject_input, simulator_error, stopped,
};
use crate::interrupt::InterruptSignal;
use crate::record::reject_as_scenario;

#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) programs: ProgramRegistry,
    pub(crate) invocation: Invocation,
    pub(crate) frontend: Arc<dyn Frontend>,
    pub(crate) jobs: Option<NonZeroUsize>,
    /// If the command repeats a recorded failure, the findings that were accepted in it. Those that have been
    /// accepted since do not apply.
    pub(crate) recorded_findings: Option<Vec<String>>,
}

impl Context {
    pub(crate) fn with_programs(&self, programs: ProgramRegistry) -> Self {
        Self { programs, ..self.clone() }
    }

    /// Returns an executor. While it exists, a termination signal stops its pools instead of the process.
    pub(crate) fn executor(&self) -> Result<Executor, CommandExit> {
        let default = Executor::new(self.frontend.clone());
        let interrupt = InterruptSignal::new().map_err(simulator_error)?;
        Ok(Executor {
            jobs: self.jobs.unwrap_or(default.jobs),
            interrupt: Some(Rc::new(interrupt)),
            ..default
        })
    }

    /// Returns true if the deadline has been reached, which makes discovery and the baseline fail.
    pub(crate) fn is_past_deadline(&self) -> bool {
        self.frontend.deadline().is_some_and(|end| Instant::now() >= end)
    }

    /// Returns the request to simulate a file, with its findings.
    pub(crate) fn request(
        &self,
        file: &Path,
        selection: &Selection,
    ) -> Result<Request, Diagnostics> {
        reject_as_scenario(file)?;
        let source = Source::File(file.to_owned());
        let findings = Findings { source: file.to_owned(), only: self.recorded_findings.clone() };
        Ok(Request {
            findings: Some(findings),
            ..Request::new(source, selection.clone(), self.programs.clone(), self.frontend.clone())
        })
    }

    pub(crate) fn project(
        &self,
        file: &Path,
        selection: &Selection,
    ) -> Result<Project, Diagnostics> {
        Project::read(self.request(file, selection)?)
    }

    pub(crate) fn open(
        &self,
        file: &Path,
        selection: &Selection,
        target: Target,
    ) -> Result<Testbed, OpenError> {
        Testbed::open(self.read_for(file, selection, target)?)
    }

    pub(crate) fn read_for(
        &self,
        file: &Path,
        selection: &Selection,
        target: Target,
    ) -> Result<Project, Diagnostics> {
        Project::read(Request { target, ..self.request(file, selection)? })
    }

    /// Opens the testbed of a simulated run, and plans the run. Prints any error.
    pub(crate) fn plan(&self, run: &mut SelectedRun) -> Result<(Testbed, PlannedRun), CommandExit> {
        let file = &run.file.path;
        run.file.note.iter().for_each(print_stderr);
        let testbed = self.open(file, &run.selection, Target::Simulation);
        let testbed = testbed.map_err(self.reject(file))?;
        let testbed = crate::replay::select_experiments(run, testbed);
        let planned = testbed.plan(run.seed).map_err(reject_input)?;
        Ok((testbed, planned))
    }

    /// Returns the command that runs the file `to`, whose scenario is from the file `from`.
    pub(crate) fn saved_scenario_command(&self, from: &Path, to: &Path) -> String {
        let mut replay = self.invocation.replay(to, &Selection::default(), None);
        if let Some(root) = relocate::required_permission(from, to) {
            replay
                .invocation
                .grants
                .extend(option_words("--allow-path", &root.display().to_string()));
        }
        replay.command("run")
    }

    /// Returns a function that prints why `file` cannot be opened.
    pub(crate) fn reject(&self, file: &Path) -> impl Fn(OpenError) -> CommandExit + Copy {
        move |error| match error {
            _ if self.is_past_deadline() => stopped(Stop::Time),
            OpenError::Invalid(errors) => reject_project(file, &self.programs)(errors),
            OpenError::Simulator(error) => simulator_error(error),
            OpenError::NoWorkingRequest(_) | OpenError::Unchanged(_) => {
                inconclusive(format_args!("inconclusive: {error}"))
            }
        }
    }
}
