//! Turns termination signals into a pollable file descriptor, so that a sweep can kill its children
//! and print partial results.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

/// A socket that becomes readable on SIGINT, SIGTERM or SIGHUP. Once it is created, those signals
/// no longer terminate the process.
pub(crate) struct InterruptSignal(UnixStream);

impl InterruptSignal {
    pub(crate) fn new() -> io::Result<Self> {
        let (out, into) = UnixStream::pair()?;
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            signal_hook::low_level::pipe::register(signal, into.try_clone()?)?;
        }
        Ok(Self(out))
    }
}

impl AsFd for InterruptSignal {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
