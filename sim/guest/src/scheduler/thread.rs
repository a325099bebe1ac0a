//! The state of a guest thread.

use std::collections::BTreeSet;
use std::os::fd::OwnedFd;

use super::Scheduler;
use super::fifo::FifoOpen;
use super::preempt::NextSearch;
use super::spin::counting::LoopTrace;
use super::syscall::{SyscallExitHook, SyscallResult};
use super::wait::{FutexKey, ThreadWait};
use crate::files::write_budget::WriteBudget;
use crate::machine::procfs::TaskState;
use crate::proc::namespace_pid;
use crate::processes::{ProcessId, Processes, ThreadId};
use crate::tracee::{self, Registers, Syscall};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadStatus {
    Ready,
    /// Blocked on the conditions in [`GuestThread::wait`].
    Blocked,
    /// Suspended in `vfork` until this child calls `execve` or exits.
    Vfork(ProcessId),
    /// In group-stop, after a signal such as SIGSTOP.
    Stopped,
    /// Parked in a spin loop. Holds the scheduler's run counter (`Scheduler::runs`) at the last check
    /// of the loop.
    Spinning(u64),
    /// Preempted between syscalls, until this monotonic time in nanoseconds.
    Preempted(u64),
    /// A thread group leader that has exited before the other threads.
    Zombie,
    Dead,
}

pub(crate) struct GuestThread<C> {
    pub(crate) tid: i32,
    /// The tid in the sandbox's PID namespace.
    pub(crate) inner_tid: i32,
    pub(crate) process: ProcessId,
    pub(super) status: ThreadStatus,
    /// The registers at the entry of the thread's last intercepted syscall.
    pub(crate) registers: Registers,
    /// Whether that syscall is restarted after a handler installed with `SA_RESTART`.
    pub(crate) is_restartable: bool,
    /// The intercepted syscall that is waiting for its handler's decision.
    pub(crate) call: Option<Syscall>,
    /// The result of the pending syscall, if it was determined while the thread was blocked.
    pub(crate) decided: Option<SyscallResult<C>>,
    pub(crate) exit_hook: Option<SyscallExitHook<C>>,
    /// The result of the syscall at whose exit the thread is stopped.
    pub(crate) exit_result: i64,
    pub(crate) write_budget: WriteBudget,
    /// Whether the thread is executing a write to the log, whose lines must be checked.
    pub(crate) is_in_log_write: bool,
    pub(super) wait: ThreadWait,
    /// The open that the thread is blocked in, if it waits for the other end of a FIFO.
    pub(crate) fifo_open: Option<FifoOpen>,
    /// The registers of any other syscall that slept in the kernel. It is retried until it returns.
    pub(crate) retried_syscall: Option<Registers>,
    /// Our duplicate of the epoll fd that the thread last blocked on. The poller keeps watching it.
    pub(super) last_epoll: Option<OwnedFd>,
    /// Deadline of the pending syscall, fixed the first time its handler runs.
    pub(super) until_ns: Option<u64>,
    /// Whether the thread was woken by its wait condition or by a signal.
    pub(crate) is_woken: bool,
    /// Whether the process was signalled while this thread was not blocked.
    pub(super) has_unchecked_signal: bool,
    /// Address at which the kernel clears the tid on exit (`CLONE_CHILD_CLEARTID`).
    pub(crate) clear_tid: u64,
    /// Bytes written so far by a write that is blocked on a full buffer.
    pub(crate) written: Option<u64>,
    /// Whether the thread is parked in a detected spin loop.
    pub(super) is_in_loop: bool,
    /// Length of the thread's last spin loop, in instructions. A new thread inherits it from another
    /// thread of its process, so that its first loop is detected sooner.
    pub(super) loop_length: usize,
    /// One iteration of that loop, if it counts its iterations.
    pub(super) counting_loop: Option<LoopTrace>,
    pub(super) next_search: NextSearch,
}

impl<C> GuestThread<C> {
    pub(crate) fn status(&self) -> ThreadStatus {
        self.status
    }

    pub(crate) fn wait(&self) -> &ThreadWait {
        &self.wait
    }

    pub(crate) fn has_spun(&self) -> bool {
        self.loop_length > 0
    }

    pub(crate) fn loop_length(&self) -> usize {
        self.loop_length
    }

    /// Returns true if the thread was parked in a spin loop, which must be checked before it runs.
    pub(crate) fn take_is_in_loop(&mut self) -> bool {
        std::mem::take(&mut self.is_in_loop)
    }

    /// Returns true if an earlier run of the pending syscall's handler set a deadline that has
    /// passed.
    pub(crate) fn has_timed_out(&self, now_ns: u64) -> bool {
        self.until_ns.is_some_and(|until_ns| until_ns <= now_ns)
    }

    /// Discards the deadline of a syscall that has completed.
    pub(crate) fn clear_deadline(&mut self) {
        self.until_ns = None;
    }
}

impl<C> Scheduler<C> {
    pub(crate) fn add_thread(&mut self, tid: i32, process: ProcessId) -> ThreadId {
        /// A check for a longer loop would slow down the threads that only compute.
        const INHERITED_LOOP_MAX: usize = 32;
        // InnoDB starts each of its threads with the same spin loop.
        let lengths = self.threads_of(process).into_iter().map(|it| self.threads[it].loop_length);
        let loop_length = lengths.filter(|it| *it <= INHERITED_LOOP_MAX).max().unwrap_or(0);
        let thread = self.threads.len();
        self.threads.push(GuestThread {
            tid,
            inner_tid: namespace_pid(tid).unwrap_or(0),
            process,
            status: ThreadStatus::Ready,
            registers: tracee::Registers::default(),
            is_restartable: false,
            call: None,
            decided: None,
            exit_hook: None,
            exit_result: 0,
            write_budget: WriteBudget::default(),
            is_in_log_write: false,
            wait: ThreadWait::default(),
            fifo_open: None,
            retried_syscall: None,
            last_epoll: None,
            until_ns: None,
            is_woken: false,
            has_unchecked_signal: false,
            clear_tid: 0,
            written: None,
            is_in_loop: false,
            loop_length,
            counting_loop: None,
            next_search: NextSearch::default(),
        });
        self.live_threads.push(thread);
        self.run_queue.push(thread);
        thread
    }

    pub(crate) fn threads_of(&self, process: ProcessId) -> Vec<ThreadId> {
        let threads = self.live_threads.iter().copied();
        threads.filter(|thread| self.threads[*thread].process == process).collect()
    }

    pub(crate) fn with_inner_tid(&self, process: ProcessId, inner_tid: i32) -> Option<ThreadId> {
        self.find_thread(inner_tid).filter(|thread| self.threads[*thread].process == process)
    }

    /// Returns the state that /proc reports for a tid in the sandbox's PID namespace.
    pub(crate) fn task_state(&self, inner_tid: i32) -> Option<TaskState> {
        let thread = self.find_thread(inner_tid)?;
        let GuestThread { status, wait, .. } = &self.threads[thread];
        Some(match status {
            ThreadStatus::Blocked if self.has_job(thread) => TaskState::DiskSleep,
            ThreadStatus::Blocked if wait.is_uninterruptible => TaskState::Running, // it computes
            ThreadStatus::Blocked => TaskState::Sleeping,
            ThreadStatus::Ready | ThreadStatus::Spinning(_) | ThreadStatus::Preempted(_) => {
                TaskState::Running
            }
            ThreadStatus::Vfork(_) => TaskState::DiskSleep,
            ThreadStatus::Stopped => TaskState::Stopped,
            ThreadStatus::Zombie | ThreadStatus::Dead => TaskState::Zombie,
        })
    }

    fn find_thread(&self, inner_tid: i32) -> Option<ThreadId> {
        let mut threads = self.live_threads.iter().copied();
        threads.find(|thread| self.threads[*thread].inner_tid == inner_tid)
    }

    pub(crate) fn release_vfork(&mut self, processes: &Processes, process: ProcessId) {
        let Some(parent) = processes[process].parent else {
            return;
        };
        for thread in self.threads_of(parent) {
            if self.threads[thread].status == ThreadStatus::Vfork(process) {
                self.enqueue(thread);
            }
        }
    }

    /// Removes a thread that has exited, and wakes the threads that wait for that.
    pub(crate) fn remove_thread(&mut self, thread: ThreadId) {
        self.stop_waiting(thread);
        self.set_last_epoll(thread, None);
        self.known_readiness.clear();
        self.threads[thread].status = ThreadStatus::Dead;
        self.live_threads.retain(|other| *other != thread);
        self.run_queue.remove(thread);
        let process = self.threads[thread].process;
        let address = self.threads[thread].clear_tid;
        if address != 0 {
            // The kernel has cleared the tid word, so wake the threads that are joining this one.
            self.wake_futex(FutexKey::Private(process, address), usize::MAX);
        }
        self.wake_robust_futex_waiters();
    }

    pub(crate) fn live_processes(&self) -> BTreeSet<ProcessId> {
        self.live_threads.iter().map(|thread| self.threads[*thread].process).collect()
    }
}
