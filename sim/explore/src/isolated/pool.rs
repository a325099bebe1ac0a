//! A pool of child processes: starts them, waits with `poll`, and kills them at their deadline.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::marker::PhantomData;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::io::Errno;
use rustix::pipe::{PipeFlags, pipe_with};
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process, waitpid};
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_host::Mutex;

use super::{ChildFailure, ChildLimits, ChildOutcome, ForkError, sys};

/// Number of output bytes retained per child. The tail is retained, because it holds the failure
/// reason.
const OUTPUT_BYTES_MAX: usize = 4096;

/// Held in tests from creating a child's pipes until the parent has closed their write ends.
/// Otherwise a child forked by another test would inherit them, and the parent would never read
/// EOF.
static FORKING: Mutex<()> = Mutex::new(()); // process-wide: holds no data

/// Exit status of a child that cannot return its result.
const EXIT_NO_RESULT: i32 = 102;

/// The message that `std::alloc::handle_alloc_error` prints before it aborts.
const NO_MEMORY: &str = "memory allocation of ";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PoolEvent<K, T> {
    /// The child with this key has exited.
    Ended(K, ChildOutcome<T>),
    /// The deadline passed to `wait` was reached.
    Timeout,
    /// The interrupt file descriptor is readable.
    Interrupt,
    Empty,
}

/// Running child processes, each identified by a key. Dropping the pool kills them.
#[derive(Debug)]
pub struct ChildPool<K, T> {
    limits: ChildLimits,
    /// Whether this is a test process, which has other threads and captures output itself.
    is_in_test: bool,
    children: Vec<Child<K>>,
    value: PhantomData<T>,
}

#[derive(Debug)]
struct Child<K> {
    key: K,
    pid: Pid,
    deadline: Instant,
    /// The pipe that carries the result. Only the child holds the write end, so EOF means that the
    /// child has exited.
    value: PipeReader,
    output: PipeReader,
}

impl<K, T> ChildPool<K, T> {
    pub fn new(limits: ChildLimits) -> Self {
        Self { limits, is_in_test: false, children: Vec::new(), value: PhantomData }
    }

    /// A pool for a [`super::TestPool`].
    pub(super) fn in_test(limits: ChildLimits) -> Self {
        let mut pool = Self::new(limits);
        pool.is_in_test = true;
        pool
    }

    pub fn len(&self) -> usize {
        self.children.len()
    }

    pub fn is_empty(&self) -> bool {
        self.children.is_empty()
    }
}

impl<K, T: Serialize + DeserializeOwned> ChildPool<K, T> {
    /// Starts a child process that runs `work`.
    ///
    /// # Errors
    ///
    /// Returns [`ForkError`] if the child cannot be started.
    pub fn start(&mut self, key: K, work: impl FnOnce() -> T) -> Result<(), ForkError> {
        self.spawn(key, work).map(drop)
    }

    /// Like [`Self::start`], and returns the child's pid.
    pub(super) fn spawn(&mut self, key: K, work: impl FnOnce() -> T) -> Result<Pid, ForkError> {
        // The child would inherit unflushed output and write it again.
        io::stdout().flush().map_err(system("write"))?;
        let _guard =
            if self.is_in_test { Some(FORKING.lock()) } else { check_threads().map(|()| None)? };
        let (value, value_writer) = pipe()?;
        let (output, output_writer) = pipe()?;
        let deadline = Instant::now() + self.limits.real_time;
        let output_fd = (!self.is_in_test).then_some(output_writer.as_fd());
        // The child inherits the memory of all other tests, which must not count against its limit.
        let inherited = || self.is_in_test.then(data_bytes).flatten().unwrap_or(0);
        let memory_bytes = || self.limits.memory_bytes.saturating_add(inherited());
        let pid = sys::fork(output_fd, memory_bytes, || {
            let value = work();
            let mut out = io::BufWriter::new(File::from(value_writer));
            let sent = serde_json::to_writer(&mut out, &value)
                .map_err(io::Error::from)
                .and_then(|()| out.flush());
            // Keep the pipe open until exit, because the parent treats EOF as the child's exit.
            std::mem::forget(out);
            let Err(error) = sent else { return 0 };
            eprintln!("cannot send the result to the parent: {error}");
            EXIT_NO_RESULT
        });
        let pid = pid.map_err(system("fork"))?;
        self.children.push(Child {
            key,
            pid,
            deadline,
            value: PipeReader::new(value, usize::MAX),
            output: PipeReader::new(output, OUTPUT_BYTES_MAX),
        });
        Ok(pid)
    }

    /// Blocks until a child exits, `interrupt` becomes readable, or `until` is reached.
    ///
    /// # Errors
    ///
    /// Returns [`ForkError`] if polling, reading or reaping fails.
    pub fn wait(
        &mut self,
        until: Option<Instant>,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<PoolEvent<K, T>, ForkError> {
        while !self.children.is_empty() {
            let now = Instant::now();
            if let Some(late) = self.children.iter().position(|child| child.deadline <= now) {
                let child = self.children.remove(late);
                return self.kill(child);
            }
            if until.is_some_and(|until| until <= now) {
                return Ok(PoolEvent::Timeout);
            }
            let deadlines = self.children.iter().map(|child| child.deadline);
            let next = deadlines.chain(until).min().unwrap_or(now);
            let (ended, is_interrupted) = self.poll(next - now, interrupt)?;
            if let Some(index) = ended {
                let child = self.children.remove(index);
                return self.collect_exited(child);
            }
            if is_interrupted {
                return Ok(PoolEvent::Interrupt);
            }
        }
        Ok(PoolEvent::Empty)
    }

    /// Kills the children whose keys fail the predicate. They produce no further events.
    pub fn retain(&mut self, is_wanted: impl Fn(&K) -> bool) {
        self.children.retain(|child| {
            let is_wanted = is_wanted(&child.key);
            if !is_wanted {
                kill_and_reap(child.pid);
            }
            is_wanted
        });
    }

    /// Reads the children's output. Returns the index of the first child that exited, and whether
    /// `interrupt` is readable.
    fn poll(
        &mut self,
        timeout: Duration,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<(Option<usize>, bool), ForkError> {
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
                if child.value.has_ended {
                    return Ok((Some(index), false));
                }
            }
        }
        Ok((None, ready.get(2 * self.children.len()) == Some(&true)))
    }

    /// Kills a child that has exceeded its time limit.
    fn kill(&self, child: Child<K>) -> Result<PoolEvent<K, T>, ForkError> {
        kill_and_reap(child.pid);
        let mut message = child.output;
        message.read().map_err(system("read from a child"))?;
        let why = ChildFailure::Hung(self.limits.real_time);
        Ok(PoolEvent::Ended(child.key, ChildOutcome::Failed(why, message.text())))
    }

    /// Reaps an exited child and returns its outcome.
    fn collect_exited(&self, mut child: Child<K>) -> Result<PoolEvent<K, T>, ForkError> {
        let status = reap(child.pid).map_err(system("wait for a child"))?;
        child.output.read().map_err(system("read from a child"))?;
        let mut message = child.output.text();
        let bytes: Vec<u8> = child.value.buffer.into();
        let failure = match (status.exit_status(), status.terminating_signal()) {
            (Some(0), _) => match serde_json::from_slice(&bytes) {
                Ok(value) => return Ok(PoolEvent::Ended(child.key, ChildOutcome::Value(value))),
                Err(error) => {
                    message += &format!("cannot parse the child's result: {error}");
                    ChildFailure::Exited(EXIT_NO_RESULT)
                }
            },
            (_, Some(libc::SIGABRT)) if message.contains(NO_MEMORY) => {
                ChildFailure::Memory(self.limits.memory_bytes)
            }
            (_, Some(signal)) => ChildFailure::Aborted(signal),
            (status, None) => ChildFailure::Exited(status.unwrap_or(EXIT_NO_RESULT)),
        };
        Ok(PoolEvent::Ended(child.key, ChildOutcome::Failed(failure, message)))
    }
}

impl<K, T> Drop for ChildPool<K, T> {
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

/// How long to wait for an exited thread to disappear from `/proc/self/task`.
const THREAD_EXIT_TIMEOUT: Duration = Duration::from_millis(200);

/// Returns an error if the process has more than one thread.
fn check_threads() -> Result<(), ForkError> {
    let started = Instant::now();
    loop {
        let tasks = std::fs::read_dir("/proc/self/task").map_err(system("read /proc/self/task"))?;
        match tasks.count() {
            1 => return Ok(()),
            count if started.elapsed() >= THREAD_EXIT_TIMEOUT => {
                return Err(ForkError::Threads { count });
            }
            _ => {
                let millisecond = Timespec { tv_sec: 0, tv_nsec: 1_000_000 };
                let _ = poll(&mut [], Some(&millisecond));
            }
        }
    }
}

fn system(what: &'static str) -> impl FnOnce(io::Error) -> ForkError {
    move |source| ForkError::System { what, source }
}
