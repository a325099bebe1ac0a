//! Validates a scenario against its system before a run: finds the files, loads the programs and
//! resolves every name.
//!
//! Errors in all files are reported together. Files are read only once: the [`ScenarioPlan`]
//! contains everything that a run needs.

mod branch;
mod certificates;
mod changes;
mod checkout;
mod cluster;
mod environment;
mod harness;
mod inputs;
mod lints;
mod names;
mod outline;
mod permissions;
mod test_workload;
mod verdict;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use squall_check::InvariantRegistry;
use squall_compose::ComposeProject;
use squall_container::{
    ChosenProgram, FileSource, ImageUnavailable, LocalImage, PlanningContext, WantedImage,
};
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, Origin, ProcessSpec, Program, ProgramInfo};
use squall_kubernetes::plan::WorkloadKind;
use squall_record::{PropertyKind, Summary, UnmetProperty};

use crate::file::{Located, Scenario, StartTime, StepAction};
use crate::secrets::Secrets;
use crate::timeline::Timeline;
use squall_view::ProjectView;
use squall_yaml::{FileProblems, suggestion};

pub use branch::{BranchFaults, PlannedBranch};
pub use changes::VersionChanges;
pub use checkout::{CHECKOUT_MARKER, CHECKOUTS};
pub use cluster::PlannedSystem;
pub use harness::{TestHarness, TestTemplate};
pub use inputs::PlanInputs;
pub use outline::{ManifestTerms, OutlineUnit, SystemOutline};
pub use permissions::ProjectPermissions;

/// The available programs by name, and the commands that can be executed in their containers.
#[derive(Clone, Debug)]
pub struct ProgramRegistry {
    loaders: BTreeMap<String, ProgramLoader>,
    /// Loader for programs that are not in `loaders`.
    others: Option<ProgramLoader>,
    user_defined: BTreeMap<String, ChosenProgram>,
    /// Checks that a command, such as a healthcheck, can be executed in a container. The error
    /// gives the reason.
    pub check_command: fn(&[String]) -> Result<(), String>,
    /// Finds local images; `None` disables the lookup.
    pub images: Option<ImageLookup>,
    /// The invariants that scenario files can name.
    pub invariants: InvariantRegistry,
    pub permissions: ProjectPermissions,
    /// The view that all plans share. If `None`, each plan reads the files again.
    pub view: Option<ProjectView>,
    /// The name of the Compose project in a run that is replayed, whose directory may have been renamed.
    pub project_name: Option<String>,
    /// The commit of each Git revision in a run that is replayed, because a branch may have moved.
    pub commits: BTreeMap<String, String>,
    /// Returns a loader for guests that mount only what the given source may read.
    pub confined_guest_loader: Option<fn(FileSource) -> ProgramLoader>,
}

/// Finds images on the local machine, searching the given archives and directories first.
#[derive(Clone)]
pub struct ImageLookup(Arc<FindImage>);

type FindImage =
    dyn Fn(&[PathBuf], &WantedImage) -> Result<LocalImage, ImageUnavailable> + Send + Sync;

impl ImageLookup {
    /// Wraps a lookup function.
    pub fn new(
        find: impl Fn(&[PathBuf], &WantedImage) -> Result<LocalImage, ImageUnavailable>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self(Arc::new(find))
    }

    /// Looks up an image.
    pub fn find(
        &self,
        archives: &[PathBuf],
        image: &WantedImage,
    ) -> Result<LocalImage, ImageUnavailable> {
        (self.0)(archives, image)
    }
}

impl fmt::Debug for ImageLookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ImageLookup").finish_non_exhaustive()
    }
}

impl ProgramRegistry {
    /// Creates a registry with these programs and their loaders, plus the no-op program for skipped
    /// containers. `check_command` checks whether a command is supported.
    pub fn new<N: Into<String>, L: Into<ProgramLoader>>(
        programs: impl IntoIterator<Item = (N, L)>,
        check_command: fn(&[String]) -> Result<(), String>,
    ) -> Self {
        let programs = programs.into_iter();
        let programs = programs.map(|(name, load)| (name.into(), load.into()));
        let skipped = (squall_container::SKIPPED.to_owned(), ProgramLoader::from(load_skipped));
        Self {
            loaders: programs.chain([skipped]).collect(),
            others: None,
            user_defined: BTreeMap::new(),
            check_command,
            permissions: ProjectPermissions::default(),
            view: None,
            project_name: None,
            commits: BTreeMap::new(),
            confined_guest_loader: None,
            images: None,
            invariants: InvariantRegistry::default(),
        }
    }

    /// Creates a registry for runs on Docker or Kubernetes. It accepts any program and command, and
    /// does not parse their configuration.
    pub fn for_real_platform() -> Self {
        let load = |_: &ProcessSpec| {
            let never = |_, _| std::future::ready(Err("this program runs only on a real platform"));
            Ok(Program::new(ProgramInfo::default(), never))
        };
        Self {
            loaders: BTreeMap::new(),
            others: Some(load.into()),
            ..Self::new::<String, ProgramLoader>([], |_| Ok(()))
        }
    }

    fn is_for_real_platform(&self) -> bool {
        self.others.is_some()
    }

    /// Registers a user-defined program, replacing any with the same name. By default it implements
    /// services and images with that name.
    pub fn add(&mut self, name: &str, load: impl Into<ProgramLoader>) {
        self.loaders.insert(name.to_owned(), load.into());
        self.user_defined.insert(name.to_owned(), name.into());
    }

    /// Returns the user-defined programs, keyed by service or image name as in `use`.
    pub fn user_defined(&self) -> &BTreeMap<String, ChosenProgram> {
        &self.user_defined
    }

    /// Returns the loader for the named program.
    pub fn load(&self, name: &str) -> Option<ProgramLoader> {
        self.loaders.get(name).or(self.others.as_ref()).cloned()
    }

    /// Calls `plan` with a planning context for this registry. `programs` assigns programs to
    /// services and images, and `archives` are searched for images.
    pub fn with_context<T>(
        &self,
        programs: &BTreeMap<String, ChosenProgram>,
        archives: &[PathBuf],
        plan: impl FnOnce(&PlanningContext<'_>) -> T,
    ) -> T {
        let find = |image: &WantedImage| match &self.images {
            Some(lookup) => lookup.find(archives, image),
            None => Err(ImageUnavailable::not_found(image)),
        };
        plan(&PlanningContext {
            programs,
            load: &|name| self.load(name),
            check_command: &self.check_command,
            images: &find,
            is_real_platform: self.is_for_real_platform(),
        })
    }

    pub fn names(&self) -> Vec<&str> {
        self.loaders.keys().map(String::as_str).collect()
    }
}

/// Loads the no-op program that replaces a skipped container.
fn load_skipped(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let assumption = "it handles no requests; its ports refuse connections";
    let info = ProgramInfo { assumptions: vec![assumption.to_owned()], ..ProgramInfo::default() };
    Ok(Program::new(info, |_, shutdown| async move {
        shutdown.requested().await;
        Ok::<_, !>(())
    }))
}

#[derive(Clone, Debug)]
pub struct ScenarioPlan {
    pub scenario: Arc<Scenario>,
    /// The version that starts.
    pub cluster: PlannedSystem,
    /// The versions that the steps deploy, by [`Deployment::index`](squall_fault::Deployment::index).
    pub versions: Arc<[PlannedSystem]>,
    /// The names, ports and pods that the scenario can refer to.
    pub outline: Arc<SystemOutline>,
    pub timeline: Arc<Timeline>,
    pub inputs: Arc<PlanInputs>,
    /// Clients implemented as user-defined programs.
    pub workloads: Vec<WorkloadClient>,
    /// Warnings from chaos documents and about workloads.
    pub warnings: Vec<Diagnostic>,
    /// The property names of all test commands, including those that this run does not start.
    pub expected_commands: BTreeSet<String>,
    pub permissions: ProjectPermissions,
    /// See [`ProgramRegistry::check_command`].
    pub check_command: fn(&[String]) -> Result<(), String>,
    /// The project's secrets. They are already masked in the plan's warnings and outline.
    pub secrets: Arc<Secrets>,
    /// Set if the run is reseeded at a virtual time.
    pub branch: Option<PlannedBranch>,
    /// Used only by real platforms.
    pub image_replacements: Vec<ImageReplacement>,
    /// The commit of each Git revision that the scenario names.
    pub commits: BTreeMap<String, String>,
}

/// Makes a container run a program of a Rust test instead of its own image.
#[derive(Clone, Debug)]
pub struct ImageReplacement {
    /// The service or workload.
    pub unit: String,
    /// The name of the container in a pod. Empty for Compose.
    pub container: String,
    /// An image of the local Docker daemon.
    pub image: String,
    /// The command of the main process. Kubernetes expands `$(VAR)` in it.
    pub command: Vec<String>,
    /// The command that runs a health check, which follows as its arguments.
    pub exec: Vec<String>,
}

/// A client implemented as a program. It runs on a host outside the system from the start of the
/// scenario until it exits. The caller checks its results.
#[derive(Clone, Debug)]
pub struct WorkloadClient {
    /// Client name, used in link fault steps and in reports.
    pub name: Located<String>,
    pub program: Program,
}

/// The source of a scenario's manifests.
#[derive(Clone, Copy, Debug)]
pub enum ManifestSource<'a> {
    /// The files that the scenario names, resolved against this directory and read from this
    /// source.
    In(&'a Path, &'a FileSource),
    Read(&'a ComposeProject),
}

impl<'a> ManifestSource<'a> {
    /// Returns the directory that the scenario's paths are relative to.
    fn directory(self) -> &'a Path {
        match self {
            Self::In(directory, _) => directory,
            Self::Read(_) => Path::new(""),
        }
    }

    pub(crate) fn source(self) -> &'a FileSource {
        match self {
            Self::In(_, source) => source,
            Self::Read(project) => &project.source,
        }
    }
}

/// Maximum number of requests per run. Their records are held in memory, at about 100 bytes each.
const REQUESTS_MAX: u128 = 5_000_000;

/// Maximum number of clients. Each has its own host.
const CLIENTS_MAX: usize = 1_000;

impl ScenarioPlan {
    /// Reads the scenario at `path` and all files that it references, without applying a variant.
    pub fn open(path: &Path, programs: &ProgramRegistry) -> Result<Self, Diagnostics> {
        let scenario = programs.open_scenario(path, None)?;
        Self::new(scenario, path.parent().unwrap_or(Path::new("")), programs)
    }

    /// Validates a scenario, resolving its paths against `directory`.
    pub fn new(
        scenario: Scenario,
        directory: &Path,
        programs: &ProgramRegistry,
    ) -> Result<Self, Diagnostics> {
        let manifest = ManifestSource::In(directory, &programs.source(directory));
        Self::with(scenario, manifest, Vec::new(), programs)
    }

    /// Validates a scenario whose manifests and workloads need not come from files.
    pub fn with(
        mut scenario: Scenario,
        manifest: ManifestSource<'_>,
        workloads: Vec<WorkloadClient>,
        programs: &ProgramRegistry,
    ) -> Result<Self, Diagnostics> {
        let mut problems = FileProblems::new(scenario.file.clone());
        let directory = manifest.directory();
        let source = manifest.source();
        permissions::check_archives(&scenario, directory, source)?;
        // This changes `system`, which each version copies.
        let mut warnings = Vec::new();
        if let ManifestSource::In(..) = manifest {
            warnings = scenario.prepare_workloads(directory, source);
        }

        let versions = versions::SystemVersions::resolve(
            &mut scenario,
            directory,
            source,
            &programs.commits,
            &mut problems,
        );
        let has_versions = problems.is_empty();
        let source = &source.clone().allowing(&versions.checkouts);
        let manifest = match manifest {
            ManifestSource::In(..) => ManifestSource::In(directory, source),
            read @ ManifestSource::Read(_) => read,
        };

        let (recorder, programs) = inputs::InputRecorder::new(&programs.confined_to(source));
        let programs = &programs;
        warnings.extend(documents(&mut scenario, directory, source, &mut problems));
        let timeline = Timeline::new(&scenario);
        check_size(&scenario, &timeline, &mut problems);
        let systems = has_versions
            .then(|| cluster::plan(&scenario, &versions, manifest, programs, &mut problems));
        let mut systems = systems.flatten().unwrap_or_default();
        systems.truncate(1 + versions.deployed.len());
        warnings.extend(versions.warnings.iter().map(|it| scenario.diagnostic(0, it.clone())));
        let containers = systems.first().map(PlannedSystem::variables).unwrap_or_default();
        environment::resolve(&mut scenario, directory, source, &containers, &mut problems);
        let mut outline = SystemOutline::of_versions(&systems);
        let secrets = Secrets::collect(&scenario, manifest, &systems);
        if !systems.is_empty() {
            let check_command = &programs.check_command;
            names::check(&scenario, &workloads, &outline, check_command, &secrets, &mut problems);
        }
        warnings.extend(lints::expectations(&scenario, &mut problems));
        warnings.extend(lints::missing_clients(&scenario));
        warnings.extend(lints::profiles(&scenario, source));
        problems.finish(systems.first()).map_err(|errors| secrets.masked_errors(errors))?;

        secrets.mask_diagnostics(&mut warnings);
        secrets.mask_diagnostics(&mut outline.warnings);
        secrets.mask(&mut outline.containers);
        outline.without_effect.iter_mut().for_each(|(setting, _)| secrets.mask(setting));
        let inputs = recorder.finish(&scenario, manifest);
        let system = &mut scenario.system;
        if system.start_time.is_none() && !programs.is_for_real_platform() {
            system.start_time = certificates::start_time(&inputs, source, system.start);
        }
        if let Some(time) = system.start_time {
            set_cron_job_start(&mut systems, time);
        }

        let mut permissions = programs.permissions.clone();
        permissions.paths.extend(versions.checkouts);
        Ok(Self {
            timeline: Arc::new(timeline),
            inputs: Arc::new(inputs),
            scenario: Arc::new(scenario),
            cluster: systems.remove(0),
            versions: systems.into(),
            outline: Arc::new(outline),
            workloads,
            warnings,
            permissions,
            expected_commands: BTreeSet::new(),
            check_command: programs.check_command,
            secrets: Arc::new(secrets),
            branch: None,
            image_replacements: Vec::new(),
            commits: versions.commits,
        })
    }

    /// Validates another scenario against the same planned system. It must have the same `system`,
    /// chaos documents and deployments.
    pub fn with_scenario(&self, scenario: Scenario) -> Result<Self, Diagnostics> {
        let mut problems = FileProblems::new(scenario.file.clone());
        let timeline = Timeline::new(&scenario);
        check_size(&scenario, &timeline, &mut problems);
        let Self { workloads, outline, check_command, secrets, .. } = self;
        names::check(&scenario, workloads, outline, check_command, secrets, &mut problems);
        let scenario = Arc::new(scenario);
        let timeline = Arc::new(timeline);
        let plan = problems.finish(Some(Self { scenario, timeline, ..self.clone() }));
        plan.map_err(|errors| self.secrets.masked_errors(errors))
    }

    /// Returns the version that starts, followed by those that the steps deploy.
    pub fn all_versions(&self) -> impl Iterator<Item = &PlannedSystem> {
        std::iter::once(&self.cluster).chain(&*self.versions)
    }

    /// Adds each test command that a run did not complete to its summary, as an unmet property.
    pub fn add_unmet_commands(&self, summary: &mut Summary) {
        for name in &self.expected_commands {
            // The summary is already masked.
            let name = &self.secrets.masked(name);
            let mut checks = summary.invariants.iter();
            let has_result = checks.any(|check| check.name == *name && check.passed.is_some());
            if !has_result && summary.unmet.iter().all(|unmet| unmet.name != *name) {
                summary.unmet.push(UnmetProperty {
                    name: name.clone(),
                    kind: PropertyKind::Command,
                    location: None,
                    detail: "never completed".to_owned(),
                });
            }
        }
    }

    /// Returns true if containers get the library, files and variables of the Antithesis SDKs.
    pub fn provides_sdk(&self) -> bool {
        self.scenario.provides_sdk()
    }

    /// Returns an error unless `name` is a host of the system or a client.
    pub fn check_host(&self, name: &str) -> Result<(), Diagnostics> {
        let clients = self.scenario.clients.iter().map(|client| &client.name);
        let clients = clients.chain(self.workloads.iter().map(|workload| &workload.name));
        let clients: Vec<&str> = clients.map(|name| name.value.as_str()).collect();
        if self.outline.is_target(name) || clients.contains(&name) {
            return Ok(());
        }
        let members = self.outline.members.iter().map(|pod| pod.name.as_str());
        let mut known = self.outline.unit_names();
        known.extend(members.chain(clients));
        known.sort_unstable();
        known.dedup();
        let problem = self.scenario.diagnostic(0, format!("no host `{name}`"));
        Err(problem.help(suggestion(name, &known)).into())
    }
}

/// Loads the chaos documents of all steps and checks that they do not inject too many faults.
/// Returns the documents' warnings.
fn documents(
    scenario: &mut Scenario,
    directory: &Path,
    source: &FileSource,
    problems: &mut FileProblems,
) -> Vec<Diagnostic> {
    let lengths = scenario.max_phase_durations();
    let end = lengths.iter().sum();
    let mut warnings = Vec::new();
    let mut start = Duration::ZERO;
    for (phase, duration) in scenario.phases.iter_mut().zip(lengths) {
        for step in &mut phase.steps {
            let StepAction::Chaos(applied) = &mut step.action else {
                continue;
            };
            applied.load(directory, source, problems);
            let at = start + step.at;
            let deleted = step.duration.map(|duration| at + duration);
            for document in applied.documents.iter().flatten() {
                warnings.extend(document.warnings.iter().cloned());
                if let Err(excess) = squall_chaos::expand(document, at, deleted, end) {
                    let message = format!(
                        "the Chaos Mesh resource `{resource}` expands to more than {limit} faults in this scenario",
                        resource = excess.name,
                        limit = excess.max
                    );
                    let help = "increase the schedule interval, or shorten the phases";
                    let origin = Origin::new(document.file.clone(), document.line);
                    problems.extend(Diagnostic::at(origin, message).help(help));
                }
            }
        }
        start += duration;
    }
    warnings
}

/// Sets the time from which the CronJobs of all versions are scheduled.
fn set_cron_job_start(systems: &mut [PlannedSystem], time: StartTime) {
    for planned in systems {
        let PlannedSystem::Kubernetes(plan, _) = planned else { continue };
        for workload in &mut plan.workloads {
            if let WorkloadKind::CronJob(policy) = &mut Arc::make_mut(workload).kind {
                policy.start_s = time.since_epoch().as_secs();
            }
        }
    }
}

fn check_size(scenario: &Scenario, timeline: &Timeline, problems: &mut FileProblems) {
    if let Some(client) = scenario.clients.get(CLIENTS_MAX) {
        let message = format!("the scenario exceeds the limit of {CLIENTS_MAX} clients");
        problems.add_with_help(client.name.line, message, "set `users` or `rate` of one client");
    }
    let requests = timeline.requests_max(scenario);
    if requests > REQUESTS_MAX {
        problems.add_with_help(
            scenario.clients.first().map_or(0, |client| client.name.line),
            format!(
                "the clients send up to {requests} requests; a run records at most {REQUESTS_MAX}"
            ),
            "lower a rate, or shorten a phase",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docker_and_kubernetes_platforms_ignore_use_key() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("scenario.yaml");
        let compose = "services: {admin: {image: adminer, ports: ['80:8080']}}";
        std::fs::write(directory.path().join("compose.yaml"), compose).unwrap();
        let system = "scenario: x\nsystem: {compose: compose.yaml, use: {admin: installed}}\n";
        let rest = "clients: [{name: a, get: 'http://localhost/', rate: 1/s}]\nphases: [{phase: all, for: 1s}]\n";
        std::fs::write(&path, format!("{system}{rest}")).unwrap();
        ScenarioPlan::open(&path, &ProgramRegistry::for_real_platform()).unwrap();
    }
}
