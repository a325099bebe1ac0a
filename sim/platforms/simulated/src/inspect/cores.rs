//! Writes the core files of a container's processes.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use squall_guest::StoppedProcess;
use squall_record::dump::CoreFile;
use squall_record::{Name, Pods};

use super::guests::{StoppedGuest, language_runtime};

/// Which core files to write, and where.
#[derive(Debug)]
pub struct CoreRequest {
    /// A container, or the pod, service or node of containers.
    pub target: Name,
    /// An empty directory.
    pub directory: PathBuf,
}

impl CoreRequest {
    /// Writes one core file for each process of the target.
    pub(super) fn write(
        &self,
        guests: &[StoppedGuest],
        pods: &Pods<'_>,
    ) -> io::Result<Vec<CoreFile>> {
        let targets = std::slice::from_ref(&self.target);
        let mut cores = Vec::new();
        for guest in guests.iter().filter(|it| pods.is_among(it.container.as_str(), targets)) {
            let name = guest.container.as_str().replace('/', ".");
            let files = self.directory.join(format!("files.{name}"));
            for process in &guest.processes {
                let path = self.directory.join(format!("core.{name}.{}", process.inner_pid));
                process.write_core(&File::create(&path)?)?;
                cores.push(CoreFile {
                    container: guest.container.clone(),
                    pid: process.inner_pid,
                    program: process.name.clone(),
                    runtime: language_runtime(process),
                    path,
                    executable: copy_executable(process, &files)?,
                    sysroot: guest.image.as_ref().map(std::path::absolute).transpose()?,
                });
            }
        }
        Ok(cores)
    }
}

/// Copies a process's executable below `root`, because it may be in a layer or volume that is removed
/// after the run. Returns the path of the copy.
fn copy_executable(process: &StoppedProcess, root: &Path) -> io::Result<PathBuf> {
    let (mut file, path) = process.executable()?;
    let copy = root.join(path.strip_prefix("/").unwrap_or(&path));
    if !copy.exists() {
        fs::create_dir_all(copy.parent().unwrap_or(root))?;
        io::copy(&mut file, &mut File::create(&copy)?)?;
    }
    Ok(copy)
}
