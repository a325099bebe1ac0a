//! The virtual time of file I/O, in addition to the fixed costs in the table, and the writes that
//! are intercepted. All costs are those of overlayfs on ext4, with the files in the page cache.

use std::os::fd::OwnedFd;

use rustix::fs::{FileType, Stat};

use super::buffers::moves_offset;
use super::changes::{regular_file, written_fd};
use super::{Operation, SyscallBuffers, row};
use crate::fd;
use crate::files::on_disk;
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult};
use crate::tracee::Syscall;

/// The additional time of an open that creates a file.
pub(super) const CREATE_NS: u64 = 35_000;

const PAGE_BYTES: u64 = 4_096;
const PAGE_READ_NS: u64 = 1_000;
const PAGE_WRITE_NS: u64 = 2_000;
/// The most that Linux transfers in one syscall.
const TRANSFER_MAX_BYTES: u64 = 1 << 31;

/// Charges for the data of a read that is about to run, if it is from a file.
pub(super) fn charge_read(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    file: &OwnedFd,
    stat: &Stat,
) {
    // The simulated files in /proc have no links, and some of their sizes depend on the machine.
    let is_file = FileType::from_raw_mode(stat.st_mode).is_file() && stat.st_nlink > 0;
    if !is_file || (stat.st_size as u64) < PAGE_BYTES {
        return;
    }
    let offset = rustix::fs::tell(file).unwrap_or(0);
    let len = requested_bytes(sandbox, thread, call).unwrap_or(0);
    let len = len.min((stat.st_size as u64).saturating_sub(offset));
    sandbox.clock.advance(len / PAGE_BYTES * PAGE_READ_NS);
}

/// Charges for the data of a syscall that is about to run, if it is a write to a file.
pub(super) fn charge_write(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    decision: SyscallResult,
) -> SyscallResult {
    if !writes_to_file(sandbox, thread, call) {
        return decision;
    }
    sandbox.files.on_write();
    let budget = &mut sandbox.scheduler[thread].write_budget;
    match written_fd(call).filter(|_| moves_offset(call)) {
        Some(fd) => budget.on_write(fd),
        None => budget.end(), // a database keeps its files open indefinitely
    }
    if let Some(len) = requested_bytes(sandbox, thread, call) {
        sandbox.clock.advance(len / PAGE_BYTES * PAGE_WRITE_NS);
        return decision;
    }
    // The length argument of a copy is often the largest possible value.
    SyscallResult::PassThroughThen(Box::new(|sandbox, _, copied| {
        let pages = u64::try_from(copied).ok()? / PAGE_BYTES;
        sandbox.clock.advance(pages * (PAGE_READ_NS + PAGE_WRITE_NS));
        None
    }))
}

/// Returns true if the syscall writes to a regular file on the disk.
pub(crate) fn writes_to_file(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    let file = written_fd(call).and_then(|fd| regular_file(sandbox, thread, fd));
    file.is_some_and(|(_, path)| on_disk(path).is_some())
}

/// Observes the entry of a syscall that is not intercepted. A thread's budget ends when it closes the
/// files, or when it sends data to a socket, as a server that logs each request does.
pub(crate) fn update_write_budget(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) {
    let is_send = writes_to_socket(sandbox, thread, call);
    let budget = &mut sandbox.scheduler[thread].write_budget;
    match row(call.number).operation {
        Operation::Close => budget.on_close(call.int(0)),
        Operation::Duplicate => budget.on_duplicate(call.int(0), call.int(1)),
        _ if is_send => budget.end(),
        _ => {}
    }
}

fn writes_to_socket(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    let file = written_fd(call).and_then(|fd| sandbox.dup_guest_fd(thread, fd));
    row(call.number).operation == Operation::Send
        || file.is_some_and(|file| fd::file_type(file).is_socket())
}

fn requested_bytes(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> Option<u64> {
    let buffers = SyscallBuffers::from_syscall(sandbox.scheduler[thread].tid, call)?;
    Some(buffers.total_len().min(TRANSFER_MAX_BYTES))
}
