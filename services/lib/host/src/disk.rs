//! The disk operations that a log-structured service needs: append, sync, read, truncate, rename,
//! list, remove.
//!
//! Paths are absolute. A power loss may undo unsynced changes, wholly or in part, but not synced
//! ones. After a failed sync, the file's durable contents are unknown and another sync does not
//! help (fsync(2), "Fsync Errors" in the PostgreSQL wiki): write the data again.
//!
//! Operations fail with the operating system's error, or with an injected one in simulation. Out of
//! scope: random writes, permissions, links, memory maps.

use std::any::Any;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use futures::future::BoxFuture;

/// An operation for a [`DiskDriver`]. The methods of [`Disk`] document the semantics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskRequest {
    /// See [`Disk::append`]. Created directories are durable immediately.
    Append(String, Bytes),
    /// Calls `fdatasync` the given number of times on a file or directory and on its parent, which
    /// makes creations, renames and removals there durable.
    Sync(String, u32),
    /// See [`Disk::read`].
    Read(String),
    /// See [`Disk::truncate`].
    Truncate(String, u64),
    /// Atomically renames a file.
    Rename(String, String),
    /// See [`Disk::remove`].
    Remove(String),
    /// See [`Disk::list`].
    List(String),
    /// See [`Disk::simulate_access`].
    SimulateAccess(ExternalAccess, String, Bytes),
}

/// The result of a [`DiskRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskReply {
    /// The operation completed and returns no data.
    Done,
    /// The bytes that were read.
    Data(Bytes),
    /// The entries of a directory.
    Names(Vec<String>),
}

/// The backend of a [`Disk`]. Implemented by [`crate::real`] and by the simulator.
pub trait DiskDriver: Send + Sync + 'static {
    /// Executes a request. Reads return [`DiskReply::Data`] and listings [`DiskReply::Names`].
    ///
    /// # Errors
    ///
    /// Fails like the corresponding [`Disk`] method.
    fn execute(&self, request: DiskRequest) -> BoxFuture<'static, io::Result<DiskReply>>;
    /// See [`Disk::append_to_log`]. The default implementation appends and then syncs.
    ///
    /// # Errors
    ///
    /// Fails if the append or the sync fails.
    fn append_to_log<'a>(&'a self, path: &'a str, data: Bytes) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            self.execute(DiskRequest::Append(path.to_owned(), data)).await?;
            self.execute(DiskRequest::Sync(path.to_owned(), 1)).await?;
            Ok(())
        })
    }
    /// Returns a file's modification time. The default is the Unix epoch, as in reproducible
    /// images.
    ///
    /// # Errors
    ///
    /// See [`Disk::modified`].
    fn modified(&self, _path: &str) -> BoxFuture<'static, io::Result<SystemTime>> {
        Box::pin(std::future::ready(Ok(SystemTime::UNIX_EPOCH)))
    }
    /// See [`Disk::external_store`].
    fn external_store(&self, new: &dyn Fn() -> Arc<dyn ExternalStore>) -> Arc<dyn ExternalStore> {
        new()
    }
    /// See [`Disk::volumes`].
    fn volumes(&self, _: &dyn Fn() -> Arc<dyn ExternalStore>) -> Vec<SharedVolume> {
        Vec::new()
    }
    /// See [`Disk::has_fault`].
    fn has_fault(&self) -> bool {
        false
    }
    /// See [`Disk::may_lose_power`].
    fn may_lose_power(&self) -> bool {
        true
    }
}

/// A volume that is shared with other hosts.
pub struct SharedVolume {
    /// The mount point on this host.
    pub directory: String,
    /// The subdirectory of the volume that is mounted.
    pub subdirectory: String,
    /// The volume's files.
    pub store: Arc<dyn ExternalStore>,
}

/// The kind of access to a file in an [`ExternalStore`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExternalAccess {
    /// A write.
    Append,
    /// A sync.
    Sync,
    /// A read.
    Read,
    /// A rename.
    Rename,
    /// A removal.
    Remove,
    /// A directory listing.
    List,
    /// A truncation.
    Truncate,
}

/// Files that are stored outside the simulated disk but are subject to its faults, such as a
/// guest's files.
pub trait ExternalStore: Any + Send + Sync {
    /// Discards unsynced data.
    fn lose_power(&self);
    /// Deletes everything outside `directories`.
    fn keep(&self, directories: &[String]);
    /// Sets whether writes fail because the disk is full.
    fn set_full(&self, is_full: bool);
}

impl fmt::Debug for dyn ExternalStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ExternalStore")
    }
}

/// A handle to a host's disk.
#[derive(Clone)]
pub struct Disk(Arc<dyn DiskDriver>);

impl Disk {
    /// Creates a disk backed by `driver`.
    pub fn new(driver: impl DiskDriver) -> Self {
        Self(Arc::new(driver))
    }

    /// Appends to a file, creating it and its parent directories if needed. Not durable until
    /// [`Disk::sync`].
    ///
    /// # Errors
    ///
    /// After an error such as ENOSPC, a prefix of `data` may have been appended.
    pub async fn append(&self, path: &str, data: Bytes) -> io::Result<()> {
        self.done(DiskRequest::Append(path.to_owned(), data)).await
    }

    /// Makes all changes to `path` durable, along with creations, renames and removals in its
    /// parent directory. `path` may be a directory.
    ///
    /// # Errors
    ///
    /// After an error, it is unknown which changes are durable.
    pub async fn sync(&self, path: &str) -> io::Result<()> {
        self.sync_repeatedly(path, 1).await
    }

    /// Syncs a file `times` times. This lets an emulator with a single data file model the cost of
    /// syncing the real program's many files.
    ///
    /// # Errors
    ///
    /// Fails like [`Disk::sync`].
    pub async fn sync_repeatedly(&self, path: &str, times: u32) -> io::Result<()> {
        self.done(DiskRequest::Sync(path.to_owned(), times)).await
    }

    /// Combines [`Disk::append`] and [`Disk::sync`], for a file with no other writers.
    ///
    /// The file may be padded with trailing zeros, which readers must ignore. This avoids a size
    /// change on each sync. `data` must not end in a zero byte.
    ///
    /// # Errors
    ///
    /// After an error, any part of `data` may have been appended, and may or may not be durable.
    pub async fn append_to_log(&self, path: &str, data: Bytes) -> io::Result<()> {
        self.0.append_to_log(path, data).await
    }

    /// Returns the [`ExternalStore`] attached to this disk, creating it with `new` on first use. It
    /// lives as long as the disk.
    pub fn external_store(
        &self,
        new: &dyn Fn() -> Arc<dyn ExternalStore>,
    ) -> Arc<dyn ExternalStore> {
        self.0.external_store(new)
    }

    /// Returns the volumes that this host shares with others. Each has an [`ExternalStore`],
    /// created with `new` on first use.
    pub fn volumes(&self, new: &dyn Fn() -> Arc<dyn ExternalStore>) -> Vec<SharedVolume> {
        self.0.volumes(new)
    }

    /// Applies the disk's latency and faults to an access to an [`ExternalStore`] file. Returns
    /// `data`, which a fault may have corrupted. Without a fault only a sync takes time, since
    /// other accesses hit the page cache.
    ///
    /// # Errors
    ///
    /// Returns the error that an active disk fault injects.
    pub async fn simulate_access(
        &self,
        access: ExternalAccess,
        path: &str,
        data: Bytes,
    ) -> io::Result<Bytes> {
        self.data(DiskRequest::SimulateAccess(access, path.to_owned(), data)).await
    }

    /// Returns true if a fault is active, so that any [`Disk::simulate_access`] may be slow, fail
    /// or corrupt data.
    pub fn has_fault(&self) -> bool {
        self.0.has_fault()
    }

    /// Returns true if [`ExternalStore::lose_power`] may be called. If not, there is no need to
    /// track what was synced.
    pub fn may_lose_power(&self) -> bool {
        self.0.may_lose_power()
    }

    /// Reads a whole file.
    ///
    /// # Errors
    ///
    /// Fails with `NotFound` if the file does not exist, or with an I/O error.
    pub async fn read(&self, path: &str) -> io::Result<Bytes> {
        self.data(DiskRequest::Read(path.to_owned())).await
    }

    /// Returns a file's modification time, or the Unix epoch if the disk does not track times.
    ///
    /// # Errors
    ///
    /// If the disk tracks times, fails with `NotFound` if the file does not exist.
    pub async fn modified(&self, path: &str) -> io::Result<SystemTime> {
        self.0.modified(path).await
    }

    /// Truncates a file to `length` bytes, for example to remove a torn record. Not durable until
    /// [`Disk::sync`].
    ///
    /// # Errors
    ///
    /// Fails with EINVAL if `length` exceeds the file's size.
    pub async fn truncate(&self, path: &str, length: u64) -> io::Result<()> {
        self.done(DiskRequest::Truncate(path.to_owned(), length)).await
    }

    /// Renames a file, atomically replacing `to`. Not durable until [`Disk::sync`] of `to`.
    ///
    /// # Errors
    ///
    /// Fails with `NotFound` if `from` does not exist, or with an I/O error.
    pub async fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.done(DiskRequest::Rename(from.to_owned(), to.to_owned())).await
    }

    /// Removes a file or an empty directory, like remove(3). Not durable until [`Disk::sync`] of
    /// its parent.
    ///
    /// # Errors
    ///
    /// Fails if `path` does not exist or is a non-empty directory, or with an I/O error.
    pub async fn remove(&self, path: &str) -> io::Result<()> {
        self.done(DiskRequest::Remove(path.to_owned())).await
    }

    /// Returns the sorted names in a directory. A missing directory is treated as empty.
    ///
    /// # Errors
    ///
    /// Fails if the directory cannot be read.
    pub async fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        match self.0.execute(DiskRequest::List(directory.to_owned())).await? {
            DiskReply::Names(names) => Ok(names),
            DiskReply::Done | DiskReply::Data(_) => unreachable!("a list request returns names"),
        }
    }

    async fn done(&self, request: DiskRequest) -> io::Result<()> {
        self.0.execute(request).await.map(drop)
    }

    async fn data(&self, request: DiskRequest) -> io::Result<Bytes> {
        match self.0.execute(request).await? {
            DiskReply::Data(data) => Ok(data),
            DiskReply::Done | DiskReply::Names(_) => unreachable!("a read request returns data"),
        }
    }
}
