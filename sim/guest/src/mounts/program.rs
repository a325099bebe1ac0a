//! Finds the local files that a program needs, and decides which of them need no permission.
//!
//! A project controls its program's path, symlinks, shebang lines and `pyvenv.cfg`. Only a chain
//! that starts at a file in the user's `PATH` is trusted.

use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::{LINKS_MAX, VisibleFiles, is_shared};
use crate::confine::{is_in_search_path, locate, real_path};
use crate::container::is_executable;

/// Names of library directories next to `bin`.
const LIBRARIES: [&str; 5] = ["lib", "lib32", "lib64", "libexec", "libs"];

/// The entries of a Python installation, in addition to `LIBRARIES`.
const PYTHON_ENTRIES: [&str; 4] = ["bin", "include", "pyvenv.cfg", "share"];

/// Directories of credentials. Neither they nor their parents are installations.
const CREDENTIALS: [&str; 4] = [".aws", ".gnupg", ".kube", ".ssh"];

/// Directories in a home directory that hold the files of many programs.
const USER_DIRS: [&str; 7] =
    [".cache", ".config", ".local", ".local/share", "Desktop", "Documents", "Downloads"];

/// The mode bits of a directory such as `/tmp`: sticky and writable by all users.
const TEMPORARY_MODE: u32 = 0o1002;

const SHEBANG_MAX_BYTES: u64 = 256;
const PYVENV_MAX_BYTES: u64 = 16 << 10;

impl VisibleFiles {
    /// Adds the installations of a program and of its interpreters.
    pub(super) fn add_program(&mut self, program: &Path, homes: &[PathBuf]) {
        let files = required_executables(program);
        // Resolve each chain again from its real path, so that it uses no file of the project.
        let in_path =
            files.iter().filter_map(|file| locate(file)).filter(|file| is_in_search_path(file));
        let trusted = in_path.flat_map(|file| required_executables(&file));
        let trusted = trusted.filter_map(|file| locate(&file));
        self.installed.extend(trusted.flat_map(|file| installation(&file, homes)));
        for path in files.iter().flat_map(|file| installation(file, homes)) {
            let real = real_path(&path);
            if self.installed.contains(&real) || self.is_visible(&real) || !is_python(&real) {
                self.add_path(&path);
                continue;
            }
            // The project chose this directory, which can also hold another project's files.
            for name in PYTHON_ENTRIES.iter().chain(&LIBRARIES) {
                self.add_path(&path.join(name));
                self.installed.push(real.join(name));
            }
        }
    }
}

/// Returns a program's path, followed by its symlink targets and script interpreters.
pub(super) fn exec_chain(program: &Path) -> Vec<PathBuf> {
    let next = |file: &PathBuf| {
        let link = fs::read_link(file).ok().and_then(|target| Some(file.parent()?.join(target)));
        link.or_else(|| interpreter(file))
    };
    std::iter::successors(Some(program.to_owned()), next).take(LINKS_MAX + 1).collect()
}

/// Returns a program's exec chain and the base interpreters of its virtual environments. Omits
/// files that are not executable: a shebang line can name any file.
fn required_executables(program: &Path) -> Vec<PathBuf> {
    let chain = exec_chain(program).into_iter();
    let files = chain.flat_map(|file| [base_interpreter(&file), Some(file)]).flatten();
    files.filter(|file| is_executable_file(file)).collect()
}

/// Returns the interpreter in a script's shebang line, if its path is absolute.
fn interpreter(script: &Path) -> Option<PathBuf> {
    let start = read_start(script, SHEBANG_MAX_BYTES)?;
    let line = start.strip_prefix("#!")?.lines().next()?;
    line.split_whitespace().next().map(PathBuf::from).filter(|path| path.is_absolute())
}

/// Returns the interpreter whose standard library a program in a virtual environment uses.
fn base_interpreter(program: &Path) -> Option<PathBuf> {
    let config = read_start(&program.ancestors().nth(2)?.join("pyvenv.cfg"), PYVENV_MAX_BYTES)?;
    let home = config.lines().find_map(|line| line.strip_prefix("home = "))?;
    Some(Path::new(home).join("python3")).filter(|path| path.is_absolute())
}

/// Reads the start of a regular file. Does not open devices or files of size 0: a read of one in
/// `/proc` can block.
fn read_start(path: &Path, limit_bytes: u64) -> Option<String> {
    fs::metadata(path).ok().filter(|metadata| metadata.is_file() && metadata.len() > 0)?;
    let mut bytes = Vec::new();
    fs::File::open(path).ok()?.take(limit_bytes).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the paths to mount for the installation that contains the program `file`. None of them
/// is a directory of unrelated files.
fn installation(file: &Path, homes: &[PathBuf]) -> Vec<PathBuf> {
    let Some(directory) = file.parent().filter(|path| !has_unrelated_files(path, homes)) else {
        return vec![file.to_owned()];
    };
    let prefix = directory.parent().unwrap_or(directory);
    let is_dedicated = !has_unrelated_files(prefix, homes);
    // pyenv and similar tools keep the real programs next to `shims`.
    if directory.ends_with("shims") && is_dedicated {
        return vec![prefix.to_owned()];
    }
    if !directory.ends_with("bin") && !directory.ends_with("sbin") {
        return vec![directory.to_owned()];
    }
    let mut paths = LIBRARIES.map(|name| prefix.join(name)).to_vec();
    paths.retain(|path| path.is_dir());
    if is_dedicated && !paths.is_empty() {
        return vec![prefix.to_owned()];
    }
    paths.retain(|path| !is_shared(path, homes));
    paths.push(directory.to_owned());
    if file.ends_with("rustup") {
        paths.extend(prefix.parent().map(|home| home.join(".rustup")));
    }
    paths
}

/// Returns true for a shared directory, an ancestor of a home directory, or a directory of
/// credentials or user data.
fn has_unrelated_files(directory: &Path, homes: &[PathBuf]) -> bool {
    let real = real_path(directory);
    let mode = fs::metadata(&real).map_or(0, |metadata| metadata.mode());
    is_shared(&real, homes)
        || mode & TEMPORARY_MODE == TEMPORARY_MODE
        || homes.iter().any(|home| real_path(home).starts_with(&real))
        || USER_DIRS.iter().any(|name| real.ends_with(name))
        || CREDENTIALS.iter().any(|name| real.ends_with(name) || real.join(name).exists())
}

/// Returns true for a Python installation or virtual environment. Those of uv and pyenv are usually
/// not in `PATH`.
fn is_python(prefix: &Path) -> bool {
    let mut libraries = fs::read_dir(prefix.join("lib")).into_iter().flatten().flatten();
    ["bin/python3", "bin/python"].iter().any(|name| is_executable_file(&prefix.join(name)))
        && libraries.any(|entry| entry.file_name().as_encoded_bytes().starts_with(b"python"))
}

fn is_executable_file(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| is_executable(&metadata))
}
