//! The threads of a guest and all processes that it makes: one runs at a time, from one played system call to the next.
//!
//! The seed decides who is next and for how long. What a thread waits for is looked up, never waited for: when nobody
//! can go on, the whole machine waits in virtual time.
//!
//! | file | idea |
//! |---|---|
//! | here | turns |
//! | `step` | one thread from one stop to the next |
//! | `life` | how threads and processes begin, become other programs, and end |
//! | `wait` | what threads wait for |
//! | `signal` | what signals do to those who wait |
//! | `timer` | what is due without anybody waiting |
//! | `guard` | threads that do not come back |
//! | `switch` | threads that lose the processor while they compute |
//! | `spin` | those of them that wait for another one in a loop |
//! | `write` | writes that wait for room |
//! | `lock` | file locks |
//! | `limit` | what a guest may have at most |
//! | `numbers` | what the real kernel numbers |
//! | `visit` | a program beside the guest, with a console |

mod guard;
mod life;
mod limit;
pub(crate) mod lock;
mod numbers;
pub(crate) mod signal;
mod spin;
mod step;
mod switch;
pub(crate) mod timer;
mod visit;
mod wait;
mod write;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use rustix::event::epoll;
use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};
use squall_fault::SeededRandom;
use squall_host::Host;

use crate::birth::{self, ProcessNamespaces};
use crate::clock::{GuestClock, S};
use crate::config::Config;
use crate::processor::SameCounterMode;
use crate::room::{self, MachineFolder, MachineSetup};
use crate::run::Error;
use crate::settings::{GuestLimits, GuestUser};
use crate::sockets::GuestSockets;
use crate::spawn::CountedGuest;
use crate::store::{GuestFiles, Made, volumes, volumes_made};
use crate::subordinate::is_administrator;
use crate::tracee::{Registers, RunUntil, SystemCall};

use guard::ThreadGuard;
pub(crate) use numbers::KernelNumbers;
use switch::{NextSearch, SwitchSearch};
pub use switch::{choose_switches, switches_by_host};
use timer::{SignalTimer, TimerFd};
pub(crate) use visit::GuestVisitor;
pub(crate) use wait::{FutexKey, ThreadWait};

/// Stops in a turn. A turn is what the machine's processor does at once, and a stop is taken for a microsecond.
const STOPS_PER_TURN: u32 = 10;
/// The most stops that a thread may make before another one gets its turn. The seed chooses: some races show only if turns
/// are short, others only if they are long.
const SHARES: [u64; 3] = [2, 20, 200];
/// What a stop takes, with the computing before it.
const STOP_NS: u64 = 1_000;
/// What the other stops take: to become a program, to make a process, to make a thread.
const EXEC_NS: u64 = 500_000;
const FORK_NS: u64 = 100_000;
const THREAD_NS: u64 = 10_000;
/// What each byte takes that a socket passes on.
const BYTE_NS: u64 = 1;
/// A turn in which so much was computed is over.
const TURN_MAX_NS: u64 = 50_000;
/// A longer line is passed on in pieces, as Docker does it.
const LINE_MAX: usize = 16 << 10;
/// How many bytes an unread pipe of output holds.
const OUTPUT: usize = 1 << 20;

pub(crate) type ThreadId = usize;
pub(crate) type ProcessId = usize;

/// What is done with the result of a call that the kernel made; it may turn out that the thread has to wait after all.
pub(crate) type ResultHook =
    Box<dyn FnOnce(&mut GuestMachine, ThreadId, i64) -> Option<ThreadWait> + Send>;

/// What becomes of a call that is played.
pub(crate) enum CallOutcome {
    Kernel,
    /// The kernel does it, perhaps with other arguments, and the result is looked at.
    Then(ResultHook),
    /// It is not made; the guest gets this.
    Return(i64),
    /// The same in the place of the kernel, which answers it if we are root: the run must not differ.
    ReturnAsKernel(i64),
    /// It is looked at again, from the start, when the wait is over.
    Wait(ThreadWait),
    /// It is looked at again, from the start, when the time is over that the guest has just computed.
    Later,
    /// The thread has ended, or is left to itself.
    Gone,
}

/// What the host has done for a call that waited for it decides the call.
pub(crate) type OutcomeHook = Box<dyn FnOnce(&mut GuestMachine, ThreadId) -> CallOutcome + Send>;

/// What becomes of a call for which there may be nothing to play: `?` leaves with another step then.
pub(crate) type EarlyOutcome = Result<CallOutcome, CallOutcome>;

impl From<EarlyOutcome> for CallOutcome {
    fn from(decided: EarlyOutcome) -> Self {
        decided.unwrap_or_else(|step| step)
    }
}

/// An error as the kernel returns it.
pub(crate) fn fail(errno: i32) -> CallOutcome {
    CallOutcome::Return(-i64::from(errno))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadStatus {
    Ready,
    /// It waits for what is in [`GuestThread::wait`].
    Waits,
    /// It waits until this child is another program or gone.
    Vfork(ProcessId),
    /// It sleeps in the kernel, where something that is not played holds it up.
    Sleeps,
    /// Its process has got SIGSTOP.
    Halted,
    /// It does nothing but look whether another one has changed memory, which was so after so many runs of threads.
    Spins(u64),
    /// It has lost the processor while it computed, until this time.
    Aside(u64),
    /// The first thread of a process, which has ended before the others.
    Left,
    Dead,
}

pub(crate) struct GuestThread {
    pub(crate) tid: i32,
    pub(crate) process: ProcessId,
    pub(crate) status: ThreadStatus,
    /// As they were at the entry of its last call.
    pub(crate) registers: Registers,
    /// A call that has not been decided.
    call: Option<SystemCall>,
    /// What becomes of that call, if it waited for the host.
    decided: Option<CallOutcome>,
    after: Option<ResultHook>,
    pub(crate) wait: ThreadWait,
    /// When the wait of its call ends; the first look decides.
    pub(crate) until_ns: Option<u64>,
    /// What it waited for has come, or a signal.
    pub(crate) is_woken: bool,
    /// A signal came for its process while it did not wait.
    pub(crate) is_unheard: bool,
    /// Where the kernel clears its number when it ends (`CLONE_CHILD_CLEARTID`).
    clear_tid: u64,
    /// Looks at clocks and yields, one after the other.
    pub(crate) idle_calls: u32,
    /// What its call has written that waits for room.
    written: Option<u64>,
    /// It stands in a loop in which it has only waited.
    is_in_loop: bool,
    /// How many instructions its last such loop had.
    loop_length: usize,
    next_search: NextSearch,
}

pub(crate) struct GuestProcess {
    /// Its number here, and in its machine.
    pub(crate) pid: i32,
    pub(crate) inner_pid: i32,
    /// `None` when it has ended.
    pub(crate) pidfd: Option<OwnedFd>,
    pub(crate) parent: Option<ProcessId>,
    /// Handler and flags of each signal.
    pub(crate) actions: [(u64, u64); 65],
    pub(crate) has_signalfd: bool,
    pub(crate) program: String,
    /// Who it takes itself for, where that is only played.
    pub(crate) user: GuestUser,
    status: i32,
    /// How many bytes it had in memory when it last ran, for itself and together with others.
    memory: (u64, u64),
}

/// A guest with everything that it has started.
pub(crate) struct GuestMachine {
    pub(crate) host: Host,
    pub(crate) store: Arc<GuestFiles>,
    pub(crate) clock: GuestClock,
    pub(crate) random: SeededRandom,
    pub(crate) sockets: GuestSockets,
    pub(crate) threads: Vec<GuestThread>,
    pub(crate) processes: Vec<GuestProcess>,
    /// Those of `threads` that are not dead, in order.
    pub(crate) living: Vec<ThreadId>,
    /// In the order in which they were made.
    pub(crate) timers: Vec<TimerFd>,
    /// By their process, and their number there.
    pub(crate) alarms: BTreeMap<(ProcessId, i32), SignalTimer>,
    /// What the host does for threads that wait.
    pub(crate) jobs: Vec<(ThreadId, BoxFuture<'static, OutcomeHook>)>,
    /// The host's disk is slow or fails, so that everything that is done to files has to pass it.
    pub(crate) is_disk_disturbed: bool,
    /// What each request takes that the guest answers.
    pub(crate) request_ns: u64,
    pub(crate) numbers: KernelNumbers,
    /// When programs last changed the rights or the times of a file, by its file system and number: on the calendar, in ns.
    pub(crate) touched: BTreeMap<(u64, u64), u64>,
    /// See [`volumes_made`].
    pub(crate) volumes_made: BTreeMap<u64, Made>,
    /// Folders that people have mounted into its image, and for each file system whether it is one of these.
    pub(crate) mounted: Vec<PathBuf>,
    pub(crate) systems_mounted: BTreeMap<u64, bool>,
    ready: VecDeque<ThreadId>,
    current: Option<ThreadId>,
    /// Stops that `current` may still make before another thread gets its turn.
    pub(crate) share: u64,
    share_max: u64,
    /// An epoll set of the descriptors that threads wait for.
    waits: OwnedFd,
    futexes: BTreeMap<FutexKey, VecDeque<ThreadId>>,
    guard: ThreadGuard,
    switches: SwitchSearch,
    runs: u64,
    /// How often that was when threads last tried to get the locks that they wait for.
    locks_tried: u64,
    /// Of the last process that ended.
    last_status: i32,
    exit: Option<i32>,
    urandom: File,
    noise: Vec<u8>,
    output: File,
    line: Vec<u8>,
    /// The last complaint that a process has written, or else its last line.
    pub(crate) last_words: String,
    /// Programs beside the guest, and the first process of each.
    visitors: Vec<(ProcessId, GuestVisitor)>,
    /// What asks the guest to stop, if not what its image has.
    stop_signal: Option<i32>,
    pub(crate) limits: GuestLimits,
    /// How much memory its processes may have together: no more than the run that it is in.
    memory_max: u64,
    /// What was said of what it is not allowed to do.
    objections: BTreeSet<String>,
    _counted: CountedGuest,
}

pub(crate) enum TurnEnd {
    Busy,
    /// Everybody waits, at most for so long.
    Waits(Option<Duration>),
    /// The first process ended, with this status.
    Ended(i32),
}

impl GuestMachine {
    pub(crate) fn start(
        config: &Config,
        host: &Host,
        address: Option<IpAddr>,
    ) -> Result<Self, Error> {
        room_for_files();
        let store = GuestFiles::of(host.disk.annex(&|| Arc::new(GuestFiles::new())));
        let mut random = SeededRandom::from_state(entropy());
        let prepared = Self::prepare(config, host, address, &store, &mut random);
        let (clock, urandom, output, birth) = prepared?;
        let pid = room::start(&birth, ProcessNamespaces::New).map_err(Error::Start)?;
        let mut machine = Self {
            host: host.clone(),
            clock,
            sockets: GuestSockets::new(host.net.clone(), address, &store.folder)?,
            store,
            threads: Vec::new(),
            processes: Vec::new(),
            living: Vec::new(),
            timers: Vec::new(),
            alarms: BTreeMap::new(),
            jobs: Vec::new(),
            is_disk_disturbed: false,
            request_ns: config.computes.as_nanos() as u64,
            numbers: KernelNumbers::new(config.shown.image.is_none() && !is_administrator()),
            touched: BTreeMap::new(),
            volumes_made: volumes_made(host),
            mounted: config.shown.mounted(),
            systems_mounted: BTreeMap::new(),
            ready: VecDeque::new(),
            current: None,
            share: 0,
            share_max: random.choose(&SHARES),
            waits: epoll::create(epoll::CreateFlags::CLOEXEC).map_err(io::Error::from)?,
            futexes: BTreeMap::new(),
            guard: ThreadGuard::new()?,
            switches: SwitchSearch::new(random.branch()),
            runs: 0,
            locks_tried: 0,
            last_status: 0,
            exit: None,
            urandom,
            noise: noise(&mut random),
            output,
            line: Vec::new(),
            last_words: "it has said nothing".to_owned(),
            visitors: Vec::new(),
            stop_signal: config.stop_signal,
            limits: config.limits,
            memory_max: memory_max(config.limits),
            objections: BTreeSet::new(),
            _counted: CountedGuest::new(),
            random,
        };
        let first = machine.add_process(pid, None);
        machine.processes[first].user = config.user;
        machine.add_thread(pid, first);
        machine.guard.watch();
        machine.wait_for(0); // it becomes the program
        machine.guard.rest();
        Ok(machine)
    }

    #[allow(clippy::type_complexity)]
    fn prepare(
        config: &Config,
        host: &Host,
        address: Option<IpAddr>,
        store: &GuestFiles,
        random: &mut SeededRandom,
    ) -> io::Result<(GuestClock, File, File, crate::birth::BirthPlan)> {
        store.settle()?;
        store.allow(config.limits.disk_bytes);
        let room = MachineFolder { folder: &store.folder, shown: &config.shown };
        room.clear()?;
        let open = |path| OpenOptions::new().read(true).write(true).open(path);
        let uptime_ns = random.between(1_000 * S, 100_000 * S);
        let clock = GuestClock::new(&open(room.clock())?, uptime_ns)?;
        let urandom = open(room.random())?;
        rustix::io::ioctl_fionbio(&urandom, true)?;
        let (output, written) = pipe_with(PipeFlags::CLOEXEC)?;
        fcntl_setpipe_size(&output, OUTPUT)?;
        rustix::io::ioctl_fionbio(&output, true)?;
        let resident = MachineSetup { config, host, address, volumes: volumes(host)? };
        let birth = room.furnish(&resident, written.as_raw_fd(), random)?;
        // The new process needs its end of the pipe; ours is closed with the list of what it does.
        Ok((clock, urandom, output.into(), birth.with(written)))
    }

    /// How far the guest is ahead of its machine.
    pub(crate) fn ahead(&self) -> Duration {
        Duration::from_nanos(self.clock.ahead_ns())
    }

    /// What it has computed that the poll of this turn does not stand for.
    pub(crate) fn debt(&self) -> Duration {
        let turn = Duration::from_nanos(u64::from(STOPS_PER_TURN) * STOP_NS);
        self.ahead().saturating_sub(turn)
    }

    /// Runs threads, one after the other, for as long as a turn takes or until all wait.
    pub(crate) fn turn(&mut self, cx: &mut Context<'_>) -> TurnEnd {
        let _uncopied = birth::uncopied();
        self.clock.catch_up();
        self.look_at_disk();
        self.fill_urandom();
        self.exchange(cx);
        let begun_ns = self.clock.now_ns;
        self.finish_jobs(cx);
        self.expire();
        self.guard.watch();
        self.wake_sleepers();
        self.wake_polled();
        let mut mode = None;
        for _ in 0..STOPS_PER_TURN {
            let Some(thread) = self.next_thread() else {
                break;
            };
            mode.get_or_insert_with(SameCounterMode::new);
            self.step(thread);
            self.wake_sleepers();
            if self.exit.is_some() || self.clock.now_ns - begun_ns > TURN_MAX_NS {
                break;
            }
            if self.current.is_none() && self.ready.is_empty() {
                self.wake_polled();
                self.wake_spinners();
            }
        }
        drop(mode);
        self.exchange(cx);
        self.finish_jobs(cx); // it also learns whom to wake for new ones
        self.pass_output();
        let has_woken = self.wake_sleepers(); // where they wrote there may be room now
        self.wake_polled();
        self.wake_spinners();
        self.guard.rest();
        if let Some(status) = self.exit {
            self.end_line();
            self.look_at_room();
            return TurnEnd::Ended(status);
        }
        if has_woken || self.current.is_some() || !self.ready.is_empty() {
            return TurnEnd::Busy;
        }
        let now_ns = self.clock.now_ns;
        let time = self.next_due_ns();
        TurnEnd::Waits(time.map(|due_ns| Duration::from_nanos(due_ns.saturating_sub(now_ns))))
    }

    /// A thread keeps the processor until it waits, or until its share, which the seed draws, is used up.
    fn next_thread(&mut self) -> Option<ThreadId> {
        let last = self.current.take();
        let last = last.filter(|thread| self.threads[*thread].status == ThreadStatus::Ready);
        if last.is_some() && (self.share > 0 || self.ready.is_empty()) {
            self.share = self.share.saturating_sub(1);
            self.current = last;
            return last;
        }
        self.ready.extend(last);
        self.share = self.random.between(1, self.share_max);
        self.ready.retain(|thread| self.threads[*thread].status == ThreadStatus::Ready);
        // Processes take turns. Which of its threads is next, nobody has promised a program.
        let process = self.threads[*self.ready.front()?].process;
        let is_own = |place: &usize| self.threads[self.ready[*place]].process == process;
        let place = match Vec::from_iter((0..self.ready.len()).filter(is_own))[..] {
            [only] => only,
            ref places => self.random.choose(places),
        };
        self.ready.swap(0, place);
        self.current = self.ready.pop_front();
        self.current
    }

    /// Says which files will not feel that the disk is slow or fails from now on.
    fn look_at_disk(&mut self) {
        let was_disturbed = self.is_disk_disturbed;
        self.is_disk_disturbed = self.host.disk.is_disturbed();
        if self.is_disk_disturbed && !was_disturbed {
            for own in self.processes.iter().filter(|own| own.pidfd.is_some()) {
                for path in crate::calls::mapped(own.pid) {
                    self.host.out.line(&format!(
                        "squall: {} has {path} mapped in memory, where it does not feel what is wrong with the disk",
                        own.program
                    ));
                }
            }
        }
    }

    /// Says in the log of the machine what a process was not allowed to do, and why it may end now. Once is enough.
    pub(crate) fn object(&mut self, complaint: String) {
        if self.objections.insert(complaint.clone()) {
            self.host.out.line(&format!("squall: {complaint}"));
            self.last_words = complaint;
        }
    }

    fn exchange(&mut self, cx: &mut Context<'_>) {
        let bytes = self.sockets.exchange(cx);
        self.clock.advance(bytes * BYTE_NS);
    }

    /// The host has done something that threads wait for.
    fn finish_jobs(&mut self, cx: &mut Context<'_>) {
        for (thread, mut job) in std::mem::take(&mut self.jobs) {
            match job.as_mut().poll(cx) {
                Poll::Pending => self.jobs.push((thread, job)),
                Poll::Ready(_) if self.threads[thread].status != ThreadStatus::Waits => {}
                Poll::Ready(decide) => {
                    self.stop_waiting(thread);
                    self.threads[thread].decided = Some(decide(self, thread));
                    self.enqueue(thread);
                }
            }
        }
    }

    /// Keeps `/dev/urandom` full.
    fn fill_urandom(&mut self) {
        while self.urandom.write(&self.noise).is_ok() {
            self.noise = noise(&mut self.random);
        }
    }

    /// Passes what processes have written on, line by line.
    fn pass_output(&mut self) {
        let mut bytes = [0_u8; 4096];
        while let Ok(length @ 1..) = self.output.read(&mut bytes) {
            for piece in bytes[..length].split_inclusive(|byte| *byte == b'\n') {
                self.line.extend(piece);
                if piece.ends_with(b"\n") || self.line.len() >= LINE_MAX {
                    self.end_line();
                }
            }
        }
    }

    fn end_line(&mut self) {
        let line = std::mem::take(&mut self.line);
        if !line.is_empty() {
            let text = String::from_utf8_lossy(&line);
            let text = text.trim_end_matches(['\n', '\r']);
            self.host.out.line(text);
            let is_complaint = |text: &str| {
                let text = text.to_lowercase();
                ["error", "exception", "fatal", "panic"].iter().any(|word| text.contains(word))
            };
            // Many say why they end, and then something else.
            if !text.trim().is_empty() && (is_complaint(text) || !is_complaint(&self.last_words)) {
                self.last_words = text.trim().to_owned();
            }
        }
    }

    /// The number of the file system in which the kernel has its pipes.
    pub(crate) fn pipes(&self) -> u64 {
        rustix::fs::fstat(&self.output).map_or(0, |about| about.st_dev)
    }

    pub(crate) fn process(&self, thread: ThreadId) -> &GuestProcess {
        &self.processes[self.threads[thread].process]
    }

    /// Writes down what a guest does, for who looks for the first difference between two runs: its calls, and what came of
    /// them. What differs from machine to machine, as addresses do, has no place there.
    fn note(&self, thread: ThreadId, what: &dyn Display) {
        let program = &self.process(thread).program;
        self.host.out.note(&format_args!("{program}/{thread} {what}"));
    }

    /// What came of a call. That it did what it should is not worth a line, and not known of those that the kernel makes.
    fn note_result(&self, thread: ThreadId, value: i64) {
        if value != 0 {
            self.note(thread, &format_args!("= {value}"));
        }
    }

    /// Lets a thread go to its next stop.
    fn go_on(&mut self, thread: ThreadId, until: RunUntil, signal: i32) {
        self.clock.show();
        let is_any = self.is_disk_disturbed || self.is_crowded() || self.switches.follows(thread);
        let until = if is_any { RunUntil::AnyCall } else { until };
        crate::tracee::go_on(self.threads[thread].tid, until, signal);
    }

    /// How far a thread goes that was interrupted on its way.
    fn until(&self, thread: ThreadId) -> RunUntil {
        let is_any = self.is_disk_disturbed || self.is_crowded() || self.switches.follows(thread);
        if is_any || self.threads[thread].after.is_some() {
            RunUntil::AnyCall
        } else {
            RunUntil::PlayedCall
        }
    }
}

/// What a run may have (`--run-memory`) is a limit of this process.
fn memory_max(limits: GuestLimits) -> u64 {
    let of_run = rustix::process::getrlimit(rustix::process::Resource::Data).current;
    limits.memory_bytes.min(of_run.unwrap_or(u64::MAX))
}

/// As much as a pipe takes whole or not at all.
fn noise(random: &mut SeededRandom) -> Vec<u8> {
    (0..512).flat_map(|_| random.next().to_le_bytes()).collect()
}

/// Each socket of a guest and each descriptor that it waits for is one of ours, too.
fn room_for_files() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    let _ = setrlimit(Resource::Nofile, limit); // it is a wish
}

/// Randomness of the simulated machine: on a thread that simulates, libc's is the engine's.
#[allow(unsafe_code)]
fn entropy() -> u64 {
    let mut word = 0_u64;
    // SAFETY: eight bytes of ours.
    unsafe { libc::getrandom((&raw mut word).cast(), 8, 0) };
    word
}
