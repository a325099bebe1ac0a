//! Writes the core files of a container's processes.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use squall_platform_simulated::hooks::{StoppedGuest, language_runtime};
use squall_record::dump::CoreFile;
use squall_record::{Name, Pods};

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
            let sysroot = self.directory.join(format!("root.{name}"));
            for process in &guest.processes {
                // gdb warns about an executable that is newer than the core file.
                let executable = process.copy_mapped_files(&sysroot)?;
                let path = self.directory.join(format!("core.{name}.{}", process.inner_pid));
                process.write_core(&File::create(&path)?)?;
                cores.push(CoreFile {
                    container: guest.container.clone(),
                    pid: process.inner_pid,
                    program: process.name.clone(),
                    runtime: language_runtime(process),
                    path,
                    executable,
                    sysroot: sysroot.clone(),
                });
            }
        }
        Ok(cores)
    }
}
