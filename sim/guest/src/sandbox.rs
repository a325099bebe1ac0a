//! A running guest: its components, and the operations that involve several of them.
//!
//! | file | contents |
//! |---|---|
//! | here | blocking and resuming threads |
//! | `lifecycle` | clone, exec, exit and kill |
//! | `oom` | killing processes that exceed the memory limit |
//! | `startup` | the time that a program needs to load its code |
//! | `computation` | the declared time of long computations, and reports of undeclared ones |
//! | `failpoint`, `pty`, `urandom` | the state of failpoints, of pseudoterminals and of `/dev/urandom` |

pub(crate) mod computation;
pub(crate) mod failpoint;
mod lifecycle;
mod oom;
pub(crate) mod pty;
pub(crate) mod startup;
pub(crate) mod urandom;

use std::collections::BTreeSet;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::Duration;

use squall_fault::SeededRandom;
use squall_host::Host;

use crate::clock::{Clock, GuestClock};
use crate::config::Config;
use crate::console::ExecSession;
use crate::files::Files;
use crate::inspect::CrashCallback;
use crate::limits::Limits;
use crate::output::Outputs;
use crate::poller::Poller;
use crate::processes::{GuestProcess, ProcessId, Processes, ThreadId};
use crate::scheduler::Scheduler;
use crate::scheduler::wait::ThreadWait;
use crate::sockets::GuestSockets;
use crate::sys::subprocess::GuestCountGuard;
use crate::timestamps::Timestamp;
use crate::tracee::RunUntil;
use crate::watchdog::Watchdog;
use computation::SandboxComputation;
use failpoint::FailpointState;
use pty::PtyState;
use startup::SandboxStartup;
use urandom::Urandom;

/// Maximum number of reads, and of polls, between two ptrace stops. It lets other threads and the
/// network make progress.
const SYSCALLS_PER_STOP: u64 = 32;

pub(crate) struct Sandbox {
    pub(crate) config: Config,
    pub(crate) host: Host,
    pub(crate) files: Files,
    pub(crate) clock: GuestClock,
    pub(crate) random: SeededRandom,
    pub(crate) sockets: GuestSockets,
    pub(crate) scheduler: Scheduler<Self>,
    pub(crate) processes: Processes,
    pub(crate) on_crash: Option<CrashCallback>,
    pub(crate) limits: Limits,
    pub(crate) output: Outputs,
    pub(crate) startup: SandboxStartup,
    pub(crate) computation: SandboxComputation,
    pub(crate) poller: Arc<Poller>,
    pub(crate) watchdog: Watchdog,
    pub(crate) urandom: Urandom,
    /// Set once a guest has opened a pseudoterminal.
    pub(crate) ptys: Option<PtyState>,
    pub(crate) boot_id: String,
    /// Active exec sessions, each with its first process.
    pub(crate) exec_sessions: Vec<(ProcessId, ExecSession)>,
    pub(crate) failpoints: FailpointState,
    /// The command id and the number of each unsupported or denied syscall that has been reported.
    pub(crate) rejected_syscalls: BTreeSet<(u32, i64)>,
    /// The exit status of the container, once its main process has exited.
    pub(crate) exit: Option<i32>,
    pub(crate) _counted: GuestCountGuard,
}

pub(crate) type SyscallResult = crate::scheduler::syscall::SyscallResult<Sandbox>;
pub(crate) type SyscallExitHook = crate::scheduler::syscall::SyscallExitHook<Sandbox>;
pub(crate) type CompletionHook = crate::scheduler::syscall::CompletionHook<Sandbox>;

/// Virtual time charged per ptrace stop, including the computation before it.
pub(crate) const STOP_NS: u64 = 1_000;

/// Return type of syscall handlers. Both variants hold a [`SyscallResult`], so that `?` can return
/// early.
pub(crate) type HandlerResult = Result<SyscallResult, SyscallResult>;

impl From<HandlerResult> for SyscallResult {
    fn from(decided: HandlerResult) -> Self {
        decided.unwrap_or_else(|step| step)
    }
}

/// Fails the syscall with `errno`.
pub(crate) fn fail(errno: i32) -> SyscallResult {
    SyscallResult::Return(-i64::from(errno))
}

impl Sandbox {
    /// Returns how far the guest's clock is ahead of the host's.
    pub(crate) fn ahead(&self) -> Duration {
        Duration::from_nanos(self.clock.ahead_ns())
    }

    pub(crate) fn process(&self, thread: ThreadId) -> &GuestProcess {
        &self.processes[self.scheduler[thread].process]
    }

    /// Returns the wait of a thread that computes for `time_ns`. Other threads run meanwhile, as on
    /// a machine with enough cores. The caller blocks the thread on it.
    pub(crate) fn compute(&mut self, thread: ThreadId, time_ns: u64) -> ThreadWait {
        let until_ns = self.clock.now_ns.saturating_add(time_ns);
        self.clock.start_computing(thread, self.scheduler[thread].process, until_ns);
        ThreadWait { until_ns: Some(until_ns), is_uninterruptible: true, ..ThreadWait::default() }
    }

    pub(crate) fn block(&mut self, thread: ThreadId, wait: ThreadWait) {
        if wait.until_ns.is_some() && !wait.is_uninterruptible {
            self.record_sleep(thread);
        }
        self.scheduler.block_thread(&self.processes, &self.clock, thread, wait);
    }

    /// Sets the soft and the hard `RLIMIT_CPU` of a process.
    pub(crate) fn set_cpu_limits(&mut self, process: ProcessId, limits_s: [u64; 2]) {
        self.processes[process].cpu_limits_s = limits_s;
        self.scheduler.timers().set_cpu_limits(process, limits_s);
    }

    fn stops_at_every_syscall(&self, thread: ThreadId) -> bool {
        self.files.has_disk_fault()
            || self.limits.is_at_process_limit(&self.scheduler, &self.processes)
            || self.scheduler.is_searching(thread)
    }

    /// Resumes a thread until its next ptrace stop.
    pub(crate) fn resume(&mut self, thread: ThreadId, until: RunUntil, signal: i32) {
        self.clock.publish();
        self.publish_fast_path(thread);
        self.scheduler.on_resume(thread);
        self.limits.on_resume(self.scheduler[thread].process);
        let needs_stop = self.stops_at_every_syscall(thread) || self.has_transparent_stops(thread);
        let until = if needs_stop { RunUntil::SyscallStop } else { until };
        crate::tracee::resume(self.scheduler[thread].tid, until, signal);
    }

    /// Returns true if the thread's syscall-entry and syscall-exit stops are part of the simulation.
    pub(crate) fn needs_syscall_stops(&self, thread: ThreadId) -> bool {
        self.stops_at_every_syscall(thread) || self.scheduler[thread].exit_hook.is_some()
    }

    /// Returns true if the thread stops at every syscall only so that it can be observed.
    fn has_transparent_stops(&self, thread: ThreadId) -> bool {
        self.limits.is_near_memory_limit()
            || self.failpoints.is_observing
            || self.limits.counts_writes()
            || self.ptys.is_some()
            || self.files.may_have_sync_fd(self.scheduler[thread].process)
            || self.sockets.has_udp_error()
            || self.scheduler[thread].write_budget.is_active()
            || self.scheduler[thread].is_in_log_write
    }

    /// Resumes a thread after a ptrace stop that must have no effect on the simulation.
    pub(crate) fn resume_transparently(&self, thread: ThreadId) {
        let needs_stop = self.needs_syscall_stops(thread) || self.has_transparent_stops(thread);
        let until = if needs_stop { RunUntil::SyscallStop } else { RunUntil::SeccompStop };
        crate::tracee::resume(self.scheduler[thread].tid, until, 0);
    }

    /// Returns the timestamp of a file that is changed now.
    pub(crate) fn file_time(&self) -> Timestamp {
        self.clock.time_ns(Clock::Realtime).into()
    }

    /// Updates the timestamps of the files that have been written.
    pub(crate) fn stamp_writes(&mut self) {
        let now = self.file_time();
        self.files.times().stamp_writes(now);
    }

    /// Duplicates a guest's fd into this process.
    pub(crate) fn dup_guest_fd(&self, thread: ThreadId, fd: i32) -> Option<OwnedFd> {
        self.process(thread).dup_fd(fd)
    }

    /// Enables the fast path for a thread that is about to be resumed, as far as the handlers
    /// would pass its syscalls through.
    fn publish_fast_path(&mut self, thread: ThreadId) {
        let is_enabled = !self.stops_at_every_syscall(thread);
        let allowed = [self.reads_pass_through(), !self.process(thread).has_signalfd];
        let [reads, polls] = allowed.map(|it| if it && is_enabled { SYSCALLS_PER_STOP } else { 0 });
        self.clock.allow_fast_syscalls(reads, polls);
    }

    /// Returns true if no socket needs emulation for a read without a source address.
    pub(crate) fn reads_pass_through(&mut self) -> bool {
        self.config.cpu_per_request.is_zero() && !self.sockets.any_needs_read_emulation()
    }
}
