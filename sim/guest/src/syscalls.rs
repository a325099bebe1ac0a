//! The tables of intercepted and denied syscalls, and the seccomp filter built from them. All other
//! syscalls go directly to the kernel.
//!
//! A syscall that would block is not executed. Its wake-up condition is recorded, and when that is
//! met its handler runs again from the start.
//!
//! | file | syscalls |
//! |---|---|
//! | `time` | clocks and sleeps |
//! | `timer` | interval timers, POSIX timers and timerfd |
//! | `wait` | `read`, `accept`, `poll`, `select`, `epoll_wait` |
//! | `fast_path` | reads and polls without a ptrace stop |
//! | `net` | socket syscalls |
//! | `address` | `sockaddr` encoding |
//! | `buffers` | buffer arguments of reads and writes |
//! | `thread` | `futex` and `sched_yield` |
//! | `pi_futex` | priority-inheritance futexes |
//! | `process` | `wait`, `kill` and signal handling |
//! | `open` | `open` and `readlink` |
//! | `procfs` | the files in /proc |
//! | `files` | file metadata and disk faults |
//! | `sync` | syncs and synchronous writes |
//! | `changes` | file changes that a power loss can discard |
//! | `events` | syscalls at which a failpoint can fire |
//! | `user` | emulated uids and gids when Squall is not root |
//! | `system` | randomness, system information and pipes |

pub(crate) mod address;
mod buffers;
pub(crate) mod changes;
pub(crate) mod docker_socket;
pub(crate) mod events;
pub(crate) mod fast_path;
mod files;
mod net;
mod number_filter;
mod open;
mod pi_futex;
mod process;
pub(crate) mod procfs;
mod sync;
mod system;
mod thread;
mod time;
mod timer;
mod user;
mod wait;

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::sync::LazyLock;

use crate::sandbox::{
    MEMORY_SYSCALLS, READ_WRITE_OPEN_STOP, Sandbox, SyscallResult, ThreadId, messages,
};
use crate::sockets::interface;
use crate::tracee::Syscall;
use crate::{arch, sys, sysno};
pub(crate) use buffers::SyscallBuffers;
pub(crate) use files::shared_file_mappings;
pub(crate) use pi_futex::FUTEX_OWNER_DIED;
pub(crate) use sync::has_sync_flag;
pub(crate) use wait::{is_read_closed, is_ready};

type SyscallHandler = fn(&mut Sandbox, ThreadId, &Syscall) -> SyscallResult;

struct InterceptedSyscall {
    number: i64,
    name: &'static str,
    /// Indices of the integer arguments, which traces show. The others are pointers, whose values
    /// depend on irrelevant details such as path lengths.
    numbers: &'static [usize],
    handler: SyscallHandler,
}

macro_rules! intercepted {
    ($(#[$about:meta])* $list:ident: $($handler:path: $($name:ident[$($argument:literal)*])*;)*) => {
        $(#[$about])*
        const $list: &[InterceptedSyscall] = &[$($(InterceptedSyscall {
            number: sysno::$name,
            name: stringify!($name),
            numbers: &[$($argument),*],
            handler: |sandbox, thread, call| $handler(sandbox, thread, call).into(),
        },)*)*];
    };
}

intercepted! {
    /// Syscalls that are always intercepted. The most frequent come first, because the seccomp
    /// filter is a linear scan.
    INTERCEPTED:
    wait::read: SYS_read[0 2] SYS_recvfrom[0 2 3] SYS_recvmsg[0 2] SYS_readv[0 2] SYS_accept4[0 3] SYS_accept[0];
    wait::epoll: SYS_epoll_wait[0 2 3] SYS_epoll_pwait[0 2 3] SYS_epoll_pwait2[0 2];
    thread::futex: SYS_futex[1 2];
    wait::poll: SYS_poll[1 2] SYS_ppoll[1];
    wait::select: SYS_select[0] SYS_pselect6[0];
    time::clock_gettime: SYS_clock_gettime[0];
    time::gettimeofday: SYS_gettimeofday[];
    time::time: SYS_time[];
    time::sleep: SYS_nanosleep[] SYS_clock_nanosleep[0 1];
    thread::sched_yield: SYS_sched_yield[];
    net::recvmmsg: SYS_recvmmsg[0 2 3];
    net::sendmsg: SYS_sendmsg[0 2] SYS_sendmmsg[0 2 3];
    net::socket: SYS_socket[0 1 2];
    net::connect: SYS_connect[0 2];
    net::bind: SYS_bind[0 2];
    net::listen: SYS_listen[0 1];
    net::shutdown: SYS_shutdown[0 1];
    net::getsockname: SYS_getsockname[0] SYS_getpeername[0];
    net::setsockopt: SYS_setsockopt[0 1 2 4];
    net::getsockopt: SYS_getsockopt[0 1 2];
    process::wait: SYS_wait4[0 2] SYS_waitid[0 1 3];
    Sandbox::exit_thread: SYS_exit[0];
    Sandbox::exit_group: SYS_exit_group[0];
    process::kill: SYS_kill[0 1] SYS_tkill[0 1] SYS_tgkill[0 1 2] SYS_pidfd_send_signal[0 1] SYS_rt_sigqueueinfo[0 1] SYS_rt_tgsigqueueinfo[0 1 2];
    open::open: SYS_openat2[0 3];
    open::readlink: SYS_readlink[2] SYS_readlinkat[0 3];
    files::stat: SYS_newfstatat[0 3] SYS_fstat[0] SYS_stat[] SYS_lstat[] SYS_statx[0 2 3];
    files::getdents: SYS_getdents64[0 2];
    process::rt_sigaction: SYS_rt_sigaction[0];
    process::suspend: SYS_rt_sigsuspend[] SYS_pause[] SYS_rt_sigtimedwait[];
    process::signalfd: SYS_signalfd4[0 3] SYS_signalfd[0];
    timer::timerfd_create: SYS_timerfd_create[0 1];
    timer::timerfd_settime: SYS_timerfd_settime[0 1] SYS_timerfd_gettime[0];
    timer::itimer: SYS_setitimer[0] SYS_getitimer[0] SYS_alarm[0];
    timer::create: SYS_timer_create[0];
    timer::settime: SYS_timer_settime[0 1] SYS_timer_gettime[0] SYS_timer_delete[0] SYS_timer_getoverrun[0];
    time::times: SYS_times[];
    time::getrusage: SYS_getrusage[0];
    system::getrandom: SYS_getrandom[1 2];
    system::sysinfo: SYS_sysinfo[];
    system::uname: SYS_uname[];
    system::sched_getaffinity: SYS_sched_getaffinity[0 1];
    system::getcpu: SYS_getcpu[];
    files::lock: SYS_flock[0 1];
    files::statfs: SYS_statfs[] SYS_fstatfs[0];
    files::touch: SYS_fchmod[0 1] SYS_chmod[1] SYS_fchmodat[0 2] SYS_utimensat[0 3] SYS_utimes[] SYS_utime[];
    sync::fsync: SYS_fsync[0] SYS_fdatasync[0] SYS_sync[] SYS_syncfs[0] SYS_msync[1 2];
    system::pipe: SYS_pipe[] SYS_pipe2[1];
    user::get: SYS_getuid[] SYS_geteuid[] SYS_getgid[] SYS_getegid[] SYS_getresuid[] SYS_getresgid[];
    user::set: SYS_setuid[0] SYS_setgid[0] SYS_setreuid[0 1] SYS_setregid[0 1] SYS_setresuid[0 1 2] SYS_setresgid[0 1 2] SYS_setgroups[0];
    user::chown: SYS_chown[1 2] SYS_fchown[0 1 2] SYS_lchown[1 2] SYS_fchownat[0 2 3 4];
}

intercepted! {
    /// Syscalls that are intercepted only during a disk fault on the guest's host.
    DISK_SYSCALLS:
    files::write: SYS_write[0 2] SYS_pwrite64[0 2 3] SYS_writev[0 2] SYS_pwritev[0 2 3] SYS_pwritev2[0 2 3 5];
    files::read: SYS_pread64[0 2 3] SYS_preadv[0 2 3] SYS_preadv2[0 2 3 5];
    files::modify: SYS_ftruncate[0 1] SYS_truncate[1] SYS_unlink[] SYS_unlinkat[0 2] SYS_rmdir[] SYS_rename[] SYS_renameat[0 2] SYS_renameat2[0 2 4];
}

intercepted! {
    /// Syscalls that are intercepted only while the sandbox is at its process limit. Always
    /// intercepting them would be nondeterministic, because the kernel restarts them when a signal
    /// arrives.
    CLONE_SYSCALLS:
    process::deny_clone: SYS_clone[0] SYS_fork[] SYS_vfork[];
}

intercepted! {
    /// Syscalls that are intercepted only for certain arguments. See [`seccomp_filter`].
    CONDITIONAL:
    open::open: SYS_openat[0 2 3] SYS_open[1 2];
    net::sendto: SYS_sendto[0 2 3];
    files::lock: SYS_fcntl[0 1];
    net::ioctl: SYS_ioctl[0 1];
    system::rlimit: SYS_prlimit64[0 1] SYS_getrlimit[0] SYS_setrlimit[0];
    pass_through: SYS_sendfile[0 1 3] SYS_splice[0 2 4] SYS_copy_file_range[0 2 4]; // to a synchronous fd
}

fn pass_through(_: &mut Sandbox, _: ThreadId, _: &Syscall) -> SyscallResult {
    SyscallResult::PassThrough
}

/// `open` flags that need no interception, because no file can be read through the fd.
const UNINTERCEPTED_OPEN_FLAGS: i32 = libc::O_WRONLY | libc::O_DIRECTORY | libc::O_PATH;

/// The `clone` flags that a guest may use. The others create a namespace, or change the child's
/// tracer (`CLONE_UNTRACED`, `CLONE_PTRACE`) or parent (`CLONE_PARENT`).
const ALLOWED_CLONE_FLAGS: i32 = libc::CLONE_VM
    | libc::CLONE_FS
    | libc::CLONE_FILES
    | libc::CLONE_SIGHAND
    | libc::CLONE_PIDFD
    | libc::CLONE_VFORK
    | libc::CLONE_THREAD
    | libc::CLONE_SYSVSEM
    | libc::CLONE_SETTLS
    | libc::CLONE_PARENT_SETTID
    | libc::CLONE_CHILD_CLEARTID
    | libc::CLONE_DETACHED
    | libc::CLONE_CHILD_SETTID
    | libc::CLONE_IO;

/// Describes a syscall that the seccomp filter rejected because of its ABI, for the log.
pub(crate) fn describe_unsupported_abi(number: u32, architecture: u32) -> String {
    let (kind, number) = match architecture {
        arch::AUDIT_ARCH => ("an x32", number - arch::SYSCALL_NUMBERS_END),
        _ => ("a 32-bit", number),
    };
    format!(
        "{kind} system call (number {number}), which is not supported: use the 64-bit build of the program"
    )
}

/// Returns true if this syscall is intercepted only during a disk fault.
pub(crate) fn is_disk_syscall(number: i64) -> bool {
    DISK_SYSCALLS.iter().any(|entry| entry.number == number)
}

/// Syscalls that are intercepted in a guest with the SDK, along with opens that have `O_TRUNC`.
const TRUNCATIONS: &[i64] = numbers!(SYS_ftruncate SYS_truncate SYS_creat);

pub(crate) fn is_truncation(call: &Syscall) -> bool {
    match call.number {
        sysno::SYS_open => call.int(1) & libc::O_TRUNC != 0,
        libc::SYS_openat => call.int(2) & libc::O_TRUNC != 0,
        number => TRUNCATIONS.contains(&number),
    }
}

/// Returns true if this syscall creates a process or a thread.
pub(crate) fn is_clone_syscall(number: i64) -> bool {
    CLONE_SYSCALLS.iter().any(|entry| entry.number == number)
}

macro_rules! denied {
    ($(#[$about:meta])* $list:ident: $($name:ident)*) => {
        $(#[$about])*
        const $list: &[(i64, &str)] = &[$((sysno::$name, stringify!($name)),)*];
    };
}

denied! {
    /// Syscalls that fail with ENOSYS. Programs fall back to alternatives that can be intercepted.
    /// The filter cannot read the flags of `clone3`, and io_uring creates untraced threads.
    UNSUPPORTED:
    SYS_io_uring_setup SYS_rseq SYS_clone3 SYS_futex_waitv SYS_perf_event_open SYS_userfaultfd
    SYS_io_setup
}

denied! {
    /// Privileged syscalls that fail with EPERM. Docker denies them to containers too.
    FORBIDDEN:
    SYS_mount SYS_umount2 SYS_pivot_root SYS_fsopen SYS_fsconfig SYS_fsmount SYS_fspick SYS_move_mount SYS_open_tree
    SYS_mount_setattr SYS_unshare SYS_setns SYS_add_key SYS_keyctl SYS_request_key SYS_bpf SYS_init_module
    SYS_finit_module SYS_delete_module SYS_kexec_load SYS_kexec_file_load SYS_reboot SYS_swapon SYS_swapoff
    SYS_settimeofday SYS_clock_settime SYS_acct SYS_quotactl SYS_syslog SYS_iopl SYS_ioperm SYS_open_by_handle_at
}

fn find(number: i64) -> Option<&'static InterceptedSyscall> {
    static ALL: LazyLock<BTreeMap<i64, &InterceptedSyscall>> = LazyLock::new(by_number); // process-wide: a constant
    ALL.get(&number).copied()
}

fn by_number() -> BTreeMap<i64, &'static InterceptedSyscall> {
    let all = [INTERCEPTED, DISK_SYSCALLS, CLONE_SYSCALLS, CONDITIONAL].into_iter().flatten();
    all.map(|entry| (entry.number, entry)).collect()
}

/// Syscalls typical of busy-waiting. Any other syscall resets a thread's `idle_calls`.
const IDLE: &[i64] = numbers!(SYS_clock_gettime SYS_gettimeofday SYS_time SYS_sched_yield);

pub(crate) fn dispatch(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    if !IDLE.contains(&call.number) {
        sandbox.threads[thread].idle_calls = 0;
    }
    if let Some(wait) = sandbox.startup_wait(thread, call.number) {
        return SyscallResult::Block(wait);
    }
    if sandbox.is_sdk_truncation(call) {
        let is_on_faulty_disk = sandbox.has_disk_fault && is_disk_syscall(call.number);
        return match is_on_faulty_disk.then(|| files::modify(sandbox, thread, call)) {
            Some(Ok(blocked)) => blocked,
            _ => messages::observe_truncation(*call),
        };
    }
    match find(call.number) {
        Some(entry) => (entry.handler)(sandbox, thread, call),
        None => SyscallResult::PassThrough,
    }
}

/// Formats a syscall for the trace: its name and its integer arguments.
pub(crate) struct SyscallDisplay<'a>(pub(crate) &'a Syscall);

impl Display for SyscallDisplay<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Some(InterceptedSyscall { name, numbers, .. }) = find(self.0.number) else {
            return f.write_str("?");
        };
        f.write_str(name.strip_prefix("SYS_").unwrap_or(name))?;
        for (place, index) in numbers.iter().enumerate() {
            f.write_str(if place == 0 { "(" } else { ", " })?;
            self.0.int(*index).fmt(f)?;
        }
        f.write_str(if numbers.is_empty() { "()" } else { ")" })
    }
}

/// Encodes a `struct sock_filter`.
fn bpf_instruction(code: u32, value: u32, if_true: u8, if_false: u8) -> [u8; 8] {
    let [low, high, ..] = code.to_ne_bytes();
    let [a, b, c, d] = value.to_ne_bytes();
    [low, high, if_true, if_false, a, b, c, d]
}

/// Builds the seccomp(2) BPF program that intercepts or denies syscalls. Each instruction is eight
/// bytes.
pub(crate) fn seccomp_filter(has_sdk: bool) -> Vec<u8> {
    let instruction = bpf_instruction;
    let load = |at| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, at, 0, 0);
    let is = |value: u32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, value, yes, no)
    };
    let answer = |value| instruction(libc::BPF_RET | libc::BPF_K, value, 0, 0);
    // struct seccomp_data: `nr` at offset 0, `arch` at 4, `args` from 16.
    let argument = |index: u32| load(16 + index * 8);
    let is_least = |value: u32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, value, yes, no)
    };
    let has = |bits: i32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K, bits as u32, yes, no)
    };
    let forbidden = libc::SECCOMP_RET_ERRNO | libc::EPERM as u32;
    let mut program = vec![
        // Other ABIs use different syscall numbers, which would let a guest bypass the filter.
        load(4),
        is(arch::AUDIT_ARCH, 1, 0),
        answer(libc::SECCOMP_RET_TRAP),
        load(0),
        is_least(1 << 31, 2, 0), // not a valid syscall number
        is_least(arch::SYSCALL_NUMBERS_END, 0, 1),
        answer(libc::SECCOMP_RET_TRAP),
        // Intercept `sendto` only with a destination address.
        is(libc::SYS_sendto as u32, 0, 4),
        argument(4),
        is(0, 0, 1),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
        // Without the allowed flags, the argument of `clone` must be the exit signal SIGCHLD or 0.
        is(libc::SYS_clone as u32, 0, 6),
        argument(0),
        instruction(libc::BPF_ALU | libc::BPF_AND | libc::BPF_K, !ALLOWED_CLONE_FLAGS as u32, 0, 0),
        is(0, 2, 0),
        is(libc::SIGCHLD as u32, 1, 0),
        answer(forbidden),
        answer(libc::SECCOMP_RET_ALLOW),
        // Deny seccomp listeners: they take precedence over the tracer, and can continue a syscall.
        is(libc::SYS_seccomp as u32, 0, 4),
        argument(1),
        has(libc::SECCOMP_FILTER_FLAG_NEW_LISTENER as i32, 0, 1),
        answer(libc::SECCOMP_RET_ERRNO | libc::EINVAL as u32),
        answer(libc::SECCOMP_RET_ALLOW),
        // Intercept `fcntl` only for blocking lock requests.
        is(libc::SYS_fcntl as u32, 0, 5),
        argument(1),
        is(libc::F_SETLKW as u32, 2, 0),
        is(libc::F_OFD_SETLKW as u32, 1, 0),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
        // Intercept network interface ioctls, and deny those that inject terminal input.
        is(libc::SYS_ioctl as u32, 0, 8),
        argument(1),
        is_least(interface::FIRST_IOCTL, 0, 2),
        is_least(interface::LAST_IOCTL + 1, 1, 0),
        answer(libc::SECCOMP_RET_TRACE),
        is(libc::TIOCSTI as u32, 1, 0),
        is(libc::TIOCLINUX as u32, 0, 1),
        answer(forbidden),
        answer(libc::SECCOMP_RET_ALLOW),
    ];
    // Allow the syscalls of the fast path. `instruction_pointer` is at offset 8.
    for number in arch::FAST_SYSCALLS {
        program.extend([
            is(*number as u32, 0, 6),
            load(12),
            is((arch::GUEST_CODE_ADDRESS >> 32) as u32, 0, 3),
            load(8),
            is_least(sys::clock_page::DATA_OFFSET as u32, 1, 0),
            answer(libc::SECCOMP_RET_ALLOW),
            answer(libc::SECCOMP_RET_TRACE),
        ]);
    }
    // Intercept `pwritev2` only if it is synchronous.
    program.extend([
        is(libc::SYS_pwritev2 as u32, 0, 4),
        argument(5),
        has(sync::SYNC_WRITE_FLAGS, 1, 0),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
    ]);
    // Intercept read-only and synchronous opens, and with the SDK truncations. Other `O_RDWR` opens
    // are only observed.
    for (number, flags) in [(libc::SYS_openat, 2), (sysno::SYS_open, 1)] {
        program.extend([
            is(number as u32, 0, 7),
            argument(flags),
            has(libc::O_DSYNC | if has_sdk { libc::O_TRUNC } else { 0 }, 4, 0),
            has(UNINTERCEPTED_OPEN_FLAGS, 0, 1),
            answer(libc::SECCOMP_RET_ALLOW),
            has(libc::O_RDWR, 0, 1),
            answer(libc::SECCOMP_RET_TRACE | READ_WRITE_OPEN_STOP as u32),
            answer(libc::SECCOMP_RET_TRACE),
        ]);
    }
    // Intercept the resource limits that the kernel applies to all processes of the local user.
    for (number, resource) in
        [(libc::SYS_prlimit64, 1), (libc::SYS_getrlimit, 0), (libc::SYS_setrlimit, 0)]
    {
        program.extend([
            is(number as u32, 0, 5),
            argument(resource),
            is(libc::RLIMIT_NPROC, 2, 0),
            is(libc::RLIMIT_SIGPENDING, 1, 0),
            answer(libc::SECCOMP_RET_ALLOW),
            answer(libc::SECCOMP_RET_TRACE),
        ]);
    }
    // Intercept `mmap` only for shared mappings, and for code that must be patched.
    program.extend([
        is(libc::SYS_mmap as u32, 0, 7),
        argument(3),
        has(libc::MAP_SHARED, 4, 0),
        has(libc::MAP_ANONYMOUS, 2, 0),
        argument(2),
        has(if arch::patches_code() { libc::PROT_EXEC } else { 0 }, 1, 0),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
    ]);
    let mut actions = Vec::new();
    let mut each = |number: i64, action: u32| actions.push((number, action));
    INTERCEPTED.iter().for_each(|entry| each(entry.number, libc::SECCOMP_RET_TRACE));
    MEMORY_SYSCALLS.iter().for_each(|it| each(*it, libc::SECCOMP_RET_TRACE));
    TRUNCATIONS.iter().filter(|_| has_sdk).for_each(|it| each(*it, libc::SECCOMP_RET_TRACE));
    let missing = libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
    UNSUPPORTED.iter().for_each(|(number, _)| each(*number, missing));
    FORBIDDEN.iter().for_each(|(number, _)| each(*number, forbidden));
    program.extend(number_filter::compile(&actions));
    program.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docs_list_every_intercepted_and_denied_syscall() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/guests.md");
        let page = std::fs::read_to_string(page).unwrap();
        let names = by_number().into_values().map(|entry| entry.name);
        let missing: Vec<&str> = names
            .chain(UNSUPPORTED.iter().chain(FORBIDDEN).map(|(_, name)| *name))
            .map(|name| name.trim_start_matches("SYS_"))
            .filter(|name| !page.contains(&format!("`{name}`")))
            .collect();
        assert_eq!(missing, [""; 0]);
    }
}
