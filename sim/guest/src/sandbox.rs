//! The scheduler for a guest's processes and threads. One thread runs at a time, from one
//! intercepted syscall to the next.
//!
//! The seed determines the next thread and its time slice. Wake-up conditions are polled, never
//! waited for. When no thread is runnable, the whole sandbox waits in virtual time.
//!
//! | file | contents |
//! |---|---|
//! | here | state and batches of ptrace stops |
//! | `run_queue` | runnable threads and time slices |
//! | `step` | running one thread to its next ptrace stop |
//! | `classify` | which stops are scheduling points, and which are only observed |
//! | `lifecycle` | clone, exec and exit |
//! | `crash` | processes that are terminated by a signal such as SIGSEGV |
//! | `unsupported` | processes that make an unsupported syscall |
//! | `wait` | blocking and waking threads |
//! | `signal` | signal delivery to blocked threads |
//! | `startup` | the time that a program needs to load its code |
//! | `timer` | timerfds and signal timers |
//! | `watchdog` | threads that do not reach a ptrace stop |
//! | `preempt` | preemption between syscalls |
//! | `spin` | spin loop detection |
//! | `write` | writes that block on a full buffer |
//! | `failpoint` | observing events, and blocking threads at failpoints |
//! | `lock` | file locks |
//! | `mmap` | syscalls that map code or create shared memory |
//! | `read_write_open` | `O_RDWR` opens of files in /proc |
//! | `memory`, `shared_memory`, `kernel_buffers` | the memory limit |
//! | `limit` | the process and disk limits |
//! | `ids` | deterministic file metadata |
//! | `output` | stdout and stderr |
//! | `writer` | the process that wrote each line |
//! | `exec` | additional processes, as with `docker exec` |
//! | `command`, `messages` | workload commands and Antithesis SDK messages |

mod classify;
mod command;
mod crash;
mod exec;
mod failpoint;
mod ids;
mod kernel_buffers;
mod lifecycle;
mod limit;
pub(crate) mod lock;
mod memory;
pub(crate) mod messages;
mod mmap;
mod output;
mod preempt;
mod read_write_open;
mod run_queue;
mod shared_memory;
pub(crate) mod signal;
mod spin;
mod startup;
mod step;
pub(crate) mod timer;
mod unsupported;
mod wait;
mod watchdog;
mod write;
mod writer;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use rustix::event::epoll::EventFlags;
use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};
use squall_antithesis::{MESSAGE_DIRECTORY, MessageWatcher, SdkMessage};
use squall_fault::SeededRandom;
use squall_host::Host;

use crate::clock::{GuestClock, S};
use crate::config::Config;
use crate::filesystem::{GuestFiles, volume_creation_times, volumes};
use crate::handle::GuestHandle;
use crate::poller::{EventSource, Poller};
use crate::rootfs::{SandboxDirectory, SandboxSetup};
use crate::run::Error;
use crate::settings::{GuestLimits, GuestUser};
use crate::sockets::GuestSockets;
use crate::spawn::ProcessNamespaces;
use crate::sys::{self, subprocess::GuestCountGuard};
use crate::tracee::{Registers, RunUntil, Syscall};
use crate::userns::is_real_root;
use crate::volume::VolumeMount;

pub(crate) use exec::ExecSession;
pub(crate) use ids::{FileMetadata, VirtualIds};
use memory::{MemoryAccount, ProcessMemory};
use output::GuestOutput;
pub use preempt::SearchEffort;
use preempt::{NextSearch, PreemptionState};
use run_queue::RunQueue;
use timer::Timers;
pub(crate) use wait::{FutexKey, ThreadWait};
use watchdog::Watchdog;

/// Maximum ptrace stops per batch. A batch is the work done in one poll of the guest's task.
const STOPS_PER_BATCH: u32 = 10;
/// Virtual time charged per ptrace stop, including the computation before it.
pub(crate) const STOP_NS: u64 = 1_000;
/// Virtual time charged for `execve`.
const EXEC_NS: u64 = 500_000;
const FORK_NS: u64 = 100_000;
const THREAD_NS: u64 = 10_000;
/// Virtual time charged per byte relayed through a socket.
const BYTE_NS: u64 = 1;
/// Maximum virtual time that a guest consumes in one poll of its task.
const BATCH_MAX_NS: u64 = 50_000;
/// Capacity of the guest's stdout and stderr pipe, in bytes.
const OUTPUT_CAPACITY: usize = 1 << 20;

pub(crate) type ThreadId = usize;
pub(crate) type ProcessId = usize;

/// Callback that receives the kernel's result at syscall exit. It can block the thread by returning
/// a condition to wait for.
pub(crate) type SyscallExitHook =
    Box<dyn FnOnce(&mut Sandbox, ThreadId, i64) -> Option<ThreadWait> + Send>;

/// A handler's decision on how to proceed with an intercepted syscall.
pub(crate) enum SyscallResult {
    PassThrough,
    /// Let the kernel execute the syscall, possibly modified, and call the hook with its result.
    PassThroughThen(SyscallExitHook),
    /// Skip the syscall and return this value to the guest.
    Return(i64),
    /// Like `Return`, but scheduled and traced like `PassThrough`. Used for syscalls that the
    /// kernel executes when Squall is root, so that root and rootless runs are identical.
    ReturnAsKernel(i64),
    /// Block the thread, and run the handler again when it wakes.
    Block(ThreadWait),
    /// Run the handler again once the CPU time just charged has elapsed.
    Retry,
    /// The thread has exited or is a zombie, and must not be resumed.
    Exited,
}

/// Callback that determines the result of a blocked syscall once its operation on the simulated
/// host has completed.
pub(crate) type CompletionHook = Box<dyn FnOnce(&mut Sandbox, ThreadId) -> SyscallResult + Send>;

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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadStatus {
    Ready,
    /// Blocked on the conditions in [`GuestThread::wait`].
    Blocked,
    /// Suspended in `vfork` until this child calls `execve` or exits.
    Vfork(ProcessId),
    /// Sleeping in the kernel, in a syscall that is not intercepted.
    InKernel,
    /// In group-stop, after a signal such as SIGSTOP.
    Stopped,
    /// Parked in a spin loop. Holds the scheduler's run counter (`Sandbox::runs`) at the last check
    /// of the loop.
    Spinning(u64),
    /// Preempted between syscalls, until this monotonic time in nanoseconds.
    Preempted(u64),
    /// A thread group leader that has exited before the other threads.
    Zombie,
    Dead,
}

pub(crate) struct GuestThread {
    pub(crate) tid: i32,
    pub(crate) process: ProcessId,
    pub(crate) status: ThreadStatus,
    /// The registers at the entry of the thread's last intercepted syscall.
    pub(crate) registers: Registers,
    /// The intercepted syscall that is waiting for its handler's decision.
    call: Option<Syscall>,
    /// The result of the pending syscall, if it was determined while the thread was blocked.
    decided: Option<SyscallResult>,
    exit_hook: Option<SyscallExitHook>,
    /// The result of the syscall at whose exit the thread is stopped.
    exit_result: i64,
    /// Whether the thread is executing an `O_RDWR` open, whose result must be checked.
    is_in_read_write_open: bool,
    pub(crate) wait: ThreadWait,
    /// Our duplicate of the epoll fd that the thread last blocked on. The poller keeps watching it.
    last_epoll: Option<OwnedFd>,
    /// Deadline of the pending syscall, fixed the first time its handler runs.
    pub(crate) until_ns: Option<u64>,
    /// Whether the thread was woken by its wait condition or by a signal.
    pub(crate) is_woken: bool,
    /// Whether the process was signalled while this thread was not blocked.
    pub(crate) has_unchecked_signal: bool,
    /// Address at which the kernel clears the tid on exit (`CLONE_CHILD_CLEARTID`).
    clear_tid: u64,
    /// Number of consecutive clock reads and yields.
    pub(crate) idle_calls: u32,
    /// Bytes written so far by a write that is blocked on a full buffer.
    written: Option<u64>,
    /// Whether the thread is parked in a detected spin loop.
    is_in_loop: bool,
    /// Length of the thread's last spin loop, in instructions.
    loop_length: usize,
    /// One iteration of that loop, if it counts its iterations.
    counting_loop: Option<spin::LoopTrace>,
    next_search: NextSearch,
    /// Startup time that the thread has been charged and has not yet waited for.
    startup_debt_ns: u64,
}

pub(crate) struct GuestProcess {
    /// The pid in the simulator's PID namespace. `inner_pid` is the pid in the sandbox's namespace.
    pub(crate) pid: i32,
    pub(crate) inner_pid: i32,
    /// The process's pidfd, or `None` once it has exited.
    pub(crate) pidfd: Option<OwnedFd>,
    pub(crate) parent: Option<ProcessId>,
    /// Handler address and `sa_flags`, indexed by signal number.
    pub(crate) actions: [(u64, u64); 65],
    pub(crate) has_signalfd: bool,
    pub(crate) program: String,
    /// The thread that was resumed most recently.
    pub(crate) last_thread: Option<ThreadId>,
    pub(crate) syscall_sites: crate::syscalls::fast_path::SyscallSites,
    /// The emulated uid and gid, used when Squall is not root.
    pub(crate) user: GuestUser,
    /// Syscall stops until the next check for synchronous fds, or 0 if the process has none.
    pub(crate) sync_fd_stops: u32,
    /// The id of the command that this process descends from, or 0.
    command_id: u32,
    startup: startup::ProcessStartup,
    status: i32,
    /// Whether another process sent the last SIGABRT that the process received.
    is_aborted_externally: bool,
    /// Describes the first unsupported syscall of the program, until it is asked to terminate.
    unsupported_call: Option<String>,
    is_start_reported: bool,
    memory: ProcessMemory,
}

/// A running guest: all its processes and threads, and their scheduler state.
pub(crate) struct Sandbox {
    pub(crate) host: Host,
    pub(crate) files: Arc<GuestFiles>,
    pub(crate) clock: GuestClock,
    pub(crate) random: SeededRandom,
    pub(crate) sockets: GuestSockets,
    pub(crate) threads: Vec<GuestThread>,
    pub(crate) processes: Vec<GuestProcess>,
    /// IDs of the threads that are not dead, in ascending order.
    pub(crate) live_threads: Vec<ThreadId>,
    pub(crate) timers: Timers,
    /// Pending operations on the simulated host, each with the thread that is blocked on it.
    pub(crate) jobs: Vec<(ThreadId, BoxFuture<'static, CompletionHook>)>,
    /// Whether a disk fault is active, in which case all file I/O goes through the simulated disk.
    pub(crate) has_disk_fault: bool,
    /// Whether file changes are recorded, because the host can lose power.
    pub(crate) tracks_changes: bool,
    /// CPU time charged for each request that the guest serves.
    pub(crate) request_ns: u64,
    pub(crate) metadata: FileMetadata,
    pub(crate) run_queue: RunQueue,
    poller: Arc<Poller>,
    /// For threads that were woken from a wait for fds, whether one of the fds is ready. Cleared
    /// when any guest code runs.
    pub(crate) known_readiness: BTreeMap<ThreadId, bool>,
    futexes: BTreeMap<FutexKey, VecDeque<ThreadId>>,
    watchdog: Watchdog,
    preemption: PreemptionState,
    startup: startup::SandboxStartup,
    runs: u64,
    /// The scheduler's run counter (`runs`) when blocked file lock requests were last retried.
    locks_tried: u64,
    /// Exit status of the process that exited most recently.
    last_status: i32,
    /// The signal that terminated that process, until its exit has been handled.
    last_signal: Option<i32>,
    exit: Option<i32>,
    urandom: File,
    random_bytes: Vec<u8>,
    pub(crate) output: GuestOutput,
    /// Active exec sessions, each with its first process.
    exec_sessions: Vec<(ProcessId, ExecSession)>,
    commands: Vec<command::RunningCommand>,
    messages: Option<MessageWatcher>,
    /// Messages that have been read and not forwarded, each with its writer.
    unsent_messages: Vec<(ProcessId, SdkMessage)>,
    /// The process that is running, or that ran last.
    writer: ProcessId,
    /// The signal that stops the guest gracefully, if it overrides the image's default.
    stop_signal: Option<i32>,
    /// See [`Config::has_init`].
    has_init: bool,
    /// See [`Config::docker_sockets`].
    pub(crate) docker_sockets: Vec<PathBuf>,
    pub(crate) limits: GuestLimits,
    memory: MemoryAccount,
    /// How many more pipes and Unix sockets can be created before their contents are measured.
    buffers_until_check: usize,
    /// The pids of exited processes that their parents may not have reaped yet.
    zombies: Vec<i32>,
    next_disk_check_ns: u64,
    /// How many more times spinning threads are rechecked although no other thread has run.
    spin_retries: u32,
    pub(crate) boot_id: String,
    pub(crate) failpoints: failpoint::FailpointState,
    _counted: GuestCountGuard,
}

pub(crate) enum BatchResult {
    Busy,
    /// All threads are blocked. Holds the time until the next deadline, if any.
    Idle(Option<Duration>),
    /// The init process exited with this status.
    Exited(i32),
}

impl Sandbox {
    pub(crate) fn start(
        config: &Config,
        host: &Host,
        address: Option<IpAddr>,
    ) -> Result<Self, Error> {
        raise_fd_limit();
        let store =
            GuestFiles::from_annex(host.disk.external_store(&|| Arc::new(GuestFiles::new())));
        let mut random = SeededRandom::from_state(sys::entropy());
        let prepared = Self::prepare(config, host, address, &store, &mut random);
        let (clock, urandom, output, mut plan) = prepared?;
        let tracks_changes = host.disk.may_lose_power();
        let mut tracking_random = random.clone(); // tracking must not advance `random`
        if tracks_changes {
            store.start_tracking(tracking_random.branch())?;
            plan.add_filter(crate::syscalls::tracking_filter());
        }
        let pid = GuestHandle::current().cache.spawn(&plan, ProcessNamespaces::New);
        let pid = pid.map_err(Error::Start)?;
        let volume_creation_times = volume_creation_times(host, &store);
        let poller = Arc::new(Poller::new()?);
        poller.watch(&output, EventSource::Output, EventFlags::IN)?;
        poller.watch(&urandom, EventSource::Urandom, EventFlags::OUT)?;
        let mut sandbox = Self {
            host: host.clone(),
            boot_id: crate::syscalls::procfs::random_uuid(&mut random),
            clock,
            sockets: GuestSockets::new(
                host.net.clone(),
                address,
                &store.directory,
                poller.clone(),
            )?,
            files: store,
            threads: Vec::new(),
            processes: Vec::new(),
            live_threads: Vec::new(),
            timers: Timers::default(),
            jobs: Vec::new(),
            has_disk_fault: false,
            tracks_changes,
            request_ns: config.cpu_per_request.as_nanos() as u64,
            metadata: FileMetadata {
                ids: VirtualIds::new(config.mounts.image.is_none() && !is_real_root()),
                volume_creation_times,
                mounted: config.mounts.mounted(),
                ..FileMetadata::default()
            },
            run_queue: RunQueue::new(&mut random),
            poller,
            known_readiness: BTreeMap::new(),
            futexes: BTreeMap::new(),
            watchdog: Watchdog::new()?,
            preemption: PreemptionState::new(GuestHandle::current().search_effort, random.branch()),
            startup: startup::SandboxStartup::default(),
            runs: 0,
            locks_tried: 0,
            last_status: 0,
            last_signal: None,
            exit: None,
            urandom,
            random_bytes: generate_random_bytes(&mut random),
            output: GuestOutput::new(output, host.out.clone()),
            exec_sessions: Vec::new(),
            commands: Vec::new(),
            messages: None,
            unsent_messages: Vec::new(),
            writer: 0,
            stop_signal: config.stop_signal,
            has_init: config.has_init,
            docker_sockets: config.docker_sockets.clone(),
            limits: config.limits,
            memory: MemoryAccount::new(config, pid),
            buffers_until_check: kernel_buffers::BUFFERS_PER_CHECK,
            zombies: Vec::new(),
            next_disk_check_ns: 0,
            spin_retries: 0,
            failpoints: failpoint::FailpointState::new(GuestHandle::current().observer),
            _counted: GuestCountGuard::acquire(),
            random,
        };
        let first = sandbox.add_process(pid, None);
        sandbox.processes[first].user = config.user;
        sandbox.add_thread(pid, first);
        if tracks_changes {
            let mounts = VolumeMount::track_all(host, &sandbox.files, pid, &mut tracking_random)?;
            *sandbox.files.volume_mounts.lock() = mounts;
        }
        sandbox.begin_startup(GuestHandle::current().startup);
        if config.sdk_command_id.is_some() {
            let directory = format!("/proc/{pid}/root{MESSAGE_DIRECTORY}");
            sandbox.messages = Some(MessageWatcher::create(directory.as_ref())?);
        }
        sandbox.watchdog.arm();
        sandbox.wait_for_stop(0); // wait for the exec stop
        sandbox.watchdog.disarm();
        Ok(sandbox)
    }

    #[allow(clippy::type_complexity)]
    fn prepare(
        config: &Config,
        host: &Host,
        address: Option<IpAddr>,
        store: &GuestFiles,
        random: &mut SeededRandom,
    ) -> io::Result<(GuestClock, File, File, crate::spawn::SpawnPlan)> {
        store.apply_pending_faults()?;
        store.set_capacity(config.limits.disk_bytes);
        let cache = &GuestHandle::current().cache.layers;
        let room = SandboxDirectory { directory: &store.directory, mounts: &config.mounts, cache };
        room.clear()?;
        let open = |path| OpenOptions::new().read(true).write(true).open(path);
        let uptime_ns = random.between(1_000 * S, 100_000 * S);
        let clock = GuestClock::new(&open(room.clock_path())?, uptime_ns)?;
        let urandom = open(room.urandom_path())?;
        rustix::io::ioctl_fionbio(&urandom, true)?;
        let (output, written) = pipe_with(PipeFlags::CLOEXEC)?;
        fcntl_setpipe_size(&output, OUTPUT_CAPACITY)?;
        rustix::io::ioctl_fionbio(&output, true)?;
        let resident =
            SandboxSetup { config, host, address, volumes: volumes(host)?, files: store };
        let plan = room.build_rootfs(&resident)?;
        // The child needs the pipe's write end. Our copy is closed when the plan is dropped.
        Ok((clock, urandom, output.into(), plan.redirect(written, &[1, 2])))
    }

    /// Returns how far the guest's clock is ahead of the host's.
    pub(crate) fn ahead(&self) -> Duration {
        Duration::from_nanos(self.clock.ahead_ns())
    }

    /// Returns the guest's CPU time beyond what the engine already charges for one poll.
    pub(crate) fn uncharged_cpu_time(&self) -> Duration {
        let turn = Duration::from_nanos(u64::from(STOPS_PER_BATCH) * STOP_NS);
        self.ahead().saturating_sub(turn)
    }

    /// Runs threads one at a time until all are blocked or the per-poll limit on ptrace stops or
    /// virtual time is reached.
    pub(crate) fn run_batch(&mut self, cx: &mut Context<'_>) -> BatchResult {
        let _uncopied = crate::fork_lock::block_forks();
        self.clock.sync_with_host();
        self.check_disk_fault();
        self.update_observation();
        self.report_unapplied_power_losses();
        self.kill_cancelled_commands(cx);
        self.relay_sockets(cx);
        let begun_ns = self.clock.now_ns;
        self.finish_jobs(cx);
        self.watchdog.arm();
        self.sample_memory(None);
        self.wake_sleepers();
        self.known_readiness.clear();
        self.wake_polled();
        self.expire();
        let first_run = self.runs;
        for _ in 0..STOPS_PER_BATCH {
            let Some(thread) = self.run_queue.next_thread(&self.threads, &mut self.random) else {
                break;
            };
            sys::arch::instruction_traps::enable();
            self.forward_messages();
            self.set_writer(self.threads[thread].process);
            self.step(thread);
            if self.failpoints.is_frozen() {
                break;
            }
            self.wake_sleepers();
            if self.exit.is_some() || self.clock.now_ns - begun_ns > BATCH_MAX_NS {
                break;
            }
        }
        self.forward_messages();
        if self.runs != first_run {
            self.poller.poll();
        }
        let has_relayed = self.relay_sockets(cx);
        self.finish_jobs(cx); // this also registers the waker for new jobs
        let has_output = std::mem::take(&mut self.poller.pending().has_output);
        if has_output {
            self.output.forward();
        }
        let may_have_drained = has_relayed || has_output || !self.commands.is_empty();
        self.forward_command_output();
        let has_woken = self.wake_sleepers(); // a full pipe may have been drained
        if may_have_drained {
            self.poller.poll();
        }
        self.handle_polled_events();
        self.wake_spinners();
        self.watchdog.disarm();
        if let Some(status) = self.exit {
            self.output.end_line();
            self.check_disk_space();
            return BatchResult::Exited(status);
        }
        if self.clock.now_ns >= self.next_disk_check_ns {
            self.check_disk_space();
        }
        if has_woken || !self.run_queue.is_idle() {
            return BatchResult::Busy;
        }
        let now_ns = self.clock.now_ns;
        let time = self.next_due_ns();
        BatchResult::Idle(time.map(|due_ns| Duration::from_nanos(due_ns.saturating_sub(now_ns))))
    }

    /// Checks for an active disk fault. When a fault starts, logs the memory-mapped files, which
    /// disk faults cannot affect.
    fn check_disk_fault(&mut self) {
        let was_disturbed = self.has_disk_fault;
        self.has_disk_fault = self.host.disk.has_fault();
        if self.has_disk_fault && !was_disturbed {
            for own in self.processes.iter().filter(|own| own.pidfd.is_some()) {
                for path in crate::syscalls::shared_file_mappings(own.pid) {
                    self.host.out.line(&format!(
                        "squall: {} has memory-mapped {path}; disk faults do not affect that mapping",
                        own.program
                    ));
                }
            }
        }
    }

    fn report_unapplied_power_losses(&self) {
        for mount in self.files.volume_mounts.lock().iter() {
            if let Some(text) = mount.take_unapplied_power_loss() {
                self.host.out.report_unsupported(&text);
            }
        }
    }

    /// Returns true if any socket was ready.
    fn relay_sockets(&mut self, cx: &mut Context<'_>) -> bool {
        let bytes = self.sockets.relay_all(cx);
        self.clock.advance(bytes.unwrap_or(0) * BYTE_NS);
        bytes.is_some()
    }

    /// Polls the pending host operations and wakes the threads whose operation has completed.
    fn finish_jobs(&mut self, cx: &mut Context<'_>) {
        for (thread, mut job) in std::mem::take(&mut self.jobs) {
            match job.as_mut().poll(cx) {
                Poll::Pending => self.jobs.push((thread, job)),
                Poll::Ready(_) if self.threads[thread].status != ThreadStatus::Blocked => {}
                Poll::Ready(decide) => {
                    self.stop_waiting(thread);
                    self.threads[thread].decided = Some(decide(self, thread));
                    self.enqueue(thread);
                }
            }
        }
    }

    /// Refills the FIFO that serves as `/dev/urandom`.
    fn fill_urandom(&mut self) {
        while self.urandom.write(&self.random_bytes).is_ok() {
            self.random_bytes = generate_random_bytes(&mut self.random);
        }
    }

    pub(crate) fn process(&self, thread: ThreadId) -> &GuestProcess {
        &self.processes[self.threads[thread].process]
    }

    /// Records a guest event in the trace, which is used to find the first divergence between two
    /// runs. It must not contain machine-dependent values such as addresses.
    fn trace(&self, thread: ThreadId, what: &dyn Display) {
        let program = &self.process(thread).program;
        self.host.out.trace(&format_args!("{program}/{thread} {what}"));
    }

    /// Records a syscall result in the trace. Zero results and results of syscalls that the kernel
    /// executes unmodified are omitted.
    fn trace_result(&self, thread: ThreadId, value: i64) {
        if value != 0 {
            self.trace(thread, &format_args!("= {value}"));
        }
    }

    pub(crate) fn stops_at_every_syscall(&self, thread: ThreadId) -> bool {
        self.has_disk_fault || self.is_at_process_limit() || self.preemption.is_searching(thread)
    }

    /// Resumes a thread until its next ptrace stop.
    fn resume(&mut self, thread: ThreadId, until: RunUntil, signal: i32) {
        self.clock.publish();
        self.publish_fast_path(thread);
        self.known_readiness.clear();
        let process = &mut self.processes[self.threads[thread].process];
        (process.memory.has_run, process.last_thread) = (true, Some(thread));
        let needs_stop = self.stops_at_every_syscall(thread) || self.has_transparent_stops(thread);
        let until = if needs_stop { RunUntil::SyscallStop } else { until };
        crate::tracee::resume(self.threads[thread].tid, until, signal);
    }

    /// Returns true if the thread's syscall-entry and syscall-exit stops are part of the simulation.
    fn needs_syscall_stops(&self, thread: ThreadId) -> bool {
        self.stops_at_every_syscall(thread) || self.threads[thread].exit_hook.is_some()
    }

    /// Returns true if the thread stops at every syscall only so that it can be observed.
    fn has_transparent_stops(&self, thread: ThreadId) -> bool {
        self.memory.is_near_limit
            || self.failpoints.is_observing
            || self.may_have_sync_fd(thread)
            || self.threads[thread].is_in_read_write_open
    }

    /// Resumes a thread after a ptrace stop that must have no effect on the simulation.
    fn resume_transparently(&self, thread: ThreadId) {
        let needs_stop = self.needs_syscall_stops(thread) || self.has_transparent_stops(thread);
        let until = if needs_stop { RunUntil::SyscallStop } else { RunUntil::SeccompStop };
        crate::tracee::resume(self.threads[thread].tid, until, 0);
    }
}

/// Returns `PIPE_BUF` random bytes, the largest atomic pipe write.
fn generate_random_bytes(random: &mut SeededRandom) -> Vec<u8> {
    (0..512).flat_map(|_| random.next().to_le_bytes()).collect()
}

/// Raises our fd limit: each guest socket, and each fd a guest blocks on, needs an fd in this
/// process.
fn raise_fd_limit() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    let _ = setrlimit(Resource::Nofile, limit); // best effort
}
