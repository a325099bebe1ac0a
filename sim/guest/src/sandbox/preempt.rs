//! Deterministic preemption of guest threads between syscalls.
//!
//! Without it, threads would switch only at intercepted syscalls, and a race such as an
//! unsynchronized read-modify-write would never appear. The seed selects preemption points in units
//! that do not depend on CPU speed:
//!
//! - Just before the thread's Nth **memory write**. We write-protect its process's memory with
//!   `mprotect`, so that each write faults. A syscall would fail with EFAULT, so we restore access
//!   before each syscall and signal delivery.
//! - At its Nth **poll of a yield flag**. In runtimes with a global lock, such as Python's GIL, a
//!   waiting thread sets a flag when its wait times out. We identify that flag and set a hardware
//!   watchpoint on it (ptrace(2), `u_debugreg`). This reaches deep into loops that make no
//!   syscalls.
//!
//! The preempted thread then stays descheduled for a fixed time while the others run.
//!
//! | file | contents |
//! |---|---|
//! | here | running a thread to its preemption point, called a *search* |
//! | `schedule` | which threads are preempted, and after how many steps |
//! | `mprotect` | write-protecting and restoring memory |
//! | `instruction` | emulation of simple store instructions |
//! | `fast_path` | pages whose writes need not be counted individually |

mod fast_path;
mod instruction;
mod mprotect;
mod schedule;

use std::collections::BTreeMap;

use squall_fault::SeededRandom;

use super::step::is_at_entry;
use super::{GuestProcess, GuestThread, ProcessId, Sandbox, ThreadId, ThreadStatus};
use crate::clock::S;
use crate::symbols;
use crate::tracee::{self, Registers, RunUntil, ThreadStop, WATCHPOINTS_MAX};
use fast_path::WritePredictor;
use mprotect::ProtectedMemory;
use schedule::PreemptionSchedule;

const MS: u64 = S / 1_000;
/// How long a preempted thread stays descheduled. This exceeds the thread switch interval of
/// language runtimes: 5 ms for Python, up to 20 ms for Go.
const PREEMPTED_NS: u64 = 25 * MS;
/// Minimum interval between preemptions caused by CPU contention. More frequent preemptions would
/// unrealistically overload a lightly loaded server.
const CONTENDED_EVERY_NS: u64 = 3 * PREEMPTED_NS;
/// Number of syscalls after which a preemption attempt is abandoned. Each syscall requires
/// unprotecting and reprotecting all memory.
const SYSCALLS_MAX: u32 = 32;
/// The last N writes before a preemption point are counted individually, so that the thread can be
/// preempted before any of them.
const EXACT_WRITES: u64 = 16;
/// Maximum number of memory writes that a thread makes to request a global lock such as Python's
/// GIL, including writes to the mutex around the request.
const YIELD_REQUEST_WRITES_MAX: u64 = 64;

/// A sandbox's preemption state.
pub(super) struct PreemptionState {
    schedule: PreemptionSchedule,
    /// Addresses of the yield flags of each process, such as Python's GIL drop request.
    yield_flags: BTreeMap<ProcessId, Vec<u64>>,
    fast_path: WritePredictor,
    active: Option<ActiveSearch>,
    /// Time of the last preemption.
    last_ns: u64,
}

/// The preemption search (running a thread to its preemption point) that starts when the thread is
/// next resumed.
#[derive(Default)]
pub(super) enum NextSearch {
    #[default]
    None,
    /// A preemption chosen at thread creation, for the new thread or its creator.
    AtThreadStart,
    /// Continues toward the preemption point after an intercepted syscall.
    Resume(SearchGoal),
}

/// The search in progress: one thread running to its preemption point.
struct ActiveSearch {
    thread: ThreadId,
    goal: SearchGoal,
    /// The memory that is currently write-protected.
    protected: Option<ProtectedMemory>,
}

pub(super) struct SearchGoal {
    end: SearchEnd,
    calls_left: u32,
}

enum SearchEnd {
    /// Preempt after this many more writes.
    Write(u64),
    FlagPoll(u64),
    /// Collects candidate yield flags (such as Python's GIL drop request): the addresses that a
    /// thread writes between a timed-out wait and its next syscall. The count is the number of
    /// writes left before giving up.
    FindFlags(Vec<u64>, u64),
    /// Confirms candidate yield flags (such as Python's GIL drop request): the preempted thread
    /// must access one before its next syscall. Otherwise the addresses are not yield flags, as
    /// with timed waits in the JVM.
    ConfirmFlags(Vec<u64>),
}

impl SearchEnd {
    /// Returns true if the preemption point is detected with hardware watchpoints rather than write
    /// protection.
    fn uses_watchpoints(&self) -> bool {
        matches!(self, Self::FlagPoll(_) | Self::ConfirmFlags(_))
    }
}

impl From<SearchEnd> for SearchGoal {
    fn from(end: SearchEnd) -> Self {
        Self { end, calls_left: SYSCALLS_MAX }
    }
}

impl PreemptionState {
    pub(super) fn new(random: SeededRandom) -> Self {
        Self {
            schedule: PreemptionSchedule::new(random),
            yield_flags: BTreeMap::new(),
            fast_path: WritePredictor::default(),
            active: None,
            last_ns: 0,
        }
    }

    /// Records that a thread has exited.
    pub(super) fn record_thread_exit(&mut self) {
        self.schedule.on_thread_exited();
    }

    /// Discards a process's preemption state after it calls `execve`.
    pub(super) fn forget(&mut self, process: ProcessId) {
        self.yield_flags.remove(&process);
        self.fast_path.forget(process);
    }

    /// Returns true if the thread is being run to a preemption point, and so must stop at every
    /// syscall.
    pub(super) fn is_searching(&self, thread: ThreadId) -> bool {
        self.active.as_ref().is_some_and(|search| search.thread == thread)
    }
}

impl Sandbox {
    /// Decides whether to attempt a preemption of a new thread, and of its creator.
    pub(super) fn plan_searches(&mut self, maker: ThreadId, child: ThreadId) {
        self.host.preemptions.register_multithreaded_host(self.host.name());
        for (thread, is_chosen) in
            [maker, child].into_iter().zip(self.preemption.schedule.on_thread_created())
        {
            if is_chosen {
                self.threads[thread].next_search = NextSearch::AtThreadStart;
            }
        }
    }

    /// Starts running a thread to a preemption point, if a preemption is due. Call this before
    /// resuming the thread. Unless `is_between_calls`, the kernel first executes the thread's
    /// pending syscall.
    pub(super) fn maybe_start_search(&mut self, thread: ThreadId, is_between_calls: bool) {
        let is_busy = self
            .preemption
            .active
            .as_ref()
            .is_some_and(|other| self.live_threads.contains(&other.thread));
        let is_alone = self.live_threads.len() < 2; // the common case
        let is_complete = || self.host.preemptions.is_complete();
        if is_alone || is_busy || is_complete() || !self.has_runnable_siblings(thread) {
            return;
        }
        let Some(goal) = self.next_goal(thread) else { return };
        let GuestThread { tid, process, .. } = self.threads[thread];
        match &goal.end {
            SearchEnd::FlagPoll(_) => {
                tracee::set_watchpoints(tid, &self.preemption.yield_flags[&process])
            }
            SearchEnd::ConfirmFlags(words) => tracee::set_watchpoints(tid, words),
            SearchEnd::Write(_) | SearchEnd::FindFlags(..) => {}
        }
        self.preemption.active = Some(ActiveSearch { thread, goal, protected: None });
        if is_between_calls {
            self.protect_memory(thread);
        }
    }

    /// Returns true if another thread of the process could run during a preemption.
    fn has_runnable_siblings(&self, thread: ThreadId) -> bool {
        let others = self.threads_of(self.threads[thread].process).into_iter();
        let mut others = others.filter(|other| *other != thread).map(|it| &self.threads[it]);
        let back_ns = self.clock.now_ns + PREEMPTED_NS;
        let is_rival = |other: &GuestThread| match other.status {
            ThreadStatus::Ready | ThreadStatus::Preempted(_) => true,
            // Under CPU contention a thread is preempted regardless, and a request may arrive
            // meanwhile.
            ThreadStatus::Blocked if self.is_contended() => true,
            ThreadStatus::Blocked => {
                other.wait.until_ns.is_some_and(|until_ns| until_ns <= back_ns)
            }
            _ => false,
        };
        others.any(is_rival)
    }

    fn next_goal(&mut self, thread: ThreadId) -> Option<SearchGoal> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let can_look = self.preemption.yield_flags.contains_key(&process);
        let is_one_aside = !self.preempted_threads(process).is_empty();
        let is_late = |at: Registers| at.rax as i64 == -i64::from(libc::ETIMEDOUT);
        if is_one_aside && !can_look && tracee::registers(tid).is_ok_and(is_late) {
            return Some(SearchEnd::FindFlags(Vec::new(), YIELD_REQUEST_WRITES_MAX).into());
        }
        let is_contended = self.is_contended();
        let schedule = &mut self.preemption.schedule;
        match std::mem::take(&mut self.threads[thread].next_search) {
            NextSearch::Resume(goal) => Some(goal),
            NextSearch::AtThreadStart => Some(schedule.at_thread_start(can_look).into()),
            NextSearch::None if is_one_aside => None, // let the other threads run undisturbed
            NextSearch::None => schedule.at_syscall(can_look, is_contended).map(Into::into),
        }
    }

    /// Returns true if CPU contention on the host should cause a preemption now.
    fn is_contended(&self) -> bool {
        self.host.cpu.is_contended()
            && self.clock.now_ns >= self.preemption.last_ns + CONTENDED_EVERY_NS
    }

    /// Returns the currently preempted threads of a process.
    fn preempted_threads(&self, process: ProcessId) -> Vec<ThreadId> {
        let mut threads = self.threads_of(process);
        threads.retain(|thread| matches!(self.threads[*thread].status, ThreadStatus::Preempted(_)));
        threads
    }

    /// Handles a ptrace stop of a thread that is running to its preemption point. Returns `None` if
    /// the stop needs normal handling, `Some(true)` if control goes back to the scheduler, and
    /// `Some(false)` if the thread was resumed.
    pub(super) fn handle_search_stop(
        &mut self,
        thread: ThreadId,
        stop: ThreadStop,
    ) -> Option<bool> {
        let search = self.preemption.active.as_mut().filter(|search| search.thread == thread)?;
        let is_taken = search.protected.is_some();
        match (stop, &mut search.goal.end) {
            (ThreadStop::Signal(libc::SIGSEGV), _) if is_taken => self.handle_write_fault(thread),
            (ThreadStop::Signal(libc::SIGTRAP), SearchEnd::FlagPoll(looks)) => {
                *looks -= 1;
                if *looks == 0 { Some(self.preempt(thread)) } else { self.resume_search(thread) }
            }
            (ThreadStop::Signal(libc::SIGTRAP), SearchEnd::ConfirmFlags(words)) => {
                let words = std::mem::take(words);
                self.preemption.yield_flags.insert(self.threads[thread].process, words);
                self.end_search(thread);
                self.resume_search(thread)
            }
            (ThreadStop::Signal(_), SearchEnd::Write(_)) => None, // the search continues after the handler
            (ThreadStop::Syscall | ThreadStop::Seccomp, _) if is_taken => {
                self.unprotect_for_syscall(thread)
            }
            (ThreadStop::Syscall, _) => {
                let registers = tracee::registers(self.threads[thread].tid).ok()?;
                if self.is_intercepted_now(thread, &registers) {
                    self.suspend_search(thread);
                    return None;
                }
                if !is_at_entry(&registers) {
                    self.protect_memory(thread);
                }
                self.resume_search(thread)
            }
            _ => {
                self.suspend_search(thread);
                None
            }
        }
    }

    /// Restores write access before a syscall, because the kernel may write to guest memory, and
    /// restarts the syscall.
    fn unprotect_for_syscall(&mut self, thread: ThreadId) -> Option<bool> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let registers = tracee::registers(tid).ok()?;
        self.unprotect_memory(thread);
        let is_over =
            |search: &mut ActiveSearch| matches!(search.goal.end, SearchEnd::FindFlags(..));
        if let Some(search) = self.preemption.active.take_if(is_over)
            && let SearchEnd::FindFlags(words, _) = search.goal.end
            && !words.is_empty()
        {
            for asked in self.preempted_threads(process) {
                let proof = SearchEnd::ConfirmFlags(words.clone());
                self.threads[asked].next_search = NextSearch::Resume(proof.into());
            }
        }
        tracee::restart_syscall(tid, &registers);
        self.resume_search(thread)
    }

    /// Handles a write to protected memory. Returns `None` if the SIGSEGV is a real fault of the
    /// guest.
    fn handle_write_fault(&mut self, thread: ThreadId) -> Option<bool> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let (address, at) = (tracee::fault_address(tid)?, tracee::registers(tid).ok()?);
        let ActiveSearch { goal, protected: taken, .. } = self.preemption.active.as_mut()?;
        let taken = taken.as_mut()?;
        let page = taken.page(address)?;
        if page.is_stack(at.rsp) {
            taken.unprotect_page(tid, page); // Go allocates its stacks on the heap
            return self.resume_search(thread);
        }
        match &mut goal.end {
            SearchEnd::Write(0) => return Some(self.preempt(thread)),
            SearchEnd::Write(writes) => {
                *writes -= 1;
                if self.preemption.fast_path.record_write(process, at.rip, page)
                    && *writes > EXACT_WRITES
                {
                    taken.leave_writable(tid, page);
                    return self.resume_search(thread);
                }
            }
            SearchEnd::FlagPoll(_) | SearchEnd::ConfirmFlags(_) => {} // these searches do not protect memory
            SearchEnd::FindFlags(words, left) => {
                *left -= 1;
                let word = address & !7;
                if !words.contains(&word) && !taken.is_in_libc(at.rip) {
                    words.push(word);
                }
                if *left == 0 || words.len() > WATCHPOINTS_MAX {
                    self.end_search(thread);
                    return self.resume_search(thread);
                }
            }
        }
        if instruction::emulate_store(tid, &at, address).is_some() {
            taken.protect_writable_page(tid);
            return self.resume_search(thread);
        }
        taken.unprotect_page(tid, page);
        if let Some(stop) = tracee::single_step(tid) {
            return Some(self.handle_stop(thread, stop));
        }
        page.write_protect(tid);
        self.resume_search(thread)
    }

    #[allow(clippy::unnecessary_wraps)] // matches the return type of `handle_search_stop`
    fn resume_search(&mut self, thread: ThreadId) -> Option<bool> {
        self.watchdog.reset(self.threads[thread].loop_length > 0); // the thread has made progress
        self.resume(thread, RunUntil::SeccompStop, 0);
        Some(false)
    }

    /// Suspends the thread's preemption attempt, if any, until after its next intercepted syscall.
    pub(super) fn suspend_search(&mut self, thread: ThreadId) {
        if let Some(goal) = self.end_search(thread)
            && matches!(goal.end, SearchEnd::Write(_) | SearchEnd::FlagPoll(_))
        {
            self.threads[thread].next_search = NextSearch::Resume(goal);
        }
    }

    /// Preempts the thread. Returns false if the scenario excludes this preemption and the thread
    /// was resumed.
    fn preempt(&mut self, thread: ThreadId) -> bool {
        self.end_search(thread);
        let Some(switch) = self.host.preemptions.next_preemption(self.host.name()) else {
            self.maybe_start_search(thread, true);
            self.resume_search(thread);
            return false;
        };
        self.trace(thread, &format_args!("preempted for {} ms", PREEMPTED_NS / MS));
        if switch.is_chosen {
            self.log_preemption(thread, switch.number);
        }
        self.preemption.last_ns = self.clock.now_ns;
        self.threads[thread].status = ThreadStatus::Preempted(self.clock.now_ns + PREEMPTED_NS);
        true
    }

    /// Logs which thread was preempted, and in which function.
    fn log_preemption(&self, thread: ThreadId, number: u32) {
        let GuestThread { tid, .. } = self.threads[thread];
        let GuestProcess { pid, program, .. } = self.process(thread);
        let at = tracee::registers(tid).map_or(0, |at| at.rip);
        let place = symbols::function_name(*pid, at).map(|name| format!(" in `{name}`"));
        self.host.out.line(&format!(
            "squall: thread {} of `{program}` was preempted{} (preemption {number})",
            self.inner_tid(thread),
            place.unwrap_or_default()
        ));
    }

    /// Write-protects memory until the thread's next syscall, if the thread will be preempted
    /// after a number of writes.
    fn protect_memory(&mut self, thread: ThreadId) {
        let GuestThread { tid, process, .. } = self.threads[thread];
        // A thread sleeping in the kernel may wake at any time and needs write access then.
        let sleeps = |other: &ThreadId| self.threads[*other].status == ThreadStatus::InKernel;
        let is_needed = self.threads_of(process).iter().any(sleeps);
        let Some(search) = &mut self.preemption.active else { return };
        search.goal.calls_left -= 1;
        if search.goal.calls_left == 0 {
            self.end_search(thread);
        } else if !search.goal.end.uses_watchpoints() && !is_needed {
            self.preemption.fast_path.interrupt();
            search.protected = ProtectedMemory::protect_all(&self.processes[process], tid);
        }
    }

    fn end_search(&mut self, thread: ThreadId) -> Option<SearchGoal> {
        self.unprotect_memory(thread);
        let ActiveSearch { goal, .. } =
            self.preemption.active.take_if(|search| search.thread == thread)?;
        if goal.end.uses_watchpoints() {
            tracee::set_watchpoints(self.threads[thread].tid, &[]);
        }
        Some(goal)
    }

    /// Restores write access to all memory until the thread returns from its next syscall.
    pub(super) fn unprotect_memory(&mut self, thread: ThreadId) {
        let search = self.preemption.active.as_mut().filter(|search| search.thread == thread);
        if let Some(taken) = search.and_then(|search| search.protected.take()) {
            taken.restore(self.threads[thread].tid);
        }
    }
}
