//! The system calls that are played, and those that do not exist here. All others are the kernel's.
//!
//! A call that must wait is not made. What it waits for is noted, and when that comes the call is looked at again from
//! the start.
//!
//! | file | calls |
//! |---|---|
//! | `time` | clocks and sleeps |
//! | `timer` | timers |
//! | `wait` | reads and polls: whatever waits for a descriptor |
//! | `net` | what names an address of the network |
//! | `address` | how these addresses are written |
//! | `buffers` | where calls have their bytes |
//! | `thread` | futexes and turns |
//! | `holder` | futexes that say who holds a lock |
//! | `process` | children, ends and signals |
//! | `open` | files of /proc that would tell of the real machine |
//! | `files` | what else files tell of it, syncs, and disks that are slow or fail |
//! | `user` | who a guest is, where we are not root |
//! | `machine` | randomness, processors, pipes |

pub(crate) mod address;
mod buffers;
mod files;
mod holder;
mod machine;
mod net;
mod open;
mod process;
mod thread;
mod time;
mod timer;
mod user;
mod wait;

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::sync::LazyLock;

use crate::machine::{CallOutcome, GuestMachine, ThreadId};
use crate::sockets::interface;
use crate::tracee::SystemCall;
pub(crate) use buffers::CallBuffers;
pub(crate) use files::mapped;
pub(crate) use holder::HAS_DIED;
pub(crate) use wait::{is_over, is_ready};

type Play = fn(&mut GuestMachine, ThreadId, &SystemCall) -> CallOutcome;

struct Played {
    number: i64,
    name: &'static str,
    /// Which of its arguments are numbers. The others are addresses, which nobody may see in a trace: they depend on the
    /// length of a path, and on much else that means nothing.
    numbers: &'static [usize],
    play: Play,
}

macro_rules! played {
    ($(#[$about:meta])* $list:ident: $($play:path: $($name:ident[$($argument:literal)*])*;)*) => {
        $(#[$about])*
        const $list: &[Played] = &[$($(Played {
            number: libc::$name,
            name: stringify!($name),
            numbers: &[$($argument),*],
            play: |machine, thread, call| $play(machine, thread, call).into(),
        },)*)*];
    };
}

played! {
    /// Those that are made most often first: the filter looks from the start.
    PLAYED:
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
    GuestMachine::end_thread: SYS_exit[0];
    GuestMachine::end_all_threads: SYS_exit_group[0];
    process::kill: SYS_kill[0 1] SYS_tkill[0 1] SYS_tgkill[0 1 2] SYS_pidfd_send_signal[0 1] SYS_rt_sigqueueinfo[0 1] SYS_rt_tgsigqueueinfo[0 1 2];
    open::open: SYS_openat2[0 3];
    open::readlink: SYS_readlink[2] SYS_readlinkat[0 3];
    files::stat: SYS_newfstatat[0 3] SYS_fstat[0] SYS_stat[] SYS_lstat[] SYS_statx[0 2 3];
    files::list: SYS_getdents64[0 2];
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
    machine::getrandom: SYS_getrandom[1 2];
    machine::sysinfo: SYS_sysinfo[];
    machine::sched_getaffinity: SYS_sched_getaffinity[0 1];
    machine::getcpu: SYS_getcpu[];
    files::lock: SYS_flock[0 1];
    files::statfs: SYS_statfs[] SYS_fstatfs[0];
    files::touch: SYS_fchmod[0 1] SYS_chmod[1] SYS_fchmodat[0 2] SYS_utimensat[0 3] SYS_utimes[] SYS_utime[];
    files::fsync: SYS_fsync[0] SYS_fdatasync[0] SYS_sync[] SYS_syncfs[0] SYS_msync[1 2];
    machine::pipe: SYS_pipe[] SYS_pipe2[1];
    user::get: SYS_getuid[] SYS_geteuid[] SYS_getgid[] SYS_getegid[] SYS_getresuid[] SYS_getresgid[];
    user::set: SYS_setuid[0] SYS_setgid[0] SYS_setreuid[0 1] SYS_setregid[0 1] SYS_setresuid[0 1 2] SYS_setresgid[0 1 2] SYS_setgroups[0];
    user::chown: SYS_chown[1 2] SYS_fchown[0 1 2] SYS_lchown[1 2] SYS_fchownat[0 2 3 4];
}

played! {
    /// These stop the guest only while its host's disk is slow or fails.
    OF_FILES:
    files::write: SYS_write[0 2] SYS_pwrite64[0 2 3] SYS_writev[0 2] SYS_pwritev[0 2 3] SYS_pwritev2[0 2 3 5];
    files::read: SYS_pread64[0 2 3] SYS_preadv[0 2 3] SYS_preadv2[0 2 3 5];
    files::change: SYS_ftruncate[0 1] SYS_truncate[1] SYS_unlink[] SYS_unlinkat[0 2] SYS_rmdir[] SYS_rename[] SYS_renameat[0 2] SYS_renameat2[0 2 4];
}

played! {
    /// These stop the guest only while its machine has as many processes and threads as it may have. A stop at each would
    /// show when a signal comes, since the kernel begins them again then.
    OF_THREADS:
    process::make: SYS_clone[0] SYS_fork[] SYS_vfork[];
}

played! {
    /// These stop the guest only with some arguments, see [`filter`].
    SOMETIMES:
    open::open: SYS_openat[0 2 3] SYS_open[1 2];
    net::sendto: SYS_sendto[0 2 3];
    files::lock: SYS_fcntl[0 1];
    net::ioctl: SYS_ioctl[0 1];
}

/// The calls of programs with 64 bits (linux/audit.h). Others have other numbers for the same, so that we would take a
/// connection to this machine's own network for something harmless.
const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
/// What is in the number of each call of x32, whose pointers have 32 bits.
const X32_CALL: u32 = 0x4000_0000;

/// A file that is opened with one of these tells nothing of the real machine: it is data that a program writes, or a folder.
const NOT_TO_READ: i32 = libc::O_WRONLY | libc::O_RDWR | libc::O_DIRECTORY | libc::O_PATH;

const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

/// What a guest may not do that has made this call for this architecture.
pub(crate) fn objection(number: u32, architecture: u32) -> String {
    let (kind, number) = match architecture {
        AUDIT_ARCH_X86_64 => ("an x32", number & !X32_CALL),
        _ => ("a 32-bit", number),
    };
    format!(
        "{kind} system call (number {number}), which is refused here: use the 64-bit build of the program"
    )
}

/// Whether a call is played only while the disk is disturbed.
pub(crate) fn concerns_files(number: i64) -> bool {
    OF_FILES.iter().any(|played| played.number == number)
}

/// Whether a call makes a process or a thread.
pub(crate) fn makes_threads(number: i64) -> bool {
    OF_THREADS.iter().any(|played| played.number == number)
}

macro_rules! refused {
    ($(#[$about:meta])* $list:ident: $($name:ident)*) => {
        $(#[$about])*
        const $list: &[(i64, &str)] = &[$((libc::$name, stringify!($name)),)*];
    };
}

refused! {
    /// Calls that do not exist here: programs have another way that we can follow.
    REFUSED:
    SYS_io_uring_setup SYS_rseq SYS_clone3 SYS_futex_waitv SYS_perf_event_open SYS_userfaultfd
    SYS_io_setup
}

refused! {
    /// Calls for who administers this machine. Docker refuses them to containers, too.
    FORBIDDEN:
    SYS_mount SYS_umount2 SYS_pivot_root SYS_fsopen SYS_fsconfig SYS_fsmount SYS_fspick SYS_move_mount SYS_open_tree
    SYS_mount_setattr SYS_unshare SYS_setns SYS_add_key SYS_keyctl SYS_request_key SYS_bpf SYS_init_module
    SYS_finit_module SYS_delete_module SYS_kexec_load SYS_kexec_file_load SYS_reboot SYS_swapon SYS_swapoff
    SYS_settimeofday SYS_clock_settime SYS_acct SYS_quotactl SYS_syslog SYS_iopl SYS_ioperm SYS_open_by_handle_at
}

fn find(number: i64) -> Option<&'static Played> {
    static ALL: LazyLock<BTreeMap<i64, &Played>> = LazyLock::new(by_number); // process-wide: a constant
    ALL.get(&number).copied()
}

fn by_number() -> BTreeMap<i64, &'static Played> {
    let all = [PLAYED, OF_FILES, OF_THREADS, SOMETIMES].into_iter().flatten();
    all.map(|played| (played.number, played)).collect()
}

/// A thread that makes only these waits for something.
const IDLE: &[i64] = numbers!(SYS_clock_gettime SYS_gettimeofday SYS_time SYS_sched_yield);

pub(crate) fn play(machine: &mut GuestMachine, thread: ThreadId, call: &SystemCall) -> CallOutcome {
    if !IDLE.contains(&call.number) {
        machine.threads[thread].idle_calls = 0;
    }
    match find(call.number) {
        Some(played) => (played.play)(machine, thread, call),
        None => CallOutcome::Kernel,
    }
}

/// A call as a trace has it: its name, and those arguments that are numbers.
impl Display for SystemCall {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Some(Played { name, numbers, .. }) = find(self.number) else {
            return f.write_str("?");
        };
        f.write_str(name.strip_prefix("SYS_").unwrap_or(name))?;
        for (place, index) in numbers.iter().enumerate() {
            f.write_str(if place == 0 { "(" } else { ", " })?;
            self.int(*index).fmt(f)?;
        }
        f.write_str(if numbers.is_empty() { "()" } else { ")" })
    }
}

/// The program of seccomp(2) that stops the guest at these calls: eight bytes for each instruction.
pub(crate) fn filter() -> Vec<u8> {
    let instruction = |code: u32, value: u32, if_true: u8, if_false: u8| {
        let [low, high, ..] = code.to_ne_bytes();
        let [a, b, c, d] = value.to_ne_bytes();
        [low, high, if_true, if_false, a, b, c, d]
    };
    let load = |at| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, at, 0, 0);
    let is = |value: u32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, value, yes, no)
    };
    let answer = |value| instruction(libc::BPF_RET | libc::BPF_K, value, 0, 0);
    // struct seccomp_data: the number at 0, the architecture at 4, the arguments from 16.
    let argument = |index: u32| load(16 + index * 8);
    let is_least = |value: u32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, value, yes, no)
    };
    let has = |bits: i32, yes, no| {
        instruction(libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K, bits as u32, yes, no)
    };
    let forbidden = libc::SECCOMP_RET_ERRNO | libc::EPERM as u32;
    let mut program = vec![
        load(4),
        is(AUDIT_ARCH_X86_64, 1, 0),
        answer(libc::SECCOMP_RET_TRAP),
        load(0),
        is_least(1 << 31, 2, 0), // there is no such call
        is_least(X32_CALL, 0, 1),
        answer(libc::SECCOMP_RET_TRAP),
        // With an address.
        is(libc::SYS_sendto as u32, 0, 4),
        argument(4),
        is(0, 0, 1),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
        // With namespaces of its own, as for who administers this machine.
        is(libc::SYS_clone as u32, 0, 4),
        argument(0),
        has(NAMESPACES, 0, 1),
        answer(forbidden),
        answer(libc::SECCOMP_RET_ALLOW),
        // That waits for a lock.
        is(libc::SYS_fcntl as u32, 0, 5),
        argument(1),
        is(libc::F_SETLKW as u32, 2, 0),
        is(libc::F_OFD_SETLKW as u32, 1, 0),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_TRACE),
        // That concerns an interface, or types on somebody's terminal.
        is(libc::SYS_ioctl as u32, 0, 8),
        argument(1),
        is_least(interface::FIRST, 0, 2),
        is_least(interface::LAST + 1, 1, 0),
        answer(libc::SECCOMP_RET_TRACE),
        is(libc::TIOCSTI as u32, 1, 0),
        is(libc::TIOCLINUX as u32, 0, 1),
        answer(forbidden),
        answer(libc::SECCOMP_RET_ALLOW),
    ];
    // That opens a file to read it.
    for (number, flags) in [(libc::SYS_openat, 2), (libc::SYS_open, 1)] {
        program.extend([
            is(number as u32, 0, 4),
            argument(flags),
            has(NOT_TO_READ, 0, 1),
            answer(libc::SECCOMP_RET_ALLOW),
            answer(libc::SECCOMP_RET_TRACE),
        ]);
    }
    let mut each =
        |number: i64, action: u32| program.extend([is(number as u32, 0, 1), answer(action)]);
    PLAYED.iter().for_each(|played| each(played.number, libc::SECCOMP_RET_TRACE));
    let missing = libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
    REFUSED.iter().for_each(|(number, _)| each(*number, missing));
    FORBIDDEN.iter().for_each(|(number, _)| each(*number, forbidden));
    program.push(answer(libc::SECCOMP_RET_ALLOW));
    program.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_book_has_every_call_that_is_played_or_refused() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/guests.md");
        let page = std::fs::read_to_string(page).unwrap();
        let played = by_number().into_values().map(|played| played.name);
        let missing: Vec<&str> = played
            .chain(REFUSED.iter().chain(FORBIDDEN).map(|(_, name)| *name))
            .map(|name| name.trim_start_matches("SYS_"))
            .filter(|name| !page.contains(&format!("`{name}`")))
            .collect();
        assert_eq!(missing, [""; 0]);
    }
}
