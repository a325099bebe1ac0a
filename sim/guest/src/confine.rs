//! Distinguishes the local files that any guest may see from those that a project must be permitted
//! to use.

use std::path::{Path, PathBuf};
use std::{fs, io};

use squall_host::{Diagnostic, Diagnostics};
use squall_subprocess::installation::SYSTEM_DIRS;
use squall_view::ProjectView;

use crate::config::{Config, PATH};
use crate::entry::postgres_bin_dirs;
use crate::mounts::{VisibleFiles, is_private};
use crate::safe_open::GuestRoot;

/// Checks that a project may use a local path. The error does not include the path.
pub type PathCheck<'a> = &'a dyn Fn(&Path) -> Result<(), String>;

impl Config {
    /// Applies `check` to every mounted path except the image, the system directories and installed
    /// programs, and then takes the contents of those paths from `view`.
    pub(crate) fn confined(
        self,
        check: PathCheck<'_>,
        view: &ProjectView,
    ) -> Result<Self, Diagnostics> {
        let paths = self.mounts.directories.iter().chain(&self.mounts.files);
        let paths = Vec::from_iter(paths.filter(|(target, path)| {
            !self.mounts.nested_volumes.contains(*target) && !self.mounts.is_public(path)
        }));
        let errors = paths.iter().filter_map(|(_, path)| {
            let error = check(path).err()?;
            Some(Diagnostic::new(format!("cannot mount {}: {error}", path.display())))
        });
        Diagnostics::check(errors.collect())?;
        let trees = paths.iter().map(|&(target, path)| (target.clone(), view.tree(path))).collect();
        Ok(Self { trees, ..self })
    }
}

impl VisibleFiles {
    /// Returns true if `path` is the image, a public system file or part of an installed program.
    pub(crate) fn is_public(&self, path: &Path) -> bool {
        let real = real_path(path);
        let is_system = self.image.is_none()
            && SYSTEM_DIRS.iter().any(|base| real.starts_with(real_path(Path::new(base))));
        // The symlinks of an installation are not followed, because it can be inside the project.
        let is_installed = self.installed.iter().any(|base| {
            real.strip_prefix(base).is_ok_and(|rest| rest.iter().all(|name| name != ".git"))
        });
        self.image.as_deref() == Some(path) || (is_system || is_installed) && !is_private(&real)
    }

    /// Hides `.git` in each mounted directory, because its `config` can contain credentials.
    pub(crate) fn hide_git(&self, layer: &GuestRoot) -> io::Result<()> {
        let mut repositories =
            self.directories.iter().filter(|(_, from)| from.join(".git").is_dir());
        repositories.try_for_each(|(path, _)| layer.whiteout(&path.join(".git")))
    }
}

/// Returns `file` with the symlinks in its directory resolved, if it exists.
pub(crate) fn locate(file: &Path) -> Option<PathBuf> {
    let directory = fs::canonicalize(file.parent()?).ok()?;
    Some(directory.join(file.file_name()?)).filter(|file| file.is_file())
}

/// Returns true if a located file is in a directory of Squall's own `PATH` or of the default one.
pub(crate) fn is_in_search_path(file: &Path) -> bool {
    let search = format!("{PATH}:{}", std::env::var("PATH").unwrap_or_default());
    let mut directories = search.split(':').map(PathBuf::from).chain(postgres_bin_dirs());
    directories.any(|path| path.is_absolute() && file.parent() == Some(&real_path(&path)))
}

/// Resolves the symlinks in `path`, if it exists.
pub(crate) fn real_path(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
