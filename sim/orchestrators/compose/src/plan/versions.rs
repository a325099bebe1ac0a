//! Plans several versions of a project that replace each other in one run.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;
use squall_container::notes::PlanningNotes;
use squall_container::{BaseDirectory, ImageBuild, PlanningContext, ROOT_MARKERS};
use squall_host::{Diagnostic, Diagnostics, Origin};

use super::mounts::is_shared_writable;
use super::{ComposePlan, ServicePlan, plan_after};
use crate::project::{ComposeProject, ComposeService, MountSource, is_remote_context};

/// The keys that Compose omits from its hash of a service (`pkg/compose/hash.go`).
const UNHASHED: [&str; 5] = ["build", "depends_on", "profiles", "pull_policy", "scale"];

/// The keys whose values are compared after they have been parsed, because they have several notations or refer to files.
const PARSED: [&str; 6] = ["env_file", "environment", "image", "label_file", "labels", "volumes"];

/// Plans the versions of a project. The first one is the one that starts.
pub fn plan_versions(
    mut projects: Vec<ComposeProject>,
    context: &PlanningContext<'_>,
) -> Result<Vec<ComposePlan>, Diagnostics> {
    Diagnostics::check(
        projects.iter().filter_map(|it| changed_name(projects.first()?, it)).collect(),
    )?;

    let moved_volumes = moved_volumes(&projects);
    let rebuilt_images = rebuilt_images(&projects);
    let changed_binds = changed_binds(&projects);
    let services = Vec::from_iter(projects.iter().flat_map(|it| it.services.clone()));

    let mut plans = Vec::new();
    for project in &mut projects {
        project.versions.moved_volumes.clone_from(&moved_volumes);
        project.versions.rebuilt_images.clone_from(&rebuilt_images);
        project.versions.changed_binds.clone_from(&changed_binds);

        // A scenario may select the implementation of a service or an image that only another version has.
        let is_absent =
            |other: &&ComposeService| project.services.iter().all(|it| it.config != other.config);
        let absent = Vec::from_iter(services.iter().filter(is_absent).cloned());
        // Their `build` sections describe the files of another version.
        let absent = absent.into_iter().map(|it| ComposeService { build_section: None, ..it });
        project.inactive.extend(absent);

        plans.push(plan_after(&plans, project, context)?);
    }
    Ok(plans)
}

/// Returns true if two files or directories have the same contents.
pub fn have_same_files(one: &Path, other: &Path) -> bool {
    changed_files(one, other).is_empty()
}

/// Returns the relative paths at which two trees differ. A directory that only one has is one path. Git's and Squall's
/// own files are ignored.
pub fn changed_files(one: &Path, other: &Path) -> Vec<PathBuf> {
    let changed_entries = |name: OsString| {
        let [one, other] = [one, other].map(|directory| directory.join(&name));
        let paths = if one.is_symlink() || other.is_symlink() {
            Vec::from_iter(
                (fs::read_link(one).ok() != fs::read_link(other).ok()).then(PathBuf::new),
            )
        } else {
            changed_files(&one, &other)
        };
        paths
            .into_iter()
            .map(move |path| PathBuf::from_iter(Path::new(&name).join(path).components()))
    };

    let is_same = match (one.metadata(), other.metadata()) {
        _ if one == other => true,
        (Ok(a), Ok(b)) if a.is_dir() && b.is_dir() => {
            let entries = [one, other].into_iter().flat_map(fs::read_dir).flatten().flatten();
            let mut names = BTreeSet::from_iter(entries.map(|it| it.file_name()));
            names.retain(|name| {
                [".squall", "squall"].iter().chain(&ROOT_MARKERS).all(|it| name != it)
            });
            return names.into_iter().flat_map(changed_entries).collect();
        }
        (Ok(a), Ok(b)) if a.is_file() && b.is_file() => {
            a.len() == b.len() && fs::read(one).ok() == fs::read(other).ok()
        }
        (Ok(a), Ok(b)) => a.file_type() == b.file_type(),
        (a, b) => a.is_ok() == b.is_ok(),
    };
    Vec::from_iter((!is_same).then(PathBuf::new))
}

/// Sets the revision of each service, and reports the changes that the simulation cannot apply.
pub(super) fn compare(
    earlier: &[ComposePlan],
    project: &ComposeProject,
    services: &mut [ServicePlan],
    notes: &PlanningNotes,
) {
    let owners = Vec::from_iter(services.iter().filter_map(|it| it.network_owner.clone()));
    for service in services {
        let predecessors = Vec::from_iter(earlier.iter().filter_map(|plan| {
            Some((plan, plan.services.iter().find(|it| it.name == service.name)?))
        }));
        let same = predecessors.iter().find(|(plan, old)| {
            has_same_config(old, service)
                && has_same_image((old, &plan.files[0]), (service, &project.file))
        });
        service.revision = same.map_or(earlier.len(), |(_, old)| old.revision);

        let shares_network = |it: &ServicePlan| {
            it.host_network
                || it.network_owner.is_some()
                || owners.iter().any(|owner| owner.value == it.name)
        };
        let is_unsupported = |old: &ServicePlan| {
            (shares_network(old) || shares_network(service)) && !service.fits_host_of(old)
        };
        let what = if predecessors.iter().any(|(_, old)| is_unsupported(old)) {
            "a change of the networks, host name, CPU limit or shared volumes of a container that shares its network"
        } else if !service.docker_sockets.is_empty()
            && earlier.first().is_some_and(|it| !it.uses_docker_api())
        {
            "adding the first mount of the Docker socket"
        } else {
            continue;
        };
        let message = format!("{}: {what} is not simulated", service.path());
        notes.report_error(&service.origin, message, "make this change in both versions");
    }
}

/// Returns an error if a version renames the project or a volume, because Docker would then create empty volumes.
fn changed_name(first: &ComposeProject, project: &ComposeProject) -> Option<Diagnostic> {
    let [old, new] = [first, project].map(|it| &it.versions);
    let mut volumes = new.volume_names.iter();
    let what = match volumes
        .find(|(key, name)| old.volume_names.get(*key).is_some_and(|it| it != *name))
    {
        Some((key, _)) => format!("the volume `{key}`"),
        None if old.written_name != new.written_name => "the project".to_owned(),
        None => return None,
    };

    let message = format!(
        "a change of the `name` of {what} is not simulated; Docker would start with empty volumes"
    );
    Some(
        Diagnostic::at(Origin::new(project.file.clone(), 0), message)
            .help("use the same name in both versions"),
    )
}

fn has_same_config(old: &ServicePlan, new: &ServicePlan) -> bool {
    let hashed = |service: &ServicePlan| {
        let mut keys = service.config.as_object().cloned().unwrap_or_default();
        keys.retain(|key, _| !UNHASHED.contains(&key.as_str()) && !PARSED.contains(&key.as_str()));
        keys.get_mut("deploy").and_then(Value::as_object_mut).and_then(|it| it.remove("replicas"));
        keys.retain(|key, value| {
            !key.starts_with("x-")
                && (key == "deploy" || value.as_object().is_none_or(|it| !it.is_empty()))
        });
        keys
    };
    let mounts =
        |service: &ServicePlan| Vec::from_iter(service.mounts.iter().map(|it| it.value.clone()));
    let has_same_bind = |(target, path): (&String, &PathBuf)| {
        old.launch.binds.get(target).is_some_and(|other| have_same_files(other, path))
    };

    hashed(old) == hashed(new)
        && old.environment == new.environment
        && old.labels == new.labels
        && mounts(old) == mounts(new)
        && new.fits_host_of(old)
        && new.launch.binds.iter().all(has_same_bind)
}

/// Compares the images of two services, each with its Compose file. Without the images, compares their sources.
fn has_same_image(
    (old, old_file): (&ServicePlan, &str),
    (new, new_file): (&ServicePlan, &str),
) -> bool {
    let references = [old, new].map(|it| it.image.as_ref().map(|image| &image.value));
    let builds = (resolved_build(old, old_file), resolved_build(new, new_file));

    references[0] == references[1]
        && match (old.implementation.local_image(), new.implementation.local_image(), builds) {
            (Some(old), Some(new), _) => old.root == new.root,
            (.., (Some(old), Some(new))) => {
                have_same_files(Path::new(&old.context), Path::new(&new.context))
                    && old == ImageBuild { context: old.context.clone(), ..new }
            }
            (.., (old, new)) => old == new,
        }
}

/// Returns the settings of the first service that builds `reference`.
fn build_of(project: &ComposeProject, reference: &str) -> Option<ImageBuild> {
    let mut users =
        project.services.iter().filter(|it| it.image_reference(&project.name) == reference);
    users.find_map(|service| resolved_build(service, &project.file))
}

/// Returns the build settings of a service in the Compose file `file`, with an absolute context.
fn resolved_build(service: &ComposeService, file: &str) -> Option<ImageBuild> {
    let mut build = service.build.clone()?.value;
    if !is_remote_context(&build.context) {
        let context = BaseDirectory::from_file(file).resolve(&build.context);
        build.context = fs::canonicalize(&context).map_or(context, |it| it.display().to_string());
    }
    Some(build)
}

fn rebuilt_images(projects: &[ComposeProject]) -> BTreeSet<String> {
    let references = projects
        .iter()
        .flat_map(|project| project.services.iter().map(|it| it.image_reference(&project.name)));
    let differs = |reference: &String| {
        !projects.iter().map(|project| build_of(project, reference)).all_equal()
    };
    references.filter(differs).collect()
}

/// Returns the source of each shared and writable bind mount, with the paths in it that differ between versions.
fn changed_binds(projects: &[ComposeProject]) -> BTreeMap<String, BTreeSet<PathBuf>> {
    let mut sources = BTreeMap::<&String, BTreeSet<PathBuf>>::new();
    for project in projects {
        for mount in project.services.iter().flat_map(|it| &it.mounts) {
            if let MountSource::Path(path) = &mount.value.source
                && is_shared_writable(project, &mount.value.source)
            {
                let local = projects.iter().map(|it| it.source.find(&it.mount_path(path)));
                sources.entry(path).or_default().extend(local.filter(|it| it.is_dir()));
            }
        }
    }

    let changed = |locals: BTreeSet<PathBuf>| {
        locals.iter().tuple_windows().flat_map(|(one, next)| changed_files(one, next)).collect()
    };
    sources.into_iter().map(|(path, locals)| (path.clone(), changed(locals))).collect()
}

/// Returns the named volumes whose mounts differ between versions, apart from those of added and removed services.
fn moved_volumes(projects: &[ComposeProject]) -> BTreeSet<String> {
    let services = || projects.iter().flat_map(|project| &project.services);
    let mut places = BTreeMap::<&String, BTreeSet<(&String, &String)>>::new();
    for service in services() {
        for mount in &service.mounts {
            if let MountSource::Volume(name) = &mount.value.source {
                places.entry(name).or_default().insert((&service.name, &mount.value.target));
            }
        }
    }

    let is_moved = |volume: &String, places: &BTreeSet<(&String, &String)>| {
        let source = MountSource::Volume(volume.clone());
        let users =
            services().filter(|service| places.iter().any(|(name, _)| **name == service.name));
        let mut replicas = users.map(|service| {
            service
                .mounts
                .iter()
                .any(|it| it.value.source == source)
                .then_some(service.replicas.value > 1)
        });
        places.len() > 1 || !replicas.all_equal()
    };
    let moved =
        places.iter().filter(|(volume, places)| !volume.is_empty() && is_moved(volume, places));
    moved.map(|(volume, _)| (*volume).clone()).collect()
}
