//! Computes the allowlist of local files that a guest can see. Everything else in its root is
//! private to it.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use squall_host::launch::ImageFiles;

use crate::userns;

/// System directories with programs and libraries. In `/etc`, a guest sees only the files that
/// all users can read.
const SYSTEM_DIRS: [&str; 12] = [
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

const ETC: &str = "/etc";

/// Directories that start empty in every sandbox. In `SKELETON_DIRS`, the subdirectories that
/// packages created are recreated empty.
const PRIVATE_DIRS: [&str; 9] =
    ["/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/tmp", "/var"];
const SKELETON_DIRS: [&str; 7] =
    ["/run", "/var", "/var/cache", "/var/lib", "/var/log", "/var/spool", "/var/www"];

/// Names of library directories next to `bin`.
const LIBRARIES: [&str; 5] = ["lib", "lib32", "lib64", "libexec", "libs"];

const LINKS_MAX: usize = 40;

/// The mount point of the guest's project directory. It is fixed because a program's behaviour can
/// depend on the length of the path and on its ancestor directories.
const PROJECT: &str = "/project";

/// The local files and directories that are visible to a guest.
#[derive(Clone, Debug, Default)]
pub struct VisibleFiles {
    /// Mounted directories, from sandbox path to local path. Parents sort before their children.
    pub(crate) directories: BTreeMap<PathBuf, PathBuf>,
    pub(crate) links: BTreeMap<PathBuf, PathBuf>,
    /// Individual files that are copied in, from sandbox path to local path.
    pub(crate) files: BTreeMap<PathBuf, PathBuf>,
    /// Directories that are created empty.
    pub(crate) empty: Vec<PathBuf>,
    /// Root directory of the unpacked image, if the guest uses one instead of local system
    /// directories.
    pub(crate) image: Option<PathBuf>,
}

impl VisibleFiles {
    /// Computes the mounts that `program` needs when started in `directory`, plus the paths in
    /// `more`. A directory in `homes` is never mounted just because it contains a needed file.
    pub(crate) fn for_program(
        program: &Path,
        directory: &Path,
        more: &[PathBuf],
        homes: &[PathBuf],
    ) -> Self {
        let mut shown = Self::default();
        SYSTEM_DIRS.iter().for_each(|directory| shown.add_path(Path::new(directory)));
        let project = project(directory, &|directory| is_shared(directory, homes));
        if let Some(project) = &project {
            shown.add_path(project);
        }
        shown.add_program(program, homes);
        more.iter().for_each(|directory| shown.add_path(directory));
        shown.normalize(&local_mount_points());
        if let Some(project) = project.and_then(|project| fs::canonicalize(project).ok()) {
            shown.relocate_project(&project);
        }
        shown.empty.extend(PRIVATE_DIRS.iter().map(PathBuf::from));
        for directory in SKELETON_DIRS {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let path = entry.path();
                if let Ok(target) = fs::read_link(&path) {
                    shown.links.insert(path, target);
                } else if path.is_dir() {
                    shown.empty.push(path);
                }
            }
        }
        shown
    }

    /// Adds the installations of a program and of its interpreters.
    fn add_program(&mut self, program: &Path, homes: &[PathBuf]) {
        for file in exec_chain(program) {
            let paths = installation(&file, &|directory| is_shared(directory, homes));
            paths.iter().for_each(|path| self.add_path(path));
        }
    }

    /// Adds the mounts of another program that are not yet visible.
    pub(crate) fn merge_program(&mut self, program: &Path, homes: &[PathBuf]) {
        let mut other = Self::default();
        other.add_program(program, homes);
        for path in other.directories.into_keys().chain(other.files.into_keys()) {
            if !self.is_visible(&path) {
                self.add_path(&path);
            }
        }
        other.links.retain(|link, _| link.parent().is_some_and(|it| !self.is_visible(it)));
        self.links.extend(other.links);
    }

    /// Returns the mounts of a container: its whole image and its bind mounts.
    pub(crate) fn from_image(image: &ImageFiles) -> Self {
        let binds = image.binds.iter().map(|(to, from)| (PathBuf::from(to), from.clone()));
        let (directories, files): (BTreeMap<_, _>, _) = binds.partition(|(_, from)| from.is_dir());
        let root = (PathBuf::from("/"), image.root.clone());
        Self {
            directories: directories.into_iter().chain([root]).collect(),
            files,
            image: Some(image.root.clone()),
            ..Self::default()
        }
    }

    /// Returns the directories that are bind-mounted into the image.
    pub(crate) fn mounted(&self) -> Vec<PathBuf> {
        let directories =
            self.directories.iter().filter(|(_, from)| Some(*from) != self.image.as_ref());
        directories.filter(|_| self.image.is_some()).map(|(place, _)| place.clone()).collect()
    }

    /// Returns true if a local path is visible to the guest.
    pub(crate) fn is_visible(&self, path: &Path) -> bool {
        let Ok(real) = fs::canonicalize(path) else {
            return false;
        };
        let is_in = |directory: &PathBuf| real.starts_with(directory);
        (self.directories.values().any(is_in) || self.files.values().any(|file| *file == real))
            && !is_private(&real)
    }

    /// Translates a local path to its path in the sandbox.
    pub(crate) fn guest_path(&self, path: &Path) -> PathBuf {
        let place =
            |(place, from): (&PathBuf, &PathBuf)| Some(place.join(path.strip_prefix(from).ok()?));
        self.directories.iter().rev().find_map(place).unwrap_or_else(|| path.to_owned())
    }

    /// Moves the project to `/project` and leaves a symlink at its real path. A project inside
    /// another mounted directory is not moved.
    fn relocate_project(&mut self, project: &Path) {
        if !self.directories.contains_key(project) {
            return;
        }
        let place = |path: PathBuf| match path.strip_prefix(project) {
            Ok(inside) => Path::new(PROJECT).join(inside).components().collect(),
            Err(_) => path,
        };
        for paths in [&mut self.directories, &mut self.files, &mut self.links] {
            *paths =
                std::mem::take(paths).into_iter().map(|(path, from)| (place(path), from)).collect();
        }
        if project != Path::new(PROJECT) {
            self.links.insert(project.to_owned(), PROJECT.into());
        }
    }

    /// Adds a directory or file, and the symlinks that lead to it.
    fn add_path(&mut self, path: &Path) {
        let mut place = PathBuf::from("/");
        let mut rest = reversed_components(path);
        let mut links_left = LINKS_MAX;
        while let Some(name) = rest.pop() {
            if name == ".." {
                place.pop();
                continue;
            }
            place.push(name);
            let Ok(target) = fs::read_link(&place) else {
                continue;
            };
            let Some(fewer) = links_left.checked_sub(1) else {
                return;
            };
            links_left = fewer;
            rest.extend(reversed_components(&target));
            self.links.insert(place.clone(), target.clone());
            place.pop();
            if target.is_absolute() {
                place = "/".into();
            }
        }
        if place.is_dir() {
            self.directories.insert(place.clone(), place);
        } else if place.is_file() {
            self.files.insert(place.clone(), place);
        }
    }

    /// Normalizes the directory list. An overlay covers only one file system, so nested mounts are
    /// added separately, and directories already covered by a parent are removed.
    fn normalize(&mut self, mounts: &[PathBuf]) {
        let file_system = |path: &Path| {
            let around = mounts.iter().filter(|mount| path.starts_with(mount));
            around.map(|mount| mount.components().count()).max()
        };
        let is_root = userns::is_real_root();
        let mut wanted: Vec<PathBuf> =
            std::mem::take(&mut self.directories).into_values().collect();
        let mut whole = BTreeSet::new();
        while let Some(directory) = wanted.pop() {
            let is_inside =
                |mount: &&PathBuf| mount.starts_with(&directory) && **mount != directory;
            let mut inside = mounts.iter().filter(is_inside).peekable();
            // Without root, the kernel rejects an overlay on a directory that contains a mount,
            // since that would reveal the files under it.
            if is_root || inside.peek().is_none() {
                wanted.extend(
                    inside.filter(|mount| mount.is_dir() && !whole.contains(*mount)).cloned(),
                );
                whole.insert(directory);
            } else {
                self.add_entries(&directory, &mut wanted);
            }
        }
        let is_shown = |path: &Path| {
            let mut around =
                whole.iter().filter(|directory| path.starts_with(directory) && *directory != path);
            around.any(|directory| file_system(directory) == file_system(path))
        };
        self.links.retain(|link, _| !is_shown(link));
        let directories = whole.iter().filter(|directory| !is_shown(directory));
        self.directories =
            directories.map(|directory| (directory.clone(), directory.clone())).collect();
    }

    fn add_entries(&mut self, directory: &Path, directories: &mut Vec<PathBuf>) {
        const SMALL: u64 = 1 << 20;
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if let Ok(target) = fs::read_link(&path) {
                self.links.insert(path, target);
            } else if path.is_dir() {
                directories.push(path);
            } else if entry.metadata().is_ok_and(|about| about.is_file() && about.len() < SMALL) {
                self.files.insert(path.clone(), path);
            }
        }
    }
}

/// Returns true for a directory that holds unrelated files, such as `/opt` or a home directory.
fn is_shared(directory: &Path, homes: &[PathBuf]) -> bool {
    let fixed = ["/"].iter().chain(&PRIVATE_DIRS).chain(&SKELETON_DIRS).map(Path::new);
    fixed.chain(homes.iter().map(PathBuf::as_path)).any(|shared| shared == directory)
}

/// Returns the components of a path in reverse order.
fn reversed_components(path: &Path) -> Vec<OsString> {
    let names = path.components().filter_map(|part| match part {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        _ => None,
    });
    names.rev().collect()
}

/// Returns the project root: the Git repository that contains `directory`, or else `directory`
/// itself. Services in one repository may share libraries.
fn project(directory: &Path, is_shared: &dyn Fn(&Path) -> bool) -> Option<PathBuf> {
    let mut around = directory.ancestors().take_while(|directory| !is_shared(directory));
    let own = around.next()?;
    let is_repository = |directory: &&Path| directory.join(".git").exists();
    let repository = Some(own).filter(is_repository).or_else(|| around.find(is_repository));
    Some(repository.unwrap_or(own).to_owned())
}

/// Returns a program's path, followed by its symlink targets and script interpreters.
fn exec_chain(program: &Path) -> Vec<PathBuf> {
    let mut files = vec![program.to_owned()];
    for index in 0..LINKS_MAX {
        let Some(file) = files.get(index) else {
            break;
        };
        let link = fs::read_link(file).ok().and_then(|target| Some(file.parent()?.join(target)));
        files.extend(link.or_else(|| interpreter(file)));
    }
    files
}

/// Returns the interpreter in a script's shebang line.
fn interpreter(script: &Path) -> Option<PathBuf> {
    let mut start = [0_u8; 256];
    let length = fs::File::open(script).ok()?.read(&mut start).ok()?;
    let script = start[..length].strip_prefix(b"#!")?;
    let line = String::from_utf8_lossy(script.split(|byte| *byte == b'\n').next()?);
    line.split_whitespace().next().map(PathBuf::from)
}

/// Returns the paths to mount for the installation that contains the program `file`. If `is_shared`
/// is true for its directory, returns only the file.
fn installation(file: &Path, is_shared: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let Some(directory) = file.parent() else {
        return Vec::new();
    };
    let above = directory.parent().unwrap_or(directory);
    let name = directory.file_name().unwrap_or_default();
    if name == "shims" {
        return vec![above.to_owned()]; // pyenv and similar tools keep the real programs next to `shims`
    }
    if name != "bin" && name != "sbin" {
        let own = if is_shared(directory) { file } else { directory };
        return vec![own.to_owned()];
    }
    let mut libraries = LIBRARIES.map(|name| above.join(name)).to_vec();
    libraries.retain(|directory| directory.is_dir());
    // Home directories and `.local` also hold unrelated private files.
    let is_of_many = is_shared(above) || above.ends_with(".local");
    if !is_of_many && !libraries.is_empty() {
        return vec![above.to_owned()];
    }
    libraries.push(directory.to_owned());
    if file.ends_with("rustup") {
        libraries.extend(above.parent().map(|home| home.join(".rustup")));
    }
    libraries
}

/// Returns the paths in `/etc` that are not readable by all users. They are hidden from guests.
pub(crate) fn private_etc_paths() -> Vec<PathBuf> {
    let (mut private, mut directories) = (Vec::new(), vec![PathBuf::from(ETC)]);
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        // Most entries are symlinks, which `d_type` identifies without another syscall.
        for entry in entries.filter(|it| it.file_type().is_ok_and(|kind| !kind.is_symlink())) {
            let Ok(about) = entry.metadata() else {
                continue;
            };
            if !is_readable_by_all(&about) {
                private.push(entry.path());
            } else if about.is_dir() {
                directories.push(entry.path());
            }
        }
    }
    private
}

/// Returns true if a symlink-free path is in `/etc` and not readable by all users.
fn is_private(path: &Path) -> bool {
    let mut inside = path.ancestors().take_while(|path| *path != Path::new(ETC));
    path.starts_with(ETC)
        && inside.any(|path| !fs::metadata(path).is_ok_and(|it| is_readable_by_all(&it)))
}

fn is_readable_by_all(about: &fs::Metadata) -> bool {
    about.mode() & 0o4 != 0
}

/// Returns the local mount points, except pseudo file systems (proc_pid_mountinfo(5)).
fn local_mount_points() -> Vec<PathBuf> {
    const WITHOUT_FILES: [&str; 8] =
        ["cgroup", "cgroup2", "devpts", "devtmpfs", "mqueue", "proc", "securityfs", "sysfs"];
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let mounts = mounts.lines().filter_map(|line| {
        let (before, after) = line.split_once(" - ")?;
        let place = before.split(' ').nth(4)?.replace("\\040", " ");
        let kind = after.split(' ').next()?;
        (!WITHOUT_FILES.contains(&kind)).then(|| PathBuf::from(place))
    });
    mounts.collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// Creates a home directory with these (path, symlink target) entries. An empty target creates
    /// a file.
    fn home(files: &[(&str, &str)]) -> tempfile::TempDir {
        let home = tempfile::tempdir().unwrap();
        for (path, target) in files {
            let path = home.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            if target.is_empty() {
                fs::write(path, "").unwrap()
            } else {
                symlink(target, path).unwrap()
            }
        }
        home
    }

    /// Returns the files in `home` that are visible to `program`.
    fn seen(home: &tempfile::TempDir, program: &str, directory: &str) -> Vec<String> {
        let home = home.path().canonicalize().unwrap();
        let shown = VisibleFiles::for_program(
            &home.join(program),
            &home.join(directory),
            &[],
            std::slice::from_ref(&home),
        );
        let (mut seen, mut directories) = (Vec::new(), vec![home.clone()]);
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).unwrap().flatten() {
                let path = entry.path();
                if entry.file_type().unwrap().is_dir() {
                    directories.push(path);
                } else if !path.is_symlink() && shown.is_visible(&path) {
                    seen.push(path.strip_prefix(&home).unwrap().display().to_string());
                }
            }
        }
        seen.sort();
        seen
    }

    #[test]
    fn only_the_project_and_installed_programs_are_visible_in_the_home_directory() {
        let home = home(&[
            (".ssh/id_rsa", ""),
            (".local/bin/tool", ""),
            (".local/lib/python3/tool.py", ""),
            (".local/share/keyrings/login", ""),
            (".nvm/versions/v20/bin/node", ""),
            (".nvm/versions/v20/lib/node_modules/npm", ""),
            (".nvm/alias", ""),
            (".cargo/bin/server", ""),
            (".cargo/credentials", ""),
            ("shop/.git/HEAD", ""),
            ("shop/api/app.py", ""),
            ("shop/shared/names.py", ""),
            ("shop/.venv/bin/python", "../../../.nvm/versions/v20/bin/node"),
            ("alone/app.py", ""),
            ("notes", ""),
        ]);
        let shop = ["shop/.git/HEAD", "shop/api/app.py", "shop/shared/names.py"];
        let node = [".nvm/versions/v20/bin/node", ".nvm/versions/v20/lib/node_modules/npm"];
        assert_eq!(
            seen(&home, ".nvm/versions/v20/bin/node", "alone"),
            [&node[..], &["alone/app.py"]].concat()
        );
        assert_eq!(
            seen(&home, "shop/.venv/bin/python", "shop/api"),
            [&node[..], &shop[..]].concat()
        );
        let tool = [".local/bin/tool", ".local/lib/python3/tool.py"];
        assert_eq!(seen(&home, ".local/bin/tool", ""), tool);
        assert_eq!(seen(&home, ".cargo/bin/server", ""), [".cargo/bin/server"]);
        assert_eq!(seen(&home, "notes", ""), ["notes"]);
    }

    #[test]
    fn project_is_mounted_at_a_fixed_path() {
        for around in ["shop", "people/me/work/shop"] {
            let file = format!("{around}/api/app.py");
            let home = home(&[(&format!("{around}/.git/HEAD"), ""), (&file, "")]);
            let home = home.path().canonicalize().unwrap();
            let directory = home.join(around).join("api");
            let shown = VisibleFiles::for_program(
                Path::new("/bin/sh"),
                &directory,
                &[],
                std::slice::from_ref(&home),
            );
            assert_eq!(shown.guest_path(&home.join(&file)), Path::new("/project/api/app.py"));
            assert_eq!(shown.links[&home.join(around)], Path::new(PROJECT));
        }
    }

    #[test]
    fn private_system_files_are_hidden() {
        let shown = VisibleFiles::for_program(Path::new("/bin/sh"), Path::new("/"), &[], &[]);
        for file in ["/bin/sh", "/etc/passwd", "/usr/bin/env"] {
            assert!(shown.is_visible(Path::new(file)), "{file}: {shown:#?}");
        }
        for file in ["/etc/shadow", "/proc/self/environ", "/sys/kernel"] {
            assert!(!shown.is_visible(Path::new(file)), "{file}: {shown:#?}");
        }
    }
}
