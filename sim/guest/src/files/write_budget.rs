//! The period in which a thread's writes to files are intercepted.
//!
//! A seccomp filter cannot distinguish a write to a file from one to a socket. After an open that
//! usually precedes such writes, a thread therefore stops at every syscall for a while.

use std::collections::BTreeSet;

/// The number of intercepted syscalls after an open for writing, or after a write to that file,
/// until the period ends. The number of other stops is not deterministic.
const SYSCALLS_MAX: u8 = 8;

#[derive(Default)]
pub(crate) struct WriteBudget {
    /// The fds that were opened for writing in this period, and are still open.
    fds: BTreeSet<i32>,
    syscalls_left: u8,
}

impl WriteBudget {
    pub(crate) fn is_active(&self) -> bool {
        !self.fds.is_empty()
    }

    pub(crate) fn on_open(&mut self, fd: i32) {
        self.fds.insert(fd);
        self.syscalls_left = SYSCALLS_MAX;
    }

    pub(crate) fn on_write(&mut self, fd: i32) {
        if self.fds.contains(&fd) {
            self.syscalls_left = SYSCALLS_MAX;
        }
    }

    /// Follows a `dup2`, as in a shell's redirection.
    pub(crate) fn on_duplicate(&mut self, old_fd: i32, new_fd: i32) {
        if self.fds.contains(&old_fd) {
            self.fds.insert(new_fd);
        } else {
            self.fds.remove(&new_fd);
        }
    }

    pub(crate) fn on_close(&mut self, fd: i32) {
        self.fds.remove(&fd);
    }

    pub(crate) fn on_intercepted_syscall(&mut self) {
        self.syscalls_left = self.syscalls_left.saturating_sub(1);
        if self.syscalls_left == 0 {
            self.end();
        }
    }

    pub(crate) fn end(&mut self) {
        self.fds.clear();
    }
}
