//! Determines what a path contains: a kustomization, a chart or plain manifests.

use std::path::{Path, PathBuf};

use squall_container::limits::read_named_file;

use super::helm::{self, ChartOptions};
use super::kustomize;

/// The file name that selects all manifests in a directory. Unlike the directory itself, such a
/// path has the same parent as the files.
pub(super) const ALL_FILES: &str = "*.yaml";

/// The directories in which projects commonly keep their manifests or charts.
const SUBDIRECTORIES: [&str; 8] =
    ["chart", "charts", "deploy", "helm", "k8s", "kubernetes", "kubernetes-manifests", "manifests"];

/// The levels of subdirectories in which a workload makes a directory a system.
const DEPTH_MAX: u8 = 3;

/// Options for [`read_with`](super::read_with).
#[derive(Clone, Debug, Default)]
pub struct ManifestOptions {
    pub chart: ChartOptions,
    /// Selects the hooks.
    pub command: crate::HelmCommand,
    /// Objects to leave out, as `KIND/NAME` or `KIND/*`, and the names of workloads that the caller
    /// removes from the plan.
    pub exclude: Vec<String>,
    /// Images to set in order, each with the name of its workload.
    pub images: Vec<(String, String)>,
}

/// Returns true if `path` represents its whole directory: it is a kustomization file, a
/// `Chart.yaml` or `*.yaml`.
pub fn represents_directory(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name == ALL_FILES
        || ((name == helm::FILE || kustomize::FILES.contains(&name)) && path.is_file())
}

/// Returns the paths that represent the systems in a project: the one in `directory`, or else those
/// in its conventional subdirectories, or else the manifests in all its subdirectories.
pub fn find_systems(directory: &Path) -> Vec<PathBuf> {
    if let Some(system) = find_system(directory) {
        return vec![system];
    }
    let mut systems = Vec::new();
    // `k8s/deploy` is only a part of `k8s`.
    let absolute = std::path::absolute(directory).unwrap_or_default();
    let parents = if SUBDIRECTORIES.iter().any(|name| absolute.ends_with(name))
        && has_nested_workload(directory, DEPTH_MAX)
    {
        &[][..]
    } else {
        &SUBDIRECTORIES
    };
    for parent in parents.iter().map(|name| directory.join(name)).filter(|it| is_searched(it)) {
        if let Some(system) = find_system(&parent) {
            systems.push(system);
            continue;
        }
        systems.extend(has_nested_workload(&parent, DEPTH_MAX).then(|| parent.join(ALL_FILES)));
        let children = entries(&parent).into_iter().filter(|it| is_searched(it));
        systems.extend(
            children.filter_map(|it| find_system(&it)).filter(|it| !it.ends_with(ALL_FILES)),
        );
    }
    if systems.is_empty()
        && (has_manifest(directory, None) || has_nested_workload(directory, DEPTH_MAX))
    {
        systems.push(directory.join(ALL_FILES));
    }
    systems
}

pub(super) fn is_yaml(name: &str) -> bool {
    name.ends_with(".yaml") || name.ends_with(".yml")
}

/// Returns true if a path is a JSON file that is small enough to be a manifest.
pub(super) fn is_small_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "json")
        && path.metadata().is_ok_and(|it| it.is_file() && it.len() <= squall_view::FILE_MAX_BYTES)
}

/// Returns true if a path is a subdirectory that may have manifests, or a symlink to one.
pub(super) fn may_have_manifests(path: &Path) -> bool {
    let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    path.is_dir() && !is_hidden && !squall_view::has_dependencies(path)
}

/// Returns true if a path is a subdirectory that may have a system. A symlink could lead to another
/// project.
fn is_searched(path: &Path) -> bool {
    !path.is_symlink() && may_have_manifests(path)
}

/// Returns true if a JSON file is a Kubernetes object or list, or is invalid and its first object starts like one.
pub(super) fn is_json_manifest(text: &str) -> bool {
    const KEYS: [&str; 2] = ["\"apiVersion\"", "\"kind\""];
    if !KEYS.iter().all(|key| text.contains(key)) {
        return false;
    }
    let Ok(root) = serde_json::from_str::<serde_json::Value>(text) else {
        let start = text.split_once('{').map_or("", |(_, rest)| rest.trim_start());
        return KEYS.iter().any(|key| start.starts_with(key));
    };
    let has = |key: &str| root.get(key).is_some();
    has("apiVersion") && has("kind") && (has("metadata") || has("items"))
}

/// Returns true if a YAML file has the two top-level keys of every Kubernetes object.
pub(super) fn is_manifest(text: &str) -> bool {
    const KEYS: [&str; 2] = ["apiVersion", "kind"];
    match squall_yaml::parse_all("", text) {
        Ok(roots) => roots.iter().any(|root| KEYS.iter().all(|key| root.get(key).is_some())),
        Err(_) => KEYS.iter().all(|key| text.lines().any(|line| line.starts_with(key))),
    }
}

/// Returns true if a plain manifest within `depth` levels of subdirectories has containers.
fn has_nested_workload(directory: &Path, depth: u8) -> bool {
    let mut children = entries(directory).into_iter().filter(|it| is_searched(it));
    children.any(|child| match find_system(&child) {
        Some(system) => system.ends_with(ALL_FILES),
        None => depth > 1 && has_nested_workload(&child, depth - 1),
    })
}

fn find_system(directory: &Path) -> Option<PathBuf> {
    let mut files = kustomize::FILES.iter().chain([&helm::FILE]).map(|name| directory.join(name));
    let plain = || has_manifest(directory, Some("containers")).then(|| directory.join(ALL_FILES));
    files.find(|file| file.is_file()).or_else(plain)
}

/// Returns true if a manifest in `directory` has `key`, if one is given.
fn has_manifest(directory: &Path, key: Option<&str>) -> bool {
    entries(directory).iter().any(|path| {
        let has_key = |text: &str, end| key.is_none_or(|key| text.contains(&format!("{key}{end}")));
        if is_yaml(&path.to_string_lossy()) {
            read_named_file(path).is_ok_and(|text| has_key(&text, ':') && is_manifest(&text))
        } else {
            is_small_json(path)
                && read_named_file(path)
                    .is_ok_and(|text| has_key(&text, '"') && is_json_manifest(&text))
        }
    })
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}
