//! Creates an image's files during unpacking. Every path is resolved inside the image root,
//! whatever symlinks the archive contains, and no file is written through a symlink.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;

use rustix::fs::{
    self, AtFlags, Dir, FileType, Gid, Mode, OFlags, Stat, Timespec, Timestamps, Uid, XattrFlags,
};
use rustix::io::Errno;

use crate::budget::Budget;
use crate::error::invalid_data;
use crate::safe_open::{self, Links};

mod share;

pub(crate) use share::share_files;

/// Maximum directory depth. Removing an image needs one open fd per level.
const DEPTH_MAX: usize = 200;
const LINKS_MAX: u32 = 40;
const DIRECTORY: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

pub(crate) struct ImageTree<'a> {
    root: OwnedFd,
    budget: &'a Budget,
    /// Inode numbers of the entries created by the current layer.
    new: BTreeSet<u64>,
    is_privileged: bool,
}

/// The owner, mode and mtime of a file.
pub(crate) struct Attributes {
    pub(crate) user: u32,
    pub(crate) group: u32,
    pub(crate) mode: u32,
    pub(crate) mtime_s: i64,
    /// The `security.capability` xattr, which `ping` has, for example.
    pub(crate) capability: Option<Vec<u8>>,
}

/// An open directory whose mtime is restored on drop. Directories keep the archive's mtime, so that
/// guests see the same timestamps on every machine.
pub(crate) struct Directory {
    fd: OwnedFd,
    times: Timestamps,
}

impl<'a> ImageTree<'a> {
    pub(crate) fn new(root: &Path, budget: &'a Budget) -> io::Result<Self> {
        let root = fs::open(root, DIRECTORY, Mode::empty())?;
        let is_privileged = rustix::process::geteuid().is_root();
        Ok(Self { root, budget, new: BTreeSet::new(), is_privileged })
    }

    pub(crate) fn begin_layer(&mut self) {
        self.new.clear();
    }

    /// Opens a directory under the root, creating it if needed. Symlinks resolve as they would in a
    /// container.
    pub(crate) fn directory(&mut self, path: &Path) -> io::Result<Directory> {
        self.make_directory(path, LINKS_MAX)
    }

    fn make_directory(&mut self, path: &Path, links_left: u32) -> io::Result<Directory> {
        match self.open(path) {
            Err(Errno::NOENT) => {}
            found => return Directory::from_fd(found?),
        }
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(invalid_data("the path contains a dangling symlink"));
        };
        let directory = self.make_directory(parent, links_left)?;
        if let Ok(target) = fs::readlinkat(&directory.fd, name, Vec::new()) {
            let links_left = links_left.checked_sub(1).ok_or(Errno::LOOP)?;
            let target = parent.join(OsStr::from_bytes(target.as_bytes()));
            return self.make_directory(&target, links_left);
        }
        self.make(&directory, name, Mode::from_raw_mode(0o755))
    }

    fn open(&self, path: &Path) -> rustix::io::Result<OwnedFd> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY;
        safe_open::open(&self.root, path, flags, Links::AsInContainer)
    }

    fn make(&mut self, parent: &Directory, name: &OsStr, mode: Mode) -> io::Result<Directory> {
        self.budget.take_file()?;
        let path = std::fs::read_link(format!("/proc/self/fd/{}", parent.fd.as_raw_fd()))?;
        if path.components().count() > DEPTH_MAX {
            return Err(invalid_data("directories are nested too deeply"));
        }
        fs::mkdirat(&parent.fd, name, mode | Mode::RWXU)?;
        let created = parent.open_child(name)?;
        self.new.insert(fs::fstat(&created.fd)?.st_ino);
        Ok(created)
    }

    /// Adds a directory entry from the archive. An existing directory keeps its contents.
    pub(crate) fn add_directory(
        &mut self,
        parent: &Directory,
        name: &OsStr,
        attributes: &Attributes,
    ) -> io::Result<()> {
        let directory = match parent.stat_child(name)? {
            Some(it) if is_directory(&it) => {
                self.new.insert(it.st_ino);
                parent.open_child(name)?
            }
            Some(_) => {
                parent.remove(name)?;
                self.make(parent, name, Mode::RWXU)?
            }
            None => self.make(parent, name, Mode::RWXU)?,
        };
        self.set_directory_attributes(directory, attributes)
    }

    pub(crate) fn set_root_attributes(&mut self, attributes: &Attributes) -> io::Result<()> {
        let root = self.directory(Path::new(""))?;
        self.set_directory_attributes(root, attributes)
    }

    fn set_directory_attributes(
        &self,
        mut directory: Directory,
        attributes: &Attributes,
    ) -> io::Result<()> {
        // A non-root owner needs these permissions to read and remove the directory.
        let extra_mode = if self.is_privileged { 0 } else { 0o700 };
        self.set_owner_and_mode(&directory.fd, attributes, extra_mode)?;
        directory.times = timestamps(attributes.mtime_s);
        Ok(())
    }

    /// Creates an empty file, replacing any existing entry of that name.
    pub(crate) fn add_file(&mut self, parent: &Directory, name: &OsStr) -> io::Result<File> {
        self.remove_existing(parent, name)?;
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW;
        let mode = Mode::RUSR | Mode::WUSR;
        let file = fs::openat(&parent.fd, name, flags | OFlags::CLOEXEC, mode)?;
        self.new.insert(fs::fstat(&file)?.st_ino);
        Ok(file.into())
    }

    /// Sets a file's owner, mode and mtime. Call this after writing, which clears the setuid bit
    /// and capabilities.
    pub(crate) fn set_file_attributes(
        &self,
        file: &File,
        attributes: &Attributes,
    ) -> io::Result<()> {
        self.set_owner_and_mode(file, attributes, 0)?;
        Ok(fs::futimens(file, &timestamps(attributes.mtime_s))?)
    }

    pub(crate) fn add_link(
        &mut self,
        parent: &Directory,
        name: &OsStr,
        target: &OsStr,
        attributes: &Attributes,
    ) -> io::Result<()> {
        self.remove_existing(parent, name)?;
        fs::symlinkat(target, &parent.fd, name)?;
        self.set_attributes_at(parent, name, attributes)
    }

    pub(crate) fn add_pipe(
        &mut self,
        parent: &Directory,
        name: &OsStr,
        attributes: &Attributes,
    ) -> io::Result<()> {
        self.remove_existing(parent, name)?;
        fs::mknodat(&parent.fd, name, FileType::Fifo, Mode::from_raw_mode(attributes.mode), 0)?;
        self.set_attributes_at(parent, name, attributes)
    }

    /// Adds a hard link to an existing file, which keeps its owner and mode.
    pub(crate) fn add_hard_link(
        &mut self,
        parent: &Directory,
        name: &OsStr,
        other: &Path,
    ) -> io::Result<()> {
        let (Some(other_parent), Some(other_name)) = (other.parent(), other.file_name()) else {
            return Err(invalid_data("hard link to a directory"));
        };
        let other_parent = Directory::from_fd(self.open(other_parent)?)?;
        self.remove_existing(parent, name)?;
        fs::linkat(&other_parent.fd, other_name, &parent.fd, name, AtFlags::empty())?;
        self.mark_new(parent, name)
    }

    /// Applies a whiteout: removes what lower layers created under this name.
    pub(crate) fn apply_whiteout(&self, parent: &Directory, name: &OsStr) -> io::Result<()> {
        let Some(stat) = parent.stat_child(name)? else {
            return Ok(());
        };
        if is_directory(&stat) {
            self.apply_opaque_whiteout(&parent.open_child(name)?)?;
        }
        if self.new.contains(&stat.st_ino) {
            return Ok(());
        }
        let kind = if is_directory(&stat) { AtFlags::REMOVEDIR } else { AtFlags::empty() };
        match fs::unlinkat(&parent.fd, name, kind) {
            Err(Errno::NOTEMPTY) => Ok(()), // it contains entries from the current layer
            removed => Ok(removed?),
        }
    }

    pub(crate) fn apply_opaque_whiteout(&self, directory: &Directory) -> io::Result<()> {
        directory.names()?.iter().try_for_each(|name| self.apply_whiteout(directory, name))
    }

    fn remove_existing(&self, parent: &Directory, name: &OsStr) -> io::Result<()> {
        self.budget.take_file()?;
        match parent.stat_child(name)? {
            Some(_) => parent.remove(name),
            None => Ok(()),
        }
    }

    fn mark_new(&mut self, parent: &Directory, name: &OsStr) -> io::Result<()> {
        let stat = fs::statat(&parent.fd, name, AtFlags::SYMLINK_NOFOLLOW)?;
        self.new.insert(stat.st_ino);
        Ok(())
    }

    fn set_owner_and_mode(
        &self,
        file: impl AsFd,
        attributes: &Attributes,
        extra_mode: u32,
    ) -> io::Result<()> {
        if self.is_privileged {
            let (user, group) = attributes.owner();
            fs::fchown(&file, user, group).map_err(chown_error)?;
        }
        // Set the mode after `chown`, which clears the setuid bit.
        fs::fchmod(&file, Mode::from_raw_mode(attributes.mode | extra_mode))?;
        if let Some(capability) = attributes.capability.as_ref().filter(|_| self.is_privileged) {
            let set = fs::fsetxattr(&file, "security.capability", capability, XattrFlags::empty());
            // Root in a container may lack the capability, and some file systems lack xattrs. The
            // image works without it.
            if !matches!(set, Err(Errno::PERM | Errno::NOTSUP)) {
                set?;
            }
        }
        Ok(())
    }

    /// Sets the owner and mtime of a symlink or FIFO, which cannot be opened.
    fn set_attributes_at(
        &mut self,
        parent: &Directory,
        name: &OsStr,
        attributes: &Attributes,
    ) -> io::Result<()> {
        let flags = AtFlags::SYMLINK_NOFOLLOW;
        if self.is_privileged {
            let (user, group) = attributes.owner();
            fs::chownat(&parent.fd, name, user, group, flags).map_err(chown_error)?;
        }
        fs::utimensat(&parent.fd, name, &timestamps(attributes.mtime_s), flags)?;
        self.mark_new(parent, name)
    }
}

impl Attributes {
    fn owner(&self) -> (Option<Uid>, Option<Gid>) {
        (Some(Uid::from_raw(self.user)), Some(Gid::from_raw(self.group)))
    }
}

impl Directory {
    fn from_fd(fd: OwnedFd) -> io::Result<Self> {
        let times = timestamps(fs::fstat(&fd)?.st_mtime);
        Ok(Self { fd, times })
    }

    fn open_child(&self, name: &OsStr) -> io::Result<Self> {
        Self::from_fd(fs::openat(&self.fd, name, DIRECTORY, Mode::empty())?)
    }

    fn stat_child(&self, name: &OsStr) -> io::Result<Option<Stat>> {
        match fs::statat(&self.fd, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => Ok(None),
            stat => Ok(Some(stat?)),
        }
    }

    fn names(&self) -> io::Result<Vec<OsString>> {
        let entries = Dir::read_from(&self.fd)?.collect::<Result<Vec<_>, _>>()?;
        let names = entries.iter().map(|entry| entry.file_name().to_bytes());
        let names = names.filter(|name| ![&b"."[..], b".."].contains(name));
        Ok(names.map(|name| OsString::from_vec(name.to_vec())).collect())
    }

    fn remove(&self, name: &OsStr) -> io::Result<()> {
        match fs::unlinkat(&self.fd, name, AtFlags::empty()) {
            Err(Errno::ISDIR | Errno::PERM) => {}
            removed => return Ok(removed?),
        }
        let inner = self.open_child(name)?;
        inner.names()?.iter().try_for_each(|name| inner.remove(name))?;
        Ok(fs::unlinkat(&self.fd, name, AtFlags::REMOVEDIR)?)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::futimens(&self.fd, &self.times);
    }
}

fn timestamps(time_s: i64) -> Timestamps {
    let time = Timespec { tv_sec: time_s, tv_nsec: 0 };
    Timestamps { last_access: time, last_modification: time }
}

fn chown_error(error: Errno) -> io::Error {
    match error {
        Errno::INVAL => invalid_data("the owner is not mapped in this user namespace"),
        error => error.into(),
    }
}

fn is_directory(stat: &Stat) -> bool {
    FileType::from_raw_mode(stat.st_mode).is_dir()
}
