//! Forwards lines to the stdin of a command.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::task::{Context, Poll};

use rustix::pipe::{PipeFlags, pipe_with};
use tokio::sync::mpsc;

pub(crate) struct GuestInput {
    lines: mpsc::Receiver<String>,
    pipe: File,
    /// Keeps the pipe open, so that a write after the command's exit does not raise SIGPIPE.
    _reader: OwnedFd,
    /// The data that did not fit into the pipe.
    unwritten: Vec<u8>,
}

impl GuestInput {
    /// Creates a pipe for a command's stdin. Returns its writer and its read end.
    pub(crate) fn new(lines: mpsc::Receiver<String>) -> io::Result<(Self, OwnedFd)> {
        let (reader, writer) = pipe_with(PipeFlags::CLOEXEC)?;
        rustix::io::ioctl_fionbio(&writer, true)?;
        let _reader = reader.try_clone()?;
        Ok((Self { lines, pipe: writer.into(), _reader, unwritten: Vec::new() }, reader))
    }

    /// Writes as much of the received lines as the pipe accepts. The next line wakes the task.
    pub(super) fn forward(&mut self, cx: &mut Context<'_>) {
        loop {
            if self.unwritten.is_empty() {
                let Poll::Ready(Some(line)) = self.lines.poll_recv(cx) else { return };
                self.unwritten = (line + "\n").into_bytes();
            }
            let Ok(length) = self.pipe.write(&self.unwritten) else { return };
            self.unwritten.drain(..length);
        }
    }
}
