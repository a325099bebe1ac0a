//! Thread and process lifecycle: clone, exec and exit.
//!
//! The kernel terminates the threads of a process in arbitrary order. All exits are therefore
//! collected first and then processed in a deterministic order.

use squall_host::output::ProcessEvent;

use super::timer::ITIMER;
use super::{
    FutexKey, GuestProcess, GuestThread, ProcessId, Sandbox, SyscallResult, ThreadId, ThreadStatus,
};
use crate::settings::GuestUser;
use crate::tracee::{self, RunUntil, Syscall, ThreadStop};
use crate::{arch, clock, proc};

/// Signals whose default action does not terminate the process.
const NON_FATAL_SIGNALS: &[i32] =
    numbers!(SIGCHLD SIGURG SIGWINCH SIGCONT SIGSTOP SIGTSTP SIGTTIN SIGTTOU);
/// Synchronous fault signals: the only ones that kill a PID namespace's init process when it has no
/// handler.
const FAULT_SIGNALS: &[i32] = numbers!(SIGSEGV SIGILL SIGFPE SIGBUS SIGTRAP SIGSYS);

/// Returns the pid or tid of a task in the sandbox's PID namespace.
fn namespace_pid(tid: i32) -> Option<i32> {
    let status = proc::read(format_args!("{tid}/status"))?;
    let numbers = proc::field(&status, "NSpid:")?;
    numbers.split_whitespace().last()?.parse().ok()
}

impl Sandbox {
    pub(super) fn add_process(&mut self, pid: i32, parent: Option<ProcessId>) -> ProcessId {
        let own = rustix::process::Pid::from_raw(pid);
        let pidfd = own.and_then(|pid| {
            let flags = rustix::process::PidfdFlags::empty();
            rustix::process::pidfd_open(pid, flags).ok()
        });
        let like = parent.map(|parent| &self.processes[parent]);
        let process = GuestProcess {
            pid,
            inner_pid: namespace_pid(pid).unwrap_or(0),
            pidfd,
            parent,
            actions: like.map_or([(0, 0); 65], |like| like.actions),
            has_signalfd: like.is_some_and(|like| like.has_signalfd),
            program: like.map(|like| like.program.clone()).unwrap_or_default(),
            syscall_sites: like.map(|like| like.syscall_sites.clone()).unwrap_or_default(),
            last_thread: None,
            user: like.map_or(GuestUser::ROOT, |like| like.user),
            sync_fd_stops: like.map_or(0, |like| like.sync_fd_stops),
            command_id: like.map_or(0, |like| like.command_id),
            startup: like.map(|parent| parent.startup.fork()).unwrap_or_default(),
            status: 0,
            is_aborted_externally: false,
            unsupported_call: None,
            is_start_reported: false,
            memory: super::ProcessMemory::default(),
        };
        self.processes.push(process);
        self.processes.len() - 1
    }

    pub(super) fn add_thread(&mut self, tid: i32, process: ProcessId) -> ThreadId {
        let thread = self.threads.len();
        self.threads.push(GuestThread {
            tid,
            process,
            status: ThreadStatus::Ready,
            registers: tracee::Registers::default(),
            call: None,
            decided: None,
            exit_hook: None,
            exit_result: 0,
            is_in_read_write_open: false,
            wait: super::ThreadWait::default(),
            last_epoll: None,
            until_ns: None,
            is_woken: false,
            has_unchecked_signal: false,
            clear_tid: 0,
            idle_calls: 0,
            written: None,
            is_in_loop: false,
            loop_length: 0,
            counting_loop: None,
            startup_debt_ns: 0,
            next_search: super::NextSearch::default(),
        });
        self.live_threads.push(thread);
        self.run_queue.push(thread);
        thread
    }

    /// Registers a thread or process that `thread` has just cloned. Returns the child's process.
    pub(super) fn handle_clone(&mut self, thread: ThreadId, child: i32) -> Option<ProcessId> {
        let call = tracee::registers(self.threads[thread].tid).ok()?.syscall();
        // Wait for the child's initial stop.
        while tracee::wait(child, false).is_none() {}
        let flags = if call.number == libc::SYS_clone { call.int(0) } else { 0 };
        let parent = self.threads[thread].process;
        let process = if flags & libc::CLONE_THREAD != 0 {
            parent
        } else {
            self.add_process(child, Some(parent))
        };
        let child = self.add_thread(child, process);
        if process == parent {
            self.plan_searches(thread, child);
        } else {
            self.account_fork(parent);
        }
        self.forget_reaped_zombies();
        if flags & libc::CLONE_CHILD_CLEARTID != 0 {
            self.threads[child].clear_tid = call.args[arch::CLONE_CHILD_TID_ARG];
        }
        Some(process)
    }

    /// Handles a completed `execve`: removes the other threads and resets signal handlers.
    pub(super) fn handle_exec(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        for other in self.threads_of(process) {
            if other != thread {
                self.mark_dead(other);
            }
        }
        let is_kept = |owner, number| owner != process || number == ITIMER;
        self.timers.alarms.retain(|(owner, number), _| is_kept(*owner, *number));
        let tid = self.processes[process].pid;
        self.threads[thread].tid = tid;
        let own = &mut self.processes[process];
        let handled = own.actions.iter_mut().filter(|action| action.0 != libc::SIG_IGN as u64);
        handled.for_each(|action| *action = (0, 0));
        let program = proc::read(format_args!("{tid}/comm")).unwrap_or_default();
        own.program = program.trim().to_owned();
        own.syscall_sites.clear();
        own.unsupported_call = None;
        self.threads[thread].next_search = super::NextSearch::default();
        self.preemption.forget(process);
        self.set_up_program(tid);
        self.charge_exec(thread);
        self.release_vfork(process);
    }

    /// Sets up the auxiliary vector, the vDSO and the CPU of a program that has not yet run its first
    /// instruction.
    fn set_up_program(&mut self, tid: i32) {
        const IGNORE: u64 = 1; // AT_IGNORE
        let Ok(registers) = tracee::registers(tid) else {
            return;
        };
        // The auxiliary vector follows argv and envp, each of which is NULL-terminated.
        let mut at = registers.sp() + 8;
        for _ in 0..2 {
            while tracee::read_words::<1>(tid, at) != [0] {
                at += 8;
            }
            at += 8;
        }
        let (mut vdso, mut interpreter) = (None, 0);
        loop {
            let [key, value] = tracee::read_words::<2>(tid, at);
            match key {
                libc::AT_NULL => break,
                libc::AT_SYSINFO_EHDR => vdso = Some((at, value)),
                libc::AT_RANDOM => {
                    let random = [self.random.next(), self.random.next()];
                    tracee::write_words(tid, value, &random);
                }
                libc::AT_BASE => interpreter = value,
                _ => tracee::write_words(
                    tid,
                    at + 8,
                    crate::machine::arch::auxv_value(key).as_slice(),
                ),
            }
            at += 16;
        }
        if let Some((at, base)) = vdso {
            // Run to the syscall-exit stop of `execve` first.
            let is_ours = tracee::run_to_syscall_stop(tid).and_then(|()| clock::install(tid, base));
            if is_ours.is_err() {
                tracee::write_words(tid, at, &[IGNORE]); // hide the vDSO, so that every clock read is a syscall
            }
        }
        if !arch::set_up_cpu(tid, interpreter) {
            self.host.out.report_nondeterminism("a program can read the real CPU's counter");
        }
    }

    /// Returns true if this signal terminates the thread's process.
    pub(super) fn is_fatal_signal(&self, thread: ThreadId, signal: i32) -> bool {
        let process = self.process(thread);
        let action = process.actions.get(signal as usize).map_or(0, |action| action.0);
        let reaches = process.inner_pid != 1 || self.has_init || FAULT_SIGNALS.contains(&signal);
        signal != 0
            && !NON_FATAL_SIGNALS.contains(&signal)
            && action == libc::SIG_DFL as u64
            && reaches
    }

    /// Handles `exit`. A thread group leader is held as a zombie until the other threads have
    /// exited.
    pub(crate) fn exit_thread(&mut self, thread: ThreadId, call: &Syscall) -> SyscallResult {
        let process = self.threads[thread].process;
        if call.args[0] as u8 != 0 && self.threads_of(process).len() == 1 {
            self.report_failure_after_unsupported_call(thread);
        }
        self.preemption.record_thread_exit();
        let is_first = self.threads[thread].tid == self.processes[process].pid;
        if !is_first || self.threads_of(process).len() == 1 {
            return SyscallResult::PassThrough;
        }
        // Keep the leader stopped, because many per-process operations need it.
        self.threads[thread].status = ThreadStatus::Zombie;
        SyscallResult::Exited
    }

    /// Handles `exit_group`.
    pub(crate) fn exit_group(&mut self, thread: ThreadId, call: &Syscall) -> SyscallResult {
        if call.args[0] as u8 != 0 {
            self.report_failure_after_unsupported_call(thread);
        }
        self.resume(thread, RunUntil::SeccompStop, 0);
        self.reap(self.threads[thread].process);
        SyscallResult::Exited
    }

    pub(super) fn threads_of(&self, process: ProcessId) -> Vec<ThreadId> {
        let threads = self.live_threads.iter().copied();
        threads.filter(|thread| self.threads[*thread].process == process).collect()
    }

    /// Returns a thread's tid in the sandbox's PID namespace.
    pub(crate) fn inner_tid(&self, thread: ThreadId) -> u32 {
        namespace_pid(self.threads[thread].tid).unwrap_or(0) as u32
    }

    /// Translates a tid from the sandbox's PID namespace to the simulator's.
    pub(crate) fn outer_tid(&self, process: ProcessId, inner: i32) -> Option<i32> {
        let threads = self.threads_of(process).into_iter();
        let mut tids = threads.map(|thread| self.threads[thread].tid);
        tids.find(|tid| namespace_pid(*tid) == Some(inner))
    }

    fn release_vfork(&mut self, process: ProcessId) {
        let Some(parent) = self.processes[process].parent else {
            return;
        };
        for thread in self.threads_of(parent) {
            if self.threads[thread].status == ThreadStatus::Vfork(process) {
                self.enqueue(thread);
            }
        }
    }

    pub(super) fn mark_dead(&mut self, thread: ThreadId) {
        if self.threads[thread].status == ThreadStatus::Dead {
            return;
        }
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
        if self.processes[process].pidfd.is_none() {
            return;
        }
        match self.threads_of(process)[..] {
            [] => self.handle_process_exit(process),
            [last] if self.threads[last].status == ThreadStatus::Zombie => {
                self.resume(last, RunUntil::SeccompStop, 0);
                self.reap(process);
            }
            _ => {}
        }
    }

    pub(super) fn record_exit_status(&mut self, status: i32, by_signal: bool) {
        self.last_status = status;
        self.last_signal = by_signal.then_some(status - 128);
    }

    fn handle_process_exit(&mut self, process: ProcessId) {
        let signal = self.last_signal.take();
        self.processes[process].pidfd = None;
        self.zombies.push(self.processes[process].pid);
        self.processes[process].status = self.last_status;
        self.timers.alarms.retain(|(owner, _), _| *owner != process);
        self.release_vfork(process);
        if process == 0 {
            self.exit = Some(self.last_status);
            return;
        }
        if let Some(signal) = signal {
            self.report_crash(process, signal);
        }
        let is_success = self.last_status == 0;
        self.host.out.report_process(ProcessEvent::Exited { id: process as u32, is_success });
        self.notify_parent(process);
    }

    /// Notifies the parent that a process has exited, stopped or continued.
    pub(super) fn notify_parent(&mut self, process: ProcessId) {
        for thread in self.live_threads.clone() {
            if self.threads[thread].status == ThreadStatus::Blocked
                && self.threads[thread].wait.for_child
                && let Some(result) = self.poll_child(thread)
            {
                self.complete_syscall(thread, result);
            }
        }
        // SIGCHLD interrupts other blocked syscalls. Orphans are reparented to init.
        let parent = self.processes[process].parent.unwrap_or(0);
        self.check_pending_signals(parent);
        if parent != 0 {
            self.check_pending_signals(0);
        }
    }

    /// Waits until all threads of a dying process have exited. If it is init, reaps all other
    /// processes too.
    pub(super) fn reap(&mut self, process: ProcessId) {
        if process == 0 {
            for other in 1..self.processes.len() {
                if self.processes[other].pidfd.is_some() {
                    self.reap(other);
                }
            }
        }
        let mut threads = self.threads_of(process);
        // The thread group leader can be reaped only after the other threads.
        threads.sort_by_key(|thread| self.threads[*thread].tid == self.processes[process].pid);
        let mut left = threads.clone();
        // One thread's exit may depend on another being reaped, so the watchdog bounds each wait.
        self.watchdog.arm();
        while !left.is_empty() {
            left.retain(|thread| {
                let tid = self.threads[*thread].tid;
                match tracee::wait(tid, false) {
                    None => true,
                    Some(ThreadStop::Vanished) => false,
                    Some(ThreadStop::Exited { status, by_signal }) => {
                        self.record_exit_status(status, by_signal);
                        false
                    }
                    Some(_) => {
                        tracee::resume(tid, RunUntil::SeccompStop, 0);
                        true
                    }
                }
            });
        }
        for thread in threads {
            self.mark_dead(thread);
        }
    }
}

impl Sandbox {
    /// Kills the whole sandbox by sending SIGKILL to init, and records `status`. The kernel does
    /// not terminate a traced init for its own fatal signals.
    pub(super) fn kill_all(&mut self, status: i32) {
        if self.kill(0) {
            self.exit = Some(status);
        }
    }

    /// Kills and reaps a process. Returns false if it had already exited.
    pub(super) fn kill(&mut self, process: ProcessId) -> bool {
        let Some(pidfd) = &self.processes[process].pidfd else {
            return false;
        };
        let _ = rustix::process::pidfd_send_signal(pidfd, rustix::process::Signal::KILL);
        self.reap(process);
        true
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        self.kill_all(128 + libc::SIGKILL);
        self.files.volume_mounts.lock().iter().for_each(crate::volume::VolumeMount::release);
    }
}
