//! A pool of child processes: starts them, waits with `poll`, and kills them at their deadline.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::io::Errno;
use rustix::pipe::{PipeFlags, pipe_with};
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process, waitpid};
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_host::Mutex;

use super::deadlock::Detector;
use super::outcome::{ChildFailure, ChildOutcome, ChildSettings, ForkError};
use super::progress::{self, Progress, Reporter};
use super::sys;

/// Number of output bytes retained per child. The tail is retained, because it holds the failure
/// reason.
const OUTPUT_BYTES_MAX: usize = 4096;

/// Held from creating a child's pipes until the parent has closed their write ends. Otherwise a
/// child forked by another thread would inherit them, and the parent would never read EOF.
static FORKING: Mutex<()> = Mutex::new(()); // process-wide: holds no data

/// Exit status of a child that cannot return its result.
const EXIT_NO_RESULT: i32 = 102;

/// How long deadlocked children are replaced. After that, the deadlock is attributed to the child's
/// code, and the engine's watchdog reports which host blocks.
const RETRY_MAX: Duration = Duration::from_secs(20);

/// The message that `std::alloc::handle_alloc_error` prints before it aborts.
const NO_MEMORY: &str = "memory allocation of ";

/// An event of a [`ChildPool`]. A number identifies the child.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PoolEvent<T> {
    /// The child has exited after this real time.
    Ended(u128, ChildOutcome<T>, Duration),
    Progress(u128, Progress),
    Timeout,
    /// The interrupt file descriptor is readable.
    Interrupt,
}

/// Child processes that each turn a job into a result. Dropping the pool kills them.
pub struct ChildPool<'a, J, T> {
    settings: ChildSettings,
    work: Work<'a, J, T>,
    children: Vec<Child<J>>,
}

type Work<'a, J, T> = Box<dyn Fn(&J, Reporter) -> T + 'a>;

struct Child<J> {
    number: u128,
    job: J,
    pid: Pid,
    started: Instant,
    first_deadlock: Option<Instant>,
    /// Set if the parent had other threads.
    detector: Option<Detector>,
    /// The pipe that carries the result. Only the child holds the write end, so EOF means that the
    /// child has exited.
    value: PipeReader,
    output: PipeReader,
}

impl<'a, J, T: Serialize + DeserializeOwned> ChildPool<'a, J, T> {
    pub fn new(settings: ChildSettings, work: impl Fn(&J, Reporter) -> T + 'a) -> Self {
        Self { settings, work: Box::new(work), children: Vec::new() }
    }

    /// Returns the number of children whose end has not been reported.
    pub fn count(&self) -> usize {
        self.children.len()
    }

    /// Starts a child process.
    pub fn start(&mut self, number: u128, job: J) -> Result<(), ForkError> {
        self.spawn(number, job, None)
    }

    /// Blocks until a child exits or sends a message, `interrupt` becomes readable, or `timeout` has
    /// elapsed.
    pub fn wait(
        &mut self,
        timeout: Duration,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<PoolEvent<T>, ForkError> {
        let start = Instant::now();
        loop {
            if let Some(event) = self.take_event()? {
                return Ok(event);
            } else if start.elapsed() >= timeout {
                return Ok(PoolEvent::Timeout);
            } else if self.poll(timeout.min(super::deadlock::INTERVAL), interrupt)? {
                return Ok(PoolEvent::Interrupt);
            }
        }
    }

    /// Kills the children whose numbers fail the predicate. They produce no further events.
    pub fn retain(&mut self, is_wanted: impl Fn(u128) -> bool) {
        let unwanted = self.children.extract_if(.., |child| !is_wanted(child.number));
        unwanted.for_each(|child| kill_and_reap(child.pid));
    }

    fn spawn(
        &mut self,
        number: u128,
        job: J,
        first_deadlock: Option<Instant>,
    ) -> Result<(), ForkError> {
        // The child would inherit unflushed output and write it again.
        io::stdout().flush().map_err(system("write"))?;
        let has_threads = std::fs::read_dir("/proc/self/task").is_ok_and(|all| all.count() > 1);
        let guard = has_threads.then(|| FORKING.lock());
        let (value, value_writer) = pipe()?;
        let (output, output_writer) = pipe()?;
        let value_writer = Arc::new(File::from(value_writer));

        let output_fd = self.settings.captures_output.then_some(output_writer.as_fd());
        // The memory of other threads must not count against the child's limit.
        let inherited = || has_threads.then(data_bytes).flatten().unwrap_or(0);
        let memory_bytes = || self.settings.memory_bytes.saturating_add(inherited());
        let pid = sys::fork(output_fd, memory_bytes, || {
            let value = (self.work)(&job, Reporter(value_writer.clone()));
            let mut out = io::BufWriter::new(&*value_writer);
            let sent = serde_json::to_writer(&mut out, &value).map_err(io::Error::from);
            let Err(error) = sent.and_then(|()| out.flush()) else { return 0 };
            eprintln!("cannot send the result to the parent: {error}");
            EXIT_NO_RESULT
        });
        drop((value_writer, output_writer, guard));

        let pid = pid.map_err(system("fork"))?;
        self.children.push(Child {
            number,
            job,
            pid,
            started: Instant::now(),
            first_deadlock,
            detector: has_threads.then(|| Detector::new(pid)),
            value: PipeReader::new(value, usize::MAX),
            output: PipeReader::new(output, OUTPUT_BYTES_MAX),
        });
        Ok(())
    }

    /// Returns an event that has already occurred, and replaces a deadlocked child.
    fn take_event(&mut self) -> Result<Option<PoolEvent<T>>, ForkError> {
        for (index, child) in self.children.iter_mut().enumerate() {
            let elapsed = child.started.elapsed();
            if let Some(progress) = progress::take(&mut child.value.buffer) {
                return Ok(Some(PoolEvent::Progress(child.number, progress)));
            }

            if child.value.has_ended || elapsed >= self.settings.real_time {
                let child = self.children.remove(index);
                return Ok(Some(PoolEvent::Ended(child.number, self.collect(child)?, elapsed)));
            }

            let may_retry = child.first_deadlock.is_none_or(|at| at.elapsed() < RETRY_MAX);
            if may_retry && child.detector.as_mut().is_some_and(Detector::is_deadlocked) {
                let Child { number, job, pid, first_deadlock, .. } = self.children.remove(index);
                kill_and_reap(pid);
                return self
                    .spawn(number, job, first_deadlock.or(Some(Instant::now())))
                    .map(|()| None);
            }
        }
        Ok(None)
    }

    /// Reads the children's output. Returns true if `interrupt` is readable.
    fn poll(
        &mut self,
        timeout: Duration,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<bool, ForkError> {
        let mut fds: Vec<PollFd<'_>> = Vec::with_capacity(2 * self.children.len() + 1);
        for child in &self.children {
            fds.push(child.value.poll_fd());
            fds.push(child.output.poll_fd());
        }
        fds.extend(interrupt.map(|fd| PollFd::from_borrowed_fd(fd, PollFlags::IN)));
        let timeout = Timespec::try_from(timeout).ok();
        match poll(&mut fds, timeout.as_ref()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(errno) => return Err(system("wait for children")(errno.into())),
        }
        let ready: Vec<bool> = fds.iter().map(|fd| !fd.revents().is_empty()).collect();
        drop(fds);
        for (index, child) in self.children.iter_mut().enumerate() {
            if ready[2 * index + 1] {
                child.output.read().map_err(system("read from a child"))?;
            }
            if ready[2 * index] {
                child.value.read().map_err(system("read from a child"))?;
            }
        }
        Ok(ready.get(2 * self.children.len()) == Some(&true))
    }

    /// Reaps a child and returns its outcome. Kills it first, unless it has exited.
    fn collect(&self, mut child: Child<J>) -> Result<ChildOutcome<T>, ForkError> {
        if !child.value.has_ended {
            let _ = kill_process(child.pid, Signal::KILL);
        }
        let status = reap(child.pid).map_err(system("wait for a child"))?;
        child.output.read().map_err(system("read from a child"))?;
        let mut message = child.output.text();
        let bytes: Vec<u8> = child.value.buffer.into();
        let failure = match (status.exit_status(), status.terminating_signal()) {
            _ if !child.value.has_ended => ChildFailure::Hung(self.settings.real_time),
            (Some(0), _) => match serde_json::from_slice(&bytes) {
                Ok(value) => return Ok(ChildOutcome::Value(value)),
                Err(error) => {
                    message += &format!("cannot parse the child's result: {error}");
                    ChildFailure::Exited(EXIT_NO_RESULT)
                }
            },
            (_, Some(libc::SIGABRT)) if message.contains(NO_MEMORY) => {
                ChildFailure::Memory(self.settings.memory_bytes)
            }
            (_, Some(signal)) => ChildFailure::Aborted(signal),
            (status, None) => ChildFailure::Exited(status.unwrap_or(EXIT_NO_RESULT)),
        };
        Ok(ChildOutcome::Failed(failure, message))
    }
}

impl<J, T> Drop for ChildPool<'_, J, T> {
    fn drop(&mut self) {
        for child in &self.children {
            kill_and_reap(child.pid);
        }
    }
}

/// Kills and reaps a child, which may already have exited.
fn kill_and_reap(pid: Pid) {
    // The child has not been reaped yet, so its pid cannot have been reused.
    let _ = kill_process(pid, Signal::KILL);
    let _ = reap(pid);
}

/// Returns the size of this process's private writable mappings, which `RLIMIT_DATA` limits.
fn data_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmData:"))?;
    Some(size.trim_end_matches("kB").trim().parse::<u64>().ok()? * 1024)
}

fn reap(pid: Pid) -> io::Result<WaitStatus> {
    loop {
        match waitpid(Some(pid), WaitOptions::empty()) {
            Ok(Some((_, status))) => return Ok(status),
            Ok(None) | Err(Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
}

/// The non-blocking read end of a pipe from a child, with its buffered data.
#[derive(Debug)]
struct PipeReader {
    file: File,
    buffer: VecDeque<u8>,
    capacity: usize,
    has_ended: bool,
}

impl PipeReader {
    fn new(fd: OwnedFd, capacity: usize) -> Self {
        Self { file: fd.into(), buffer: VecDeque::new(), capacity, has_ended: false }
    }

    fn poll_fd(&self) -> PollFd<'_> {
        PollFd::new(&self.file, PollFlags::IN)
    }

    fn read(&mut self) -> io::Result<()> {
        let mut chunk = [0; 16 * 1024];
        loop {
            match self.file.read(&mut chunk) {
                Ok(0) => {
                    self.has_ended = true;
                    return Ok(());
                }
                Ok(length) => {
                    self.buffer.extend(&chunk[..length]);
                    let surplus = self.buffer.len().saturating_sub(self.capacity);
                    self.buffer.drain(..surplus);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn text(mut self) -> String {
        String::from_utf8_lossy(self.buffer.make_contiguous()).into_owned()
    }
}

/// Creates a pipe and returns its non-blocking read end and its write end.
fn pipe() -> Result<(OwnedFd, OwnedFd), ForkError> {
    let make = || {
        let (out, into) = pipe_with(PipeFlags::CLOEXEC)?;
        fcntl_setfl(&out, OFlags::NONBLOCK)?;
        Ok::<_, Errno>((out, into))
    };
    make().map_err(|errno| system("create a pipe")(errno.into()))
}

fn system(what: &'static str) -> impl FnOnce(io::Error) -> ForkError {
    move |cause| ForkError { what, cause }
}
