//! Syscalls for randomness, system and CPU information, resource limits, and pipes.

use super::cpu_time::find_process;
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

/// Emulates `RLIMIT_CPU`, which the kernel would apply to real CPU time. Reports constant values for
/// `RLIMIT_NPROC` and `RLIMIT_SIGPENDING`, and ignores changes to them.
pub(super) fn rlimit(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let memory = GuestMemory::of(sandbox, thread);
    let optional = |index: usize| Some(call.args[index]).filter(|address| *address != 0);
    let (pid, resource, new, old) = match call.number {
        libc::SYS_prlimit64 => (call.int(0), call.args[1], optional(2), optional(3)),
        libc::SYS_getrlimit => (0, call.args[0], None, Some(call.args[1])),
        _ => (0, call.args[0], Some(call.args[1]), None),
    };
    let (process, old_limits) = if resource as u32 == libc::RLIMIT_CPU {
        let process = find_process(sandbox, thread, pid).ok_or(fail(libc::ESRCH))?;
        (Some(process), sandbox.processes[process].cpu_limits_s)
    } else {
        check_tid(sandbox, thread, pid)?;
        let is_nproc = resource as u32 == libc::RLIMIT_NPROC;
        (None, [if is_nproc { libc::RLIM_INFINITY } else { kernel::PENDING_SIGNALS_MAX }; 2])
    };
    if let Some(address) = new {
        let [soft, hard] = memory.read_words(address)?;
        match process {
            _ if soft > hard => return Err(fail(libc::EINVAL)),
            // A container lacks `CAP_SYS_RESOURCE`.
            Some(_) if hard > old_limits[1] => return Err(fail(libc::EPERM)),
            Some(process) => sandbox.set_cpu_limits(process, [soft, hard]),
            None => {}
        }
    }
    if let Some(address) = old {
        memory.write_words(address, &old_limits)?;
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

/// Fails with ESRCH unless `tid` is 0 or exists in the sandbox. Only the kernel tracks zombies.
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
