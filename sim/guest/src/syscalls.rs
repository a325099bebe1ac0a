//! The syscall table, the seccomp filters built from it, and the syscall handlers.
//!
//! A syscall that would block is not executed. Its wake-up condition is recorded, and when that is
//! met its handler runs again from the start. The driver handles syscalls that sleep in the kernel anyway.
//!
//! | file | contents |
//! |---|---|
//! | `table` | a row for every syscall |
//! | `row`, `rule` | the columns of the table; the conditions under which a syscall stops |
//! | `filter`, `bpf` | the seccomp filters and their assembler |
//! | `docs` | the book's syscall page |
//! | `time` | clocks and sleeps |
//! | `cpu_time` | `times` and `getrusage` |
//! | `timer` | interval timers, POSIX timers and timerfd |
//! | `wait` | `read`, `accept`, `poll`, `select`, `epoll_wait` |
//! | `fast_path` | reads and polls without a ptrace stop |
//! | `net` | socket syscalls |
//! | `datagram` | sends and receives on UDP sockets |
//! | `write_errors` | the errors of writes to sockets |
//! | `docker_socket` | connections to a mounted Docker socket |
//! | `address` | `sockaddr` encoding |
//! | `memory` | arguments in guest memory |
//! | `buffers` | buffer arguments of reads and writes |
//! | `thread` | `futex` and `sched_yield` |
//! | `pi_futex` | priority-inheritance futexes |
//! | `ipc` | semaphores, message queues and `shmctl` |
//! | `process` | `wait`, `kill` and signal handling |
//! | `open` | `open`, `symlink` and `readlink` |
//! | `procfs` | the files in /proc |
//! | `stat` | file metadata |
//! | `files` | directory listings, locks and disk faults |
//! | `effects`, `cost` | the timestamps that file operations set; the time of file I/O |
//! | `paths` | resolving file arguments |
//! | `sync` | syncs and synchronous writes |
//! | `changes` | file changes that a power loss can discard |
//! | `events` | syscalls at which a failpoint can fire |
//! | `activity` | the syscalls and files that are in use when a fault hits |
//! | `user` | emulated uids and gids when Squall is not root |
//! | `system` | randomness, system information, resource limits and pipes |

pub(crate) mod activity;
pub(crate) mod address;
mod bpf;
mod buffers;
pub(crate) mod changes;
pub(crate) mod cost;
mod cpu_time;
mod datagram;
pub(crate) mod docker_socket;
#[cfg(test)]
mod docs;
mod effects;
pub(crate) mod events;
pub(crate) mod fast_path;
pub(crate) mod files;
mod filter;
mod ipc;
mod memory;
mod net;
mod numa;
mod open;
mod paths;
mod pi_futex;
mod process;
pub(crate) mod procfs;
mod row;
mod rule;
mod stat;
pub(crate) mod sync;
mod system;
mod table;
mod thread;
mod time;
mod timer;
mod user;
pub(crate) mod wait;
pub(crate) mod write_errors;

use std::fmt::{self, Display, Formatter};

use crate::arch;
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult, fail};
use crate::tracee::Syscall;
pub(crate) use buffers::SyscallBuffers;
pub(crate) use filter::{log_filter, seccomp_filter, tracking_filter};
pub(crate) use net::message_flags;
pub(crate) use row::{Operation, Property, Support};
pub(crate) use rule::{Action, Mode};
pub(crate) use table::row;

/// Describes a syscall that the seccomp filter rejected because of its ABI, for the log.
pub(crate) fn describe_unsupported_abi(number: u32, architecture: u32) -> String {
    let (kind, number) = match architecture {
        arch::AUDIT_ARCH => ("an x32", number - arch::SYSCALL_NUMBERS_END),
        _ => ("a 32-bit", number),
    };
    format!(
        "{kind} syscall (number {number}), which is not supported: use the 64-bit build of the program"
    )
}

/// Runs the handler of an intercepted syscall.
pub(crate) fn dispatch(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let row = row(call.number);
    if !row.has(Property::Idle) {
        sandbox.clock.end_busy_wait();
    }
    // A runtime reads the clock often while it searches for code, but a calibration loop opens no files.
    if row.file().is_some_and(|file| file.path_index().is_some()) {
        sandbox.clock.reset_reads(thread);
    }
    if row.has(Property::Polls) {
        sandbox.computation.meter.end_burst(thread);
    }
    if let Some(wait) = sandbox.startup_wait(thread, row.has(Property::EndsStartup)) {
        return SyscallResult::Block(wait);
    }
    if !row.has(Property::Polls) {
        sandbox.count_startup_syscall(thread);
    }
    if row.has_rule(Mode::UdpError, call)
        && let Some((id, file)) = write_errors::udp_socket_with_error(sandbox, thread, call)
        && let Some(errno) = sandbox.sockets.get(id).and_then(|socket| socket.take_error(&file))
    {
        return fail(errno);
    }
    (row.handler)(sandbox, thread, call)
}

/// Formats a syscall for the trace: its name and its integer arguments.
pub(crate) struct SyscallDisplay<'a>(pub(crate) &'a Syscall);

impl Display for SyscallDisplay<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let row = row(self.0.number);
        f.write_str(row.name)?;
        for (position, index) in row.traced.iter().enumerate() {
            f.write_str(if position == 0 { "(" } else { ", " })?;
            self.0.int(*index).fmt(f)?;
        }
        f.write_str(if row.traced.is_empty() { "()" } else { ")" })
    }
}

fn pass_through(_: &mut Sandbox, _: ThreadId, _: &Syscall) -> SyscallResult {
    SyscallResult::PassThrough
}
