//! Wipes, corrupts or truncates the files of a stopped guest.
//!
//! The candidates for corruption are the non-empty files that the guest wrote. Each is ranked by a
//! hash of the seed and its path, so the selection does not depend on which other files exist.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use squall_antithesis::EXECUTABLES;
use squall_disk::rollback::TreeChange;
use squall_disk::sparse;
use squall_fault::SeededRandom;
use squall_fault::disk::{DiscardedChange, FileDamage};
use squall_host::{Host, pattern};

use crate::config::Config;
use crate::filesystem::{GuestFiles, Volume, volumes};
use crate::rootfs::reset_layer;

/// Paths in the upper layer that Squall writes.
const GENERATED: [&str; 6] =
    ["/.dockerenv", "/proc", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/etc/shadow"];
/// Directories whose files are candidates only if a pattern matches them.
const NOT_DATA: [&str; 4] = ["/etc", "/run", "/var/run", "/var/log"];
/// Maximum number of bit positions in the description of a bit flip.
const POSITIONS_SHOWN_MAX: usize = 4;

/// The persistent files of a guest, which outlive its processes.
#[derive(Clone)]
pub(crate) struct GuestDisk {
    config: Config,
    /// The writable layer, followed by the writable shared volumes.
    trees: Vec<FileTree>,
}

#[derive(Clone)]
struct FileTree {
    mount_point: PathBuf,
    files: Weak<GuestFiles>,
    subdirectory: String,
}

/// A file's path in the sandbox, and its path on the local machine.
type DataFile = (PathBuf, PathBuf);

impl GuestDisk {
    pub(crate) fn new(config: &Config, host: &Host, store: &Arc<GuestFiles>) -> Self {
        let root =
            Volume { mount_point: "/".into(), subdirectory: "/".into(), files: store.clone() };
        let is_writable = |volume: &Volume| {
            config.read_only_paths.iter().all(|path| Path::new(path) != volume.mount_point)
        };
        let trees = [root].into_iter().chain(volumes(host).filter(is_writable));
        let trees = trees.map(|Volume { mount_point, subdirectory, files }| FileTree {
            mount_point,
            files: Arc::downgrade(&files),
            subdirectory,
        });
        Self { config: config.clone(), trees: trees.collect() }
    }

    /// Removes and returns the changes that the last power loss discarded.
    pub(crate) fn take_discarded(&self) -> Vec<DiscardedChange> {
        let Some(store) = self.trees[0].files.upgrade() else { return Vec::new() };
        std::mem::take(&mut *store.discarded.lock())
    }

    /// Applies `damage` durably, and describes it. Volumes that one of the `running` guests writes
    /// to are not affected.
    pub(crate) fn damage(
        &self,
        damage: &FileDamage,
        seed: u64,
        running: &[Self],
    ) -> io::Result<String> {
        let is_in_use = |tree: &&FileTree| {
            let mut others = running.iter().flat_map(|disk| &disk.trees);
            others.any(|it| it.files.ptr_eq(&tree.files) && it.subdirectory == tree.subdirectory)
        };
        let (in_use, unused): (Vec<_>, Vec<_>) = self.trees.iter().partition(is_in_use);
        let mut stores = Vec::new();
        let mut roots = Vec::new();
        for tree in unused {
            let Some(files) = tree.files.upgrade() else { continue };
            files.apply_pending_faults()?;
            if let (FileDamage::Wipe, Some(view)) = (damage, files.view()) {
                view.wipe();
            }
            roots.push((tree.mount_point.clone(), files.ensure_dir(&tree.subdirectory)?));
            stores.push(files);
        }
        // A later power loss must not revert the damage.
        let sync = || stores.iter().for_each(|files| files.record(TreeChange::SyncAll));
        sync();
        let description = self.apply(damage, seed, &roots);
        sync();
        let kept = in_use.iter().map(|tree| tree.mount_point.display());
        let kept =
            kept.map(|path| format!("; {path} is unchanged, because another container uses it"));
        let kept: String = kept.collect();
        description
            .map(|text| text + &kept)
            .map_err(|error| io::Error::other(format!("{error}{kept}")))
    }

    fn apply(&self, damage: &FileDamage, seed: u64, roots: &[DataFile]) -> io::Result<String> {
        let (FileDamage::BitFlip { path, .. } | FileDamage::Truncate { path, .. }) = damage else {
            for (_, root) in roots {
                reset_layer(root, Path::new("/"), &BTreeSet::new())?;
            }
            return Ok("disk wiped".to_owned());
        };
        let (path, local) = self.choose_file(roots, path.as_deref(), seed)?;
        let file = File::options().read(true).write(true).open(local)?;
        let path = path.display();
        let mut random = SeededRandom::new(seed, "offset");
        Ok(match *damage {
            FileDamage::BitFlip { count, .. } => {
                format!("bit flip in {path}: {}", flip_bits(&file, count, &mut random)?)
            }
            FileDamage::Truncate { bytes, .. } => {
                let len = file.metadata()?.len();
                let new_len = match bytes {
                    Some(bytes) => len.saturating_sub(bytes.into()),
                    None => random.between(0, used_len(&file)? - 1),
                };
                file.set_len(new_len)?;
                format!("{path} truncated from {len} to {new_len} bytes")
            }
            FileDamage::Wipe => unreachable!("a wipe selects no file"),
        })
    }

    /// Selects a file that matches `wanted` or, without a pattern, a data file. If the guest wrote
    /// to a volume, only the files in volumes are data files.
    fn choose_file(
        &self,
        roots: &[DataFile],
        wanted: Option<&str>,
        seed: u64,
    ) -> io::Result<DataFile> {
        let mut files = Vec::new();
        for (mount_point, root) in roots {
            list_files(mount_point, root, &mut files)?;
        }
        files.retain(|(path, local)| {
            let is_wanted = match wanted {
                Some(wanted) => pattern::text(wanted, &path.to_string_lossy()),
                None => !NOT_DATA.iter().any(|directory| path.starts_with(directory)),
            };
            is_wanted && !self.is_provided(path, local)
        });
        let shared = self.trees[1..].iter().map(|tree| tree.mount_point.as_path());
        let volumes: Vec<&Path> = self.config.volumes.iter().map(Path::new).chain(shared).collect();
        let rank = |(path, _): &DataFile| {
            let is_outside = wanted.is_none() && !volumes.iter().any(|it| path.starts_with(it));
            (is_outside, SeededRandom::new(seed, &path.to_string_lossy()).next())
        };
        files.into_iter().min_by_key(rank).ok_or_else(|| {
            let what =
                wanted.map_or("no data file".to_owned(), |it| format!("no file matching `{it}`"));
            io::Error::other(format!("the container has written {what}"))
        })
    }

    /// Returns true if a file comes from Squall, the manifests or a lower layer, and not from the guest.
    fn is_provided(&self, path: &Path, local: &Path) -> bool {
        let Config { files, mounts, trees, .. } = &self.config;
        let mut generated = GENERATED.into_iter().chain(EXECUTABLES.iter().map(|(path, _)| *path));
        if generated.any(|other| path.starts_with(other)) {
            return true;
        }
        let len =
            |path: &Path| fs::metadata(path).ok().filter(|it| it.is_file()).map(|it| it.len());
        let has_content = |content: &[u8]| {
            len(local) == Some(content.len() as u64)
                && fs::read(local).is_ok_and(|bytes| bytes == content)
        };
        if let Some((_, content)) = files.iter().find(|(other, _)| other == path) {
            return has_content(&content[..]);
        }
        let mut trees = trees.iter().rev();
        if let Some(content) =
            trees.find_map(|(to, tree)| tree.contents(path.strip_prefix(to).ok()?))
        {
            return has_content(content);
        }
        let mut directories = mounts.directories.iter().rev();
        let lower = mounts.files.get(path).cloned().or_else(|| {
            directories
                .find_map(|(target, source)| Some(source.join(path.strip_prefix(target).ok()?)))
        });
        let is_copy_of = |lower: &Path| sparse::is_equal(&File::open(lower)?, &File::open(local)?);
        lower.is_some_and(|lower| len(&lower) == len(local) && is_copy_of(&lower).unwrap_or(false))
    }
}

/// Appends the non-empty regular files below `local`, which the guest sees as `directory`. Symlinks
/// are not followed.
fn list_files(directory: &Path, local: &Path, files: &mut Vec<DataFile>) -> io::Result<()> {
    for entry in fs::read_dir(local)? {
        let entry = entry?;
        let path = directory.join(entry.file_name());
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            list_files(&path, &entry.path(), files)?;
        } else if metadata.is_file() && metadata.len() > 0 {
            files.push((path, entry.path()));
        }
    }
    Ok(())
}

/// Inverts `count` distinct bits, or all if there are fewer. Returns their positions as text.
fn flip_bits(file: &File, count: u32, random: &mut SeededRandom) -> io::Result<String> {
    let bits = used_len(file)?.saturating_mul(8);
    let mut positions = BTreeSet::new();
    while (positions.len() as u64) < bits.min(count.into()) {
        positions.insert(random.between(0, bits - 1));
    }
    for position in &positions {
        let mut byte = [0];
        file.read_exact_at(&mut byte, position / 8)?;
        file.write_all_at(&[byte[0] ^ (1 << (position % 8))], position / 8)?;
    }
    let shown = positions.iter().take(POSITIONS_SHOWN_MAX);
    let mut shown = Vec::from_iter(shown.map(|it| format!("byte {} bit {}", it / 8, it % 8)));
    if positions.len() > shown.len() {
        shown.push(format!("and {} more", positions.len() - shown.len()));
    }
    Ok(shown.join(", "))
}

/// Returns the length of a file without its trailing zeros, which are usually preallocated space.
/// For a file that has only zeros, returns its length.
fn used_len(file: &File) -> io::Result<u64> {
    let len = file.metadata()?.len();
    Ok(sparse::last_nonzero(file)?.map_or(len, |offset| offset + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bit_flip_in_a_sparse_terabyte_changes_its_data() {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(b"x", 0).unwrap();
        file.set_len(1 << 40).unwrap();
        let flipped = flip_bits(&file, 1, &mut SeededRandom::new(1, "offset")).unwrap();
        assert!(flipped.starts_with("byte 0 bit "), "{flipped}");
    }
}
