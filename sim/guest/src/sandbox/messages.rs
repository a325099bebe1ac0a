//! Forwards the Antithesis SDK messages of a guest to the runner.
//!
//! Files are read before a thread runs and after each batch. Syscalls that truncate a file are
//! intercepted, so that it is read immediately before and after.

use super::{Sandbox, SyscallResult};
use crate::syscalls::{self, Mode};
use crate::tracee::Syscall;

impl Sandbox {
    pub(super) fn forward_messages(&mut self) {
        self.read_messages();
        for (writer, message) in self.unsent_messages.drain(..) {
            self.host.out.set_writer(writer as u32);
            self.host.out.message(message.command_id, &message.json);
        }
    }

    /// Reads new messages, and attributes them to the process that ran last.
    pub(super) fn read_messages(&mut self) {
        let Some(watcher) = &mut self.messages else { return };
        let (was_full, messages) = (watcher.was_full(), watcher.read());
        if !was_full && watcher.was_full() {
            self.host.out.message(0, r#"{"squall_output_full":{}}"#);
        }
        let writer = self.writer;
        self.unsent_messages.extend(messages.into_iter().map(|message| (writer, message)));
    }

    /// Returns true for a syscall that is intercepted because it may truncate a message file.
    pub(crate) fn is_sdk_truncation(&self, call: &Syscall) -> bool {
        self.messages.is_some() && syscalls::row(call.number).has_rule(Mode::Sdk, call)
    }
}

/// Executes a truncation, then lets the reader observe the shorter file.
pub(crate) fn observe_truncation(call: Syscall) -> SyscallResult {
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        sandbox.forward_messages();
        let fd = match call.number {
            libc::SYS_truncate => return None,
            libc::SYS_ftruncate => call.int(0),
            _ => result as i32,
        };
        sandbox.messages.as_ref()?.force_append(sandbox.dup_guest_fd(thread, fd)?);
        None
    }))
}
