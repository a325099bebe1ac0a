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

/// Options for [`read_with`](super::read_with).
#[derive(Clone, Debug, Default)]
pub struct ManifestOptions {
    pub chart: ChartOptions,
    /// Objects to leave out, as `KIND/NAME` or `KIND/*`, and the names of workloads that the caller
    /// removes from the plan.
    pub exclude: Vec<String>,
}

/// Returns true if `path` represents its whole directory: it is a kustomization file, a
/// `Chart.yaml` or `*.yaml`.
pub fn represents_directory(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name == ALL_FILES
        || ((name == helm::FILE || kustomize::FILES.contains(&name)) && path.is_file())
}

/// Returns the paths that represent the systems in a project: the one in `directory`, or else those
/// in its conventional subdirectories.
pub fn find_systems(directory: &Path) -> Vec<PathBuf> {
    if let Some(system) = find_system(directory) {
        return vec![system];
    }
    // A symlink could lead to another project.
    let is_directory = |path: &PathBuf| path.is_dir() && !path.is_symlink();
    let mut systems = Vec::new();
    for parent in SUBDIRECTORIES.iter().map(|name| directory.join(name)).filter(is_directory) {
        match find_system(&parent) {
            Some(system) => systems.push(system),
            None => {
                let children = entries(&parent).into_iter().filter(is_directory);
                systems.extend(children.filter_map(|child| find_system(&child)));
            }
        }
    }
    if systems.is_empty() && has_manifest(directory, "") {
        systems.push(directory.join(ALL_FILES));
    }
    systems
}

/// Returns true if a file in a manifest directory should be read.
pub(super) fn is_yaml(name: &str) -> bool {
    name.ends_with(".yaml") || name.ends_with(".yml")
}

fn find_system(directory: &Path) -> Option<PathBuf> {
    let mut files = kustomize::FILES.iter().chain([&helm::FILE]).map(|name| directory.join(name));
    let plain = || has_manifest(directory, "containers:").then(|| directory.join(ALL_FILES));
    files.find(|file| file.is_file()).or_else(plain)
}

/// Returns true if a manifest in `directory` contains `part`.
fn has_manifest(directory: &Path, part: &str) -> bool {
    let files = entries(directory).into_iter().filter(|path| is_yaml(&path.to_string_lossy()));
    let mut texts = files.filter_map(|path| read_named_file(&path).ok());
    texts.any(|text| text.contains(part) && text.lines().any(|it| it.starts_with("apiVersion:")))
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}
