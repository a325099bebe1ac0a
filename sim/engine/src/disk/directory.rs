//! The file namespace of a disk and its metadata journal.
//!
//! Creating, renaming and removing a file append to a journal. A power loss may undo any suffix of
//! the journal, because ext4 and XFS commit their journals in order. A sync commits the journal up
//! to the last entry for its directory. Later entries for other directories stay uncommitted, which
//! POSIX allows although ext4 commits them all.
//!
//! Directories are durable on creation, because the real implementation syncs them when it creates
//! them. A removed directory reappears after a power loss only if a file in it does.
//!
//! Out of scope: timing, links, permissions. All paths are [`normalize`]d.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use squall_disk::{CrashModel, MetadataJournal, discarded_entry};
use squall_fault::SeededRandom;
use squall_fault::disk::DiscardedChange;
use squall_host::disk::ExternalStore;

use super::file::DiskFile;
use crate::{errno, interpose};

#[derive(Debug)]
pub(crate) struct DiskFiles {
    /// The file id of each path, as visible to processes.
    names: BTreeMap<String, u64>,
    durable: BTreeMap<String, u64>,
    /// Namespace changes that are not yet durable.
    journal: MetadataJournal<Change>,
    files: BTreeMap<u64, DiskFile>,
    directories: BTreeSet<String>,
    next_id: u64,
    used: u64,
    pub(super) capacity: u64,
    /// A guest's files, which are stored outside this structure.
    external_store: Option<Arc<dyn ExternalStore>>,
    is_full: bool,
    pub(super) is_volume: bool,
    /// What the last power loss discarded, apart from a guest's files.
    pub(super) discarded: Vec<DiscardedChange>,
}

/// An atomic namespace change: paths and their new file ids (`None` removes the path).
type Change = Vec<(String, Option<u64>)>;

impl DiskFiles {
    pub(super) fn new(capacity: u64, is_volume: bool) -> Self {
        Self {
            names: BTreeMap::new(),
            durable: BTreeMap::new(),
            journal: MetadataJournal::new(CrashModel::Portable),
            files: BTreeMap::new(),
            directories: BTreeSet::from(["/".to_owned()]),
            next_id: 0,
            used: 0,
            capacity,
            external_store: None,
            is_full: false,
            is_volume,
            discarded: Vec::new(),
        }
    }

    pub(super) fn external_store(
        &mut self,
        new: &dyn Fn() -> Arc<dyn ExternalStore>,
    ) -> Arc<dyn ExternalStore> {
        let is_full = self.is_full;
        let new = || {
            let external_store = new();
            external_store.set_full(is_full);
            external_store
        };
        self.external_store.get_or_insert_with(new).clone()
    }

    /// Sets whether writes to a guest's files fail because the disk is full. For other files,
    /// `ENOSPC` is injected elsewhere.
    pub(super) fn set_full(&mut self, is_full: bool) {
        self.is_full = is_full;
        if let Some(external_store) = &self.external_store {
            external_store.set_full(is_full);
        }
    }

    /// Deletes everything outside `directories`, immediately and durably.
    pub(super) fn retain_directories(&mut self, directories: &[String]) {
        if let Some(external_store) = &self.external_store {
            external_store.keep(directories);
        }
        let directories: Vec<String> =
            directories.iter().map(|directory| normalize(directory)).collect();
        let is_kept = |path: &str| {
            directories.iter().any(|directory| {
                let inside = path.strip_prefix(directory.as_str());
                directory == "/"
                    || inside.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            })
        };
        let parents = BTreeSet::from_iter(directories.iter().flat_map(|path| ancestors(path)));
        self.directories
            .retain(|path| path == "/" || parents.contains(path.as_str()) || is_kept(path));
        self.names.retain(|path, _| is_kept(path));
        self.durable.retain(|path, _| is_kept(path));
        self.journal.retain(|change| change.iter().all(|(path, _)| is_kept(path)));
        let live = self.names.values().chain(self.durable.values());
        let live: BTreeSet<u64> = live.copied().collect();
        self.files.retain(|id, _| live.contains(id));
        self.count_used();
    }

    /// Creates a file that is durable immediately, unless `path` already exists.
    pub(super) fn install_file(&mut self, path: String, data: &[u8]) {
        let is_unused = !self.names.contains_key(&path) && !self.directories.contains(&path);
        if !is_unused || self.make_directory(parent(&path)).is_err() {
            return;
        }
        let mut file = DiskFile::default();
        file.append(data);
        file.sync();
        self.files.insert(self.next_id, file);
        self.names.insert(path.clone(), self.next_id);
        self.durable.insert(path, self.next_id);
        self.next_id += 1;
        self.used += data.len() as u64;
    }

    /// Appends as much of `data` as fits and fails with `ENOSPC` if that is not all of it. This
    /// models a short `write` followed by a failing one (write(2)).
    pub(super) fn append(&mut self, path: &str, data: &[u8]) -> io::Result<()> {
        if self.directories.contains(path) {
            return fail(libc::EISDIR);
        }
        self.make_directory(parent(path))?;
        let id = match self.names.get(path) {
            Some(id) => *id,
            None => self.create(path.to_owned()),
        };
        let free_bytes = self.capacity.saturating_sub(self.used);
        let written = data.len().min(usize::try_from(free_bytes).unwrap_or(usize::MAX));
        if let Some(file) = self.files.get_mut(&id) {
            file.append(&data[..written]);
            self.used += written as u64;
        }
        if written == data.len() { Ok(()) } else { fail(libc::ENOSPC) }
    }

    pub(super) fn sync(&mut self, path: &str) -> io::Result<()> {
        if !self.directories.contains(path) {
            let id = self.find(path)?;
            if let Some(file) = self.files.get_mut(&id) {
                file.sync();
            }
        }
        let directories = [path, parent(path)];
        let last_entry = self
            .journal
            .entries()
            .rposition(|change| change.iter().any(|(path, _)| directories.contains(&parent(path))));
        self.commit(last_entry.map_or(0, |last| last + 1));
        Ok(())
    }

    /// Simulates a failed sync. Journal entries are retained, because the file system would retry
    /// them.
    pub(super) fn fail_sync(&mut self, path: &str, random: &mut SeededRandom) {
        if let Ok(id) = self.find(path)
            && let Some(file) = self.files.get_mut(&id)
        {
            file.fail_sync(random);
        }
    }

    pub(super) fn read(&self, path: &str) -> io::Result<&[u8]> {
        let id = self.find_file(path)?;
        Ok(self.files.get(&id).map_or(&[], |file| &file.data))
    }

    /// Returns the length of a file in bytes, or 0 if `path` is not a file.
    pub(super) fn length(&self, path: &str) -> u64 {
        self.read(path).map_or(0, |data| data.len() as u64)
    }

    pub(super) fn truncate(&mut self, path: &str, length: u64) -> io::Result<()> {
        let id = self.find_file(path)?;
        let Some(file) = self.files.get_mut(&id) else {
            return fail(libc::ENOENT);
        };
        let before = file.data.len() as u64;
        if length > before {
            return fail(libc::EINVAL);
        }
        file.truncate(length);
        self.used -= before - length;
        Ok(())
    }

    pub(super) fn rename(&mut self, from: String, to: String) -> io::Result<()> {
        let file = self.find_file(&from)?;
        if self.directories.contains(&to) {
            return fail(libc::EISDIR);
        }
        if !self.directories.contains(parent(&to)) {
            return fail(self.lookup_errno(&to));
        }
        if from == to {
            return Ok(());
        }
        self.names.remove(&from);
        if let Some(replaced) = self.names.insert(to.clone(), file) {
            self.free(replaced);
        }
        let change = vec![(from, None), (to, Some(file))];
        self.journal.push(interpose::now_ns(), change);
        Ok(())
    }

    pub(super) fn remove(&mut self, path: String) -> io::Result<()> {
        if self.directories.contains(&path) {
            return self.remove_directory(&path);
        }
        let file = self.find(&path)?;
        self.names.remove(&path);
        self.free(file);
        self.journal.push(interpose::now_ns(), vec![(path, None)]);
        Ok(())
    }

    fn remove_directory(&mut self, directory: &str) -> io::Result<()> {
        if directory == "/" {
            return fail(libc::EBUSY);
        }
        if !self.list(directory)?.is_empty() {
            return fail(libc::ENOTEMPTY);
        }
        self.directories.remove(directory);
        Ok(())
    }

    pub(super) fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        if self.names.contains_key(directory) {
            return fail(libc::ENOTDIR);
        }
        let prefix = directory.trim_end_matches('/').to_owned() + "/";
        let names = self.names.keys().chain(&self.directories);
        let inside = names
            .filter_map(|path| path.strip_prefix(&prefix))
            .filter(|rest| !rest.is_empty() && !rest.contains('/'));
        let mut names: Vec<String> = inside.map(str::to_owned).collect();
        names.sort_unstable();
        Ok(names)
    }

    /// Simulates power loss: a random prefix of the journal, and of each file's unsynced data,
    /// becomes durable.
    pub(super) fn lose_power(&mut self, random: &mut SeededRandom) {
        if let Some(external_store) = &self.external_store {
            external_store.lose_power();
        }
        self.commit(self.journal.surviving_count(interpose::now_ns(), random));
        self.journal.retain(|_| false);
        let before = std::mem::replace(&mut self.names, self.durable.clone());
        let directories = self.names.keys().flat_map(|path| ancestors(path));
        self.directories.extend(directories.map(str::to_owned));
        self.drop_unlinked();
        let mut discarded = Vec::new();
        for (id, file) in &mut self.files {
            for kind in file.lose_power(random) {
                let path =
                    before.iter().find(|(_, file_id)| *file_id == id).map(|(path, _)| path.clone());
                discarded.extend(path.map(|path| DiscardedChange { path, kind }));
            }
        }
        for path in BTreeSet::from_iter(before.keys().chain(self.names.keys())) {
            let kind = discarded_entry(before.get(path).copied(), self.names.get(path).copied());
            discarded.extend(kind.map(|kind| DiscardedChange { path: path.clone(), kind }));
        }
        self.discarded = discarded;
        self.count_used();
    }

    fn create(&mut self, path: String) -> u64 {
        let file = self.next_id;
        self.next_id += 1;
        self.files.insert(file, DiskFile::default());
        self.names.insert(path.clone(), file);
        self.journal.push(interpose::now_ns(), vec![(path, Some(file))]);
        file
    }

    fn commit(&mut self, count: usize) {
        let mut has_removal = false;
        for (path, file) in self.journal.take_oldest(count).flatten() {
            has_removal |= file.is_none();
            match file {
                Some(file) => self.durable.insert(path, file),
                None => self.durable.remove(&path),
            };
        }
        if has_removal {
            self.drop_unlinked();
        }
    }

    /// Drops files that no path refers to, either now or after a power loss.
    fn drop_unlinked(&mut self) {
        let journaled = self.journal.entries().flatten();
        let journaled = journaled.filter_map(|(_, file)| file.as_ref());
        let named = self.names.values().chain(self.durable.values());
        let kept: BTreeSet<u64> = named.chain(journaled).copied().collect();
        self.files.retain(|id, _| kept.contains(id));
    }

    /// Releases the space of an unlinked file immediately.
    fn free(&mut self, file: u64) {
        self.used -= self.length_of(&file);
    }

    fn length_of(&self, file: &u64) -> u64 {
        self.files.get(file).map_or(0, |file| file.data.len() as u64)
    }

    fn count_used(&mut self) {
        self.used = self.names.values().map(|file| self.length_of(file)).sum();
    }

    fn find(&self, path: &str) -> io::Result<u64> {
        match self.names.get(path) {
            Some(id) => Ok(*id),
            None => fail(self.lookup_errno(path)),
        }
    }

    /// Like [`DiskFiles::find`], but fails with `EISDIR` for a directory.
    fn find_file(&self, path: &str) -> io::Result<u64> {
        if self.directories.contains(path) { fail(libc::EISDIR) } else { self.find(path) }
    }

    /// Returns the errno for a path that does not exist.
    fn lookup_errno(&self, path: &str) -> i32 {
        if ancestors(path).any(|ancestor| self.names.contains_key(ancestor)) {
            libc::ENOTDIR
        } else {
            libc::ENOENT
        }
    }

    fn make_directory(&mut self, directory: &str) -> io::Result<()> {
        if self.directories.contains(directory) {
            return Ok(());
        }
        let chain: Vec<&str> = std::iter::once(directory).chain(ancestors(directory)).collect();
        if chain.iter().any(|path| self.names.contains_key(*path)) {
            return fail(libc::ENOTDIR);
        }
        self.directories.extend(chain.into_iter().map(str::to_owned));
        Ok(())
    }
}

fn fail<T>(number: i32) -> io::Result<T> {
    Err(errno(number))
}

/// Returns the parent directory of a normalized path. The root is its own parent.
fn parent(path: &str) -> &str {
    match path.rfind('/') {
        None | Some(0) => "/",
        Some(slash) => &path[..slash],
    }
}

/// Returns the ancestors of a normalized path, from the parent to the root.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    let mut current = path;
    std::iter::from_fn(move || {
        if current == "/" {
            return None;
        }
        current = parent(current);
        Some(current)
    })
}

/// Returns `path` without `.`, `..` and repeated slashes.
pub(super) fn normalize(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retain_directories_removes_other_directories() {
        let mut files = DiskFiles::new(1 << 10, false);
        for path in ["/tmp/file", "/var/data/base/file", "/var/database/file"] {
            files.install_file(path.to_owned(), b"a");
        }
        files.retain_directories(&["/var/data".to_owned()]);
        for (directory, entry) in [("/", "var"), ("/var", "data"), ("/var/data", "base")] {
            assert_eq!(files.list(directory).unwrap(), [entry]);
        }
    }
}
