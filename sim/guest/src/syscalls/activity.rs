//! Describes what a guest is doing between two batches, without affecting it.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;

use squall_fault::activity::{GuestActivity, ThreadActivity};

use super::events::path_text;
use super::files::file_path;
use super::{Operation, row};
use crate::files::on_disk;
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::scheduler::thread::ThreadStatus;
use crate::sys::host_ns;
use crate::timestamps::Timestamp;
use crate::{fd, proc};

/// Maximum number of reported threads.
const THREADS_MAX: usize = 16;

/// Returns the current activity. The caller must have the clock of the guest's host.
pub(crate) fn guest_activity(sandbox: &mut Sandbox) -> GuestActivity {
    let threads = sandbox.scheduler.live_threads().iter();
    let mut threads = Vec::from_iter(threads.filter_map(|it| thread_activity(sandbox, *it)));
    threads.sort_by_key(|it| (!it.is_at_failpoint, it.syscall.is_none()));
    threads.truncate(THREADS_MAX);
    let open = sandbox.processes.live().flat_map(|process| files_open_for_writing(process.pid));
    let open = open.map(|(path, id)| (path, sandbox.files.times().peek(id)));
    let open: BTreeMap<_, _> = open.collect();
    let now = Timestamp::from(host_ns(libc::CLOCK_REALTIME) + sandbox.clock.ahead_ns());
    GuestActivity { threads, files: sandbox.files.history().activity(&open, now) }
}

/// Returns `None` unless the thread is at a failpoint, in a file syscall or running.
fn thread_activity(sandbox: &Sandbox, thread: ThreadId) -> Option<ThreadActivity> {
    let state = &sandbox.scheduler[thread];
    let is_running = match state.status() {
        ThreadStatus::Ready | ThreadStatus::Spinning(_) | ThreadStatus::Preempted(_) => true,
        ThreadStatus::Blocked => state.wait().is_uninterruptible, // it computes
        _ => return None,
    };
    let has_job = sandbox.scheduler.has_job(thread);
    let held = sandbox.failpoints.held.get(&thread).copied();
    // A synchronous write and a lock request block after the kernel has executed them.
    let is_at_exit = has_job || state.wait().lock_since.is_some();
    let call = held.or(state.call).or(is_at_exit.then(|| state.registers.syscall()));
    let path = call.and_then(|call| file_path(sandbox, thread, &call));
    let syscall = call.map(|call| row(call.number)).filter(|row| {
        held.is_some() || path.is_some() || matches!(row.operation, Operation::Sync(_))
    });
    (is_running || syscall.is_some()).then(|| ThreadActivity {
        program: sandbox.process(thread).program.clone(),
        name: proc::read(format_args!("{}/comm", state.tid)).unwrap_or_default().trim().to_owned(),
        tid: state.inner_tid,
        is_at_failpoint: held.is_some(),
        syscall: syscall.map(|row| row.name.to_owned()),
        path: path.as_deref().map(path_text),
    })
}

/// Returns the path, and the real device and inode number, of a process's writable regular files.
fn files_open_for_writing(pid: i32) -> impl Iterator<Item = (String, (u64, u64))> {
    fd::list(pid).filter_map(|(_, link)| {
        let path = on_disk(fs::read_link(&link).ok()?)?;
        // The mode of the link is the access mode of the fd (proc_pid_fd(5)).
        let is_writable = link.symlink_metadata().ok()?.mode() & libc::S_IWUSR != 0;
        let file = link.metadata().ok().filter(|file| is_writable && file.is_file())?;
        Some((path_text(&path), (file.dev(), file.ino())))
    })
}
