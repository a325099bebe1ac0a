//! Finds, parses and plans the manifests of a scenario's system.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_compose::{self as compose, ComposeProject, plan};
use squall_container::limits::CONTAINERS_MAX;
use squall_container::{
    BaseDirectory, ChosenProgram, EMULATOR, FileSource, IMAGE, INSTALLED, PlanningContext,
    WithOrigin,
};
use squall_host::launch::SourceFile;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_kubernetes as kubernetes;
use squall_kubernetes::plan::WorkloadKind;

use super::outline::{COMPOSE, KUBERNETES, ManifestTerms};
use super::versions::{SystemVersion, SystemVersions};
use super::{ManifestSource, ProgramRegistry, SystemOutline};
use crate::file::{KubernetesManifests, Located, Scenario, SystemManifests, SystemSpec};
use squall_yaml::FileProblems;

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "there is only one per run")]
pub enum PlannedSystem {
    Compose(plan::ComposePlan),
    /// A Kubernetes plan, with the cluster settings from the scenario.
    Kubernetes(kubernetes::KubePlan, KubernetesManifests),
}

impl PlannedSystem {
    pub fn outline(&self) -> SystemOutline {
        match self {
            Self::Compose(plan) => SystemOutline::from_compose(plan),
            Self::Kubernetes(plan, settings) => {
                let forwarded: Vec<u16> =
                    settings.forward.iter().map(|forward| forward.port).collect();
                SystemOutline::from_kubernetes(plan, &settings.parameters.nodes, &forwarded)
            }
        }
    }

    pub fn compose(&self) -> Option<&plan::ComposePlan> {
        if let Self::Compose(plan) = self { Some(plan) } else { None }
    }

    pub fn kubernetes(&self) -> Option<&kubernetes::KubePlan> {
        if let Self::Kubernetes(plan, _) = self { Some(plan) } else { None }
    }
}

/// Plans all versions of the scenario's system. Returns `None` after reporting an error.
pub(super) fn plan(
    scenario: &Scenario,
    versions: &SystemVersions,
    manifest: ManifestSource<'_>,
    programs: &ProgramRegistry,
    problems: &mut FileProblems,
) -> Option<Vec<PlannedSystem>> {
    let mut assigned = programs.user_defined().clone();
    let mut all_known = true;
    // On Docker and Kubernetes every image runs unmodified.
    for (what, program) in
        scenario.system.implementations.iter().filter(|_| !programs.is_for_real_platform())
    {
        let name = &program.name;
        let known = [&[IMAGE, INSTALLED, EMULATOR], &programs.names()[..]].concat();
        if !known.contains(&name.as_str()) {
            all_known = false;
            problems.add_with_help(
                name.line,
                format!("no implementation `{}`", name.value),
                squall_yaml::suggestion(name, &known),
            );
        }

        let settings = program.settings.as_ref().map(|settings| SourceFile {
            shown_as: scenario.file.clone(),
            content: squall_yaml::excerpt(settings).into(),
        });
        let named = ChosenProgram {
            name: name.value.clone(),
            settings,
            origin: Some(Origin::new(scenario.file.clone(), name.line)),
        };
        assigned.insert(what.clone(), named);
    }

    let archives = scenario.system.images.iter().filter_map(|named| {
        let path = manifest.directory().join(&named.value);
        if !path.exists() {
            problems.extend(missing(scenario, named.line, "image archive", &path));
            return None;
        }
        Some(path)
    });
    let archives: Vec<PathBuf> = archives.collect();

    let cluster = programs.with_context(&assigned, &archives, |context| {
        // Skip planning if a program is unknown, because it would repeat that error.
        let context = all_known.then_some(context);
        match (manifest, &scenario.system.manifests) {
            (ManifestSource::In(directory, source), SystemManifests::Kubernetes(settings)) => {
                plan_kubernetes(settings, scenario, versions, (directory, source), context)
            }
            _ => plan_compose(scenario, versions, manifest, context),
        }
    });
    problems.take(cluster).flatten()
}

/// Plans a Compose system. Without a planning context, only validates it and returns `None`.
fn plan_compose(
    scenario: &Scenario,
    versions: &SystemVersions,
    manifest: ManifestSource<'_>,
    context: Option<&PlanningContext<'_>>,
) -> Result<Option<Vec<PlannedSystem>>, Diagnostics> {
    let projects = versions.all().map(|version| match manifest {
        ManifestSource::Read(project) => Ok(project.clone()),
        ManifestSource::In(directory, source) => {
            project(&version.system, scenario, directory, source)
        }
    });
    let mut projects = projects.collect::<Result<Vec<_>, _>>()?;
    let names =
        BTreeSet::from_iter(projects.iter().flat_map(|it| &it.services).map(|it| it.name.clone()));
    Diagnostics::check(unknown(scenario, &Vec::from_iter(names), COMPOSE))?;

    // The directory of another version has another name.
    let current = scenario.system.manifests.paths().first();
    let name = match manifest {
        ManifestSource::In(directory, source)
            if versions.first.system.manifests != scenario.system.manifests =>
        {
            project(&scenario.system, scenario, directory, source)?.name
        }
        _ => projects[0].name.clone(),
    };
    for (project, version) in projects.iter_mut().zip(versions.all()) {
        project.name.clone_from(&name);
        project.versions.has_own_tags = scenario.system.version.is_some();
        project.versions.current_directory = current.map(|file| {
            BaseDirectory::from_file(&manifest.directory().join(&file.value).display().to_string())
        });
        adapt(project, version)?;
    }

    let Some(context) = context else { return Ok(None) };
    let plans = plan::plan_versions(projects, context)?.into_iter().zip(versions.all());
    let systems = plans.map(|(mut plan, version)| {
        plan.environment.clone_from(manifest.source().variables());
        plan.environment.extend(version.system.environment.clone());
        PlannedSystem::Compose(plan)
    });
    Ok(Some(systems.collect()))
}

/// Applies `set_image`, `scale` and `exclude` to a project.
fn adapt(
    project: &mut ComposeProject,
    SystemVersion { system, images, .. }: &SystemVersion,
) -> Result<(), Diagnostics> {
    project.versions.set_images = images.iter().cloned().collect();
    for service in &mut project.services {
        if let Some(image) = project.versions.set_images.get(&service.name) {
            service.image = Some(WithOrigin::new(image.clone(), &service.origin));
            service.build = None;
        }
        if let Some(replicas) = system.scale.get(&service.name) {
            service.replicas.value = replicas.value;
        }
    }

    for name in &system.exclude {
        let excluded = project.services.extract_if(.., |service| service.name == name.value);
        project.inactive.extend(excluded);
        for service in &mut project.services {
            service.depends_on.retain(|dependency| dependency.value.service != name.value);
        }
    }
    Ok(project.check_size()?)
}

/// Finds a file named `name`, or a default Compose file, in `directory`, its parent or a
/// subdirectory. Returns its path relative to `directory`.
fn nearby_compose_file(name: &str, directory: &Path, source: &FileSource) -> Option<PathBuf> {
    let children = source.list(&directory.join(".").display().to_string());
    let prefixes = ["", ".."].into_iter().chain(children.iter().map(String::as_str));
    let mut paths = [&[name], &compose::DEFAULT_FILE_NAMES[..]]
        .map(|names| {
            Vec::from_iter(
                prefixes.clone().flat_map(|it| names.iter().map(|name| Path::new(it).join(name))),
            )
        })
        .concat()
        .into_iter();
    paths.find(|path| {
        let path = directory.join(path);
        path.is_file() && source.check(&path).is_ok()
    })
}

/// Reads the Compose files of a version of the scenario's system.
pub(super) fn project(
    system: &SystemSpec,
    scenario: &Scenario,
    directory: &Path,
    source: &FileSource,
) -> Result<ComposeProject, Diagnostics> {
    let mut paths = Vec::new();
    for file in system.manifests.paths() {
        let path = directory.join(&file.value);
        if !path.is_file() {
            let mut error = missing(scenario, file.line, "Compose file", &path);
            if let Some(other) = nearby_compose_file(&file.value, directory, source) {
                error.add_help(&format!("did you mean `{}`?", other.display()));
            }
            return Err(error.into());
        }
        paths.push(path.display().to_string());
    }
    let override_files = paths.split_off(paths.len().min(1));
    let over = system.over.clone();
    // Compose interpolates the variables that it inherits, which can change a path.
    let inherited = compose::inherited_environment().filter(|_| source.is_for_real_platform());
    let inherited =
        inherited.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let options = compose::ComposeOptions {
        override_files,
        inline_override: over.map(|over| (scenario.file.clone(), over)),
        variables: inherited.chain(system.environment.clone()).collect(),
        exported: Some(|name| std::env::var(name).ok()),
        profiles: system.profiles.clone(),
        project_name: None,
        source: source.clone(),
    };
    compose::read(&paths.concat(), &options)
}

/// Plans a Kubernetes system. Without a planning context, only parses the manifests and returns
/// `None`.
fn plan_kubernetes(
    settings: &KubernetesManifests,
    scenario: &Scenario,
    versions: &SystemVersions,
    (directory, source): (&Path, &FileSource),
    context: Option<&PlanningContext<'_>>,
) -> Result<Option<Vec<PlannedSystem>>, Diagnostics> {
    let mut manifests: Vec<kubernetes::ParsedManifests> = Vec::new();
    for version in versions.all() {
        let SystemManifests::Kubernetes(settings) = &version.system.manifests else { continue };
        let (paths, mut options) = manifest_options(settings, scenario, directory)?;
        options.images.clone_from(&version.images);
        options.command = version.command;
        options.chart.installed = manifests
            .last()
            .filter(|_| version.command == kubernetes::HelmCommand::Upgrade)
            .map(|it| it.installed.clone());
        manifests.push(kubernetes::read_with(&paths, source, &options)?);
    }
    let references = Vec::from_iter(manifests.iter().flat_map(|it| it.references.clone()));
    Diagnostics::check(unknown_objects(scenario, &references))?;

    let Some(context) = context else { return Ok(None) };
    let mut plans = kubernetes::plan::plan_versions(&manifests, context)?;
    Diagnostics::check(unknown(
        scenario,
        &workload_names(scenario, &plans, &references),
        KUBERNETES,
    ))?;

    let nodes = &settings.parameters.nodes;
    for plan in &mut plans {
        plan.count_daemon_pods(nodes);
        scale_workloads(plan, scenario)?;
    }
    kubernetes::plan::link_versions(&mut plans, nodes)?;
    Ok(Some(
        plans.into_iter().map(|plan| PlannedSystem::Kubernetes(plan, settings.clone())).collect(),
    ))
}

/// Returns the paths of the manifests, and the options for reading them.
fn manifest_options(
    settings: &KubernetesManifests,
    scenario: &Scenario,
    directory: &Path,
) -> Result<(Vec<String>, kubernetes::ManifestOptions), Diagnostics> {
    let mut problems = Vec::new();
    let mut resolve = |named: &[Located<String>], what, exists: fn(&Path) -> bool| {
        let paths = named.iter().map(|name| {
            let path = directory.join(&name.value);
            if !exists(&path) {
                problems.push(missing(scenario, name.line, what, &path));
            }
            path.display().to_string()
        });
        Vec::from_iter(paths)
    };
    let is_manifest = |path: &Path| path.exists() || kubernetes::represents_directory(path);
    let paths = resolve(&settings.paths, "manifest", is_manifest);
    let values = resolve(&settings.helm.values, "values file", Path::exists);
    Diagnostics::check(problems)?;
    let options = kubernetes::ManifestOptions {
        chart: kubernetes::ChartOptions {
            release: settings.helm.release.clone(),
            namespace: settings.namespace.as_ref().map(|namespace| namespace.value.clone()),
            values,
            set: settings.helm.set.clone(),
            ..Default::default()
        },
        exclude: scenario.system.exclude.iter().map(|name| name.value.clone()).collect(),
        ..Default::default()
    };
    Ok((paths, options))
}

/// Returns the names that `scale` and similar keys may use. `references` has every object as `KIND/NAME`.
fn workload_names(
    scenario: &Scenario,
    plans: &[kubernetes::KubePlan],
    references: &[String],
) -> Vec<String> {
    let mut names =
        BTreeSet::from_iter(plans.iter().flat_map(|it| &it.workloads).map(|it| it.name.clone()));

    // Excluded objects, and excluded workloads that have errors, are not in the plan.
    let references = references.iter().filter_map(|it| it.split_once('/'));
    let is_workload = |kind: &str| {
        ["CronJob", "DaemonSet", "Deployment", "Job", "Pod", "StatefulSet"].contains(&kind)
    };
    let workloads = references.filter(|(kind, _)| is_workload(kind)).map(|(_, name)| name);
    let workloads: Vec<&str> = workloads.collect();
    let is_known = |name: &String| name.contains('/') || workloads.contains(&name.as_str());
    names.extend(scenario.system.exclude.iter().map(|it| it.value.clone()).filter(is_known));
    Vec::from_iter(names)
}

/// Applies `scale` and `exclude` to a plan.
fn scale_workloads(
    plan: &mut kubernetes::KubePlan,
    scenario: &Scenario,
) -> Result<(), Diagnostics> {
    let system = &scenario.system;
    for workload in &mut plan.workloads {
        if let Some(replicas) = system.scale.get(&workload.name) {
            if matches!(workload.kind, WorkloadKind::DaemonSet(_) | WorkloadKind::CronJob(_)) {
                let name = &workload.name;
                let kind = workload.kind.name();
                let error = scenario
                    .diagnostic(replicas.line, format!("{name} is a {kind}: it cannot be scaled"));
                return Err(error
                    .help("use `exclude`, or `cluster: {nodes: N}` for a DaemonSet")
                    .into());
            }
            let workload = Arc::make_mut(workload);
            (workload.replicas, workload.declared_replicas) =
                (replicas.value, Some(replicas.value));
        }
    }
    let is_excluded = |name: &str| system.exclude.iter().any(|excluded| excluded.value == name);
    plan.workloads.retain(|workload| !is_excluded(&workload.name));

    let pods: u64 = plan.workloads.iter().map(|workload| u64::from(workload.replicas)).sum();
    if pods > CONTAINERS_MAX {
        let message = format!("{pods} pods exceed the limit of {CONTAINERS_MAX}");
        return Err(scenario
            .diagnostic(system.manifests.line(), message)
            .help("reduce them with `scale`")
            .into());
    }
    Ok(())
}

/// Returns an error for each name in `scale`, `startup`, `computation`, `exclude` or `restart` that is not in
/// the manifests.
fn unknown(scenario: &Scenario, names: &[String], terms: ManifestTerms) -> Vec<Diagnostic> {
    let ManifestTerms { unit, manifests, .. } = terms;
    let system = &scenario.system;
    let scaled = system.scale.iter().map(|(name, count)| (count.line, name));
    let excluded = system.exclude.iter().map(|name| (name.line, &name.value));
    let timed = system.startup.iter().map(|(name, time)| (time.line, name));
    let computing = system.computation.iter().map(|(name, all)| (all.line, name));
    let restarted = scenario.steps().flat_map(|step| {
        step.action
            .deployment()
            .into_iter()
            .flat_map(|it| &it.restart)
            .map(|name| (step.line, name))
    });
    let named = scaled.chain(timed).chain(computing).chain(excluded).chain(restarted);
    let unknown = named.filter(|(_, name)| !names.contains(name));
    unknown
        .map(|(line, name)| {
            let message = format!("no {unit} `{name}` is defined in {manifests}");
            scenario.diagnostic(line, message).help(squall_yaml::suggestion(name, names))
        })
        .collect()
}

/// Returns an error for each `KIND/NAME` in `exclude` that matches none of `references`.
fn unknown_objects(scenario: &Scenario, references: &[String]) -> Vec<Diagnostic> {
    let patterns = scenario.system.exclude.iter().filter(|name| name.contains('/'));
    patterns
        .filter(|pattern| !references.iter().any(|it| kubernetes::matches_object(pattern, it)))
        .map(|pattern| {
            let message = format!("no object `{}` is defined in the manifests", pattern.value);
            scenario
                .diagnostic(pattern.line, message)
                .help(squall_yaml::suggestion(pattern, references))
        })
        .collect()
}

fn missing(scenario: &Scenario, line: u32, what: &str, path: &Path) -> Diagnostic {
    let message = format!("no {what} `{}`", path.display());
    scenario.diagnostic(line, message).help("the path is relative to the scenario file")
}
