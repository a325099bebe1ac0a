//! Reads the state of a stopped process for debugging, without changing it.
//!
//! This code runs on the simulation thread. It must not create a `HashMap`, which would change the
//! keys of all later ones, so it cannot use `object::ReadCache`.

mod core_file;
mod sysroot;
mod unwind;

use std::fs::{self, File};
use std::io;

use object::Object;

use crate::tracee::{self, Registers};
use crate::{proc, symbols};
pub use unwind::{NativeFrame, StackUnwinder};

/// A process whose threads are all stopped. It is valid until one of them is resumed.
#[derive(Clone)]
pub struct StoppedProcess {
    pid: i32,
    /// The pid in the process's own PID namespace.
    pub inner_pid: i32,
    pub name: String,
    /// The thread that has the signal, if any, and then the others in order of their tids.
    pub threads: Vec<StoppedThread>,
    /// The fatal signal that is about to be delivered, or 0.
    pub signal: i32,
}

#[derive(Clone)]
pub struct StoppedThread {
    tid: i32,
    /// The tid in the process's own PID namespace.
    pub inner_tid: i32,
    pub name: String,
    /// `None` in a group-stop, in which the kernel rejects ptrace requests.
    registers: Option<Registers>,
}

impl StoppedProcess {
    /// Reads the threads of a tracee of the calling thread. Returns `None` if it has exited.
    pub fn read(pid: i32) -> Option<Self> {
        let tasks = fs::read_dir(format!("/proc/{pid}/task")).ok()?;
        let tids = tasks.filter_map(|task| task.ok()?.file_name().to_str()?.parse().ok());
        let mut threads = Vec::from_iter(tids.filter_map(StoppedThread::read));
        threads.sort_by_key(|thread| thread.inner_tid);
        let leader = threads.iter().find(|thread| thread.tid == pid)?;
        Some(Self {
            pid,
            inner_pid: leader.inner_tid,
            name: leader.name.clone(),
            threads,
            signal: 0,
        })
    }

    /// Records that a fatal signal is about to be delivered to the thread `tid`.
    #[must_use]
    pub fn with_signal(mut self, tid: i32, signal: i32) -> Self {
        self.threads.sort_by_key(|thread| thread.tid != tid);
        Self { signal, ..self }
    }

    /// Returns true if the executable has an ELF section with this name.
    pub fn has_section(&self, name: &str) -> bool {
        let data = symbols::read_file(&format!("/proc/{}/exe", self.pid)).unwrap_or_default();
        object::File::parse(&*data).is_ok_and(|file| file.section_by_name(name).is_some())
    }

    /// Returns the file names of the executable and of the loaded libraries.
    pub fn code_file_names(&self) -> Vec<String> {
        let code = proc::mappings(self.pid).into_iter().filter(|it| it.permissions.contains('x'));
        code.filter_map(|it| Some(it.path.rsplit_once('/')?.1.to_owned())).collect()
    }

    fn open(&self, name: &str) -> io::Result<File> {
        File::open(format!("/proc/{}/{name}", self.pid))
    }
}

impl StoppedThread {
    fn read(tid: i32) -> Option<Self> {
        let name = proc::read(format_args!("{tid}/comm"))?.trim_end().to_owned();
        let registers = tracee::registers(tid).ok();
        Some(Self { tid, inner_tid: proc::namespace_pid(tid)?, name, registers })
    }
}
