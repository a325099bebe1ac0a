//! Writes to sockets, pipes and terminals that block on a full buffer.
//!
//! Writes are not intercepted, because almost none block. One that does sleeps in the kernel, and
//! would resume outside our control as soon as the buffer is drained. So it is interrupted, turned
//! into an emulated wait, and later restarted with the remaining data. A read with `MSG_WAITALL` that
//! has received only part of its data is continued in the same way.

use std::os::fd::OwnedFd;

use rustix::event::epoll::EventFlags;

use super::sleep::is_interrupted;
use crate::fd;
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult};
use crate::scheduler::wait::ThreadWait;
use crate::syscalls::wait::file_wait;
use crate::syscalls::{Property, SyscallBuffers, message_flags, row};
use crate::tracee::{self, Syscall, ThreadStop};

/// The bytes below the stack pointer that a function may use. arm64 has no red zone.
pub(super) const RED_ZONE: u64 = 128;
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
        libc::SYS_sendmsg | libc::SYS_recvmsg => {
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
fn store_remaining_iovecs(
    tid: i32,
    (iovecs, count): (u64, u64),
    written: u64,
    end: u64,
) -> (u64, u64) {
    let remaining = SyscallBuffers::from_iovecs(tid, iovecs, count).remaining_iovecs(written);
    let address = end - 8 * remaining.len() as u64;
    tracee::write_words(tid, address, &remaining);
    (address, remaining.len() as u64 / 2)
}

/// Returns the socket, pipe or terminal of a syscall that sleeps until it has transferred all its
/// data.
pub(super) fn transferred_file(
    sandbox: &Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> Option<OwnedFd> {
    if !row(call.number).has(Property::BlocksWhenFull) && !is_full_read(call) {
        return None;
    }
    let file = sandbox.dup_guest_fd(thread, call.int(0))?;
    let kind = fd::file_type(&file);
    (kind.is_socket() || kind.is_fifo() || rustix::termios::isatty(&file)).then_some(file)
}

/// Returns true for a read that consumes data until its buffers are full.
fn is_full_read(call: &Syscall) -> bool {
    matches!(call.number, libc::SYS_recvfrom | libc::SYS_recvmsg)
        && message_flags(call) & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL
}

/// Returns the file of an interrupted thread's write, if the write was about to block and has
/// returned early because of the interrupt.
pub(super) fn interrupted_write(sandbox: &Sandbox, thread: ThreadId) -> Option<OwnedFd> {
    let tid = sandbox.scheduler[thread].tid;
    let (regs, result) = tracee::interrupted_syscall(tid)?;
    let call = Some(regs.syscall()).filter(|it| row(it.number).has(Property::BlocksWhenFull))?;
    let is_short =
        (1..SyscallBuffers::from_syscall(tid, &call)?.total_len()).contains(&(result as u64));
    let file = transferred_file(sandbox, thread, &call)?;
    let is_nonblocking =
        message_flags(&call) & libc::MSG_DONTWAIT != 0 || fd::has_flag(&file, libc::O_NONBLOCK);
    (is_short && !is_nonblocking).then_some(file)
}

/// Blocks a thread whose write was interrupted. Returns `Some` if `stop` has another cause.
pub(super) fn block_in_write(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    file: OwnedFd,
    stop: ThreadStop,
) -> Option<ThreadStop> {
    let tid = sandbox.scheduler[thread].tid;
    let Some((regs, result)) = tracee::interrupted_syscall(tid) else { return Some(stop) };
    // A write that has blocked before was resumed with `PTRACE_SYSCALL`, so it stops at syscall
    // exit first.
    let is_cut_short = stop == ThreadStop::Syscall && (result >= 0 || is_interrupted(result));
    if stop != ThreadStop::Other && !is_cut_short {
        return Some(stop);
    }
    sandbox.clock.read_back();
    let written = u64::try_from(result).unwrap_or(0);
    let rest = regs.modify_syscall(|call| skip_written(tid, regs.sp(), call, written));
    let state = &mut sandbox.scheduler[thread];
    if state.written.is_none() {
        state.registers = regs;
        state.is_restartable = row(regs.syscall().number).has(Property::Restarts);
    }
    state.written = Some(state.written.unwrap_or(0) + written);
    (state.exit_hook, state.decided) =
        (None, Some(SyscallResult::PassThroughThen(Box::new(end_write))));
    tracee::restart_syscall(tid, &rest);
    if tracee::run_to_syscall_stop(tid).is_err() {
        return Some(ThreadStop::Vanished);
    }
    let events = if is_full_read(&regs.syscall()) { EventFlags::IN } else { EventFlags::OUT };
    let wait = file_wait(sandbox, thread, file, events);
    sandbox.block(thread, wait);
    None
}

fn end_write(sandbox: &mut Sandbox, thread: ThreadId, result: i64) -> Option<ThreadWait> {
    let before = sandbox.scheduler[thread].written.take().unwrap_or(0) as i64;
    if before > 0 {
        sandbox.scheduler.set_result(thread, before + result.max(0));
    }
    None
}
