//! The threads of a sandbox, and which of them runs next. One thread runs at a time, from one
//! intercepted syscall to the next.
//!
//! The seed determines the next thread and its time slice. Wake-up conditions are polled, never
//! waited for. When no thread is runnable, the whole sandbox waits in virtual time.
//!
//! | file | contents |
//! |---|---|
//! | `thread`, `syscall` | the state of a thread and of its pending syscall |
//! | `run_queue` | runnable threads and time slices |
//! | `wait` | blocking and waking threads |
//! | `child`, `lock`, `fifo` | waits for child processes, file locks and the other end of a FIFO |
//! | `ipc` | waits for semaphores and message queues |
//! | `signal` | signal delivery to blocked threads |
//! | `timer` | timerfds and signal timers |
//! | `preempt` | preemption between syscalls |
//! | `spin` | spin loop detection |

pub(crate) mod child;
pub(crate) mod fifo;
mod ipc;
pub(crate) mod lock;
pub(crate) mod preempt;
mod run_queue;
pub(crate) mod signal;
pub(crate) mod spin;
pub(crate) mod syscall;
pub(crate) mod thread;
pub(crate) mod timer;
pub(crate) mod wait;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use futures::future::BoxFuture;
use squall_fault::SeededRandom;
use squall_host::Host;

use crate::clock::cpu_time::CpuTime;
use crate::poller::Poller;
use crate::processes::{ProcessId, Processes, ThreadId};
use ipc::IpcTimes;
use preempt::{NextSearch, PreemptionState, SearchEffort};
use run_queue::RunQueue;
use syscall::CompletionHook;
use thread::{GuestThread, ThreadStatus};
use timer::{TimerId, Timers};
use wait::FutexKey;

/// A pending operation on the simulated host.
pub(crate) type Job<C> = BoxFuture<'static, CompletionHook<C>>;

/// The threads of a sandbox, indexed by [`ThreadId`]. `C` is the argument of their syscall hooks,
/// which the scheduler stores but never calls.
pub(crate) struct Scheduler<C> {
    host: Host,
    threads: Vec<GuestThread<C>>,
    /// IDs of the threads that are not dead, in ascending order.
    live_threads: Vec<ThreadId>,
    /// The thread of each process that was resumed most recently.
    last_threads: BTreeMap<ProcessId, ThreadId>,
    /// The CPU time of the descendants that each process has waited for.
    children_cpu_times: BTreeMap<ProcessId, CpuTime>,
    run_queue: RunQueue,
    timers: Timers,
    /// Each job with the thread that is blocked on it.
    jobs: Vec<(ThreadId, Job<C>)>,
    poller: Arc<Poller>,
    /// For threads that were woken from a wait for fds, whether one of the fds is ready. Cleared
    /// when any guest code runs.
    known_readiness: BTreeMap<ThreadId, bool>,
    futexes: BTreeMap<FutexKey, VecDeque<ThreadId>>,
    ipc_times: IpcTimes,
    preemption: PreemptionState,
    /// How many times a thread has run.
    runs: u64,
    /// The value of `runs` when blocked file lock requests were last retried.
    locks_tried: u64,
    /// How many more times spinning threads are rechecked although no other thread has run.
    spin_retries: u32,
}

impl<C> Scheduler<C> {
    pub(crate) fn new(
        host: Host,
        poller: Arc<Poller>,
        effort: SearchEffort,
        random: &mut SeededRandom,
    ) -> Self {
        Self {
            host,
            threads: Vec::new(),
            live_threads: Vec::new(),
            last_threads: BTreeMap::new(),
            children_cpu_times: BTreeMap::new(),
            run_queue: RunQueue::new(random),
            timers: Timers::default(),
            jobs: Vec::new(),
            poller,
            known_readiness: BTreeMap::new(),
            futexes: BTreeMap::new(),
            ipc_times: IpcTimes::new(),
            preemption: PreemptionState::new(effort, random.branch()),
            runs: 0,
            locks_tried: 0,
            spin_retries: 0,
        }
    }

    pub(crate) fn live_threads(&self) -> &[ThreadId] {
        &self.live_threads
    }

    pub(crate) fn timers(&mut self) -> &mut Timers {
        &mut self.timers
    }

    pub(crate) fn runs(&self) -> u64 {
        self.runs
    }

    pub(crate) fn count_run(&mut self) {
        self.runs += 1;
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.run_queue.is_idle()
    }

    pub(crate) fn next_thread(&mut self, random: &mut SeededRandom) -> Option<ThreadId> {
        self.run_queue.next_thread(&self.threads, random)
    }

    pub(crate) fn end_time_slice(&mut self) {
        self.run_queue.end_time_slice();
    }

    /// Stops scheduling the running thread, for a reason other than a [`wait::ThreadWait`].
    pub(crate) fn suspend(&mut self, thread: ThreadId, status: ThreadStatus) {
        self.threads[thread].status = status;
    }

    /// Records that a thread is about to run guest code.
    pub(crate) fn on_resume(&mut self, thread: ThreadId) {
        self.known_readiness.clear();
        self.last_threads.insert(self.threads[thread].process, thread);
    }

    /// Resets the state that `execve` discards. The thread has taken over the leader's `tid`.
    pub(crate) fn on_exec(&mut self, processes: &Processes, thread: ThreadId) {
        let thread = &mut self.threads[thread];
        let process = &processes[thread.process];
        (thread.tid, thread.inner_tid) = (process.pid, process.inner_pid);
        thread.next_search = NextSearch::default();
        self.timers.remove_alarms(thread.process, |id| matches!(id, TimerId::Posix(_)));
        self.preemption.forget(thread.process);
    }

    pub(crate) fn add_job(&mut self, thread: ThreadId, job: Job<C>) {
        self.jobs.push((thread, job));
    }

    pub(crate) fn has_job(&self, thread: ThreadId) -> bool {
        self.jobs.iter().any(|(other, _)| *other == thread)
    }

    pub(crate) fn take_jobs(&mut self) -> Vec<(ThreadId, Job<C>)> {
        std::mem::take(&mut self.jobs)
    }

    /// Records a guest event in the trace, which is used to find the first divergence between two
    /// runs. It must not contain machine-dependent values such as addresses.
    pub(crate) fn trace(&self, processes: &Processes, thread: ThreadId, what: &dyn Display) {
        let program = &processes[self.threads[thread].process].program;
        self.host.out.trace(&format_args!("{program}/{thread} {what}"));
    }

    /// Records a syscall result in the trace. Zero results and results of syscalls that the kernel
    /// executes unmodified are omitted.
    pub(crate) fn trace_result(&self, processes: &Processes, thread: ThreadId, value: i64) {
        if value != 0 {
            self.trace(processes, thread, &format_args!("= {value}"));
        }
    }
}

impl<C> Index<ThreadId> for Scheduler<C> {
    type Output = GuestThread<C>;

    fn index(&self, thread: ThreadId) -> &GuestThread<C> {
        &self.threads[thread]
    }
}

impl<C> IndexMut<ThreadId> for Scheduler<C> {
    fn index_mut(&mut self, thread: ThreadId) -> &mut GuestThread<C> {
        &mut self.threads[thread]
    }
}
