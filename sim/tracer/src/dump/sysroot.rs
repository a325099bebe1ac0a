//! Copies the files that a debugger needs for a core file.
//!
//! The image cannot be the sysroot: it lacks mounted files, and a debugger resolves its absolute
//! symlinks on the local machine.

use std::fs::{self, File};
use std::io;
use std::path::{Component, Path, PathBuf};

use object::read::elf::ElfFile64;
use object::{Endianness, elf};

use super::StoppedProcess;
use super::core_file::is_private_file;
use crate::{proc, symbols};

impl StoppedProcess {
    /// Copies the executable and the privately mapped files to their paths below `root`, unless they
    /// are there already. Returns the path of the executable's copy.
    ///
    /// The dynamic linker usually opens a library through a symlink, and debuggers look for that path
    /// and then for its file name. Each library therefore has a hard link in `root` with its soname.
    pub fn copy_mapped_files(&self, root: &Path) -> io::Result<PathBuf> {
        let executable = below(root, &fs::read_link(format!("/proc/{}/exe", self.pid))?);
        if !executable.exists() {
            fs::create_dir_all(executable.parent().unwrap_or(root))?;
            io::copy(&mut self.open("exe")?, &mut File::create(&executable)?)?;
        }
        for mapping in proc::mappings(self.pid).into_iter().filter(is_private_file) {
            let copy = below(root, Path::new(&mapping.path));
            let source = format!("/proc/{}/root{}", self.pid, mapping.path);
            if !copy.exists()
                && let Some(data) = symbols::read_file(&source)
            {
                fs::create_dir_all(copy.parent().unwrap_or(root))?;
                fs::write(&copy, &data)?;
                if let Some(link) = soname(&data).map(|name| root.join(name))
                    && !link.exists()
                {
                    fs::hard_link(&copy, link)?;
                }
            }
        }
        Ok(executable)
    }
}

/// Appends a path to `root`, without `..`, which the name of a memfd can contain.
fn below(root: &Path, path: &Path) -> PathBuf {
    let names = path.components().filter(|it| matches!(it, Component::Normal(_)));
    root.join(PathBuf::from_iter(names))
}

/// Returns the `DT_SONAME` of a library, without directories.
fn soname(data: &[u8]) -> Option<&str> {
    let table = ElfFile64::<Endianness>::parse(data).ok()?.elf_dynamic_table().ok()?;
    let entry = table.iter().find(|entry| entry.tag == elf::DT_SONAME)?;
    let name = str::from_utf8(table.string(entry).ok()?).ok()?;
    Path::new(name).file_name()?.to_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_of_a_memfd_is_inside_the_sysroot() {
        let copy = below(Path::new("/root"), Path::new("/memfd:a/../../../b"));
        assert_eq!(copy, Path::new("/root/memfd:a/b"));
    }
}
