//! Writes to sockets and pipes that block on a full buffer.
//!
//! Writes are not intercepted, because almost none block. One that does sleeps in the kernel, and
//! would resume outside our control as soon as the buffer is drained. So it is interrupted, turned
//! into an emulated wait, and later restarted with the remaining data.

use std::os::fd::OwnedFd;

use rustix::event::epoll::EventFlags;
use rustix::fs::{FileType, OFlags};

use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult};
use crate::scheduler::wait::ThreadWait;
use crate::syscalls::wait::timeout_ns;
use crate::syscalls::{Property, SyscallBuffers, row};
use crate::tracee::{self, Syscall, ThreadStop};

/// The kernel-internal errno of an interrupted syscall, visible to tracers.
const ERESTARTSYS: i64 = 512;
/// The bytes below the stack pointer that a function may use. arm64 has no red zone.
const RED_ZONE: u64 = 128;
/// Size of `struct msghdr`, in 64-bit words.
const MSGHDR_WORDS: usize = 7;

/// Changes a syscall so that it writes the data remaining after `written` bytes.
fn skip_written(tid: i32, stack: u64, call: &mut Syscall, written: u64) {
    let header = stack - RED_ZONE - 8 * MSGHDR_WORDS as u64;
    let [_, data, length, file_bytes, ..] = &mut call.args;
    match call.number {
        libc::SYS_sendfile => *file_bytes -= written,
        libc::SYS_writev => {
            (*data, *length) = store_remaining_iovecs(tid, (*data, *length), written, header);
        }
        libc::SYS_sendmsg => {
            let [_, _, list, count, _, _, flags] = tracee::read_words::<MSGHDR_WORDS>(tid, *data);
            let (list, count) = store_remaining_iovecs(tid, (list, count), written, header);
            // Control messages, such as passed fds, were sent with the first part.
            tracee::write_words(tid, header, &[0, 0, list, count, 0, 0, flags]);
            *data = header;
        }
        _ => (*data, *length) = (*data + written, *length - written),
    }
}

/// Stores the `struct iovec` array of the unwritten data just below `end`. Returns its address and
/// length.
fn store_remaining_iovecs(tid: i32, (at, count): (u64, u64), written: u64, end: u64) -> (u64, u64) {
    let left = SyscallBuffers::from_iovecs(tid, at, count).remaining_iovecs(written);
    let place = end - 8 * left.len() as u64;
    tracee::write_words(tid, place, &left);
    (place, left.len() as u64 / 2)
}

/// Interrupts a write that is blocked in the kernel, and blocks the thread in the simulator
/// instead. `call` is the content of `/proc/[tid]/syscall`. Returns `Some` if the thread
/// stopped for another reason.
pub(super) fn take_over_write(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &str,
) -> Option<ThreadStop> {
    let mut words = call.split(' ');
    let number = words.next()?.parse().ok()?;
    let file = i32::from_str_radix(words.next()?.trim_start_matches("0x"), 16).ok()?;
    if !row(number).has(Property::BlocksWhenFull) {
        return None;
    }
    let file = socket_or_pipe(sandbox, thread, file)?;
    let stop = tracee::interrupt(sandbox.scheduler[thread].tid);
    block_in_write(sandbox, thread, file, stop)
}

/// Returns the file of an interrupted thread's write, if the write was about to block and has
/// returned early because of the interrupt.
pub(super) fn interrupted_write(sandbox: &Sandbox, thread: ThreadId) -> Option<OwnedFd> {
    let tid = sandbox.scheduler[thread].tid;
    let (at, result) = tracee::interrupted_syscall(tid)?;
    let call = Some(at.syscall()).filter(|it| row(it.number).has(Property::BlocksWhenFull))?;
    let flags = match call.number {
        libc::SYS_sendto => call.int(3),
        libc::SYS_sendmsg => call.int(2),
        _ => 0,
    };
    let is_short =
        (1..SyscallBuffers::from_syscall(tid, &call)?.total_len()).contains(&(result as u64));
    let file = socket_or_pipe(sandbox, thread, call.int(0))?;
    let is_nonblocking = flags & libc::MSG_DONTWAIT != 0
        || rustix::fs::fcntl_getfl(&file).ok()?.contains(OFlags::NONBLOCK);
    (is_short && !is_nonblocking).then_some(file)
}

fn socket_or_pipe(sandbox: &Sandbox, thread: ThreadId, fd: i32) -> Option<OwnedFd> {
    let file = sandbox.dup_guest_fd(thread, fd)?;
    let kind = FileType::from_raw_mode(rustix::fs::fstat(&file).ok()?.st_mode);
    (kind.is_socket() || kind.is_fifo()).then_some(file)
}

/// Blocks a thread whose write was interrupted. Returns `Some` if `stop` has another cause.
pub(super) fn block_in_write(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    file: OwnedFd,
    stop: ThreadStop,
) -> Option<ThreadStop> {
    let tid = sandbox.scheduler[thread].tid;
    let Some((at, result)) = tracee::interrupted_syscall(tid) else { return Some(stop) };
    // A write that has blocked before was resumed with `PTRACE_SYSCALL`, so it stops at syscall
    // exit first.
    let is_cut_short = stop == ThreadStop::Syscall && (result >= 0 || result == -ERESTARTSYS);
    if stop != ThreadStop::Other && !is_cut_short {
        return Some(stop);
    }
    let written = u64::try_from(result).unwrap_or(0);
    let rest = at.modify_syscall(|call| skip_written(tid, at.sp(), call, written));
    let own = &mut sandbox.scheduler[thread];
    if own.written.is_none() {
        own.registers = at;
        own.is_restartable = row(at.syscall().number).has(Property::Restarts);
    }
    own.written = Some(own.written.unwrap_or(0) + written);
    (own.exit_hook, own.decided) =
        (None, Some(SyscallResult::PassThroughThen(Box::new(end_write))));
    tracee::restart_syscall(tid, &rest);
    if tracee::run_to_syscall_stop(tid).is_err() {
        return Some(ThreadStop::Vanished);
    }
    let timeout_ns = timeout_ns(sandbox, &file, libc::SO_SNDTIMEO);
    let wait = ThreadWait {
        until_ns: timeout_ns.map(|ns| sandbox.scheduler.until_ns(&sandbox.clock, thread, ns)),
        files: vec![(file, EventFlags::OUT)],
        ..ThreadWait::default()
    };
    sandbox.scheduler.block_thread(&sandbox.processes, &sandbox.clock, thread, wait);
    None
}

fn end_write(sandbox: &mut Sandbox, thread: ThreadId, result: i64) -> Option<ThreadWait> {
    let before = sandbox.scheduler[thread].written.take().unwrap_or(0) as i64;
    if before > 0 {
        sandbox.scheduler.set_result(thread, before + result.max(0));
    }
    None
}
