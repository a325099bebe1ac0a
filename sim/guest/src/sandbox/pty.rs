//! The state of a sandbox in which a guest has opened a pseudoterminal.

use std::collections::BTreeMap;
use std::path::Path;

use rustix::fs::{FileType, major, minor};

use super::Sandbox;
use crate::processes::ThreadId;
use crate::tracee::Syscall;

#[derive(Default)]
pub(crate) struct PtyState {
    /// The syscalls on pseudoterminals that threads have entered.
    pub(crate) calls: BTreeMap<ThreadId, PtyCall>,
    /// Whether a guest has used `TIOCPKT`, with which each read returns a header.
    pub(crate) has_packet_mode: bool,
    /// The bytes written since no end had unread input.
    pub(crate) pending_bytes: u64,
    pub(crate) has_reported_nondeterminism: bool,
}

pub(crate) struct PtyCall {
    pub(crate) call: Syscall,
    /// For a write to a master whose slave has unread input, the size of that input.
    pub(crate) unread_bytes: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PtyEnd {
    /// Holds the index in /dev/pts, which is unknown for /dev/tty.
    Slave(Option<u32>),
    Master,
}

impl Sandbox {
    /// Starts observing pseudoterminals if a new `O_RDWR` fd is a master.
    pub(crate) fn detect_pty(&mut self, thread: ThreadId, fd: i32) {
        if self.ptys.is_none() && end_of_fd(self.scheduler[thread].tid, fd) == Some(PtyEnd::Master)
        {
            self.ptys = Some(PtyState::default());
        }
    }
}

pub(crate) fn end_of_fd(tid: i32, fd: i32) -> Option<PtyEnd> {
    end_of_path(Path::new(&format!("/proc/{tid}/fd/{fd}")))
}

/// Classifies a file by its device number (Documentation/admin-guide/devices.txt in Linux).
pub(crate) fn end_of_path(path: &Path) -> Option<PtyEnd> {
    let stat = rustix::fs::stat(path).ok()?;
    match (FileType::from_raw_mode(stat.st_mode), major(stat.st_rdev), minor(stat.st_rdev)) {
        (FileType::CharacterDevice, 5, 0) => Some(PtyEnd::Slave(None)),
        (FileType::CharacterDevice, 5, 2) => Some(PtyEnd::Master),
        (FileType::CharacterDevice, 136, index) => Some(PtyEnd::Slave(Some(index))),
        _ => None,
    }
}
