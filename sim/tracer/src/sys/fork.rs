//! Forks a child that runs a list of raw syscalls.
//!
//! The simulator is multithreaded, and any thread may hold a lock at the time of `clone`. The child
//! therefore makes only raw syscalls and does not allocate.

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd};

/// The unused sixth argument of the `write` that reports a failed step. A seccomp filter must allow
/// this syscall, because the parent is not yet waiting for ptrace stops.
pub const UNTRACED_WRITE: u32 = 0x5371_756c;

pub struct Step {
    /// Description for the error message. `None` if the syscall is allowed to fail.
    pub what: Option<String>,
    pub number: i64,
    pub args: [u64; 6],
    /// Whether to replace the first argument with the fd most recently created by a step.
    pub uses_last_fd: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum ProcessNamespaces<'a> {
    New,
    /// Joins the namespaces of the process that this pidfd refers to (pidfd_open(2)).
    Join(&'a OwnedFd),
}

/// Syscalls that return an fd which later steps can use.
const RETURNS_FD: [i64; 2] = [libc::SYS_socket, libc::SYS_openat];

/// Forks a child in the namespaces selected by `kinds`, and returns its pid.
///
/// The child closes the fd ranges in `others`, writes a byte to `news`, waits for a byte on `go`,
/// and runs `steps`. If a required step fails, it writes the index and errno to `news` and exits.
/// Addresses in `steps` are not checked: they refer to the child's copy of our memory.
pub fn fork_child(
    home: ProcessNamespaces<'_>,
    kinds: i32,
    steps: &[Step],
    [go, news]: [BorrowedFd<'_>; 2],
    others: &[[u64; 2]],
) -> io::Result<i32> {
    assert_eq!(kinds & (libc::CLONE_VM | libc::CLONE_FILES), 0);
    // SAFETY: the child shares neither our address space nor our fd table. It makes only raw
    // syscalls and never returns.
    let process = unsafe {
        let process = match home {
            ProcessNamespaces::New => fork(kinds),
            ProcessNamespaces::Join(other) => fork_into(other.as_raw_fd(), kinds),
        };
        if process == 0 {
            run_child(steps, go.as_raw_fd(), news.as_raw_fd(), others)
        }
        process as i32
    };
    if process < 0 { Err(io::Error::from_raw_os_error(-process)) } else { Ok(process) }
}

/// Runs the steps in the child. The fds that the steps need are closed by `execve`.
unsafe fn run_child(steps: &[Step], go: RawFd, news: RawFd, others: &[[u64; 2]]) -> ! {
    unsafe {
        let mut byte = 0_u8;
        for range in others {
            raw_syscall(libc::SYS_close_range, *range);
        }
        let closed = (&raw const byte) as u64;
        raw_syscall(libc::SYS_write, [news as u64, closed, 1]);
        let begins = raw_syscall(libc::SYS_read, [go as u64, (&raw mut byte) as u64, 1]) == 1;
        let mut made = 0;
        for (index, step) in steps.iter().enumerate().take_while(|_| begins) {
            let mut args = step.args;
            if step.uses_last_fd {
                args[0] = made;
            }
            let result = raw_syscall(step.number, args);
            if result >= 0 && RETURNS_FD.contains(&step.number) {
                made = result as u64;
            }
            if result < 0 && step.what.is_some() {
                let failed = [index as u64, -result as u64];
                let args = [news as u64, failed.as_ptr() as u64, 16, 0, 0, UNTRACED_WRITE.into()];
                raw_syscall(libc::SYS_write, args);
                break;
            }
        }
        loop {
            raw_syscall(libc::SYS_exit_group, [127]);
        }
    }
}

/// Forks with a raw `clone`. Returns 0 in the child, and the child's pid or `-errno` in the parent.
#[inline(always)]
unsafe fn fork(flags: i32) -> i64 {
    let flags = (flags | libc::SIGCHLD) as u64;
    // SAFETY: without CLONE_VM, only open files are shared.
    unsafe { raw_syscall(libc::SYS_clone, [flags]) }
}

/// Forks into the namespaces of another process. `setns` moves only future children into a PID
/// namespace, so an intermediate process calls it and then forks the child with `CLONE_PARENT`.
#[inline(always)]
unsafe fn fork_into(other: RawFd, kinds: i32) -> i64 {
    let mut ends = [0_i32; 2];
    let mut process = -i64::from(libc::EPIPE);
    // SAFETY: all pointers refer to locals of this function, of which the children have copies.
    unsafe {
        let on_exec = libc::O_CLOEXEC as u64;
        raw_syscall(libc::SYS_pipe2, [(&raw mut ends) as u64, on_exec]);
        let [out, into] = ends.map(|end| end as u64);
        let between = fork(0);
        if between == 0 {
            process = raw_syscall(libc::SYS_setns, [other as u64, kinds as u64]);
            if process == 0 {
                process = fork(libc::CLONE_PARENT);
            }
            if process == 0 {
                return 0;
            }
            raw_syscall(libc::SYS_write, [into, (&raw const process) as u64, 8]);
            loop {
                raw_syscall(libc::SYS_exit_group, [0]);
            }
        }
        raw_syscall(libc::SYS_close, [into]);
        if between > 0 {
            raw_syscall(libc::SYS_read, [out, (&raw mut process) as u64, 8]);
            raw_syscall(libc::SYS_wait4, [between as u64]);
        }
        raw_syscall(libc::SYS_close, [out]);
    }
    process
}

/// Pads syscall arguments to six with zeros.
#[inline(always)]
pub fn pad_args<const N: usize>(given: [u64; N]) -> [u64; 6] {
    let mut args = [0; 6];
    args[..N].copy_from_slice(&given);
    args
}

/// Makes a syscall without going through libc. Returns the result or `-errno`.
#[inline(always)]
unsafe fn raw_syscall<const N: usize>(number: i64, given: [u64; N]) -> i64 {
    let result: i64;
    let args = pad_args(given);
    // SAFETY: the caller guarantees that the arguments are valid. The kernel clobbers rcx and r11.
    unsafe {
        core::arch::asm!(
            "syscall",
            inlateout("rax") number => result,
            in("rdi") args[0], in("rsi") args[1], in("rdx") args[2],
            in("r10") args[3], in("r8") args[4], in("r9") args[5],
            lateout("rcx") _, lateout("r11") _,
            options(nostack),
        );
    }
    result
}
