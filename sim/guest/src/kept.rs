//! What a guest has written, kept for a later run, and brought back there before it starts.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{
    FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown, symlink,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{CWD, FileType, Mode, sendfile};
use rustix::io::retry_on_intr;
use rustix::process::geteuid;
use squall_host::Host;

use crate::inside::{is_opaque, show_nothing_below};
use crate::store::{GuestFiles, volumes};

/// Copies the files of a guest that does not run into a new folder, with the volumes that it has. How many bytes they have.
///
/// # Errors
/// They cannot be read, or the folder not written.
pub fn keep(host: &Host, into: &Path) -> io::Result<u64> {
    let own = GuestFiles::of(host.disk.annex(&|| Arc::new(GuestFiles::new())));
    let mut size_bytes = 0;
    for (name, place) in places(host, &own)? {
        fs::create_dir_all(into.join(&name))?;
        size_bytes += copy_folder(&place, &into.join(name))?;
    }
    Ok(size_bytes)
}

/// Brings back what was kept. All of it is safe when the power goes. A volume that has files already stays as it is, since
/// another guest has brought them.
///
/// # Errors
/// The files cannot be read, or there is no room for them.
pub fn bring(host: &Host, from: &Path) -> io::Result<()> {
    let own = GuestFiles::of(host.disk.annex(&|| Arc::new(GuestFiles::new())));
    for (name, place) in places(host, &own)? {
        if fs::read_dir(&place)?.next().is_none() {
            copy_folder(&from.join(name), &place)?;
        }
    }
    if host.disk.may_lose_power() {
        own.sync_all(); // what volumes have is always safe
    }
    Ok(())
}

/// Where the files of a guest are, each with its name among those that are kept.
fn places(host: &Host, own: &GuestFiles) -> io::Result<Vec<(String, PathBuf)>> {
    let volumes = volumes(host)?.into_iter().enumerate();
    let volumes = volumes.map(|(index, (_, place))| (format!("volume{index}"), place));
    Ok([("files".to_owned(), own.folder("/")?)].into_iter().chain(volumes).collect())
}

/// Copies what is in a folder, with owners and rights, and what a layer hides. Sockets and pipes stay behind. How many bytes
/// the files have.
pub(crate) fn copy_folder(from: &Path, to: &Path) -> io::Result<u64> {
    let mut entries: Vec<fs::DirEntry> = fs::read_dir(from)?.collect::<io::Result<_>>()?;
    entries.sort_by_cached_key(fs::DirEntry::file_name); // a folder in memory lists files in the order in which they were made
    let mut size_bytes = 0;
    for entry in entries {
        let (own, copy) = (entry.path(), to.join(entry.file_name()));
        let kind = entry.file_type()?;
        if kind.is_symlink() {
            symlink(fs::read_link(&own)?, &copy)?;
        } else if kind.is_dir() {
            fs::create_dir(&copy)?;
            size_bytes += copy_folder(&own, &copy)?;
        } else if kind.is_file() {
            size_bytes += copy_file(&own, &copy)?;
        } else if kind.is_char_device() && entry.metadata()?.rdev() == 0 {
            rustix::fs::mknodat(CWD, &copy, FileType::CharacterDevice, Mode::empty(), 0)?;
        }
    }
    if is_opaque(from) {
        show_nothing_below(to)?;
    }
    be_like(&File::open(to)?, &fs::metadata(from)?)?;
    Ok(size_bytes)
}

/// A database has a thousand small files, which each run of a sweep copies. `fs::copy` would make twice as many calls.
fn copy_file(from: &Path, to: &Path) -> io::Result<u64> {
    let own = File::open(from)?;
    let copy = File::options().write(true).create(true).truncate(true).mode(0o600).open(to)?; // it may be a secret
    let about = own.metadata()?;
    let mut size_bytes = 0;
    while size_bytes < about.len() {
        match retry_on_intr(|| sendfile(&copy, &own, None, about.len() as usize))? {
            0 => break, // it has become shorter
            sent => size_bytes += sent as u64,
        }
    }
    be_like(&copy, &about)?;
    Ok(size_bytes)
}

/// Gives a file or a folder the owner and the rights of another one.
pub(crate) fn be_like(file: &File, other: &fs::Metadata) -> io::Result<()> {
    if geteuid().is_root() {
        fchown(file, Some(other.uid()), Some(other.gid()))?;
    }
    file.set_permissions(fs::Permissions::from_mode(other.mode() & 0o7777))
}
