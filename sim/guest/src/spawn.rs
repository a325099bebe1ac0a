//! Spawns a guest. Between `clone` and `execve` the child runs a precomputed list of syscalls.

use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};

use rustix::pipe::{PipeFlags, pipe_with};

pub(crate) use crate::sys::fork::ProcessNamespaces;
use crate::sys::fork::{Step, fork_child, pad_args};
use crate::sys::signal;
use crate::tracee;

/// The syscalls that a new child runs before it becomes the guest, and the buffers they point to.
#[derive(Default)]
pub(crate) struct SpawnPlan {
    steps: Vec<Step>,
    data: Vec<Vec<u8>>,
    files: Vec<OwnedFd>,
}

/// An error from creating the guest process, or from a setup step up to `execve`.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    #[error("cannot spawn a traced process")]
    Process(#[source] io::Error),
    #[error("cannot {0}")]
    Step(String, #[source] io::Error),
}

impl SpawnPlan {
    pub(crate) fn add_c_string(&mut self, text: &str) -> u64 {
        // The kernel ignores everything after a NUL too.
        let bytes = text.bytes().take_while(|byte| *byte != 0);
        self.add_bytes(bytes.chain([0]).collect())
    }

    pub(crate) fn add_bytes(&mut self, bytes: Vec<u8>) -> u64 {
        let address = bytes.as_ptr() as u64;
        self.data.push(bytes);
        address
    }

    /// Stores a NULL-terminated array of C strings, as for execve(2), and returns its address.
    pub(crate) fn add_c_string_array(&mut self, texts: impl IntoIterator<Item = String>) -> u64 {
        let mut pointers: Vec<u64> =
            texts.into_iter().map(|text| self.add_c_string(&text)).collect();
        pointers.push(0);
        let bytes = pointers.iter().flat_map(|word| word.to_ne_bytes());
        self.add_bytes(bytes.collect())
    }

    /// Keeps an fd that the steps refer to open for the lifetime of the plan.
    pub(crate) fn keep_open(mut self, file: OwnedFd) -> Self {
        self.files.push(file);
        self
    }

    /// Appends a syscall that must succeed. `what` completes the error message "cannot …".
    pub(crate) fn require<const N: usize>(
        &mut self,
        what: impl Into<String>,
        number: i64,
        args: [u64; N],
    ) {
        self.push(Some(what.into()), number, pad_args(args), false);
    }

    pub(crate) fn attempt<const N: usize>(&mut self, number: i64, args: [u64; N]) {
        self.push(None, number, pad_args(args), false);
    }

    /// Appends a syscall that may fail and whose first argument is the most recently created fd.
    pub(crate) fn attempt_on_last_fd<const N: usize>(&mut self, number: i64, args: [u64; N]) {
        self.push(None, number, pad_args(args), true);
    }

    /// Adds a seccomp filter, which is installed just before the plan's own.
    pub(crate) fn add_filter(&mut self, filter: Vec<u8>) {
        let index = self.steps.iter().position(|step| step.number == libc::SYS_seccomp);
        let index = index.unwrap_or(self.steps.len());
        let program = [filter.len() as u64 / 8, self.add_bytes(filter)]; // struct sock_fprog
        let program = self.add_bytes(program.map(u64::to_ne_bytes).concat());
        let args = [libc::SECCOMP_SET_MODE_FILTER.into(), 0, program];
        self.require("install the seccomp filter", libc::SYS_seccomp, args);
        self.steps[index..].rotate_right(1);
    }

    fn push(&mut self, what: Option<String>, number: i64, args: [u64; 6], uses_last_fd: bool) {
        self.steps.push(Step { what, number, args, uses_last_fd });
    }

    /// Clones a traced child into the namespaces selected by `kinds`, waits for its `execve`, and
    /// returns its pid in our namespace. `prepare` is called with that pid before the child runs
    /// its first step.
    pub(crate) fn start(
        &self,
        home: ProcessNamespaces<'_>,
        kinds: i32,
        prepare: impl FnOnce(i32) -> io::Result<()>,
    ) -> Result<i32, SpawnError> {
        let pipe =
            || pipe_with(PipeFlags::CLOEXEC).map_err(|error| SpawnError::Process(error.into()));
        let (go_out, go_in) = pipe()?;
        let (news_out, news_in) = pipe()?;
        let others = self.fd_ranges_to_close([go_out.as_raw_fd(), news_in.as_raw_fd()]);
        let copied = crate::fork_lock::lock_for_fork();
        let process =
            fork_child(home, kinds, &self.steps, [go_out.as_fd(), news_in.as_fd()], &others)
                .map_err(SpawnError::Process)?;
        drop((go_out, news_in));
        // Wait until the child has closed its inherited fds or has exited.
        let _ = rustix::io::retry_on_intr(|| rustix::io::read(&news_out, &mut [0_u8]));
        drop(copied);
        let begun = tracee::seize(process).and_then(|()| prepare(process));
        let result = match begun {
            Ok(()) => self.wait_for_exec(&go_in, &news_out),
            Err(error) => Err(SpawnError::Process(error)),
        };
        if result.is_err() {
            signal::kill(process, libc::SIGKILL);
            while !matches!(
                tracee::wait(process, false),
                Some(tracee::ThreadStop::Exited { .. } | tracee::ThreadStop::Vanished)
            ) {}
        }
        result.map(|()| process)
    }

    /// Returns the ranges of fds that the child must close: all except those it needs.
    fn fd_ranges_to_close(&self, own: [RawFd; 2]) -> Vec<[u64; 2]> {
        let given = self.files.iter().map(AsRawFd::as_raw_fd);
        let mut needed: Vec<u64> = given.chain(own).map(|file| file as u64).collect();
        needed.sort_unstable();
        let mut ranges = Vec::new();
        let mut next = 3; // after stdin, stdout and stderr
        for file in needed {
            if file > next {
                ranges.push([next, file - 1]);
            }
            next = file + 1;
        }
        ranges.push([next, u32::MAX.into()]);
        ranges
    }

    /// Releases the child and waits until it calls `execve` or reports a failed step.
    fn wait_for_exec(&self, go: &OwnedFd, news: &OwnedFd) -> Result<(), SpawnError> {
        let process = |error: rustix::io::Errno| SpawnError::Process(error.into());
        rustix::io::write(go, b"!").map_err(process)?;
        let mut failed = [0_u8; 16];
        let length =
            rustix::io::retry_on_intr(|| rustix::io::read(news, &mut failed)).map_err(process)?;
        if length == 0 {
            return Ok(());
        }
        let (words, _) = failed.as_chunks::<8>();
        let [index, errno] = [0, 1].map(|at| u64::from_ne_bytes(words[at]));
        let step = &self.steps[index as usize];
        let error = io::Error::from_raw_os_error(errno as i32);
        let what = step.what.clone().unwrap_or_default();
        Err(SpawnError::Step(what, error))
    }
}
