//! The client's connection to one pod: an upload unless the pod has the payload, and then a session with the worker.

use std::fs::File;
use std::io::{self, Seek};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::process::Stdio;
use std::time::{Duration, Instant};

use squall_subprocess::Subprocess;
use squall_subprocess::kubectl::Kubectl;

use super::payload::{LAUNCHER, PROBE, UNPACK};
use super::protocol::{LineReader, Request, send};

/// Maximum time without progress in each stage. Planning can include a discovery run and a baseline
/// run. A ready worker sends heartbeats, which stop when its node is lost.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(120);
const PLANNING_TIMEOUT: Duration = Duration::from_secs(3_600);
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Connection {
    process: Subprocess,
    stage: Stage,
    reader: LineReader,
    last_progress: Instant,
}

enum Stage {
    /// Checks whether the pod has the payload.
    Probing,
    /// `archive` shares its file offset with kubectl's stdin.
    Uploading {
        archive: File,
        offset: u64,
    },
    Planning,
    Ready,
    /// The worker's stdout has ended, and kubectl is about to exit.
    Closed {
        was_ready: bool,
    },
}

impl Connection {
    pub(super) fn open(kubectl: &Kubectl, pod: &str) -> io::Result<Self> {
        let args = [&["exec", pod, "--"][..], &PROBE].concat();
        Ok(Self::new(kubectl.spawn_with(&args, Stdio::null(), Stdio::null())?, Stage::Probing))
    }

    fn upload(kubectl: &Kubectl, pod: &str, archive: &File) -> io::Result<Self> {
        // Unlike a duplicated fd, a reopened file has its own offset.
        let archive = File::open(format!("/proc/self/fd/{}", archive.as_raw_fd()))?;
        let args = [&["exec", "--stdin", pod, "--"][..], &UNPACK].concat();
        let process = kubectl.spawn_with(&args, archive.try_clone()?.into(), Stdio::null())?;
        Ok(Self::new(process, Stage::Uploading { archive, offset: 0 }))
    }

    fn start_worker(kubectl: &Kubectl, pod: &str) -> io::Result<Self> {
        let args = ["exec", "--stdin", pod, "--", "sh", LAUNCHER];
        Ok(Self::new(kubectl.spawn_with(&args, Stdio::piped(), Stdio::piped())?, Stage::Planning))
    }

    fn new(process: Subprocess, stage: Stage) -> Self {
        Self { process, stage, reader: LineReader::default(), last_progress: Instant::now() }
    }

    /// Returns true during the upload, and before it.
    pub(super) fn is_uploading(&self) -> bool {
        matches!(self.stage, Stage::Probing | Stage::Uploading { .. })
    }

    /// Returns true if the worker has become ready, even if it has exited since.
    pub(super) fn was_ready(&self) -> bool {
        matches!(self.stage, Stage::Ready | Stage::Closed { was_ready: true })
    }

    pub(super) fn set_ready(&mut self) {
        self.stage = Stage::Ready;
        // The client has printed the same notes and warnings during its own planning.
        self.process.clear_stderr();
    }

    /// Returns the fd that is readable when the worker has sent data.
    pub(super) fn output(&self) -> Option<BorrowedFd<'_>> {
        self.process.child.stdout.as_ref().map(AsFd::as_fd)
    }

    /// Reads from the readable [output](Self::output), and returns the complete messages.
    pub(super) fn receive(&mut self) -> io::Result<Vec<Vec<u8>>> {
        let Some(stdout) = &self.process.child.stdout else { return Ok(Vec::new()) };
        self.last_progress = Instant::now();
        let lines = self.reader.read(stdout)?;
        if lines.is_none() {
            self.process.child.stdout = None;
            self.stage = Stage::Closed { was_ready: self.was_ready() };
        }
        Ok(lines.unwrap_or_default())
    }

    pub(super) fn send(&mut self, request: &Request) {
        if let Some(stdin) = &mut self.process.child.stdin {
            // This fails only if kubectl has exited, which `advance` reports.
            drop(send(stdin, request));
        }
    }

    /// Starts the next stage when one has ended. Returns the reason if the connection is lost.
    pub(super) fn advance(
        &mut self,
        kubectl: &Kubectl,
        pod: &str,
        archive: &File,
    ) -> Result<(), String> {
        // Results can remain in the pipe after kubectl has exited.
        if self.output().is_none()
            && let Some(ended) = self.process.try_wait()?
        {
            let next = match (&self.stage, ended.status.success()) {
                (Stage::Probing | Stage::Uploading { .. }, true) => {
                    Self::start_worker(kubectl, pod)
                }
                (Stage::Probing, false) => Self::upload(kubectl, pod, archive),
                _ => return Err(ended.last_errors().unwrap_or("the connection closed".into())),
            };
            *self = next.map_err(|error| error.to_string())?;
        }
        let timeout = match &mut self.stage {
            Stage::Uploading { archive, offset } => {
                let position = archive.stream_position().unwrap_or(*offset);
                if position != *offset {
                    (*offset, self.last_progress) = (position, Instant::now());
                }
                UPLOAD_TIMEOUT
            }
            Stage::Probing => UPLOAD_TIMEOUT,
            Stage::Planning => PLANNING_TIMEOUT,
            Stage::Ready | Stage::Closed { .. } => HEARTBEAT_TIMEOUT,
        };
        if self.last_progress.elapsed() > timeout {
            return Err(format!("no response for {} s", timeout.as_secs()));
        }
        Ok(())
    }
}
