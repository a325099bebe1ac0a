//! Computes the visible files once for all containers that run the same program.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use squall_host::Mutex;
use squall_view::ProjectView;

use super::VisibleFiles;

/// The program, the working directory, and the lists of [`VisibleFiles::for_program`].
type Arguments = (Option<PathBuf>, PathBuf, [Vec<PathBuf>; 3]);

/// The local files that guests can see, by program. Use one for each plan, because it assumes that
/// the local machine's files do not change.
#[derive(Default)]
pub struct MountCache {
    pub(crate) view: ProjectView,
    mounts: Mutex<BTreeMap<Arguments, VisibleFiles>>,
}

impl MountCache {
    /// Creates a cache for guests that get the project's files from `view`.
    pub fn new(view: ProjectView) -> Self {
        Self { view, mounts: Mutex::default() }
    }

    /// See [`VisibleFiles::for_program`].
    pub(crate) fn for_program(
        &self,
        program: Option<&Path>,
        directory: &Path,
        project: &[PathBuf],
        given: &[PathBuf],
        homes: &[PathBuf],
    ) -> VisibleFiles {
        let lists = [project, given, homes].map(<[_]>::to_vec);
        let key = (program.map(Path::to_owned), directory.to_owned(), lists);
        let compute = || VisibleFiles::for_program(program, directory, project, given, homes);
        self.mounts.lock().entry(key).or_insert_with(compute).clone()
    }
}
