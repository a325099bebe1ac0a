//! Kills the processes that exceed the limits on memory and kernel buffers.

use super::Sandbox;
use crate::limits::kernel_buffers::{BufferExcess, buffer_count_warning};
use crate::processes::{ProcessId, ThreadId};
use crate::tracee;

impl Sandbox {
    /// Kills the thread's process if the pipes and Unix sockets exceed a limit.
    pub(crate) fn check_kernel_buffers(&mut self, thread: ThreadId) {
        let Some(excess) =
            self.limits.check_kernel_buffers(&self.scheduler, &self.processes, &self.sockets)
        else {
            return;
        };
        let process = self.scheduler[thread].process;
        match excess {
            BufferExcess::Memory => self.oom_kill(process),
            BufferExcess::Count => {
                let warning = buffer_count_warning(&self.processes[process].program);
                self.host.out.report_unsupported(&warning);
                self.warn_denied_after_output(warning);
                self.kill_victim(process);
            }
        }
    }

    /// Checks the memory usage if that is due, and kills processes until it is within the limit.
    /// `running` is the thread that is running or has just stopped.
    pub(crate) fn sample_memory(&mut self, running: Option<ThreadId>) {
        let was_near_limit = self.limits.is_near_memory_limit();
        let is_due = if was_near_limit {
            running.is_some()
        } else {
            self.limits.is_sample_due(self.watchdog.armed_time())
        };
        if !is_due {
            return;
        }
        let running = running.map(|thread| self.scheduler[thread].process);
        while self.exit.is_none()
            && let Some(victim) = self.limits.check_memory(
                &self.scheduler,
                &self.processes,
                running,
                self.watchdog.armed_time(),
            )
        {
            if !was_near_limit {
                let what = "memory grew too fast to kill a process at a reproducible point";
                self.host.out.report_nondeterminism(what);
            }

            self.oom_kill(victim);
        }
    }

    /// Like [`Self::sample_memory`], for a thread that is not stopped.
    pub(crate) fn sample_running_thread(&mut self, thread: ThreadId) {
        let was_near_limit = self.limits.is_near_memory_limit();
        self.sample_memory(Some(thread));
        if self.limits.is_near_memory_limit() && !was_near_limit {
            tracee::request_interrupt(self.scheduler[thread].tid); // it must stop at its next syscall
        }
    }

    fn oom_kill(&mut self, victim: ProcessId) {
        let warning = self.limits.oom_warning(&self.processes[victim].program);
        self.warn_denied_after_output(warning);
        self.host.out.message(self.processes[victim].command_id, r#"{"squall_oom_kill":{}}"#);
        self.kill_victim(victim);
    }

    fn warn_denied_after_output(&mut self, warning: String) {
        self.output.log().forward();
        self.output.log().warn_denied(warning);
    }

    fn kill_victim(&mut self, victim: ProcessId) {
        if victim == 0 {
            self.kill_all(128 + libc::SIGKILL);
        } else {
            self.kill(victim);
        }
    }
}
