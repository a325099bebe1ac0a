//! Spawns a guest. Between `clone` and `execve` the child runs a precomputed list of syscalls.

mod spawner;

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{OwnedFd, RawFd};
use std::path::PathBuf;

use crate::sys::fork::{Step, StepError, pad_args};

pub(crate) use spawner::{ProcessNamespaces, Spawner};

pub(crate) const AT_FDCWD: u64 = libc::AT_FDCWD as u64;

/// The syscalls that a new child runs before it becomes the guest, and the buffers they point to.
#[derive(Default)]
pub(crate) struct SpawnPlan {
    steps: Vec<Step>,
    data: Vec<Vec<u8>>,
    /// Up to two files, each with the standard fds that refer to it in the child.
    streams: Vec<(OwnedFd, &'static [RawFd])>,
    /// The mount points of the simulated disks that the steps use.
    pub(crate) disks: BTreeSet<PathBuf>,
}

/// An error from creating the guest process, or from a setup step up to `execve`.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    #[error("cannot spawn a traced process")]
    Process(#[source] io::Error),
    #[error("cannot {0}")]
    Step(String, #[source] io::Error),
    /// The program cannot be executed, or its working directory cannot be entered.
    #[error("cannot {0}")]
    Program(String, #[source] io::Error),
}

impl SpawnError {
    /// Returns the error of the syscall that failed.
    pub fn io_error(&self) -> &io::Error {
        let (Self::Process(error) | Self::Step(_, error) | Self::Program(_, error)) = self;
        error
    }
}

impl From<io::Error> for SpawnError {
    fn from(error: io::Error) -> Self {
        Self::Process(error)
    }
}

impl From<StepError> for SpawnError {
    fn from(StepError { what, number, error }: StepError) -> Self {
        match what {
            Some(what) if matches!(number, Some(libc::SYS_chdir | libc::SYS_execve)) => {
                Self::Program(what, error)
            }
            Some(what) => Self::Step(what, error),
            None => Self::Process(error),
        }
    }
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

    /// Makes the standard fds in `targets` refer to `file` before the first step.
    pub(crate) fn redirect(mut self, file: OwnedFd, targets: &'static [RawFd]) -> Self {
        self.streams.push((file, targets));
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

    /// Adds a seccomp filter. It is installed before the plan's other filters, or as the next step
    /// if there are none.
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
}
