//! Finds the files of each version of the system: the one that starts, and those that the steps deploy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use squall_compose::DEFAULT_FILE_NAMES;
use squall_container::{FileSource, ProjectBoundary};
use squall_fault::{CURRENT_VERSION, Deployment, Fault};
use squall_kubernetes::HelmCommand;
use squall_yaml::{FileProblems, InvalidValue};

use super::checkout::Checkout;
use crate::file::{Located, Scenario, StepAction, SystemManifests, SystemSpec};

/// The input from which one version is planned.
#[derive(Clone, PartialEq)]
pub(super) struct SystemVersion {
    /// The scenario's system, with the paths and values of this version.
    pub(super) system: SystemSpec,
    /// The images that `set_image` steps have set, each with its service or workload.
    pub(super) images: Vec<(String, String)>,
    pub(super) command: HelmCommand,
}

impl SystemVersion {
    fn upgrade(system: SystemSpec) -> Self {
        Self { system, images: Vec::new(), command: HelmCommand::Upgrade }
    }
}

/// The versions of a scenario.
pub(super) struct SystemVersions {
    pub(super) first: SystemVersion,
    /// The versions in the order of [`Deployment::index`].
    pub(super) deployed: Vec<SystemVersion>,
    /// The directories of the Git revisions.
    pub(super) checkouts: Vec<PathBuf>,
    /// The commit of each Git revision.
    pub(super) commits: BTreeMap<String, String>,
    /// The current version, if the system starts in another and no step deploys one. It is planned only so that `use` can
    /// name its services.
    pub(super) current: Option<SystemVersion>,
    pub(super) warnings: Vec<String>,
}

impl SystemVersions {
    /// Finds the versions, and sets the index of each deployment.
    pub(super) fn resolve(
        scenario: &mut Scenario,
        directory: &Path,
        source: &FileSource,
        commits: &BTreeMap<String, String>,
        problems: &mut FileProblems,
    ) -> Self {
        let mut resolver = VersionResolver {
            system: &scenario.system,
            directory,
            source,
            commits,
            checkouts: Vec::new(),
            warnings: Vec::new(),
        };
        let line = scenario.system.version.as_ref().map_or(0, |it| it.line);
        let initial = resolver.system(&Deployment::default(), line);
        let initial = problems.check(line, initial);
        let first = SystemVersion {
            system: initial.clone().unwrap_or_else(|| scenario.system.clone()),
            images: Vec::new(),
            command: HelmCommand::Install,
        };

        let mut deployed = Vec::new();
        if let Some(next) = scenario.next_version.as_deref().filter(|_| initial.is_some()) {
            let system = problems.check(line, resolver.system(&Deployment::of_version(next), line));
            deployed.extend(system.map(SystemVersion::upgrade));
        }
        let mut before_experiments = first.clone();
        for phase in scenario.phases.iter_mut().filter(|_| initial.is_some()) {
            let mut current = before_experiments.clone();
            let mut steps = Vec::from_iter(&mut phase.steps);
            steps.sort_by_key(|step| step.at);

            for step in steps {
                let StepAction::Fault(Fault::Deploy(deployment), targets) = &mut step.action else {
                    continue;
                };
                if let Some(image) = &deployment.image {
                    current.images.extend(
                        targets.names().into_iter().map(|name| (name.value, image.clone())),
                    );
                } else if let Some(system) =
                    problems.check(step.line, resolver.system(deployment, step.line))
                {
                    let has_changed = current.system != first.system || !current.images.is_empty();
                    deployment.is_rollback = has_changed && system == first.system;
                    current = SystemVersion::upgrade(system);
                    if deployment.is_rollback {
                        current.command = HelmCommand::Rollback;
                    }
                }

                deployment.index =
                    deployed.iter().position(|it| *it == current).unwrap_or_else(|| {
                        deployed.push(current.clone());
                        deployed.len() - 1
                    });
            }
            if !phase.is_experiment {
                before_experiments = current;
            }
        }

        let current = resolver.system(&Deployment::of_version(CURRENT_VERSION), line).ok();
        let current = current.filter(|system| deployed.is_empty() && *system != first.system);
        Self {
            first,
            deployed,
            current: current.map(SystemVersion::upgrade),
            warnings: resolver.warnings,
            commits: resolver
                .checkouts
                .iter()
                .map(|(name, it)| (name.clone(), it.commit.clone()))
                .collect(),
            checkouts: resolver.checkouts.into_iter().map(|(_, it)| it.root).collect(),
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &SystemVersion> {
        std::iter::once(&self.first).chain(&self.deployed).chain(&self.current)
    }
}

impl super::ScenarioPlan {
    /// Replaces each Git revision in `scenario`, which is derived from this plan's, with its commit.
    pub fn pin_versions(&self, scenario: &mut Scenario) {
        let steps = scenario.phases.iter_mut().flat_map(|phase| &mut phase.steps);
        let deployed = steps.filter_map(|step| match &mut step.action {
            StepAction::Fault(Fault::Deploy(deployment), _) => deployment.version.as_mut(),
            _ => None,
        });
        for version in deployed.chain(scenario.system.version.as_mut().map(|it| &mut it.value)) {
            if let Some(commit) = self.commits.get(version) {
                version.clone_from(commit);
            }
        }
    }
}

struct VersionResolver<'a> {
    system: &'a SystemSpec,
    /// The directory that the scenario's paths are relative to.
    directory: &'a Path,
    source: &'a FileSource,
    /// See [`ProgramRegistry::commits`](super::ProgramRegistry::commits).
    commits: &'a BTreeMap<String, String>,
    checkouts: Vec<(String, Checkout)>,
    warnings: Vec<String>,
}

impl VersionResolver<'_> {
    /// Returns the system that an `apply` step at `line` deploys.
    fn system(&mut self, deployment: &Deployment, line: u32) -> Result<SystemSpec, InvalidValue> {
        let located = |paths: &[String]| {
            Vec::from_iter(paths.iter().map(|it| Located { line, value: it.clone() }))
        };
        let Deployment { files, environment, values, set, restart, .. } = deployment;
        let mut system = self.system.clone();

        let paths = match &mut system.manifests {
            SystemManifests::Compose(paths)
                if values.is_empty() && set.is_empty() && restart.is_empty() =>
            {
                paths
            }
            SystemManifests::Kubernetes(manifests) if environment.is_empty() => {
                manifests.helm.values.extend(located(values));
                manifests.helm.set.extend(set.clone());
                &mut manifests.paths
            }
            _ => {
                return Err(InvalidValue::new(
                    "`environment` requires Compose, and `helm` and `restart` require Kubernetes",
                    "remove the key",
                ));
            }
        };
        if !files.is_empty() {
            *paths = located(files);
        }
        system.environment.extend(environment.clone());

        let inherited = system.version.take().map(|it| it.value);
        if let Some(version) =
            deployment.version.clone().or(inherited).filter(|it| it != CURRENT_VERSION)
        {
            self.replace_paths(&mut system.manifests, &version)?;
        }
        Ok(system)
    }

    /// Replaces each path with its counterpart in a version. Only the first path must have one.
    fn replace_paths(
        &mut self,
        manifests: &mut SystemManifests,
        version: &str,
    ) -> Result<(), InvalidValue> {
        let directory = self.directory;
        let first = manifests.paths().first().map(|it| it.value.clone()).unwrap_or_default();
        let first_path = absolute(&directory.join(&first));

        let (root, projects) = if !version.is_empty() && directory.join(version).is_dir() {
            self.source
                .check(&directory.join(version))
                .map_err(|why| InvalidValue::new(format!("{version}: {why}"), ""))?;
            // The directory may be a copy of the whole project, or of a part.
            let boundary = ProjectBoundary::new(directory, &[]);
            let ancestors = first_path.ancestors().take_while(|it| it.starts_with(boundary.root()));
            (PathBuf::from(version), Vec::from_iter(ancestors.map(Path::to_owned)))
        } else {
            let checkout = self.checkout(version)?;
            (checkout.root.clone(), vec![checkout.repository.clone()])
        };

        let counterpart = |project: &Path, path: &str| {
            let own = absolute(&directory.join(path));
            let other = PathBuf::from_iter(root.join(own.strip_prefix(project).ok()?).components());
            let is_compose_file =
                own != project && DEFAULT_FILE_NAMES.iter().any(|name| own.ends_with(name));
            let renamed = DEFAULT_FILE_NAMES
                .iter()
                .filter(|_| is_compose_file)
                .map(|name| other.with_file_name(name));
            [other.clone()]
                .into_iter()
                .chain(renamed)
                .find(|it| is_counterpart(&directory.join(it), &own))
        };
        let project = projects
            .iter()
            .rfind(|project| counterpart(project, &first).is_some())
            .ok_or_else(|| {
                InvalidValue::new(
                    format!("the version `{version}` has no `{first}`"),
                    "name a version of the same project",
                )
            })?;
        for path in manifests.paths_mut() {
            if let Some(other) = counterpart(project, path) {
                path.value = other.display().to_string();
                continue;
            }
            let warning = format!(
                "the version `{version}` has no `{}`, so it uses the current one",
                path.value
            );
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        Ok(())
    }

    fn checkout(&mut self, revision: &str) -> Result<&Checkout, InvalidValue> {
        let index = self
            .checkouts
            .iter()
            .position(|(it, _)| it == revision)
            .unwrap_or(self.checkouts.len());
        if index == self.checkouts.len() {
            let wanted = self.commits.get(revision).map_or(revision, String::as_str);
            let checkout = Checkout::new(self.directory, wanted).map_err(|why| {
                let message = format!("the version `{wanted}` is not a directory, and {why}");
                InvalidValue::new(message, "name a directory, or a tag, branch or commit; a shallow clone may need `git fetch`")
            })?;
            self.checkouts.push((revision.to_owned(), checkout));
        }
        Ok(&self.checkouts[index].1)
    }
}

/// Returns true if `path` exists, and can take the place of `own`.
fn is_counterpart(path: &Path, own: &Path) -> bool {
    let is_pattern = !own.exists() && squall_kubernetes::represents_directory(own);
    if is_pattern {
        path.ends_with(own.file_name().unwrap_or_default())
            && path.parent().is_some_and(Path::is_dir)
    } else {
        path.exists() && path.is_dir() == own.is_dir()
    }
}

/// Resolves `..` and symlinks in a path whose last component need not exist.
fn absolute(path: &Path) -> PathBuf {
    let path = Path::new(".").join(path);
    let by_parent = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(by_parent).unwrap_or(path)
}
