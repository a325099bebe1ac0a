//! Finds installed programs, and the local files that they need to run in a sandbox.

use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// System directories with programs and libraries. In `/etc`, a guest sees only the files that
/// all users can read.
pub const SYSTEM_DIRS: [&str; 12] = [
    "/bin",
    "/etc",
    "/gnu/store",
    "/home/linuxbrew/.linuxbrew",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/nix/store",
    "/sbin",
    "/usr",
    "/var/lib/gems",
];

/// Directories that start empty in every guest. In `SKELETON_DIRS`, the subdirectories that
/// packages created are recreated empty.
pub const PRIVATE_DIRS: [&str; 9] =
    ["/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/tmp", "/var"];
pub const SKELETON_DIRS: [&str; 7] =
    ["/run", "/var", "/var/cache", "/var/lib", "/var/log", "/var/spool", "/var/www"];

/// Maximum number of symlinks in a path, as in path_resolution(7).
pub const LINKS_MAX: usize = 40;

/// Names of library directories next to `bin`.
pub const LIBRARIES: [&str; 5] = ["lib", "lib32", "lib64", "libexec", "libs"];

/// Directories of credentials. Neither they nor their parents are installations.
const CREDENTIALS: [&str; 4] = [".aws", ".gnupg", ".kube", ".ssh"];

/// Directories in a home directory that hold the files of many programs.
const USER_DIRS: [&str; 7] =
    [".cache", ".config", ".local", ".local/share", "Desktop", "Documents", "Downloads"];

/// The mode bits of a directory such as `/tmp`: sticky and writable by all users.
const TEMPORARY_MODE: u32 = 0o1002;

const SHEBANG_MAX_BYTES: u64 = 256;

/// Finds an executable in the absolute directories of `PATH`.
pub fn find(name: impl AsRef<Path>) -> Option<PathBuf> {
    let search = std::env::var_os("PATH")?;
    let directories = std::env::split_paths(&search).filter(|directory| directory.is_absolute());
    // A sandbox does not contain the directories that `..` components pass through.
    let directories = directories.filter_map(|directory| {
        let has_parent = directory.components().any(|it| it == std::path::Component::ParentDir);
        if has_parent { directory.canonicalize().ok() } else { Some(directory) }
    });
    directories.map(|directory| directory.join(&name)).find(|path| is_executable_file(path))
}

/// Returns a program's path, followed by its symlink targets and script interpreters.
pub fn exec_chain(program: &Path) -> Vec<PathBuf> {
    let next = |file: &PathBuf| {
        let link = fs::read_link(file).ok().and_then(|target| Some(file.parent()?.join(target)));
        link.or_else(|| interpreter(file))
    };
    std::iter::successors(Some(program.to_owned()), next).take(LINKS_MAX + 1).collect()
}

/// Returns the paths to mount for the installation that contains the program `file`. None of them
/// is a directory of unrelated files.
pub fn installation(file: &Path, homes: &[PathBuf]) -> Vec<PathBuf> {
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

/// Returns true for a directory that holds unrelated files, such as `/opt` or a home directory.
pub fn is_shared(directory: &Path, homes: &[PathBuf]) -> bool {
    let fixed = ["/"].iter().chain(&PRIVATE_DIRS).chain(&SKELETON_DIRS).map(Path::new);
    fixed.chain(homes.iter().map(PathBuf::as_path)).any(|shared| shared == directory)
}

pub fn is_executable_file(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
}

/// Reads the start of a regular file. Does not open devices or files of size 0: a read of one in
/// `/proc` can block.
pub fn read_start(path: &Path, limit_bytes: u64) -> Option<String> {
    fs::metadata(path).ok().filter(|metadata| metadata.is_file() && metadata.len() > 0)?;
    let mut bytes = Vec::new();
    fs::File::open(path).ok()?.take(limit_bytes).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the interpreter in a script's shebang line, if its path is absolute.
fn interpreter(script: &Path) -> Option<PathBuf> {
    let start = read_start(script, SHEBANG_MAX_BYTES)?;
    let line = start.strip_prefix("#!")?.lines().next()?;
    line.split_whitespace().next().map(PathBuf::from).filter(|path| path.is_absolute())
}

/// Returns true for a shared directory, an ancestor of a home directory, or a directory of
/// credentials or user data.
fn has_unrelated_files(directory: &Path, homes: &[PathBuf]) -> bool {
    let real_path = |path: &Path| fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let real = real_path(directory);
    let mode = fs::metadata(&real).map_or(0, |metadata| metadata.mode());
    is_shared(&real, homes)
        || mode & TEMPORARY_MODE == TEMPORARY_MODE
        || homes.iter().any(|home| real_path(home).starts_with(&real))
        || USER_DIRS.iter().any(|name| real.ends_with(name))
        || CREDENTIALS.iter().any(|name| real.ends_with(name) || real.join(name).exists())
}
