//! Makes pseudoterminals deterministic.
//!
//! The kernel passes written data to the other end in a work queue, which also echoes input and
//! sends signals. Once a guest has opened a master, threads therefore stop at every syscall, and a
//! syscall on a pseudoterminal returns only when that work is done. These stops take no virtual time.
//!
//! Polling an end flushes its work item, but only if it has no unread input (`n_tty_poll` in
//! drivers/tty/n_tty.c). [`complete_read`] and [`wait_for_input`] handle most cases with unread input.
//! No syscall flushes the work item in the remaining cases, which are reported as nondeterminism.

use std::os::fd::OwnedFd;

use rustix::event::{Timespec, poll};
use rustix::io::ioctl_fionread;
use rustix::termios::{LocalModes, OutputModes, tcgetattr};

use crate::fd;
use crate::poller::is_ready;
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::sandbox::pty::{PtyCall, PtyEnd, end_of_fd, index_of_fd};
use crate::syscalls::{Operation, SyscallBuffers, row};
use crate::tracee::{self, Syscall};

/// The capacity of the input buffer of each end.
const INPUT_MAX_BYTES: u64 = 4_095;

/// The signals that a terminal sends.
const SIGNALS: &[i32] = numbers!(SIGHUP SIGINT SIGQUIT SIGCONT SIGTSTP SIGTTIN SIGTTOU SIGWINCH);

/// Handles a syscall-entry or syscall-exit stop.
pub(super) fn observe_syscall_stop(sandbox: &mut Sandbox, thread: ThreadId) -> Option<()> {
    let entered = sandbox.ptys.as_mut()?.calls.remove(&thread);
    let tid = sandbox.scheduler[thread].tid;
    let registers = tracee::registers(tid).ok()?;
    if registers.is_at_entry() {
        return enter(sandbox, thread, registers.syscall());
    }
    let PtyCall { call, unread_bytes } = entered?;
    if let Ok(length @ 1..) = usize::try_from(registers.result()) {
        if row(call.number).operation == Operation::Write {
            complete_write(sandbox, thread, &call, length, unread_bytes);
        } else if matches!(call.number, libc::SYS_read | libc::SYS_readv) {
            complete_read(sandbox, thread, &call, length);
        }
    }
    // The slaves come first, because their work queues the echo.
    let mut ends = open_ends(sandbox);
    ends.retain(|(.., file)| is_ready(file) && has_unread_input(file));
    let has_input = |index: u32| ends.iter().any(|(_, other, _)| *other == Some(index));
    sandbox.ptys.as_mut()?.pending_bytes.retain(|index, _| has_input(*index));
    Some(())
}

/// Wakes the threads that a terminal has sent a signal to. Besides input, the causes are a change of
/// the window size, the last close of a master and the exit of a session leader.
pub(super) fn wake_signalled(sandbox: &mut Sandbox) {
    if sandbox.ptys.is_some() {
        sandbox.wake_signalled_processes(SIGNALS.iter().map(|signal| 1 << (signal - 1)).sum());
    }
}

fn enter(sandbox: &mut Sandbox, thread: ThreadId, call: Syscall) -> Option<()> {
    let end = end_of_fd(sandbox.scheduler[thread].tid, call.int(0))?;
    let is_input = end == PtyEnd::Master && row(call.number).operation == Operation::Write;
    let slave = is_input.then(|| slave_of(sandbox, thread, call.int(0))).flatten();
    let unread_bytes = slave.filter(is_ready).and_then(|slave| ioctl_fionread(slave).ok());
    let is_request = |request| call.number == libc::SYS_ioctl && call.int(1) == request;
    if end == PtyEnd::Master && is_request(libc::TIOCPKT as i32) {
        sandbox.ptys.as_mut()?.has_packet_mode = true;
        report_nondeterminism(sandbox, thread, "used packet mode on");
    } else if end == PtyEnd::Master && is_request(libc::FIONREAD as i32) {
        report_nondeterminism(sandbox, thread, "used `FIONREAD` on the master of");
    }
    sandbox.ptys.as_mut()?.calls.insert(thread, PtyCall { call, unread_bytes });
    Some(())
}

/// Flushes the work item that a write has queued, or reports that this is not possible.
fn complete_write(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    length: usize,
    unread_bytes: Option<u64>,
) -> Option<()> {
    let index = index_of_fd(sandbox.scheduler[thread].tid, call.int(0))?;
    let added_bytes = count_expanded_newlines(sandbox, thread, call, length).unwrap_or(0);
    let pending_bytes = sandbox.ptys.as_mut()?.pending_bytes.entry(index).or_default();
    *pending_bytes += (length + added_bytes) as u64;
    if *pending_bytes > INPUT_MAX_BYTES {
        report_nondeterminism(sandbox, thread, "wrote more than 4 KiB of unread data to");
    }
    if !wait_for_input(sandbox, thread, call, unread_bytes?) {
        report_nondeterminism(sandbox, thread, "added to the unread input of");
    }
    Some(())
}

/// Counts the newlines of a write, or of its echo, that `ONLCR` expands to two bytes.
fn count_expanded_newlines(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    length: usize,
) -> Option<usize> {
    let tid = sandbox.scheduler[thread].tid;
    let modes = tcgetattr(sandbox.dup_guest_fd(thread, call.int(0))?).ok()?;
    let is_output = end_of_fd(tid, call.int(0))? == PtyEnd::Slave
        || modes.local_modes.contains(LocalModes::ECHO);
    let expands = is_output && modes.output_modes.contains(OutputModes::OPOST | OutputModes::ONLCR);
    let data = SyscallBuffers::from_syscall(tid, call).filter(|_| expands)?.read(tid, length);
    Some(data.into_iter().filter(|byte| *byte == b'\n').count())
}

/// Reports the first use of a pseudoterminal whose result depends on the kernel's work queue.
fn report_nondeterminism(sandbox: &mut Sandbox, thread: ThreadId, action: &str) {
    if let Some(ptys) = &mut sandbox.ptys
        && !std::mem::replace(&mut ptys.has_reported_nondeterminism, true)
    {
        let program = &sandbox.process(thread).program;
        sandbox.host.out.report_nondeterminism(&format!(
            "`{program}` {action} a pseudoterminal, whose data the kernel transfers asynchronously"
        ));
    }
}

/// Also blocks until a running work item completes, including its echo of the input.
fn has_unread_input(file: &OwnedFd) -> bool {
    fd::unread_bytes(file) > 0
}

/// Extends a short read with the data that was still queued, unless it reads a single line.
fn complete_read(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    length: usize,
) -> Option<()> {
    let tid = sandbox.scheduler[thread].tid;
    let file = sandbox.dup_guest_fd(thread, call.int(0))?;
    let is_stream = match end_of_fd(tid, call.int(0))? {
        PtyEnd::Master => !sandbox.ptys.as_ref()?.has_packet_mode,
        PtyEnd::Slave => !tcgetattr(&file).ok()?.local_modes.contains(LocalModes::ICANON),
    };
    let buffers = SyscallBuffers::from_syscall(tid, call).filter(|_| is_stream)?;
    let mut data = buffers.read(tid, length);
    loop {
        is_ready(&file);
        let capacity = buffers.total_len() - data.len() as u64;
        let mut more = vec![0; fd::unread_bytes(&file).min(capacity) as usize];
        match rustix::io::read(&file, &mut more) {
            Ok(count @ 1..) => data.extend(&more[..count]),
            _ => break,
        }
    }
    if data.len() > length {
        buffers.write(tid, &data);
        sandbox.scheduler.set_result(thread, data.len() as i64);
    }
    Some(())
}

/// Waits until a slave has received a write to its master. The wait is bounded, because some input,
/// such as an incomplete line, does not change the number of readable bytes. Returns false if the
/// wait times out.
fn wait_for_input(sandbox: &Sandbox, thread: ThreadId, call: &Syscall, unread_bytes: u64) -> bool {
    const INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000 };
    const INTERVALS_MAX: u32 = 500;
    let Some(slave) = slave_of(sandbox, thread, call.int(0)) else { return true };
    for _ in 0..INTERVALS_MAX {
        // `FIONREAD` blocks until a running work item completes.
        if unread_bytes >= INPUT_MAX_BYTES || ioctl_fionread(&slave) != Ok(unread_bytes) {
            return true;
        }
        let _ = poll(&mut [], Some(&INTERVAL)); // an interrupted sleep is only shorter
    }
    false
}

fn slave_of(sandbox: &Sandbox, thread: ThreadId, master_fd: i32) -> Option<OwnedFd> {
    let slave = (PtyEnd::Slave, Some(index_of_fd(sandbox.scheduler[thread].tid, master_fd)?));
    let mut ends = open_ends(sandbox).into_iter();
    ends.find(|(end, index, _)| (*end, *index) == slave).map(|(.., file)| file)
}

/// Duplicates all open ends, slaves first, and returns each with its index. Keeping the duplicates
/// would prevent a hangup.
fn open_ends(sandbox: &Sandbox) -> Vec<(PtyEnd, Option<u32>, OwnedFd)> {
    let mut ends = Vec::new();
    for process in sandbox.processes.live() {
        ends.extend(fd::list(process.pid).filter_map(|(fd, _)| {
            Some((end_of_fd(process.pid, fd)?, index_of_fd(process.pid, fd), process.dup_fd(fd)?))
        }));
    }
    ends.sort_by_key(|(end, index, _)| (*end, *index));
    ends
}
