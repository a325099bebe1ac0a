//! Replaces the sources of bind mounts, so that neither the containers nor Docker write to the project.
//!
//! A source that a mount could change is copied into the run's directory. Mounts of the same source, or
//! of a path in it, share that copy. A missing source, which Docker would create, is an empty directory
//! there.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde_json::Value;
use squall_container::real_path;

use super::{StackError, entries, mounts, source, target};

/// Maximum number of bytes copied for one bind mount.
pub(super) const COPY_BYTES_MAX: u64 = 1 << 30;

/// The copies of one run.
#[derive(Debug)]
pub(super) struct BindCopies {
    directory: PathBuf,
    /// The copy of each source, in the order of their creation.
    copies: Vec<(PathBuf, PathBuf)>,
    /// The copy that each mount uses. It is the same in all versions of a service.
    mounted: BTreeMap<MountKey, PathBuf>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MountKey {
    service: String,
    target: String,
    is_read_only: bool,
}

/// A bind mount in a Compose file.
struct Bind<'a> {
    key: MountKey,
    source: PathBuf,
    needs_copy: bool,
    mount: &'a mut Value,
}

impl Bind<'_> {
    /// Returns true if the mount point of `inner` is in this source, and exists only once Docker has
    /// created the missing source of `inner`.
    fn lacks_mount_point_of(&self, inner: &Bind<'_>) -> bool {
        let Ok(relative) = Path::new(&inner.key.target).strip_prefix(&self.key.target) else {
            return false;
        };
        let point = self.source.join(relative);
        inner.key.service == self.key.service
            && !relative.as_os_str().is_empty()
            && inner.source.starts_with(&point)
            && !point.exists()
    }
}

impl BindCopies {
    pub(super) fn new(run_directory: &Path) -> Self {
        Self {
            directory: run_directory.join("binds"),
            copies: Vec::new(),
            mounted: BTreeMap::new(),
        }
    }

    /// Replaces the sources in a merged Compose file.
    pub(super) fn redirect(&mut self, root: &mut Value) -> Result<(), StackError> {
        let mut binds = Vec::new();
        for (name, service) in entries(root, "services") {
            for mount in mounts(service) {
                let Some(source) = bind_source(name, mount)? else { continue };
                let target = target(mount).unwrap_or_default();
                let key =
                    MountKey { service: name.clone(), target, is_read_only: is_read_only(mount) };
                let needs_copy = !key.is_read_only || is_relabelled(mount) && source.exists();
                binds.push(Bind { key, source, needs_copy, mount });
            }
        }
        for index in 0..binds.len() {
            binds[index].needs_copy |= binds.iter().any(|it| binds[index].lacks_mount_point_of(it));
        }
        // Each directory is copied before the mounts that share its copy are visited.
        binds.sort_by_key(|bind| (!bind.needs_copy, bind.source.clone()));

        for Bind { key, source, needs_copy, mount } in binds {
            // If a reader selects another file, an update must not overwrite the one that it shared.
            let earlier = self.mounted.get(&key).filter(|copy| {
                !key.is_read_only
                    || copy.parent() == Some(&self.directory)
                    || copy.file_name() == source.file_name()
            });
            let copy = match earlier.cloned().or_else(|| self.find(&source)) {
                Some(copy) => copy,
                None if needs_copy => self.copy(&source)?,
                None if source.exists() => continue,
                None => {
                    set_source(mount, &self.empty_directory()?);
                    continue;
                }
            };
            if !copy.exists() {
                fs::create_dir_all(&copy).map_err(StackError::for_path(&copy))?;
            }
            set_source(mount, &copy);
            self.mounted.insert(key, copy);
        }
        Ok(())
    }

    /// Returns true for a path in the directory of the copies.
    pub(super) fn contains(&self, path: &Path) -> bool {
        path.starts_with(&self.directory)
    }

    /// Returns the source of a mount if it has been redirected.
    pub(super) fn copy_path(&self, mount: &Value) -> Option<PathBuf> {
        source_path(mount).filter(|path| self.contains(path))
    }

    /// Returns a directory that no container can write to.
    pub(super) fn empty_directory(&self) -> Result<PathBuf, StackError> {
        let empty = self.directory.join("empty");
        fs::create_dir_all(&empty).map_err(StackError::for_path(&empty))?;
        Ok(empty)
    }

    /// Returns the path of `source` in an existing copy.
    fn find(&self, source: &Path) -> Option<PathBuf> {
        self.copies.iter().find_map(|(original, copy)| {
            Some(copy.iter().chain(source.strip_prefix(original).ok()?).collect())
        })
    }

    /// Returns the path for a new copy of `source`, and copies it if it exists.
    fn copy(&mut self, source: &Path) -> Result<PathBuf, StackError> {
        fs::create_dir_all(&self.directory).map_err(StackError::for_path(&self.directory))?;
        let copy = self.directory.join(self.copies.len().to_string());
        if source.exists() {
            let mut left = COPY_BYTES_MAX;
            copy_recursive(source, &copy, &mut left).map_err(|error| match error.kind() {
                io::ErrorKind::FileTooLarge => StackError::TooLarge { path: source.to_owned() },
                _ => StackError::for_path(source)(error),
            })?;
        }
        self.copies.push((source.to_owned(), copy.clone()));
        Ok(copy)
    }
}

/// Returns the source of a bind mount, without symlinks. Returns `None` for named volumes, and for
/// sockets and devices, which cannot be copied.
fn bind_source(service: &str, mount: &Value) -> Result<Option<PathBuf>, StackError> {
    let Some(path) = source_path(mount).map(|it| real_path(&it)) else { return Ok(None) };
    match path.metadata() {
        Ok(found) => Ok((found.is_dir() || found.is_file()).then_some(path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Some(path)),
        Err(reason) => Err(StackError::Inaccessible { service: service.to_owned(), path, reason }),
    }
}

fn source_path(mount: &Value) -> Option<PathBuf> {
    source(mount).filter(|it| it.starts_with('/')).map(|it| it.replace("$$", "$").into())
}

fn is_read_only(mount: &Value) -> bool {
    has_mode(mount, "ro") || mount["read_only"] == true || mount["read_only"] == "true"
}

/// Returns true if Docker changes the SELinux labels of the source.
fn is_relabelled(mount: &Value) -> bool {
    ["z", "Z"].into_iter().any(|mode| has_mode(mount, mode) || mount["bind"]["selinux"] == mode)
}

/// Returns true if a mount in the short syntax has this option.
fn has_mode(mount: &Value, mode: &str) -> bool {
    let modes = mount.as_str().and_then(|short| short.split(':').nth(2));
    modes.is_some_and(|modes| modes.split(',').any(|it| it == mode))
}

pub(super) fn set_source(mount: &mut Value, path: &Path) {
    let path = path.display().to_string().replace('$', "$$");
    match mount {
        Value::String(short) => short.replace_range(..short.find(':').unwrap_or_default(), &path),
        _ => mount["source"] = path.into(),
    }
}

/// Copies a file or directory recursively. Fails once more than `left` bytes would be copied.
pub(super) fn copy_recursive(from: &Path, to: &Path, left: &mut u64) -> io::Result<()> {
    let metadata = fs::symlink_metadata(from)?;
    if metadata.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            copy_recursive(&entry.path(), &to.join(entry.file_name()), left)?;
        }
        fs::set_permissions(to, metadata.permissions())?;
    } else if metadata.is_symlink() {
        std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
    } else if metadata.is_file() {
        let after = left.checked_sub(metadata.len());
        *left = after.ok_or(io::ErrorKind::FileTooLarge)?;
        fs::copy(from, to)?;
    }
    let owner = std::os::unix::fs::lchown(to, Some(metadata.uid()), Some(metadata.gid()));
    // Without root, the copies belong to the current user.
    owner.or_else(|error| match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    })
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::super::tests::parse;
    use super::*;

    /// A project with the file `data/inner/rows`, and the copies of a run.
    struct Fixture {
        project: TempDir,
        run: TempDir,
        copies: BindCopies,
    }

    impl Fixture {
        fn new() -> Self {
            let [project, run] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            fs::create_dir_all(project.path().join("data/inner")).unwrap();
            fs::write(project.path().join("data/inner/rows"), "1").unwrap();
            Self { copies: BindCopies::new(run.path()), project, run }
        }

        /// Returns the sources for services with one mount each, in which `@` is the project.
        fn redirect<const N: usize>(&mut self, mounts: [&str; N]) -> [PathBuf; N] {
            let mut root = Value::Null;
            for (index, mount) in mounts.iter().enumerate() {
                let mount = mount.replace('@', &self.project.path().display().to_string());
                root["services"][index.to_string()] = parse(&format!("volumes: [{mount}]"));
            }
            self.copies.redirect(&mut root).unwrap();
            std::array::from_fn(|index| {
                source(&root["services"][index.to_string()]["volumes"][0]).unwrap().into()
            })
        }
    }

    #[test]
    fn missing_bind_sources_are_not_created_in_the_project() {
        let mut fixture = Fixture::new();
        std::os::unix::fs::symlink("nowhere", fixture.project.path().join("link")).unwrap();
        let sources = fixture.redirect([
            "'@/uploads:/a:rw'",
            "'@/certs:/a:ro'",
            "{type: bind, source: '@/deep/logs', target: /a}",
            "'@/link:/a'",
        ]);
        for source in &sources {
            assert!(source.starts_with(fixture.run.path()) && source.is_dir(), "{source:?}");
        }
        assert_eq!(fs::read_dir(fixture.project.path()).unwrap().count(), 2);
    }

    #[test]
    fn mounts_of_a_writable_directory_share_one_copy() {
        let mut fixture = Fixture::new();
        let [inner, reader, writer, missing, parent] = fixture.redirect([
            "'@/data/inner:/a'",
            "{type: bind, source: '@/data', target: /a, read_only: true}",
            "'@/data:/b'",
            "'@/data/new:/a:ro'",
            "'@:/a:ro'",
        ]);
        assert!(writer.starts_with(fixture.run.path()));
        assert_eq!(
            [&reader, &inner, &missing],
            [&writer, &writer.join("inner"), &writer.join("new")]
        );
        assert_eq!(fs::read_to_string(inner.join("rows")).unwrap(), "1");
        assert_eq!(parent, fixture.project.path());
    }

    #[test]
    fn all_versions_of_a_service_use_the_same_copy() {
        let mut fixture = Fixture::new();
        let first = fixture.redirect(["'@/data:/a'"]);
        assert_eq!(fixture.redirect(["'@/next:/a'"]), first);
    }

    #[test]
    fn reader_that_selects_another_file_does_not_keep_the_shared_one() {
        let mut fixture = Fixture::new();
        let [copy, _] = fixture.redirect(["'@/data:/a'", "'@/data/inner/rows:/a:ro'"]);
        let [_, next] = fixture.redirect(["'@/data:/a'", "'@/data/inner:/a:ro'"]);
        assert_eq!(next, copy.join("inner"));
    }

    #[test]
    fn read_only_source_is_copied_if_docker_would_relabel_it() {
        for mount in [
            "'@/data:/a:ro,z'",
            "'@/data:/a:Z,ro'",
            "{type: bind, source: '@/data', target: /a, read_only: true, bind: {selinux: z}}",
        ] {
            let mut fixture = Fixture::new();
            let [copy] = fixture.redirect([mount]);
            assert!(copy.starts_with(fixture.run.path()) && copy.join("inner/rows").exists());
        }
    }

    #[test]
    fn read_only_source_is_copied_if_it_lacks_a_mount_point() {
        let mut fixture = Fixture::new();
        let [source] = fixture.redirect(["'@:/app:ro', '@/data:/app/data'"]);
        assert_eq!(source, fixture.project.path());

        let [copy] = fixture.redirect(["'@:/app:ro', '@/logs:/app/logs'"]);
        assert!(copy.join("logs").is_dir() && copy.join("data/inner/rows").exists());
        assert!(!fixture.project.path().join("logs").exists());
    }

    #[test]
    fn inaccessible_source_is_an_error() {
        let mut fixture = Fixture::new();
        // Unlike EACCES, ENOTDIR also applies to root.
        let path = fixture.project.path().join("data/inner/rows/a");
        let mut root = parse(&format!("services: {{api: {{volumes: ['{}:/a']}}}}", path.display()));
        let error = fixture.copies.redirect(&mut root).unwrap_err();
        assert!(matches!(error, StackError::Inaccessible { .. }), "{error}");
    }
}
