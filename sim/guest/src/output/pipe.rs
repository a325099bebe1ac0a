//! Forwards a guest's stdout or stderr to the host's log.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;

use squall_antithesis::{TEXT_LINE_MAX_BYTES, is_line_complete};
use squall_host::output::StandardOutput;

use crate::fd;
use crate::processes::ProcessId;
use crate::sys::host_ns;

/// Capacity of a command's pipes. Linux limits the total per user, and many commands run at once.
const COMMAND_PIPE_BYTES: usize = 128 << 10;

const RECENT_LINES_MAX: usize = 1_024;
const RECENT_LINE_MAX_BYTES: usize = 256;

pub(crate) struct GuestOutput {
    pipe: File,
    log: StandardOutput,
    line: Vec<u8>,
    /// The process that wrote the last byte of `line`.
    line_writer: ProcessId,
    /// The process that may be writing to the pipe.
    writer: ProcessId,
    /// Earlier writers, each with the offset in the stream at which its data ends.
    earlier_writers: VecDeque<(ProcessId, u64)>,
    read_bytes: u64,
    /// The last output line that looks like an error, or else the last line. Used in exit errors.
    pub(super) exit_line: Option<ExitLine>,
    /// The lines that have not been checked against failpoints yet, while events are observed.
    pub(crate) captured: Option<Vec<String>>,
    recent_lines: VecDeque<RecentLine>,
}

pub(super) struct ExitLine {
    pub(super) text: String,
    pub(super) is_error: bool,
    pub(super) read_ns: u64,
}

struct RecentLine {
    /// The offset in the stream at which the line ends.
    end_bytes: u64,
    /// The host's monotonic time when the line was read.
    read_ns: u64,
    writer: ProcessId,
    prefix: String,
}

impl GuestOutput {
    pub(super) fn new(pipe: File, log: StandardOutput) -> Self {
        Self {
            pipe,
            log,
            line: Vec::new(),
            line_writer: 0,
            writer: 0,
            earlier_writers: VecDeque::new(),
            read_bytes: 0,
            exit_line: None,
            captured: None,
            recent_lines: VecDeque::new(),
        }
    }

    /// Creates a pipe for a command's stdout or stderr. Returns its reader and its write end.
    pub(crate) fn for_command(log: StandardOutput) -> io::Result<(Self, OwnedFd)> {
        let (reader, writer) = fd::output_pipe(COMMAND_PIPE_BYTES)?;
        Ok((Self::new(reader, log), writer))
    }

    pub(super) fn warn(&mut self, diagnostic: String) {
        self.log.line(&format!("squall: {diagnostic}"));
        self.exit_line = Some(ExitLine::new(diagnostic));
    }

    /// Attributes the data that is written from now on to `process`. The pipe is not read, because
    /// that would change when its writers block.
    pub(super) fn set_writer(&mut self, process: ProcessId) {
        let previous = std::mem::replace(&mut self.writer, process);
        if previous != process
            && let Ok(unread_bytes @ 1..) = rustix::io::ioctl_fionread(&self.pipe)
        {
            self.earlier_writers.push_back((previous, self.read_bytes + unread_bytes));
        }
    }

    /// Forwards the guest's output to the host's log, line by line. Returns false at EOF.
    pub(crate) fn forward(&mut self) -> bool {
        self.forward_with(|_| ())
    }

    /// Like [`Self::forward`], and passes each line to `inspect`.
    pub(crate) fn forward_with(&mut self, mut inspect: impl FnMut(&str)) -> bool {
        let mut bytes = [0_u8; 4096];
        while let Ok(length) = self.pipe.read(&mut bytes) {
            if length == 0 {
                return false;
            }
            for piece in bytes[..length].split_inclusive(|byte| *byte == b'\n') {
                self.line.extend(piece);
                self.read_bytes += piece.len() as u64;
                while self.earlier_writers.front().is_some_and(|(_, end)| *end < self.read_bytes) {
                    self.earlier_writers.pop_front();
                }
                self.line_writer =
                    self.earlier_writers.front().map_or(self.writer, |(writer, _)| *writer);
                if is_line_complete(&self.line) {
                    inspect(&String::from_utf8_lossy(&self.line));
                    self.end_line();
                }
            }
        }
        true
    }

    pub(crate) fn end_line(&mut self) {
        let line = std::mem::take(&mut self.line);
        if !line.is_empty() {
            let text = String::from_utf8_lossy(&line);
            let text = text.trim_end_matches(['\n', '\r']);
            self.log.set_writer(self.line_writer as u32);
            self.log.line(text);
            if let Some(lines) = &mut self.captured {
                lines.push(text.to_owned());
            }
            if !text.trim().is_empty() {
                self.remember_line(text);
            }
            let text = &text[..text.floor_char_boundary(TEXT_LINE_MAX_BYTES)];
            let line = ExitLine::new(text.trim().to_owned());
            // Many programs log the cause of their exit and then further lines.
            let has_error = self.exit_line.as_ref().is_some_and(|it| it.is_error);
            if !line.text.is_empty() && (line.is_error || !has_error) {
                self.exit_line = Some(line);
            }
        }
    }

    fn remember_line(&mut self, text: &str) {
        if self.recent_lines.len() == RECENT_LINES_MAX {
            self.recent_lines.pop_front();
        }
        self.recent_lines.push_back(RecentLine {
            end_bytes: self.read_bytes,
            read_ns: host_ns(libc::CLOCK_MONOTONIC),
            writer: self.line_writer,
            prefix: text[..text.floor_char_boundary(RECENT_LINE_MAX_BYTES)].to_owned(),
        });
    }

    /// Returns the start of the last line that a process wrote within the first `bytes` of the
    /// stream, unless it was read more than `age_ns` ago. Also returns when it was read.
    pub(crate) fn line_before(
        &self,
        writer: ProcessId,
        bytes: u64,
        age_ns: u64,
    ) -> Option<(u64, String)> {
        let mut lines = self.recent_lines.iter();
        let line = lines.rfind(|line| line.writer == writer && line.end_bytes <= bytes)?;
        (host_ns(libc::CLOCK_MONOTONIC) - line.read_ns <= age_ns)
            .then(|| (line.read_ns, line.prefix.clone()))
    }

    /// Returns the length of the stream, including the data that has not been read.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.read_bytes + fd::unread_bytes(&self.pipe)
    }

    pub(crate) fn is_same_pipe(&self, file: &OwnedFd) -> bool {
        let stats = rustix::fs::fstat(&self.pipe).ok().zip(rustix::fs::fstat(file).ok());
        stats
            .is_some_and(|(pipe, other)| (pipe.st_dev, pipe.st_ino) == (other.st_dev, other.st_ino))
    }

    /// Returns the device number of the kernel's pipefs.
    pub(crate) fn pipefs_device(&self) -> u64 {
        rustix::fs::fstat(&self.pipe).map_or(0, |stat| stat.st_dev)
    }
}

impl ExitLine {
    fn new(text: String) -> Self {
        let lower = text.to_lowercase();
        let is_error = ["error", "exception", "fatal", "panic"].iter().any(|it| lower.contains(it));
        Self { text, is_error, read_ns: host_ns(libc::CLOCK_MONOTONIC) }
    }
}
