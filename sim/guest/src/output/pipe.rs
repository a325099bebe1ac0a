//! Forwards a guest's stdout and stderr to the host's log.

use std::collections::{BTreeSet, VecDeque};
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
    pub(crate) exit_message: String,
    /// Warnings already logged, so that each is logged only once.
    warnings: BTreeSet<String>,
    /// The lines that have not been checked against failpoints yet, while events are observed.
    pub(crate) captured: Option<Vec<String>>,
    recent_lines: VecDeque<RecentLine>,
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
        let exit_message = "no output".to_owned();
        Self {
            pipe,
            log,
            line: Vec::new(),
            line_writer: 0,
            writer: 0,
            earlier_writers: VecDeque::new(),
            read_bytes: 0,
            exit_message,
            warnings: BTreeSet::new(),
            captured: None,
            recent_lines: VecDeque::new(),
        }
    }

    /// Creates a pipe for a command's stdout or stderr. Returns its reader and its write end.
    pub(crate) fn for_command(log: StandardOutput) -> io::Result<(Self, OwnedFd)> {
        let (reader, writer) = fd::output_pipe(COMMAND_PIPE_BYTES)?;
        Ok((Self::new(reader, log), writer))
    }

    /// Logs a denied operation or exceeded limit once, and records it as the likely cause if the
    /// guest exits.
    pub(crate) fn warn_denied(&mut self, diagnostic: String) {
        if self.warnings.insert(diagnostic.clone()) {
            self.log.line(&format!("squall: {diagnostic}"));
            self.exit_message = diagnostic;
        }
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
            let is_error = |text: &str| {
                let text = text.to_lowercase();
                ["error", "exception", "fatal", "panic"].iter().any(|word| text.contains(word))
            };
            // Many programs log the cause of their exit and then further lines.
            if !text.trim().is_empty() && (is_error(text) || !is_error(&self.exit_message)) {
                self.exit_message = text.trim().to_owned();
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
