//! What to open, where it runs, and why it may fail to open.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_compose::ComposeProject;
use squall_container::FileSource;
use squall_host::Diagnostics;
use squall_record::{RunRecord, Selection, Summary};
use squall_scenario::file::client::ClientEnvironment;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan, WorkloadClient};

use crate::frontend::Frontend;

/// Everything that determines the runs of a project, except their seeds.
#[derive(Clone)]
pub struct Request {
    pub source: Source,
    pub selection: Selection,
    pub target: Target,
    /// The programs of the simulation. A real platform needs them too, for the probes.
    pub programs: ProgramRegistry,
    pub frontend: Arc<dyn Frontend>,
    pub findings: Option<Findings>,
    /// Reads the system's files. Set it to substitute a file, or to learn which ones are read.
    pub files: Option<FileSource>,
    /// Values for the variables that the scenario omits. See [`Scenario::supplied`].
    pub supplied: ClientEnvironment,
}

/// The origin of the scenario.
#[derive(Clone)]
pub enum Source {
    /// A scenario file, a Compose file or Kubernetes manifests.
    File(PathBuf),
    Code(Box<Code>),
}

/// A scenario that was built in memory.
#[derive(Clone)]
pub struct Code {
    pub scenario: Scenario,
    /// The directory that the scenario's paths are relative to.
    pub directory: PathBuf,
    /// Replaces the scenario's manifests in the simulation.
    pub services: Option<ComposeProject>,
    pub workloads: Vec<WorkloadClient>,
}

/// Where the runs are executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Simulation,
    /// Other machines simulate the runs, so this one needs a sandbox only for the probes.
    Workers,
    /// Docker or Kubernetes. The probes are simulated, because a measurement on a real platform would give the same
    /// seed different faults each time.
    Real,
}

/// The saved findings that apply to the runs.
#[derive(Clone)]
pub struct Findings {
    /// The file that they name as their source.
    pub source: PathBuf,
    /// If set, only the files with the same names as these.
    pub only: Option<Vec<String>>,
}

/// The reason why a project cannot run.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Invalid(#[from] Diagnostics),
    #[error("{}", describe(&.0.record.summary))]
    NoWorkingRequest(Box<NoWorkingRequest>),
    #[error(transparent)]
    Unchanged(crate::unchanged::UnchangedRelease),
    /// The local machine denies the sandbox, or a probe has no result.
    #[error("{0}")]
    Simulator(String),
}

/// A discovery run in which no request worked, or none that needs a datastore.
#[derive(Debug)]
pub struct NoWorkingRequest {
    pub record: RunRecord,
    /// The simulated system.
    pub plan: ScenarioPlan,
    /// The experiments that could show nothing, which a user may want to edit.
    pub scenario: Scenario,
}

impl Request {
    /// Creates a request for the simulation, without findings.
    pub fn new(
        source: Source,
        selection: Selection,
        programs: ProgramRegistry,
        frontend: Arc<dyn Frontend>,
    ) -> Self {
        Self {
            source,
            selection,
            target: Target::Simulation,
            programs,
            frontend,
            findings: None,
            files: None,
            supplied: ClientEnvironment::default(),
        }
    }

    /// Returns the directory that the scenario's paths are relative to.
    pub(crate) fn directory(&self) -> &Path {
        match &self.source {
            Source::File(file) => file.parent().unwrap_or(Path::new("")),
            Source::Code(code) => &code.directory,
        }
    }

    pub(crate) fn code(&self) -> Option<&Code> {
        match &self.source {
            Source::File(_) => None,
            Source::Code(code) => Some(code),
        }
    }

    /// Returns another scenario for this request's system.
    pub(crate) fn code_for(&self, scenario: Scenario) -> Code {
        Code {
            scenario,
            directory: self.directory().to_owned(),
            services: self.code().and_then(|it| it.services.clone()),
            workloads: self.code().map(|it| it.workloads.clone()).unwrap_or_default(),
        }
    }

    /// Returns true if a fingerprint covers all inputs of a plan, so that the results of probes can be cached.
    pub(crate) fn is_cacheable(&self) -> bool {
        self.code().is_none() && self.files.is_none()
    }
}

/// Returns why no request worked in a discovery run, followed by its notes.
fn describe(Summary { scenario, unsupported, notes, .. }: &Summary) -> String {
    let lines = notes.iter().flat_map(|note| note.lines()).flat_map(|line| ["\n  ", line]);
    format!("{scenario}: {}{}", unsupported.join("; "), String::from_iter(lines))
}
