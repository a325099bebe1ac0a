//! Syscalls for randomness, system and CPU information, and pipes.

use super::memory::GuestMemory;
use crate::clock::S;
use crate::limits::kernel_buffers::PIPE_BYTES;
use crate::machine::{kernel, sysfs};
use crate::processes::ThreadId;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::tracee::{self, Syscall};

pub(super) fn getrandom(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    /// Maximum number of bytes that one `getrandom` returns, as on Linux.
    const MAX: u64 = 32 << 20;
    const SOURCES: u32 = libc::GRND_RANDOM | libc::GRND_INSECURE;
    let source = call.args[2] as u32 & !libc::GRND_NONBLOCK;
    if source & !SOURCES != 0 || source == SOURCES {
        return Err(fail(libc::EINVAL));
    }
    let length = call.args[1].min(MAX);
    let words = (0..length.div_ceil(8)).flat_map(|_| sandbox.random.next().to_le_bytes());
    let bytes: Vec<u8> = words.take(length as usize).collect();
    GuestMemory::of(sandbox, thread).write(call.args[0], &bytes)?;
    Ok(SyscallResult::Return(length as i64))
}

pub(super) fn sysinfo(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let mut words = [0_u64; 14];
    // struct sysinfo: uptime, totalram, freeram; then procs and mem_unit.
    let limits = sandbox.config.limits;
    (words[0], words[4], words[5]) =
        (sandbox.clock.now_ns / S, limits.total_bytes(), limits.free_bytes());
    (words[10], words[13]) = (50, 1);
    GuestMemory::of(sandbox, thread).write_words(call.args[0], &words)?;
    Ok(SyscallResult::Return(0))
}

/// Handles `uname`. The kernel supplies the hostname.
pub(super) fn uname(_: &mut Sandbox, _: ThreadId, call: &Syscall) -> SyscallResult {
    const FIELD_BYTES: usize = 65;
    let address = call.args[0];
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        // struct utsname: sysname and nodename precede these fields.
        let fields =
            [kernel::RELEASE, kernel::VERSION, std::env::consts::ARCH, kernel::DOMAIN_NAME];
        let fields = fields.map(|text| format!("{text:\0<FIELD_BYTES$}")).concat();
        if result == 0 {
            tracee::write(
                sandbox.scheduler[thread].tid,
                address + 2 * FIELD_BYTES as u64,
                fields.as_bytes(),
            );
        }
        None
    }))
}

/// Returns the `f_type` for a `statfs` or `fstatfs` of a simulated file, which is really on a tmpfs.
pub(super) fn simulated_file_system(
    sandbox: &Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> Option<u64> {
    let tid = sandbox.scheduler[thread].tid;
    let file = super::row(call.number).file()?;
    let path = match file.path(call) {
        Some(address) => tracee::read_c_string(tid, address).into(),
        None => {
            let link = format!("/proc/{tid}/fd/{}", file.fd(call));
            if super::procfs::is_simulated_file(&link) {
                return Some(rustix::fs::PROC_SUPER_MAGIC as u64);
            }
            std::fs::read_link(link).ok()?
        }
    };
    sysfs::file_system_magic(&path)
}

/// Reports constant values for `RLIMIT_NPROC` and `RLIMIT_SIGPENDING`, and ignores changes.
pub(super) fn rlimit(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    if call.args[usize::from(call.number == libc::SYS_prlimit64)] as u32 == libc::RLIMIT_CPU {
        return super::cpu_time::rlimit(sandbox, thread, call);
    }
    let memory = GuestMemory::of(sandbox, thread);
    let optional = |index: usize| Some(call.args[index]).filter(|address| *address != 0);
    let (resource, new, old) = match call.number {
        libc::SYS_prlimit64 => {
            check_tid(sandbox, thread, call.int(0))?;
            (call.args[1], optional(2), optional(3))
        }
        libc::SYS_getrlimit => (call.args[0], None, Some(call.args[1])),
        _ => (call.args[0], Some(call.args[1]), None),
    };
    if let Some(address) = new {
        let [soft, hard] = memory.read_words(address)?;
        if soft > hard {
            return Err(fail(libc::EINVAL));
        }
    }
    let limit = match resource as u32 {
        libc::RLIMIT_NPROC => libc::RLIM_INFINITY,
        _ => kernel::PENDING_SIGNALS_MAX,
    };
    if let Some(address) = old {
        memory.write_words(address, &[limit; 2])?;
    }
    Ok(SyscallResult::Return(0))
}

/// Reports a single CPU, regardless of the local machine.
pub(super) fn sched_getaffinity(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> HandlerResult {
    let length = call.args[1] as u32;
    if length == 0 || !length.is_multiple_of(8) {
        return Err(fail(libc::EINVAL));
    }
    check_tid(sandbox, thread, call.int(0))?;
    GuestMemory::of(sandbox, thread).write_words(call.args[2], &[1])?;
    Ok(SyscallResult::Return(8))
}

/// Fails with ESRCH unless `tid` is 0 or exists in the sandbox. Only the kernel knows the zombies.
fn check_tid(sandbox: &Sandbox, thread: ThreadId, tid: i32) -> Result<(), SyscallResult> {
    let exists = tid == 0
        || sandbox.scheduler.task_state(tid).is_some()
        || sandbox.scheduler.inject_syscall(thread, libc::SYS_getpgid, [tid as u64]) >= 0;
    exists.then_some(()).ok_or(fail(libc::ESRCH))
}

pub(super) fn getcpu(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    for address in call.args[..2].iter().filter(|address| **address != 0) {
        GuestMemory::of(sandbox, thread).write(*address, &[0; 4])?;
    }
    Ok(SyscallResult::Return(0))
}

/// Allows the same personas as Docker's default seccomp profile, and keeps the simulator's flags.
pub(super) fn personality(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> SyscallResult {
    const QUERY: i32 = -1;
    const PER_LINUX32: i32 = 8;
    if call.int(0) != QUERY && call.int(0) & !(PER_LINUX32 | libc::UNAME26) != 0 {
        return fail(libc::EPERM);
    }
    sandbox.scheduler.modify_syscall(thread, |call| call.args[0] |= kernel::PERSONALITY);
    SyscallResult::PassThroughThen(Box::new(|sandbox, thread, previous| {
        if previous >= 0 {
            sandbox.scheduler.set_result(thread, previous & !kernel::PERSONALITY as i64);
        }
        None
    }))
}

pub(super) fn deny(_: &mut Sandbox, _: ThreadId, _: &Syscall) -> SyscallResult {
    fail(libc::EPERM)
}

pub(super) fn pipe(_: &mut Sandbox, _: ThreadId, call: &Syscall) -> SyscallResult {
    let ends = call.args[0];
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        if result == 0 {
            let end = tracee::read_u32(sandbox.scheduler[thread].tid, ends)?;
            let end = sandbox.dup_guest_fd(thread, end as i32)?;
            let _ = rustix::pipe::fcntl_setpipe_size(end, PIPE_BYTES as usize); // a smaller pipe is slower but still correct
        }
        None
    }))
}
