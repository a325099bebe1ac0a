//! Finds the local files that a program needs, and decides which of them need no permission.
//!
//! A project controls its program's path, symlinks, shebang lines and `pyvenv.cfg`. Only a chain
//! that starts at a file in the user's `PATH` is trusted.

use std::fs;
use std::path::{Path, PathBuf};

use squall_subprocess::installation::{
    LIBRARIES, exec_chain, installation, is_executable_file, read_start,
};

use super::VisibleFiles;
use crate::confine::{is_in_search_path, locate, real_path};

/// The entries of a Python installation, in addition to `LIBRARIES`.
const PYTHON_ENTRIES: [&str; 4] = ["bin", "include", "pyvenv.cfg", "share"];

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

/// Returns a program's exec chain and the base interpreters of its virtual environments. Omits
/// files that are not executable: a shebang line can name any file.
fn required_executables(program: &Path) -> Vec<PathBuf> {
    let chain = exec_chain(program).into_iter();
    let files = chain.flat_map(|file| [base_interpreter(&file), Some(file)]).flatten();
    files.filter(|file| is_executable_file(file)).collect()
}

/// Returns the interpreter whose standard library a program in a virtual environment uses.
fn base_interpreter(program: &Path) -> Option<PathBuf> {
    let config = read_start(&program.ancestors().nth(2)?.join("pyvenv.cfg"), PYVENV_MAX_BYTES)?;
    let home = config.lines().find_map(|line| line.strip_prefix("home = "))?;
    Some(Path::new(home).join("python3")).filter(|path| path.is_absolute())
}

/// Returns true for a Python installation or virtual environment. Those of uv and pyenv are usually
/// not in `PATH`.
fn is_python(prefix: &Path) -> bool {
    let mut libraries = fs::read_dir(prefix.join("lib")).into_iter().flatten().flatten();
    ["bin/python3", "bin/python"].iter().any(|name| is_executable_file(&prefix.join(name)))
        && libraries.any(|entry| entry.file_name().as_encoded_bytes().starts_with(b"python"))
}
