//! The test builder. It holds the same typed values that scenario and Compose files are parsed
//! into.
//!
//! Errors are stored with the source line that caused them, and reported together when the test
//! runs. Out of scope: running (`run`).

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::ops::Range;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use squall_check::{Invariant, InvariantRegistry};
use squall_compose as compose;
use squall_container::WithOrigin;
use squall_guest::Guest;
use squall_host::launch::ProgramLoader;
use squall_host::{
    Diagnostic, Diagnostics, Host, Origin, ProcessSpec, Program, ProgramInfo, Shutdown,
};
use squall_record::Selection;
use squall_scenario::file::{self, ExitRule, Located, Recovery, StartMode, SystemManifests};
use squall_scenario::{ProjectPermissions, Scenario};
use tempfile::TempDir;

use crate::budget::{FaultSchedule, Faults};
use crate::client::{self, Client};
use crate::fault::Fault;
use crate::generated::Functions;
use crate::operation::Operation;
use crate::phase::{self, Phase};
use crate::program::{self, ProgramSource};
use crate::run::{Run, RunCheck};
use crate::seeds::SeedSource;
use crate::service::{self, Service};
use crate::workload::{AsyncWork, Workload, WorkloadValue};

/// A builder for a simulation test. Its methods can be chained, and [`Test::run`] can be called any
/// number of times.
#[derive(Clone)]
pub struct Test {
    /// The scenario built so far. It does not yet include `faults` or, for a test without phases,
    /// the duration.
    pub(crate) scenario: Scenario,
    /// The scenario as it was read, if it is from a file.
    pub(crate) from_file: Option<Scenario>,
    /// The options that the command line would have.
    pub(crate) selection: Selection,
    /// The invariants that the scenario file and its findings can name.
    pub(crate) invariants: InvariantRegistry,
    /// The base directory of the files that the scenario refers to, or `None` if the system is
    /// defined by `services`.
    pub(crate) directory: Option<PathBuf>,
    pub(crate) services: Vec<compose::ComposeService>,
    /// The directory of a Compose file with `services`, while the test runs on a real platform.
    pub(crate) written_services: Option<Arc<TempDir>>,
    /// The linked programs.
    pub(crate) programs: BTreeMap<String, (Origin, ProgramLoader)>,
    pub(crate) guests: BTreeMap<String, Located<Guest>>,
    pub(crate) fails_each_call: bool,
    pub(crate) faults: Vec<(Origin, Fault)>,
    pub(crate) schedules: Vec<FaultSchedule>,
    pub(crate) duration: Option<Duration>,
    pub(crate) workloads: Vec<(Located<String>, AsyncWork)>,
    pub(crate) functions: Option<Functions>,
    pub(crate) operations: Option<Vec<Operation>>,
    pub(crate) checks: Vec<(String, RunCheck)>,
    /// `None` selects the default.
    pub(crate) seeds: Option<Range<u64>>,
    /// The seed of a saved case. Such a test runs only this seed, and generates no further faults.
    pub(crate) saved_seed: Option<u64>,
    pub(crate) problems: Vec<Diagnostic>,
    pub(crate) permissions: ProjectPermissions,
}

impl Test {
    /// Creates a test whose system is defined in code, with [`Test::service`] and [`Test::image`].
    #[track_caller]
    pub fn new(name: &str) -> Self {
        let manifests = SystemManifests::Compose(vec![located(String::new())]);
        Self::from_scenario(Scenario::new(here().file, name, manifests))
    }

    /// Creates a test of the system in a Compose file. `path` is relative to the package directory,
    /// where `cargo test` runs tests. Your own images run unmodified, unless [`Test::program`]
    /// replaces them.
    #[track_caller]
    pub fn compose(path: impl AsRef<Path>) -> Self {
        let path = path.as_ref();
        let mut test = Self::new(&path.display().to_string());
        if path.is_file() {
            let name = path.file_name().unwrap_or_default();
            let file = located(name.to_string_lossy().into_owned());
            test.scenario.system.manifests = SystemManifests::Compose(vec![file]);
            test.directory = Some(directory(path));
        } else {
            let message = format!("cannot find the Compose file `{}`", path.display());
            let help = "the path is relative to the package directory";
            report_error(&mut test.problems, &message, help);
        }
        test
    }

    /// Creates a test from a scenario file and its manifests. `path` is relative to the package
    /// directory.
    ///
    /// Further calls add to the file's contents. Each seed generates the faults of `--explore`, if
    /// there are any. The result must match the file's `expected` verdict and failures.
    #[track_caller]
    pub fn from_file(path: impl AsRef<Path>) -> Self {
        Self::from_file_with(path, None, &InvariantRegistry::default())
    }

    /// Like [`Test::from_file`], with one of the file's `variants`.
    #[track_caller]
    pub fn from_variant(path: impl AsRef<Path>, variant: &str) -> Self {
        Self::from_file_with(path, Some(variant), &InvariantRegistry::default())
    }

    /// Like [`Test::from_file`] or [`Test::from_variant`], for a file that names your own invariants.
    #[track_caller]
    pub fn from_file_with(
        path: impl AsRef<Path>,
        variant: Option<&str>,
        invariants: &InvariantRegistry,
    ) -> Self {
        let path = path.as_ref();
        match Scenario::open_as(path, variant, invariants) {
            Ok(scenario) => Self {
                from_file: Some(scenario.clone()),
                selection: Selection::from_variant(variant),
                invariants: invariants.clone(),
                directory: Some(directory(path)),
                seeds: scenario.seed.map(SeedSource::range),
                ..Self::from_scenario(scenario)
            },
            Err(Diagnostics(problems)) => {
                Self { problems, ..Self::new(&path.display().to_string()) }
            }
        }
    }

    fn from_scenario(scenario: Scenario) -> Self {
        Self {
            scenario,
            from_file: None,
            selection: Selection::default(),
            invariants: InvariantRegistry::default(),
            directory: None,
            services: Vec::new(),
            written_services: None,
            programs: BTreeMap::new(),
            guests: BTreeMap::new(),
            fails_each_call: false,
            faults: Vec::new(),
            schedules: Vec::new(),
            duration: None,
            workloads: Vec::new(),
            functions: None,
            operations: None,
            checks: Vec::new(),
            seeds: None,
            saved_seed: None,
            problems: Vec::new(),
            permissions: ProjectPermissions::default(),
        }
    }

    /// Sets a short description for the test's report.
    pub fn description(&mut self, description: &str) -> &mut Self {
        self.scenario.description = Some(description.to_owned());
        self
    }

    /// Lets the test's files use a file or directory outside their project, like `--allow-path`.
    pub fn allow_path(&mut self, path: impl AsRef<Path>) -> &mut Self {
        self.permissions.paths.push(path.as_ref().to_owned());
        self
    }

    /// Lets Compose files and clients use a variable of the process environment, like `--allow-env`.
    pub fn allow_env(&mut self, name: &str) -> &mut Self {
        self.permissions.variables.push(name.to_owned());
        self
    }

    /// Lets a run on Docker or Kubernetes use and modify an existing volume, network or other resource,
    /// like `--allow-external`.
    pub fn allow_external(&mut self, name: &str) -> &mut Self {
        self.permissions.external.push(name.to_owned());
        self
    }

    /// Lets the default scenario send writes to Docker or Kubernetes, like `--allow-writes`.
    pub fn allow_writes(&mut self) -> &mut Self {
        self.permissions.allows_writes = true;
        self
    }

    /// Prevents builds of the project's Dockerfiles and, by default, pulls, like `--no-build`.
    pub fn no_build(&mut self) -> &mut Self {
        self.permissions.forbids_builds = true;
        self
    }

    /// Sets the program of a service or image of the Compose file: a [`Guest`], or a function that returns
    /// linked code. `name` can also be one that the scenario's `use` has for linked code.
    #[track_caller]
    pub fn program(&mut self, name: &str, source: impl Into<ProgramSource>) -> &mut Self {
        let implementations = &mut self.scenario.system.implementations;
        self.programs.remove(name);
        if self.guests.remove(name).is_some() {
            implementations.remove(name);
        }

        match source.into() {
            ProgramSource::Linked(loader) => {
                drop(self.programs.insert(name.to_owned(), (here(), loader)))
            }
            ProgramSource::Guest(guest) => {
                let guest = located(*guest);
                let value = program::to_use(&guest, &program::package_directory());
                implementations.insert(name.to_owned(), value);
                // The target directory can be outside the project.
                let executable = program::executable(&guest);
                self.permissions
                    .paths
                    .extend(executable.as_deref().and_then(Path::parent).map(Path::to_owned));
                self.guests.insert(name.to_owned(), guest);
            }
        }
        self
    }

    /// Starts each run from the files of a first start, which are cached, like `start: warm` in a
    /// scenario. A database is then initialized only once, and that first start has no faults.
    pub fn warm_start(&mut self) -> &mut Self {
        self.scenario.system.start = StartMode::Warm;
        self
    }

    /// Starts the system in another version of its manifests, like `system.version` in a scenario: a Git revision or a
    /// directory. [`fault::apply`](crate::fault::apply) then upgrades it.
    #[track_caller]
    pub fn version(&mut self, version: &str) -> &mut Self {
        self.scenario.system.version = Some(located(version.to_owned()));
        self
    }

    /// Selects the implementation of a service or image, like `use` in a scenario: `image`,
    /// `installed`, `emulator`, `stub`, `skipped` or a program.
    #[track_caller]
    pub fn use_implementation(&mut self, name: &str, implementation: &str) -> &mut Self {
        self.guests.remove(name);
        let program = file::ScenarioProgram::named(here().line, implementation);
        self.scenario.system.implementations.insert(name.to_owned(), program);
        self
    }

    /// Adds a service whose containers each call `run` on their own host. Its name resolves to all
    /// of its [`Service::replicas`]. `run` should return when shutdown is requested.
    #[track_caller]
    pub fn service<F, Fut, E>(&mut self, name: &str, run: F) -> Service<'_>
    where
        F: Fn(Host, Shutdown) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), E>> + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let program = Program::new(ProgramInfo::default(), run);
        self.program(name, move |_: &ProcessSpec| Ok(program.clone()));
        self.add(service::service(name, here()))
    }

    /// Adds a service that runs `image`, unless [`Test::use_implementation`] selects a substitute.
    #[track_caller]
    pub fn image(&mut self, name: &str, image: &str) -> Service<'_> {
        let mut service = service::service(name, here());
        service.image = Some(WithOrigin { value: image.to_owned(), origin: here() });
        self.add(service)
    }

    #[track_caller]
    fn add(&mut self, service: compose::ComposeService) -> Service<'_> {
        if self.services.iter().any(|other| other.name == service.name) {
            let message = format!("duplicate service `{}`", service.name);
            report_error(&mut self.problems, &message, "give each service a unique name");
        }
        let index = self.services.len();
        self.services.push(service);
        Service(&mut self.services[index])
    }

    /// Adds a load client outside the system that sends requests to an `http://` URL. Default: 10
    /// `GET` requests per second.
    #[track_caller]
    pub fn client(&mut self, name: &str, url: &str) -> Client<'_> {
        let index = self.scenario.clients.len();
        let client = client::client(name, url, &mut self.problems);
        self.scenario.clients.push(client);
        Client { client: &mut self.scenario.clients[index], problems: &mut self.problems }
    }

    /// Adds clients from typed values, such as those that `strategies::load` generates.
    pub fn clients(
        &mut self,
        clients: impl IntoIterator<Item = file::ScenarioClient>,
    ) -> &mut Self {
        self.scenario.clients.extend(clients);
        self
    }

    /// Adds a client written in Rust. It starts with the scenario on a host outside the system, and
    /// must finish within ten minutes after the scenario ends. Its return value is available in
    /// [`Test::check`].
    #[track_caller]
    pub fn workload<T, F, Fut>(&mut self, name: &str, work: F) -> Workload<T>
    where
        T: Send + 'static,
        F: Fn(Host) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = T> + Send + 'static,
    {
        let index = self.workloads.len();
        let work: AsyncWork = Arc::new(move |host| {
            let future = work(host);
            Box::pin(async move { Box::new(future.await) as WorkloadValue })
        });
        self.workloads.push((located(name.to_owned()), work));
        Workload(index, PhantomData)
    }

    /// Adds a fault. A test with a fault that matches nothing is inconclusive, unless one of its
    /// faults was generated or [`Test::allow_ineffective_faults`] is set.
    #[track_caller]
    pub fn fault(&mut self, fault: impl Into<Fault>) -> &mut Self {
        self.faults.push((here(), fault.into()));
        self
    }

    /// Adds several faults, or those of a [`FaultSchedule`].
    #[track_caller]
    pub fn faults(&mut self, faults: impl Faults) -> &mut Self {
        faults.add_to(self);
        self
    }

    /// Makes each distinct call between services fail in each of five ways, like `squall sweep
    /// --each-call=network`. Each run has one of these faults and the seed 0. The test's own faults, seeds and
    /// expectations of phases are ignored, so invariants and checks decide the result.
    pub fn each_call(&mut self) -> &mut Self {
        self.fails_each_call = true;
        self
    }

    /// Allows the test to pass if a fault matches nothing, like the scenario key of this name.
    pub fn allow_ineffective_faults(&mut self) -> &mut Self {
        self.scenario.allow_ineffective_faults = true;
        self
    }

    /// Sets the quiet period that must follow healing, like the scenario key of this name. `None` turns
    /// the check off. Default: [`Recovery::default`].
    #[track_caller]
    pub fn recovery(&mut self, recovery: Option<Recovery>) -> &mut Self {
        if let Some(Err(message)) = recovery.as_ref().map(Recovery::validate) {
            report_error(&mut self.problems, message, "`None` turns the check off");
        }
        self.scenario.recovery = recovery;
        self
    }

    /// States whether a service is meant to exit, like the scenario key of this name.
    #[track_caller]
    pub fn exits(&mut self, service: &str, rule: ExitRule) -> &mut Self {
        self.scenario.exits.push((located(service.to_owned()), rule));
        self
    }

    /// Sets the duration of a test without phases. Default: until the last fault or operation, plus the
    /// longest `within` of an invariant, plus 10s.
    pub fn duration(&mut self, duration: Duration) -> &mut Self {
        self.duration = Some(duration);
        self
    }

    /// Appends a phase and returns a builder for the expectations on its requests.
    #[track_caller]
    pub fn phase(&mut self, name: &str, duration: Duration) -> Phase<'_> {
        let phases = &mut self.scenario.phases;
        let index = phases.len();
        phases.push(phase::phase(name, duration, here().line));
        Phase { phase: &mut phases[index], problems: &mut self.problems }
    }

    /// Adds an invariant that is checked over the whole run.
    pub fn invariant(&mut self, invariant: impl Into<Invariant>) -> &mut Self {
        self.scenario.invariants.push(invariant.into());
        self
    }

    /// Adds a check that fails by panicking, for example with `assert!`. It receives the run record
    /// and the workloads' return values. It runs in the seed's child process, so its side effects
    /// on memory are not visible afterwards.
    pub fn check<F: Fn(&Run) + Send + Sync + 'static>(
        &mut self,
        what: &str,
        check: F,
    ) -> &mut Self {
        self.checks.push((what.to_owned(), Arc::new(check)));
        self
    }

    /// Sets the baseline latency and jitter of all links.
    pub fn network(&mut self, latency: Duration, jitter: Duration) -> &mut Self {
        self.scenario.network.latency = latency;
        self.scenario.network.jitter = jitter;
        self
    }

    /// Sets the seeds, which run in parallel until one fails. Default: the `seed` of the scenario
    /// file, or else 0 to 9. The environment variables `SQUALL_SEED=17` and `SQUALL_SEEDS=0..1000`
    /// override this.
    #[track_caller]
    pub fn seeds(&mut self, seeds: impl SeedSource) -> &mut Self {
        if self.seeds.insert(seeds.range()).is_empty() {
            let message = "the seed range is empty";
            report_error(&mut self.problems, message, "write for example `0..50`");
        }
        self
    }
}

fn directory(file: &Path) -> PathBuf {
    file.parent().unwrap_or(Path::new("")).to_owned()
}

/// Returns the caller's source location.
#[track_caller]
pub(crate) fn here() -> Origin {
    let location = Location::caller();
    Origin::new(location.file(), location.line())
}

/// Attaches the caller's line number to a value.
#[track_caller]
pub(crate) fn located<T>(value: T) -> Located<T> {
    let line = here().line;
    Located { line, value }
}

/// Records an error at the caller's source location.
#[track_caller]
pub(crate) fn report_error(problems: &mut Vec<Diagnostic>, message: &str, help: &str) {
    problems.push(Diagnostic::at(here(), message).help(help));
}
