//! References to inodes. They are fds, so unlike hard links they do not change the link count that
//! a guest sees.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{Mode, OFlags, ResolveFlags};
use rustix::io::Errno;

use crate::{CachedFile, sparse};

/// An inode of any type.
#[derive(Clone)]
pub(super) struct Inode {
    pub(super) fd: Arc<File>,
    /// The metadata at the time of the lookup.
    pub(super) metadata: Metadata,
}

impl Inode {
    pub(super) fn open_root(path: &Path) -> io::Result<Self> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        Self::new(rustix::fs::open(path, flags, Mode::empty())?.into())
    }

    fn new(fd: File) -> io::Result<Self> {
        Ok(Self { metadata: fd.metadata()?, fd: Arc::new(fd) })
    }

    /// Looks up a path below this directory. Symlinks are never followed, because a guest controls
    /// them.
    pub(super) fn find(&self, path: &Path) -> io::Result<Option<Self>> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let resolve = ResolveFlags::IN_ROOT | ResolveFlags::NO_SYMLINKS;
        match rustix::fs::openat2(&*self.fd, path, flags, Mode::empty(), resolve) {
            Ok(fd) => Self::new(fd.into()).map(Some),
            Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::NAMETOOLONG) => Ok(None),
            Err(errno) => Err(errno.into()),
        }
    }

    /// Returns a reference to a regular file that can be used as a [`CachedFile`].
    pub(super) fn readable(self) -> io::Result<Self> {
        Ok(Self { fd: Arc::new(self.reopen(false)?), ..self })
    }

    /// Opens a regular file. A guest can write through an fd to a file whose mode forbids it, and
    /// without root the mode applies to us.
    pub(super) fn reopen(&self, is_writable: bool) -> io::Result<File> {
        let path = self.proc_path();
        let open = || File::options().read(true).write(is_writable).open(&path);
        match open() {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let permissions = self.fd.metadata()?.permissions();
                fs::set_permissions(&path, Permissions::from_mode(0o600))?;
                let file = open();
                fs::set_permissions(&path, permissions)?;
                file
            }
            file => file,
        }
    }

    /// Returns a path that refers to the inode even if it has no name.
    pub(super) fn proc_path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.fd.as_raw_fd()).into()
    }

    pub(super) fn is_file(&self) -> bool {
        self.metadata.is_file()
    }

    /// Returns true for the entry with which overlayfs marks a removed file.
    pub(super) fn is_whiteout(&self) -> bool {
        self.metadata.file_type().is_char_device() && self.metadata.rdev() == 0
    }

    /// Returns the current path within the tree at `root`, or `None` if the inode has no name.
    pub(super) fn path_within(&self, root: &Self) -> Option<PathBuf> {
        let [path, root] = [self, root].map(|it| fs::read_link(it.proc_path()).ok());
        let path = Path::new("/").join(path?.strip_prefix(root?).ok()?);
        (!self.is_unlinked()).then_some(path)
    }

    pub(super) fn is_unlinked(&self) -> bool {
        self.fd.metadata().is_ok_and(|it| it.nlink() == 0)
    }

    /// Returns true for a directory that is not known to be empty.
    pub(super) fn has_entries(&self) -> bool {
        self.metadata.is_dir()
            && fs::read_dir(self.proc_path()).map_or(true, |mut it| it.next().is_some())
    }

    pub(super) fn allocated_bytes(&self) -> u64 {
        self.metadata.blocks() * 512
    }
}

impl CachedFile for Inode {
    fn id(&self) -> u64 {
        self.metadata.ino()
    }

    fn size(&self) -> u64 {
        self.fd.metadata().map_or(0, |it| it.len())
    }

    fn read(&self, range: Range<u64>) -> Vec<u8> {
        let mut data = vec![0; (range.end - range.start) as usize];
        // Without undo data, the new contents are kept.
        self.fd.read_exact_at(&mut data, range.start).map(|()| data).unwrap_or_default()
    }

    fn data_ranges(&self, range: Range<u64>) -> Vec<Range<u64>> {
        sparse::data_ranges(&self.fd, range)
    }
}
