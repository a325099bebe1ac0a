//! Opens paths inside a directory with openat2(2), so that the kernel prevents symlinks from
//! escaping it.

use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;

/// Retry limit. `openat2` fails with EAGAIN if any directory is renamed while it resolves `..`.
const TRIES_MAX: u32 = 1000;

/// How symlinks are resolved: as if the directory were `/`, or by rejecting those that leave it.
#[derive(Clone, Copy)]
pub(crate) enum Links {
    AsInContainer,
    Beneath,
}

pub(crate) fn open(
    directory: impl AsFd,
    path: &Path,
    flags: OFlags,
    links: Links,
) -> rustix::io::Result<OwnedFd> {
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    let links = match links {
        Links::AsInContainer => ResolveFlags::IN_ROOT,
        Links::Beneath => ResolveFlags::BENEATH,
    };
    let inside = links | ResolveFlags::NO_MAGICLINKS;
    let flags = flags | OFlags::CLOEXEC;
    let mut opened = Err(Errno::AGAIN);
    for _ in 0..TRIES_MAX {
        opened = openat2(&directory, path, flags, Mode::empty(), inside);
        if !matches!(opened, Err(Errno::AGAIN)) {
            break;
        }
    }
    opened
}
