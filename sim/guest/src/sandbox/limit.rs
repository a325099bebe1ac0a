//! Limits on a guest's memory, process count and disk space, which protect the local machine.

use squall_units::Bytes;

use super::{GuestProcess, ProcessId, Sandbox, ThreadId};
use crate::proc;

/// Returns the hint on how to raise a limit.
fn raise_limit_hint(setting: &str) -> String {
    format!("to raise the limit, set `{setting}` next to its `command` in the scenario file")
}

impl Sandbox {
    /// Checks the limits after a thread has run. If the sandbox exceeds its memory limit, kills the
    /// largest process, like the OOM killer.
    pub(super) fn check_limits(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        self.processes[process].memory = proc::memory(self.processes[process].pid);
        self.check_disk_space();
        // File-backed pages are reclaimable page cache, so they do not trigger an OOM kill.
        if self.memory_used(|own| own.memory) > self.memory_max
            && self.memory_used(|own| proc::memory_without_files(own.pid)) > self.memory_max
        {
            self.oom_kill();
        }
    }

    /// Returns the total memory of all processes, given the private and shared bytes of each.
    fn memory_used(&self, of: impl Fn(&GuestProcess) -> (u64, u64)) -> u64 {
        let living = self.processes.iter().filter(|own| own.pidfd.is_some());
        let (own, shared): (Vec<u64>, Vec<u64>) = living.map(of).unzip();
        // Count shared memory only once.
        own.iter().sum::<u64>() + shared.into_iter().max().unwrap_or(0)
    }

    fn oom_kill(&mut self) {
        let living =
            (0..self.processes.len()).filter(|process| self.processes[*process].pidfd.is_some());
        let size = |process: &ProcessId| self.processes[*process].memory;
        let Some(largest) = living.max_by_key(size) else {
            return;
        };
        let (program, most) = (&self.processes[largest].program, Bytes(self.memory_max));
        let raise = if self.memory_max < self.limits.memory_bytes {
            "to raise the limit, use `--memory-limit`".to_owned()
        } else {
            raise_limit_hint("memory")
        };
        self.output.warn_denied(format!(
            "`{program}` was killed, out of memory: the container's limit is {most}; {raise}"
        ));
        self.host.out.message(self.processes[largest].command_id, r#"{"squall_oom_kill":{}}"#);
        if largest == 0 {
            self.kill_all(128 + libc::SIGKILL);
        } else if let Some(pidfd) = &self.processes[largest].pidfd {
            let _ = rustix::process::pidfd_send_signal(pidfd, rustix::process::Signal::KILL);
            self.reap(largest);
        }
    }

    /// Logs a warning if the disk is full, since the guest may not report the error itself.
    pub(super) fn check_disk_space(&mut self) {
        if self.files.is_used_up() {
            let (most, raise) = (Bytes(self.limits.disk_bytes), raise_limit_hint("disk"));
            self.output.warn_denied(format!(
                "the disk of this container is full: its size is {most}; {raise}"
            ));
        }
    }

    /// Returns true if the sandbox has reached its limit of processes and threads.
    pub(super) fn is_at_process_limit(&self) -> bool {
        self.live_threads.len() >= self.limits.processes as usize
    }

    /// Logs a warning that the limit of processes and threads has been reached.
    pub(crate) fn warn_process_limit(&mut self) {
        let (most, raise) = (self.limits.processes, raise_limit_hint("processes"));
        self.output.warn_denied(format!(
            "this container has reached its limit of {most} processes and threads; {raise}"
        ));
    }
}
