//! Finds the database that served a request by following the proxy's log. Only one request is in
//! flight, so all connections logged after it was sent belong to it.
//!
//! HAProxy logs a connection when it closes (`option tcplog`), so a backend that pools its
//! connections produces no record per request.

mod record;

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::net::unix::pipe;
use tokio::time::{Instant, sleep, timeout_at};

use record::ConnectionRecord;

pub(super) enum LogSource {
    File(PathBuf),
    /// A `sh` command that streams the log to stdout.
    Command(String),
}

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A log command may start by printing old lines. Its output is discarded until it has printed
/// nothing for this duration.
const QUIET: Duration = Duration::from_millis(500);
const SETTLE_MAX: Duration = Duration::from_secs(3);
/// How long to wait for more log records after a request's first one, since a request may open
/// several connections.
const FURTHER: Duration = Duration::from_millis(50);
/// Maximum line length. HAProxy's default limit (`len`) is 1024 bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

pub(super) struct ProxyLog {
    input: Input,
    /// The incomplete last line.
    rest: Vec<u8>,
    /// The prefix of server names in the log: `POOL/`.
    prefix: String,
    /// Number of records skipped because they predate the current request.
    pub(super) stale: u64,
}

enum Input {
    File(File),
    Command { pipe: pipe::Receiver, _running: Running },
}

/// A child process whose process group is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // The process may already have exited.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        drop(self.0.wait());
    }
}

impl ProxyLog {
    pub(super) async fn follow(source: &LogSource, pool: &str) -> io::Result<Self> {
        let input = match source {
            LogSource::File(path) => {
                let open = File::open(path).and_then(|mut file| {
                    file.seek(SeekFrom::End(0))?;
                    Ok(file)
                });
                Input::File(open.map_err(|error| {
                    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
                })?)
            }
            LogSource::Command(command) => {
                let mut child = Command::new("sh")
                    .args(["-c", command])
                    // Use a separate process group, so that we can kill all of it and terminal
                    // signals do not.
                    .process_group(0)
                    .stdin(Stdio::null())
                    .stdout(Stdio::piped())
                    .spawn()?;
                let output = child.stdout.take().map(OwnedFd::from);
                let running = Running(child);
                let output =
                    output.ok_or_else(|| io::Error::other("the log command has no stdout"))?;
                Input::Command { pipe: pipe::Receiver::from_owned_fd(output)?, _running: running }
            }
        };
        let mut log = Self { input, rest: Vec::new(), prefix: format!("{pool}/"), stale: 0 };
        if matches!(source, LogSource::Command(_)) {
            log.settle().await?;
        }
        Ok(log)
    }

    /// Discards everything logged so far.
    pub(super) fn discard_pending(&mut self) -> io::Result<()> {
        while !self.read()?.is_empty() {}
        Ok(())
    }

    /// Returns the servers of connections that were accepted after `since` and are logged from now
    /// on. Returns an empty list if no record arrives within `within`.
    pub(super) async fn servers(
        &mut self,
        since: SystemTime,
        within: Duration,
    ) -> io::Result<Vec<String>> {
        let mut deadline = Instant::now() + within;
        let mut servers: Vec<String> = Vec::new();
        loop {
            for line in self.read()? {
                let Some(record) = ConnectionRecord::parse(&line, &self.prefix) else {
                    continue;
                };
                if record.is_older_than(since) {
                    self.stale += 1;
                    continue;
                }
                if servers.is_empty() {
                    deadline = deadline.min(Instant::now() + FURTHER);
                }
                if !servers.contains(&record.server) {
                    servers.push(record.server);
                }
            }
            if timeout_at(deadline, self.wait_readable()).await.is_err() {
                return Ok(servers);
            }
        }
    }

    async fn settle(&mut self) -> io::Result<()> {
        let end = Instant::now() + SETTLE_MAX;
        while timeout_at(end.min(Instant::now() + QUIET), self.wait_readable()).await.is_ok() {
            self.discard_pending()?;
        }
        Ok(())
    }

    /// Waits until there may be more to read.
    async fn wait_readable(&self) {
        match &self.input {
            Input::File(_) => sleep(POLL_INTERVAL).await,
            Input::Command { pipe, .. } => {
                // The next read reports any error.
                drop(pipe.readable().await);
            }
        }
    }

    /// Returns the complete lines that have not been read yet.
    fn read(&mut self) -> io::Result<Vec<String>> {
        let mut buffer = [0; 16 << 10];
        let got = match &mut self.input {
            Input::File(file) => {
                // Log rotation truncated the file, so restart from its beginning.
                if file.metadata()?.len() < file.stream_position()? {
                    file.seek(SeekFrom::Start(0))?;
                    self.rest.clear();
                }
                file.read(&mut buffer)?
            }
            Input::Command { pipe, .. } => match pipe.try_read(&mut buffer) {
                Ok(0) => {
                    return Err(io::Error::other("the log command has exited"));
                }
                Ok(got) => got,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
                Err(error) => return Err(error),
            },
        };
        self.rest.extend_from_slice(&buffer[..got]);
        let mut lines = Vec::new();
        while let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.rest.drain(..=end).collect();
            lines.push(String::from_utf8_lossy(&line).trim_end().to_owned());
        }
        if self.rest.len() > LINE_BYTES_MAX {
            self.rest.clear();
        }
        Ok(lines)
    }
}
