//! Separates the ptrace stops that are part of the simulation from those that only observe a guest.
//!
//! Which stops of the second kind occur depends on the local machine, on wall-clock time and on the
//! scenario's faults. They therefore take no virtual time, are not traced and do not switch threads.

use super::{Sandbox, ThreadId, ThreadStatus};
use crate::syscalls::changes::open_flags;
use crate::syscalls::{self, Action, Mode, Operation, Support};
use crate::tracee::{self, Registers, Syscall, ThreadStop};

pub(super) enum StopClass {
    /// The stop needs no further handling.
    Ignored,
    /// The seccomp stop of a syscall that is only observed.
    Observed(Registers),
    /// The stop takes virtual time. A seccomp stop has registers, and is a scheduling point.
    Simulated(Option<Registers>),
}

impl Sandbox {
    /// Runs the checks that apply to stops of every class. Returns true if one has killed or blocked
    /// the thread. Failpoints come last, because they need the final result of a live thread.
    pub(super) fn check_stop(&mut self, thread: ThreadId, stop: ThreadStop) -> bool {
        if stop == ThreadStop::Syscall
            && std::mem::take(&mut self.threads[thread].is_in_read_write_open)
        {
            self.check_read_write_open(thread);
        }
        if matches!(stop, ThreadStop::Syscall | ThreadStop::Signal(_)) && self.memory.is_near_limit
        {
            self.sample_memory(Some(thread));
            if self.threads[thread].status == ThreadStatus::Dead {
                return true;
            }
        }
        self.observe_stop(thread, stop)
    }

    pub(super) fn classify_stop(&mut self, thread: ThreadId, stop: ThreadStop) -> StopClass {
        match stop {
            ThreadStop::Other => StopClass::Ignored,
            ThreadStop::Seccomp => match tracee::registers(self.threads[thread].tid) {
                Ok(at) if self.filter_action(&at.syscall()) != Action::Intercept => {
                    StopClass::Observed(at)
                }
                entry => StopClass::Simulated(entry.ok()),
            },
            ThreadStop::Syscall if self.needs_syscall_stops(thread) => StopClass::Simulated(None),
            ThreadStop::Syscall if self.may_have_sync_fd(thread) => {
                self.count_sync_fd_stop(thread);
                let entry = self.intercepted_entry(thread, stop);
                entry.map_or(StopClass::Ignored, |_| StopClass::Simulated(None))
            }
            ThreadStop::Syscall => StopClass::Ignored,
            _ => StopClass::Simulated(None),
        }
    }

    /// Handles a [`StopClass::Observed`], and returns the result of [`Self::handle_stop`].
    pub(super) fn observe_syscall(&mut self, thread: ThreadId, entry: &Registers) -> bool {
        let call = entry.syscall();
        let row = syscalls::row(call.number);
        if self.account_syscall(thread, &call) {
            return true;
        }
        if row.operation == Operation::Map {
            return self.handle_memory_syscall(thread, entry);
        }
        if let Support::Unsupported(limitation) = row.support {
            self.reject_syscall(thread, entry, limitation);
        }
        if self.tracks_changes && row.change_condition().is_some_and(|it| it.holds(&call)) {
            self.clock.read_back();
            self.track_change(thread, &call);
        }
        if let Some(flags) = open_flags(self.threads[thread].tid, &call) {
            self.observe_open(thread, flags);
        }
        self.resume_transparently(thread);
        false
    }

    /// Records the kernel buffer or symlink that a syscall creates, whether it is observed or
    /// intercepted. Returns true if the thread was killed for exceeding a limit.
    pub(super) fn account_syscall(&mut self, thread: ThreadId, call: &Syscall) -> bool {
        match syscalls::row(call.number).operation {
            Operation::CreateBuffer(condition) if condition.holds(call) => {
                self.count_kernel_buffer(thread);
            }
            Operation::Symlink => {
                self.observe_symlink(&tracee::read_c_string(
                    self.threads[thread].tid,
                    call.args[0],
                ));
            }
            _ => {}
        }
        self.threads[thread].status == ThreadStatus::Dead
    }

    /// Returns the registers at a syscall-entry stop for which [`Self::is_intercepted_now`] holds.
    pub(super) fn intercepted_entry(
        &self,
        thread: ThreadId,
        stop: ThreadStop,
    ) -> Option<Registers> {
        if stop != ThreadStop::Syscall || self.threads[thread].exit_hook.is_some() {
            return None;
        }
        let registers = tracee::registers(self.threads[thread].tid).ok()?;
        self.is_intercepted_now(thread, &registers).then_some(registers)
    }

    /// Returns true at the entry of a syscall that is intercepted only because of a mode that the
    /// seccomp filter does not include.
    pub(super) fn is_intercepted_now(&self, thread: ThreadId, registers: &Registers) -> bool {
        let call = registers.syscall();
        let is_active = |mode| match mode {
            Mode::DiskFault => self.has_disk_fault,
            Mode::ProcessLimit => self.is_at_process_limit(),
            Mode::SyncFd => self.sync_write_target(thread, &call).is_some(),
            Mode::Sdk | Mode::CodePatching => mode.is_in_filter(self.messages.is_some()),
        };
        registers.is_at_entry()
            && self.filter_action(&call) != Action::Intercept
            && syscalls::row(call.number).action(&call, is_active) == Action::Intercept
    }

    fn filter_action(&self, call: &Syscall) -> Action {
        syscalls::row(call.number).action(call, |mode| mode.is_in_filter(self.messages.is_some()))
    }
}
