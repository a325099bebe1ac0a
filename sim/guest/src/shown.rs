//! Which files of this machine a guest sees: a list of what it needs. Everything else in its root is its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use squall_host::launch::ImageFiles;

use crate::subordinate;

/// Programs and libraries, where the distributions have them. Of `/etc` a guest sees what every user may read.
const SYSTEM: [&str; 12] = [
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

/// Folders that every guest has for itself, with what packages have made in some of them: that is there, and empty.
const OWN: [&str; 9] = ["/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/tmp", "/var"];
const WITH_FOLDERS: [&str; 7] =
    ["/run", "/var", "/var/cache", "/var/lib", "/var/log", "/var/spool", "/var/www"];

/// Where libraries are beside `bin`.
const LIBRARIES: [&str; 5] = ["lib", "lib32", "lib64", "libexec", "libs"];

const LINKS_MAX: usize = 40;

/// Where a guest finds its project, wherever that lies here: some programs look into each folder above their own, and all of
/// them see how long a path is.
const PROJECT: &str = "/project";

/// The files that a guest finds, beside those that it makes.
#[derive(Clone, Debug, Default)]
pub struct VisibleFiles {
    /// Folders that it sees whole: where it finds each, and where that is on this machine. Those around others come first.
    pub(crate) folders: BTreeMap<PathBuf, PathBuf>,
    pub(crate) links: BTreeMap<PathBuf, PathBuf>,
    /// Files between these, of which it gets copies: where it finds each, and where that is on this machine.
    pub(crate) files: BTreeMap<PathBuf, PathBuf>,
    /// Folders that are there, and empty.
    pub(crate) empty: Vec<PathBuf>,
    /// The image whose files are below all others, in place of those of this machine.
    pub(crate) image: Option<PathBuf>,
}

impl VisibleFiles {
    /// What `program` needs when it starts in `folder`, and what else somebody wants it to see. `homes` are folders of
    /// people, which are never shown because something lies in them.
    pub(crate) fn to(program: &Path, folder: &Path, more: &[PathBuf], homes: &[PathBuf]) -> Self {
        let mut shown = Self::default();
        SYSTEM.iter().for_each(|folder| shown.show(Path::new(folder)));
        let is_shared = |folder: &Path| {
            let is = |other: &dyn AsRef<Path>| folder == other.as_ref();
            folder == Path::new("/")
                || OWN.iter().any(|own| is(own))
                || WITH_FOLDERS.iter().any(|own| is(own))
                || homes.iter().any(|home| is(home))
        };
        let project = project(folder, &is_shared);
        if let Some(project) = &project {
            shown.show(project);
        }
        for file in started_for(program) {
            let folders = installation(&file, &is_shared);
            folders.iter().for_each(|folder| shown.show(folder));
        }
        more.iter().for_each(|folder| shown.show(folder));
        shown.settle(&mounts());
        if let Some(project) = project.and_then(|project| fs::canonicalize(project).ok()) {
            shown.have_project(&project);
        }
        shown.empty.extend(OWN.iter().map(PathBuf::from));
        for folder in WITH_FOLDERS {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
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

    /// What a container finds: all of its image, and what is mounted.
    pub(crate) fn of_image(image: &ImageFiles) -> Self {
        let binds = image.binds.iter().map(|(to, from)| (PathBuf::from(to), from.clone()));
        let (folders, files): (BTreeMap<_, _>, _) = binds.partition(|(_, from)| from.is_dir());
        let root = (PathBuf::from("/"), image.root.clone());
        Self {
            folders: folders.into_iter().chain([root]).collect(),
            files,
            image: Some(image.root.clone()),
            ..Self::default()
        }
    }

    /// The folders that are mounted into an image.
    pub(crate) fn mounted(&self) -> Vec<PathBuf> {
        let folders = self.folders.iter().filter(|(_, from)| Some(*from) != self.image.as_ref());
        folders.filter(|_| self.image.is_some()).map(|(place, _)| place.clone()).collect()
    }

    /// Whether a guest finds what this machine has at a path.
    pub(crate) fn has(&self, path: &Path) -> bool {
        let Ok(real) = fs::canonicalize(path) else {
            return false;
        };
        let is_in = |folder: &PathBuf| real.starts_with(folder);
        (self.folders.values().any(is_in) || self.files.values().any(|file| *file == real))
            && !is_private(&real)
    }

    /// Where a guest finds what this machine has at a path.
    pub(crate) fn place(&self, path: &Path) -> PathBuf {
        let place =
            |(place, from): (&PathBuf, &PathBuf)| Some(place.join(path.strip_prefix(from).ok()?));
        self.folders.iter().rev().find_map(place).unwrap_or_else(|| path.to_owned())
    }

    /// Moves the project to its place, with a link from where it is. One in a folder that is shown whole stays there.
    fn have_project(&mut self, project: &Path) {
        if !self.folders.contains_key(project) {
            return;
        }
        let place = |path: PathBuf| match path.strip_prefix(project) {
            Ok(inside) => Path::new(PROJECT).join(inside).components().collect(),
            Err(_) => path,
        };
        for paths in [&mut self.folders, &mut self.files, &mut self.links] {
            *paths =
                std::mem::take(paths).into_iter().map(|(path, from)| (place(path), from)).collect();
        }
        if project != Path::new(PROJECT) {
            self.links.insert(project.to_owned(), PROJECT.into());
        }
    }

    /// Shows a folder or a file, with the links on the way to it.
    fn show(&mut self, path: &Path) {
        let mut place = PathBuf::from("/");
        let mut rest = names(path);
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
            rest.extend(names(&target));
            self.links.insert(place.clone(), target.clone());
            place.pop();
            if target.is_absolute() {
                place = "/".into();
            }
        }
        if place.is_dir() {
            self.folders.insert(place.clone(), place);
        } else if place.is_file() {
            self.files.insert(place.clone(), place);
        }
    }

    /// A layer reaches one file system. So those inside a folder are shown by themselves, and what is in another folder
    /// already is not shown twice.
    fn settle(&mut self, mounts: &[PathBuf]) {
        let file_system = |path: &Path| {
            let around = mounts.iter().filter(|mount| path.starts_with(mount));
            around.map(|mount| mount.components().count()).max()
        };
        let is_root = subordinate::is_administrator();
        let mut wanted: Vec<PathBuf> = std::mem::take(&mut self.folders).into_values().collect();
        let mut whole = BTreeSet::new();
        while let Some(folder) = wanted.pop() {
            let is_inside = |mount: &&PathBuf| mount.starts_with(&folder) && **mount != folder;
            let mut inside = mounts.iter().filter(is_inside).peekable();
            // Who is not root may not see what is below a mount, and so gets no layer over a folder that has one.
            if is_root || inside.peek().is_none() {
                wanted.extend(
                    inside.filter(|mount| mount.is_dir() && !whole.contains(*mount)).cloned(),
                );
                whole.insert(folder);
            } else {
                self.show_in_pieces(&folder, &mut wanted);
            }
        }
        let is_shown = |path: &Path| {
            let mut around =
                whole.iter().filter(|folder| path.starts_with(folder) && *folder != path);
            around.any(|folder| file_system(folder) == file_system(path))
        };
        self.links.retain(|link, _| !is_shown(link));
        let folders = whole.iter().filter(|folder| !is_shown(folder));
        self.folders = folders.map(|folder| (folder.clone(), folder.clone())).collect();
    }

    fn show_in_pieces(&mut self, folder: &Path, folders: &mut Vec<PathBuf>) {
        const SMALL: u64 = 1 << 20;
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if let Ok(target) = fs::read_link(&path) {
                self.links.insert(path, target);
            } else if path.is_dir() {
                folders.push(path);
            } else if entry.metadata().is_ok_and(|about| about.is_file() && about.len() < SMALL) {
                self.files.insert(path.clone(), path);
            }
        }
    }
}

/// The names of a path, the first one last.
fn names(path: &Path) -> Vec<OsString> {
    let names = path.components().filter_map(|part| match part {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        _ => None,
    });
    let mut names: Vec<OsString> = names.collect();
    names.reverse();
    names
}

/// The repository around the folder in which a program starts, since services of one share libraries, or that folder alone.
fn project(folder: &Path, is_shared: &dyn Fn(&Path) -> bool) -> Option<PathBuf> {
    let mut around = folder.ancestors().take_while(|folder| !is_shared(folder));
    let own = around.next()?;
    let is_repository = |folder: &&Path| folder.join(".git").exists();
    let repository = Some(own).filter(is_repository).or_else(|| around.find(is_repository));
    Some(repository.unwrap_or(own).to_owned())
}

/// The file of a program, those that links lead to, and the program that runs it if it is a script.
fn started_for(program: &Path) -> Vec<PathBuf> {
    let mut files = vec![program.to_owned()];
    for index in 0..LINKS_MAX {
        let Some(file) = files.get(index) else {
            break;
        };
        let link = fs::read_link(file).ok();
        let link = link.and_then(|target| Some(file.parent()?.join(target)));
        let next = link.or_else(|| interpreter(file));
        files.extend(next);
    }
    files
}

/// The program that the first line of a script names.
fn interpreter(script: &Path) -> Option<PathBuf> {
    let mut start = [0_u8; 256];
    let length = fs::File::open(script).ok()?.read(&mut start).ok()?;
    let script = start[..length].strip_prefix(b"#!")?;
    let line = String::from_utf8_lossy(script.split(|byte| *byte == b'\n').next()?);
    line.split_whitespace().next().map(PathBuf::from)
}

/// Where a program is installed, by the path of its file: only that if it lies among other things.
fn installation(file: &Path, is_shared: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let Some(folder) = file.parent() else {
        return Vec::new();
    };
    let above = folder.parent().unwrap_or(folder);
    let name = folder.file_name().unwrap_or_default();
    if name == "shims" {
        return vec![above.to_owned()]; // pyenv and its like have the real programs beside them
    }
    if name != "bin" && name != "sbin" {
        let own = if is_shared(folder) { file } else { folder };
        return vec![own.to_owned()];
    }
    let libraries = LIBRARIES.map(|name| above.join(name));
    let mut libraries: Vec<PathBuf> =
        libraries.into_iter().filter(|folder| folder.is_dir()).collect();
    // People have other things beside the programs in their home folder and in `.local`.
    let is_of_many = is_shared(above) || above.ends_with(".local");
    if !is_of_many && !libraries.is_empty() {
        return vec![above.to_owned()];
    }
    libraries.push(folder.to_owned());
    if file.ends_with("rustup") {
        libraries.extend(above.parent().map(|home| home.join(".rustup")));
    }
    libraries
}

/// What of `/etc` not every user of this machine may read. It is not there for a guest.
pub(crate) fn private() -> Vec<PathBuf> {
    let (mut private, mut folders) = (Vec::new(), vec![PathBuf::from(ETC)]);
    while let Some(folder) = folders.pop() {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        // Most are links, which the folder tells without another call.
        for entry in entries.filter(|it| it.file_type().is_ok_and(|kind| !kind.is_symlink())) {
            let Ok(about) = entry.metadata() else {
                continue;
            };
            if !is_for_all(&about) {
                private.push(entry.path());
            } else if about.is_dir() {
                folders.push(entry.path());
            }
        }
    }
    private
}

/// Whether that is so for this path, which has no links.
fn is_private(path: &Path) -> bool {
    let mut inside = path.ancestors().take_while(|path| *path != Path::new(ETC));
    path.starts_with(ETC) && inside.any(|path| !fs::metadata(path).is_ok_and(|it| is_for_all(&it)))
}

fn is_for_all(about: &fs::Metadata) -> bool {
    about.mode() & 0o4 != 0
}

/// Where this machine has file systems with files, or parts of them (proc_pid_mountinfo(5)).
fn mounts() -> Vec<PathBuf> {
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

    /// A home with these files, some of them links to others.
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

    /// Which of these files a program of this home sees.
    fn seen(home: &tempfile::TempDir, program: &str, folder: &str) -> Vec<String> {
        let home = home.path().canonicalize().unwrap();
        let shown = VisibleFiles::to(
            &home.join(program),
            &home.join(folder),
            &[],
            std::slice::from_ref(&home),
        );
        let (mut seen, mut folders) = (Vec::new(), vec![home.clone()]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).unwrap().flatten() {
                let path = entry.path();
                if entry.file_type().unwrap().is_dir() {
                    folders.push(path);
                } else if !path.is_symlink() && shown.has(&path) {
                    seen.push(path.strip_prefix(&home).unwrap().display().to_string());
                }
            }
        }
        seen.sort();
        seen
    }

    #[test]
    fn a_guest_sees_its_project_and_its_installation() {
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
    fn a_project_has_the_same_place_wherever_it_lies() {
        for around in ["shop", "people/me/work/shop"] {
            let file = format!("{around}/api/app.py");
            let home = home(&[(&format!("{around}/.git/HEAD"), ""), (&file, "")]);
            let home = home.path().canonicalize().unwrap();
            let folder = home.join(around).join("api");
            let shown =
                VisibleFiles::to(Path::new("/bin/sh"), &folder, &[], std::slice::from_ref(&home));
            assert_eq!(shown.place(&home.join(&file)), Path::new("/project/api/app.py"));
            assert_eq!(shown.links[&home.join(around)], Path::new(PROJECT));
        }
    }

    #[test]
    fn of_the_system_it_sees_what_everybody_may_read() {
        let shown = VisibleFiles::to(Path::new("/bin/sh"), Path::new("/"), &[], &[]);
        for file in ["/bin/sh", "/etc/passwd", "/usr/bin/env"] {
            assert!(shown.has(Path::new(file)), "{file}: {shown:#?}");
        }
        for file in ["/etc/shadow", "/proc/self/environ", "/sys/kernel"] {
            assert!(!shown.has(Path::new(file)), "{file}: {shown:#?}");
        }
    }
}
