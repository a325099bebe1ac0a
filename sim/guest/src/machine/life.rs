//! How threads and processes begin, become other programs, and end.
//!
//! The kernel ends the threads of a process in any order. So all ends are collected first, and have their consequences
//! in an order of ours.

use super::timer::ITIMER;
use super::{
    CallOutcome, FutexKey, GuestMachine, GuestProcess, GuestThread, ProcessId, ThreadId,
    ThreadStatus,
};
use crate::clock;
use crate::proc;
use crate::settings::GuestUser;
use crate::tracee::{self, RunUntil, SystemCall, ThreadStop};

/// Signals whose default action does not end a process.
const HARMLESS: &[i32] = numbers!(SIGCHLD SIGURG SIGWINCH SIGCONT SIGSTOP SIGTSTP SIGTTIN SIGTTOU);
/// A machine's first process gets no signal that it does not handle, but for its own faults.
const FAULTS: &[i32] = numbers!(SIGSEGV SIGILL SIGFPE SIGBUS SIGTRAP SIGSYS);

/// The number that a process or a thread has in its machine.
fn inner_number(tid: i32) -> Option<i32> {
    let status = proc::read(format_args!("{tid}/status"))?;
    let numbers = proc::field(&status, "NSpid:")?;
    numbers.split_whitespace().last()?.parse().ok()
}

impl GuestMachine {
    pub(super) fn add_process(&mut self, pid: i32, parent: Option<ProcessId>) -> ProcessId {
        let own = rustix::process::Pid::from_raw(pid);
        let pidfd = own.and_then(|pid| {
            let flags = rustix::process::PidfdFlags::empty();
            rustix::process::pidfd_open(pid, flags).ok()
        });
        let like = parent.map(|parent| &self.processes[parent]);
        let process = GuestProcess {
            pid,
            inner_pid: inner_number(pid).unwrap_or(0),
            pidfd,
            parent,
            actions: like.map_or([(0, 0); 65], |like| like.actions),
            has_signalfd: like.is_some_and(|like| like.has_signalfd),
            program: like.map(|like| like.program.clone()).unwrap_or_default(),
            user: like.map_or(GuestUser::ROOT, |like| like.user),
            status: 0,
            memory: (0, 0),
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
            // SAFETY: plain integers.
            #[allow(unsafe_code)]
            registers: unsafe { std::mem::zeroed() },
            call: None,
            decided: None,
            after: None,
            wait: super::ThreadWait::default(),
            until_ns: None,
            is_woken: false,
            is_unheard: false,
            clear_tid: 0,
            idle_calls: 0,
            written: None,
            is_in_loop: false,
            loop_length: 0,
            next_search: super::NextSearch::default(),
        });
        self.living.push(thread);
        self.ready.push_back(thread);
        thread
    }

    /// A thread has made another one, or a process, which it is the first thread of.
    pub(super) fn born(&mut self, thread: ThreadId, child: i32) -> Option<ProcessId> {
        let registers = tracee::registers(self.threads[thread].tid).ok()?;
        // It stops before its first instruction.
        while tracee::wait(child, false).is_none() {}
        let is_clone = registers.orig_rax as i64 == libc::SYS_clone;
        let flags = if is_clone { registers.rdi as i32 } else { 0 };
        let parent = self.threads[thread].process;
        let process = if flags & libc::CLONE_THREAD != 0 {
            parent
        } else {
            self.add_process(child, Some(parent))
        };
        let child = self.add_thread(child, process);
        if process == parent {
            self.plan_searches(thread, child);
        }
        if flags & libc::CLONE_CHILD_CLEARTID != 0 {
            self.threads[child].clear_tid = registers.r10;
        }
        Some(process)
    }

    /// A process has become another program: no other thread is left, and signals are handled as by default.
    pub(super) fn become_program(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        for other in self.threads_of(process) {
            if other != thread {
                self.bury(other);
            }
        }
        let is_kept = |owner, number| owner != process || number == ITIMER;
        self.alarms.retain(|(owner, number), _| is_kept(*owner, *number));
        let tid = self.processes[process].pid;
        self.threads[thread].tid = tid;
        let own = &mut self.processes[process];
        let handled = own.actions.iter_mut().filter(|action| action.0 != libc::SIG_IGN as u64);
        handled.for_each(|action| *action = (0, 0));
        let program = proc::read(format_args!("{tid}/comm")).unwrap_or_default();
        own.program = program.trim().to_owned();
        self.threads[thread].next_search = super::NextSearch::None;
        self.switches.forget(process);
        self.set_up_program(tid);
        self.release_vfork(process);
    }

    /// Gives a program, which is at its very beginning, its randomness and its clocks.
    fn set_up_program(&mut self, tid: i32) {
        const IGNORE: u64 = 1; // AT_IGNORE
        let Ok(registers) = tracee::registers(tid) else {
            return;
        };
        // The auxiliary vector is behind the arguments and the environment, which end with a zero each.
        let mut at = registers.rsp + 8;
        for _ in 0..2 {
            while tracee::read_words::<1>(tid, at) != [0] {
                at += 8;
            }
            at += 8;
        }
        let mut vdso = None;
        loop {
            let [key, value] = tracee::read_words::<2>(tid, at);
            match key {
                libc::AT_NULL => break,
                libc::AT_SYSINFO_EHDR => vdso = Some((at, value)),
                libc::AT_RANDOM => {
                    let random = [self.random.next(), self.random.next()];
                    tracee::write_words(tid, value, &random);
                }
                _ => {}
            }
            at += 16;
        }
        let Some((at, base)) = vdso else { return };
        // The exec ends first.
        let is_ours = tracee::to_next_call(tid).and_then(|()| clock::install(tid, base));
        if is_ours.is_err() {
            tracee::write_words(tid, at, &[IGNORE]); // then each look at a clock is a system call
        }
    }

    /// Whether a signal ends the process of a thread.
    pub(super) fn ends_process(&self, thread: ThreadId, signal: i32) -> bool {
        let process = self.process(thread);
        let action = process.actions.get(signal as usize).map_or(0, |action| action.0);
        let reaches = process.inner_pid != 1 || FAULTS.contains(&signal);
        signal != 0 && !HARMLESS.contains(&signal) && action == libc::SIG_DFL as u64 && reaches
    }

    /// A thread ends itself. The first of a process stays until the others are gone.
    pub(crate) fn end_thread(&mut self, thread: ThreadId, _: &SystemCall) -> CallOutcome {
        let process = self.threads[thread].process;
        self.switches.thread_ends();
        let is_first = self.threads[thread].tid == self.processes[process].pid;
        if !is_first || self.threads_of(process).len() == 1 {
            return CallOutcome::Kernel;
        }
        // It stands where it is, since much that concerns a process asks for its first thread.
        self.threads[thread].status = ThreadStatus::Left;
        CallOutcome::Gone
    }

    /// A thread ends its whole process.
    pub(crate) fn end_all_threads(&mut self, thread: ThreadId, _: &SystemCall) -> CallOutcome {
        self.go_on(thread, RunUntil::PlayedCall, 0);
        self.reap(self.threads[thread].process);
        CallOutcome::Gone
    }

    pub(super) fn threads_of(&self, process: ProcessId) -> Vec<ThreadId> {
        let threads = self.living.iter().copied();
        threads.filter(|thread| self.threads[*thread].process == process).collect()
    }

    /// The number by which a thread knows itself.
    pub(crate) fn inner_tid(&self, thread: ThreadId) -> u32 {
        inner_number(self.threads[thread].tid).unwrap_or(0) as u32
    }

    /// The number here of the thread that a process knows by this one.
    pub(crate) fn outer_tid(&self, process: ProcessId, inner: i32) -> Option<i32> {
        let threads = self.threads_of(process).into_iter();
        let mut tids = threads.map(|thread| self.threads[thread].tid);
        tids.find(|tid| inner_number(*tid) == Some(inner))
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

    pub(super) fn bury(&mut self, thread: ThreadId) {
        if self.threads[thread].status == ThreadStatus::Dead {
            return;
        }
        self.stop_waiting(thread);
        self.threads[thread].status = ThreadStatus::Dead;
        self.living.retain(|other| *other != thread);
        self.ready.retain(|other| *other != thread);
        let process = self.threads[thread].process;
        let address = self.threads[thread].clear_tid;
        if address != 0 {
            // Who joins this thread waits for the kernel to clear its number.
            self.wake_futex(FutexKey::Private(process, address), usize::MAX);
        }
        self.wake_heirs();
        if self.processes[process].pidfd.is_none() {
            return;
        }
        match self.threads_of(process)[..] {
            [] => self.end_process(process),
            [last] if self.threads[last].status == ThreadStatus::Left => {
                self.go_on(last, RunUntil::PlayedCall, 0);
                self.reap(process);
            }
            _ => {}
        }
    }

    fn end_process(&mut self, process: ProcessId) {
        self.processes[process].pidfd = None;
        self.processes[process].status = self.last_status;
        self.alarms.retain(|(owner, _), _| *owner != process);
        self.release_vfork(process);
        if process == 0 {
            self.exit = Some(self.last_status);
            return;
        }
        self.tell_parent(process);
    }

    /// A process has ended, has been stopped or goes on.
    pub(super) fn tell_parent(&mut self, process: ProcessId) {
        for thread in self.living.clone() {
            if self.threads[thread].status == ThreadStatus::Waits
                && self.threads[thread].wait.for_child
                && let Some(result) = self.found_child(thread)
            {
                self.end_call(thread, result);
            }
        }
        // SIGCHLD interrupts those who wait for another one. Orphans are the first process's.
        let parent = self.processes[process].parent.unwrap_or(0);
        self.signalled(parent);
        if parent != 0 {
            self.signalled(0);
        }
    }

    /// Waits until every thread of a process that is ending has ended. The first process takes all others with it.
    pub(super) fn reap(&mut self, process: ProcessId) {
        if process == 0 {
            for other in 1..self.processes.len() {
                if self.processes[other].pidfd.is_some() {
                    self.reap(other);
                }
            }
        }
        let mut threads = self.threads_of(process);
        // The first thread stays until the others are gone.
        threads.sort_by_key(|thread| self.threads[*thread].tid == self.processes[process].pid);
        let mut left = threads.clone();
        // One may end only after another one has been waited for, so each wait is short.
        self.guard.watch();
        while !left.is_empty() {
            left.retain(|thread| {
                let tid = self.threads[*thread].tid;
                match tracee::wait(tid, false) {
                    None => true,
                    Some(ThreadStop::Vanished) => false,
                    Some(ThreadStop::Ended { status, .. }) => {
                        self.last_status = status;
                        false
                    }
                    Some(_) => {
                        tracee::go_on(tid, RunUntil::PlayedCall, 0);
                        true
                    }
                }
            });
        }
        for thread in threads {
            self.bury(thread);
        }
    }
}

impl GuestMachine {
    /// SIGKILL: the kernel ends everything that belongs to the first process. It does not end a traced one for a signal
    /// of its own.
    pub(super) fn kill_all(&mut self, status: i32) {
        if self.kill(0) {
            self.exit = Some(status);
        }
    }

    /// Ends a process, unless it has ended.
    pub(super) fn kill(&mut self, process: ProcessId) -> bool {
        let Some(pidfd) = &self.processes[process].pidfd else {
            return false;
        };
        let _ = rustix::process::pidfd_send_signal(pidfd, rustix::process::Signal::KILL);
        self.reap(process);
        true
    }
}

impl Drop for GuestMachine {
    fn drop(&mut self) {
        self.kill_all(128 + libc::SIGKILL);
    }
}
