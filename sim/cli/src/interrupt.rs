//! Turns termination signals into a pollable file descriptor, so that an interrupted command can
//! stop its children and print partial results.

use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::{flag, low_level};
use squall_platform_common::is_hangup_ignored;
use squall_sweep::Stop;

use crate::exit::stopped;

/// Whether the signals have their default effect. Handlers are never unregistered, so those of an
/// earlier [`InterruptSignal`] must not terminate the process while a later one exists.
static IS_RELEASED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default); // process-wide: like signal dispositions

/// A socket that becomes readable on SIGINT, SIGTERM or SIGHUP. While it exists, those signals do
/// not terminate the process.
pub(crate) struct InterruptSignal {
    socket: UnixStream,
    received: Arc<AtomicUsize>,
}

impl InterruptSignal {
    pub(crate) fn new() -> io::Result<Self> {
        let (socket, writer) = UnixStream::pair()?;
        let this = Self { socket, received: Arc::default() };
        IS_RELEASED.store(false, Ordering::SeqCst);
        let hangup = (!is_hangup_ignored()).then_some(SIGHUP);
        for signal in [SIGINT, SIGTERM].into_iter().chain(hangup) {
            flag::register_conditional_default(signal, IS_RELEASED.clone())?;
            flag::register_usize(signal, this.received.clone(), signal as usize)?;
            low_level::pipe::register(signal, writer.try_clone()?)?;
        }
        Ok(this)
    }

    /// Blocks until a signal arrives, `deadline` is reached or [`Self::release`] is called. In the first two
    /// cases, calls `finish` and ends the process: with the signal, or as inconclusive. A
    /// second signal terminates the process immediately.
    fn wait(&self, deadline: Option<Instant>, finish: impl FnOnce()) {
        let timeout = deadline.map(|end| end.saturating_duration_since(Instant::now()));
        drop(self.socket.set_read_timeout(timeout.map(|it| it.max(Duration::from_millis(1)))));
        // Another error means that the socket was shut down.
        let result = (&self.socket).read_exact(&mut [0]);
        IS_RELEASED.store(true, Ordering::SeqCst);

        if let signal @ 1.. = self.received.load(Ordering::SeqCst) {
            finish();
            drop(low_level::emulate_default_handler(signal as i32));
        } else if result.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            finish();
            low_level::exit(stopped(Stop::Time) as i32);
        }
    }

    /// Restores the default effect of the signals.
    fn release(&self) {
        IS_RELEASED.store(true, Ordering::SeqCst);
        // This fails only if the socket is already shut down.
        drop(self.socket.shutdown(std::net::Shutdown::Read));
    }
}

impl Drop for InterruptSignal {
    fn drop(&mut self) {
        self.release();
    }
}

impl AsFd for InterruptSignal {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// While it exists, a termination signal or the deadline calls a function on a separate thread, and then ends the
/// process. A simulation cannot be cancelled, and the kernel removes its guests and their files.
pub(crate) struct OnSignal {
    signal: Arc<InterruptSignal>,
    thread: Option<JoinHandle<()>>,
}

impl OnSignal {
    pub(crate) fn new(
        deadline: Option<Instant>,
        finish: impl FnOnce() + Send + 'static,
    ) -> io::Result<Self> {
        let signal = Arc::new(InterruptSignal::new()?);
        let waiting = signal.clone();
        let thread = thread::Builder::new().spawn(move || waiting.wait(deadline, finish))?;
        Ok(Self { signal, thread: Some(thread) })
    }
}

impl Drop for OnSignal {
    fn drop(&mut self) {
        self.signal.release();
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// Makes this process end when its parent does. Fails if the parent, `pid`, has already exited.
pub(crate) fn exit_with_parent(pid: i32) -> io::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    if getppid().is_none_or(|parent| parent.as_raw_nonzero().get() != pid) {
        return Err(io::Error::other("the parent process has exited"));
    }
    Ok(())
}
