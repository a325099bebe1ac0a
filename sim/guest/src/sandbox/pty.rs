//! The state of a sandbox in which a guest has opened a pseudoterminal.

use std::collections::BTreeMap;

use rustix::fs::{FileType, major, minor};

use super::Sandbox;
use crate::proc;
use crate::processes::ThreadId;
use crate::tracee::Syscall;

#[derive(Default)]
pub(crate) struct PtyState {
    /// The syscalls on pseudoterminals that threads have entered.
    pub(crate) calls: BTreeMap<ThreadId, PtyCall>,
    /// Whether a guest has used `TIOCPKT`, with which each read returns a header.
    pub(crate) has_packet_mode: bool,
    /// For each index in /dev/pts, the bytes queued since neither end had unread input.
    pub(crate) pending_bytes: BTreeMap<u32, u64>,
    pub(crate) has_reported_nondeterminism: bool,
}

pub(crate) struct PtyCall {
    pub(crate) call: Syscall,
    /// For a write to a master whose slave has unread input, the size of that input.
    pub(crate) unread_bytes: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PtyEnd {
    Slave,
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

/// Classifies a file by its device number (Documentation/admin-guide/devices.txt in Linux).
pub(crate) fn end_of_fd(tid: i32, fd: i32) -> Option<PtyEnd> {
    match character_device(tid, fd)? {
        (5, 0) | (136, _) => Some(PtyEnd::Slave),
        (5, 2) => Some(PtyEnd::Master),
        _ => None,
    }
}

/// Returns the index in /dev/pts of the pseudoterminal to which an fd belongs.
pub(crate) fn index_of_fd(tid: i32, fd: i32) -> Option<u32> {
    match character_device(tid, fd)? {
        (136, index) => Some(index),
        (5, 2) => proc::field(&proc::fdinfo(tid, fd), "tty-index:")?.parse().ok(),
        // /dev/tty is the controlling terminal, `tty_nr` in proc_pid_stat(5).
        (5, 0) => {
            let stat = std::fs::read_to_string(format!("/proc/{tid}/stat")).ok()?;
            Some(minor(stat.rsplit_once(") ")?.1.split(' ').nth(4)?.parse().ok()?))
        }
        _ => None,
    }
}

fn character_device(tid: i32, fd: i32) -> Option<(u32, u32)> {
    let stat = rustix::fs::stat(format!("/proc/{tid}/fd/{fd}")).ok()?;
    let is_device = FileType::from_raw_mode(stat.st_mode) == FileType::CharacterDevice;
    is_device.then(|| (major(stat.st_rdev), minor(stat.st_rdev)))
}
