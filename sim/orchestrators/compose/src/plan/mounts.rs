//! The configuration files that a container can read.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use squall_container::dockerfile::{DockerfileImage, absolute};
use squall_container::images::{ImageKind, KnownImage};
use squall_container::notes::PlanningNotes;
use squall_container::{BaseDirectory, ContainerImplementation, FileSource, WithOrigin};
use squall_host::launch::MountedFile;
use squall_host::{Origin, pattern};

use crate::project::{ComposeMount, ComposeProject, ComposeService, MountSource};

/// Maximum number of files read from a mounted directory. A larger directory is assumed not to hold
/// configuration.
const FILES_MAX: usize = 1000;
const DEPTH_MAX: usize = 8;
/// Maximum number of directories that are listed for one container or one glob component. Symlinks
/// can make the number of paths exponential in the depth.
const DIRECTORIES_MAX: usize = 2000;

/// System paths of the local machine, such as the time zone, the Docker socket and kernel file
/// systems. They are never read, because a run must not depend on the local machine.
const SYSTEM_PATHS: &[&str] = &[
    "/dev",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/timezone",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/run",
];

/// The files and mounts of a container.
pub(super) struct ContainerMounts<'a> {
    project: &'a ComposeProject,
    notes: &'a PlanningNotes,
    /// Configuration files, keyed by path.
    pub(super) files: BTreeMap<String, MountedFile>,
    /// See [`ServicePlan`](super::ServicePlan).
    pub(super) volumes: Vec<(String, String)>,
    pub(super) kept_directories: Vec<String>,
    /// Directories whose image contents are hidden by a mount.
    pub(super) covered: Vec<String>,
    /// Whether the container gets its bind mounts unmodified, so that `files` may omit some.
    pub(super) has_binds: bool,
    /// Directories from which the image's program reads configuration by default.
    configured: Vec<String>,
    /// Whether the image is a well-known one whose program runs as a non-root user.
    has_user: bool,
    directories_left: usize,
}

impl<'a> ContainerMounts<'a> {
    /// Creates the mount set, initialized with the files and volumes of the well-known image, if
    /// one is given.
    pub(super) fn new(
        project: &'a ComposeProject,
        notes: &'a PlanningNotes,
        image: Option<(&KnownImage, &ContainerImplementation)>,
    ) -> Self {
        let files =
            image.into_iter().flat_map(|(image, implementation)| image.files(implementation));
        let files = BTreeMap::from_iter(files);
        let image = image.map(|(image, _)| image);
        let kept = image.iter().flat_map(|image| image.volumes);
        let configured = files.keys().filter_map(|path| Some(path.rsplit_once('/')?.0));
        Self {
            project,
            notes,
            configured: configured.map(str::to_owned).collect(),
            files,
            volumes: Vec::new(),
            kept_directories: kept.map(|directory| (*directory).to_owned()).collect(),
            covered: Vec::new(),
            directories_left: DIRECTORIES_MAX,
            has_user: image.is_some_and(|image| image.kind != ImageKind::Base),
            has_binds: false,
        }
    }

    /// Mounts a `volumes:` entry, config or secret.
    pub(super) fn mount(&mut self, mount: &WithOrigin<ComposeMount>) {
        let WithOrigin { value, origin } = mount;
        let directory = &value.target;
        let target = value.target.trim_end_matches('/');
        let path = match &value.source {
            MountSource::Path(path) => path,
            MountSource::Content(text) => {
                let shown = format!("{} ({target})", self.project.file);
                return self.add_file(target, &shown, text);
            }
            MountSource::Memory(_) => return self.cover(target, origin),
            MountSource::Volume(name)
                if (!name.is_empty() && is_shared(self.project, &value.source))
                    || self.project.versions.moved_volumes.contains(name) =>
            {
                return self.volumes.push((directory.clone(), name.clone()));
            }
            // An unshared volume is stored on the host's own disk.
            MountSource::Volume(_) => return self.kept_directories.push(directory.clone()),
        };

        if is_system_path(path) {
            let what = format!(
                "volumes: the local machine's system path {path} is not mounted at {target} in simulation"
            );
            return self.notes.note_ignored(origin, what);
        }
        if path.starts_with('~') && is_directory_name(target) {
            let what = format!(
                "volumes: an empty directory is mounted at {target} instead of the home directory path {path}"
            );
            return self.notes.note_ignored(origin, what);
        }
        if path.starts_with('~') {
            let message = format!("`{path}`: cannot mount from a home directory in simulation");
            let help = "move the file next to the Compose file";
            return self.notes.report_error(origin, message, help);
        }

        let path = self.project.mount_path(path);
        self.bind(&path, target, value.create, origin);
    }

    /// Mounts a local file or directory. `create` is [`ComposeMount::create`].
    fn bind(&mut self, path: &str, target: &str, create: bool, origin: &Origin) {
        let is_directory = self.project.source.is_dir(path);
        // Docker creates a directory for a missing source, even if it looks like a file name.
        // Programs fail if they find a directory in place of a configuration file.
        let exists = self.project.source.exists(path);
        let is_configuration = (self.configured.iter())
            .any(|directory| target.rsplit_once('/').is_some_and(|it| it.0 == directory));
        let is_created = !exists && create && (is_directory_name(target) || !is_configuration);
        if is_directory || is_created {
            self.cover(target, origin);
        }
        if is_directory {
            self.add_directory(path, target, origin);
        } else if is_created && !is_directory_name(target) {
            let message =
                format!("{path}: no such file, so Docker mounts an empty directory at {target}");
            let help = "put the file there, or correct the path";
            self.notes.warn(origin, message, help);
        } else if is_created {
            let what = format!(
                "{path}: mounted at {target} as an empty directory, because the path does not exist"
            );
            self.notes.note_ignored(origin, what);
        } else {
            self.bind_file(path, target, is_configuration, origin);
        }
        self.warn_unreadable(path, target, origin);
    }

    /// Mounts a local file, or reports why it cannot be mounted.
    fn bind_file(&mut self, path: &str, target: &str, is_configuration: bool, origin: &Origin) {
        let below = format!("{target}/");
        let is_file = self.project.source.find(path).is_file();
        match self.project.source.read_text(path) {
            Ok(_) if self.files.keys().any(|file| file.starts_with(&below)) => {
                let message = format!(
                    "cannot mount the file {path} on the directory {target}, so the container fails to start"
                );
                let name = path.rsplit('/').next().unwrap_or_default();
                self.notes.report_error(origin, message, format!("mount it at {below}{name}"));
            }
            Ok(text) => self.add_file(target, path, &text),
            Err(_) if is_file && self.has_binds => drop(self.files.remove(target)),
            Err(_) if is_file && !is_configuration => {
                let what = format!("volumes: {path} is not a text file, and requires the image");
                self.notes.note_ignored(origin, what);
            }
            Err(message) => {
                let help = format!("it is mounted at {target}; put it there, or correct the path");
                self.notes.report_error(origin, format!("{path}: {message}"), help);
            }
        }
    }

    /// Warns about files that the program lacks permission to read. nginx reads its configuration
    /// before dropping privileges.
    fn warn_unreadable(&self, source: &str, target: &str, origin: &Origin) {
        let is_private = |(path, file): &(&String, &MountedFile)| {
            Path::new(path).starts_with(target)
                && !path.starts_with("/etc/nginx/")
                && self.project.source.is_private(&file.shown_as)
        };
        let is_source_private =
            self.project.source.is_private(source) && !target.starts_with("/etc/nginx");
        let unreadable = is_source_private.then(|| (source.to_owned(), target.to_owned()));
        let unreadable = unreadable.or_else(|| {
            let (path, file) = self.files.iter().find(is_private)?;
            Some((file.shown_as.to_string(), path.clone()))
        });
        if let Some((name, path)) = unreadable.filter(|_| self.has_user) {
            let message = format!(
                "{name}: readable only by its owner; the image's program runs as another user and cannot read {path}"
            );
            self.notes.warn(origin, message, format!("`chmod a+rX {name}`"));
        }
    }

    /// Hides the image's files in a directory that is mounted over.
    fn cover(&mut self, directory: &str, origin: &Origin) {
        if self.files.contains_key(directory) {
            let message = format!(
                "cannot mount a directory on the file {directory}, so the container fails to start"
            );
            let help = "mount a file there, or the directory on a directory";
            return self.notes.report_error(origin, message, help);
        }
        let below = format!("{directory}/");
        self.files.retain(|file, _| !file.starts_with(&below));
        self.covered.push(directory.to_owned());
    }

    /// Applies a Dockerfile's `COPY` and `ADD` instructions. Missing source files are reported only
    /// if `is_implemented` is true, meaning that no substitute replaces the image's program.
    pub(super) fn copy(&mut self, image: &DockerfileImage, is_implemented: bool) {
        let Some(context) = &image.context else {
            return;
        };
        for copy in &image.copies {
            // The target may be a directory in the base image: `COPY site.conf /etc/nginx/conf.d`.
            let below = format!("{}/", copy.target);
            let is_directory = self.files.keys().any(|path| path.starts_with(&below));
            let mut copy = copy.clone();
            if is_directory && !copy.target.ends_with('/') {
                copy.target = below;
            }
            if let Some(text) = &copy.text {
                let shown = format!("{} ({})", copy.origin.file, copy.source);
                self.add_file(&copy.target_of(&copy.source), &shown, text);
                continue;
            }
            for source in matches(context, &self.project.source, &copy.source) {
                let path = context.resolve(&source);
                if self.project.source.is_dir(&path) {
                    self.add_directory(&path, copy.target.trim_end_matches('/'), &copy.origin);
                } else if copy.unpacks && is_archive(&source) {
                    let what = format!(
                        "ADD: the archive {path} is not extracted to {destination} in simulation",
                        destination = copy.target
                    );
                    self.notes.note_ignored(&copy.origin, what);
                } else if let Ok(text) = self.project.source.read_text(&path) {
                    self.add_file(&copy.target_of(&source), &path, &text);
                } else if is_implemented && !self.project.source.exists(&path) {
                    // Most sources are build artifacts, which a fresh clone lacks. A program
                    // reports any missing file that it needs.
                    let what = format!("COPY: {path} does not exist");
                    self.notes.note_ignored(&copy.origin, what);
                }
            }
        }
    }

    fn add_file(&mut self, target: &str, shown_as: &str, text: &str) {
        let file = MountedFile { shown_as: shown_as.into(), content: text.into() };
        self.files.insert(target.to_owned(), file);
    }

    /// Adds every text file in a directory, with one warning for all skipped entries.
    fn add_directory(&mut self, path: &str, target: &str, origin: &Origin) {
        let mut files_left = FILES_MAX;
        let skipped = self.add_entries(path, target, DEPTH_MAX, &mut files_left);
        if skipped > 0 && !self.has_binds {
            let message = format!(
                "{path}: {skipped} entries were skipped (hidden, binary, too large or too \
                 many) and are missing at {target} in the container"
            );
            self.notes.warn(origin, message, "");
        }
    }

    /// Recursively adds at most `files_left` files from a directory. Returns the number of skipped
    /// entries.
    fn add_entries(
        &mut self,
        path: &str,
        target: &str,
        depth: usize,
        files_left: &mut usize,
    ) -> usize {
        let mut skipped = 0;
        for name in self.project.source.list(path) {
            let inner = format!("{path}/{name}");
            let inside = format!("{target}/{name}");
            let is_directory = self.project.source.is_dir(&inner);
            let is_skipped = depth == 0 || self.directories_left == 0 || name.starts_with('.');
            if (is_directory && is_skipped) || *files_left == 0 {
                skipped += 1;
            } else if is_directory {
                self.directories_left -= 1;
                skipped += self.add_entries(&inner, &inside, depth - 1, files_left);
            } else if let Ok(text) = self.project.source.read_text(&inner) {
                *files_left -= 1;
                self.add_file(&inside, &inner, &text);
            } else {
                skipped += 1;
            }
        }
        skipped
    }
}

/// Looks up a file that is mounted into a service's containers or added to its image by `COPY`.
pub(super) fn file(
    project: &ComposeProject,
    service: &ComposeService,
    image: &DockerfileImage,
    path: &str,
) -> Option<String> {
    let directory = service.working_dir.as_ref().unwrap_or(&image.workdir);
    let path = &absolute(directory, path);
    let source = &project.source;
    let read = |path: &str| source.read_text(path).ok();

    let mut mounts = service.mounts.iter().rev();
    let mounted = mounts.find_map(|mount| {
        let below = path.strip_prefix(mount.value.target.trim_end_matches('/'))?;
        match &mount.value.source {
            MountSource::Content(text) if below.is_empty() => Some(text.clone()),
            MountSource::Path(local) if below.is_empty() || below.starts_with('/') => {
                read(&format!("{}{below}", project.mount_path(local)))
            }
            _ => None,
        }
    });

    let copied = || {
        let context = image.context.as_ref()?;
        image.copies.iter().rev().find_map(|copy| {
            if let Some(text) = &copy.text {
                return (copy.target_of(&copy.source) == *path).then(|| text.clone());
            }
            let below = path.strip_prefix(copy.target.trim_end_matches('/'))?;
            let below = below.trim_start_matches('/');
            let mut sources = matches(context, source, &copy.source).into_iter();
            sources.find_map(|one| {
                let local = context.resolve(&one);
                let inside = match (source.is_dir(&local), below) {
                    (true, below) => format!("{local}/{below}"),
                    (false, "") => local,
                    (false, name) if Path::new(&local).ends_with(name) => local,
                    _ => return None,
                };
                read(&inside)
            })
        })
    };

    mounted.or_else(copied)
}

/// Returns the absolute path of a bind mount's source, which need not exist. System and home paths are not mounted.
pub(super) fn local_path(project: &ComposeProject, mount: &ComposeMount) -> Option<PathBuf> {
    let MountSource::Path(path) = &mount.source else {
        return None;
    };
    if is_system_path(path) || path.starts_with('~') {
        return None;
    }
    std::path::absolute(project.source.find(&project.mount_path(path))).ok()
}

/// Returns true if more than one container mounts `source`.
pub(super) fn is_shared(project: &ComposeProject, source: &MountSource) -> bool {
    let containers = project.services.iter().map(|service| {
        let has = |mount: &WithOrigin<ComposeMount>| mount.value.source == *source;
        if service.mounts.iter().any(has) { service.replicas.value } else { 0 }
    });
    containers.sum::<u32>() > 1
}

/// Returns true if several containers mount `source` and at least one mount is writable.
pub(super) fn is_shared_writable(project: &ComposeProject, source: &MountSource) -> bool {
    let mut mounts = project.services.iter().flat_map(|service| &service.mounts);
    is_shared(project, source)
        && mounts.any(|mount| mount.value.source == *source && !mount.value.is_read_only)
}

/// Expands a glob pattern. A source without `*` or `?` is returned unchanged.
fn matches(context: &BaseDirectory, from: &FileSource, source: &str) -> Vec<String> {
    if !source.contains(['*', '?']) {
        return vec![source.to_owned()];
    }
    source.split('/').fold(vec![String::new()], |above, part| {
        let inside = above.iter().take(DIRECTORIES_MAX).flat_map(|directory| {
            let names = if part.contains(['*', '?']) {
                from.list(&context.resolve(directory))
            } else {
                vec![part.to_owned()]
            };
            let names = names.into_iter().filter(|name| pattern::path(part, name));
            names.map(move |name| match directory.as_str() {
                "" => name,
                directory => format!("{directory}/{name}"),
            })
        });
        inside.collect()
    })
}

/// Returns true if the file name has a tar archive extension.
fn is_archive(path: &str) -> bool {
    let endings = [".tar", ".tgz", ".tbz2", ".txz"];
    path.contains(".tar.") || endings.iter().any(|ending| path.ends_with(ending))
}

pub(super) fn is_system_path(path: &str) -> bool {
    let is_in = |prefix: &&str| {
        let below = path.strip_prefix(*prefix);
        below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    path == "/" || SYSTEM_PATHS.iter().any(is_in)
}

fn is_directory_name(path: &str) -> bool {
    let name = path.trim_end_matches('/').rsplit('/').next().unwrap_or("");
    name.ends_with(".d") || !name.trim_start_matches('.').contains('.')
}
