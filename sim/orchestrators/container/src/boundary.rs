//! Decides which local paths a project may read or write. `SECURITY.md` states the rule.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use squall_view::output::findings_owner;

use crate::scripts::quoted;

/// The directory entries that identify the root of a project.
pub const ROOT_MARKERS: [&str; 2] = [".git", ".squall-root"];

/// Maximum number of symlinks in a path, as in path_resolution(7).
const SYMLINKS_MAX: u32 = 40;

/// The mode bits of a directory such as `/tmp`: sticky and writable by all users.
const TEMPORARY_MODE: u32 = 0o1002;

/// Directories of credentials, which indicate a home directory.
const CREDENTIALS: [&str; 4] = [".aws", ".gnupg", ".kube", ".ssh"];

/// The local paths that a project may use: its root directory, and the paths that the user allows.
#[derive(Clone, Debug)]
pub struct ProjectBoundary {
    root: PathBuf,
    /// Whether `root` holds unrelated files, like a home directory or `/tmp`. The project then
    /// consists only of the non-hidden files directly in it.
    is_shared: bool,
    allowed: Vec<PathBuf>,
}

impl ProjectBoundary {
    /// Returns the boundary of the project in `directory`. Its root is the nearest ancestor that has
    /// one of [`ROOT_MARKERS`]. Without one, it is the parent, unless that may hold private files.
    pub fn new(directory: &Path, allowed: &[PathBuf]) -> Self {
        let homes = Homes::from_environment();
        Self {
            allowed: allowed.iter().map(|path| real_path(path)).collect(),
            ..homes.boundary(directory)
        }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Also allows `path` and everything below it.
    #[must_use]
    pub fn allow(mut self, path: &Path) -> Self {
        self.allowed.push(real_path(path));
        self
    }

    /// Checks that `path`, which need not exist, is inside the boundary after following symlinks.
    ///
    /// # Errors
    /// The message names the option that allows the path, but not `path` itself.
    pub fn check(&self, path: &Path) -> Result<(), String> {
        let real = real_path(path);
        // `.git/config` can contain credentials.
        let is_below = |base: &PathBuf| {
            real.strip_prefix(base).is_ok_and(|rest| rest.iter().all(|name| name != ".git"))
        };
        let is_in_project = if self.is_shared {
            let is_hidden = real.file_name().is_none_or(|name| name.as_encoded_bytes()[0] == b'.');
            real.parent() == Some(&self.root) && !is_hidden && !real.is_dir()
        } else {
            is_below(&self.root)
        };
        if is_in_project || self.allowed.iter().any(is_below) {
            return Ok(());
        }
        let root = self.root.display();
        let reason = if !real.starts_with(&self.root) {
            format!("the path is outside the project ({root})")
        } else if self.is_shared {
            format!(
                "{root} is a shared directory, so the project has only the files directly in it"
            )
        } else {
            "the path is in `.git`, which can contain credentials".to_owned()
        };
        Err(format!(
            "{reason}; to allow it, pass `--allow-path {}`",
            quoted(&[real.display().to_string()])
        ))
    }

    /// Returns the files and directories that the project may use, with everything below them
    /// except `.git`.
    pub fn paths(&self) -> Vec<PathBuf> {
        let mut paths = self.allowed.clone();
        if self.is_shared {
            let entries = fs::read_dir(&self.root).into_iter().flatten().flatten();
            let files = entries.map(|entry| entry.path()).filter(|path| path.is_file());
            paths.extend(files.filter(|file| self.check(file).is_ok()));
        } else {
            paths.push(self.root.clone());
        }
        paths
    }

    /// Checks that no symlink in a project redirects the output file `path` out of that project.
    /// Symlinks in directories such as `/dev` and `~/work` are the user's own.
    ///
    /// # Errors
    /// The message names the symlink and its target.
    pub fn check_output(path: &Path) -> Result<(), String> {
        let homes = Homes::from_environment();
        for link in path.ancestors().filter(|link| link.is_symlink()) {
            let directory = link.parent().unwrap_or(link);
            let boundary = homes.boundary(directory);
            let root = &boundary.root;
            let is_project = !boundary.is_shared
                && !root.starts_with("/dev")
                && !root.starts_with("/proc")
                && (link == path || has_root_marker(root) || !homes.is_collection(root));
            if is_project && boundary.check(link).is_err() {
                return Err(format!(
                    "{} is a symlink that leaves its project; to write there, name {}",
                    link.display(),
                    quoted(&[real_path(path).display().to_string()])
                ));
            }
        }
        Ok(())
    }
}

/// Expands a leading `~` or `~USER`, as Compose does.
pub fn expand_home(path: &str) -> Option<PathBuf> {
    let rest = path.strip_prefix('~')?;
    let (user, rest) = rest.split_once('/').unwrap_or((rest, ""));
    let home = match user {
        "" => std::env::home_dir().unwrap_or_else(|| "/".into()),
        "root" => "/root".into(),
        user => Path::new("/home").join(user),
    };
    Some(home.join(rest.trim_start_matches('/')))
}

fn has_root_marker(directory: &Path) -> bool {
    ROOT_MARKERS.iter().any(|name| directory.join(name).exists())
}

/// Recognizes home directories and other directories that hold unrelated files.
struct Homes {
    user_home: PathBuf,
}

impl Homes {
    fn from_environment() -> Self {
        Self { user_home: real_path(&std::env::home_dir().unwrap_or_else(|| "/".into())) }
    }

    fn boundary(&self, directory: &Path) -> ProjectBoundary {
        let directory = real_path(directory);
        let mut ancestors = directory.ancestors().take_while(|path| !self.is_shared(path));
        let marked_root = ancestors.find(|path| has_root_marker(path));
        // A saved finding belongs to the project of its scenario.
        if let Some(owner) = findings_owner(&directory).filter(|_| marked_root.is_none()) {
            return self.boundary(owner);
        }
        let is_shared = self.is_shared(&directory);
        let parent = directory.parent().filter(|parent| !is_shared && !self.is_collection(parent));
        let root = marked_root.or(parent).unwrap_or(&directory).to_owned();
        ProjectBoundary { root, is_shared, allowed: Vec::new() }
    }

    fn is_home(&self, directory: &Path) -> bool {
        directory == self.user_home
            || directory == Path::new("/root")
            || directory.parent() == Some(Path::new("/home"))
    }

    /// Returns true for a directory that is never a project's root.
    fn is_shared(&self, directory: &Path) -> bool {
        let mode = fs::metadata(directory).map_or(0, |metadata| metadata.permissions().mode());
        self.is_home(directory)
            || self.user_home.starts_with(directory)
            || directory == Path::new("/home")
            || directory.ends_with("Downloads")
            || mode & TEMPORARY_MODE == TEMPORARY_MODE
    }

    /// Returns true for a directory that may hold more than one project, such as `~/src`, `/opt`
    /// or `~/.local/share`.
    fn is_collection(&self, directory: &Path) -> bool {
        let is_hidden_in_home = |path: &Path| {
            path.file_name().is_some_and(|name| name.as_encoded_bytes()[0] == b'.')
                && path.parent().is_some_and(|parent| self.is_home(parent))
        };
        self.is_shared(directory)
            || directory.parent().is_none_or(|up| up == Path::new("/") || self.is_home(up))
            || directory.ancestors().any(is_hidden_in_home)
            || CREDENTIALS.iter().any(|name| directory.join(name).exists())
    }
}

/// Resolves all symlinks in `path`, like `realpath -m`. Stops in `/proc`, where a link such as
/// `self/cwd` has another target for the Docker daemon.
pub fn real_path(path: &Path) -> PathBuf {
    let mut rest = std::path::absolute(Path::new(".").join(path)).unwrap_or_else(|_| "/".into());
    let mut real = PathBuf::from("/");
    let mut symlinks = 0;
    loop {
        let mut components = rest.components();
        let Some(component) = components.next() else {
            return real;
        };
        let mut next = components.as_path().to_owned();
        match component {
            Component::RootDir => real = "/".into(),
            Component::ParentDir => drop(real.pop()),
            Component::CurDir | Component::Prefix(_) => {}
            Component::Normal(name) => {
                real.push(name);
                match fs::read_link(&real) {
                    Ok(_) if real.starts_with("/proc") => return real,
                    Ok(target) if symlinks < SYMLINKS_MAX => {
                        symlinks += 1;
                        real.pop();
                        next = target.join(next);
                    }
                    // The kernel can follow symlinks to a path that is too long to inspect.
                    Err(error) if error.kind() != std::io::ErrorKind::InvalidFilename => {}
                    _ => return "/".into(),
                }
            }
        }
        rest = next;
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// Creates a home directory with these subdirectories.
    fn home(directories: &[&str]) -> (tempfile::TempDir, Homes) {
        let home = tempfile::tempdir().unwrap();
        for directory in directories {
            fs::create_dir_all(home.path().join(directory)).unwrap();
        }
        let user_home = home.path().canonicalize().unwrap();
        (home, Homes { user_home })
    }

    #[test]
    fn project_root_is_never_a_directory_of_unrelated_files() {
        let (_home, homes) =
            home(&[".git", "shop/.git", "Downloads/.git", "zip/.squall-root", "mnt/me/.ssh"]);
        for (directory, root) in [
            ("shop/tests/deep", "shop"),
            ("zip/tests/deep", "zip"),
            ("src/archive/tests", "src/archive"),
            ("src/archive", "src/archive"),
            ("archive", "archive"),
            ("Downloads/archive", "Downloads/archive"),
            (".local/share/archive", ".local/share/archive"),
            ("mnt/me/archive", "mnt/me/archive"),
        ] {
            assert_eq!(
                homes.boundary(&homes.user_home.join(directory)).root,
                homes.user_home.join(root)
            );
        }
        for directory in ["/opt/archive", "/tmp/archive", "/var/tmp/archive"] {
            assert_eq!(homes.boundary(Path::new(directory)).root, Path::new(directory));
        }
        let boundary = homes.boundary(&homes.user_home);
        let is_allowed = |path: &str| boundary.check(&homes.user_home.join(path)).is_ok();
        assert!(is_allowed("nginx.conf"));
        assert_eq!([".", ".netrc", "shop", "shop/file"].map(is_allowed), [false; 4]);
    }

    #[test]
    fn symlinks_and_parent_components_cannot_leave_the_project() {
        let (_home, homes) = home(&["shop/.git", "shop/a/b", "shop-2", ".ssh"]);
        let shop = homes.user_home.join("shop");
        for (link, target) in [
            ("keys", "../.ssh"),
            ("dangling", "../missing"),
            ("loop", "loop"),
            ("git", ".git"),
            ("inner", "a/b"),
        ] {
            symlink(target, shop.join(link)).unwrap();
        }
        let boundary = homes.boundary(&shop);
        let is_allowed = |path: &str| boundary.check(&shop.join(path)).is_ok();
        for path in [".", "missing/file", "inner/../../file", "../shop/a"] {
            assert!(is_allowed(path), "{path}");
        }
        let through_proc = format!("/proc/self/root{}", shop.display());
        for path in [
            "..",
            "../shop-2",
            "keys/id",
            "keys/../file",
            "missing/../keys",
            "dangling",
            "loop",
            "git/config",
            "/.",
            &through_proc,
        ] {
            assert!(!is_allowed(path), "{path}");
        }
        let boundary = boundary.clone().allow(&homes.user_home.join(".ssh"));
        assert_eq!(boundary.check(&shop.join("keys/id")), Ok(()));
    }
}
